/* One connection after the other in the server: how long it waits for whom, what it drops, and how
 * it ends. */
#include "wire.h"

#define GET "GET /x HTTP/1.1\r\nHost: x\r\n\r\n"

static void expect_in(const struct conn *c, const char *part)
{
    if (strstr(got(c), part) == NULL) {
        fail_msg("\"%s\" is not in:\n%s", part, got(c));
    }
}

static void expect_not_in(const struct conn *c, const char *part)
{
    if (strstr(got(c), part) != NULL) {
        fail_msg("\"%s\" is in:\n%s", part, got(c));
    }
}

static int told;

static void tell(struct http_req *req, int status, const char *data, size_t size)
{
    (void)req, (void)data, (void)size;
    told = status;
}

/* --- time limits ------------------------------------------------------------------------------ */

static void an_idle_connection_is_closed_after_75_seconds(void **state)
{
    (void)state;
    struct conn *c = client_open();
    wait_ms(74900);
    check(!c->closed);
    wait_ms(200);
    check(c->gone);
    check_str(got(c), "");
}

static void each_request_begins_the_idle_time_anew(void **state)
{
    (void)state;
    struct conn *c = client_open();
    for (unsigned i = 1; i <= 3; i++) {
        wait_ms(70000);
        client_says(c, GET);
        check_int(wire.requests, i);
        reply(200, "ok");
    }
    wait_ms(74900);
    check(!c->closed);
    wait_ms(200);
    check(c->gone);
}

static void a_head_that_takes_longer_than_30_seconds_is_answered_with_408(void **state)
{
    (void)state;
    struct conn *c = client_open();
    wait_ms(70000); /* the idle time does not count */
    client_says(c, "GET /");
    for (int i = 0; i < 29; i++) {
        client_says(c, "x");
        wait_ms(999);
        check_str(got(c), "");
    }
    wait_ms(1100);
    check(str_starts(got(c), "HTTP/1.1 408 Request Timeout\r\n"));
    expect_in(c, "\r\nConnection: close\r\n");
    check(c->ended);
    wait_ms(2100);
    check(c->gone);
}

static void the_next_head_has_30_seconds_of_its_own(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "GET /x");
    wait_ms(20000);
    client_says(c, " HTTP/1.1\r\nHost: x\r\n\r\nGET /y");
    reply(200, "ok");
    wait_ms(29000);
    expect_not_in(c, "408");
    wait_ms(1100);
    expect_in(c, "408");
}

static void nobody(struct http_req *req, int status, const char *data, size_t size)
{
    (void)req, (void)status, (void)data, (void)size;
}

static void a_body_may_pause_for_300_seconds(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n");
    http_body_stream(wire.req, nobody);
    for (int i = 0; i < 4; i++) {
        wait_ms(299000);
        check(!c->closed);
        client_says(c, "a");
    }
    wait_ms(301000);
    check(c->gone);
    check_int(wire.aborts, 1);
}

static void a_request_may_wait_as_long_as_its_handler_likes(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\n");
    wait_ms(10000000); /* nobody has asked for the body */
    http_body_stream(wire.req, nobody);
    http_body_pause(wire.req);
    wait_ms(10000000);
    http_body_resume(wire.req);
    client_says(c, "abc");
    wait_ms(10000000);
    check(!c->closed);
    reply(200, "ok");
    expect_in(c, "\r\n\r\nok");
}

static void a_client_that_takes_none_of_its_reply_for_300_seconds_is_let_go(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_takes(c, 0);
    client_says(c, GET);
    reply(200, "a body of some length");
    for (int i = 0; i < 4; i++) {
        wait_ms(299000);
        check(!c->closed);
        client_takes(c, 1);
    }
    wait_ms(440000);
    check(c->gone);
    check_int(c->got.size, 4);
}

static void the_time_of_a_reply_begins_with_the_reply(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_takes(c, 0);
    client_says(c, GET);
    wait_ms(290000);
    reply(200, "ok");
    wait_ms(290000);
    check(!c->closed);
    wait_ms(20000);
    check(c->gone);
}

/* --- the end of a connection ------------------------------------------------------------------ */

static void the_client_may_answer_the_end_for_two_seconds(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "GET /x HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    reply(200, "ok");
    check(c->ended && !c->closed);
    client_says(c, "what nobody reads");
    wait_ms(1900);
    check(!c->closed);
    wait_ms(200);
    check(c->gone);
    check_int(wire.requests, 1);

    c = client_open();
    client_says(c, "GET /x HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    reply(200, "ok");
    client_ends(c);
    check(c->gone); /* at once, as the client has read all */
}

static void a_client_that_stopped_sending_gets_all_its_replies(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, GET);
    client_ends(c);
    check(!c->closed);
    reply(200, "first");
    expect_in(c, "Connection: close");
    expect_in(c, "first");
    check(c->gone);
    check_int(wire.aborts, 0);
}

static void requests_that_come_together_are_served_in_turn(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, GET "PUT /y HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc" GET);
    check_int(wire.requests, 1);
    reply(200, "first");
    check_int(wire.requests, 2);
    told = 1;
    http_body_collect(wire.req, 3, tell);
    wait_ms(1);
    check_code(told, 0);
    check_int(wire.requests, 2);
    reply(200, "second");
    check_int(wire.requests, 3);
    reply(200, "third");
    check(strstr(strstr(strstr(got(c), "first"), "second"), "third") != NULL);
}

static void a_client_that_ends_within_its_head_is_let_go(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "GET /x HT");
    client_ends(c);
    check(c->gone);
    check_str(got(c), "");
}

static void a_client_that_ends_within_its_body_aborts_its_request(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nabc");
    http_body_collect(wire.req, 100, tell);
    told = 1;
    client_ends(c);
    check_code(told, TSR_EEOF);
    check_int(wire.aborts, 1);
    check(c->gone);
    check_int(http_server_requests(wire.server), 0);
}

/* --- bodies ----------------------------------------------------------------------------------- */

static char piece[1 << 20];

static void send_mib(struct conn *c, int count)
{
    for (int i = 0; i < count; i++) {
        client_sends(c, piece, sizeof(piece));
    }
}

static void the_rest_of_a_refused_body_is_dropped_up_to_64_mib(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 67108864\r\n\r\n");
    reply(403, "no");
    expect_not_in(c, "Connection: close");
    send_mib(c, 64);
    client_says(c, GET);
    check_int(wire.requests, 2);
    reply(200, "ok");
    expect_in(c, "\r\n\r\nok");

    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 67108865\r\n\r\n");
    client_forgets(c);
    reply(403, "no");
    expect_in(c, "Connection: close");
}

static void each_refused_body_is_dropped_by_itself(void **state)
{
    (void)state;
    struct conn *c = client_open();
    for (int i = 0; i < 2; i++) {
        client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
        reply(403, "no");
        client_says(c, "2800000\r\n");
        send_mib(c, 40);
        client_says(c, "\r\n0\r\n\r\n");
    }
    client_says(c, GET);
    check_int(wire.requests, 3);
    reply(200, "ok");
}

/* What has come already need not be dropped. */
static void a_body_may_be_refused_near_its_end(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 68157440\r\n\r\n");
    http_body_stream(wire.req, nobody);
    send_mib(c, 1);
    reply(403, "no");
    expect_not_in(c, "Connection: close");
}

static void a_refused_body_of_unknown_length_is_dropped_up_to_64_mib(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
    reply(403, "no");
    client_says(c, "4000000\r\n");
    send_mib(c, 64);
    check(!c->ended);
    client_says(c, "\r\n100000\r\n");
    send_mib(c, 1);
    check(c->ended);
    wait_ms(1900);
    check(!c->closed);
    wait_ms(200);
    check(c->gone);
    check_int(wire.aborts, 0);
}

static void the_rest_of_a_refused_body_has_five_seconds(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n");
    reply(403, "no");
    for (int i = 0; i < 49; i++) {
        client_says(c, "a");
        wait_ms(99);
    }
    check(!c->ended);
    wait_ms(200);
    check(c->ended);
    wait_ms(2100);
    check(c->gone);
}

static void a_body_that_is_heard_out_may_take_longer(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n");
    http_body_hear_out(wire.req);
    reply(403, "no");
    for (int i = 0; i < 9; i++) {
        wait_ms(4900);
        client_says(c, "a");
    }
    check(!c->ended);
    wait_ms(5100);
    check(c->ended);
}

static void a_paused_body_is_not_read(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n");
    http_body_stream(wire.req, tell);
    http_body_pause(wire.req);
    client_says(c, "01234");
    client_says(c, "56789");
    check(!c->reading);
    check_int(c->input.size, 10); /* the client has to wait, not the server's memory */
    told = 1;
    wait_ms(1000);
    check_int(told, 1);
    http_body_resume(wire.req);
    wait_ms(1);
    check_int(told, 0);
    check_int(c->input.size, 0);
    reply(200, "ok");
}

static void a_client_that_waits_is_invited_once(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c,
                "PUT /x HTTP/1.1\r\nHost: x\r\nExpect: 100-Continue\r\nContent-Length: 3\r\n\r\n");
    wait_ms(1000);
    check_str(got(c), "");
    http_body_collect(wire.req, 3, tell);
    wait_ms(1);
    check_str(got(c), "HTTP/1.1 100 Continue\r\n\r\n");
    client_says(c, "abc");
    check_code(told, 0);
    client_forgets(c);
    reply(200, "ok");
    check(str_starts(got(c), "HTTP/1.1 200 OK\r\n"));
    expect_not_in(c, "Connection: close");
}

static void an_invited_body_may_still_be_refused(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c,
                "PUT /x HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n");
    http_body_stream(wire.req, nobody);
    client_says(c, "a");
    reply(403, "no");
    expect_not_in(c, "Connection: close");
    client_says(c, "bc" GET);
    check_int(wire.requests, 2);
    reply(200, "ok");
}

static void a_client_that_does_not_wait_is_not_invited(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
                   "Content-Length: 3\r\n\r\na");
    http_body_collect(wire.req, 3, tell);
    wait_ms(1);
    check_str(got(c), "");
    client_says(c, "bc");
    reply(200, "ok");

    /* HTTP/1.0 does not know it (RFC 9110 section 10.1.1) */
    c = client_open();
    client_says(c, "PUT /x HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n");
    http_body_collect(wire.req, 3, tell);
    wait_ms(1);
    check_str(got(c), "");
    client_says(c, "abc");
    reply(200, "ok");
}

static void a_body_that_was_not_invited_ends_the_connection(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
                   "Content-Length: 3\r\n\r\n");
    reply(403, "no");
    expect_in(c, "Connection: close");
    client_says(c, "abc" GET); /* nobody can tell whether this is the body */
    check_int(wire.requests, 1);
    check(c->ended);
}

static void what_follows_a_bad_chunk_is_no_request(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n" GET);
    told = 1;
    http_body_stream(wire.req, tell);
    wait_ms(1);
    check_code(told, TSR_EPROTO);
    reply(400, "bad chunk");
    expect_in(c, "Connection: close");
    client_says(c, GET);
    check_int(wire.requests, 1);
    wait_ms(10000);
    check(c->gone);
}

static void what_follows_a_bad_chunk_is_not_read_for_ever(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /x HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n");
    http_body_stream(wire.req, nobody);
    send_mib(c, 66);
    check(!c->reading);
    reply(400, "bad chunk");
}

/* --- the server ------------------------------------------------------------------------------- */

static void listeners_differ_in_what_they_take(void **state)
{
    (void)state;
    struct tls *first = (struct tls *)(uintptr_t)1, *second = (struct tls *)(uintptr_t)2;
    struct err err = {0};
    check_ok(http_server_listen(wire.server, "192.0.2.1:443", first, NULL, &err));
    check_ok(http_server_listen(wire.server, "unix:/run/x", NULL, NULL, &err));
    http_server_set_tls(wire.server, second);
    const struct listener *plain = &wire.listeners[0], *secure = plain + 1, *local = plain + 2;
    check(plain->tls == NULL && secure->tls == second && local->tls == NULL);
    check(plain->places != NULL && plain->places == secure->places);
    check(local->places == NULL); /* the operator always gets in */
    check_int(plain->places->max, 12000);
    check(str_starts(secure->plain_answer, "HTTP/1.1 400 Bad Request\r\n"));
}

static void an_address_that_cannot_be_had_is_told(void **state)
{
    (void)state;
    struct err err = {0};
    wire.listen_status = TSR_EEXIST;
    check_code(http_server_listen(wire.server, "192.0.2.1:1", NULL, NULL, &err), TSR_EEXIST);
}

static void a_closing_server_lets_requests_end(void **state)
{
    (void)state;
    struct conn *idle = client_open(), *busy = client_open(), *half = client_open();
    client_says(busy, GET);
    client_says(half, "GET /x HT");
    check_int(http_server_connections(wire.server), 3);
    check_int(http_server_requests(wire.server), 1);
    http_server_close(wire.server, 5000, server_closed, &wire);
    http_server_close(wire.server, 0, server_closed, NULL); /* changes nothing */
    wait_ms(1);
    check(idle->gone && !busy->closed && !half->closed);
    check(!wire.listeners[0].open);
    struct conn *late = client_open();
    check(late->gone);
    check_int(http_server_connections(wire.server), 2);
    reply(200, "ok");
    expect_in(busy, "Connection: close");
    client_ends(busy);
    check(busy->gone && !wire.closed);
    wait_ms(4900);
    check(!half->closed);
    wait_ms(100);
    check(half->gone && wire.closed);
}

static void a_server_without_connections_closes_at_once(void **state)
{
    (void)state;
    http_server_close(wire.server, 5000, server_closed, &wire);
    wait_ms(1);
    check(wire.closed);
    wait_ms(6000);
}

/* --- the memory of collected bodies ----------------------------------------------------------- */

enum { PART = 1000, BUDGET = 4 * 1024 };

static void answer_with_status(struct http_req *req, int status, const char *data, size_t size)
{
    (void)data, (void)size;
    if (status != TSR_EEOF) {
        http_reply(req, status == 0 ? 200 : status == TSR_EUNAVAILABLE ? 503 : 400, NULL, "", 0);
    }
}

/* Sends so many @parts of a body, which then lacks only one byte. */
static struct conn *stalling_client(unsigned parts)
{
    static const char part[PART];
    char head[100];
    struct conn *c = client_open();
    (void)snprintf(head, sizeof(head), "POST /x HTTP/1.1\r\nHost: x\r\nContent-Length: %u\r\n\r\n",
                   parts * PART + 1);
    client_says(c, head);
    http_body_collect(wire.req, SIZE_MAX, answer_with_status);
    for (unsigned i = 0; i < parts; i++) {
        client_sends(c, part, sizeof(part));
    }
    wait_ms(1);
    return c;
}

static void expect_served(struct conn *c)
{
    client_says(c, "x");
    wait_ms(1);
    expect_in(c, "HTTP/1.1 200 ");
}

static int open_with_small_budget(void **state)
{
    (void)state;
    server_open(&(struct http_options){.collected_max = BUDGET});
    return 0;
}

static void the_oldest_unfinished_body_makes_room_for_a_new_one(void **state)
{
    (void)state;
    struct conn *oldest = stalling_client(2), *second = stalling_client(2);
    check_str(got(oldest), "");
    expect_served(stalling_client(1));
    expect_in(oldest, "HTTP/1.1 503 ");
    expect_served(second);
}

static void bodies_that_have_ended_leave_the_budget(void **state)
{
    (void)state;
    struct conn *patient = stalling_client(2);
    expect_served(stalling_client(2));
    client_ends(stalling_client(2));
    wait_ms(1);
    expect_served(stalling_client(2));
    expect_served(patient);
}

static void a_body_that_is_alone_may_exceed_the_budget(void **state)
{
    (void)state;
    expect_served(stalling_client(2 * BUDGET / PART));
}

#define budget_test(f) cmocka_unit_test_setup_teardown(f, open_with_small_budget, wire_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        wire_test(an_idle_connection_is_closed_after_75_seconds),
        wire_test(each_request_begins_the_idle_time_anew),
        wire_test(a_head_that_takes_longer_than_30_seconds_is_answered_with_408),
        wire_test(the_next_head_has_30_seconds_of_its_own),
        wire_test(a_body_may_pause_for_300_seconds),
        wire_test(a_request_may_wait_as_long_as_its_handler_likes),
        wire_test(a_client_that_takes_none_of_its_reply_for_300_seconds_is_let_go),
        wire_test(the_time_of_a_reply_begins_with_the_reply),
        wire_test(the_client_may_answer_the_end_for_two_seconds),
        wire_test(a_client_that_stopped_sending_gets_all_its_replies),
        wire_test(requests_that_come_together_are_served_in_turn),
        wire_test(a_client_that_ends_within_its_head_is_let_go),
        wire_test(a_client_that_ends_within_its_body_aborts_its_request),
        wire_test(the_rest_of_a_refused_body_is_dropped_up_to_64_mib),
        wire_test(each_refused_body_is_dropped_by_itself),
        wire_test(a_body_may_be_refused_near_its_end),
        wire_test(a_refused_body_of_unknown_length_is_dropped_up_to_64_mib),
        wire_test(the_rest_of_a_refused_body_has_five_seconds),
        wire_test(a_body_that_is_heard_out_may_take_longer),
        wire_test(a_paused_body_is_not_read),
        budget_test(the_oldest_unfinished_body_makes_room_for_a_new_one),
        budget_test(bodies_that_have_ended_leave_the_budget),
        budget_test(a_body_that_is_alone_may_exceed_the_budget),
        wire_test(a_client_that_waits_is_invited_once),
        wire_test(an_invited_body_may_still_be_refused),
        wire_test(a_client_that_does_not_wait_is_not_invited),
        wire_test(a_body_that_was_not_invited_ends_the_connection),
        wire_test(what_follows_a_bad_chunk_is_no_request),
        wire_test(what_follows_a_bad_chunk_is_not_read_for_ever),
        wire_test(listeners_differ_in_what_they_take),
        wire_test(an_address_that_cannot_be_had_is_told),
        wire_test(a_closing_server_lets_requests_end),
        wire_test(a_server_without_connections_closes_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
