/* The writer: one upload to several hosts, with hosts that fail in every way. */
#include "cluster.h"

#include "chunk/chunks.h"
#include "replica/writer.h"
#include "tessera/replica.h"

static struct cluster c;
static const uint64_t three[3] = {1, 2, 3};

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 11);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_end(&c);
    return 0;
}

static struct chunks_stats stats(unsigned host)
{
    struct chunks_stats s;
    chunks_stats(c.envs[host].chunks, &s);
    return s;
}

static void check_replica(unsigned host, const struct chunk_id *id, unsigned image, uint64_t size)
{
    uint64_t good;
    check_ok(env_manifest_has(&c.envs[host], id));
    check_ok(cluster_read(&c, host, id, image, 0, UINT64_MAX, NULL, 0, false, &good));
    check_int(good, size);
}

static void an_upload_is_sealed_on_all_hosts_with_the_right_digests(void **state)
{
    (void)state;
    uint64_t size = 23 * TEST_CHUNK + 77;
    uint8_t *data = malloc(size), md5[16], sha512[64];
    char hex[129];
    struct upload u;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 3);
    check_int(u.result.size, size);
    for (uint64_t i = 0; i < size; i++) {
        data[i] = image_byte(1, i);
    }
    digest_of(DIGEST_MD5, data, size, md5);
    hex_encode(md5, 16, hex);
    check_str(u.result.checksum, hex);
    digest_of(DIGEST_SHA512, data, size, sha512);
    hex_encode(sha512, 64, hex);
    check_str(u.result.sha512, hex);
    free(data);
    for (unsigned host = 1; host <= 3; host++) {
        check_replica(host, &u.result.manifest, 1, size);
        check(stats(host).reserved_count > 0); /* the manifest, until the session ends */
    }
    uint8_t session[SESSION_ID_SIZE];
    memset(session, 5, sizeof session);
    replica_session_end(&c.ctx[1], session, three, 3);
    cluster_settle(&c);
    for (unsigned host = 1; host <= 3; host++) {
        check_int(stats(host).reserved_count, 0);
    }
}

static void an_upload_of_every_odd_size_comes_back(void **state)
{
    (void)state;
    static const uint64_t sizes[] = {
        0, 1, TEST_CHUNK - 1, TEST_CHUNK, TEST_CHUNK + 1, 4 * TEST_CHUNK, 4 * TEST_CHUNK + 1};
    for (unsigned i = 0; i < array_len(sizes); i++) {
        struct chunk_id id = cluster_store(&c, 1, i, sizes[i], three, 2);
        check_replica(1, &id, i, sizes[i]);
        check_replica(2, &id, i, sizes[i]);
    }
}

/* Chunks whose digests are given make the same image, also when they are no chunks of it. */
static void digests_that_are_known_are_used_where_they_fit(void **state)
{
    (void)state;
    enum { CHUNKS = 6 };
    for (unsigned round = 0; round < 4; round++) {
        unsigned before = round % 3, every = round == 3 ? 2 : 1; /* how many bytes come first */
        uint64_t size = CHUNKS * TEST_CHUNK + before;
        struct chunk_id plain = cluster_store(&c, 1, round, size, three, 3);
        struct upload u;
        upload_open(&u, &c, 1, 7 + round, round, size, three, 3, 3);
        while (u.at < size) {
            uint8_t piece[TEST_CHUNK];
            struct chunk_id id;
            size_t n = u.at < before ? 1 : TEST_CHUNK;
            for (size_t i = 0; i < n; i++) {
                piece[i] = image_byte(round, u.at + i);
            }
            digest_of(DIGEST_SHA256, piece, n, id.bytes);
            if (n == TEST_CHUNK && u.at / TEST_CHUNK % every == 0) {
                replica_writer_next_is(u.w, &id);
            }
            u.at += n;
            u.paused = !replica_writer_write(u.w, piece, n);
            while (u.paused) {
                check(virtual_step(&c.v, UINT64_MAX));
            }
        }
        check_ok(upload_finish(&u));
        check(chunk_id_equal(&u.result.manifest, &plain));
        check_replica(3, &plain, round, size);
    }
}

/* After an odd first byte no chunk is whole any more, so the data must be copied. */
static void a_whole_chunk_is_traded_and_not_copied(void **state)
{
    (void)state;
    for (unsigned odd = 0; odd < 2; odd++) {
        uint64_t size = 6 * TEST_CHUNK + odd;
        struct chunk_id plain = cluster_store(&c, 1, odd, size, three, 3);
        struct upload u;
        upload_open(&u, &c, 1, 7 + odd, odd, size, three, 3, 3);
        while (u.at < size) {
            uint8_t *full = bufpool_get(c.ctx[1].relay_buffers);
            void *buffer = full;
            size_t n = u.at < odd ? 1 : TEST_CHUNK;
            for (size_t i = 0; i < n; i++) {
                full[i] = image_byte(odd, u.at++);
            }
            u.paused = !replica_writer_trade(u.w, &buffer, n);
            check((buffer == full) == (odd == 1));
            memset(buffer, 0xff, TEST_CHUNK);
            bufpool_put(c.ctx[1].relay_buffers, buffer);
            while (u.paused) {
                check(virtual_step(&c.v, UINT64_MAX));
            }
        }
        check_ok(upload_finish(&u));
        check(chunk_id_equal(&u.result.manifest, &plain));
        check_replica(3, &plain, odd, size);
    }
}

/* A wrong digest shows that it was taken as it is: the other hosts refuse the chunk. */
static void a_known_digest_is_not_computed_again(void **state)
{
    (void)state;
    uint8_t piece[TEST_CHUNK] = {1};
    struct chunk_id wrong = {{2}};
    struct upload u;
    upload_open(&u, &c, 1, 7, 1, TEST_CHUNK, three, 3, 3);
    replica_writer_next_is(u.w, &wrong);
    (void)replica_writer_write(u.w, piece, sizeof(piece));
    check(upload_finish(&u) != 0);
}

static void whole_chunks_wait_at_the_source_while_the_digests_are_behind(void **state)
{
    (void)state;
    uint8_t chunk[TEST_CHUNK];
    struct upload u;
    upload_open(&u, &c, 1, 7, 1, 20 * TEST_CHUNK, three, 3, 3);
    while (u.at < 20 * TEST_CHUNK) {
        for (size_t i = 0; i < TEST_CHUNK; i++) {
            chunk[i] = image_byte(1, u.at++);
        }
        u.paused = !replica_writer_write(u.w, chunk, TEST_CHUNK);
        check_int(u.w->rest.size, 0);
        check(writer_digests_backlog(u.w) <= 3);
        while (u.paused) {
            check(virtual_step(&c.v, UINT64_MAX));
        }
    }
    check_ok(upload_finish(&u));
    check_replica(3, &u.result.manifest, 1, u.at);
}

static void memory_stays_within_eight_buffers(void **state)
{
    (void)state;
    struct upload u;
    sim_peers_delay(c.peers, 5, 50);
    upload_open(&u, &c, 1, 5, 1, 200 * TEST_CHUNK, three, 3, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check(u.in_use_max <= 8);
    check(u.in_use_max >= 4);
}

/* Two are always its own; more only while half of all are free. */
static void beside_others_an_upload_uses_what_is_left(void **state)
{
    (void)state;
    static const struct {
        unsigned others, own;
    } rows[] = {{0, 8}, {3, 5}, {5, 3}, {6, 2}, {9, 2}, {14, 2}, {15, 1}};
    sim_peers_delay(c.peers, 5, 50);
    for (unsigned i = 0; i < array_len(rows); i++) {
        void *taken[BUFFERS];
        struct upload u;
        for (unsigned n = 0; n < rows[i].others; n++) {
            taken[n] = bufpool_get(c.ctx[1].upload_buffers);
        }
        upload_open(&u, &c, 1, 20 + i, 20 + i, 40 * TEST_CHUNK, three, 3, 2);
        while (upload_step(&u, 1)) {
        }
        check_int(u.in_use_max, rows[i].others + rows[i].own);
        check_ok(upload_finish(&u));
        for (unsigned n = 0; n < rows[i].others; n++) {
            bufpool_put(c.ctx[1].upload_buffers, taken[n]);
        }
    }
}

static void uploads_that_share_few_buffers_all_end(void **state)
{
    (void)state;
    struct upload u[12];
    bool more = true;
    for (unsigned i = 0; i < 12; i++) {
        upload_open(&u[i], &c, 1, i + 1, i, 40 * TEST_CHUNK + i, three, 3, 2);
    }
    while (more) {
        more = false;
        for (unsigned i = 0; i < 12; i++) {
            if (u[i].at < u[i].size) {
                more = true;
                if (!u[i].paused) {
                    upload_step(&u[i], 1);
                }
            }
        }
        virtual_step(&c.v, c.v.now_ns); /* no time passes */
    }
    for (unsigned i = 0; i < 12; i++) {
        replica_writer_finish(u[i].w, upload_done, &u[i]);
    }
    for (unsigned i = 0; i < 12; i++) {
        virtual_until(&c.v, &u[i].done);
        check_ok(u[i].status);
        check_replica(2, &u[i].result.manifest, i, u[i].size);
    }
}

static void zeros_are_neither_stored_nor_sent(void **state)
{
    (void)state;
    static uint8_t zeros[65536];
    struct upload u;
    struct sim_peers_stats before, after;
    upload_open(&u, &c, 1, 5, 1, 0, three, 3, 3);
    sim_peers_stats(c.peers, &before);
    for (uint64_t at = 0; at < 64ull * 1024 * 1024; at += sizeof zeros) {
        while (u.paused) {
            check(virtual_step(&c.v, UINT64_MAX));
        }
        u.paused = !replica_writer_write(u.w, zeros, sizeof zeros);
    }
    check_ok(upload_finish(&u));
    sim_peers_stats(c.peers, &after);
    check_int(after.calls - before.calls, 2); /* the seals */
    check_int(u.result.size, 64ull * 1024 * 1024);
    check_int(stats(1).chunk_count, 0);
    check_int(stats(2).chunk_count, 0);
}

static void a_host_that_dies_half_way_is_left_out(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 40 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    while (upload_step(&u, 1)) {
        if (u.at > size / 2) {
            sim_peers_down(c.peers, 3, true);
        }
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
    check_replica(2, &u.result.manifest, 1, size);
}

static unsigned abort_failed(struct upload *uploads, unsigned count)
{
    unsigned failed = 0;
    for (unsigned i = 0; i < count; i++) {
        if (uploads[i].failed && !uploads[i].done) {
            check_code(uploads[i].fail_status, TSR_EUNAVAILABLE);
            upload_abort(&uploads[i]);
            failed++;
        }
    }
    return failed;
}

static void silent_uploads_keep_their_memory_only_while_nobody_wants_it(void **state)
{
    (void)state;
    struct upload silent[BUFFERS], u;
    unsigned failed = 0;
    for (unsigned i = 0; i < BUFFERS; i++) {
        upload_open(&silent[i], &c, 1, 10 + i, 1, 100, three, 3, 2);
        while (upload_step(&silent[i], 1)) {
        }
    }
    check_int(bufpool_in_use(c.ctx[1].upload_buffers), BUFFERS);
    virtual_sleep(&c.v, 200000);
    check_int(abort_failed(silent, BUFFERS), 0);
    uint64_t start = c.v.now_ns;
    upload_open(&u, &c, 1, 5, 2, 4 * TEST_CHUNK, three, 3, 2);
    while (upload_step(&u, 1) && (c.v.now_ns - start) / 1000000 < 60000) {
        failed += abort_failed(silent, BUFFERS);
    }
    check_ok(upload_finish(&u));
    check((c.v.now_ns - start) / 1000000 < 5000); /* they had been silent for long */
    for (unsigned i = 0; i < BUFFERS; i++) {
        if (!silent[i].done) {
            upload_abort(&silent[i]);
        }
    }
    check(failed > 0);
}

static void a_host_that_stops_answering_is_dropped_after_a_while(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 40 * TEST_CHUNK, start = c.v.now_ns;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    while (upload_step(&u, 1)) {
        if (u.at > size / 2) {
            sim_peers_cut(c.peers, 3, 1, true);
        }
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
    check((c.v.now_ns - start) / 1000000 < 30000);
}

static void a_host_that_stops_answering_before_the_seal_is_dropped_after_a_while(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 10 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    while (upload_step(&u, 1)) {
    }
    cluster_settle(&c);
    sim_peers_cut(c.peers, 3, 1, true);
    uint64_t start = c.v.now_ns;
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
    check_replica(2, &u.result.manifest, 1, size);
    check((c.v.now_ns - start) / 1000000 < 20000);
}

/* Nobody is dropped before enough have sealed. */
static void a_seal_waits_for_a_host_that_it_needs(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 10 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 3);
    while (upload_step(&u, 1)) {
    }
    cluster_settle(&c);
    sim_peers_cut(c.peers, 3, 1, true);
    replica_writer_finish(u.w, upload_done, &u);
    virtual_sleep(&c.v, 60000);
    check(!u.done);
    virtual_until(&c.v, &u.done);
    check_code(u.status, TSR_EUNAVAILABLE);
}

static void too_few_hosts_fail_the_upload_early_and_leave_nothing(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 40 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    while (upload_step(&u, 1)) {
        if (u.at > size / 2) {
            sim_peers_down(c.peers, 2, true);
            sim_peers_down(c.peers, 3, true);
        }
    }
    check(u.failed);
    check(u.at < size);
    check_code(u.fail_status, TSR_EUNAVAILABLE);
    check_code(upload_finish(&u), TSR_EUNAVAILABLE);
    cluster_settle(&c);
    env_collect(&c.envs[1]);
    check_int(stats(1).chunk_count, 0);
}

static void a_full_disk_here_passes_chunks_on(void **state)
{
    (void)state;
    env_close(&c.envs[1]);
    sim_peers_crash(c.peers, 1);
    free(c.services[1].handlers[PEER_CHUNK_PUT].arg);
    c.envs[1].reserve_bytes = INT64_MAX / 2;
    cluster_host_up(&c, 1);
    struct upload u;
    uint64_t size = 20 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
    check_int(u.result.sealed[0], 2);
    check_replica(3, &u.result.manifest, 1, size);
}

static void no_room_anywhere_says_so(void **state)
{
    (void)state;
    for (unsigned id = 1; id <= 3; id++) {
        env_close(&c.envs[id]);
        sim_peers_crash(c.peers, id);
        free(c.services[id].handlers[PEER_CHUNK_PUT].arg);
        c.envs[id].reserve_bytes = INT64_MAX / 2;
        cluster_host_up(&c, id);
    }
    struct upload u;
    upload_open(&u, &c, 1, 5, 1, 20 * TEST_CHUNK, three, 3, 1);
    while (upload_step(&u, 1)) {
    }
    virtual_sleep(&c.v, 10);
    check(u.failed);
    check_code(u.fail_status, TSR_ENOSPC);
    upload_abort(&u);
}

/* The owner lets the upload wait, until others have made room or it is enough. */
static unsigned full_left, full_asked;

static bool wait_for_room(void *arg)
{
    (void)arg;
    full_asked++;
    if (full_left == 0) {
        return false;
    }
    full_left--;
    return true;
}

static void set_reserve(int64_t bytes)
{
    for (unsigned id = 1; id <= 3; id++) {
        c.envs[id].chunks->options.reserve_bytes = bytes;
    }
}

static uint64_t peer_calls(void)
{
    struct sim_peers_stats s;
    sim_peers_stats(c.peers, &s);
    return s.calls;
}

static void waits_for_room(size_t hosts)
{
    struct upload u;
    unsigned first = 10 * (unsigned)hosts; /* session and image */
    uint64_t size = 4 * TEST_CHUNK;        /* they fit into the buffers */
    set_reserve(INT64_MAX / 2);
    full_left = 1000;
    upload_open(&u, &c, 1, first + 1, first + 1, size, three, hosts, 1);
    u.w->options.on_full = wait_for_room;
    while (upload_step(&u, 1)) {
    }
    virtual_sleep(&c.v, 5000);
    check(!u.failed);
    check(full_asked > 3);
    set_reserve(0);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check(u.result.sealed_count >= 1);

    set_reserve(INT64_MAX / 2);
    full_left = 2;
    upload_open(&u, &c, 1, first + 2, first + 2, size, three, hosts, 1);
    u.w->options.on_full = wait_for_room;
    while (upload_step(&u, 1)) {
    }
    virtual_sleep(&c.v, 5000);
    check_code(u.fail_status, TSR_ENOSPC);
    upload_abort(&u);

    full_left = 1000; /* a client that leaves does not wait */
    upload_open(&u, &c, 1, first + 3, first + 3, size, three, hosts, 1);
    u.w->options.on_full = wait_for_room;
    while (upload_step(&u, 1)) {
    }
    virtual_sleep(&c.v, 3000);
    check(!u.failed);
    uint64_t now = c.v.now_ns, before = peer_calls();
    upload_abort(&u);
    check_int(c.v.now_ns, now);
    cluster_settle(&c);
    check_int(peer_calls() - before, hosts - 1); /* the others only hear of the end */
}

static void an_upload_waits_while_its_owner_wants_it(void **state)
{
    (void)state;
    for (size_t hosts = 1; hosts <= 3; hosts += 2) { /* the first one is here */
        full_asked = 0;
        waits_for_room(hosts);
    }
}

/* A full host is waited for only if the others are too few without it. */
static void an_upload_waits_only_for_hosts_that_it_needs(void **state)
{
    (void)state;
    for (unsigned full = 1; full <= 3; full += 2) { /* this host, or another one */
        for (size_t needed = 2; needed <= 3; needed++) {
            struct upload u;
            unsigned number = 30 + 10 * full + (unsigned)needed;
            c.envs[full].chunks->options.reserve_bytes = INT64_MAX / 2;
            full_left = 1000;
            full_asked = 0;
            upload_open(&u, &c, 1, number, number, 4 * TEST_CHUNK, three, 3, needed);
            u.w->options.on_full = wait_for_room;
            while (upload_step(&u, 1)) {
            }
            virtual_sleep(&c.v, 3000);
            check(!u.failed);
            check_int(full_asked > 0, needed == 3);
            set_reserve(0);
            check_ok(upload_finish(&u));
            check_int(u.result.sealed_count, needed);
        }
    }
}

/* One seal is enough for the writer, but the image needs two. */
static void an_upload_waits_for_write_replicas_hosts(void **state)
{
    (void)state;
    struct upload u;
    set_reserve(INT64_MAX / 2);
    full_left = 1000;
    upload_open(&u, &c, 1, 5, 1, 4 * TEST_CHUNK, three, 3, 1);
    u.w->options.on_full = wait_for_room;
    while (upload_step(&u, 1)) {
    }
    virtual_sleep(&c.v, 3000);
    set_reserve(0);
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2);
    for (size_t i = 0; i < u.result.sealed_count; i++) {
        check_replica((unsigned)u.result.sealed[i], &u.result.manifest, 1, 4 * TEST_CHUNK);
    }
}

static void a_peer_that_lost_chunks_gets_them_again_at_the_seal(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 10 * TEST_CHUNK;
    uint8_t data[TEST_CHUNK];
    char hex[65], path[128];
    struct chunk_id id;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 3);
    while (upload_step(&u, 1)) {
    }
    cluster_settle(&c);
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(1, i);
    }
    digest_of(DIGEST_SHA256, data, sizeof data, id.bytes);
    hex_encode(id.bytes, 32, hex);
    snprintf(path, sizeof path, "/images/chunks/%.2s/%s", hex, hex);
    check_ok(fs_unlink(c.envs[3].fs, path));
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 3);
    check_replica(3, &u.result.manifest, 1, size);
}

static void chunks_that_a_peer_has_are_not_sent_again(void **state)
{
    (void)state;
    uint64_t size = 40 * TEST_CHUNK;
    cluster_store(&c, 1, 1, size, three, 3);
    uint64_t writes = sim_fs_calls(c.envs[2].fs, SIM_FS_WRITE);
    struct upload u;
    upload_open(&u, &c, 1, 9, 1, size, three, 3, 3);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_int(sim_fs_calls(c.envs[2].fs, SIM_FS_WRITE), writes);
}

static void an_abort_at_any_moment_leaves_nothing(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 60; round++) {
        struct upload u;
        uint64_t size = 20 * TEST_CHUNK;
        upload_open(&u, &c, 1, 5, round, size, three, 3, 2);
        for (unsigned n = 0; n < round * 3 && upload_step(&u, 1); n++) {
        }
        if (round % 3 == 0) { /* in the middle of the end, too */
            replica_writer_finish(u.w, upload_done, &u);
            for (unsigned n = 0; n < round && !u.done; n++) {
                virtual_ready_step(&c.v);
            }
            if (u.done) {
                continue;
            }
        }
        upload_abort(&u);
        cluster_settle(&c);
    }
    for (unsigned host = 1; host <= 3; host++) {
        struct chunk_list list = {0};
        check_ok(wait_call(&c.envs[host], chunk_manifest_list, &list));
        for (size_t i = 0; i < list.count; i++) {
            int rv = env_manifest_drop(&c.envs[host], &list.ids[i]);
            check(rv == 0 || rv == TSR_EBUSY);
        }
        free(list.ids);
    }
    check_ok(env_session_end(&c.envs[1], 5));
    env_collect(&c.envs[1]);
}

/* Gives data until host @away is down, then back and known to be. */
static void restart_in_mid_upload(struct upload *u, unsigned away, uint64_t until)
{
    sim_peers_down(c.peers, away, true);
    while (u->at < until) {
        check(upload_step(u, 1));
    }
    sim_peers_down(c.peers, away, false);
    virtual_sleep(&c.v, 2000);
}

static void a_host_that_comes_back_gets_chunks_again(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 40 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    restart_in_mid_upload(&u, 3, size / 4);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 2); /* the others are enough */
    check(stats(3).chunk_count >= 20);
    check(stats(3).chunk_count < stats(2).chunk_count);
}

static void hosts_that_restart_one_after_the_other_are_replicas_if_they_are_needed(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 60 * TEST_CHUNK;
    static const int all = 3;
    c.ctx[1].write_replicas = &all;
    upload_open(&u, &c, 1, 5, 1, size, three, 3, 2);
    restart_in_mid_upload(&u, 2, size / 4);
    restart_in_mid_upload(&u, 3, size / 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_int(u.result.sealed_count, 3);
    check_replica(2, &u.result.manifest, 1, size);
    check_replica(3, &u.result.manifest, 1, size);
}

static const uint64_t two_peers[] = {2, 3};

static void no_host_needs_to_have_all_chunks(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 60 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, two_peers, 2, 1);
    restart_in_mid_upload(&u, 2, size / 4);
    restart_in_mid_upload(&u, 3, size / 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_replica(2, &u.result.manifest, 1, size);
    check_replica(3, &u.result.manifest, 1, size);
}

static void an_upload_fails_early_if_a_part_of_it_stays_away(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 60 * TEST_CHUNK;
    upload_open(&u, &c, 1, 5, 1, size, two_peers, 2, 1);
    restart_in_mid_upload(&u, 2, size / 4);
    sim_peers_down(c.peers, 3, true);
    while (u.at < size / 2) {
        check(upload_step(&u, 1));
    }
    virtual_sleep(&c.v, 10000);
    check(!u.failed);
    virtual_sleep(&c.v, 10000);
    check_code(u.fail_status, TSR_EUNAVAILABLE);
    upload_abort(&u);
}

struct spread_end {
    bool done;
    int status;
};

static void spread_ended(void *arg, int status)
{
    *(struct spread_end *)arg = (struct spread_end){true, status};
}

static void one_more_host_is_sent_what_it_lacks(void **state)
{
    (void)state;
    struct upload u;
    uint64_t size = 40 * TEST_CHUNK + 5;
    upload_open(&u, &c, 1, 5, 1, size, three, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    uint8_t session[SESSION_ID_SIZE];
    memset(session, 5, sizeof session);
    struct spread_end end = {0};
    struct replica_spread *s;
    uint64_t sent_ms = 0, now_ms = loop_now_ms(&c.v.loop);
    check_ok(replica_spread_start(&c.ctx[1], session, &u.result, 3, spread_ended, &end, &s));
    check_int(replica_spread_sent_ms(s), 0);
    while (!end.done) {
        sent_ms = replica_spread_sent_ms(s);
        check(virtual_step(&c.v, UINT64_MAX));
    }
    check_ok(end.status);
    check_int(sent_ms, now_ms);
    check_replica(3, &u.result.manifest, 1, size);
    /* It can be given up at any moment. */
    for (unsigned steps = 0; steps < 200; steps += 3) {
        check_ok(replica_spread_start(&c.ctx[1], session, &u.result, 4, spread_ended, &end, &s));
        end.done = false;
        for (unsigned n = 0; n < steps && !end.done; n++) {
            virtual_ready_step(&c.v);
        }
        if (!end.done) {
            replica_spread_cancel(s);
        }
        cluster_settle(&c);
    }
}

static void a_host_without_the_data_can_have_it_sent_to_another_one(void **state)
{
    (void)state;
    struct upload u;
    uint8_t session[SESSION_ID_SIZE];
    struct spread_end end = {0};
    struct replica_spread *s;
    upload_open(&u, &c, 1, 5, 1, 4 * TEST_CHUNK, three, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    memset(session, 5, sizeof(session));
    check_ok(replica_spread_start(&c.ctx[4], session, &u.result, 3, spread_ended, &end, &s));
    virtual_until(&c.v, &end.done);
    check_ok(end.status);
    check_replica(3, &u.result.manifest, 1, 4 * TEST_CHUNK);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

TEST_MAIN(CASE(an_upload_is_sealed_on_all_hosts_with_the_right_digests),
          CASE(an_upload_of_every_odd_size_comes_back),
          CASE(digests_that_are_known_are_used_where_they_fit),
          CASE(a_whole_chunk_is_traded_and_not_copied), CASE(a_known_digest_is_not_computed_again),
          CASE(whole_chunks_wait_at_the_source_while_the_digests_are_behind),
          CASE(memory_stays_within_eight_buffers), CASE(uploads_that_share_few_buffers_all_end),
          CASE(zeros_are_neither_stored_nor_sent), CASE(a_host_that_dies_half_way_is_left_out),
          CASE(silent_uploads_keep_their_memory_only_while_nobody_wants_it),
          CASE(a_host_that_stops_answering_is_dropped_after_a_while),
          CASE(a_host_that_stops_answering_before_the_seal_is_dropped_after_a_while),
          CASE(a_seal_waits_for_a_host_that_it_needs),
          CASE(too_few_hosts_fail_the_upload_early_and_leave_nothing),
          CASE(a_full_disk_here_passes_chunks_on), CASE(no_room_anywhere_says_so),
          CASE(an_upload_waits_while_its_owner_wants_it),
          CASE(an_upload_waits_only_for_hosts_that_it_needs),
          CASE(an_upload_waits_for_write_replicas_hosts),
          CASE(beside_others_an_upload_uses_what_is_left),
          CASE(a_peer_that_lost_chunks_gets_them_again_at_the_seal),
          CASE(a_host_that_comes_back_gets_chunks_again), CASE(no_host_needs_to_have_all_chunks),
          CASE(an_upload_fails_early_if_a_part_of_it_stays_away),
          CASE(hosts_that_restart_one_after_the_other_are_replicas_if_they_are_needed),
          CASE(one_more_host_is_sent_what_it_lacks),
          CASE(a_host_without_the_data_can_have_it_sent_to_another_one),
          CASE(chunks_that_a_peer_has_are_not_sent_again),
          CASE(an_abort_at_any_moment_leaves_nothing))
