/* The check of a chunk index in a real LMDB, through power cuts during that check.
 *
 * A host has three images and loses the manifest of one, and in half of the runs its index as well.
 * Each of its next lives takes an upload while it checks, and ends at a random call that LMDB makes
 * to the disk (disk.h). The simulated disk with the image data stops in the same moment. When a
 * check ends at last, it must have kept and counted exactly what an undisturbed one would have. */
#include "host.h"

enum { SEEDS = 30, CUTS = 3, IMAGES = 3 + CUTS, LOST = 2 };

static struct virtual v;
static struct host_env e;
static struct chunk_id ids[IMAGES];
static bool acknowledged[IMAGES];
static unsigned cuts_in_a_check;

/* Image @n shares one chunk with all others, and has one of its own. */
static void upload(unsigned n)
{
    const unsigned contents[] = {100, n, n};
    chunks_set_packing(e.chunks, host_draw(2) == 0);
    acknowledged[n] = env_put(&e, n, 100) == 0 && env_put(&e, n, n) == 0 &&
                      env_seal(&e, n, contents, 3, &ids[n]) == 0 && !disk_ended();
}

static void on_cut(void)
{
    cuts_in_a_check += e.chunks != NULL && chunks_checking(e.chunks);
}

static void live_until_a_cut(unsigned image)
{
    host_open_index();
    host_cut_at(1 + host_draw(host_draw(2) == 0 ? 30 : 70), on_cut);
    check_ok(env_try_open(&e, NULL));
    upload(image);
    (void)env_collect(&e);
    host_end_life();
}

static void lose_manifest(void)
{
    char hex[65], path[128];
    hex_encode(ids[LOST].bytes, sizeof(ids[LOST].bytes), hex);
    (void)snprintf(path, sizeof(path), "/images/manifests/%.2s/%s", hex, hex);
    check(sim_fs_tamper(e.fs, path, host_draw(2) == 0 ? SIM_FS_REMOVE : SIM_FS_CUT, 9));
    acknowledged[LOST] = false;
}

/* The images go one by one. Each is whole until then, and frees its own chunk. */
static void check_result(void)
{
    check(!chunks_checking(e.chunks));
    for (unsigned n = 0; n < IMAGES; n++) {
        check_ok(env_session_end(&e, n));
    }
    (void)env_collect(&e);
    for (unsigned n = 0; n < IMAGES; n++) {
        if (acknowledged[n]) {
            check(env_has_file(&e, 100));
            check(env_has_file(&e, n));
            check_ok(env_manifest_drop(&e, &ids[n]));
            (void)env_collect(&e);
            check(!env_has_file(&e, n));
        }
    }
    check(env_has_file(&e, LOST));
}

static void run_seed(unsigned seed)
{
    virtual_init(&v, seed);
    e = (struct host_env){.v = &v, .id = 1, .fs = sim_fs_new(seed), .reservation_ms = UINT32_MAX};
    host_begin(&e);
    host_open_index();
    env_open(&e);
    for (unsigned n = 0; n <= LOST; n++) {
        upload(n);
        check(acknowledged[n]);
    }
    host_close();
    lose_manifest();
    if (seed % 2 == 0) {
        host_lose_index();
    }
    for (unsigned n = LOST + 1; n < IMAGES; n++) {
        live_until_a_cut(n);
    }
    host_open_index();
    env_open(&e);
    check_result();
    host_close();
    sim_fs_free(e.fs);
    timer_heap_free(&v.timers);
}

static void power_cuts_during_a_check_lose_nothing(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        run_seed(seed);
    }
    disk_observe("");
    print_message("%u power cuts during a check\n", cuts_in_a_check);
    check(cuts_in_a_check >= SEEDS / 2);
}

TEST_MAIN(cmocka_unit_test(power_cuts_during_a_check_lose_nothing))
