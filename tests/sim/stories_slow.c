/* Work that can make progress finishes, however slow links and disks are.
 *
 * Among random faults any operation may fail, so a timeout that ends honest work would go
 * unnoticed there. In these stories the cluster meets one slow condition and nothing else. So
 * nothing may fail, and no host may be taken for dead. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/members/pair.h"
#include "fault.h"
#include "story.h"
#include "tessera/meta/directory.h"

enum {
    LOOK_MS = 100,
    WORK_MS = 600000,
    FAILOVER_MS = 20000, /* as the README promises */
    UPLOADS = 3,
    DOWNLOADS = 6,
    ZERO_CHUNKS = 50,
    RECORD_BYTES = 16 * 1024,
    RECORDS = 64,
};

/* One upload or download, below the records of images. */
struct transfer {
    struct sim_host *h;
    uint8_t *data;
    size_t size, at, replicas;
    struct replica_writer *writer;
    struct replica_reader *reader;
    struct chunk_id manifest;
    bool done;
};

static void wait_for(struct world *w, const struct transfer *all, size_t count)
{
    uint64_t end_ms = world_ms(w) + WORK_MS;
    for (size_t i = 0; i < count; i++) {
        while (!all[i].done) {
            if (world_ms(w) > end_ms) {
                world_fail(w, "slow work fails: a transfer never ends");
            }
            world_for(w, LOOK_MS);
        }
    }
}

static struct sim_host *another_host(struct sim_host *h)
{
    struct sim_host *other = h;
    while (other == h) {
        other = host_any(h->w);
    }
    return other;
}

/* --- uploads -------------------------------------------------------------------------------- */

static void upload_sealed(void *arg, int status, const struct replica_result *result,
                          const struct err *err)
{
    struct transfer *t = arg;
    if (status != 0 || result->sealed_count != t->replicas) {
        world_fail(t->h->w, "slow work fails: an upload %s",
                   status != 0 ? err->msg : "leaves out a host that was working");
    }
    t->manifest = result->manifest;
    t->done = true;
}

static void upload_failed(void *arg, int status, const struct err *err)
{
    upload_sealed(arg, status, NULL, err);
}

static void upload_more(void *arg)
{
    struct transfer *t = arg;
    while (t->at < t->size) {
        t->at += SIM_CHUNK_BYTES;
        if (!replica_writer_write(t->writer, t->data + t->at - SIM_CHUNK_BYTES, SIM_CHUNK_BYTES)) {
            return;
        }
    }
    replica_writer_finish(t->writer, upload_sealed, t);
}

/* Prepares an upload of random chunks that all @hosts must store. No image names its
 * session, as with a piece, so a peer ends the session if it hears nothing of it. */
static void upload_open_on(struct transfer *t, struct sim_host *h, const uint64_t *hosts,
                           size_t count, size_t chunks)
{
    struct replica_writer_options o = {.hosts = hosts,
                                       .host_count = count,
                                       .seals_min = 2,
                                       .on_drain = upload_more,
                                       .on_fail = upload_failed,
                                       .arg = t};
    *t = (struct transfer){.h = h, .size = chunks * SIM_CHUNK_BYTES, .replicas = count};
    t->data = malloc(t->size);
    tsr_assert(t->data != NULL);
    loop_random(h->worker, t->data, t->size);
    loop_random(h->worker, o.session, sizeof(o.session));
    memcpy(o.session, h->image->replica->boot, sizeof(h->image->replica->boot));
    tsr_assert(replica_writer_open(h->image->replica, &o, &t->writer) == 0);
    replica_writer_may_settle(t->writer);
}

static void upload_open(struct transfer *t, struct sim_host *h, struct sim_host *other,
                        size_t chunks)
{
    upload_open_on(t, h, (uint64_t[]){h->n, other->n}, 2, chunks);
}

/* --- downloads ------------------------------------------------------------------------------ */

static void download_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct transfer *t = arg;
    if (status != 0) {
        world_fail(t->h->w, "slow work fails: a download ends with %s", err_name(status));
    }
    if (piece->size == 0) {
        tsr_assert(t->at == t->size);
        replica_reader_close(t->reader);
        t->done = true;
        return;
    }
    tsr_assert(memcmp(piece->data, t->data + t->at, piece->size) == 0);
    t->at += piece->size;
    replica_reader_next(t->reader, download_piece, t);
}

static void download_opened(void *arg, int status, uint64_t size)
{
    struct transfer *t = arg;
    (void)size;
    if (status != 0) {
        download_piece(t, status, NULL);
    } else {
        replica_reader_next(t->reader, download_piece, t);
    }
}

static uint64_t bytes_on_links(struct world *w)
{
    struct sim_peers_stats stats;
    sim_peers_stats(w->peers, &stats);
    return stats.limited_bytes;
}

/* Several clients download what @upload has stored on @source, through a host without a store. */
static void download_often(const struct transfer *upload, struct sim_host *source)
{
    static struct replica_ctx relay;
    struct world *w = source->w;
    struct transfer all[DOWNLOADS];
    uint64_t host = source->n, before = bytes_on_links(w);
    relay = *upload->h->image->replica;
    relay.chunks = NULL;
    for (struct transfer *t = all; t < all + DOWNLOADS; t++) {
        *t = (struct transfer){.h = upload->h, .data = upload->data, .size = upload->size};
        tsr_assert(replica_reader_open(&relay, &upload->manifest, 0, UINT64_MAX, &host, 1, false,
                                       download_opened, t, &t->reader) == 0);
    }
    wait_for(w, all, DOWNLOADS);
    uint64_t sent = bytes_on_links(w) - before, needed = DOWNLOADS * upload->size;
    if (sent > needed + needed / 10) {
        world_fail(w, "slow work fails: downloads of %llu bytes take %llu on the link",
                   (unsigned long long)needed, (unsigned long long)sent);
    }
}

/* --- the conditions ------------------------------------------------------------------------- */

/* Chunks wait for up to a minute behind each other. */
void story_thin_link(struct world *w)
{
    struct sim_host *h = host_any(w), *other = another_host(h);
    struct transfer uploads[UPLOADS];
    net_bandwidth(w, fault_between(w, 1500, 5000));
    for (struct transfer *t = uploads; t < uploads + UPLOADS; t++) {
        upload_open(t, h, other, 4);
        upload_more(t);
    }
    wait_for(w, uploads, UPLOADS);
    download_often(&uploads[0], other);
}

/* Host 1 receives two uploads, and may keep no replica. The first crosses no link twice. During the
 * second, two of its peers lose each other. */
void story_relay(struct world *w)
{
    const uint64_t hosts[] = {2, 3, world_below(w, 2) == 0 ? 1 : 4};
    struct transfer t;
    net_bandwidth(w, fault_between(w, 100, 3000));
    upload_open_on(&t, &w->hosts[1], hosts, 3, 24);
    upload_more(&t);
    wait_for(w, &t, 1);
    for (unsigned n = 1; n <= w->host_count; n++) {
        story_expect(w, sim_peers_sent(w->peers, n) <= t.size + t.size / 10);
    }
    net_bandwidth(w, 100);
    upload_open_on(&t, &w->hosts[1], hosts, 3, 24);
    upload_more(&t);
    world_for(w, world_below(w, 1200));
    net_cut(w, 2, 3, true);
    wait_for(w, &t, 1);
    net_heal(w);
}

/* The digests need half a minute for a run of zeros, during which there is nothing to send. */
void story_sparse_disk(struct world *w)
{
    struct sim_host *h = host_any(w);
    struct transfer t;
    upload_open(&t, h, another_host(h), ZERO_CHUNKS + 2);
    memset(t.data + SIM_CHUNK_BYTES, 0, (size_t)ZERO_CHUNKS * SIM_CHUNK_BYTES);
    replica_writer_hash_on(t.writer, sim_pool_new(w->sim, h->n, 4, 500000, 700000));
    upload_more(&t);
    wait_for(w, &t, 1);
}

/* One host needs half a minute to sync the directories of the chunks, and the other one does not.
 */
void story_slow_seal(struct world *w)
{
    struct sim_host *h = host_any(w), *other = another_host(h);
    struct transfer t;
    fault_sync_takes(other, 1000);
    upload_open(&t, h, other, 40);
    upload_more(&t);
    wait_for(w, &t, 1);
}

static bool may_fence(struct world *w)
{
    return !w->pair || (pair_in_step(w->hosts[1].cluster) && pair_in_step(w->hosts[2].cluster));
}

/* The leader dies, or hands over if it is one of two. Its successor must write a vote and wait for
 * others to write theirs. */
void story_slow_election(struct world *w)
{
    story_expect(w, world_wait(w, may_fence, LOOK_MS, WORK_MS));
    struct sim_host *leader = host_leader(w);
    uint64_t ms = fault_between(w, 400, 1000), fenced = pair_fence_calls(w), leaders = w->leaders;
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (w->pair || world_below(w, 4) > 0) {
            fault_sync_takes(&w->hosts[n], w->pair ? 1000 : ms);
        }
    }
    if (w->pair) {
        (void)fault_order(leader, "leader.transfer", json_object());
    } else {
        host_crash(leader, SIM_FS_RANDOM);
    }
    world_for(w, FAILOVER_MS);
    if (pair_fence_calls(w) != fenced) {
        world_fail(w, "slow work fails: a host is fenced while it votes");
    }
    if (host_leader(w) == NULL || w->leaders == leaders) {
        world_fail(w, "slow work fails: no new leader after %d s", FAILOVER_MS / 1000);
    }
}

static void changed(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg;
    (void)status; /* it may time out on a frozen host */
    (void)result;
    (void)err;
}

static bool is_recorded_up(struct sim_host *h)
{
    json_auto_t *hosts = records_hosts(host_ahead(h->w));
    json_t *host;
    size_t i;
    json_array_foreach(hosts, i, host)
    {
        if (json_int(host, "id", 0) == h->n) {
            return strcmp(json_str_or(host, "state", ""), "up") == 0;
        }
    }
    return false;
}

/* A backup freezes the file systems of a host while a change is under way. */
void story_frozen_disk(struct world *w)
{
    story_expect(w, world_wait(w, may_fence, LOOK_MS, WORK_MS));
    struct sim_host *h = world_below(w, 3) > 0 ? host_leader(w) : host_any(w);
    uint64_t ms = fault_between(w, 4000, 15000), fenced = pair_fence_calls(w);
    json_auto_t *body = json_pack("{s:s}", "name", "frozen");
    fault_freeze(h, ms);
    image_create(another_host(h)->image, sim_caller(), body, NULL, changed, NULL);
    for (uint64_t end_ms = world_ms(w) + ms + 3000; world_ms(w) < end_ms; world_for(w, 500)) {
        if (pair_fence_calls(w) != fenced || !is_recorded_up(h)) {
            world_fail(w, "slow work fails: host %u is given up while its disk is frozen", h->n);
        }
    }
    if (host_leader(w) == NULL || !may_fence(w)) {
        world_fail(w, "slow work fails: host %u does not go on after its disk was frozen", h->n);
    }
}

static bool one_leads_in_step(struct world *w)
{
    return host_leader(w) != NULL && may_fence(w);
}

static void heal(void *arg)
{
    net_heal(arg);
}

/* Two hosts elect a leader, after a handover or a short break of their link. That needs both disks,
 * and one of them is frozen. */
void story_frozen_election(struct world *w)
{
    story_expect(w, world_wait(w, may_fence, LOOK_MS, WORK_MS));
    struct sim_host *h = host_any(w);
    uint64_t ms = fault_between(w, 5000, 30000), fenced = pair_fence_calls(w);
    json_auto_t *body = json_pack("{s:s}", "name", "frozen");
    if (world_below(w, 3) == 0) {
        (void)fault_order(host_leader(w), "leader.transfer", json_object());
    } else {
        net_cut(w, 1, 2, true);
        net_cut(w, 2, 1, true);
        fault_later(w, 700, 2500, heal, w);
    }
    if (world_below(w, 2) == 0) {
        image_create(host_any(w)->image, sim_caller(), body, NULL, changed, NULL);
    }
    world_for(w, world_below(w, 2) == 0 ? 0 : world_below(w, 2500));
    fault_freeze(h, ms);
    world_for(w, ms + 10000);
    if (pair_fence_calls(w) != fenced) {
        world_fail(w, "slow work fails: a host is fenced while the disk of host %u is frozen",
                   h->n);
    }
    story_expect(w, world_wait(w, one_leads_in_step, LOOK_MS, FAILOVER_MS));
}

/* Patience has an end, because a disk may also hang for good. */
void story_hung_election(struct world *w)
{
    story_expect(w, world_wait(w, may_fence, LOOK_MS, WORK_MS));
    struct sim_host *leader = host_leader(w);
    uint64_t fenced = pair_fence_calls(w);
    fault_freeze(&w->hosts[1], WORK_MS);
    (void)fault_order(leader, "leader.transfer", json_object());
    world_for(w, 71000 + PAIR_FIRST_TURN_MS);
    bool has_hooks = w->hooks != 0;
    story_expect(w, pair_fence_calls(w) > fenced || !has_hooks);
}

/* --- the log over a thin link --------------------------------------------------------------- */

static unsigned records_stored;

static void record_stored(struct meta_submit *req, int status, json_t *result,
                          const struct err *err)
{
    (void)result;
    if (status != 0) {
        world_fail(req->arg, "slow work fails: a change ends with %s", err->msg);
    }
    records_stored++;
}

static bool all_records_stored(struct world *w)
{
    (void)w;
    return records_stored == RECORDS;
}

/* A megabyte of changes at once, as from a migration. */
static void store_records(struct sim_host *via)
{
    static struct meta_submit requests[RECORDS];
    static char text[RECORD_BYTES];
    memset(text, 'x', sizeof(text) - 1);
    for (unsigned i = 0; i < RECORDS; i++) {
        char id[16];
        (void)snprintf(id, sizeof(id), "large%u", i);
        requests[i] = (struct meta_submit){
            .loop = via->worker,
            .command = json_pack("{s:s,s:s,s:s,s:{s:s}}", "op", "dir.put", "kind",
                                 dir_kind_name(DIR_CEPH), "id", id, "value", "text", text),
            .timeout_ms = WORK_MS,
            .cb = record_stored,
            .arg = via->w};
        meta_submit(via->meta, &requests[i]);
    }
    story_expect(via->w, world_wait(via->w, all_records_stored, LOOK_MS, WORK_MS));
}

static bool all_have_applied(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (!w->hosts[n].up || consensus_applied(w->hosts[n].consensus) <
                                   consensus_applied(host_ahead(w)->consensus)) {
            return false;
        }
    }
    return true;
}

/* Beside image data, consensus may get only a tenth of a link of 20 Mbit/s. */
static void make_links_thin(struct world *w)
{
    net_log_bandwidth(w, world_below(w, 2) == 0 ? 250 : fault_between(w, 250, 2500));
}

/* @copies: how often the records must cross a link. A follower sends some of its changes twice,
 * because the leader's answer waits behind the appends. */
static void expect_no_waste(struct world *w, uint64_t leaders, uint64_t copies)
{
    story_expect(w, world_wait(w, all_have_applied, LOOK_MS, WORK_MS));
    uint64_t needed = copies * RECORDS * RECORD_BYTES;
    if (w->leaders != leaders) {
        world_fail(w, "slow work fails: large messages cost the leader its place");
    }
    if (w->log_link_bytes > needed + needed / 3) {
        world_fail(w, "slow work fails: %llu bytes of changes take %llu on the links",
                   (unsigned long long)needed, (unsigned long long)w->log_link_bytes);
    }
}

void story_thin_log(struct world *w)
{
    story_expect(w, world_wait(w, may_fence, LOOK_MS, WORK_MS));
    struct sim_host *via = host_any(w);
    uint64_t leaders = w->leaders, copies = w->host_count - (via == host_leader(w));
    make_links_thin(w);
    store_records(via);
    expect_no_waste(w, leaders, copies);
}

/* A host has missed the changes. It gets them from the log, or in every other seed as a snapshot.
 */
void story_thin_catch_up(struct world *w)
{
    struct sim_host *behind = story_follower(w);
    host_crash(behind, SIM_FS_KILL);
    store_records(host_leader(w));
    if (world_below(w, 2) == 0) {
        for (uint64_t i = 0; i < w->snapshot_entries + w->snapshot_trailing; i++) {
            story_order(host_leader(w), "scrub.start", NULL); /* any change would do */
        }
    }
    world_for(w, 2000); /* what the leader has sent to the dead host counts as lost */
    uint64_t leaders = w->leaders;
    make_links_thin(w);
    host_restart_after(behind, 1);
    expect_no_waste(w, leaders, 1);
}
