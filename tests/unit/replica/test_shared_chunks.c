/* Crowds of readers with little memory: what they share, and what the slow ones cost the others. */
#include <unistd.h>

#include "cluster.h"
#include "tessera/base/metric.h"
#include "tessera/base/str.h"
#include "tessera/chunk/packing.h"
#include "tessera/replica/shared_chunks.h"
#include "tessera/sys/chunk_codec.h"

enum { CHUNKS = 120, DATA_CHUNKS = CHUNKS / 4 * 3, CROWD = 100, HOLDER = 1, OTHER = 4 };
#define NEVER UINT64_MAX

static struct cluster c;
static const uint64_t holder[1] = {HOLDER};
static const uint64_t image_size = (uint64_t)CHUNKS * TEST_CHUNK;
static const unsigned images[] = {TEXT_IMAGES, TEXT_IMAGES + 1, 1}; /* the last one stays plain */
static struct chunk_id ids[array_len(images)];

static struct client {
    unsigned host, image;
    uint64_t at, length; /* a length of 0 stands for the rest */
    uint64_t pause_ms;   /* for each piece */
    bool frames, in_memory;

    struct replica_reader *r;
    struct timer timer;
    struct replica_piece piece;
    uint64_t end;
    bool has_piece, owes_frame, stalls;
    uint32_t frame_crc;
    unsigned frames_got;
} clients[CROWD + 1];

/* --- clients -------------------------------------------------------------------------------- */

/* Compares the piece as late as possible, when its memory may have gone to somebody else. */
static void consume(struct client *k, size_t size)
{
    const struct replica_piece *p = &k->piece;
    uint8_t bytes[TEST_CHUNK], plain[TEST_CHUNK];
    size_t encoded = p->frame_size > 0 ? p->frame_size : p->size;
    if (p->file) {
        check_int(pread(p->fd, bytes, encoded, p->offset), encoded);
    } else {
        memcpy(bytes, p->frame_size > 0 ? p->frame : p->data, encoded);
    }
    uint32_t crc = crc32c(0, bytes, encoded);
    check(!k->owes_frame || crc == k->frame_crc);
    k->frame_crc = crc;
    k->owes_frame = p->frame_size > 0 && size == 0;
    if (p->frame_size > 0) {
        check_ok(chunk_codec_unpack(bytes, encoded, plain, p->size));
        memcpy(bytes, plain, p->size);
        k->frames_got++;
    }
    for (size_t i = 0; i < p->size; i++) {
        if (bytes[i] != image_byte(images[k->image], k->at + i)) {
            fail_msg("wrong byte at %llu", (unsigned long long)(k->at + i));
        }
    }
    k->at += size;
    k->has_piece = false;
}

static void leave(struct client *k)
{
    timer_stop(&k->timer);
    replica_reader_close(k->r);
    k->r = NULL;
}

static void got_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct client *k = arg;
    check_ok(status);
    if (piece->size == 0) {
        check_int(k->at, k->end);
        leave(k);
        return;
    }
    k->piece = *piece;
    k->has_piece = true;
    if (k->in_memory) {
        consume(k, piece->size);
    }
    k->stalls = k->pause_ms == NEVER;
    if (!k->stalls) {
        timer_start(&k->timer, k->pause_ms);
    }
}

static void go_on(struct timer *timer)
{
    struct client *k = container_of(timer, struct client, timer);
    if (k->has_piece) {
        consume(k, k->piece.size);
    }
    replica_reader_next(k->r, got_piece, k);
}

static bool give_up(void *arg, size_t *again_out)
{
    struct client *k = arg;
    size_t size = k->piece.size;
    check(k->has_piece && !k->piece.file);
    *again_out =
        k->piece.frame_size > 0 ? size * (virtual_random(&c.v) % 2) : virtual_random(&c.v) % size;
    consume(k, size - *again_out);
    return true;
}

static void opened(void *arg, int status, uint64_t size)
{
    struct client *k = arg;
    check_ok(status);
    check_int(size, image_size);
    replica_reader_next(k->r, got_piece, k);
}

static struct client *begin(unsigned n, struct client wish)
{
    struct client *k = &clients[n];
    *k = wish;
    k->end = k->length > 0 && k->at + k->length < image_size ? k->at + k->length : image_size;
    timer_init(&k->timer, &c.v.loop, go_on);
    check_ok(replica_reader_open(&c.ctx[k->host], &ids[k->image], k->at, k->end - k->at, holder, 1,
                                 false, opened, k, &k->r));
    if (k->in_memory) {
        replica_reader_in_memory(k->r);
    } else {
        replica_reader_on_wanted(k->r, give_up, k);
    }
    if (k->frames) {
        replica_reader_with_frames(k->r);
    }
    return k;
}

static struct shared_usage usage(unsigned host)
{
    return shared_chunks_usage(c.ctx[host].shared_chunks);
}

/* Returns the milliseconds until it has ended. */
static uint64_t finish(struct client *k)
{
    uint64_t from = loop_now_ms(&c.v.loop);
    while (k->r != NULL) {
        check(virtual_step(&c.v, UINT64_MAX));
        check(usage(k->host).held <= BUFFERS && loop_now_ms(&c.v.loop) - from < 1000 * 1000);
    }
    return loop_now_ms(&c.v.loop) - from;
}

static void finish_all(void)
{
    for (struct client *k = clients; k < clients + array_len(clients); k++) {
        k->pause_ms = k->pause_ms == NEVER ? 0 : k->pause_ms;
        if (k->r != NULL && k->stalls) {
            timer_start(&k->timer, 0);
        }
    }
    for (size_t i = 0; i < array_len(clients); i++) {
        (void)finish(&clients[i]);
    }
}

static int64_t reads(void)
{
    return metric_get(METRIC_chunks_read_total);
}

/* --- hosts ---------------------------------------------------------------------------------- */

static void start_hosts(uint64_t seed)
{
    static char dir[sizeof c.ctx->spill.dir];
    check(dir[0] != '\0' || str_copy(dir, sizeof dir, test_dir()));
    cluster_init(&c, seed);
    sim_peers_zstd(c.peers, seed % 3 != 0);
    chunks_set_packing(c.ctx[HOLDER].chunks, true);
    for (size_t i = 0; i < array_len(images); i++) {
        ids[i] = cluster_store(&c, HOLDER, images[i], image_size, holder, 1);
    }
    for (unsigned host = 1; host <= HOSTS; host++) {
        struct replica_ctx *ctx = &c.ctx[host];
        ctx->shared_chunks = shared_chunks_new(TEST_CHUNK, BUFFERS);
        ctx->spill = (struct replica_spill){.fs = fs_real(), .pool = &c.v.pools[2].base};
        check(str_copy(ctx->spill.dir, sizeof ctx->spill.dir, dir));
    }
}

static void end_hosts(void)
{
    virtual_sleep(&c.v, SHARED_IDLE_MS);
    for (unsigned host = 1; host <= HOSTS; host++) {
        shared_chunks_shrink(c.ctx[host].shared_chunks, loop_now_ms(&c.v.loop));
        cluster_settle(&c);
        check_int(usage(host).held + usage(host).pinned + usage(host).in_files, 0);
        shared_chunks_free(c.ctx[host].shared_chunks);
    }
    check_int(c.v.loop.expected, 0);
    cluster_end(&c);
}

static void break_disk(unsigned host)
{
    (void)str_copy(c.ctx[host].spill.dir, sizeof c.ctx[host].spill.dir, "/nonexistent");
}

/* --- cases ---------------------------------------------------------------------------------- */

static void readers_of_one_image_load_each_chunk_once(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 4; round++) {
        start_hosts(round);
        int64_t before = reads();
        for (unsigned i = 0; i < 12; i++) {
            begin(i, (struct client){
                         .host = round % 2 ? OTHER : HOLDER, .pause_ms = 5, .frames = round > 1});
            virtual_sleep(&c.v, 2);
        }
        finish_all();
        check_int(reads() - before, DATA_CHUNKS);
        check_int(clients[11].frames_got, round > 1 ? DATA_CHUNKS : 0);
        end_hosts();
    }
}

static void a_lone_reader_keeps_nothing(void **state)
{
    (void)state;
    start_hosts(1);
    (void)finish(begin(0, (struct client){.host = HOLDER, .pause_ms = 1}));
    check(usage(HOLDER).held <= 5);
    shared_chunks_shrink(c.ctx[HOLDER].shared_chunks, loop_now_ms(&c.v.loop));
    check_int(usage(HOLDER).held, 0);
    end_hosts();
}

static void ranges_find_their_chunk_again_however_many_there_are(void **state)
{
    (void)state;
    start_hosts(2);
    for (unsigned round = 0; round < 6; round++) {
        int64_t before = reads();
        for (uint64_t n = 0; n < CHUNKS; n++) {
            (void)finish(begin(0, (struct client){.host = round < 3 ? HOLDER : OTHER,
                                                  .at = n * TEST_CHUNK + round * 100,
                                                  .length = 100}));
            virtual_sleep(&c.v, 1);
        }
        check_int(reads() - before, round % 3 == 0 ? DATA_CHUNKS : 0);
    }
    end_hosts();
}

static void begin_crowd(struct client wish)
{
    for (unsigned i = 0; i < CROWD; i++) {
        wish.at = (uint64_t)(i % (CHUNKS - 8)) * TEST_CHUNK;
        wish.length = 4 * (uint64_t)TEST_CHUNK;
        begin(i, wish);
    }
}

static void check_fast_reader(unsigned host, bool frames)
{
    struct client fast = {.host = host, .image = 1, .pause_ms = 1, .frames = frames};
    check(finish(begin(CROWD, fast)) <= CHUNKS + 50);
}

static void no_crowd_delays_a_fast_reader(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 24; round++) {
        unsigned host = round % 2 ? OTHER : HOLDER, kind = round / 2 % 3;
        bool stalls = round / 6 % 2, has_disk = round < 12;
        start_hosts(round);
        if (!has_disk) {
            break_disk(host);
        }
        begin_crowd((struct client){.host = host,
                                    .pause_ms = stalls ? NEVER : 1500,
                                    .frames = kind == 1,
                                    .in_memory = kind == 2});
        virtual_sleep(&c.v, 2900);
        check_fast_reader(host, true);
        check(!has_disk || clients[CROWD].frames_got == DATA_CHUNKS);
        check_fast_reader(host, false);
        check(!stalls || !bufpool_crowded(c.ctx[host].relay_buffers, 2)); /* pulls are served */
        finish_all();
        end_hosts();
    }
}

/* Only the first chunk may be loaded in vain, before the reader is known to be slow. */
static void slow_readers_do_not_load_their_chunks_again(void **state)
{
    (void)state;
    start_hosts(3);
    for (unsigned i = 0; i < CHUNKS / 4; i++) {
        begin(i, (struct client){.host = OTHER,
                                 .image = i % 2,
                                 .at = (uint64_t)i * 4 * TEST_CHUNK,
                                 .length = 3 * (uint64_t)TEST_CHUNK,
                                 .pause_ms = 3000});
        virtual_sleep(&c.v, 90);
    }
    virtual_sleep(&c.v, 1000);
    check(usage(OTHER).pinned <= BUFFERS / 2 && usage(OTHER).in_files >= CHUNKS / 4 - BUFFERS / 2);
    int64_t before = reads();
    finish_all();
    check(reads() - before <= CHUNKS / 4 * 2);
    end_hosts();
}

static void a_disk_that_hangs_takes_one_thread(void **state)
{
    (void)state;
    start_hosts(4);
    struct virtual_pool hanging = {.base.ops = c.v.pools[0].base.ops, .v = &c.v};
    c.ctx[HOLDER].spill.pool = &hanging.base;
    begin_crowd((struct client){.host = HOLDER, .pause_ms = 1000});
    virtual_sleep(&c.v, 500);
    check_fast_reader(HOLDER, false);
    finish_all();
    check_int(hanging.depth, 1);
    shared_chunks_free(c.ctx[HOLDER].shared_chunks); /* the work does that when it has ended */
    virtual_run_work(&hanging);
    c.ctx[HOLDER].shared_chunks = shared_chunks_new(TEST_CHUNK, BUFFERS);
    end_hosts();
}

static struct client any_client(void)
{
    static const uint64_t pauses[] = {0, 1, 24, 26, 100, 300, 2500, NEVER};
    uint64_t dice = virtual_random(&c.v), chunk = virtual_random(&c.v) % (dice % 2 ? 6 : CHUNKS);
    bool in_memory = dice / 2 % 8 == 0;
    return (struct client){
        .host = dice / 16 % 4 ? HOLDER : OTHER,
        .image = (unsigned)(dice / 64 % array_len(images)),
        .at = chunk * TEST_CHUNK + (dice / 256 % 4 ? 0 : virtual_random(&c.v) % TEST_CHUNK),
        .length = 1 + virtual_random(&c.v) % (dice / 1024 % 4 ? 12 * TEST_CHUNK : 200),
        .pause_ms = pauses[virtual_random(&c.v) % array_len(pauses)],
        .frames = !in_memory && dice / 4096 % 3 == 0,
        .in_memory = in_memory};
}

static void any_readers_come_and_go_and_get_the_right_bytes(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed += test_stride()) {
        start_hosts(seed);
        for (unsigned turn = 0; turn < 600; turn++) {
            unsigned n = (unsigned)(virtual_random(&c.v) % 80);
            if (clients[n].r != NULL) {
                leave(&clients[n]);
            }
            begin(n, any_client());
            for (uint64_t steps = virtual_random(&c.v) % 30; steps > 0; steps--) {
                (void)(turn % 50 < 25 ? virtual_ready_step(&c.v) : virtual_step(&c.v, UINT64_MAX));
            }
            if (turn == 300 && seed % 3 == 0) {
                break_disk(HOLDER);
            }
            shared_chunks_shrink(c.ctx[1 + turn % 16 % HOSTS].shared_chunks, c.v.now_ns / 1000000);
        }
        finish_all();
        end_hosts();
    }
}

TEST_MAIN(cmocka_unit_test(readers_of_one_image_load_each_chunk_once),
          cmocka_unit_test(a_lone_reader_keeps_nothing),
          cmocka_unit_test(ranges_find_their_chunk_again_however_many_there_are),
          cmocka_unit_test(no_crowd_delays_a_fast_reader),
          cmocka_unit_test(slow_readers_do_not_load_their_chunks_again),
          cmocka_unit_test(a_disk_that_hangs_takes_one_thread),
          cmocka_unit_test(any_readers_come_and_go_and_get_the_right_bytes))
