/* How long a chunk counts as good without being hashed again, and what else is remembered of
 * reads. */
#include "chunk/chunks.h"
#include "one_host.h"
#include "tessera/chunk/verify.h"

enum { MINUTE_MS = 60 * 1000, DAY_MINUTES = 24 * 60 };

static int get(unsigned n, bool verify)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_get req = {.id = content_id(n), .buffer = data, .verify = verify};
    return wait_call(&e, chunk_get, &req);
}

/* The damage leaves no trace in the file's times, so only its bytes show it. */
static void damage(unsigned n)
{
    char path[128];
    chunk_path(n, path);
    check(sim_fs_flip(e.fs, path, 9, 1));
}

/* Adding the CRC's polynomial to the bytes leaves their CRC as it was. */
static void damage_with_same_crc(unsigned n)
{
    static const uint8_t polynomial[] = {0xf1, 0x76, 0xec, 0x05, 0x01};
    char path[128];
    chunk_path(n, path);
    for (unsigned i = 0; i < sizeof(polynomial); i++) {
        check(sim_fs_flip(e.fs, path, 9 + i, polynomial[i]));
    }
}

static void a_chunk_is_hashed_again_after_a_day(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 1, 2));
    damage_with_same_crc(1);
    damage_with_same_crc(2);
    v.now_ns += (uint64_t)DAY_MINUTES * MINUTE_MS * 1000000;
    check_ok(get(1, false));
    check_code(get(2, true), TSR_ECORRUPT); /* or when somebody asks for it */
    v.now_ns += (uint64_t)MINUTE_MS * 1000000;
    check_code(get(1, false), TSR_ECORRUPT);
}

/* A read that misses the first damage has not hashed the chunk, so the CRC was remembered. */
static void each_kind_of_check_leaves_a_crc_that_shows_rot(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 1, 2));
    env_close(&e);
    env_open(&e);
    struct chunk_check scrub = {.id = content_id(1), .size = TEST_CHUNK, .verify = true};
    check_ok(wait_call(&e, chunk_check, &scrub));
    check_ok(get(2, false));
    check_ok(env_put(&e, 1, 3));
    for (unsigned n = 1; n <= 3; n++) {
        damage_with_same_crc(n);
        check_ok(get(n, false));
        damage(n);
        check_code(get(n, false), TSR_ECORRUPT);
        check(!env_has_file(&e, n));
    }
}

static void a_wrong_crc_in_memory_costs_no_copy(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    for (size_t i = 0; i < TEST_VERIFIED_MAX; i++) {
        e.chunks->verified.crcs[i] ^= 1;
    }
    check_ok(get(1, false));
    check(env_has_file(&e, 1));
}

static void of_a_full_set_the_oldest_is_forgotten(void **state)
{
    (void)state;
    struct stamps s;
    uint64_t stamp[4] = {0};
    const struct chunk_id id = {{1}};
    check_ok(stamps_init(&s, 4, 99));
    check_int(s.sets, 1);
    for (uint64_t n = 0; n < 4; n++) {
        stamp[0] = n;
        stamps_put(&s, &id, stamp, 10 + n);
    }
    stamp[0] = 0;
    stamps_put(&s, &id, stamp, 20); /* used again: now the second one is the oldest */
    stamp[0] = 4;
    stamps_put(&s, &id, stamp, 21);
    for (uint64_t n = 0; n < 5; n++) {
        stamp[0] = n;
        check_int(stamps_has(&s, &id, stamp, 21, 100), n != 1);
    }
    stamps_free(&s);
    check_ok(stamps_init(&s, 5, 99));
    check_int(s.sets, 2);
    stamps_free(&s);
}

static void what_a_put_may_hold_has_bounds(void **state)
{
    (void)state;
    static const struct {
        size_t size;
        int code;
    } rows[] = {{0, TSR_EINVAL}, {1, 0}, {TEST_CHUNK, 0}, {TEST_CHUNK + 1, TSR_EINVAL}};
    uint8_t data[TEST_CHUNK + 1];
    memset(data, 'x', sizeof(data));
    for (size_t i = 0; i < array_len(rows); i++) {
        struct chunk_put req = {0};
        session_id(1, req.session);
        digest_of(DIGEST_SHA256, data, rows[i].size, req.id.bytes);
        req.data = data;
        req.size = rows[i].size;
        check_code(wait_call(&e, chunk_put, &req), rows[i].code);
        check(!req.existed);
    }
    struct chunk_put req = {.data = data, .size = 1};
    session_id(1, req.session);
    check_code(wait_call(&e, chunk_put, &req), TSR_EINVAL); /* the name of zeros */
}

static void traffic_is_what_was_read_and_written(void **state)
{
    (void)state;
    check_int(chunks_traffic(e.chunks), 0);
    check_ok(env_put(&e, 1, 1));
    check_int(chunks_traffic(e.chunks), TEST_CHUNK);
    check_ok(env_put(&e, 1, 1)); /* it is there */
    check_int(chunks_traffic(e.chunks), TEST_CHUNK);
    check_ok(get(1, false));
    check_int(chunks_traffic(e.chunks), 2 * TEST_CHUNK);
    check_code(get(2, false), TSR_ENOENT);
    check_int(chunks_traffic(e.chunks), 2 * TEST_CHUNK);
}

/* Who drops replicas takes the list. When it is full, he must look at all of them. */
static void sealed_manifests_are_listed_once_or_said_to_be_too_many(void **state)
{
    (void)state;
    enum { MOST = 65536 };
    static struct chunks c;
    struct chunk_id *ids, id = {{0}};
    size_t count;
    check_ok(chunks_sealed_take(&c, &ids, &count));
    check(ids == NULL && count == 0);
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned n = 0; n < MOST + round; n++) {
            memcpy(id.bytes, &n, sizeof(n));
            sealed_note(&c, &id);
        }
        check_code(chunks_sealed_take(&c, &ids, &count), round == 0 ? 0 : TSR_ETOOBIG);
        check_int(count, MOST);
        uint64_t sum = 0;
        for (size_t i = 0; i < count; i++) {
            unsigned n;
            memcpy(&n, ids[i].bytes, sizeof(n));
            sum += n;
        }
        check_int(sum, (uint64_t)MOST * (MOST - 1) / 2);
        free(ids);
        check_ok(chunks_sealed_take(&c, &ids, &count));
        check_int(count, 0);
    }
}

/* So long a message of theirs may still be on its way. */
static void ended_sessions_are_forgotten_after_a_quarter_of_an_hour(void **state)
{
    (void)state;
    for (unsigned session = 1; session <= 3; session++) {
        check_ok(env_put(&e, session, session));
        check_ok(env_session_end(&e, session));
    }
    check_int(e.chunks->ended.count, 3);
    virtual_sleep(&v, ENDED_MS - 1000);
    check_code(env_put(&e, 1, 1), TSR_ECANCELED);
    virtual_sleep(&v, 60000);
    check_int(e.chunks->ended.count, 0);
    check_ok(env_put(&e, 1, 1));
}

TEST_MAIN(CASE(each_kind_of_check_leaves_a_crc_that_shows_rot),
          CASE(a_wrong_crc_in_memory_costs_no_copy), CASE(a_chunk_is_hashed_again_after_a_day),
          cmocka_unit_test(of_a_full_set_the_oldest_is_forgotten),
          CASE(ended_sessions_are_forgotten_after_a_quarter_of_an_hour),
          CASE(what_a_put_may_hold_has_bounds), CASE(traffic_is_what_was_read_and_written),
          cmocka_unit_test(sealed_manifests_are_listed_once_or_said_to_be_too_many))
