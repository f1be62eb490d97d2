/* A host that lacks chunks when it shall seal: they are sent again, in one buffer, if there is one
 * and if the host's list makes sense. */
#include "cluster.h"

static struct cluster c;
static const uint64_t two[2] = {1, 2};
enum { IMAGE_CHUNKS = 10 };

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 21);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_end(&c);
    return 0;
}

static struct chunk_id chunk_of(unsigned image, unsigned n, size_t size)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id id;
    for (size_t i = 0; i < size; i++) {
        data[i] = image_byte(image, (uint64_t)n * TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, size, id.bytes);
    return id;
}

/* An upload to hosts 1 and 2 that is complete but for its seal. Of @needed hosts one is enough. */
static void uploaded(struct upload *u, unsigned image, size_t needed)
{
    upload_open(u, &c, 1, image, image, IMAGE_CHUNKS * TEST_CHUNK, two, 2, needed);
    while (upload_step(u, 1)) {
    }
    cluster_settle(&c);
}

static void lose(unsigned host, struct chunk_id id)
{
    char hex[65], path[128];
    hex_encode(id.bytes, 32, hex);
    (void)snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", hex, hex);
    check_ok(fs_unlink(c.envs[host].fs, path));
}

static unsigned take_buffers(void *taken[BUFFERS])
{
    unsigned count = 0;
    while (count < BUFFERS && (taken[count] = bufpool_get(c.ctx[1].upload_buffers)) != NULL) {
        count++;
    }
    return count;
}

static void one_buffer_is_enough_and_is_waited_for(void **state)
{
    (void)state;
    struct upload u;
    void *taken[BUFFERS];
    uint64_t good;
    uploaded(&u, 1, 2);
    for (unsigned n = 0; n < 3; n++) {
        lose(2, chunk_of(1, n, TEST_CHUNK));
    }
    unsigned count = take_buffers(taken);
    replica_writer_finish(u.w, upload_done, &u);
    virtual_sleep(&c.v, 5000);
    check(!u.done);
    bufpool_put(c.ctx[1].upload_buffers, taken[--count]);
    virtual_until(&c.v, &u.done);
    check_ok(u.status);
    check_int(u.result.sealed_count, 2);
    check_ok(cluster_read(&c, 2, &u.result.manifest, 1, 0, UINT64_MAX, NULL, 0, false, &good));
    check_int(good, u.size);
    while (count > 0) {
        bufpool_put(c.ctx[1].upload_buffers, taken[--count]);
    }
}

/* No list is longer. */
static void a_host_that_lost_each_chunk_gets_all_again(void **state)
{
    (void)state;
    struct upload u;
    uint64_t good;
    upload_open(&u, &c, 1, 1, 1, 3 * TEST_CHUNK, two, 2, 2);
    while (upload_step(&u, 1)) {
    }
    cluster_settle(&c);
    for (unsigned n = 0; n < 3; n++) {
        lose(2, chunk_of(1, n, TEST_CHUNK));
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
    check_ok(cluster_read(&c, 2, &u.result.manifest, 1, 0, UINT64_MAX, NULL, 0, false, &good));
    check_int(good, u.size);
}

static void an_abort_ends_the_wait(void **state)
{
    (void)state;
    struct upload u;
    void *taken[BUFFERS];
    uploaded(&u, 1, 2);
    lose(2, chunk_of(1, 0, TEST_CHUNK));
    unsigned count = take_buffers(taken);
    replica_writer_finish(u.w, upload_done, &u);
    virtual_sleep(&c.v, 5000);
    check(!u.done);
    upload_abort(&u);
    while (count > 0) {
        bufpool_put(c.ctx[1].upload_buffers, taken[--count]);
    }
    check_int(bufpool_in_use(c.ctx[1].upload_buffers), 0);
}

static void a_chunk_that_nobody_has_any_more_fails_that_host(void **state)
{
    (void)state;
    for (unsigned needed = 1; needed <= 2; needed++) {
        struct upload u;
        uploaded(&u, needed, needed);
        lose(1, chunk_of(needed, 4, TEST_CHUNK));
        lose(2, chunk_of(needed, 4, TEST_CHUNK));
        check_code(upload_finish(&u), TSR_EUNAVAILABLE);
    }
}

static struct {
    size_t size; /* of the list */
    struct chunk_id first;
    unsigned asked;
} liar;

static void lying_seal(void *arg, struct peer_request *req)
{
    static uint8_t list[(IMAGE_CHUNKS + 1) * 32];
    (void)arg;
    liar.asked++;
    memcpy(list, liar.first.bytes, 32);
    peer_reply(req, TSR_ENOENT, (struct peer_bytes){NULL, 0}, (struct peer_bytes){list, liar.size});
}

/* It is left out, and the upload succeeds without it. */
static void a_list_that_makes_no_sense_is_not_followed(void **state)
{
    (void)state;
    static const size_t sizes[] = {0, 31, 33, (IMAGE_CHUNKS + 1) * 32};
    for (unsigned i = 0; i < array_len(sizes); i++) {
        struct peer_service honest = c.services[2];
        struct upload u;
        uploaded(&u, i + 1, 1);
        liar.size = sizes[i];
        liar.asked = 0;
        c.services[2].handlers[PEER_SEAL].fn = lying_seal;
        check_ok(upload_finish(&u));
        check_int(u.result.sealed_count, 1);
        check_int(u.result.sealed[0], 1);
        check_int(liar.asked, 1);
        c.services[2] = honest;
    }
}

/* It says each time that it lacks a chunk that it was sent. */
static void a_host_is_asked_three_times(void **state)
{
    (void)state;
    struct peer_service honest = c.services[2];
    struct upload u;
    uploaded(&u, 1, 1);
    liar.size = 32;
    liar.first = chunk_of(1, 0, TEST_CHUNK);
    liar.asked = 0;
    c.services[2].handlers[PEER_SEAL].fn = lying_seal;
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 1);
    check_int(liar.asked, 3);
    c.services[2] = honest;
}

static struct peer_service real;
static bool lost;

/* Host 2 loses the first chunk and the last one, which is short, right before it seals. */
static void forgetful_seal(void *arg, struct peer_request *req)
{
    if (!lost) {
        lose(2, chunk_of(1, 0, TEST_CHUNK));
        lose(2, chunk_of(1, 4, 100));
        lost = true;
    }
    real.handlers[PEER_SEAL].fn(arg, req);
}

static void each_chunk_is_sent_again_in_its_size(void **state)
{
    (void)state;
    struct upload u;
    uint64_t good;
    real = c.services[2];
    lost = false;
    c.services[2].handlers[PEER_SEAL].fn = forgetful_seal;
    upload_open(&u, &c, 1, 1, 1, 4 * TEST_CHUNK + 100, two, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    c.services[2] = real;
    check(lost);
    check_int(u.result.sealed_count, 2);
    check_ok(cluster_read(&c, 2, &u.result.manifest, 1, 0, UINT64_MAX, NULL, 0, false, &good));
    check_int(good, u.size);
}

/* --- how long hosts are waited for --------------------------------------------------------------
 */

static struct late {
    struct peer_service real;
    struct peer_request *req;
    struct timer timer;
    uint64_t ms;
} late[HOSTS + 1];

static void seal_now(struct timer *timer)
{
    struct late *l = container_of(timer, struct late, timer);
    l->real.handlers[PEER_SEAL].fn(l->real.handlers[PEER_SEAL].arg, l->req);
}

static void seal_later(void *arg, struct peer_request *req)
{
    struct late *l = &late[2];
    while (l->real.handlers[PEER_SEAL].arg != arg) {
        l++;
    }
    l->req = req;
    timer_init(&l->timer, &c.v.loop, seal_now);
    timer_start(&l->timer, l->ms);
}

/* Each has fifteen seconds after the one before it was done, while write_replicas needs it. */
static void a_slow_host_is_waited_for_after_the_others(void **state)
{
    (void)state;
    static const struct {
        uint64_t second_ms, third_ms;
        int write_replicas;
        size_t sealed;
    } rows[] = {{14000, 25000, 3, 3},
                {1000, 12000, 3, 3},
                {1000, 25000, 3, 2},
                {14000, 25000, 2, 2},
                {14000, 15000, 2, 3}};
    static const uint64_t three[] = {1, 2, 3};
    for (unsigned i = 0; i < array_len(rows); i++) {
        struct upload u;
        c.ctx[1].write_replicas = &rows[i].write_replicas;
        late[2].ms = rows[i].second_ms;
        late[3].ms = rows[i].third_ms;
        for (unsigned host = 2; host <= 3; host++) {
            late[host].real = c.services[host];
            c.services[host].handlers[PEER_SEAL].fn = seal_later;
        }
        upload_open(&u, &c, 1, i + 1, i + 1, 3 * TEST_CHUNK, three, 3, 1);
        while (upload_step(&u, 1)) {
        }
        check_ok(upload_finish(&u));
        check_int(u.result.sealed_count, rows[i].sealed);
        virtual_sleep(&c.v, 30000);
        c.services[2] = late[2].real;
        c.services[3] = late[3].real;
    }
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(one_buffer_is_enough_and_is_waited_for),
          CASE(a_host_that_lost_each_chunk_gets_all_again), CASE(an_abort_ends_the_wait),
          CASE(a_chunk_that_nobody_has_any_more_fails_that_host),
          CASE(a_list_that_makes_no_sense_is_not_followed), CASE(a_host_is_asked_three_times),
          CASE(each_chunk_is_sent_again_in_its_size),
          CASE(a_slow_host_is_waited_for_after_the_others))
