/* What an upload asks of its hosts, and how long it waits for them. */
#include "cluster.h"
#include "tessera/replica.h"

static struct cluster c;
static const uint64_t two[2] = {1, 2}, three[3] = {1, 2, 3};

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

static uint64_t calls(void)
{
    struct sim_peers_stats s;
    sim_peers_stats(c.peers, &s);
    return s.calls;
}

/* One chunk after the other: of a letter each, in the order of @letters. Returns how many calls
 * that takes, without the seal. */
static unsigned calls_for(unsigned session, const char *letters)
{
    uint8_t chunk[TEST_CHUNK];
    struct upload u;
    upload_open(&u, &c, 1, session, 1, 0, two, 2, 2);
    uint64_t before = calls();
    for (const char *p = letters; *p != '\0'; p++) {
        memset(chunk, *p, sizeof(chunk));
        check(replica_writer_write(u.w, chunk, sizeof(chunk)));
        cluster_settle(&c);
    }
    unsigned count = (unsigned)(calls() - before);
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
    check_int(u.result.data.measured.n, strlen(letters) * TEST_CHUNK);
    return count;
}

static void a_peer_is_asked_while_it_is_likely_to_have_the_data(void **state)
{
    (void)state;
    check_int(calls_for(1, "abcdef"), 1 + 6);
    check_int(calls_for(2, "abcdef"), 6);
    check_int(calls_for(3, "abcXYZ"), 3 + 1 + 3);
    check_int(calls_for(4, "PaQ"),
              2 + 1 + 2); /* it had the second one, so the third is asked for */
    check_int(calls_for(5, "RST"), 1 + 3);
}

static void an_upload_needs_hosts(void **state)
{
    (void)state;
    uint64_t hosts[REPLICA_HOSTS_MAX + 1];
    struct replica_writer *w;
    struct replica_ctx witness = c.ctx[1];
    struct replica_writer_options o = {.hosts = hosts};
    for (size_t i = 0; i < array_len(hosts); i++) {
        hosts[i] = 1 + i;
    }
    check_code(replica_writer_open(&c.ctx[1], &o, &w), TSR_EINVAL);
    o.host_count = REPLICA_HOSTS_MAX + 1;
    check_code(replica_writer_open(&c.ctx[1], &o, &w), TSR_EINVAL);
    o.host_count = REPLICA_HOSTS_MAX;
    o.seals_min = REPLICA_HOSTS_MAX + 1;
    check_code(replica_writer_open(&c.ctx[1], &o, &w), TSR_EINVAL);
    o.seals_min = REPLICA_HOSTS_MAX;
    check_ok(replica_writer_open(&c.ctx[1], &o, &w));
    replica_writer_abort(w, NULL, NULL);
    cluster_settle(&c);
    witness.chunks = NULL;
    check_code(replica_writer_open(&witness, &o, &w), TSR_EINVAL);
}

static uint64_t upload_ms(struct upload *u)
{
    uint64_t start = loop_now_ms(&c.v.loop);
    while (upload_step(u, 1)) {
    }
    return loop_now_ms(&c.v.loop) - start;
}

/* Fifteen seconds, if write_replicas wants it but the upload can succeed without it; else as long
 * as a call takes. */
static void a_host_that_hangs_has_its_time(void **state)
{
    (void)state;
    static const int write_replicas = 3;
    struct upload u;
    c.ctx[1].write_replicas = &write_replicas;
    sim_peers_cut(c.peers, 3, 1, true);
    upload_open(&u, &c, 1, 1, 1, 40 * TEST_CHUNK, three, 3, 2);
    uint64_t took = upload_ms(&u), now_ms = loop_now_ms(&c.v.loop);
    check(took >= 15000 && took <= 17000);
    virtual_sleep(&c.v, 1500);
    check_ok(upload_finish(&u)); /* while it is asked whether it is back */
    check_int(loop_now_ms(&c.v.loop) - now_ms, 1500);
    check_int(u.result.sealed_count, 2);
    upload_open(&u, &c, 1, 3, 3, 40 * TEST_CHUNK, three, 3, 2);
    (void)upload_ms(&u);
    virtual_sleep(&c.v, 1500);
    now_ms = loop_now_ms(&c.v.loop);
    upload_abort(&u);
    check_int(loop_now_ms(&c.v.loop), now_ms);
    upload_open(&u, &c, 1, 2, 2, 40 * TEST_CHUNK, three, 3, 3);
    took = upload_ms(&u);
    check(took >= 60000 && took <= 62000);
    check(u.failed);
    check_code(u.fail_status, TSR_EUNAVAILABLE);
    upload_abort(&u);
}

/* Of three hosts that an upload needs, one hangs and another one goes away. */
static void a_failure_does_not_wait_for_a_host_that_hangs(void **state)
{
    (void)state;
    struct upload u;
    sim_peers_cut(c.peers, 3, 1, true);
    sim_peers_delay(c.peers, 500, 500);
    upload_open(&u, &c, 1, 1, 1, 4 * TEST_CHUNK, three, 3, 3);
    (void)upload_ms(&u);
    check(!u.failed);
    sim_peers_down(c.peers, 2, true);
    uint64_t now_ms = loop_now_ms(&c.v.loop);
    check_code(upload_finish(&u), TSR_EUNAVAILABLE);
    check(loop_now_ms(&c.v.loop) - now_ms < 1000);
    virtual_sleep(&c.v, 11000); /* calls to that host run out */
}

static unsigned failures;
static void count_failure(void *arg, int status, const struct err *err)
{
    (void)arg;
    (void)err;
    check_code(status, TSR_EUNAVAILABLE);
    failures++;
}

static void what_comes_after_a_failure_is_thrown_away(void **state)
{
    (void)state;
    uint8_t chunk[TEST_CHUNK] = {1};
    struct replica_writer *w;
    struct upload u = {.c = &c};
    struct replica_writer_options o = {
        .hosts = two, .host_count = 2, .seals_min = 2, .on_fail = count_failure};
    failures = 0;
    sim_peers_down(c.peers, 2, true);
    check_ok(replica_writer_open(&c.ctx[1], &o, &w));
    for (unsigned i = 0; i < 40; i++) {
        chunk[1] = (uint8_t)i;
        check(replica_writer_write(w, chunk, sizeof(chunk)));
        virtual_sleep(&c.v, 500);
        check_int(failures, 1);
        check_int(bufpool_in_use(c.ctx[1].upload_buffers), 0);
    }
    u.w = w;
    check_code(upload_finish(&u), TSR_EUNAVAILABLE);
}

enum { IDLE_CALLS = 2 }; /* in 10 s, to the host that is there: the upload goes on */

/* One that is away is asked once a second whether it is back; one without room is not. */
static void who_is_away_is_looked_for(void **state)
{
    (void)state;
    struct upload u;
    sim_peers_down(c.peers, 3, true);
    upload_open(&u, &c, 1, 1, 1, 4 * TEST_CHUNK, three, 3, 2);
    (void)upload_ms(&u);
    cluster_settle(&c);
    uint64_t before = calls();
    virtual_sleep(&c.v, 10000);
    check_int(calls() - before, 10 + IDLE_CALLS);
    check_ok(upload_finish(&u));
    sim_peers_down(c.peers, 3, false);

    c.envs[3].reserve_bytes = INT64_MAX / 2;
    cluster_store_again(&c, 3);
    upload_open(&u, &c, 1, 2, 2, 4 * TEST_CHUNK, three, 3, 2);
    (void)upload_ms(&u);
    cluster_settle(&c);
    before = calls();
    virtual_sleep(&c.v, 10000);
    check_int(calls() - before, IDLE_CALLS);
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
}

static void session_is_idle(struct chunk_sessions_idle *req, int status)
{
    check_ok(status);
    *(size_t *)req->arg = req->session_count;
    free(req->sessions);
}

/* Else hosts would take the client's host for dead, and end the session. */
static void a_slow_upload_is_never_idle_elsewhere(void **state)
{
    (void)state;
    enum { HOSTS_END_AFTER_MS = 15000 };
    uint8_t chunk[TEST_CHUNK];
    struct upload u;
    upload_open(&u, &c, 1, 1, 1, 0, two, 2, 2);
    memset(chunk, 'a', sizeof(chunk));
    check(replica_writer_write(u.w, chunk, sizeof(chunk)));
    for (unsigned seconds = 0; seconds < 60; seconds++) {
        size_t idle = 1;
        struct chunk_sessions_idle req = {
            .loop = &c.v.loop, .idle_ms = HOSTS_END_AFTER_MS, .cb = session_is_idle, .arg = &idle};
        virtual_sleep(&c.v, 1000);
        chunk_sessions_idle(c.envs[2].chunks, &req);
        cluster_settle(&c);
        check_int(idle, 0);
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
}

static struct chunk_id asked_for;
static void asked(void *arg, struct peer_request *req)
{
    static const uint8_t yes = 1;
    (void)arg;
    check_int(req->head.size, SESSION_ID_SIZE + 4 + 32);
    memcpy(asked_for.bytes, (const uint8_t *)req->head.data + SESSION_ID_SIZE + 4, 32);
    peer_reply(req, 0, (struct peer_bytes){&yes, 1}, (struct peer_bytes){NULL, 0});
}

/* The chunks after it are all zeros, which no host stores. */
static void who_is_back_is_asked_for_the_last_chunk(void **state)
{
    (void)state;
    uint8_t chunk[TEST_CHUNK];
    struct chunk_id want;
    struct upload u;
    sim_peers_down(c.peers, 3, true);
    upload_open(&u, &c, 1, 1, 1, 0, three, 3, 2);
    for (unsigned n = 0; n < 5; n++) {
        memset(chunk, n < 3 ? 'a' + (int)n : 0, sizeof(chunk));
        check(replica_writer_write(u.w, chunk, sizeof(chunk)));
        cluster_settle(&c);
    }
    memset(chunk, 'c', sizeof(chunk));
    digest_of(DIGEST_SHA256, chunk, sizeof(chunk), want.bytes);
    struct peer_service before = c.services[3];
    c.services[3].handlers[PEER_CHUNK_HAVE].fn = asked;
    sim_peers_down(c.peers, 3, false);
    virtual_sleep(&c.v, 2000);
    check(chunk_id_equal(&asked_for, &want));
    c.services[3] = before;
    check_ok(upload_finish(&u));
}

/* A host of version 0.2 says yes for any file of that name, even one that is cut short. */
static void a_host_that_has_only_a_file_gets_the_chunk(void **state)
{
    (void)state;
    struct upload u;
    struct peer_service before = c.services[2];
    c.services[2].handlers[PEER_CHUNK_HAVE].fn = asked;
    upload_open(&u, &c, 1, 1, 1, 3 * TEST_CHUNK, two, 2, 2);
    while (upload_step(&u, 1)) {
    }
    cluster_settle(&c);
    struct chunks_stats stats;
    chunks_stats(c.envs[2].chunks, &stats);
    check_int(stats.chunk_count, 3);
    c.services[2] = before;
    check_ok(upload_finish(&u));
}

/* As long as nobody else waits, and then half a minute. */
static void a_silent_upload_has_its_time(void **state)
{
    (void)state;
    struct upload silent[BUFFERS], u;
    unsigned failed = 0;
    for (unsigned i = 0; i < BUFFERS; i++) {
        upload_open(&silent[i], &c, 1, 10 + i, 1, 100, two, 2, 2);
        while (upload_step(&silent[i], 1)) {
        }
    }
    upload_open(&u, &c, 1, 5, 2, 4 * TEST_CHUNK, two, 2, 2);
    for (unsigned seconds = 0; seconds < 32; seconds++) {
        for (unsigned n = 0; n < 100 && !u.paused; n++) {
            (void)upload_step(&u, 1);
        }
        virtual_sleep(&c.v, 1000);
        failed = 0;
        for (unsigned i = 0; i < BUFFERS; i++) {
            failed += silent[i].failed;
        }
        check(seconds > 28 || failed == 0);
    }
    check_int(failed, BUFFERS);
    for (unsigned i = 0; i < BUFFERS; i++) {
        upload_abort(&silent[i]);
    }
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
}

static uint8_t digest[32];
static void take_digest(void *arg, int status, const struct replica_result *result,
                        const struct err *err)
{
    struct upload *u = arg;
    if (status == 0) {
        replica_writer_digest(u->w, digest);
    }
    upload_done(u, status, result, err);
}

static void a_part_of_an_image_has_one_digest(void **state)
{
    (void)state;
    uint8_t data[2 * TEST_CHUNK + 5], want[32];
    struct upload u;
    memset(data, 7, sizeof(data));
    upload_open(&u, &c, 1, 1, 1, 0, two, 2, 2);
    check_ok(replica_writer_one_digest(u.w));
    check(replica_writer_write(u.w, data, sizeof(data)));
    replica_writer_finish(u.w, take_digest, &u);
    virtual_until(&c.v, &u.done);
    check_ok(u.status);
    digest_of(DIGEST_SHA256, data, sizeof(data), want);
    assert_memory_equal(digest, want, sizeof(want));
    check_str(u.result.checksum, "");
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(a_peer_is_asked_while_it_is_likely_to_have_the_data), CASE(an_upload_needs_hosts),
          CASE(a_host_that_hangs_has_its_time), CASE(a_failure_does_not_wait_for_a_host_that_hangs),
          CASE(what_comes_after_a_failure_is_thrown_away), CASE(who_is_away_is_looked_for),
          CASE(a_slow_upload_is_never_idle_elsewhere),
          CASE(who_is_back_is_asked_for_the_last_chunk),
          CASE(a_host_that_has_only_a_file_gets_the_chunk), CASE(a_silent_upload_has_its_time),
          CASE(a_part_of_an_image_has_one_digest))
