/* With batches on, transfers bring their chunks to the digests in runs, and no run waits for long.
 * Chunks travel at a limited rate here, so without runs each would be hashed alone. */
#include "cluster.h"

#include "replica/writer.h"
#include "tessera/sys/digest_work.h"

enum { CHUNKS = 64, SIZE = CHUNKS * TEST_CHUNK };
enum { DATA_BYTES = SIZE / 4 * 3 }; /* every fourth chunk is zeros */
enum { FAST = 200 * TEST_CHUNK, THIN = TEST_CHUNK / 2 };

static struct cluster c;
static const uint64_t three[3] = {1, 2, 3};
static uint64_t batched_before;

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 5);
    for (unsigned id = 1; id <= HOSTS; id++) { /* two runs must not make the pools crowded */
        const struct bufpool_options o = {.buffer_bytes = TEST_CHUNK, .count_max = 4 * BUFFERS};
        bufpool_free(c.ctx[id].upload_buffers);
        check_ok(bufpool_new(&o, &c.ctx[id].upload_buffers));
    }
    sim_peers_bandwidth(c.peers, FAST);
    batched_before = digest_batch_bytes();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    (void)digest_batch_force(false);
    cluster_end(&c);
    return 0;
}

static void need_batches(void)
{
    if (!digest_batch_force(true)) {
        skip();
    }
}

/* Since the last call. */
static uint64_t batched(void)
{
    uint64_t before = batched_before;
    batched_before = digest_batch_bytes();
    return batched_before - before;
}

static uint64_t now_ms(void)
{
    return loop_now_ms(&c.v.loop);
}

static void check_replica(unsigned host, const struct chunk_id *id, uint64_t size)
{
    uint64_t good;
    check_ok(cluster_read(&c, host, id, 1, 0, UINT64_MAX, NULL, 0, false, &good));
    check_int(good, size);
}

/* --- works ---------------------------------------------------------------------------------- */

struct probe {
    struct digest_work work;
    uint8_t data[100], sum[32];
    bool done;
};

static void probe_done(struct digest_work *work)
{
    struct probe *p = container_of(work, struct probe, work);
    uint8_t want[32];
    digest_of(DIGEST_SHA256, p->data, sizeof(p->data), want);
    check_mem(p->sum, want, sizeof(want));
    p->done = true;
}

static void submit(struct probe *p, uint64_t source, bool more)
{
    *p = (struct probe){.work = {.loop = &c.v.loop,
                                 .input = {p->data, sizeof(p->data), p->sum},
                                 .source = source,
                                 .more = more,
                                 .done = probe_done}};
    loop_random(&c.v.loop, p->data, sizeof(p->data));
    digest_work_submit(c.ctx[1].cpu_pool, &p->work);
}

static void a_run_is_hashed_when_its_last_chunk_comes(void **state)
{
    (void)state;
    struct probe run[3], other;
    need_batches();
    submit(&run[0], 1, true);
    submit(&run[1], 1, true);
    submit(&other, 2, false);
    virtual_sleep(&c.v, DIGEST_RUN_GAP_MS / 2);
    check(other.done);
    check(!run[0].done);
    submit(&run[2], 1, false);
    virtual_sleep(&c.v, DIGEST_RUN_GAP_MS / 4);
    check(run[0].done && run[1].done && run[2].done);
    check_int(batched(), 3 * sizeof(other.data));
}

static void a_full_run_waits_for_no_more(void **state)
{
    (void)state;
    struct probe run[DIGEST_BATCH + 1];
    need_batches();
    for (size_t i = 0; i < array_len(run); i++) {
        submit(&run[i], 1, true);
    }
    virtual_sleep(&c.v, DIGEST_RUN_GAP_MS / 4);
    check(run[DIGEST_BATCH - 1].done);
    check(!run[DIGEST_BATCH].done);
    digest_work_end_run(&c.v.loop, 1);
    virtual_sleep(&c.v, DIGEST_RUN_GAP_MS / 4);
    check(run[DIGEST_BATCH].done);
}

static void a_run_ends_without_a_chunk_that_does_not_come(void **state)
{
    (void)state;
    struct probe p;
    need_batches();
    submit(&p, 1, true);
    virtual_sleep(&c.v, DIGEST_RUN_GAP_MS + DIGEST_RUN_GAP_MS / 4);
    check(p.done);
}

static void without_batches_no_chunk_waits(void **state)
{
    (void)state;
    struct probe p;
    submit(&p, 1, true);
    virtual_sleep(&c.v, DIGEST_RUN_GAP_MS / 4);
    check(p.done);
}

/* --- uploads -------------------------------------------------------------------------------- */

static void all_hosts_of_an_upload_hash_in_batches(void **state)
{
    (void)state;
    need_batches();
    struct chunk_id id = cluster_store(&c, 1, 1, SIZE, three, 3);
    check(batched() >= 3 * DATA_BYTES * 3 / 4);
    for (unsigned host = 1; host <= 3; host++) {
        check_replica(host, &id, SIZE);
    }
}

static void a_piece_is_one_batch_on_each_host(void **state)
{
    (void)state;
    struct upload u;
    need_batches();
    upload_open(&u, &c, 1, 5, 1, DIGEST_BATCH * TEST_CHUNK, three, 2, 2);
    replica_writer_digest_by_chunks(u.w);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_int(batched(), 2 * 6 * TEST_CHUNK);
}

/* How many chunks of an unfinished piece are still in memory a moment after they have come. */
static size_t chunks_held_back(unsigned image, bool without_runs)
{
    struct upload u;
    uint8_t chunk[TEST_CHUNK];
    upload_open(&u, &c, 1, image, image, DIGEST_BATCH * TEST_CHUNK, three, 2, 2);
    u.w->options.without_runs = without_runs;
    replica_writer_digest_by_chunks(u.w);
    loop_random(&c.v.loop, chunk, sizeof(chunk));
    check(replica_writer_write(u.w, chunk, sizeof(chunk)));
    virtual_sleep(&c.v, DIGEST_RUN_GAP_MS / 2);
    size_t held = bufpool_in_use(c.ctx[1].upload_buffers);
    upload_abort(&u);
    virtual_sleep(&c.v, 1000);
    return held;
}

static void without_runs_a_chunk_is_stored_before_the_next_comes(void **state)
{
    (void)state;
    need_batches();
    check_int(chunks_held_back(1, false), 1);
    check_int(chunks_held_back(2, true), 0);
}

static uint64_t upload_ms(unsigned image, uint64_t size)
{
    uint64_t began_ms = now_ms();
    (void)cluster_store(&c, 1, image, size, three, 3);
    return now_ms() - began_ms;
}

/* An upload may end at any place in a run, and with a whole chunk or a part of one. */
static void no_upload_waits_for_a_chunk_after_its_last(void **state)
{
    (void)state;
    unsigned image = 0;
    need_batches();
    for (uint64_t size = TEST_CHUNK / 2; size <= 20 * TEST_CHUNK; size += TEST_CHUNK / 2) {
        (void)digest_batch_force(false);
        uint64_t single_ms = upload_ms(++image, size);
        (void)digest_batch_force(true);
        check(upload_ms(++image, size) < single_ms + DIGEST_RUN_GAP_MS / 2);
    }
}

/* The hosts are asked about each chunk, and lack only some. */
static void no_host_waits_for_a_chunk_that_it_has(void **state)
{
    (void)state;
    uint8_t chunk[TEST_CHUNK];
    need_batches();
    (void)upload_ms(1, SIZE);
    for (unsigned lacked = 0; lacked < DIGEST_BATCH; lacked++) {
        struct upload u;
        uint64_t began_ms = now_ms();
        upload_open(&u, &c, 1, 10 + lacked, 1, DIGEST_BATCH * TEST_CHUNK, three, 3, 3);
        replica_writer_digest_by_chunks(u.w);
        for (unsigned n = 0; n < DIGEST_BATCH; n++) {
            for (unsigned i = 0; i < TEST_CHUNK; i++) {
                chunk[i] = image_byte(n == lacked ? 2 : 1, (uint64_t)n * TEST_CHUNK + i);
            }
            u.paused = !replica_writer_write(u.w, chunk, sizeof(chunk));
        }
        check_ok(upload_finish(&u));
        check(now_ms() - began_ms < DIGEST_RUN_GAP_MS);
    }
}

static void an_upload_can_be_aborted_within_a_run(void **state)
{
    (void)state;
    need_batches();
    for (unsigned chunks = 1; chunks <= 20; chunks++) {
        struct upload u;
        upload_open(&u, &c, 1, chunks, chunks, SIZE, three, 3, 2);
        while (u.at < chunks * TEST_CHUNK && upload_step(&u, 1)) {
        }
        uint64_t began_ms = now_ms();
        upload_abort(&u);
        check(now_ms() - began_ms < DIGEST_RUN_GAP_MS);
        check_int(bufpool_in_use(c.ctx[1].upload_buffers), 0);
    }
    virtual_sleep(&c.v, 1000);
}

static void an_upload_over_a_thin_link_keeps_its_hosts_and_its_pace(void **state)
{
    (void)state;
    sim_peers_bandwidth(c.peers, THIN);
    uint64_t single_ms = upload_ms(1, SIZE / 2);
    need_batches();
    assert_in_range(upload_ms(2, SIZE / 2), 0, single_ms + single_ms / 50);
}

/* --- reading pieces back -------------------------------------------------------------------- */

/* The piece is valid only now. */
static void compare_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct download *d = arg;
    download_got(d, status, piece);
    for (size_t i = 0; status == 0 && i < piece->size; i++) {
        check_int(((const uint8_t *)piece->data)[i], image_byte(1, d->at++));
    }
}

static void read_in_memory(unsigned host, const struct chunk_id *id)
{
    struct download d = {.c = &c};
    struct replica_reader *r;
    check_ok(replica_reader_open(&c.ctx[host], id, 0, UINT64_MAX, three, 2, false, download_opened,
                                 &d, &r));
    replica_reader_in_memory(r);
    virtual_until(&c.v, &d.opened);
    do {
        d.got = false;
        replica_reader_next(r, compare_piece, &d);
        virtual_until(&c.v, &d.got);
        check_ok(d.status);
    } while (d.piece.size > 0);
    check_int(d.at, d.size);
    replica_reader_close(r);
}

static void a_piece_is_read_back_as_one_batch(void **state)
{
    (void)state;
    struct chunk_id id = cluster_store(&c, 1, 1, DIGEST_BATCH * TEST_CHUNK, three, 2);
    need_batches();
    read_in_memory(1, &id);
    check_int(batched(), 6 * TEST_CHUNK);
    read_in_memory(3, &id); /* from the others */
    check_int(batched(), 6 * TEST_CHUNK);
}

/* The file was verified when it was written, and its stamp does not show the damage. */
static void a_damaged_chunk_in_a_run_is_found_and_replaced(void **state)
{
    (void)state;
    uint8_t data[TEST_CHUNK];
    struct chunk_id chunk, id = cluster_store(&c, 1, 1, DIGEST_BATCH * TEST_CHUNK, three, 2);
    char hex[65], path[128];
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(1, TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, sizeof(data), chunk.bytes);
    hex_encode(chunk.bytes, sizeof(chunk.bytes), hex);
    snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", hex, hex);
    check(sim_fs_flip(c.envs[1].fs, path, 40, 1));
    need_batches();
    read_in_memory(1, &id);
    cluster_settle(&c);
    check_replica(1, &id, DIGEST_BATCH * TEST_CHUNK);
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

TEST_MAIN(with(a_run_is_hashed_when_its_last_chunk_comes), with(a_full_run_waits_for_no_more),
          with(a_run_ends_without_a_chunk_that_does_not_come), with(without_batches_no_chunk_waits),
          with(all_hosts_of_an_upload_hash_in_batches), with(a_piece_is_one_batch_on_each_host),
          with(all_hosts_of_an_upload_hash_in_batches),
          with(without_runs_a_chunk_is_stored_before_the_next_comes),
          with(no_upload_waits_for_a_chunk_after_its_last),
          with(no_host_waits_for_a_chunk_that_it_has), with(an_upload_can_be_aborted_within_a_run),
          with(an_upload_over_a_thin_link_keeps_its_hosts_and_its_pace),
          with(a_piece_is_read_back_as_one_batch),
          with(a_damaged_chunk_in_a_run_is_found_and_replaced))
