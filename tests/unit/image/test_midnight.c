/* Many snapshots at once, on a host that has memory for only a few of them. */
#include "night_site.h"

#include "sim_fs.h"
#include "tessera/image/compare_limits.h"
#include "tessera/sys/turn.h"

enum { SERVERS_MAX = 40, LEAST_BUFFERS = 4, WORKERS = 3, ROUND_MS = 50 };

struct server {
    struct guest g;
    struct caller owner;
    struct buf file;
    char id[40];
    struct one_upload o;
    struct image_upload *u; /* NULL: the client has sent everything, or has left */
    size_t at;
    bool left;
};

/* The workers of host 1 have a pool each, and share one budget. */
struct worker {
    struct replica_ctx replica;
    struct image_ctx image;
    struct timer nudged;
};

static struct site s;
static struct buf_budget budget;
static struct worker workers[WORKERS];
static struct server servers[SERVERS_MAX];
static unsigned count;
static unsigned longer_by; /* clusters, for the next servers */

static void poll_pool(struct timer *timer)
{
    bufpool_poll(container_of(timer, struct worker, nudged)->replica.upload_buffers);
}

static void nudge(void *timer)
{
    timer_start(timer, 0);
}

static void open_workers(unsigned buffers)
{
    shares_free(s.w.ctx.compare_shares);
    s.w.ctx.compare_shares = shares_new(compare_limits(buffers));
    s.w.ctx.upload_shares =
        shares_new((struct share_limits){.units = buffers, .spare = SHARE_NO_LIMIT});
    buf_budget_init(&budget, buffers * bufpool_buffer_bytes(s.w.ctx.replica->upload_buffers));
    struct fs *scratch = sim_fs_new(1);
    check_ok(fs_mkdirs(scratch, "/images/tmp"));
    for (struct worker *w = workers; w < workers + WORKERS; w++) {
        const struct bufpool_options pool = {.buffer_bytes = TEST_CHUNK,
                                             .count_max = buffers,
                                             .budget = &budget,
                                             .nudge = nudge,
                                             .nudge_arg = &w->nudged};
        *w = (struct worker){.replica = *s.w.ctx.replica, .image = s.w.ctx};
        w->image.replica = &w->replica;
        w->replica.spill = (struct replica_spill){scratch, "/images/tmp", &s.w.c.v.pools[0].base};
        timer_init(&w->nudged, s.w.ctx.loop, poll_pool);
        check_ok(bufpool_new(&pool, &w->replica.upload_buffers));
    }
}

static struct fs *scratch_disk(void)
{
    return workers[0].replica.spill.fs;
}

static void take_snapshot(struct server *v)
{
    char body[160];
    (void)snprintf(body, sizeof(body),
                   "{\"disk_format\":\"raw\",\"container_format\":\"bare\","
                   "\"instance_uuid\":\"vm%td\"}",
                   v - servers);
    buf_free(&v->file);
    v->file = guest_snapshot(&v->g, SNAPSHOT_RAW);
    s.w.owner = v->owner;
    world_create(&s.w, body, v->id);
}

/* Stores a first night of each server, changes one block in each chunk, and begins the uploads. */
static void begin(uint64_t seed, unsigned buffers, unsigned server_count, unsigned projects)
{
    /* The shared chunks submit work under their lock, so that work cannot end before the submit. */
    site_open(&s, seed, world_fast ? 0 : 8);
    s.w.limits.replicas = 2;
    open_workers(buffers);
    count = server_count;
    metric_set(METRIC_uploads_uncompared_stalled, 0);
    metric_set(METRIC_uploads_uncompared_no_file, 0);
    for (unsigned n = 0; n < count; n++) {
        struct server *v = &servers[n];
        struct err err = {0};
        *v = (struct server){.g = guest_new(seed * 100 + n, 20 + n % 4 + longer_by),
                             .owner = s.w.owner};
        (void)snprintf(v->owner.project_id, sizeof(v->owner.project_id), "p%u", n % projects);
        guest_write(&v->g, 0, v->g.size);
        take_snapshot(v);
        check_ok(world_upload(&s.w, v->id, v->file.data, v->file.size, &err));
        for (size_t at = 0; at < v->g.size; at += TEST_CHUNK) {
            guest_write(&v->g, at + GUEST_BLOCK, GUEST_BLOCK);
        }
        take_snapshot(v);
        const struct image_upload_options options = {.caller = &v->owner,
                                                     .id = v->id,
                                                     .content_length = (int64_t)v->file.size,
                                                     .size_header = -1,
                                                     .on_ready = one_ready,
                                                     .on_drain = one_drained,
                                                     .on_fail = one_failed,
                                                     .arg = &v->o};
        image_upload_start(&workers[n % WORKERS].image, &options, &v->u);
        check_ok(world_wait(&s.w, &v->o.ready));
    }
    longer_by = 0;
    sim_peers_delay(s.w.c.peers, 1, 20);
}

/* Sends up to @most bytes. Returns whether the client has got to @end, or has its answer. */
static bool send_some(struct server *v, size_t most, size_t end)
{
    size_t last = end < v->file.size ? end : v->file.size;
    if (v->u == NULL || v->o.failed) {
        return v->left || v->o.failed || v->o.finished.done;
    }
    if (!v->o.paused && v->at < last) {
        size_t size = 1 + guest_below(&s.g, most);
        size = size < last - v->at ? size : last - v->at;
        v->o.paused = !image_upload_write(v->u, v->file.data + v->at, size);
        v->at += size;
    }
    if (v->at == v->file.size) {
        image_upload_finish(v->u, answer_cb, &v->o.finished);
        v->u = NULL;
    }
    return v->at >= end;
}

/* The clients from @first on send side by side, which must not take ten minutes. */
static void send_all(unsigned first, size_t most, size_t end, uint64_t round_ms)
{
    for (uint64_t spent = 0, done = 0; done < count - first; spent += round_ms) {
        check(spent < 600000);
        virtual_sleep(&s.w.c.v, round_ms);
        done = 0;
        for (unsigned n = first; n < count; n++) {
            done += send_some(&servers[n], most, end);
        }
    }
}

static void check_stored(struct server *v)
{
    struct buf own = s.file;
    check(!v->o.failed);
    check_ok(v->o.finished.status);
    s.w.owner = v->owner;
    s.file = v->file;
    memcpy(s.id, v->id, sizeof(s.id));
    check_ok(read_all(&s));
    s.file = own;
}

static int64_t added_by(const struct server *v)
{
    json_auto_t *record = world_record(&s.w, v->id);
    return json_int(json_obj(record, IMAGE_FORM_MAP), "added", (int64_t)v->file.size);
}

static void check_all_compared(void)
{
    check_int(metric_get(METRIC_uploads_uncompared_stalled), 0);
    check_int(metric_get(METRIC_uploads_uncompared_no_file), 0);
    for (unsigned n = 0; n < count; n++) {
        check(added_by(&servers[n]) < (int64_t)3 * TEST_CHUNK);
    }
}

/* All clients that have stayed get their bytes back, and nothing is left over. */
static void end(void)
{
    for (struct server *v = servers; v < servers + count; v++) {
        if (!v->left) {
            check_stored(v);
        }
        buf_free(&v->file);
        free(v->g.disk);
    }
    virtual_sleep(&s.w.c.v, 5000);
    check_int(buf_budget_used(&budget), 0);
    check_int(sim_fs_open_files(scratch_disk()), 0);
    sim_fs_free(scratch_disk());
    for (unsigned n = 0; n < WORKERS; n++) {
        bufpool_free(workers[n].replica.upload_buffers);
    }
    shares_free(s.w.ctx.upload_shares);
    site_close(&s);
}

static void fill_scratch_disk(uint64_t after_writes)
{
    sim_fs_fail(scratch_disk(), SIM_FS_WRITE, after_writes, TSR_ENOSPC, SIM_FS_FOREVER);
}

/* --- tests ---------------------------------------------------------------------------------- */

static void turns_always_leave_one_step_its_buffers(void **state)
{
    (void)state;
    for (unsigned buffers = LEAST_BUFFERS; buffers < 5000; buffers++) {
        struct share_limits limits = compare_limits(buffers);
        check(limits.units > 0);
        check((limits.units + limits.spare) * (COMPARE_STEP_BUFFERS - 1) < buffers);
    }
}

static void all_are_compared_with_every_small_budget(void **state)
{
    (void)state;
    for (unsigned buffers = LEAST_BUFFERS; buffers <= 24; buffers++) {
        unsigned projects = buffers / 4 + 4; /* more than there are turns */
        begin(buffers, buffers, projects, projects);
        send_all(projects - 1, TEST_CHUNK, TEST_CHUNK + 10, ROUND_MS);
        send_all(0, 2 * TEST_CHUNK, SIZE_MAX, 5);
        check_all_compared();
        end();
    }
}

static void forty_slow_uploads_are_all_compared(void **state)
{
    (void)state;
    begin(1, 64, SERVERS_MAX, 4);
    send_all(0, TEST_CHUNK / 4, SIZE_MAX, 4000);
    check_all_compared();
    end();
}

static void clients_that_pause_hold_no_scarce_memory(void **state)
{
    (void)state;
    begin(2, LEAST_BUFFERS, 5, 2);
    send_all(0, TEST_CHUNK, TEST_CHUNK * 5 / 2, ROUND_MS);
    virtual_sleep(&s.w.c.v, 45000);
    check_int(buf_budget_used(&budget), 0);
    send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
    check_all_compared();
    end();
}

static void slow_hosts_are_no_reason_to_stop_comparing(void **state)
{
    (void)state;
    begin(3, 12, 5, 5);
    sim_peers_delay(s.w.c.peers, 2000, 2500);
    send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
    sim_peers_delay(s.w.c.peers, 1, 2);
    check_all_compared();
    end();
}

static void ignore(void *arg)
{
    (void)arg;
}

static void a_stalled_upload_goes_on_uncompared(void **state)
{
    (void)state;
    for (size_t at = 0; at < 5 * TEST_CHUNK; at += TEST_CHUNK * 3 / 4) {
        begin(at, LEAST_BUFFERS, 3, 3);
        send_all(0, TEST_CHUNK, at, ROUND_MS);
        virtual_sleep(&s.w.c.v, 3000);
        struct turn *only = turn_new(s.w.ctx.loop, ignore, NULL);
        check(turn_queue(only, s.w.ctx.compare_shares, "other", 1, SHARE_KEPT));
        uint64_t began = loop_now_ms(s.w.ctx.loop);
        send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
        check(loop_now_ms(s.w.ctx.loop) - began >= 30000);
        check(loop_now_ms(s.w.ctx.loop) - began < 35000);
        check_int(metric_get(METRIC_uploads_uncompared_stalled), 3);
        turn_free(only);
        end();
    }
}

static void an_upload_without_a_file_goes_on_uncompared(void **state)
{
    (void)state;
    for (unsigned writes = 0; writes < 30; writes += 2) {
        begin(writes, LEAST_BUFFERS + writes % 5, 6, 3);
        fill_scratch_disk(writes);
        send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
        check(metric_get(METRIC_uploads_uncompared_no_file) > 0);
        check_int(metric_get(METRIC_uploads_uncompared_stalled), 0);
        end();
    }
}

static void the_comparison_resumes_after_passing_trouble(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 6; seed++) {
        bool stalls = seed % 2 == 0;
        longer_by = 200;
        begin(seed, LEAST_BUFFERS, 3, 3);
        send_all(0, TEST_CHUNK, (seed + 2) * TEST_CHUNK / 2, ROUND_MS);
        struct turn *only = turn_new(s.w.ctx.loop, ignore, NULL);
        if (stalls) {
            (void)turn_queue(only, s.w.ctx.compare_shares, "other", 1, SHARE_KEPT);
        } else {
            fill_scratch_disk(0);
        }
        send_all(0, TEST_CHUNK, (size_t)8 * TEST_CHUNK, ROUND_MS);
        check(metric_get(stalls ? METRIC_uploads_uncompared_stalled
                                : METRIC_uploads_uncompared_no_file) > 0);
        turn_free(only);
        sim_fs_fail(scratch_disk(), SIM_FS_WRITE, 0, 0, 0);
        send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
        for (unsigned n = 0; n < count; n++) {
            check(added_by(&servers[n]) < (int64_t)servers[n].file.size / 3);
        }
        end();
    }
}

static void lasting_trouble_counts_once_and_ends_no_upload(void **state)
{
    (void)state;
    for (unsigned stalls = 0; stalls < 2; stalls++) {
        longer_by = 200;
        begin(stalls, LEAST_BUFFERS, 3, 3);
        struct turn *only = turn_new(s.w.ctx.loop, ignore, NULL);
        if (stalls) {
            check(turn_queue(only, s.w.ctx.compare_shares, "other", 1, SHARE_KEPT));
        }
        fill_scratch_disk(0);
        send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
        check_int(metric_get(METRIC_uploads_uncompared_stalled), stalls * count);
        check(metric_get(METRIC_uploads_uncompared_no_file) <= count);
        turn_free(only);
        end();
    }
}

static void silent_clients_without_files_do_not_block_others(void **state)
{
    (void)state;
    begin(4, LEAST_BUFFERS, LEAST_BUFFERS + 1, LEAST_BUFFERS + 1);
    fill_scratch_disk(0);
    send_all(0, TEST_CHUNK, TEST_CHUNK / 32, ROUND_MS);
    send_all(LEAST_BUFFERS, TEST_CHUNK, SIZE_MAX, ROUND_MS);
    send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
    for (struct server *v = servers; v < servers + LEAST_BUFFERS; v++) {
        v->left = v->o.failed && strstr(v->o.err.msg, "sent no data for 30 seconds") != NULL;
    }
    end();
}

static void a_file_that_cannot_be_read_back_fails_its_upload(void **state)
{
    (void)state;
    for (unsigned reads = 0; reads < 2; reads++) {
        begin(5, LEAST_BUFFERS, 1, 1);
        send_all(0, TEST_CHUNK, TEST_CHUNK * 3 / 2, ROUND_MS);
        virtual_sleep(&s.w.c.v, 3000);
        sim_fs_fail(scratch_disk(), SIM_FS_READ, reads, TSR_EIO, 1);
        send_all(0, TEST_CHUNK, SIZE_MAX, ROUND_MS);
        check_code(servers[0].o.status, TSR_EIO);
        servers[0].left = true;
        end();
    }
}

static void clients_may_leave_at_any_moment(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 12; seed++) {
        begin(seed, LEAST_BUFFERS + (unsigned)seed, 8, 3);
        s.w.disturbed = true; /* a delayed chunk may arrive after the end of its session */
        for (unsigned n = 0; n < 6; n++) {
            send_all(n, TEST_CHUNK, (n + 1) * TEST_CHUNK * 3 / 4, 2);
            for (uint64_t steps = guest_below(&s.g, 60); steps > 0; steps--) {
                check(virtual_step(&s.w.c.v, UINT64_MAX));
            }
            image_upload_abort(servers[n].u);
            servers[n].left = true;
        }
        send_all(6, TEST_CHUNK, SIZE_MAX, ROUND_MS);
        end();
    }
}

TEST_MAIN(cmocka_unit_test(turns_always_leave_one_step_its_buffers),
          cmocka_unit_test(all_are_compared_with_every_small_budget),
          cmocka_unit_test(forty_slow_uploads_are_all_compared),
          cmocka_unit_test(clients_that_pause_hold_no_scarce_memory),
          with_fast_threads(clients_that_pause_hold_no_scarce_memory),
          cmocka_unit_test(slow_hosts_are_no_reason_to_stop_comparing),
          cmocka_unit_test(a_stalled_upload_goes_on_uncompared),
          cmocka_unit_test(an_upload_without_a_file_goes_on_uncompared),
          cmocka_unit_test(the_comparison_resumes_after_passing_trouble),
          cmocka_unit_test(lasting_trouble_counts_once_and_ends_no_upload),
          cmocka_unit_test(silent_clients_without_files_do_not_block_others),
          cmocka_unit_test(a_file_that_cannot_be_read_back_fails_its_upload),
          cmocka_unit_test(clients_may_leave_at_any_moment))
