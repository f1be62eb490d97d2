/* A chunk counts towards a new replica only if this host wrote or verified it, whatever happened to
 * its file and whichever call asks. */
#include "chunk/chunks.h"
#include "one_host.h"
#include "tessera/chunk/claims.h"
#include "tessera/chunk/orphans.h"
#include "tessera/chunk/verify.h"

static const unsigned old_image[] = {1, 2}, new_image[] = {1, 3};

enum damage { FLIPPED, CUT_SHORT, EMPTIED, GROWN, REMOVED, BAD_SECTOR, DAMAGE_KINDS };

static void resize(const char *path, int64_t size)
{
    struct fs_file *f;
    check_ok(fs_open(e.fs, path, FS_WRITE, &f));
    check_ok(fs_truncate(e.fs, f, size));
    fs_close(e.fs, f);
}

static void restart(void)
{
    env_close(&e);
    env_open(&e);
}

/* A replica needs chunk 1, which is then damaged. Damage below the file system leaves no trace in
 * the file's times, so for that kind the last verification is forgotten by a restart. */
static void begin_with(enum damage how)
{
    char path[128];
    host_begin(NULL);
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 1, 2));
    check_ok(env_seal(&e, 1, old_image, 2, NULL));
    check_ok(env_session_end(&e, 1));
    chunk_path(1, path);
    if (how == FLIPPED || how == BAD_SECTOR) {
        check(how == FLIPPED ? sim_fs_flip(e.fs, path, 9, 1) : sim_fs_bad_sector(e.fs, path));
        restart();
    } else if (how == REMOVED) {
        check_ok(fs_unlink(e.fs, path));
    } else {
        resize(path, how == CUT_SHORT ? TEST_CHUNK / 2 : how == GROWN ? TEST_CHUNK + 1 : 0);
    }
}

static bool has(unsigned session, unsigned n)
{
    uint8_t present = 2;
    struct chunk_id id = content_id(n);
    struct chunk_have req = {.ids = &id, .id_count = 1, .present = &present};
    session_id(session, req.session);
    check_ok(wait_call(&e, chunk_have, &req));
    return present == 1;
}

static void a_damaged_chunk_does_not_count_and_good_data_heals_it(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 2 * DAMAGE_KINDS; n++) {
        begin_with((enum damage)(n / 2));
        check_ok(env_put(&e, 2, 3));
        if (n % 2 == 0) {
            check(!has(2, 1) && has(2, 2));
        } else { /* a host that is added to an upload is asked to seal at once */
            check_code(env_seal(&e, 2, new_image, 2, NULL), TSR_ENOENT);
        }
        check_int(stats().lost_count, 1); /* the old image is repaired even if this upload dies */
        check(chunks_losses(e.chunks) > 0);
        check_ok(env_put(&e, 2, 1));
        check_ok(env_seal(&e, 2, new_image, 2, NULL));
        check_int(stats().lost_count, 0);
        restart();
        check_ok(env_get(&e, 1));
        host_end(NULL);
    }
}

static void a_quick_check_notices_all_but_rot(void **state)
{
    (void)state;
    for (enum damage how = CUT_SHORT; how <= REMOVED; how++) {
        begin_with(how);
        struct chunk_check req = {.id = content_id(1), .size = TEST_CHUNK};
        check_code(wait_call(&e, chunk_check, &req), how == REMOVED ? TSR_ENOENT : TSR_ECORRUPT);
        check_int(stats().lost_count, 1);
        host_end(NULL);
    }
}

static void a_chunk_that_could_not_be_healed_is_noted_as_lost(void **state)
{
    (void)state;
    begin_with(CUT_SHORT);
    sim_fs_fail(e.fs, SIM_FS_WRITE, 0, TSR_ENOSPC, 2); /* also once the quarantine has given way */
    check_code(env_put(&e, 2, 1), TSR_ENOSPC);
    check_int(stats().lost_count, 1);
    host_end(NULL);
}

/* The file's stamp has not changed, but the host knows better. */
static void known_damage_does_not_count_when_the_quarantine_fails(void **state)
{
    char path[128];
    (void)state;
    check_ok(env_put(&e, 1, 1));
    chunk_path(1, path);
    check(sim_fs_flip(e.fs, path, 9, 1));
    struct chunk_check req = {.id = content_id(1), .verify = true};
    sim_fs_fail(e.fs, SIM_FS_NAME, 0, TSR_EIO, 1);
    check_code(wait_call(&e, chunk_check, &req), TSR_ECORRUPT);
    check(env_has_file(&e, 1));
    check(!has(2, 1));
}

enum question { BY_HAVE, BY_PUT, BY_SEAL, QUESTIONS };

/* The host has just written the chunk for another upload, and the rot leaves its times alone. */
static void a_verified_chunk_is_read_before_it_counts(void **state)
{
    char path[128];
    (void)state;
    for (enum question how = BY_HAVE; how < QUESTIONS; how++) {
        host_begin(NULL);
        check_ok(env_put(&e, 1, 1));
        check_ok(env_put(&e, 2, 3));
        chunk_path(1, path);
        check(sim_fs_flip(e.fs, path, 9, 1));
        if (how == BY_HAVE) {
            check(!has(2, 1));
        } else if (how == BY_SEAL) {
            check_code(env_seal(&e, 2, new_image, 2, NULL), TSR_ENOENT);
        }
        check_ok(env_put(&e, 2, 1));
        check_ok(env_seal(&e, 2, new_image, 2, NULL));
        check_ok(env_get(&e, 1));
        host_end(NULL);
    }
}

/* An idle upload keeps its session alive with such questions. */
static void a_session_reads_a_chunk_only_once(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 1, 3));
    uint64_t before = sim_fs_calls(e.fs, SIM_FS_READ);
    check(has(1, 1) && has(1, 3));
    check_int(sim_fs_calls(e.fs, SIM_FS_READ) - before, 0);
    check(has(2, 1) && has(2, 3) && has(2, 1) && has(2, 3));
    check_int(sim_fs_calls(e.fs, SIM_FS_READ) - before, 2);

    /* Its seal costs no more than that of a session which has written all its chunks. */
    check_ok(env_put(&e, 1, 2));
    before = sim_fs_calls(e.fs, SIM_FS_READ);
    check_ok(env_seal(&e, 1, old_image, 2, NULL));
    uint64_t between = sim_fs_calls(e.fs, SIM_FS_READ);
    check_ok(env_seal(&e, 2, new_image, 2, NULL));
    check_int(sim_fs_calls(e.fs, SIM_FS_READ) - between, between - before);
}

/* A reader found the file bad, and a put replaced it before the reader came to move it. */
static void a_good_file_never_goes_to_the_quarantine(void **state)
{
    (void)state;
    struct chunk_id id = content_id(1);
    check_ok(env_put(&e, 1, 1));
    check_ok(chunk_quarantine(e.chunks, &id));
    check(env_has_file(&e, 1));
}

static int by_get(void)
{
    return env_get(&e, 1);
}

static int by_put(void)
{
    return env_put(&e, 2, 1);
}

static int by_have(void)
{
    uint8_t present = 0;
    struct chunk_id id = content_id(1);
    struct chunk_have req = {.ids = &id, .id_count = 1, .present = &present};
    int rv = wait_call(&e, chunk_have, &req);
    return rv == 0 && present == 0 ? TSR_ENOENT : rv;
}

static int by_seal(void)
{
    return env_seal(&e, 2, old_image, 2, NULL);
}

static int by_scrub(void)
{
    struct chunk_check req = {0};
    int rv;
    while ((rv = wait_call(&e, chunk_check_next, &req)) == 0) {
    }
    return rv == TSR_EEOF ? 0 : rv;
}

static int by_rebuild(void)
{
    atomic_store(&e.chunks->untidy, true);
    env_close(&e);
    return env_try_open(&e, NULL);
}

/* Lets @times reads fail after the first @after of @call. False: the call does not read so often.
 */
static bool survives(int (*call)(void), uint64_t after, uint64_t times)
{
    struct chunk_id id;
    host_begin(NULL);
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 1, 2));
    check_ok(env_seal(&e, 1, old_image, 2, &id));
    restart();
    sim_fs_fail(e.fs, SIM_FS_OPEN | SIM_FS_READ, after, TSR_EIO, times);
    int rv = call();
    bool failed = sim_fs_failed(e.fs);
    sim_fs_fail(e.fs, SIM_FS_READ, 0, TSR_EIO, 0);
    check(rv == 0 || (rv == TSR_EIO && (times > 2 || call == by_rebuild)));
    if (e.chunks == NULL) {
        env_open(&e);
    }
    check_int(stats().bad_count + stats().lost_count, 0);
    check_ok(env_get(&e, 1));
    check_ok(env_get(&e, 2));
    check_ok(env_manifest_get(&e, &id));
    host_end(NULL);
    return failed;
}

static void a_read_error_that_passes_costs_nothing(void **state)
{
    static int (*const calls[])(void) = {by_get, by_put, by_have, by_seal, by_scrub, by_rebuild};
    static const uint64_t times[] = {1, 2, SIM_FS_FOREVER}; /* the last: all of the disk fails */
    (void)state;
    for (size_t i = 0; i < array_len(calls); i++) {
        for (size_t k = 0; k < array_len(times); k++) {
            uint64_t after = 0;
            while (survives(calls[i], after, times[k])) {
                after++;
            }
            check(after >= 2);
        }
    }
}

static void the_chunks_of_a_lost_manifest_are_orphans(void **state)
{
    (void)state;
    for (unsigned removed = 0; removed < 2; removed++) {
        char path[128], hex[65];
        struct chunk_id id;
        host_begin(NULL);
        check_ok(env_put(&e, 1, 1));
        check_ok(env_put(&e, 1, 2));
        check_ok(env_seal(&e, 1, old_image, 2, &id));
        check_ok(env_session_end(&e, 1));
        hex_encode(id.bytes, 32, hex);
        snprintf(path, sizeof(path), "/images/manifests/%.2s/%s", hex, hex);
        check(removed ? fs_unlink(e.fs, path) == 0 : sim_fs_flip(e.fs, path, 40, 1));
        atomic_store(&e.chunks->untidy, true); /* as after a crash */
        restart();
        restart();
        check_int(env_collect(&e), 0);
        check_ok(env_put(&e, 2, 1)); /* an upload with the same bytes, which fails */
        check_ok(env_session_end(&e, 2));
        check_int(env_collect(&e), 0);
        struct chunk_orphans_list list = {0};
        check_ok(wait_call(&e, chunk_orphans_list, &list));
        check_int(list.count, 2);
        struct chunk_orphans_remove remove = {.chunks = list.ids, .chunk_count = list.count};
        check_ok(wait_call(&e, chunk_orphans_remove, &remove));
        free(list.ids);
        check_int(env_collect(&e), 2);
        host_end(NULL);
    }
}

/* Restarts as after a crash, with an index that does not know chunk @forgotten. */
static bool is_doubted_after_start(const struct chunk_id *manifest, unsigned forgotten)
{
    struct chunk_id id = content_id(forgotten);
    struct chunk_claim *claims = NULL;
    struct kv_txn *txn;
    size_t count = 0;
    env_close(&e);
    check_ok(kv_begin(e.kv, true, &txn));
    (void)kv_del(e.kv, txn, DB_CHUNK, kv_val_of(id.bytes, sizeof(id.bytes)));
    check_ok(kv_del(e.kv, txn, DB_META, kv_val_of("clean", 5)));
    check_ok(kv_commit(e.kv, txn));
    env_open(&e);
    check_ok(claims_read(e.chunks, manifest, &claims, &count));
    bool doubted = false;
    for (size_t i = 0; i < count; i++) {
        doubted = doubted || claims[i].kind == CLAIM_UNKNOWN;
    }
    free(claims);
    return doubted;
}

static void an_index_that_is_older_than_the_disk_doubts_its_sessions(void **state)
{
    (void)state;
    struct chunk_id manifest;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 1, 2));
    check_ok(env_seal(&e, 1, old_image, 2, &manifest));
    check(!is_doubted_after_start(&manifest, 3)); /* there is no such file */
    check_ok(env_put(&e, 2, 3));
    check(is_doubted_after_start(&manifest, 3));
}

TEST_MAIN(CASE(an_index_that_is_older_than_the_disk_doubts_its_sessions),
          cmocka_unit_test(a_quick_check_notices_all_but_rot),
          cmocka_unit_test(a_damaged_chunk_does_not_count_and_good_data_heals_it),
          cmocka_unit_test(a_chunk_that_could_not_be_healed_is_noted_as_lost),
          CASE(known_damage_does_not_count_when_the_quarantine_fails),
          cmocka_unit_test(a_verified_chunk_is_read_before_it_counts),
          CASE(a_session_reads_a_chunk_only_once),
          cmocka_unit_test(a_read_error_that_passes_costs_nothing),
          CASE(a_good_file_never_goes_to_the_quarantine),
          cmocka_unit_test(the_chunks_of_a_lost_manifest_are_orphans))
