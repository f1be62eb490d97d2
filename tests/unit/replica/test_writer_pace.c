/* Who sets the pace of an upload, and what its zeros cost. */
#include "cluster.h"
#include "tessera/replica.h"

enum { CHUNKS = 200, QUEUE = 64 };

static struct cluster c;
static const uint64_t three[] = {1, 2, 3};

/* --- slow hosts ----------------------------------------------------------------------------- */

/* A host that serves one call of a type after the other, each after a delay. Pulls count as puts.
 */
static struct brake {
    struct peer_service real;
    uint64_t each_ms;
    struct timer timer;
    struct peer_request *queue[QUEUE];
    unsigned came, served;
} brakes[HOSTS + 1];

static void brake_release(struct timer *timer)
{
    struct brake *b = container_of(timer, struct brake, timer);
    struct peer_request *req = b->queue[b->served++ % QUEUE];
    b->real.handlers[req->type].fn(b->real.handlers[req->type].arg, req);
    if (b->served < b->came) {
        timer_start(timer, b->each_ms);
    }
}

static void brake_take(void *arg, struct peer_request *req)
{
    struct brake *b = arg;
    b->queue[b->came++ % QUEUE] = req;
    if (!timer_running(&b->timer)) {
        timer_start(&b->timer, b->each_ms);
    }
}

static void slow_down(unsigned host, enum peer_call_type type, uint64_t each_ms)
{
    struct brake *b = &brakes[host];
    *b = (struct brake){.real = c.services[host], .each_ms = each_ms};
    timer_init(&b->timer, &c.v.loop, brake_release);
    c.services[host].handlers[type].fn = brake_take;
    c.services[host].handlers[type].arg = b;
    if (type == PEER_CHUNK_PUT) {
        c.services[host].handlers[PEER_CHUNK_PULL] = c.services[host].handlers[type];
    }
}

static void end(void)
{
    virtual_sleep(&c.v, QUEUE * 8000); /* the brakes serve what they still have */
    cluster_end(&c);
}

/* Returns the time of the whole upload. Host @lost, unless it is 0, fails after half of it. */
static uint64_t timed_upload(struct upload *u, unsigned chunks, unsigned lost, size_t seals_min)
{
    uint64_t began = loop_now_ms(&c.v.loop), good = 0;
    upload_open(u, &c, 1, 1, 1, chunks * TEST_CHUNK, three, 3, seals_min);
    while (upload_step(u, 1)) {
        if (lost != 0 && u->at > u->size / 2) {
            sim_peers_down(c.peers, lost, true);
        }
    }
    check_ok(upload_finish(u));
    uint64_t took = loop_now_ms(&c.v.loop) - began;
    for (size_t i = 0; i < u->result.sealed_count; i++) {
        check_ok(cluster_read(&c, (unsigned)u->result.sealed[i], &u->result.manifest, 1, 0,
                              UINT64_MAX, NULL, 0, false, &good));
        check_int(good, u->size);
    }
    return took;
}

static void a_slow_host_sets_the_pace_only_if_write_replicas_needs_it(void **state)
{
    /* 150 of the chunks have data. */
    static const struct {
        unsigned chunks;
        uint64_t second_ms, third_ms;
        int write_replicas;
        size_t sealed;
        uint64_t least_ms, most_ms;
    } rows[] = {
        {CHUNKS, 10, 500, 2, 2, 1000, 5000},    /* slow */
        {CHUNKS, 100, 200, 2, 2, 14000, 21000}, /* half as fast */
        {CHUNKS, 10, 8000, 2, 2, 1000, 5000},   /* nearly silent */
        {3, 10, 8000, 2, 2, 2000, 3100},        /* all chunks fit into memory */
        {CHUNKS, 500, 500, 1, 1, 2000, 4000},   /* two slow ones */
        {CHUNKS, 100, 110, 2, 3, 16000, 17000}, /* the last of equals */
        {CHUNKS, 10, 500, 3, 3, 74000, 76000},  /* needed */
        {CHUNKS, 500, 500, 2, 3, 74000, 76000}, /* one of the two is needed */
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        struct upload u;
        cluster_init(&c, i + 1);
        c.ctx[1].write_replicas = &rows[i].write_replicas;
        slow_down(2, PEER_CHUNK_PUT, rows[i].second_ms);
        slow_down(3, PEER_CHUNK_PUT, rows[i].third_ms);
        uint64_t took = timed_upload(&u, rows[i].chunks, 0, 1);
        assert_in_range(took, rows[i].least_ms, rows[i].most_ms);
        check_int(u.result.sealed_count, rows[i].sealed);
        end();
    }
}

static void a_slow_host_is_used_again_when_another_one_fails(void **state)
{
    struct upload u;
    (void)state;
    cluster_init(&c, 1);
    slow_down(3, PEER_CHUNK_PUT, 500);
    uint64_t took = timed_upload(&u, CHUNKS, 2, 2);
    check_int(u.result.sealed_count, 2);
    check_int(u.result.sealed[1], 3);
    check(took > 30 * 1000);
    end();
}

static void a_slow_seal_is_not_waited_for(void **state)
{
    struct upload u;
    (void)state;
    cluster_init(&c, 1);
    slow_down(3, PEER_SEAL, 12 * 1000);
    assert_in_range(timed_upload(&u, 3, 0, 1), 2000, 3100);
    check_int(u.result.sealed_count, 2);
    end();
}

/* --- zeros ---------------------------------------------------------------------------------- */

static uint8_t piece_digest[32];

static void piece_done(void *arg, int status, const struct replica_result *result,
                       const struct err *err)
{
    struct upload *u = arg;
    check_ok(status);
    replica_writer_digest(u->w, piece_digest);
    upload_done(u, status, result, err);
}

static void write_all(struct upload *u, const uint8_t *data)
{
    while (u->at < u->size) {
        size_t n = 1 + virtual_random(&c.v) % (virtual_random(&c.v) % 2 ? 200 : 3 * TEST_CHUNK);
        n = n < u->size - u->at ? n : (size_t)(u->size - u->at);
        u->paused = !replica_writer_write(u->w, data + u->at, n);
        u->at += n;
        while (u->paused) {
            check(virtual_step(&c.v, UINT64_MAX));
        }
    }
}

static void check_digests(struct upload *u, const uint8_t *data, bool piece)
{
    uint8_t sum[DIGEST_MAX];
    char hex[2 * DIGEST_MAX + 1];
    struct manifest m = {.chunk_bytes = TEST_CHUNK, .size = u->size};
    struct chunk_id ids[8] = {0}, id;
    char *encoded;
    size_t size;
    digest_of(piece ? DIGEST_SHA256 : DIGEST_SHA512, data, u->size, sum);
    hex_encode(sum, piece ? 32 : 64, hex);
    check(piece ? memcmp(sum, piece_digest, 32) == 0 : strcmp(hex, u->result.sha512) == 0);
    for (size_t at = 0; at < u->size; at += TEST_CHUNK, m.count++) {
        size = u->size - at < TEST_CHUNK ? u->size - at : TEST_CHUNK;
        if (!chunk_data_is_zero(data + at, size)) {
            digest_of(DIGEST_SHA256, data + at, size, ids[m.count].bytes);
        }
    }
    m.chunks = ids;
    check_ok(manifest_encode(&m, &encoded, &size, &id));
    free(encoded);
    check(chunk_id_equal(&id, &u->result.manifest));
}

/* The buffers are reused, so zeros that were never copied would show as bytes of earlier data. */
static void zeros_anywhere_give_the_right_digests(void **state)
{
    static uint8_t data[6 * TEST_CHUNK];
    const struct bufpool_options o = {.buffer_bytes = TEST_CHUNK, .count_max = 8, .cached_max = 8};
    (void)state;
    cluster_init(&c, 7);
    bufpool_free(c.ctx[1].upload_buffers);
    check_ok(bufpool_new(&o, &c.ctx[1].upload_buffers));
    for (unsigned round = 1; round < 200; round++) {
        struct upload u;
        bool piece = round % 3 != 0;
        size_t size = sizeof(data) - virtual_random(&c.v) % 3 * 1500;
        memset(data, 0, sizeof(data));
        for (uint64_t runs = virtual_random(&c.v) % 3; runs > 0; runs--) {
            size_t at = virtual_random(&c.v) % size;
            memset(data + at, (int)round, virtual_random(&c.v) % (size - at) / 2);
        }
        upload_open(&u, &c, 1, round, 0, size, three, 2, 2);
        check_ok(piece ? replica_writer_one_digest(u.w) : 0);
        write_all(&u, data);
        replica_writer_finish(u.w, piece ? piece_done : upload_done, &u);
        virtual_until(&c.v, &u.done);
        check_ok(u.status);
        check_digests(&u, data, piece);
    }
    cluster_end(&c);
}

TEST_MAIN(cmocka_unit_test(a_slow_host_sets_the_pace_only_if_write_replicas_needs_it),
          cmocka_unit_test(a_slow_host_is_used_again_when_another_one_fails),
          cmocka_unit_test(a_slow_seal_is_not_waited_for),
          cmocka_unit_test(zeros_anywhere_give_the_right_digests))
