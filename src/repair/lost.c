/* Distinguishes data that is lost from data that only has to wait for a host.
 *
 * A failed repair says whether all hosts that should have the data answered that they lack some of
 * it. The first time, the placement may just have changed. So the next attempt reads it again and
 * also asks hosts that the placement does not name. If that fails in the same way, the data is
 * lost. It stays lost until an attempt succeeds, because somebody uploaded the same data or a host
 * came back with it, or until no image wants it.
 *
 * A host with a failed disk cannot say that it lacks anything. And if no replica is recorded, the
 * placement may have left the last holder behind, so every image host must answer. */
#include <stdlib.h>
#include <string.h>

#include "repair/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/hosts.h"
#include "tessera/chunk/packing.h"

/* Data counts as lost when a repeated attempt, too, has heard from all hosts that they lack some of
 * it. It then stays lost, even if a later attempt fails for another reason. */
void replicator_note_lost(struct backoff *b, const struct job *job)
{
    if (!job->lost || b->lost || b->count < 2) {
        return; /* a host that went away since then does not change that */
    }
    char hex[65];
    hex_encode(job->manifest.bytes, 32, hex);
    log_error("replica", "DATA_LOST: no host has all of the data manifest=%s", hex);
    b->lost = true;
}

/* Sets *arg to whether the image has a recorded replica, and goes on until one has. */
static bool find_replica(void *arg, const struct image_data *image)
{
    bool *found = arg;
    *found = image->present.count > 0;
    return !*found;
}

static bool stores_images(const json_t *host)
{
    const json_t *roles = json_arr(host, "roles");
    for (size_t i = 0; i < json_array_size(roles); i++) {
        const char *role = json_string_value(json_array_get(roles, i));
        if (role != NULL && strcmp(role, "image") == 0) {
            return !hosts_left(host);
        }
    }
    return false;
}

/* The hosts that should have the data have failed to deliver it. Another host may have the missing
 * chunks as part of another image, so the next attempt also asks all hosts that are up. If no
 * replica is recorded at all, it asks every image host, up or not, because any of them may be the
 * last holder. */
void replicator_other_hosts(struct replicator *r, struct job *job)
{
    struct meta_view *view = NULL;
    json_t *hosts = NULL, *host;
    size_t i;
    bool recorded = true;
    if (meta_view_open(r->meta, &view) != 0) {
        return;
    }
    (void)meta_host_list(view, &hosts); /* without it, only the known hosts are asked */
    (void)image_data_scan(view, &job->manifest, find_replica, &recorded);
    meta_view_close(view);
    json_array_foreach(hosts, i, host)
    {
        uint64_t id = (uint64_t)json_int(host, "id", 0);
        bool up = strcmp(json_str_or(host, "state", ""), "up") == 0;
        bool known = id == r->ctx->self || !(recorded ? up : stores_images(host));
        for (size_t k = 0; k < job->host_count; k++) {
            known = known || job->hosts[k] == id;
        }
        if (!known && job->host_count < REPLICA_HOSTS_MAX) {
            job->hosts[job->host_count++] = id;
            job->others += recorded;
        }
    }
    json_decref(hosts);
}

/* A lost chunk has come back, for example by an upload of the same data. So manifests that lacked
 * it may be complete. */
static void retry_if_chunks_returned(struct replicator *r)
{
    struct chunks_stats stats;
    chunks_stats(r->ctx->chunks, &stats);
    if (stats.lost_count < r->lost_last) {
        replicator_check_failed(r, true);
    }
    r->lost_last = stats.lost_count;
}

/* --- for other threads ---------------------------------------------------------------------- */

static void store_name(_Atomic uint64_t name[4], const void *manifest)
{
    uint64_t words[4];
    memcpy(words, manifest, sizeof words);
    for (unsigned i = 0; i < array_len(words); i++) {
        atomic_store(&name[i], words[i]);
    }
}

static void load_name(const _Atomic uint64_t name[4], struct chunk_id *out)
{
    uint64_t words[4];
    for (unsigned i = 0; i < array_len(words); i++) {
        words[i] = atomic_load(&name[i]);
    }
    memcpy(out->bytes, words, sizeof words);
}

/* How many of the missing replicas are not mere moves. */
static uint64_t count_needed(struct replicator *r)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    uint64_t count = 0;
    while (map_next(&r->jobs, &at, &key, &size, &value)) {
        const struct job *job = value;
        count += job->urgency.rank < URGENCY_DRAIN;
    }
    for (at = 0; map_next(&r->backoffs, &at, &key, &size, &value);) {
        const struct backoff *b = value;
        count += !b->moves && !b->lost && map_get(&r->jobs, key, size) == NULL;
    }
    return count;
}

static void publish_stats(struct replicator *r)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    uint64_t missing = r->jobs.count, lost = 0, no_room = 0, incomplete = 0;
    while (map_next(&r->backoffs, &at, &key, &size, &value)) {
        const struct backoff *b = value;
        bool tried = map_get(&r->jobs, key, size) != NULL; /* check it again */
        missing += !tried && !b->lost;
        missing -= tried && b->lost;
        if (b->lost && lost < REPLICATOR_LOST_MAX) {
            store_name(r->published.lost_names[lost], key);
        } else if (incomplete < REPLICATOR_INCOMPLETE_MAX) {
            store_name(r->published.incomplete_names[incomplete++], key);
        }
        lost += b->lost;
        no_room += replicator_lacks_room(r, b);
    }
    atomic_store(&r->published.orphans, r->orphans.count);
    atomic_store(&r->published.no_room, no_room);
    atomic_store(&r->published.missing, missing);
    atomic_store(&r->published.needed, count_needed(r));
    atomic_store(&r->published.lost, lost);
    atomic_store(&r->published.incomplete, incomplete);
    atomic_store(&r->published.fetching, r->running_count);
    atomic_store(&r->published.fetched_bytes, r->stats.fetched_bytes);
    atomic_store(&r->published.partial_bytes, r->stats.partial_bytes);
    atomic_store(&r->published.failed, r->stats.failed);
}

/* One that is being tried again is left out, because it takes room itself. */
static void list_refusals(struct replicator *r, struct replicator_refusals *out)
{
    size_t at = 0, size, seen = 0;
    const void *key;
    void *value;
    bool all_at_line = true;
    while (map_next(&r->backoffs, &at, &key, &size, &value)) {
        const struct backoff *b = value;
        if (map_get(&r->jobs, key, size) != NULL || !replicator_lacks_room(r, b)) {
            continue;
        }
        out->missing.n += b->needs.high.n;
        all_at_line = all_at_line && b->stops_at_line;
        if (seen++ >= r->refusals_at && out->count < array_len(out->list)) {
            struct replicator_refusal *refusal = &out->list[out->count++];
            memcpy(refusal->manifest.bytes, key, sizeof refusal->manifest.bytes);
            refusal->needs = b->needs;
            refusal->at_line = b->stops_at_line;
            refusal->plain = b->plain;
        }
    }
    r->refusals_at = r->refusals_at + out->count < seen ? r->refusals_at + out->count : 0;
    out->missing.n -= seen > 0 ? budget_room(r->ctx->chunks, all_at_line).n : 0;
}

static void publish_refusals(struct replicator *r)
{
    struct replicator_refusals refusals = {0};
    uint64_t words[array_len(r->published.refusals)];
    _Static_assert(sizeof words == sizeof refusals, "they are copied in words");
    list_refusals(r, &refusals);
    memcpy(words, &refusals, sizeof words);
    atomic_fetch_add(&r->published.sequence, 1);
    for (size_t i = 0; i < array_len(words); i++) {
        atomic_store(&r->published.refusals[i], words[i]);
    }
    atomic_fetch_add(&r->published.sequence, 1);
}

/* A list that changes meanwhile is left to the next look. */
void replicator_refusals(const struct replicator *r, struct replicator_refusals *out)
{
    uint64_t words[array_len(r->published.refusals)];
    unsigned sequence = atomic_load(&r->published.sequence);
    for (size_t i = 0; i < array_len(words); i++) {
        words[i] = atomic_load(&r->published.refusals[i]);
    }
    *out = (struct replicator_refusals){0};
    if (sequence % 2 == 0 && sequence == atomic_load(&r->published.sequence)) {
        memcpy(out, words, sizeof words);
    }
    out->has_packed = chunks_have_packed(r->ctx->chunks);
}

void replicator_publish(struct replicator *r)
{
    retry_if_chunks_returned(r);
    publish_stats(r);
    publish_refusals(r);
}

void replicator_stats(const struct replicator *r, struct replicator_stats *out)
{
    struct chunks_stats chunks;
    chunks_stats(r->ctx->chunks, &chunks);
    *out = (struct replicator_stats){.missing = atomic_load(&r->published.missing),
                                     .fetching = atomic_load(&r->published.fetching),
                                     .fetched_bytes = atomic_load(&r->published.fetched_bytes),
                                     .partial_bytes = atomic_load(&r->published.partial_bytes),
                                     .failed = atomic_load(&r->published.failed),
                                     .no_room = atomic_load(&r->published.no_room),
                                     .orphans = atomic_load(&r->published.orphans),
                                     .present = chunks.manifest_count};
    out->dropping_until_ms = atomic_load(&r->published.dropping_until_ms);
    uint64_t needed = atomic_load(&r->published.needed);
    out->moving = out->missing > needed ? out->missing - needed : 0;
    out->wanted = out->present + out->missing;
}

uint64_t replicator_lost(const struct replicator *r, struct chunk_id names[REPLICATOR_LOST_MAX])
{
    uint64_t count = atomic_load(&r->published.lost);
    for (unsigned n = 0; n < REPLICATOR_LOST_MAX && n < count; n++) {
        load_name(r->published.lost_names[n], &names[n]);
    }
    return count;
}

size_t replicator_incomplete(const struct replicator *r,
                             struct chunk_id names[REPLICATOR_INCOMPLETE_MAX])
{
    size_t count = (size_t)atomic_load(&r->published.incomplete);
    for (size_t n = 0; n < count; n++) {
        load_name(r->published.incomplete_names[n], &names[n]);
    }
    return count;
}
