/* Each way in which a stored file can be in trouble, with each thing that is done to it: nothing
 * bad is ever given out, good bytes heal it, and what is not wanted any more can go. */
#include "one_host.h"

enum trouble { NONE, GONE, ROT, SECTOR, TROUBLES };

static void harm(const char *path, enum trouble trouble)
{
    switch (trouble) {
    case GONE:
        check_ok(fs_unlink(e.fs, path));
        break;
    case ROT:
        check(sim_fs_flip(e.fs, path, 50, 3));
        break;
    case SECTOR:
        check(sim_fs_bad_sector(e.fs, path));
        break;
    default:
        break;
    }
}

/* Nothing counts as verified any more, and what is in doubt is counted again. */
static void restart(void)
{
    env_close(&e);
    env_open(&e);
}

static struct chunk_id image_with(unsigned n, char path[128])
{
    struct chunk_id id;
    char hex[65];
    check_ok(env_put(&e, n, n));
    check_ok(env_seal(&e, n, (unsigned[]){n}, 1, &id));
    check_ok(env_session_end(&e, n));
    hex_encode(id.bytes, 32, hex);
    snprintf(path, 128, "/images/manifests/%.2s/%s", hex, hex);
    return id;
}

static int read_manifest(const struct chunk_id *id)
{
    struct chunk_manifest_get req = {.id = *id};
    int rv = wait_call(&e, chunk_manifest_get, &req);
    manifest_free(&req.manifest);
    return rv;
}

static void a_replica_can_be_dropped_whatever_became_of_its_manifest(void **state)
{
    (void)state;
    char path[128];
    check_ok(env_put(&e, 99, 99)); /* of an upload that goes on all the time */
    for (enum trouble t = NONE; t < TROUBLES; t++) {
        struct chunk_id id = image_with(1 + t, path);
        harm(path, t);
        check_ok(env_manifest_drop(&e, &id));
        check_code(env_manifest_has(&e, &id), TSR_ENOENT);
        check_code(env_manifest_drop(&e, &id), TSR_ENOENT);
        restart();
        check_code(env_manifest_has(&e, &id), TSR_ENOENT);
        check_int(env_collect(&e), 1);
        check(!env_has_file(&e, 1 + t) && env_has_file(&e, 99));
    }
    check_ok(env_seal(&e, 99, (unsigned[]){99}, 1, NULL));
}

static void a_manifest_is_read_as_it_was_or_not_at_all(void **state)
{
    (void)state;
    char path[128];
    for (enum trouble t = NONE; t < TROUBLES; t++) {
        struct chunk_id id = image_with(10 + t, path);
        harm(path, t);
        restart();
        int rv = read_manifest(&id);
        check_int(rv == 0, t == NONE);
        check(t != GONE || rv == TSR_ENOENT);
        check_ok(env_put(&e, 20, 10 + t)); /* a peer sends it again */
        check_ok(env_seal(&e, 20, (unsigned[]){10 + t}, 1, NULL));
        check_ok(read_manifest(&id));
        check_ok(env_get(&e, 10 + t));
    }
}

static void a_chunk_is_read_as_it_was_or_not_at_all(void **state)
{
    (void)state;
    char path[128], manifest[128];
    for (enum trouble t = NONE; t < TROUBLES; t++) {
        unsigned n = 30 + t;
        struct chunk_id id = image_with(n, manifest);
        chunk_path(n, path);
        harm(path, t);
        restart();
        check_int(env_get(&e, n) == 0, t == NONE);
        check_int(env_get(&e, n) == 0, t == NONE); /* and no better the second time */
        check_ok(env_put(&e, 40, n));
        check_ok(env_seal(&e, 40, (unsigned[]){n}, 1, NULL));
        check_ok(env_get(&e, n));
        check_ok(env_manifest_has(&e, &id));
    }
}

TEST_MAIN(CASE(a_replica_can_be_dropped_whatever_became_of_its_manifest),
          CASE(a_manifest_is_read_as_it_was_or_not_at_all),
          CASE(a_chunk_is_read_as_it_was_or_not_at_all))
