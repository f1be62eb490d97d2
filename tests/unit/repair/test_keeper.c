/* Host 3 has a replica too many. It drops it when two hosts that stay, or the only one, have read
 * everything. */
#include "damage.h"
#include "replica/wire.h"
#include "tessera/base/buf.h"
#include "tessera/repair.h"

static const uint64_t both[] = {1, 3}, all[] = {1, 2, 3};
static struct chunk_id id;

/* What host 3 asks. Without `played` the real service answers. */
static struct {
    peer_handler_fn real;
    void *arg;
    unsigned calls, host;
    uint32_t next[64];
    uint64_t at_ms[64];
    unsigned (*played)(struct peer_request *req, uint32_t next, struct buf *out); /* a code */
    bool holds;
    struct peer_request *held;
} spy;

static void spy_serve(void *arg, struct peer_request *req)
{
    struct reader r = reader_of(req->head.data, req->head.size);
    struct buf out;
    (void)arg;
    check_int(req->head.size, WIRE_CHECK);
    check_mem(read_bytes(&r, 32), id.bytes, 32);
    uint32_t next = read_u32(&r);
    if (spy.calls < array_len(spy.next)) {
        spy.next[spy.calls] = next;
        spy.at_ms[spy.calls] = loop_now_ms(&w.c.v.loop);
    }
    spy.calls++;
    if (spy.holds) {
        spy.held = req;
    } else if (spy.played != NULL) {
        buf_init(&out);
        int code = -(int)spy.played(req, next, &out);
        peer_reply(req, code, (struct peer_bytes){out.data, out.size}, (struct peer_bytes){0});
        buf_free(&out);
    } else {
        spy.real(spy.arg, req);
    }
}

static void spies_on(unsigned host)
{
    memset(&spy, 0, sizeof(spy));
    spy.host = host;
    spy.real = w.c.services[host].handlers[PEER_CHECK].fn;
    spy.arg = w.c.services[host].handlers[PEER_CHECK].arg;
    w.c.services[host].handlers[PEER_CHECK].fn = spy_serve;
}

static void answers(struct buf *out, uint32_t next, uint64_t bytes)
{
    static const uint8_t whole[32];
    check_ok(buf_put_u32(out, CHUNKS));
    check_ok(buf_put_u32(out, next));
    check_ok(buf_put_u64(out, bytes));
    check_ok(buf_append(out, whole, sizeof(whole)));
}

static bool is_dropped(unsigned host)
{
    return env_manifest_has(&w.c.envs[host], &id) == TSR_ENOENT;
}

static void what_is_bad_on_the_last_host_is_repaired_before_the_drop(void **state)
{
    (void)state;
    for (unsigned kind = 0; kind < 4; kind++) {
        char path[128], hex[65];
        id = stored(1, both, 2, "[1]");
        path_of_chunk(kind == 0 ? 0 : CHUNKS - 1, path);
        if (kind < 2) {
            check(sim_fs_flip(w.c.envs[1].fs, path, 7, 1));
        } else if (kind == 2) {
            check_ok(fs_unlink(w.c.envs[1].fs, path));
        } else {
            hex_encode(id.bytes, 32, hex);
            snprintf(path, sizeof(path), "/images/manifests/%.2s/%s", hex, hex);
            check(sim_fs_flip(w.c.envs[1].fs, path, 40, 1));
        }
        starts(1);
        starts(3);
        virtual_sleep(&w.c.v, 20 * MINUTE);
        check(is_dropped(3));
        check(!is_present(1, 3));
        check(is_whole(1, &id, 1));
        teardown(NULL);
        setup(NULL);
    }
}

static void a_replica_stays_until_the_last_host_has_repaired_its_own(void **state)
{
    (void)state;
    id = stored(1, both, 2, "[1]");
    damages(1, 5);
    starts(3); /* nobody repairs host 1 */
    virtual_sleep(&w.c.v, 30 * MINUTE);
    check(is_present(1, 3) && is_whole(3, &id, 1));
    starts(1);
    virtual_sleep(&w.c.v, MINUTE);
    check(is_dropped(3));
    check(is_whole(1, &id, 1));
}

/* However many are bad, it takes no longer than for one. */
static void many_bad_chunks_are_repaired_together(void **state)
{
    (void)state;
    id = stored(1, both, 2, "[1]");
    for (unsigned n = 0; n < CHUNKS; n++) {
        if (n % 4 != 3) { /* those are zeros */
            damages(1, n);
        }
    }
    starts(1);
    starts(3);
    virtual_sleep(&w.c.v, 12000);
    check(is_dropped(3));
    check(is_whole(1, &id, 1));
}

/* Each of the two lacks something. What both lack is lost in any case. */
static void a_replica_goes_that_cannot_help(void **state)
{
    (void)state;
    id = stored(1, both, 2, "[1]");
    damages(1, 2);
    damages(3, 2);
    damages(1, 5);
    damages(3, 6);
    starts(1);
    starts(3);
    virtual_sleep(&w.c.v, 20 * MINUTE);
    check(is_dropped(3));
    for (unsigned n = 0; n < CHUNKS; n++) {
        check_code(reads_chunk(1, n), n % 4 == 3 || n == 2 ? TSR_ENOENT : 0);
    }
}

static void two_that_stay_both_read_and_a_third_need_not(void **state)
{
    static const uint64_t four[] = {1, 2, 3, 4};
    unsigned readers = 0;
    (void)state;
    for (unsigned host = 1; host <= 4; host += host == 2 ? 2 : 1) {
        id = stored(1, four, 4, "[1,2,4]");
        spies_on(host);
        starts(3);
        virtual_sleep(&w.c.v, MINUTE);
        check(is_dropped(3));
        readers += spy.calls > 0;
        teardown(NULL);
        setup(NULL);
    }
    check_int(readers, 2);
}

static void a_slow_keeper_does_not_delay_the_other(void **state)
{
    (void)state;
    for (unsigned slow = 1; slow <= 2; slow++) {
        id = stored(1, all, 3, "[1,2]");
        spies_on(slow);
        spy.holds = true;
        damages(3 - slow, 5);
        starts(3 - slow);
        starts(3);
        virtual_sleep(&w.c.v, 20 * 1000);
        check_int(spy.calls, 1);
        check(is_whole(3 - slow, &id, 1)); /* only its reading can have found the damage */
        check(!is_dropped(3));
        stops(3);
        peer_reply(spy.held, 0, (struct peer_bytes){0}, (struct peer_bytes){0});
        teardown(NULL);
        setup(NULL);
    }
}

/* Host 3 has the last good copy. Whether or not the others know of their damage, and whichever of
 * them is repaired first, it stays until both are whole. */
static void the_last_good_copy_stays_until_both_others_are_whole(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 4; n++) {
        unsigned first = 1 + n % 2, second = 3 - first;
        id = stored(1, all, 3, "[1,2]");
        for (unsigned host = 1; host <= 2; host++) {
            damages(host, 5);
            if (n >= 2) {
                check_code(reads_chunk(host, 5), TSR_ECORRUPT);
            }
        }
        starts(3);
        virtual_sleep(&w.c.v, 30 * MINUTE);
        check(is_whole(3, &id, 1));
        starts(first);
        virtual_sleep(&w.c.v, 30 * MINUTE);
        check(is_present(1, 3) && is_whole(3, &id, 1));
        starts(second);
        virtual_sleep(&w.c.v, MINUTE);
        check(is_dropped(3) && is_whole(1, &id, 1) && is_whole(2, &id, 1));
        teardown(NULL);
        setup(NULL);
    }
}

static void a_host_that_is_silent_but_recorded_as_up_is_no_evidence(void **state)
{
    (void)state;
    id = stored(1, all, 3, "[1,2]");
    spies_on(2);
    spy.holds = true;
    starts(3);
    virtual_sleep(&w.c.v, 50 * 1000);
    check(spy.calls == 1 && !is_dropped(3));
    spy.holds = false;
    virtual_sleep(&w.c.v, 12 * 1000); /* its answer comes too late */
    struct buf out;
    buf_init(&out);
    answers(&out, CHUNKS, 0);
    damages(2, 5);
    peer_reply(spy.held, 0, (struct peer_bytes){out.data, out.size}, (struct peer_bytes){0});
    buf_free(&out);
    virtual_sleep(&w.c.v, 10 * MINUTE);
    check(is_present(1, 3) && is_whole(3, &id, 1));
}

static void a_drop_that_a_download_delayed_needs_another_reading(void **state)
{
    (void)state;
    id = stored(1, all, 3, "[1,2]");
    chunk_manifest_hold(w.c.envs[3].chunks, &id);
    spies_on(1);
    starts(3);
    virtual_sleep(&w.c.v, 30 * MINUTE);
    check_int(spy.calls, 1); /* it does not read again and again meanwhile */
    damages(1, 5);
    damages(2, 5);
    chunk_manifest_release(w.c.envs[3].chunks, &id);
    virtual_sleep(&w.c.v, 10 * MINUTE);
    check(is_present(1, 3) && is_whole(3, &id, 1));
}

static void a_replica_that_no_image_has_goes_at_once(void **state)
{
    (void)state;
    id = stored(1, both, 2, "[1]");
    check_ok(enters("{'op':'image.delete','id':'%s'}", image_id(1)));
    spies_on(1);
    starts(3);
    virtual_sleep(&w.c.v, MINUTE);
    check(is_dropped(3));
    check_int(spy.calls, 0);
}

static void a_host_of_the_first_release_is_no_evidence(void **state)
{
    (void)state;
    id = stored(1, both, 2, "[1]");
    spies_on(1);
    w.c.services[1].handlers[PEER_CHECK].fn = NULL;
    starts(3);
    virtual_sleep(&w.c.v, 10 * MINUTE);
    check(is_present(1, 3) && is_whole(3, &id, 1));
    w.c.services[1].handlers[PEER_CHECK].fn = spy.real; /* it is upgraded */
    virtual_sleep(&w.c.v, MINUTE);
    check(is_dropped(3));
}

/* The drain waits until the record says that the replica is gone. */
static void a_drained_host_keeps_only_its_pin(void **state)
{
    struct chunk_pin pin = {.asked_us = 1};
    (void)state;
    id = stored(1, both, 2, "[1]");
    struct chunk_pin_change req = {0};
    pin.manifest = id;
    snprintf(pin.name, sizeof(pin.name), "%s", image_id(1));
    req.pins = &pin;
    req.pin_count = 1;
    check_ok(wait_call(&w.c.envs[3], chunk_pin_add, &req));
    damages(1, 5);
    starts(1);
    starts(3);
    virtual_sleep(&w.c.v, 2 * MINUTE);
    check(is_present(1, 3) && is_whole(3, &id, 1));
    check_ok(enters("{'op':'host.update','id':3,'set':{'drain':true}}"));
    virtual_sleep(&w.c.v, 2 * MINUTE);
    check(!is_present(1, 3) && is_whole(3, &id, 1));
    check_code(reads_chunk(1, 5), 0);
}

/* --- slices --------------------------------------------------------------------------------- */

static unsigned reads_three(struct peer_request *req, uint32_t next, struct buf *out)
{
    (void)req;
    answers(out, next + 3 < CHUNKS ? next + 3 : CHUNKS, 3000);
    return 0;
}

static void it_reads_in_slices_at_the_pace_of_repairs(void **state)
{
    (void)state;
    for (unsigned limited = 0; limited < 2; limited++) {
        id = stored(1, both, 2, "[1]");
        spies_on(1);
        spy.played = reads_three;
        starts(3);
        replicator_set_rate(w.replicators[3], limited * 1000);
        virtual_sleep(&w.c.v, MINUTE);
        check(is_dropped(3));
        check_int(spy.calls, 4);
        for (unsigned n = 0; n < 4; n++) {
            check_int(spy.next[n], 3 * n);
        }
        uint64_t took_ms = spy.at_ms[3] - spy.at_ms[0];
        check(limited == 0 ? took_ms < 100 : took_ms >= 9000 && took_ms < 9100);
        teardown(NULL);
        setup(NULL);
    }
}

static void the_rate_holds_from_image_to_image_until_it_is_lifted(void **state)
{
    (void)state;
    struct chunk_id ids[5];
    for (unsigned n = 0; n < array_len(ids); n++) {
        ids[n] = stored(n + 1, all, 3, "[1,2]");
    }
    starts(3);
    for (unsigned lifted = 0; lifted < 2; lifted++) {
        replicator_set_rate(w.replicators[3], !lifted);
        virtual_sleep(&w.c.v, MINUTE);
        unsigned dropped = 0;
        for (unsigned n = 0; n < array_len(ids); n++) {
            id = ids[n];
            dropped += is_dropped(3);
        }
        check_int(dropped, lifted ? array_len(ids) : 1);
    }
}

static void readings_yield_to_downloads(void **state)
{
    (void)state;
    unsigned delayed = 0;
    for (unsigned phase_ms = 0; phase_ms < 2500; phase_ms += 500) {
        id = stored(1, both, 2, "[1]");
        spies_on(1);
        virtual_sleep(&w.c.v, phase_ms);
        starts(3);
        replicator_set_yielding(w.replicators[3], true, 1);
        while (spy.calls == 0) {
            virtual_sleep(&w.c.v, 10);
        }
        int64_t asked_ms = loop_wall_us(&w.c.v.loop) / 1000 % 2500;
        check(asked_ms < 650);
        delayed += asked_ms < 50;
        virtual_sleep(&w.c.v, MINUTE);
        check(is_dropped(3));
        teardown(NULL);
        setup(NULL);
    }
    check(delayed >= 3 && delayed < 5);
}

static unsigned stands_still(struct peer_request *req, uint32_t next, struct buf *out)
{
    (void)req;
    answers(out, next, 0);
    return 0;
}

static unsigned is_short(struct peer_request *req, uint32_t next, struct buf *out)
{
    (void)req;
    (void)next;
    check_ok(buf_put_u32(out, CHUNKS));
    return 0;
}

static unsigned fails(struct peer_request *req, uint32_t next, struct buf *out)
{
    (void)req;
    (void)next;
    (void)out;
    return -TSR_EIO;
}

/* It is asked again, but not without a pause, and nothing is dropped. */
static void an_answer_that_says_nothing_is_asked_for_again(void **state)
{
    static unsigned (*const kinds[])(struct peer_request *, uint32_t,
                                     struct buf *) = {stands_still, is_short, fails};
    (void)state;
    for (size_t k = 0; k < array_len(kinds); k++) {
        id = stored(1, both, 2, "[1]");
        spies_on(1);
        spy.played = kinds[k];
        starts(3);
        virtual_sleep(&w.c.v, 2 * MINUTE);
        check(spy.calls > 10 && spy.calls <= 25);
        check(is_present(1, 3) && is_whole(3, &id, 1));
        spy.played = NULL;
        virtual_sleep(&w.c.v, MINUTE);
        check(is_dropped(3));
        teardown(NULL);
        setup(NULL);
    }
}

/* --- changes meanwhile ---------------------------------------------------------------------- */

static void places(const char *placement)
{
    check_ok(enters("{'op':'image.place','id':'%s','placement':%s}", image_id(1), placement));
    virtual_sleep(&w.c.v, 1000);
}

static void what_was_read_before_it_was_wanted_again_does_not_count(void **state)
{
    (void)state;
    id = stored(1, both, 2, "[1]");
    spies_on(1);
    spy.holds = true;
    starts(3);
    virtual_sleep(&w.c.v, 1000);
    check_int(spy.calls, 1);
    places("[1,3]");
    places("[1]");
    struct buf out;
    buf_init(&out);
    answers(&out, CHUNKS, 0); /* to the first question */
    spy.holds = false;
    peer_reply(spy.held, 0, (struct peer_bytes){out.data, out.size}, (struct peer_bytes){0});
    buf_free(&out);
    virtual_sleep(&w.c.v, MINUTE);
    check_int(spy.calls, 2);
    check_int(spy.next[1], 0);
    check(is_dropped(3));
}

static void another_host_that_keeps_it_begins_anew(void **state)
{
    (void)state;
    id = stored(1, all, 3, "[1]");
    spies_on(1);
    spy.played = stands_still;
    starts(3);
    virtual_sleep(&w.c.v, 1000);
    check(spy.calls > 0);
    spies_on(2);
    places("[2]");
    virtual_sleep(&w.c.v, MINUTE);
    check_int(spy.calls, 1);
    check_int(spy.next[0], 0);
    check(is_dropped(3));
}

static void it_ends_in_the_middle_of_a_question(void **state)
{
    (void)state;
    id = stored(1, both, 2, "[1]");
    spies_on(1);
    spy.holds = true;
    starts(3);
    virtual_sleep(&w.c.v, 1000);
    check_int(spy.calls, 1);
    stops(3);
    peer_reply(spy.held, 0, (struct peer_bytes){0}, (struct peer_bytes){0});
    check(is_whole(3, &id, 1));
}

/* --- the service ---------------------------------------------------------------------------- */

struct question {
    struct peer_call call;
    bool done;
    int status;
    uint32_t count, next;
    uint64_t bytes;
    struct chunk_id hurt;
};

static void question_cb(struct peer_call *call, int status, struct peer_bytes head,
                        struct peer_bytes body)
{
    struct question *q = call->arg;
    struct reader r = reader_of(head.data, head.size);
    (void)body;
    q->done = true;
    q->status = status;
    if (status == 0) {
        check_int(head.size, WIRE_CHECKED);
        q->count = read_u32(&r);
        q->next = read_u32(&r);
        q->bytes = read_u64(&r);
        memcpy(q->hurt.bytes, read_bytes(&r, 32), 32);
    }
}

static struct question asks(const struct chunk_id *manifest, uint32_t next, size_t size)
{
    uint8_t head[WIRE_CHECK + 1] = {0};
    struct question q = {.status = 1};
    memcpy(head, manifest->bytes, 32);
    memcpy(head + 32, &next, 4); /* little-endian, as all machines of these tests */
    q.call = (struct peer_call){
        .host_id = 1, .type = PEER_CHECK, .head = {head, size}, .cb = question_cb, .arg = &q};
    peer_call_start(w.c.ctx[3].peers, &q.call);
    virtual_until(&w.c.v, &q.done);
    return q;
}

static void a_host_tells_what_it_read(void **state)
{
    struct chunk_id other = content_id(9);
    (void)state;
    id = stored(1, both, 2, "[1]");
    struct question q = asks(&id, 0, WIRE_CHECK);
    check_ok(q.status);
    check(q.count == CHUNKS && q.next == CHUNKS && chunk_id_is_zero(&q.hurt));
    check_int(q.bytes, IMAGE_SIZE - 2 * TEST_CHUNK); /* two are zeros */
    q = asks(&id, UINT32_MAX, WIRE_CHECK);
    check(q.status == 0 && q.next == CHUNKS && q.bytes == 0);
    damages(1, 5);
    damages(1, 6);
    q = asks(&id, 1, WIRE_CHECK);
    check(q.status == 0 && q.next == 5 && !chunk_id_is_zero(&q.hurt));
    q = asks(&id, 6, WIRE_CHECK);
    check(q.status == 0 && q.next == 6 && !chunk_id_is_zero(&q.hurt));
    check_ok(asks(&id, 7, WIRE_CHECK).status);
    check_code(asks(&other, 0, WIRE_CHECK).status, TSR_ENOENT);
    check_code(asks(&id, 0, WIRE_CHECK - 1).status, TSR_EPROTO);
    check_code(asks(&id, 0, WIRE_CHECK + 1).status, TSR_EPROTO);
}

TEST_MAIN(with(what_is_bad_on_the_last_host_is_repaired_before_the_drop),
          with(many_bad_chunks_are_repaired_together),
          with(a_replica_stays_until_the_last_host_has_repaired_its_own),
          with(a_replica_goes_that_cannot_help), with(two_that_stay_both_read_and_a_third_need_not),
          with(a_slow_keeper_does_not_delay_the_other),
          with(the_last_good_copy_stays_until_both_others_are_whole),
          with(a_host_that_is_silent_but_recorded_as_up_is_no_evidence),
          with(a_drop_that_a_download_delayed_needs_another_reading),
          with(a_replica_that_no_image_has_goes_at_once),
          with(a_host_of_the_first_release_is_no_evidence), with(a_drained_host_keeps_only_its_pin),
          with(it_reads_in_slices_at_the_pace_of_repairs), with(readings_yield_to_downloads),
          with(the_rate_holds_from_image_to_image_until_it_is_lifted),
          with(an_answer_that_says_nothing_is_asked_for_again),
          with(what_was_read_before_it_was_wanted_again_does_not_count),
          with(another_host_that_keeps_it_begins_anew), with(it_ends_in_the_middle_of_a_question),
          with(a_host_tells_what_it_read))
