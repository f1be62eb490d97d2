/* Who hashes a chunk that its host has not verified lately, and what becomes of a damaged one. */
#include "cluster.h"

#include "chunk/chunks.h"
#include "tessera/replica/shared_chunks.h"
#include "tessera/sys/digest_work.h"

enum { CHUNKS = 64, DATA_CHUNKS = CHUNKS / 4 * 3, SOURCE = 1, RECEIVER = 4, PLAIN = 1 };

static struct cluster c;
static const uint64_t holders[2] = {SOURCE, 2};
static const unsigned images[] = {PLAIN, TEXT_IMAGES};
static struct chunk_id ids[array_len(images)];

static int setup(void **state)
{
    (void)state;
    const struct bufpool_options usual = {.buffer_bytes = TEST_CHUNK, .count_max = 32};
    cluster_init(&c, 7);
    sim_peers_zstd(c.peers, true);
    for (size_t i = 0; i < array_len(images); i++) {
        chunks_set_packing(c.ctx[SOURCE].chunks, images[i] != PLAIN);
        ids[i] = cluster_store(&c, SOURCE, images[i], (uint64_t)CHUNKS * TEST_CHUNK, holders, 2);
    }
    cluster_settle(&c);
    cluster_store_again(&c, SOURCE);
    bufpool_free(c.ctx[SOURCE].relay_buffers);
    check_ok(bufpool_new(&usual, &c.ctx[SOURCE].relay_buffers));
    c.ctx[SOURCE].shared_chunks = shared_chunks_new(TEST_CHUNK, usual.count_max);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    (void)digest_batch_force(false);
    cluster_settle(&c);
    shared_chunks_free(c.ctx[SOURCE].shared_chunks);
    cluster_end(&c);
    return 0;
}

static struct chunk_id chunk_name(size_t image, unsigned n)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id id;
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(images[image], (uint64_t)n * TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, sizeof(data), id.bytes);
    return id;
}

static const char *path_of(size_t image, unsigned n)
{
    static char path[128];
    char hex[65];
    struct chunk_id id = chunk_name(image, n);
    hex_encode(id.bytes, sizeof(id.bytes), hex);
    (void)snprintf(path, sizeof(path), "/images/chunks/%.2s/%s%s", hex, hex,
                   images[image] == PLAIN ? "" : ".zst");
    return path;
}

static unsigned verified_chunks(size_t image)
{
    unsigned count = 0;
    for (unsigned n = 0; n < CHUNKS; n++) {
        struct chunk_id id = chunk_name(image, n);
        count += chunk_is_verified(c.ctx[SOURCE].chunks, &id);
    }
    return count;
}

static void read_all(unsigned host, size_t image, size_t sources)
{
    check_ok(cluster_read(&c, host, &ids[image], images[image], 0, UINT64_MAX, holders, sources,
                          false, NULL));
}

/* The first of the holders is asked first. */
static void read_one(unsigned host, size_t image, unsigned n)
{
    check_ok(cluster_read(&c, host, &ids[image], images[image], (uint64_t)n * TEST_CHUNK,
                          TEST_CHUNK, holders, 2, false, NULL));
}

static void a_source_hashes_for_its_clients_but_not_for_a_host(void **state)
{
    (void)state;
    for (size_t i = 0; i < array_len(images); i++) {
        read_all(RECEIVER, i, 1);
        check_int(verified_chunks(i), 0);
        read_all(SOURCE, i, 1);
        check_int(verified_chunks(i), DATA_CHUNKS);
    }
}

static void with_verify_always_it_hashes_for_a_host_too(void **state)
{
    (void)state;
    c.ctx[SOURCE].chunks->options.verify_always = true;
    for (size_t i = 0; i < array_len(images); i++) {
        read_all(RECEIVER, i, 1);
        check_int(verified_chunks(i), DATA_CHUNKS);
    }
}

static void a_source_finds_each_kind_of_damage_that_it_has_sent(void **state)
{
    (void)state;
    struct fs *fs = c.envs[SOURCE].fs;
    for (size_t i = 0; i < array_len(images); i++) {
        check(sim_fs_flip(fs, path_of(i, 0), 40, 1));
        check(sim_fs_tamper(fs, path_of(i, 1), SIM_FS_CUT, 100));
        check(sim_fs_tamper(fs, path_of(i, 2), SIM_FS_CUT, 0));
        for (unsigned n = 0; n < 3; n++) {
            read_one(RECEIVER, i, n);
            check(!sim_fs_has(fs, path_of(i, n)));
        }
    }
}

static void need_batches(void)
{
    if (!digest_batch_force(true)) {
        skip();
    }
}

static void a_download_hashes_in_runs_and_only_once(void **state)
{
    (void)state;
    need_batches();
    for (size_t i = 0; i < array_len(images); i++) {
        uint64_t before = digest_batch_bytes();
        read_all(SOURCE, i, 1);
        check(digest_batch_bytes() - before >= (uint64_t)DATA_CHUNKS * TEST_CHUNK * 3 / 4);
        check_int(verified_chunks(i), DATA_CHUNKS);
        before = digest_batch_bytes();
        read_all(SOURCE, i, 1);
        check_int(digest_batch_bytes(), before);
    }
}

static void no_run_waits_for_a_verified_or_a_damaged_chunk(void **state)
{
    (void)state;
    need_batches();
    for (size_t i = 0; i < array_len(images); i++) {
        for (unsigned n = 0; n < CHUNKS; n += 3) {
            read_one(SOURCE, i, n);
        }
        check(sim_fs_flip(c.envs[SOURCE].fs, path_of(i, 8), 40, 1));
        uint64_t began_ms = loop_now_ms(&c.v.loop);
        read_all(SOURCE, i, 2);
        check(loop_now_ms(&c.v.loop) - began_ms < DIGEST_RUN_GAP_MS);
        check_int(verified_chunks(i), DATA_CHUNKS);
    }
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

TEST_MAIN(with(a_source_hashes_for_its_clients_but_not_for_a_host),
          with(with_verify_always_it_hashes_for_a_host_too),
          with(a_source_finds_each_kind_of_damage_that_it_has_sent),
          with(a_download_hashes_in_runs_and_only_once),
          with(no_run_waits_for_a_verified_or_a_damaged_chunk))
