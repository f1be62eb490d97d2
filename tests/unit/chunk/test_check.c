/* Checks of stored objects: what they say of each kind of damage, and what they leave behind. */
#include "one_host.h"
#include "tessera/base/digest_batch.h"
#include "tessera/chunk/verify.h"

static const unsigned three[3] = {1, 2, 3};

/* Contents 1 to 3 in a replica. */
static struct chunk_id seal_three(void)
{
    struct chunk_id id;
    for (unsigned n = 1; n <= 3; n++) {
        check_ok(env_put(&e, 1, n));
    }
    check_ok(env_seal(&e, 1, three, 3, &id));
    check_ok(env_session_end(&e, 1));
    return id;
}

static int check_how(unsigned n, bool verify)
{
    struct chunk_check req = {.id = content_id(n), .verify = verify};
    return wait_call(&e, chunk_check, &req);
}

static int check_one(unsigned n)
{
    return check_how(n, true);
}

static uint64_t lost(void)
{
    struct chunks_stats s;
    chunks_stats(e.chunks, &s);
    return s.lost_count;
}

static void each_kind_of_damage_is_told_and_noted(void **state)
{
    char path[128];
    (void)state;
    (void)seal_three();
    check_ok(check_one(1));
    chunk_path(1, path);
    check(sim_fs_flip(e.fs, path, 9, 1));
    check_code(check_one(1), TSR_ECORRUPT);
    check_int(lost(), 1);
    check(!env_has_file(&e, 1));
    chunk_path(2, path);
    check_ok(fs_unlink(e.fs, path));
    check_code(check_one(2), TSR_ENOENT);
    check_code(check_one(2), TSR_ENOENT); /* and still */
    check_code(check_how(2, false), TSR_ENOENT);
    check_int(lost(), 2);
    chunk_path(3, path);
    check(sim_fs_bad_sector(e.fs, path));
    check_code(check_one(3), TSR_ECORRUPT);
    check_int(lost(), 3);
}

static void what_no_replica_needs_is_no_loss(void **state)
{
    (void)state;
    check_code(check_one(1), TSR_ENOENT);
    check_code(check_how(1, false), TSR_ENOENT);
    check_int(lost(), 0);
}

static void a_disk_that_is_away_says_nothing(void **state)
{
    (void)state;
    (void)seal_three();
    sim_fs_away(e.fs, true);
    int rv = check_one(1);
    check(rv != 0 && rv != TSR_ENOENT && rv != TSR_ECORRUPT);
    struct chunk_check req = {0};
    rv = wait_call(&e, chunk_check_next, &req);
    check(rv != 0 && rv != TSR_ENOENT && rv != TSR_ECORRUPT && rv != TSR_EEOF);
    sim_fs_away(e.fs, false);
    check_int(lost(), 0);
    check_ok(check_one(1));
}

static void all_that_is_needed_comes_once_and_in_order(void **state)
{
    struct chunk_id last = {0};
    unsigned count = 0;
    int rv;
    (void)state;
    (void)seal_three();
    check_ok(env_put(&e, 2, 4)); /* of an upload that is under way */
    for (;;) {
        struct chunk_check req = {.id = last};
        rv = wait_call(&e, chunk_check_next, &req);
        if (rv != 0) {
            break;
        }
        check(memcmp(&req.id, &last, sizeof last) > 0);
        check(req.size_out > 0);
        last = req.id;
        count++;
    }
    check_code(rv, TSR_EEOF);
    check_int(count, 4); /* three chunks and their manifest */
}

/* How many of all checks say @code. */
static unsigned checks_that_say(int code);

/* A scrubber that came by once need not come by each time. */
static void what_is_known_to_be_lost_is_passed_over(void **state)
{
    char path[128];
    (void)state;
    (void)seal_three();
    chunk_path(2, path);
    check_ok(fs_unlink(e.fs, path));
    check_int(checks_that_say(TSR_ENOENT), 1);
    check_int(checks_that_say(TSR_ENOENT), 0);
    check_int(checks_that_say(0), 3);
}

static void a_manifest_has_the_size_of_its_image(void **state)
{
    (void)state;
    struct chunk_id id = seal_three(), other = {{7}};
    check_int(chunk_manifest_size(e.chunks, &id), 3 * TEST_CHUNK);
    check_int(chunk_manifest_size(e.chunks, &other), -1);
    check_ok(env_manifest_drop(&e, &id));
    check_int(chunk_manifest_size(e.chunks, &id), -1);
}

static unsigned checks_that_say(int code)
{
    int status = 0;
    struct chunk_id last = {0};
    unsigned count = 0;
    while (status != TSR_EEOF) {
        struct chunk_check req = {.id = last};
        status = wait_call(&e, chunk_check_next, &req);
        last = req.id;
        count += status == code;
    }
    return count;
}

static void a_manifest_that_is_gone_is_told(void **state)
{
    (void)state;
    struct chunk_id id = seal_three();
    char hex[65], path[128];
    check_int(checks_that_say(0), 4);
    hex_encode(id.bytes, 32, hex);
    snprintf(path, sizeof path, "/images/manifests/%.2s/%s", hex, hex);
    check_ok(fs_unlink(e.fs, path));
    check_int(checks_that_say(TSR_ENOENT), 1);
    check_int(checks_that_say(0), 3);
}

static void a_bad_manifest_is_put_aside(void **state)
{
    char path[128], hex[65];
    unsigned bad = 0;
    struct chunk_id last = {0};
    (void)state;
    struct chunk_id id = seal_three();
    hex_encode(id.bytes, 32, hex);
    snprintf(path, sizeof path, "/images/manifests/%.2s/%s", hex, hex);
    check(sim_fs_flip(e.fs, path, 50, 1));
    for (;;) {
        struct chunk_check req = {.id = last};
        int rv = wait_call(&e, chunk_check_next, &req);
        if (rv == TSR_EEOF) {
            break;
        }
        bad += rv == TSR_ECORRUPT;
        last = req.id;
    }
    check_int(bad, 1);
    check_code(env_manifest_has(&e, &id), TSR_ENOENT);
}

static void a_check_that_fails_at_any_call_loses_nothing(void **state)
{
    (void)state;
    (void)seal_three();
    e.kv->ops = e.kv_real;
    for (unsigned n = 1;; n++) {
        kv_mem_fail_after(e.kv, n);
        struct chunk_check req = {0};
        int rv = wait_call(&e, chunk_check_next, &req);
        bool hit = kv_mem_failed(e.kv);
        kv_mem_fail_after(e.kv, 0);
        check(rv == 0 || hit);
        if (!hit) {
            break;
        }
        check(rv != TSR_ECORRUPT && rv != TSR_ENOENT && rv != TSR_EEOF);
    }
    e.kv->ops = &e.kv_ops;
    check_int(lost(), 0);
}

static void a_memo_survives_a_restart(void **state)
{
    uint32_t out[2], in[2] = {7, 9};
    (void)state;
    check_code(chunk_memo_get(e.chunks, "some", out, sizeof out), TSR_ENOENT);
    struct chunk_memo_put req = {.name = "some", .data = in, .size = sizeof in};
    check_ok(wait_call(&e, chunk_memo_put, &req));
    env_close(&e);
    env_open(&e);
    check_ok(chunk_memo_get(e.chunks, "some", out, sizeof out));
    check_mem(out, in, sizeof in);
    check_code(chunk_memo_get(e.chunks, "some", out, 4), TSR_ENOENT); /* of another version */
}

/* The disk's threads may have ended before the request was sent off. */
static void how_much_was_read_is_told_however_quick_it_was(void **state)
{
    (void)state;
    (void)seal_three();
    for (unsigned fast = 0; fast < 2; fast++) {
        struct chunk_check req = {0};
        v.fast = fast == 1;
        req.id = content_id(1);
        req.verify = true;
        check_ok(wait_call(&e, chunk_check, &req));
        check_int(req.size_out, TEST_CHUNK);
        req = (struct chunk_check){0};
        check_ok(wait_call(&e, chunk_check_next, &req));
        check(req.size_out > 0);
    }
    v.fast = false;
}

/* Each round damages another chunk, so the damage is at every position of a batch in turn. */
static void a_scrub_in_batches_passes_over_nothing(void **state)
{
    enum { COUNT = 20 };
    unsigned contents[COUNT];
    (void)state;
    if (!digest_batch_force(true)) {
        skip();
    }
    for (unsigned i = 0; i < COUNT; i++) {
        contents[i] = i + 1;
        check_ok(env_put(&e, 1, contents[i]));
    }
    check_ok(env_seal(&e, 1, contents, COUNT, NULL));
    uint64_t before = digest_batch_bytes();
    for (unsigned n = 1; n <= COUNT; n++) {
        struct chunk_check req = {0};
        struct chunk_id damaged = content_id(n);
        unsigned objects = 0, bad = 0;
        char path[128];
        int rv;
        chunk_path(n, path);
        check(sim_fs_flip(e.fs, path, 9, 1));
        while ((rv = wait_call(&e, chunk_check_next, &req)) != TSR_EEOF) {
            check_code(rv, chunk_id_equal(&req.id, &damaged) ? TSR_ECORRUPT : 0);
            objects += 1 + req.passed_out;
            bad += rv != 0;
            req = (struct chunk_check){.id = req.id};
        }
        check_int(objects, COUNT + 1);
        check_int(bad, 1);
        check_ok(env_put(&e, 1, n));
    }
    check(digest_batch_bytes() > before);
    (void)digest_batch_force(false);
}

TEST_MAIN(CASE(a_scrub_in_batches_passes_over_nothing),
          CASE(how_much_was_read_is_told_however_quick_it_was),
          CASE(each_kind_of_damage_is_told_and_noted), CASE(what_no_replica_needs_is_no_loss),
          CASE(a_disk_that_is_away_says_nothing), CASE(all_that_is_needed_comes_once_and_in_order),
          CASE(what_is_known_to_be_lost_is_passed_over), CASE(a_manifest_has_the_size_of_its_image),
          CASE(a_manifest_that_is_gone_is_told), CASE(a_bad_manifest_is_put_aside),
          CASE(a_check_that_fails_at_any_call_loses_nothing), CASE(a_memo_survives_a_restart))
