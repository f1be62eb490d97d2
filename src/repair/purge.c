/* Deletes what is due in the trash for good, unless an image may lack it.
 *
 * Images share chunks, and the log does not know which. So this host asks all image hosts, itself
 * first, about each entry (chunk/need.h). An entry goes if one of them refers to it and has just
 * hashed a good copy. That copy can only go in the same way, so the last one never does.
 *
 * An entry also goes if no host refers to it, provided that the hosts which answered have a replica
 * of every image between them. Then no image has that chunk, and a host that is down delays
 * nothing. That needs all disks of this host, because one that is away may have manifests that the
 * log has forgotten, whose chunks are spread over the others. All other entries stay, and a host
 * that lacks one fetches it from here.
 *
 * Nobody can answer for an image that has no replica left. If all hosts answer and see all of their
 * disks, this host looks for that image's manifest, also in their trash, and keeps only what it
 * names.
 *
 * A round lists a batch of due entries, asks the hosts one after the other, finds out whether their
 * answers cover all images, and deletes. It then goes on with the next batch.
 *
 * Invariant: nothing is deleted before every host has been asked and the coverage is known. An
 * entry that some host lacks goes only if another one has a good copy. */
#include "repair/private.h"

#include <stdlib.h>
#include <string.h>

#include "replica/manifest_fetch.h"
#include "tessera/base/assert.h"
#include "tessera/chunk/need.h"
#include "tessera/base/hosts.h"

enum {
    ROUND_EVERY_MS = 2000,
    HELD_AGAIN_MS = 10 * 1000, /* after a round in which something had to stay */
    READ_ON_MS = 1000,         /* so that a host hashes at most 256 MiB a second for this */
    ASK_TIMEOUT_MS = 30 * 1000,
    LOST_CHUNKS_MAX = 1 << 20, /* bounds the memory; with more, the whole trash stays */
};

enum entry_state {
    ENTRY_UNUSED,    /* no host that has answered refers to it */
    ENTRY_LACKED,    /* a host refers to it, and has no good copy */
    ENTRY_ELSEWHERE, /* a host refers to it, and has just hashed a good copy */
};
/* Whether the hosts that have answered hold every image between them. */
enum coverage { COVERAGE_UNKNOWN, COVERAGE_ALL, COVERAGE_NOT_ALL };

/* The images without a replica. */
struct lost_images {
    struct buf manifests; /* of struct chunk_id: those that are still to be looked for */
    size_t hosts_asked;   /* about the last of them */
    uint64_t asked_ns;
    struct source_set sources;
    struct manifest_fetch *fetch;
    struct map needed; /* the ids of their manifests and chunks */
};

/* One round through the trash, in batches. */
struct purge {
    struct replicator *r;
    struct timer timer;
    void (*resume)(struct purge *p); /* what the timer continues with */
    bool held;                       /* an entry had to stay */
    uint64_t work_ns;

    uint64_t hosts[CONFIRM_HOSTS_MAX]; /* this one, and the others that are not down */
    bool unsure[CONFIRM_HOSTS_MAX];    /* it has failed to answer, or cannot see all of its disks */
    bool silent[CONFIRM_HOSTS_MAX];    /* it has failed to answer, and is not asked again */
    size_t host_count, host_at;
    bool host_down;
    enum coverage coverage;
    struct lost_images lost;
    struct meta_walk walk; /* finds the coverage */

    struct chunk_trash_entry entries[WIRE_NEED_MAX];
    uint8_t states[WIRE_NEED_MAX];
    bool open[WIRE_NEED_MAX]; /* the present host has yet to answer for it */
    size_t count;

    struct chunk_trash_entry
        asked[WIRE_NEED_MAX]; /* of the present question; later those that go */
    uint8_t answers[WIRE_NEED_MAX];
    size_t asked_count;
    struct buf question;

    bool calling;
    struct peer_call call;
    struct meta_barrier barrier;
    struct chunk_trash_due due;
    struct chunk_need need;
    struct chunk_trash_purge purge;
};

static void list_due(struct purge *p);
static void ask(struct purge *p);

void purge_free(struct replicator *r)
{
    if (r->purge != NULL) {
        buf_free(&r->purge->question);
        buf_free(&r->purge->lost.manifests);
        map_free(&r->purge->lost.needed);
        free(r->purge);
        r->purge = NULL;
    }
}

static void end_round(struct purge *p)
{
    struct replicator *r = p->r;
    r->purge_next_ms = replicator_now(r) + (p->held ? HELD_AGAIN_MS : ROUND_EVERY_MS) +
                       (PASS_SHARE - 1) * (p->work_ns / 1000000);
    purge_free(r);
}

/* Each callback begins with this. False: the replicator closes, and @p may be gone. */
static bool goes_on(struct purge *p)
{
    struct replicator *r = p->r;
    tsr_assert(r->purge == p && r->busy > 0);
    r->busy--;
    if (r->closing) {
        replicator_maybe_free(r);
        return false;
    }
    return true;
}

static void on_timer(struct timer *timer)
{
    struct purge *p = container_of(timer, struct purge, timer);
    p->resume(p);
}

static void pause_for(struct purge *p, uint64_t ms, void (*resume)(struct purge *p))
{
    p->resume = resume;
    timer_start(&p->timer, ms);
}

/* --- deleting ------------------------------------------------------------------------------- */

static void purged(struct chunk_trash_purge *req, int status)
{
    struct purge *p = req->arg;
    if (!goes_on(p)) {
        return;
    }
    p->held = p->held || status != 0 || req->purged < req->count;
    if (p->count < WIRE_NEED_MAX) {
        end_round(p);
        return;
    }
    p->due.after = p->entries[p->count - 1];
    list_due(p);
}

/* An entry that some host refers to may go if a good copy exists. One that no host refers to may go
 * if the answers cover all images, this host can read all of its own disks, and no lost image needs
 * it. */
static bool may_go(const struct purge *p, size_t entry)
{
    const struct chunk_id *id = &p->entries[entry].id;
    if (p->states[entry] != ENTRY_UNUSED) {
        return p->states[entry] == ENTRY_ELSEWHERE;
    }
    return p->coverage == COVERAGE_ALL && !p->unsure[0] &&
           map_get(&p->lost.needed, id, sizeof(*id)) == NULL;
}

static void purge_batch(struct purge *p)
{
    struct chunks *chunks = p->r->ctx->chunks;
    size_t count = 0;
    tsr_assert(p->host_count > 0 && p->host_at == p->host_count && !p->calling);
    tsr_assert(p->coverage != COVERAGE_UNKNOWN && p->lost.fetch == NULL);
    tsr_assert(p->coverage != COVERAGE_ALL || p->lost.manifests.size == 0);
    for (size_t i = 0; i < p->count; i++) {
        bool goes = may_go(p, i);
        tsr_assert(!goes || p->states[i] != ENTRY_LACKED);
        chunks_trash_mark(chunks, &p->entries[i], 1, !goes);
        if (goes) {
            p->asked[count++] = p->entries[i];
        }
    }
    p->held = p->held || count < p->count;
    p->purge = (struct chunk_trash_purge){
        .loop = p->r->ctx->loop, .cb = purged, .arg = p, .entries = p->asked, .count = count};
    p->r->busy++;
    chunk_trash_purge(chunks, &p->purge);
}

/* --- what the images without a replica need ------------------------------------------------- */

static void find_lost_manifest(struct purge *p);

/* Whether all hosts have answered, and each can read all of its disks. */
static bool sees_everything(const struct purge *p)
{
    for (size_t i = 0; i < p->host_count; i++) {
        if (p->unsure[i]) {
            return false;
        }
    }
    return !p->host_down;
}

static void end_coverage(struct purge *p, enum coverage coverage)
{
    p->coverage = coverage;
    pause_for(p, 0, purge_batch);
}

static int note_needed(struct lost_images *lost, const struct chunk_id *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (lost->needed.count == LOST_CHUNKS_MAX ||
            map_put(&lost->needed, &ids[i], sizeof(ids[i]), lost) != 0) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

/* If the manifest was found, its chunks must stay. If the hosts have all said that they do not have
 * it, nothing can be kept for that image. After any other failure nobody knows what it needs, so
 * all unused entries stay. */
static void lost_manifest_found(void *arg, int status, struct manifest *manifest, bool here)
{
    struct purge *p = arg;
    struct lost_images *lost = &p->lost;
    (void)here;
    lost->fetch = NULL;
    p->work_ns += loop_now_ns(p->r->ctx->loop) - lost->asked_ns;
    bool known = status == TSR_EIO && lost->sources.nowhere && !lost->sources.hidden;
    if (status == 0) {
        known = note_needed(lost, manifest->chunks, manifest->count) == 0;
        manifest_free(manifest);
    }
    if (!known) {
        end_coverage(p, COVERAGE_NOT_ALL);
        return;
    }
    /* One fetch asks only some of the hosts. When the manifest is found, or all hosts have been
     * asked, it is taken off the end of the list. Otherwise the next fetch asks further hosts. */
    if (status == 0 || lost->hosts_asked == p->host_count) {
        lost->manifests.size -= sizeof(struct chunk_id);
        lost->hosts_asked = 0;
    }
    pause_for(p, 0, find_lost_manifest);
}

/* Fetches the manifest of the last lost image from any host or trash, to learn which chunks must
 * stay for it. One fetch can ask only REPLICA_HOSTS_MAX hosts, so a large cluster needs several. */
static void find_lost_manifest(struct purge *p)
{
    struct lost_images *lost = &p->lost;
    if (lost->manifests.size == 0) {
        end_coverage(p, COVERAGE_ALL);
        return;
    }
    tsr_assert(sees_everything(p)); /* otherwise "no host has it" would prove nothing */
    struct chunk_id id;
    memcpy(&id, lost->manifests.data + lost->manifests.size - sizeof(id), sizeof(id));
    size_t left = p->host_count - lost->hosts_asked;
    size_t count = left < REPLICA_HOSTS_MAX ? left : REPLICA_HOSTS_MAX;
    sources_init(&lost->sources, p->r->ctx->self, p->hosts + lost->hosts_asked, count);
    lost->hosts_asked += count;
    lost->asked_ns = loop_now_ns(p->r->ctx->loop);
    lost->fetch = manifest_fetch_start(p->r->ctx, &id, &lost->sources, lost_manifest_found, p);
    if (lost->fetch == NULL) {
        end_coverage(p, COVERAGE_NOT_ALL);
    }
}

/* No host that has answered has a replica of this manifest. If all hosts have answered, the image
 * is lost, and the manifest is looked for later. False: that cannot be concluded, or not be noted.
 */
static bool note_lost(struct purge *p, const struct chunk_id *manifest)
{
    return sees_everything(p) && note_needed(&p->lost, manifest, 1) == 0 &&
           buf_append(&p->lost.manifests, manifest, sizeof(*manifest)) == 0;
}

/* --- whether the answers cover all images --------------------------------------------------- */

/* Whether the answers show which chunks this image needs. They do if a host that has answered fully
 * has a replica of it, because that host refers to all of them. */
static bool is_covered(struct purge *p, const struct image_data *image)
{
    struct chunk_id manifest;
    if (!image_data_manifest(image, &manifest)) {
        return true;
    }
    for (size_t i = 0; i < p->host_count; i++) {
        if (!p->unsure[i] && image_data_is_present(image, p->hosts[i])) {
            return true;
        }
    }
    return note_lost(p, &manifest);
}

static bool check_covered(void *arg, const struct meta_text *record)
{
    struct purge *p = arg;
    struct image_data image;
    if (image_data_decode(record, &image) == 0 && is_covered(p, &image)) {
        return true;
    }
    p->coverage = COVERAGE_NOT_ALL;
    return false;
}

static void walk_images(struct purge *p)
{
    uint64_t began = loop_now_ns(p->r->ctx->loop);
    int rv = meta_walk_step(&p->walk, p->r->meta, WALK_SLICE, check_covered, p);
    p->work_ns += loop_now_ns(p->r->ctx->loop) - began;
    if (rv != 0 || p->coverage == COVERAGE_NOT_ALL) {
        end_coverage(p, COVERAGE_NOT_ALL);
        return;
    }
    pause_for(p, 0, p->walk.ended ? find_lost_manifest : walk_images);
}

/* --- asking the hosts ----------------------------------------------------------------------- */

/* Asks the host with index @at about the entries for which no good copy is known yet. After the
 * last host, the round goes on to the coverage, or straight to deleting if an earlier batch has
 * found it. */
static void ask_host(struct purge *p, size_t at)
{
    p->host_at = at;
    if (at == p->host_count) {
        meta_walk_begin(&p->walk);
        pause_for(p, 0, p->coverage == COVERAGE_UNKNOWN ? walk_images : purge_batch);
        return;
    }
    for (size_t i = 0; i < p->count; i++) {
        p->open[i] = p->states[i] != ENTRY_ELSEWHERE && !p->silent[at];
    }
    ask(p);
}

/* The present host did not answer, or could not read all of its disks. An earlier batch may have
 * counted on its replicas, so the coverage must be found again. */
static void doubt_host(struct purge *p)
{
    if (!p->unsure[p->host_at] && p->coverage == COVERAGE_ALL) {
        p->coverage = COVERAGE_UNKNOWN;
    }
    p->unsure[p->host_at] = true;
}

/* @answers has one byte for each open entry, or is NULL if the host did not answer. A host hashes
 * only so much for one question. It answers NEED_UNKNOWN for the rest, and is asked again after a
 * pause. */
static void take_answers(struct purge *p, const uint8_t *answers, bool partial)
{
    bool unread = false;
    if (answers == NULL || partial) {
        doubt_host(p);
    }
    p->silent[p->host_at] = answers == NULL;
    for (size_t i = 0; answers != NULL && i < p->count; i++) {
        if (!p->open[i]) {
            continue;
        }
        tsr_assert(p->states[i] != ENTRY_ELSEWHERE); /* that is final, so nobody is asked */
        uint8_t answer = *answers++;
        p->open[i] = answer == NEED_UNKNOWN;
        unread = unread || p->open[i];
        if (answer == NEED_HAS) {
            p->states[i] = ENTRY_ELSEWHERE;
        } else if (answer != NEED_NONE && answer != NEED_UNKNOWN) {
            p->states[i] = ENTRY_LACKED;
        }
    }
    if (unread) {
        pause_for(p, READ_ON_MS, ask);
    } else {
        ask_host(p, p->host_at + 1);
    }
}

static void answered_here(struct chunk_need *req, int status)
{
    if (goes_on(req->arg)) {
        take_answers(req->arg, status == 0 ? req->answers : NULL, req->partial);
    }
}

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct purge *p = call->arg;
    const uint8_t *reply = head.data;
    (void)body;
    p->calling = false;
    if (!goes_on(p)) {
        return;
    }
    bool good = status == 0 && head.size == 1 + p->asked_count;
    take_answers(p, good ? reply + 1 : NULL, good && reply[0] != 0);
}

static void ask_peer(struct purge *p)
{
    buf_free(&p->question);
    for (size_t i = 0; i < p->asked_count; i++) {
        (void)buf_put_u8(&p->question, (uint8_t)p->asked[i].kind);
        (void)buf_append(&p->question, p->asked[i].id.bytes, sizeof(p->asked[i].id.bytes));
    }
    if (p->question.failed) {
        take_answers(p, NULL, false);
        return;
    }
    p->call = (struct peer_call){.host_id = p->hosts[p->host_at],
                                 .type = PEER_NEED,
                                 .head = {p->question.data, p->question.size},
                                 .timeout_ms = ASK_TIMEOUT_MS,
                                 .cb = answered,
                                 .arg = p};
    p->calling = true;
    p->r->busy++;
    peer_call_start(p->r->ctx->peers, &p->call);
}

static void ask(struct purge *p)
{
    p->asked_count = 0;
    for (size_t i = 0; i < p->count; i++) {
        if (p->open[i]) {
            p->asked[p->asked_count++] = p->entries[i];
        }
    }
    if (p->asked_count == 0) {
        ask_host(p, p->host_at + 1);
    } else if (p->host_at > 0) {
        ask_peer(p);
    } else {
        p->need = (struct chunk_need){.loop = p->r->ctx->loop,
                                      .cb = answered_here,
                                      .arg = p,
                                      .entries = p->asked,
                                      .count = p->asked_count,
                                      .answers = p->answers};
        p->r->busy++;
        chunk_need(p->r->ctx->chunks, &p->need);
    }
}

/* --- a round -------------------------------------------------------------------------------- */

static int find_hosts(struct purge *p)
{
    struct meta_view *view = NULL;
    json_auto_t *hosts = NULL;
    int rv = meta_view_open(p->r->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_host_list(view, &hosts);
    meta_view_close(view);
    p->hosts[p->host_count++] = p->r->ctx->self;
    for (size_t i = 0; i < json_array_size(hosts) && p->host_count < CONFIRM_HOSTS_MAX; i++) {
        const json_t *host = json_array_get(hosts, i);
        uint64_t id = (uint64_t)json_int(host, "id", 0);
        if (id != p->r->ctx->self && !hosts_down_or_left(host)) {
            p->hosts[p->host_count++] = id;
        } else if (id != p->r->ctx->self && !hosts_left(host)) {
            p->host_down = true;
        }
    }
    return rv;
}

static void caught_up(struct meta_barrier *barrier, int status)
{
    struct purge *p = barrier->arg;
    if (!goes_on(p)) {
        return;
    }
    if (status != 0 || find_hosts(p) != 0) {
        p->held = true;
        end_round(p);
        return;
    }
    ask_host(p, 0);
}

static void listed(struct chunk_trash_due *req, int status)
{
    struct purge *p = req->arg;
    if (!goes_on(p)) {
        return;
    }
    p->count = req->count;
    if (status != 0 || p->count == 0) {
        end_round(p);
        return;
    }
    memset(p->states, ENTRY_UNUSED, sizeof(p->states));
    if (p->host_count > 0) {
        ask_host(p, 0);
        return;
    }
    p->barrier = (struct meta_barrier){
        .loop = p->r->ctx->loop, .timeout_ms = 5000, .cb = caught_up, .arg = p};
    p->r->busy++;
    meta_barrier(p->r->meta, &p->barrier);
}

static void list_due(struct purge *p)
{
    p->due = (struct chunk_trash_due){.loop = p->r->ctx->loop,
                                      .cb = listed,
                                      .arg = p,
                                      .after = p->due.after,
                                      .entries = p->entries,
                                      .capacity = WIRE_NEED_MAX};
    p->r->busy++;
    chunk_trash_due(p->r->ctx->chunks, &p->due);
}

void purge_tick(struct replicator *r)
{
    if (r->purge != NULL || replicator_now(r) < r->purge_next_ms ||
        chunks_trash_bytes(r->ctx->chunks) == 0) {
        return;
    }
    r->purge = calloc(1, sizeof(*r->purge));
    if (r->purge == NULL) {
        return;
    }
    r->purge->r = r;
    map_init(&r->purge->lost.needed);
    timer_init(&r->purge->timer, r->ctx->loop, on_timer);
    list_due(r->purge);
}

void purge_close(struct replicator *r)
{
    if (r->purge == NULL) {
        return;
    }
    timer_stop(&r->purge->timer);
    if (r->purge->lost.fetch != NULL) {
        manifest_fetch_cancel(r->purge->lost.fetch);
    }
    if (r->purge->calling) {
        peer_call_cancel(r->ctx->peers, &r->purge->call);
    }
}
