/* Readers share a large manifest within a budget, and checks of a replica still read its file. */
#include "cluster.h"

#include "tessera/replica/manifests.h"
#include "tessera/replica/verify.h"

enum { CHUNKS = MANIFESTS_CHUNKS_MIN, BYTES = CHUNKS * sizeof(struct chunk_id), READERS = 8 };
static const uint64_t holder[] = {1};

static struct cluster c;
static struct chunk_id ids[3];
static peer_handler_fn serve_manifest;
static unsigned loads; /* by other hosts from the holder */

static void count_load(void *arg, struct peer_request *req)
{
    loads++;
    serve_manifest(arg, req);
}

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 7);
    for (unsigned image = 0; image < array_len(ids); image++) {
        ids[image] = cluster_store(&c, 1, image, CHUNKS * TEST_CHUNK, holder, 1);
    }
    c.ctx[1].manifests = manifests_new(2 * BYTES);
    c.ctx[2].manifests = manifests_new(2 * BYTES);
    serve_manifest = c.services[1].handlers[PEER_MANIFEST_GET].fn;
    c.services[1].handlers[PEER_MANIFEST_GET].fn = count_load;
    loads = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_end(&c);
    manifests_free(c.ctx[1].manifests);
    manifests_free(c.ctx[2].manifests);
    return 0;
}

static int read_range(unsigned host, unsigned image)
{
    return cluster_read(&c, host, &ids[image], image, 5000, 512, holder, 1, false, NULL);
}

static struct replica_reader *open_reader(unsigned image, struct download *d)
{
    struct replica_reader *reader;
    *d = (struct download){.c = &c};
    check_ok(replica_reader_open(&c.ctx[2], &ids[image], 0, 1, holder, 1, false, download_opened, d,
                                 &reader));
    return reader;
}

static void readers_that_begin_together_load_it_once(void **state)
{
    (void)state;
    struct replica_reader *readers[READERS];
    struct download downloads[READERS];
    for (size_t i = 0; i < READERS; i++) {
        readers[i] = open_reader(0, &downloads[i]);
    }
    for (size_t i = 0; i < READERS; i++) {
        virtual_until(&c.v, &downloads[i].opened);
        check_ok(downloads[i].status);
        check_int(manifests_bytes(c.ctx[2].manifests), BYTES);
        replica_reader_close(readers[i]);
    }
    check_int(loads, 1);
}

static void the_least_recently_used_one_makes_room(void **state)
{
    (void)state;
    static const struct {
        unsigned image, loads;
    } steps[] = {{0, 1}, {1, 2}, {0, 2}, {2, 3}, {0, 3}, {1, 4}};
    for (size_t i = 0; i < array_len(steps); i++) {
        check_ok(read_range(2, steps[i].image));
        check_int(loads, steps[i].loads);
    }
    manifests_shrink(c.ctx[2].manifests, loop_now_ms(&c.v.loop));
    check_int(manifests_bytes(c.ctx[2].manifests), 2 * BYTES);
    manifests_shrink(c.ctx[2].manifests, loop_now_ms(&c.v.loop) + MANIFESTS_FRESH_MS);
    check_int(manifests_bytes(c.ctx[2].manifests), 0);
}

static void readers_may_leave_at_any_step(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 300; round++) {
        struct download leaving, staying;
        struct replica_reader *first = open_reader(round % 3, &leaving);
        struct replica_reader *second = open_reader(round % 3, &staying);
        for (uint64_t steps = virtual_random(&c.v) % 16; steps > 0 && !staying.opened; steps--) {
            check(virtual_step(&c.v, UINT64_MAX));
        }
        replica_reader_close(first);
        uint64_t left_ms = loop_now_ms(&c.v.loop);
        virtual_until(&c.v, &staying.opened);
        check_ok(staying.status);
        check(loop_now_ms(&c.v.loop) - left_ms < 1000);
        replica_reader_close(second);
    }
}

static void verified(struct replica_verify *verify, int status)
{
    check_ok(status);
    *(bool *)verify->arg = true;
}

static void a_manifest_in_memory_confirms_nothing(void **state)
{
    (void)state;
    char hex[65], path[128];
    bool done = false;
    check_ok(read_range(1, 0));
    hex_encode(ids[0].bytes, 32, hex);
    (void)snprintf(path, sizeof(path), "/images/manifests/%.2s/%s", hex, hex);
    check_ok(fs_unlink(c.envs[1].fs, path));
    check_ok(read_range(1, 0));
    check_code(read_range(2, 0), TSR_EIO); /* MANIFEST_GET also confirms replicas before a drop */
    struct replica_verify verify = {.chunks = c.envs[1].chunks,
                                    .loop = &c.v.loop,
                                    .manifest = ids[0],
                                    .cb = verified,
                                    .arg = &done};
    replica_verify_start(&verify);
    virtual_until(&c.v, &done);
    check_int(verify.gone, 1);
    virtual_sleep(&c.v, MANIFESTS_FRESH_MS);
    check_code(read_range(1, 0), TSR_EIO);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(readers_that_begin_together_load_it_once),
          CASE(the_least_recently_used_one_makes_room), CASE(readers_may_leave_at_any_step),
          CASE(a_manifest_in_memory_confirms_nothing))
