/* One replica is checked, in slices: what is counted, where it ends, and where it continues. */
#include "cluster.h"
#include "tessera/replica/verify.h"

enum { CHUNKS = 10, LAST = 1234, STORED = 7 * TEST_CHUNK + LAST }; /* chunks 3 and 7 are zeros */

static struct cluster c;
static struct chunk_id id;
static unsigned image;

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 51);
    image = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    c.v.around = NULL;
    (void)digest_batch_force(false);
    cluster_end(&c);
    return 0;
}

/* Another image, so that nothing is known of its chunks. */
static void next_image(void)
{
    static const uint64_t here[] = {1};
    image++;
    id = cluster_store(&c, 1, image, (CHUNKS - 1) * TEST_CHUNK + LAST, here, 1);
    cluster_store_again(&c, 1);
}

static struct chunk_id chunk_id_of(unsigned n)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id chunk;
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(image, (uint64_t)n * TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, n == CHUNKS - 1 ? LAST : TEST_CHUNK, chunk.bytes);
    return chunk;
}

static void path_of(const char *kind, const struct chunk_id *name, char path[128])
{
    char hex[65];
    hex_encode(name->bytes, 32, hex);
    snprintf(path, 128, "/images/%s/%.2s/%s", kind, hex, hex);
}

static void damage(const char *kind, const struct chunk_id *name)
{
    char path[128];
    path_of(kind, name, path);
    check(sim_fs_flip(c.envs[1].fs, path, 40, 1));
}

static void lose(const char *kind, const struct chunk_id *name)
{
    char path[128];
    path_of(kind, name, path);
    check_ok(fs_unlink(c.envs[1].fs, path));
}

static bool done;
static int result;
static struct id_set *good;

static void checked(struct replica_verify *check, int status)
{
    (void)check;
    check(!done);
    done = true;
    result = status;
}

static struct replica_verify checks(uint32_t next, bool quick, bool strict)
{
    struct replica_verify k = {.chunks = c.envs[1].chunks,
                               .loop = &c.v.loop,
                               .manifest = id,
                               .next = next,
                               .quick = quick,
                               .strict = strict,
                               .good = good,
                               .cb = checked,
                               .bytes = 5,
                               .bad = 5,
                               .gone = 5,
                               .damaged = {{5}}};
    done = false;
    replica_verify_start(&k);
    check(!done);
    virtual_until(&c.v, &done);
    return k;
}

static void each_chunk_is_counted_once(void **state)
{
    (void)state;
    static const struct {
        uint32_t from;
        bool quick;
        uint64_t bytes;
    } rows[] = {{0, false, STORED},
                {0, true, 0},
                {1, false, STORED - TEST_CHUNK},
                {3, false, STORED - 3 * TEST_CHUNK},
                {CHUNKS - 1, false, LAST},
                {CHUNKS, false, 0},
                {CHUNKS + 7, false, 0}};
    next_image();
    for (size_t i = 0; i < array_len(rows); i++) {
        struct replica_verify k = checks(rows[i].from, rows[i].quick, i % 2 == 0);
        check_ok(result);
        check_int(k.count, CHUNKS);
        check_int(k.next, CHUNKS);
        check_int(k.bytes, rows[i].bytes);
        check_int(k.bad + k.gone, 0);
        check(chunk_id_is_zero(&k.damaged));
    }
}

static void what_is_damaged_is_counted_or_ends_the_check(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 4; round++) {
        bool quick = round % 2 == 1, strict = round >= 2;
        next_image();
        struct chunk_id second = chunk_id_of(2), fourth = chunk_id_of(4), fifth = chunk_id_of(5);
        lose("chunks", &second);
        damage("chunks", &fourth);
        lose("chunks", &fifth);
        struct replica_verify k = checks(0, quick, strict);
        check_ok(result);
        check_int(k.count, CHUNKS);
        check_int(k.next, strict ? 2 : CHUNKS);
        check_int(k.gone, strict ? 1 : 2);
        check_int(k.bad, strict || quick ? 0 : 1); /* a quick look reads nothing */
        check(chunk_id_equal(&k.damaged, strict ? &second : &(struct chunk_id){0}));
        if (strict && !quick) {
            k = checks(3, quick, strict);
            check_int(k.next, 4);
            check_int(k.bad, 0); /* the first check has read ahead, and quarantined it */
            check_int(k.gone, 1);
            check(chunk_id_equal(&k.damaged, &fourth));
        }
    }
}

/* Two chunks are read at a time, and the result of the later one must not count first. */
static void a_strict_check_ends_at_the_first_of_two_bad_chunks(void **state)
{
    static const unsigned pairs[][2] = {{0, 1}, {1, 2}, {2, 4}, {4, 5}, {6, 8}, {8, 9}};
    (void)state;
    for (size_t i = 0; i < array_len(pairs); i++) {
        next_image();
        struct chunk_id first = chunk_id_of(pairs[i][0]), second = chunk_id_of(pairs[i][1]);
        damage("chunks", &first);
        lose("chunks", &second);
        struct replica_verify k = checks(0, false, true);
        check_ok(result);
        check_int(k.next, pairs[i][0]);
        check_int(k.bad, 1);
        check_int(k.gone, 0);
        check(chunk_id_equal(&k.damaged, &first));
    }
}

static void without_a_manifest_one_object_is_damaged(void **state)
{
    (void)state;
    for (unsigned bad = 0; bad < 2; bad++) {
        next_image();
        (bad != 0 ? damage : lose)("manifests", &id);
        struct replica_verify k = checks(4, false, bad != 0);
        check_ok(result);
        check_int(k.bad, bad);
        check_int(k.gone, 1 - bad);
        check_int(k.next + k.count + k.bytes, 0);
        check(chunk_id_is_zero(&k.damaged));
    }
}

static void a_disk_that_reads_nothing_says_nothing(void **state)
{
    (void)state;
    next_image();
    sim_fs_fail(c.envs[1].fs, SIM_FS_READ, 1, TSR_EIO, SIM_FS_FOREVER);
    sim_fs_away(c.envs[1].fs, true);
    struct replica_verify k = checks(0, false, false);
    check(result != 0);
    check_int(k.bad + k.gone, 0);
    sim_fs_away(c.envs[1].fs, false);
    sim_fs_fail(c.envs[1].fs, 0, 0, 0, 0);
}

static unsigned work_ms;

static void work_takes_time(bool begins)
{
    c.v.now_ns += begins ? 0 : work_ms * 1000000ull;
}

/* But for at least one chunk, however slow the disk is. */
static void a_slice_ends_after_a_second(void **state)
{
    (void)state;
    static const struct {
        unsigned ms;
        uint32_t next[3]; /* after each slice */
    } rows[] = {{100, {CHUNKS, CHUNKS, CHUNKS}}, {250, {5, CHUNKS, CHUNKS}}, {2000, {1, 2, 4}}};
    next_image();
    c.v.around = work_takes_time;
    for (size_t i = 0; i < array_len(rows); i++) {
        struct replica_verify k = {.next = 0};
        work_ms = rows[i].ms;
        for (size_t slice = 0; slice < array_len(rows[i].next); slice++) {
            k = checks(k.next, false, false);
            check_ok(result);
            check_int(k.next, rows[i].next[slice]);
            check_int(k.bad + k.gone, 0);
        }
    }
}

/* --- with batches --------------------------------------------------------------------------- */

static void need_batches(void)
{
    if (!digest_batch_force(true)) {
        skip();
    }
}

static void batches_count_each_chunk_once(void **state)
{
    need_batches();
    uint64_t before = digest_batch_bytes();
    each_chunk_is_counted_once(state);
    check(digest_batch_bytes() > before);
}

static void batches_find_each_bad_chunk(void **state)
{
    need_batches();
    what_is_damaged_is_counted_or_ends_the_check(state);
    a_strict_check_ends_at_the_first_of_two_bad_chunks(state);
    a_disk_that_reads_nothing_says_nothing(state);
}

static void a_slow_disk_gets_no_batch(void **state)
{
    (void)state;
    need_batches();
    next_image();
    c.v.around = work_takes_time;
    work_ms = 600;
    check_int(checks(0, false, false).next, 2);
}

static void a_series_of_checks_skips_only_what_it_has_found_good(void **state)
{
    (void)state;
    struct id_set found = {0};
    next_image();
    struct chunk_id lost = chunk_id_of(4);
    lose("chunks", &lost);
    good = &found;
    struct replica_verify first = checks(0, false, false), second = checks(0, false, false);
    lost = chunk_id_of(1);
    lose("chunks", &lost);
    struct replica_verify third = checks(0, false, false);
    good = NULL;
    check_int(third.bytes, 0);
    check_int(third.gone, 2);
    check_int(first.bytes, STORED - TEST_CHUNK);
    check_int(second.bytes, 0);
    check_int(second.gone, 1);
    id_set_clear(&found);
}

static void so_does_a_series_in_batches(void **state)
{
    need_batches();
    a_series_of_checks_skips_only_what_it_has_found_good(state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(a_series_of_checks_skips_only_what_it_has_found_good),
          CASE(so_does_a_series_in_batches), CASE(batches_count_each_chunk_once),
          CASE(batches_find_each_bad_chunk), CASE(a_slow_disk_gets_no_batch),
          CASE(each_chunk_is_counted_once), CASE(what_is_damaged_is_counted_or_ends_the_check),
          CASE(a_strict_check_ends_at_the_first_of_two_bad_chunks),
          CASE(without_a_manifest_one_object_is_damaged),
          CASE(a_disk_that_reads_nothing_says_nothing), CASE(a_slice_ends_after_a_second))
