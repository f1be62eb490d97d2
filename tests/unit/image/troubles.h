/* Hosts that become slow, die, hang or lose their disk at seeded moments, and may recover, a leader
 * that learns of it late, and a client of host 1.
 *
 * One host never has trouble. At most one host takes data with it, because all others have their
 * trouble from the beginning, or can still be read. So every upload can succeed. */
#ifndef TEST_IMAGE_TROUBLES_H
#define TEST_IMAGE_TROUBLES_H

#include "one_upload.h"

#include "chunk/chunks.h"

enum trouble { WELL, SLOW, UNWRITABLE, UNMOUNTED, DEAD, HUNG, TROUBLES };
enum { SLOW_MS = 2500, REPORT_MS = 2000, DOWN_MS = 5000, PART = 1000, PART_MS = 40 };

struct troubled_host {
    enum trouble trouble;
    uint64_t from_ms, lasts_ms; /* lasts_ms 0: for ever */
    bool begun, down;
    struct pool disk; /* delays its work while the host is slow */
};

static struct {
    struct world *w;
    struct troubled_host hosts[HOSTS + 1];
    unsigned seed, count;
    uint64_t began_ms;
    struct timer timer;
} troubles;

static inline unsigned troubles_draw(unsigned below)
{
    return (unsigned)(virtual_random(&troubles.w->c.v) % below);
}

static inline uint64_t troubles_now(void)
{
    return loop_now_ms(&troubles.w->c.v.loop) - troubles.began_ms;
}

struct delayed_work {
    struct timer timer;
    struct work *work;
};

static inline void delayed_work_due(struct timer *timer)
{
    struct delayed_work *d = container_of(timer, struct delayed_work, timer);
    struct work *work = d->work;
    free(d);
    pool_submit(&troubles.w->c.v.pools[0].base, work);
}

static inline void troubled_submit(struct pool *pool, struct work *work)
{
    const struct troubled_host *h = container_of(pool, struct troubled_host, disk);
    struct delayed_work *d = calloc(1, sizeof(*d));
    d->work = work;
    timer_init(&d->timer, &troubles.w->c.v.loop, delayed_work_due);
    timer_start(&d->timer, h->begun && h->trouble == SLOW ? SLOW_MS : 0);
}

static inline size_t troubled_depth(struct pool *pool)
{
    (void)pool;
    return 0;
}

static inline void trouble_switch(unsigned id, bool on)
{
    struct cluster *c = &troubles.w->c;
    enum trouble trouble = troubles.hosts[id].trouble;
    troubles.hosts[id].begun = on;
    sim_fs_fail(c->envs[id].fs, SIM_FS_WRITE | SIM_FS_SYNC, 0, TSR_EIO,
                on && trouble == UNWRITABLE ? SIM_FS_FOREVER : 0);
    sim_fs_away(c->envs[id].fs, on && trouble == UNMOUNTED);
    sim_peers_down(c->peers, id, on && trouble == DEAD);
    for (unsigned other = 1; on && trouble == HUNG && other <= HOSTS; other++) {
        sim_peers_cut(c->peers, id, other, true);
        sim_peers_cut(c->peers, other, id, true);
    }
}

/* The troubles begin, and the leader does its duty. */
static inline void troubles_tick(struct timer *timer)
{
    struct placement_host table[HOSTS];
    for (unsigned id = 1; id <= HOSTS; id++) {
        struct troubled_host *h = &troubles.hosts[id];
        char text[80];
        bool over = h->lasts_ms != 0 && troubles_now() >= h->from_ms + h->lasts_ms;
        if (h->begun != (troubles_now() >= h->from_ms && !over)) {
            trouble_switch(id, !h->begun);
        }
        uint64_t ms = id > troubles.count ? DOWN_MS : h->begun ? troubles_now() - h->from_ms : 0;
        bool silent = h->trouble >= DEAD, diskless = !silent && h->trouble >= UNWRITABLE;
        table[id - 1] = (struct placement_host){.id = id,
                                                .up = !silent || ms < REPORT_MS,
                                                .image_role = id <= troubles.count,
                                                .available_bytes = -1,
                                                .total_bytes = -1,
                                                .weight = diskless && ms >= REPORT_MS ? 0 : 100};
        if (h->down != (silent && ms >= DOWN_MS)) {
            h->down = !h->down;
            (void)snprintf(text, sizeof(text), "{\"op\":\"host.state\",\"id\":%u,\"state\":\"%s\"}",
                           id, h->down ? "down" : "up");
            world_submit(troubles.w, text);
        }
    }
    cluster_load_set(troubles.w->load, table, HOSTS);
    timer_start(timer, 10);
}

static inline void troubles_ping(void *arg, struct peer_request *req)
{
    (void)arg;
    peer_reply(req, 0, (struct peer_bytes){0}, (struct peer_bytes){0});
}

/* The hosts after the first @count are no part of the cluster. The others are well so far. */
static inline void troubles_init(struct world *w, unsigned seed, unsigned count)
{
    static const struct pool_ops ops = {.submit = troubled_submit, .depth = troubled_depth};
    memset(&troubles, 0, sizeof(troubles));
    troubles.w = w;
    troubles.seed = seed;
    troubles.count = count;
    troubles.began_ms = loop_now_ms(&w->c.v.loop);
    w->c.v.rng = seed * 0x9e3779b97f4a7c15ULL + 1;
    w->disturbed = true;
    for (unsigned id = 1; id <= HOSTS; id++) {
        troubles.hosts[id] =
            (struct troubled_host){.trouble = id > count ? DEAD : WELL, .disk.ops = &ops};
        w->c.envs[id].chunks->options.disk_pool = &troubles.hosts[id].disk;
        if (seed % 4 != 0) { /* otherwise the probe finds nobody, and the log must refuse first */
            peer_serve(&w->c.services[id], PEER_PING, troubles_ping, NULL);
        }
    }
    timer_init(&troubles.timer, &w->c.v.loop, troubles_tick);
    troubles_tick(&troubles.timer);
}

static inline void trouble_begin(unsigned id, enum trouble trouble)
{
    troubles.hosts[id].trouble = trouble;
    troubles.hosts[id].from_ms = troubles_now();
    trouble_switch(id, true);
}

/* Draws the cluster and its troubles, which begin before the upload or within @span_ms. */
static inline void troubles_begin(struct world *w, unsigned seed, unsigned span_ms)
{
    troubles_init(w, seed, 2 + seed % (HOSTS - 1));
    unsigned well = 1 + troubles_draw(troubles.count), wait_ms = troubles_draw(2) * 3000;
    bool took_data = false;
    w->limits.replicas = 2 + (int)troubles_draw(2);
    sim_peers_delay(w->c.peers, 1, 1 + troubles_draw(20));
    for (unsigned id = 1; id <= troubles.count; id++) {
        struct troubled_host *h = &troubles.hosts[id];
        enum trouble trouble = id == well ? WELL : troubles_draw(id == 1 ? DEAD : TROUBLES);
        h->lasts_ms = trouble != HUNG && troubles_draw(3) == 0 ? 1 + troubles_draw(8000) : 0;
        if (troubles_draw(3) == 0 || (took_data && trouble >= UNMOUNTED)) {
            trouble_begin(id, trouble);
            continue;
        }
        trouble_switch(id, false);
        h->trouble = trouble;
        h->from_ms = wait_ms + troubles_draw(span_ms);
        took_data = took_data || trouble >= UNMOUNTED;
    }
    virtual_sleep(&w->c.v, wait_ms);
}

static inline unsigned troubles_count(enum trouble trouble)
{
    unsigned count = 0;
    for (unsigned id = 1; id <= troubles.count; id++) {
        count += troubles.hosts[id].trouble == trouble;
    }
    return count;
}

static inline void troubles_expect(bool good, const char *what, const char *detail)
{
    static const char *const names[] = {"well", "slow", "unwritable", "unmounted", "dead", "hung"};
    for (unsigned id = 1; !good && id <= troubles.count; id++) {
        print_error("host %u is %s from %llu ms\n", id, names[troubles.hosts[id].trouble],
                    (unsigned long long)troubles.hosts[id].from_ms);
    }
    if (!good) {
        fail_msg("seed %u, after %llu ms: %s: %s", troubles.seed,
                 (unsigned long long)troubles_now(), what, detail);
    }
}

/* A step that began at @from_ms takes @usual_ms if all is well. A failed disk costs next to no
 * time, and a dead host the time until it is recorded as down. If all hosts but one of several are
 * in trouble, a hung one is called back as the last spare, or cannot be done without. It then gets
 * the minute of WRITER_CALL_MS. */
static inline void troubles_expect_soon(uint64_t from_ms, uint64_t usual_ms)
{
    uint64_t most = usual_ms + 2500 + (troubles_count(DEAD) > 0 ? 10000U : 0) +
                    troubles_count(HUNG) * 25000 + troubles_count(SLOW) * 100000;
    if (troubles.count > 2 && troubles_count(WELL) == 1 && troubles_count(HUNG) > 0) {
        most += 35000;
    }
    troubles_expect(troubles_now() - from_ms <= most, "it took too long", "");
}

/* Ends the troubles. The image has the first @size bytes of image 1 on as many hosts as could take
 * them, up to two, and each of these has all of them. */
static inline void troubles_end(const char *id, size_t size)
{
    struct world *w = troubles.w;
    struct chunk_id manifest;
    unsigned present = 0, able = troubles_count(WELL) + troubles_count(SLOW);
    json_t *record = world_record(w, id);
    const char *hex = json_str_or(record, "manifest", "");
    check_ok(hex_decode(hex, strlen(hex), manifest.bytes, 32));
    timer_stop(&troubles.timer);
    sim_peers_heal(w->c.peers);
    for (unsigned host = 1; host <= HOSTS; host++) {
        trouble_switch(host, false);
    }
    virtual_sleep(&w->c.v, 2 * SLOW_MS);
    for (unsigned host = 1; host <= HOSTS; host++) {
        const char key[] = {(char)('0' + host), '\0'};
        uint64_t good = 0;
        w->c.envs[host].chunks->options.disk_pool = &w->c.v.pools[0].base;
        if (strcmp(json_str_or(json_obj(record, "replicas"), key, ""), "present") == 0) {
            (void)cluster_read(&w->c, host, &manifest, 1, 0, UINT64_MAX, NULL, 0, false, &good);
            troubles_expect(good == size, "a replica is not whole on host", key);
            present++;
        }
    }
    json_decref(record);
    troubles_expect(present >= (able < 2 ? able : 2), "too few replicas", "");
    virtual_sleep(&w->c.v, 130000); /* the calls to hung hosts end */
}

/* PUT file or PUT stage of the first @size bytes of image 1, a part at a time. */
static inline int troubles_upload(const char *id, size_t size, bool stage, struct err *err)
{
    struct world *w = troubles.w;
    struct one_upload o = {.failed = false};
    struct image_upload *u = NULL;
    uint8_t part[PART];
    const struct image_upload_options options = {.caller = &w->owner,
                                                 .id = id,
                                                 .content_length = (int64_t)size,
                                                 .size_header = -1,
                                                 .stage = stage,
                                                 .on_ready = one_ready,
                                                 .on_drain = one_drained,
                                                 .on_fail = one_failed,
                                                 .arg = &o};
    image_upload_start(&w->ctx, &options, &u);
    if (world_wait(w, &o.ready) != 0) {
        *err = o.ready.err;
        return o.ready.status;
    }
    for (size_t at = 0; at < size && !o.failed; virtual_sleep(&w->c.v, PART_MS)) {
        size_t count = 0;
        while (!o.paused && count < PART && at < size) {
            part[count++] = image_byte(1, at++);
        }
        o.paused = o.paused || !image_upload_write(u, part, count);
    }
    if (o.failed) {
        *err = o.err;
        return o.status;
    }
    image_upload_finish(u, answer_cb, &o.finished);
    (void)world_wait(w, &o.finished);
    *err = o.finished.err;
    return o.finished.status;
}

static inline unsigned troubles_seeds(void)
{
    return getenv("LONG") != NULL ? 1500 : 60;
}

#endif
