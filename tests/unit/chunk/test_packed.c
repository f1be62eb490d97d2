/* Chunks that are stored packed: their names, the marks, damage, frames, and reads of parts. */
#include "chunk/chunks.h"
#include "chunk/file_store.h"
#include "fixture.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/chunk_codec.h"

static struct virtual v;
static struct host_env e;

static int begin(void **state)
{
    (void)state;
    virtual_init(&v, 1);
    env_init(&e, &v, 1);
    env_open(&e);
    chunks_set_packing(e.chunks, true);
    return 0;
}

static int end(void **state)
{
    (void)state;
    check_int(sim_fs_open_files(e.fs), 0);
    env_end(&e);
    timer_heap_free(&v.timers);
    return 0;
}

static const char *path_of(unsigned n, bool packed)
{
    static char path[136];
    chunk_path(n, path);
    return strcat(path, packed ? ".zst" : "");
}

static bool has(unsigned n, bool packed)
{
    return sim_fs_has(e.fs, path_of(n, packed));
}

static bool disk_is_marked(void)
{
    struct chunk_owner owner;
    check_ok(chunk_owner_read(e.fs, "/images", &owner));
    return owner.packed;
}

static int check_chunk(unsigned n, bool verify)
{
    struct chunk_check req = {.id = content_id(n), .size = TEST_CHUNK, .verify = verify};
    int rv = wait_call(&e, chunk_check, &req);
    check(rv != 0 || !verify || req.size_out == TEST_CHUNK);
    return rv;
}

static void files_stay_as_they_are_whatever_the_setting_says(void **state)
{
    (void)state;
    chunks_set_packing(e.chunks, false);
    check_ok(env_put(&e, 1, 1));
    check(!disk_is_marked());
    for (unsigned round = 0; round < 2; round++) {
        chunks_set_packing(e.chunks, round == 0);
        for (unsigned n = 1; n <= 2; n++) {
            check_ok(env_put(&e, 1, n));
            check(has(n, n == 2) && !has(n, n != 2));
            check_ok(env_get(&e, n));
            check_ok(check_chunk(n, false));
            check_ok(check_chunk(n, true));
        }
        atomic_store(&e.chunks->untidy, true); /* so that the start compares all files */
        env_close(&e);
        env_open(&e);
    }
    check_ok(chunk_owner_take(e.fs, "/images", "cluster-1", 2, NULL));
    check(disk_is_marked());
}

static void an_image_may_be_a_packed_file(void **state)
{
    (void)state;
    char_auto_t *file = NULL;
    uint8_t got[TEST_CHUNK];
    struct chunk_put put = {0};
    check_ok(env_put(&e, 1, 1));
    check_ok(fs_read_file(e.fs, path_of(1, true), TEST_CHUNK, &file, &put.size));
    put.data = file;
    digest_of(DIGEST_SHA256, file, put.size, put.id.bytes);
    check_ok(wait_call(&e, chunk_put, &put));
    struct chunk_get get = {.id = put.id, .buffer = got, .verify = true};
    check_ok(wait_call(&e, chunk_get, &get));
    check_int(get.size_out, put.size);
    check_mem(got, file, put.size);

    check_ok(fs_write_file(e.fs, path_of(2, true), file, put.size)); /* a whole frame of another */
    check_code(env_get(&e, 2), TSR_ECORRUPT);
}

static void a_lost_write_of_the_mark_keeps_the_identity(void **state)
{
    (void)state;
    sim_fs_bad_write(e.fs, "identity", SIM_FS_LOST, 0);
    check_ok(env_put(&e, 1, 1));
    sim_fs_drop_caches(e.fs);
    check(!disk_is_marked());
    check_ok(env_put(&e, 1, 2));
    check(disk_is_marked());
}

static void a_copy_that_replaces_a_lost_one_is_durable(void **state)
{
    (void)state;
    uint8_t data[TEST_CHUNK];
    struct chunk_get get = {.id = content_id(1), .buffer = data};
    struct chunk_put put = {.id = get.id, .data = data, .size = sizeof(data), .verify = true};
    check_ok(env_put(&e, 1, 1));
    check_ok(wait_call(&e, chunk_get, &get));
    check(sim_fs_tamper(e.fs, path_of(1, true), SIM_FS_REMOVE, 0));
    check_ok(wait_call(&e, chunk_put, &put));
    sim_fs_crash(e.fs, 1, SIM_FS_DROP);
    check(has(1, true));
}

static int mark(void *status)
{
    check(!disk_is_marked());
    return *(int *)status;
}

static void chunks_stay_plain_until_data_dir_is_marked(void **state)
{
    (void)state;
    static int status = TSR_ENOSPC;
    e.chunks->options.mark_packed = mark;
    e.chunks->options.arg = &status;
    check_ok(env_put(&e, 1, 1));
    check(has(1, false));
    status = 0;
    check_ok(env_put(&e, 1, 2));
    check(has(2, true));
    env_close(&e);
    env_open(&e);
    check(e.chunks->marked); /* its disk says so, although packing is off */
}

static void no_power_cut_leaves_a_packed_file_on_an_unmarked_disk(void **state)
{
    enum { SEEDS = 3 };
    int rv = TSR_EIO;
    for (unsigned run = 0; rv != 0; run++) {
        (void)begin(state);
        sim_fs_stop(e.fs, run / SEEDS);
        rv = env_put(&e, 1, 1);
        rv = rv == 0 ? env_seal(&e, 1, (unsigned[]){1}, 1, NULL) : rv;
        env_close(&e);
        sim_fs_crash(e.fs, run, SIM_FS_RANDOM);
        env_open(&e);
        check(rv != 0 || has(1, true));
        check(!has(1, true) || (disk_is_marked() && env_get(&e, 1) == 0));
        (void)end(state);
    }
}

static void each_cut_and_each_flipped_bit_is_damage(void **state)
{
    (void)state;
    struct fs_stat st;
    check_ok(env_put(&e, 1, 15));
    check_ok(fs_stat(e.fs, path_of(15, true), &st));
    for (int64_t at = 0; at < st.size; at++) {
        check(sim_fs_tamper(e.fs, path_of(15, true), SIM_FS_CUT, (size_t)at));
        check_code(check_chunk(15, false), TSR_ECORRUPT);
        check_ok(env_put(&e, 1, 15));
        check(sim_fs_flip(e.fs, path_of(15, true), at, (uint8_t)(1u << virtual_random(&v) % 8)));
        check_code(at % 2 == 0 ? env_get(&e, 15) : check_chunk(15, true), TSR_ECORRUPT);
        check(!has(15, true));
        check_ok(env_put(&e, 1, 15));
    }
}

static void an_unreadable_file_is_replaced_by_one_of_the_other_kind(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    for (unsigned round = 0; round < 2; round++) {
        bool packed = round == 0;
        check(sim_fs_bad_sector(e.fs, path_of(1, packed)));
        check_code(check_chunk(1, true), TSR_ECORRUPT);
        chunks_set_packing(e.chunks, !packed);
        check_ok(env_put(&e, 1, 1));
        check(has(1, !packed) && !has(1, packed));
        check_ok(env_get(&e, 1));
    }
}

static void of_twins_the_good_one_counts_and_both_are_collected(void **state)
{
    (void)state;
    uint8_t data[TEST_CHUNK];
    content(1, data, sizeof(data), &(struct chunk_id){0});
    check_ok(env_put(&e, 1, 1));
    check_ok(fs_write_file(e.fs, path_of(1, false), data, 9));
    check_code(env_get(&e, 1), TSR_ECORRUPT);
    check_ok(env_get(&e, 1));
    check_ok(fs_write_file(e.fs, path_of(1, false), data, sizeof(data)));
    check_ok(env_session_end(&e, 1));
    check_int(env_collect(&e), 1);
    check(!env_has_file(&e, 1));
}

/* The frame is one block of a repeated byte, which our own packing would write differently. */
static void the_frame_that_came_is_stored_and_given_out(void **state)
{
    (void)state;
    static const uint8_t frame[] = {0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0,  0x10,
                                    0,    0,    0x03, 0x80, 0,    'x'};
    uint8_t data[TEST_CHUNK], got[TEST_CHUNK];
    struct chunk_put put = {
        .data = data, .size = sizeof(data), .frame = frame, .frame_size = sizeof(frame)};
    check_ok(chunk_codec_unpack(frame, sizeof(frame), data, sizeof(data)));
    digest_of(DIGEST_SHA256, data, sizeof(data), put.id.bytes);
    check_ok(wait_call(&e, chunk_put, &put));
    for (unsigned verify = 0; verify < 2; verify++) {
        struct chunk_get get = {.id = put.id, .buffer = got, .takes_frame = true, .verify = verify};
        check_ok(wait_call(&e, chunk_get, &get));
        check_int(get.size_out, sizeof(data));
        check_int(get.frame_size_out, sizeof(frame));
        check_mem(got, frame, sizeof(frame));
    }
    struct chunk_frame kept = {0};
    struct chunk_get both = {.id = put.id, .buffer = got, .frame_out = &kept};
    check_ok(wait_call(&e, chunk_get, &both));
    check_mem(got, data, sizeof(data));
    check_int(kept.size, sizeof(frame));
    check_mem(kept.data, frame, sizeof(frame));
    frame_memory_put(&kept);
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(files_stay_as_they_are_whatever_the_setting_says),
        TEST(an_image_may_be_a_packed_file),
        TEST(a_lost_write_of_the_mark_keeps_the_identity),
        TEST(a_copy_that_replaces_a_lost_one_is_durable),
        TEST(chunks_stay_plain_until_data_dir_is_marked),
        cmocka_unit_test(no_power_cut_leaves_a_packed_file_on_an_unmarked_disk),
        TEST(each_cut_and_each_flipped_bit_is_damage),
        TEST(an_unreadable_file_is_replaced_by_one_of_the_other_kind),
        TEST(of_twins_the_good_one_counts_and_both_are_collected),
        TEST(the_frame_that_came_is_stored_and_given_out),
    };
    log_set_sink(quiet, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
