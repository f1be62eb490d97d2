/* Which hosts get a replica when a host was lost during an upload, with a transfer that is played.
 */
#include "world.h"

#include "image/upload/pipeline_private.h"

/* --- the transfer, played ------------------------------------------------------------------- */

struct replica_spread {
    replica_spread_cb cb;
    void *arg;
    uint64_t host, sent_ms, progress_ms;
};

static struct replica_spread now; /* host 0: none */
static unsigned begun, canceled;

int replica_spread_start(struct replica_ctx *ctx, const uint8_t session[SESSION_ID_SIZE],
                         const struct replica_result *sealed, uint64_t host, replica_spread_cb cb,
                         void *arg, struct replica_spread **out)
{
    (void)ctx;
    (void)session;
    (void)sealed;
    check_int(now.host, 0); /* one at a time */
    now = (struct replica_spread){.cb = cb, .arg = arg, .host = host};
    begun++;
    *out = &now;
    return 0;
}

void replica_spread_cancel(struct replica_spread *s)
{
    check(s->host != 0);
    s->host = 0;
    canceled++;
}

uint64_t replica_spread_sent_ms(const struct replica_spread *s)
{
    return s->sent_ms;
}

uint64_t replica_spread_progress_ms(const struct replica_spread *s)
{
    return s->progress_ms > s->sent_ms ? s->progress_ms : s->sent_ms;
}

static void spread_ends(int status)
{
    struct replica_spread was = now;
    check(was.host != 0);
    now.host = 0;
    was.cb(was.arg, status);
}

/* --- an upload that host 1 has sealed ------------------------------------------------------- */

struct sealed_upload {
    struct world w;
    struct pipeline p;
    unsigned more;
};

static void one_more(struct pipeline *p)
{
    ((struct sealed_upload *)p->o.arg)->more++;
}

static void upload_sealed(struct sealed_upload *u)
{
    memset(u, 0, sizeof(*u));
    now.host = 0;
    begun = canceled = 0;
    world_open(&u->w);
    u->p = (struct pipeline){.ctx = &u->w.ctx, .o.arg = u, .id = "i", .session = {1}};
    u->p.result.sealed = (struct replica_result){.size = 100, .sealed = {1}, .sealed_count = 1};
    u->p.hosts = (struct upload_hosts){.ids = {1}, .count = 1};
    more_replicas_begin(&u->p, one_more);
    while (u->p.more.probe != NULL) { /* no host answers the probe here (test_probe.c) */
        check(virtual_step(&u->w.c.v, UINT64_MAX));
    }
    check_int(u->more, 1);
    u->more = 0;
}

static void upload_close(struct sealed_upload *u)
{
    more_replicas_end(&u->p.more);
    check_int(now.host, 0);
    world_close(&u->w);
}

/* For how many seconds it still hopes for another replica, at most @max. */
static unsigned hopes(struct sealed_upload *u, unsigned max)
{
    unsigned seconds = 0;
    while (seconds < max && more_replicas_wanted(&u->p)) {
        virtual_sleep(&u->w.c.v, 1000);
        seconds++;
    }
    return seconds;
}

static void one_host_after_the_other_gets_the_data(void **state)
{
    (void)state;
    struct sealed_upload u;
    upload_sealed(&u);
    check(more_replicas_wanted(&u.p));
    uint64_t first = now.host;
    check(first > 1);
    check(more_replicas_wanted(&u.p)); /* asks again, and changes nothing */
    check_int(begun, 1);
    spread_ends(TSR_ECONNECT);
    check_int(now.host, 0); /* not at once */
    check_int(u.more, 0);
    virtual_sleep(&u.w.c.v, 1000);
    uint64_t second = now.host;
    check(second > 1 && second != first);
    spread_ends(0);
    check_int(u.more, 1);
    check_int(u.p.result.sealed.sealed_count, 2);
    check_int(u.p.result.sealed.sealed[1], second);
    check_int(u.p.hosts.count, 3); /* the session ends at the first one too */
    check_int(u.p.hosts.ids[1], first);
    check_int(u.p.hosts.ids[2], second);
    virtual_sleep(&u.w.c.v, 5000);
    check_int(begun, 2); /* perhaps these are enough */
    check(more_replicas_wanted(&u.p));
    check_int(begun, 2); /* that answer may be about fewer */
    check(more_replicas_wanted(&u.p));
    check_int(begun, 3);
    check(now.host > 1 && now.host != second);
    upload_close(&u);
    check_int(canceled, 1);
}

static void a_host_that_hangs_leaves_time_for_the_others(void **state)
{
    (void)state;
    struct sealed_upload u;
    upload_sealed(&u);
    check(more_replicas_wanted(&u.p));
    uint64_t first = now.host;
    check_int(hopes(&u, 9), 9);
    check_int(now.host, first);
    check_int(hopes(&u, 3), 3);
    check(now.host > 1 && now.host != first);
    check_int(canceled, 1);
    spread_ends(0);
    check_int(u.more, 1);
    upload_close(&u);
}

/* With host 4 alone, there is nobody to give the time to. */
static void the_only_other_host_may_take_its_time(void **state)
{
    (void)state;
    struct sealed_upload u;
    upload_sealed(&u);
    u.p.result.sealed =
        (struct replica_result){.size = 100, .sealed = {1, 2, 3}, .sealed_count = 3};
    check_int(hopes(&u, 100), 30);
    check_int(now.host, 4);
    check_int(canceled, 0);
    upload_close(&u);
}

static void a_slow_host_is_waited_for_while_data_arrives(void **state)
{
    (void)state;
    struct sealed_upload u;
    upload_sealed(&u);
    check(more_replicas_wanted(&u.p));
    uint64_t host = now.host;
    for (int i = 0; i < 5; i++) {
        now.sent_ms = loop_now_ms(&u.w.c.v.loop);
        check_int(hopes(&u, 50), 50);
        check_int(now.host, host);
    }
    check_int(hopes(&u, 100), 10); /* nothing has arrived for a minute */
    upload_close(&u);
}

/* Its first chunk crosses a thin link, or its seal syncs on a slow disk. */
static void a_host_that_makes_progress_has_no_deadline(void **state)
{
    (void)state;
    struct sealed_upload u;
    upload_sealed(&u);
    check(more_replicas_wanted(&u.p));
    uint64_t host = now.host;
    for (unsigned seconds = 0; seconds < 200; seconds += 2) {
        now.progress_ms = loop_now_ms(&u.w.c.v.loop);
        check_int(hopes(&u, 2), 2);
        check_int(now.host, host);
    }
    check(hopes(&u, 100) < 5);
    upload_close(&u);
}

static void it_gives_up_when_nobody_takes_the_data(void **state)
{
    (void)state;
    struct sealed_upload u;
    upload_sealed(&u);
    unsigned seconds = 0;
    for (; seconds < 100 && more_replicas_wanted(&u.p); seconds++) {
        if (now.host != 0) {
            spread_ends(TSR_EUNAVAILABLE);
        }
        virtual_sleep(&u.w.c.v, 1000);
    }
    check_int(seconds, 30);
    check(begun >= 25);
    check_int(u.p.result.sealed.sealed_count, 1);
    upload_close(&u);
}

TEST_MAIN(cmocka_unit_test(one_host_after_the_other_gets_the_data),
          cmocka_unit_test(a_host_that_hangs_leaves_time_for_the_others),
          cmocka_unit_test(a_host_that_makes_progress_has_no_deadline),
          cmocka_unit_test(the_only_other_host_may_take_its_time),
          cmocka_unit_test(a_slow_host_is_waited_for_while_data_arrives),
          cmocka_unit_test(it_gives_up_when_nobody_takes_the_data))
