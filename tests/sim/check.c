/* Invariants of the hosts while a run goes on, and the state at which the cluster must come to
 * rest. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "tessera/base/id.h"
#include "tessera/meta/usage.h"
#include "clocks.h"
#include "fault.h"
#include "owed.h"

enum {
    STATUS_EVERY_MS = 20,
    DURABLE_EVERY_MS = 2000,
    VERDICTS_EVERY_MS = 100,
    OWED_EVERY_MS = 500,
    TIMES_APART_MS = 3000, /* two of them are not corrected */
};

/* --- while it runs -------------------------------------------------------------------------- */

/* At most one host holds the admin endpoint, paused ones too: what counts is what they would do. */
static void check_holder(struct world *w)
{
    unsigned holder = 0;
    uint64_t held_epoch = 0;
    struct cluster_health latest = {0};
    if (w->story != NULL && w->two_histories) {
        return; /* the story has made two clusters, and each has its holder */
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        struct cluster_health health;
        if (!h->up || h->outlived) {
            continue;
        }
        cluster_health(h->cluster, &health);
        latest = health.endpoint_epoch > latest.endpoint_epoch ? health : latest;
        if (!health.endpoint) {
            continue;
        }
        if (holder != 0) {
            world_fail(w, "hosts %u and %u both hold the admin endpoint", holder, n);
        }
        holder = n;
        held_epoch = health.endpoint_epoch;
    }
    if (w->pair && holder != 0 && latest.endpoint_epoch > held_epoch &&
        latest.endpoint_host != holder) {
        world_fail(w, "the admin endpoint was granted while host %u still holds it", holder);
    }
    if (holder != 0 && holder != w->holder) {
        world_note(w, "host %u holds the admin endpoint", holder);
        w->holder = holder;
        w->holder_changes++;
    }
}

static void note_leader(struct world *w, uint64_t term, uint64_t id)
{
    if (term >= SIM_TERM_MAX) {
        world_fail(w, "term %llu: elections do not end", (unsigned long long)term);
    }
    if (w->leader_of[term] != 0 && w->leader_of[term] != id) {
        world_fail(w, "two leaders in term %llu: %llx and %llx", (unsigned long long)term,
                   (unsigned long long)w->leader_of[term], (unsigned long long)id);
    }
    w->leaders += w->leader_of[term] == 0;
    w->leader_of[term] = id;
}

static void check_states(struct world *w)
{
    static struct consensus_status st;
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (!h->up || h->outlived) {
            continue;
        }
        consensus_status(h->consensus, &st);
        if (st.state == CONSENSUS_LEADER) {
            note_leader(w, st.term, st.self);
        }
    }
}

static void note_unseen_disks(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        h->may_keep_orphans = h->may_keep_orphans || (h->up && !chunks_see_all_disks(h->chunks));
    }
}

void check_step(struct world *w)
{
    uint64_t now = world_ms(w);
    if (now == w->last_check_ms) {
        return;
    }
    check_holder(w);
    check_address(w);
    clocks_check(w);
    reach_note(w);
    note_unseen_disks(w);
    check_deletions(w);
    if (now / OWED_EVERY_MS != w->last_check_ms / OWED_EVERY_MS) {
        owed_look(w);
    }
    if (!w->rolled_back && now / STATUS_EVERY_MS != w->last_check_ms / STATUS_EVERY_MS) {
        check_states(w);
        check_logs(w);
    }
    if (now / VERDICTS_EVERY_MS != w->last_check_ms / VERDICTS_EVERY_MS) {
        check_verdicts(w);
    }
    if (now / DURABLE_EVERY_MS != w->last_check_ms / DURABLE_EVERY_MS) {
        check_durable(w);
    }
    w->last_check_ms = now;
}

void check_leader(struct sim_host *h, uint64_t term)
{
    struct world *w = h->w;
    if (h->outlived) {
        return;
    }
    if (!w->rolled_back) {
        note_leader(w, term, h->raft_id);
    } else if (term < SIM_TERM_MAX) {
        w->voted_twice =
            w->voted_twice || (w->leader_of[term] != 0 && w->leader_of[term] != h->raft_id);
        w->leader_of[term] = h->raft_id;
    }
}

void check_applied(struct sim_host *h, uint64_t index)
{
    struct world *w = h->w;
    struct fsm_point p;
    if (h->failing || h->outlived || w->rolled_back || meta_point(h->meta, &p) != 0) {
        return;
    }
    if (p.index < index || p.index >= SIM_INDEX_MAX) {
        world_fail(w, "host %u: applied %llu, the store is at %llu", h->n,
                   (unsigned long long)index, (unsigned long long)p.index);
    }
    if (!w->digest_known[p.index]) {
        w->digest_known[p.index] = true;
        memcpy(w->digests[p.index], p.digest, FSM_DIGEST_SIZE);
    } else if (memcmp(w->digests[p.index], p.digest, FSM_DIGEST_SIZE) != 0) {
        world_fail(w, "host %u: another state at index %llu", h->n, (unsigned long long)p.index);
    }
    world_mix(w, &p, sizeof(p.index) + sizeof(p.term));
    world_mix(w, p.digest, sizeof(p.digest));
}

/* --- members -------------------------------------------------------------------------------- */

static bool members_settled(struct world *w, char *why, size_t size)
{
    static struct consensus_status st;
    struct sim_host *leader = host_leader(w);
    if (leader == NULL) {
        (void)snprintf(why, size, "no leader");
        return false;
    }
    consensus_status(leader->consensus, &st);
    unsigned voters = 0, live = hosts_live(w), wanted = live == 4 ? 3 : live;
    for (unsigned i = 0; i < st.member_count; i++) {
        uint64_t id = st.members[i].id;
        voters += st.members[i].role == CONSENSUS_VOTER;
        if (w->hosts[id >> 16].raft_id != id) {
            (void)snprintf(why, size, "an old incarnation of host %u is a member",
                           (unsigned)(id >> 16));
            return false;
        }
    }
    if (st.member_count != live || voters != wanted) {
        (void)snprintf(why, size, "%u members, %u voters", st.member_count, voters);
        return false;
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (h->gone) {
            continue;
        }
        if (!h->up || consensus_applied(h->consensus) != st.last_index) {
            (void)snprintf(why, size, "host %u is %s, applied %llu of %llu", n,
                           h->up ? "up" : "down",
                           h->up ? (unsigned long long)consensus_applied(h->consensus) : 0,
                           (unsigned long long)st.last_index);
            return false;
        }
    }
    return true;
}

bool check_formed(struct world *w)
{
    char why[200];
    return members_settled(w, why, sizeof(why));
}

/* --- at rest -------------------------------------------------------------------------------- */

/* A record that calls a replica present is true, whether or not the replica is wanted there.
 * Silent damage counts only after the scrub that ends a run. */
static bool replica_settled(struct sim_host *h, const json_t *image, char *why, size_t size)
{
    uint32_t content = record_content(image);
    bool placed = record_placed(image, h->n), present = record_present(image, h->n);
    const struct blob *manifest = content_blobs(content)[0];
    const struct blob *lacking = placed ? copies_lacking(h, content, h->w->calm) : NULL;
    if (!placed && present && !h->gone && !copy_exists(h, manifest)) {
        (void)snprintf(why, size,
                       "phantom replica: image %s is recorded on host %u, which lacks it",
                       record_id(image), h->n);
        return false;
    }
    if (placed && (!present || lacking != NULL)) {
        (void)snprintf(why, size, "image %s on host %u is recorded %s, on disk: %s%s",
                       record_id(image), h->n, present ? "present" : "missing",
                       lacking == NULL ? "whole" : "without ",
                       lacking == NULL ? "" : lacking->path);
        return false;
    }
    return true;
}

static bool image_settled(struct world *w, const json_t *image, char *why, size_t size)
{
    const char *id = record_id(image), *status = json_str_or(image, "status", "?");
    if (strcmp(status, "queued") == 0) {
        return true;
    }
    if (!record_has_data(image) || strcmp(status, "importing") == 0) {
        json_t *session = json_obj(image, "session");
        (void)snprintf(why, size, "image %s is %s, session %s of host %lld", id, status,
                       json_str_or(session, "id", "none"), (long long)json_int(session, "host", 0));
        return false;
    }
    if (copies_written_off(w, record_content(image))) {
        return true;
    }
    unsigned want = (unsigned)json_int(image, "replicas_wanted", w->replicas);
    want = want < hosts_storing(w) ? want : hosts_storing(w);
    if (json_array_size(json_arr(image, "placement")) < want) {
        (void)snprintf(why, size, "image %s is placed on %zu hosts", id,
                       json_array_size(json_arr(image, "placement")));
        return false;
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (!replica_settled(&w->hosts[n], image, why, size)) {
            return false;
        }
    }
    return true;
}

/* The counters of a project are what a count of its images gives. */
static void check_usage(struct world *w, const char *owner)
{
    struct meta_view *view = NULL;
    struct meta_usage sum = {0}, one, kept;
    json_t *images = NULL, *image;
    char after[64] = "";
    size_t i;
    if (meta_view_open(host_leader(w)->meta, &view) != 0) {
        return;
    }
    int rv = meta_image_walk(view, after, 100000, &images);
    json_array_foreach(images, i, image)
    {
        meta_usage_of(image, &one);
        if (strcmp(json_str_or(image, "owner", ""), owner) == 0) {
            sum.size += one.size;
            sum.stage += one.stage;
            sum.count += one.count;
            sum.uploading += one.uploading;
        }
    }
    if (rv == 0 && meta_usage_get(view, owner, &kept) == 0 &&
        memcmp(&sum, &kept, sizeof(sum)) != 0) {
        world_fail(w, "project %s: %lld images of %lld bytes are counted as %lld of %lld", owner,
                   (long long)sum.count, (long long)sum.size, (long long)kept.count,
                   (long long)kept.size);
    }
    json_decref(images);
    meta_view_close(view);
}

/* All go by one time of day, whatever their clocks show. */
static bool times_agree(struct world *w, char *why, size_t size)
{
    int64_t there = loop_wall_us(host_leader(w)->control);
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        int64_t apart_ms = h->up && !h->gone ? (loop_wall_us(h->control) - there) / 1000 : 0;
        if (llabs(apart_ms) > TIMES_APART_MS) {
            (void)snprintf(why, size, "host %u is %lld ms from the leader's time", n,
                           (long long)apart_ms);
            return false;
        }
    }
    return clocks_settled(w, why, size);
}

static bool settled(struct world *w, char *why, size_t size)
{
    if (!members_settled(w, why, size) || !times_agree(w, why, size)) {
        return false;
    }
    if (w->retiring) {
        (void)snprintf(why, size, "the removal of a host is not decided");
        return false;
    }
    for (unsigned n = 1; w->calm && n <= w->host_count; n++) {
        const struct sim_disk *d = fault_disk_unsettled(&w->hosts[n]);
        if (d != NULL) {
            (void)snprintf(why, size, "disk %s of host %u is not as the operator wants it", d->root,
                           n);
            return false;
        }
    }
    if (w->closing && clients_left_uploads(w)) {
        (void)snprintf(why, size, "an upload in pieces is not canceled yet");
        return false;
    }
    if (!fault_place_healed(w)) {
        (void)snprintf(why, size, "an operator's order on placements still stands");
        return false;
    }
    json_t *images = records_images(host_leader(w)), *image;
    size_t i;
    bool all = images != NULL;
    json_array_foreach(images, i, image)
    {
        all = all && image_settled(w, image, why, size);
    }
    json_decref(images);
    for (unsigned n = 0; all && n < w->owners; n++) {
        check_usage(w, sim_owner(w, n)->project_id);
    }
    return all;
}

bool check_settled(struct world *w)
{
    char why[200];
    return settled(w, why, sizeof(why));
}

void check_settled_why(struct world *w, char *out, size_t size)
{
    if (settled(w, out, size)) {
        (void)snprintf(out, size, "it is settled now");
    }
}
