/* Which uploads there is room for. */
#include "world.h"

enum { RESERVE = 64 << 20, LENGTH = 200 * 4096 };

struct put {
    struct image_upload *upload;
    struct answer ready, done;
    bool failed, drained;
    int status;
};

static void put_ready(void *arg, int status, json_t *result, const struct err *err)
{
    answer_cb(&((struct put *)arg)->ready, status, result, err);
}

static void put_drain(void *arg)
{
    ((struct put *)arg)->drained = true;
}

static void put_failed(void *arg, int status, const struct err *err)
{
    struct put *p = arg;
    (void)err;
    p->failed = true;
    p->status = status;
}

static int put_start(struct put *p, struct world *w, const char *id, int64_t length)
{
    struct image_upload_options o = {.caller = &w->owner,
                                     .id = id,
                                     .content_length = length,
                                     .size_header = -1,
                                     .on_ready = put_ready,
                                     .on_drain = put_drain,
                                     .on_fail = put_failed,
                                     .arg = p};
    memset(p, 0, sizeof(*p));
    image_upload_start(&w->ctx, &o, &p->upload);
    return world_wait(w, &p->ready);
}

static void put_bytes(struct world *w, struct put *p, const void *data, size_t size)
{
    p->drained = false;
    if (!image_upload_write(p->upload, data, size) && !p->failed) {
        virtual_until(&w->c.v, &p->drained);
    }
}

static int put_finish(struct world *w, struct put *p)
{
    image_upload_finish(p->upload, answer_cb, &p->done);
    return world_wait(w, &p->done);
}

static const char raw_body[] = "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}";

static void hosts_with(struct world *w, int64_t room)
{
    struct placement_host hosts[HOSTS];
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = true,
                                           .image_role = true,
                                           .available_bytes = RESERVE + room,
                                           .total_bytes = INT64_C(1) << 30,
                                           .weight = 100};
    }
    cluster_load_set(w->load, hosts, HOSTS);
}

/* 800 KiB announced, 4 KiB of them data, and 100 KiB free on each host. */
static void a_sparse_image_longer_than_the_room_is_stored(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    static uint8_t data[4096];
    world_open(&w);
    hosts_with(&w, 100 * 1024);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, id, LENGTH));
    for (unsigned i = 0; i < LENGTH / sizeof(data); i++) {
        memset(data, i == 7 ? 'd' : 0, sizeof(data));
        put_bytes(&w, &p, data, sizeof(data));
    }
    check_ok(put_finish(&w, &p));
    world_is(&w, id, "active");
    json_t *record = world_record(&w, id);
    check_int(json_int(record, "size", 0), LENGTH);
    check_int(json_array_size(json_arr(record, "placement")), 3);
    json_decref(record);
    world_close(&w);
}

static void without_any_room_an_upload_is_refused_at_once(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    hosts_with(&w, -1);
    world_create(&w, raw_body, id);
    check_code(put_start(&p, &w, id, LENGTH), TSR_ENOSPC);
    world_is(&w, id, "queued");
    world_close(&w);
}

/* The other hosts fill up during the upload. If nobody else can make room, the client is told at
 * once. While another upload is under way that may end, it is worth waiting. */
static void without_room_for_a_second_replica_the_client_is_told_at_once(void **state)
{
    (void)state;
    for (int others = 0; others < 2; others++) {
        struct world w;
        struct put p, other;
        char id[40], id_other[40];
        static uint8_t data[4096] = {'d'};
        world_open(&w);
        world_create(&w, raw_body, id);
        check_ok(put_start(&p, &w, id, -1));
        if (others) {
            world_create(&w, raw_body, id_other);
            check_ok(put_start(&other, &w, id_other, -1));
        }
        for (unsigned host = 2; host <= HOSTS; host++) {
            sim_peers_down(w.c.peers, host, true);
        }
        put_bytes(&w, &p, data, sizeof(data));
        hosts_with(&w, 0);
        image_upload_finish(p.upload, answer_cb, &p.done);
        virtual_sleep(&w.c.v, 2000);
        check(p.done.done != others);
        if (others) {
            image_upload_abort(other.upload);
        }
        check_code(p.done.done ? p.done.status : world_wait(&w, &p.done), TSR_ENOSPC);
        check(strstr(p.done.err.msg, "1 host has it, and 3 others") != NULL);
        world_is(&w, id, "queued");
        world_close(&w);
    }
}

static void fill_disks(struct world *w)
{
    for (unsigned id = 1; id <= HOSTS; id++) {
        sim_fs_limit(w->c.envs[id].fs, (int64_t)sim_fs_used(w->c.envs[id].fs) + 1);
    }
}

/* There are two hosts, and @full of them report that they have only @left bytes. */
static void two_hosts(struct world *w, unsigned full, int64_t left)
{
    struct placement_host hosts[2];
    for (unsigned i = 0; i < 2; i++) {
        bool has_room = i + full < 2;
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = true,
                                           .image_role = true,
                                           .cannot.store = !has_room,
                                           .available_bytes = has_room ? INT64_C(1) << 29 : left,
                                           .total_bytes = INT64_C(1) << 30,
                                           .weight = 100};
    }
    cluster_load_set(w->load, hosts, 2);
}

/* The later upload gives way if images have filled the host, or if the other one is full too. */
static void the_oldest_upload_does_not_wait_for_a_host_that_another_program_has_filled(void **state)
{
    (void)state;
    static const struct {
        unsigned full;
        int64_t left;
        bool waits;
    } rows[] = {
        {1, 0, false}, {1, RESERVE - RESERVE / 4, false}, {2, 0, true}, {1, RESERVE - 1, true}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct world w;
        struct put oldest, later;
        char id[40], id_later[40];
        static uint8_t data[4096] = {'d'};
        world_open(&w);
        world_submit(&w, "{\"op\":\"host.state\",\"id\":3,\"state\":\"down\"}");
        world_submit(&w, "{\"op\":\"host.state\",\"id\":4,\"state\":\"down\"}");
        two_hosts(&w, 0, 0);
        world_create(&w, raw_body, id);
        world_create(&w, raw_body, id_later);
        check_ok(put_start(&oldest, &w, id, -1));
        check_ok(put_start(&later, &w, id_later, -1));
        struct fs *disk = w.c.envs[2].fs;
        sim_fs_limit(disk, (int64_t)sim_fs_used(disk) + 1);
        two_hosts(&w, rows[i].full, rows[i].left);
        put_bytes(&w, &oldest, data, sizeof(data));
        image_upload_finish(oldest.upload, answer_cb, &oldest.done);
        virtual_sleep(&w.c.v, 6000);
        check(oldest.done.done != rows[i].waits);
        image_upload_abort(later.upload);
        sim_fs_limit(disk, 0);
        check_ok(oldest.done.done ? oldest.done.status : world_wait(&w, &oldest.done));
        world_is(&w, id, "active");
        world_close(&w);
    }
}

/* Sent again, the data goes to the others. Of data without a length, nobody knows that. */
static void disks_that_fill_up_beside_others_with_room_are_a_passing_fault(void **state)
{
    (void)state;
    static const struct {
        int64_t length;
        bool all; /* the others have no room, either */
        int status;
    } rows[] = {
        {LENGTH, false, TSR_EUNAVAILABLE}, {-1, false, TSR_ENOSPC}, {LENGTH, true, TSR_ENOSPC}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct world w;
        struct put p;
        char id[40];
        static uint8_t data[4096] = {'d'};
        world_open(&w);
        w.limits.replicas = w.limits.write_replicas = 1;
        world_create(&w, raw_body, id);
        hosts_with(&w, INT64_C(1) << 29);
        check_ok(put_start(&p, &w, id, rows[i].length));
        fill_disks(&w);
        if (rows[i].all) {
            hosts_with(&w, 0);
        }
        for (unsigned n = 0; n < 20 && !p.failed; n++) {
            data[1] = (uint8_t)n;
            put_bytes(&w, &p, data, sizeof(data));
        }
        image_upload_finish(p.upload, answer_cb, &p.done);
        check_code(world_wait(&w, &p.done), rows[i].status);
        world_is(&w, id, "queued");
        world_close(&w);
    }
}

/* All reports promise room, and only the disk of one host has it. That is never the first choice.
 */
static void hosts_that_run_full_are_replaced(void **state)
{
    (void)state;
    enum { CHUNKS = 40 };
    for (unsigned n = 0; n < 2 * (HOSTS - 1); n++) {
        struct world w;
        struct put p;
        char id[40];
        uint8_t data[4096] = {'d'};
        unsigned roomy = 2 + n / 2;
        world_open(&w);
        w.limits.replicas = w.limits.write_replicas = 1;
        world_create(&w, raw_body, id);
        hosts_with(&w, INT64_C(1) << 29);
        for (unsigned host = 1; host <= HOSTS; host++) {
            struct fs *fs = w.c.envs[host].fs;
            sim_fs_limit(fs, host == roomy ? 0 : (int64_t)(sim_fs_used(fs) + 5 * sizeof(data)));
        }
        check_ok(put_start(&p, &w, id, n % 2 == 0 ? -1 : (int64_t)(CHUNKS * sizeof(data))));
        for (unsigned i = 0; i < CHUNKS; i++) {
            data[1] = (uint8_t)i;
            put_bytes(&w, &p, data, sizeof(data));
        }
        check_ok(put_finish(&w, &p));
        json_t *record = world_record(&w, id);
        check_int(json_array_size(json_arr(record, "placement")), 1);
        check_int(json_integer_value(json_array_get(json_arr(record, "placement"), 0)), roomy);
        json_decref(record);
        world_close(&w);
    }
}

/* Together the announced lengths are far more than the hosts have room for. */
static void an_announced_length_keeps_nobody_out(void **state)
{
    (void)state;
    static const char iso[] = "{\"disk_format\":\"iso\",\"container_format\":\"bare\"}";
    static const uint8_t data[4096] = "\1CD001"; /* at 32 KiB, this makes an ISO image */
    struct world w;
    struct put silent[4], other;
    char ids[array_len(silent)][40], id[40];
    world_open(&w);
    hosts_with(&w, 9 * LENGTH / 4);
    for (size_t i = 0; i < array_len(silent); i++) {
        world_create(&w, iso, ids[i]);
        check_ok(put_start(&silent[i], &w, ids[i], LENGTH));
    }
    world_create(&w, iso, id);
    check_ok(put_start(&other, &w, id, LENGTH));
    for (size_t sent = 0; sent < LENGTH; sent += sizeof(data)) {
        put_bytes(&w, &other, data, sizeof(data));
    }
    check_ok(put_finish(&w, &other));
    world_is(&w, id, "active");
    for (size_t i = 0; i < array_len(silent); i++) {
        world_is(&w, ids[i], "saving");
        image_upload_abort(silent[i].upload);
    }
    world_close(&w);
}

TEST_MAIN(
    cmocka_unit_test(a_sparse_image_longer_than_the_room_is_stored),
    cmocka_unit_test(the_oldest_upload_does_not_wait_for_a_host_that_another_program_has_filled),
    cmocka_unit_test(without_any_room_an_upload_is_refused_at_once),
    cmocka_unit_test(without_room_for_a_second_replica_the_client_is_told_at_once),
    cmocka_unit_test(disks_that_fill_up_beside_others_with_room_are_a_passing_fault),
    cmocka_unit_test(hosts_that_run_full_are_replaced),
    cmocka_unit_test(an_announced_length_keeps_nobody_out))
