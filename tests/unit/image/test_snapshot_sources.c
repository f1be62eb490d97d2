/* How often the sources of mapped images are read from the store, by crowds and in ranges. */
#include "night_site.h"

#include "tessera/base/str.h"

enum { SERVERS = 8, CHUNKS = 16, NIGHTS = 7, SHARED = 32 };

static struct site s;
static struct buf files[SERVERS];
static json_t *records[SERVERS];
static struct fs_ops faulty_ops;
static struct fs faulty_fs;
static unsigned changed_reads;

/* Each night changes another block of every chunk, so each chunk has a source from every night. */
static void store_nights(unsigned server)
{
    char body[160];
    struct guest g = guest_new(server + 1, CHUNKS * TEST_CHUNK / CLUSTER);
    (void)snprintf(body, sizeof(body),
                   "{\"disk_format\":\"raw\",\"container_format\":\"bare\","
                   "\"instance_uuid\":\"vm%u\"}",
                   server);
    guest_write(&g, 0, g.size);
    for (size_t n = 0; n < NIGHTS; n++) {
        struct err err = {0};
        for (size_t at = 0; at < g.size; at += TEST_CHUNK) {
            guest_write(&g, at + n * GUEST_BLOCK, GUEST_BLOCK);
        }
        virtual_sleep(&s.w.c.v, 1500); /* so that it is the newest */
        world_create(&s.w, body, s.id);
        check_ok(world_upload(&s.w, s.id, g.disk, g.size, &err));
    }
    check_ok(buf_append(&files[server], g.disk, g.size));
    records[server] = world_record(&s.w, s.id);
    free(g.disk);
}

static int setup(void **state)
{
    (void)state;
    site_open(&s, 1, SHARED);
    for (unsigned server = 0; server < SERVERS; server++) {
        store_nights(server);
    }
    struct replica_ctx *ctx = s.w.ctx.replica;
    faulty_ops = *fs_real()->ops;
    faulty_fs = (struct fs){.ops = &faulty_ops};
    ctx->spill = (struct replica_spill){.fs = &faulty_fs, .pool = &s.w.c.v.pools[0].base};
    check(str_copy(ctx->spill.dir, sizeof(ctx->spill.dir), test_dir()));
    metric_set(METRIC_chunks_read_total, 0);
    return 0;
}

static int teardown(void **state)
{
    struct shared_chunks *shared = s.w.ctx.replica->shared_chunks;
    (void)state;
    virtual_sleep(&s.w.c.v, 2 * SHARED_IDLE_MS);
    shared_chunks_shrink(shared, loop_now_ms(s.w.ctx.loop));
    cluster_settle(&s.w.c);
    check_int(shared_chunks_usage(shared).held, 0);
    check_int(shared_chunks_usage(shared).in_files, 0);
    for (unsigned server = 0; server < SERVERS; server++) {
        buf_free(&files[server]);
        json_decref(records[server]);
    }
    s.file = (struct buf){0};
    site_close(&s);
    return 0;
}

static void begin_crowd(struct reading crowd[SERVERS])
{
    for (unsigned n = 0; n < SERVERS; n++) {
        read_begin(&s, records[n], NULL, &crowd[n]);
    }
}

static void download_all(void)
{
    struct reading crowd[SERVERS];
    begin_crowd(crowd);
    for (unsigned n = 0; n < SERVERS; n++) {
        s.file = files[n];
        check_ok(read_end(&s, &crowd[n], 0, s.file.size));
    }
}

static void ranges_find_the_sources_of_earlier_ones(void **state)
{
    (void)state;
    s.file = files[0];
    for (size_t at = 0; at < s.file.size; at += TEST_CHUNK / 4) {
        struct reading r;
        char range[64];
        (void)snprintf(range, sizeof(range), "bytes=%zu-%zu", at, at + TEST_CHUNK / 4 - 1);
        read_begin(&s, records[0], range, &r);
        check_ok(read_end(&s, &r, at, TEST_CHUNK / 4));
    }
    assert_in_range(metric_get(METRIC_chunks_read_total), CHUNKS, 2 * CHUNKS);
}

static void a_single_download_keeps_only_the_sources_that_it_still_needs(void **state)
{
    struct shared_chunks *shared = s.w.ctx.replica->shared_chunks;
    struct reading r;
    (void)state;
    shared_chunks_shrink(shared, UINT64_MAX);
    s.file = files[0];
    read_begin(&s, records[0], NULL, &r);
    check_ok(read_end(&s, &r, 0, s.file.size));
    assert_in_range(shared_chunks_usage(shared).held, 1, CHUNKS + NIGHTS - 2);
    assert_in_range(metric_get(METRIC_chunks_read_total), CHUNKS, 2 * CHUNKS);
}

static void sources_that_do_not_fit_into_memory_wait_in_files(void **state)
{
    (void)state;
    download_all();
    assert_in_range(metric_get(METRIC_chunks_read_total), SERVERS * CHUNKS, 2 * SERVERS * CHUNKS);
}

static long read_changed(struct fs *fs, struct fs_file *file, void *data, size_t size, int64_t at)
{
    long got = fs_real()->ops->pread(fs, file, data, size, at);
    memset(data, 0x55, size);
    changed_reads++;
    return got;
}

static void a_file_that_has_changed_is_not_used(void **state)
{
    (void)state;
    faulty_ops.pread = read_changed;
    download_all();
    check(changed_reads > 0);
}

static void readers_may_leave_while_files_are_read(void **state)
{
    (void)state;
    for (unsigned steps = 500; steps < 3000; steps += 97) {
        struct reading crowd[SERVERS];
        begin_crowd(crowd);
        for (unsigned n = 0; n < steps && !crowd[0].done; n++) {
            check(virtual_step(&s.w.c.v, UINT64_MAX));
        }
        for (unsigned n = 0; n < SERVERS; n++) {
            image_download_close(crowd[n].d);
            buf_free(&crowd[n].bytes);
        }
    }
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(ranges_find_the_sources_of_earlier_ones),
          CASE(a_single_download_keeps_only_the_sources_that_it_still_needs),
          CASE(sources_that_do_not_fit_into_memory_wait_in_files),
          CASE(a_file_that_has_changed_is_not_used), CASE(readers_may_leave_while_files_are_read))
