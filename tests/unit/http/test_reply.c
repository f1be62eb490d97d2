/* Replies as the handler makes them: heads, writes one after the other, and what it learns of
 * them. */
#include "wire.h"

#define GET "GET /x HTTP/1.1\r\nHost: x\r\n\r\n"

static int status_of_write;
static unsigned writes;

static void written(struct http_req *req, int status)
{
    check(req == wire.req);
    status_of_write = status;
    writes++;
}

static const char *body_of(const struct conn *c)
{
    const char *end = strstr(got(c), "\r\n\r\n");
    check(end != NULL);
    return end + 4;
}

static struct conn *client_asks(const char *text)
{
    struct conn *c = client_open();
    writes = 0;
    client_says(c, text);
    check_int(wire.requests, 1);
    return c;
}

static void a_reply_has_this_head(void **state)
{
    (void)state;
    struct conn *c =
        client_asks("GET /x HTTP/1.1\r\nHost: x\r\nX-OpenStack-Request-ID: r1\r\n\r\n");
    http_set_header(wire.req, "X-A", "b\r\nc\n");
    http_set_header(wire.req, "X-D", "");
    reply(200, "ok");
    check_str(got(c), "HTTP/1.1 200 OK\r\nDate: Thu, 01 Jan 2026 00:00:01 GMT\r\n"
                      "Content-Type: text/plain\r\nContent-Length: 2\r\n"
                      "x-openstack-request-id: r1\r\nCache-Control: no-store\r\n"
                      "X-A: bc\r\nX-D: \r\n\r\nok");
    check(http_server_requests(wire.server) == 0);
}

static void only_a_handler_allows_caching(void **state)
{
    (void)state;
    struct conn *c = client_asks(GET);
    http_set_header(wire.req, "cache-control", "max-age=60");
    reply(200, "ok");
    check(strstr(got(c), "max-age=60") != NULL && strstr(got(c), "no-store") == NULL);
    client_forgets(c);
    client_says(c, GET);
    reply(404, "no");
    check(strstr(got(c), "\r\nCache-Control: no-store\r\n") != NULL);
}

static void the_date_is_that_of_the_reply(void **state)
{
    (void)state;
    struct conn *c = client_asks(GET);
    reply(200, "ok");
    wait_ms(59000);
    client_forgets(c);
    client_says(c, GET);
    reply(200, "ok");
    check(strstr(got(c), "\r\nDate: Thu, 01 Jan 2026 00:01:00 GMT\r\n") != NULL);
}

static void head_and_data_arrive_in_order(void **state)
{
    (void)state;
    struct conn *c = client_asks(GET);
    client_takes(c, 0);
    http_begin(wire.req, 200, "a/b", 11);
    check(http_replied(wire.req));
    http_write(wire.req, "hello ", 6, written);
    wait_ms(100);
    check_int(writes, 0); /* the memory is still needed */
    client_takes(c, ENOUGH);
    check_int(writes, 1);
    http_write(wire.req, "", 0, written);
    wait_ms(1);
    check_int(writes, 2);
    http_write(wire.req, "world", 5, written);
    wait_ms(1);
    http_end(wire.req);
    wait_ms(1);
    check_str(body_of(c), "hello world");
    client_says(c, GET); /* and the connection goes on */
    check_int(wire.requests, 2);
    reply(200, "ok");
    check_int(wire.aborts, 0);
}

static void a_part_of_a_file_is_sent_behind_the_head(void **state)
{
    (void)state;
    FILE *file = tmpfile();
    check(file != NULL && fputs("0123456789", file) >= 0 && fflush(file) == 0);
    struct conn *c = client_asks(GET);
    http_begin(wire.req, 206, NULL, 5);
    http_write_file(wire.req, fileno(file), 2, 3, written);
    wait_ms(1);
    http_write_file(wire.req, fileno(file), 8, 2, written);
    wait_ms(1);
    http_end(wire.req);
    wait_ms(1);
    check_str(body_of(c), "23489");
    check(fclose(file) == 0);
}

static void a_reply_without_data_still_has_its_head(void **state)
{
    (void)state;
    struct conn *c = client_asks(GET);
    http_begin(wire.req, 200, NULL, 0);
    http_end(wire.req);
    wait_ms(1);
    check(strstr(got(c), "\r\nContent-Length: 0\r\n") != NULL);
    check_str(body_of(c), "");
}

static void a_head_request_gets_no_data_but_its_writes_end(void **state)
{
    (void)state;
    struct conn *c = client_asks("HEAD /x HTTP/1.1\r\nHost: x\r\n\r\n");
    http_begin(wire.req, 200, NULL, 5);
    http_write(wire.req, "hello", 5, written);
    wait_ms(1);
    check_int(writes, 1);
    check_code(status_of_write, 0);
    http_end(wire.req);
    wait_ms(1);
    check(strstr(got(c), "\r\nContent-Length: 5\r\n") != NULL);
    check_str(body_of(c), "");
}

static void a_reply_that_is_too_short_is_cut(void **state)
{
    (void)state;
    struct conn *c = client_asks(GET);
    http_begin(wire.req, 200, NULL, 6);
    http_write(wire.req, "hello", 5, written);
    wait_ms(1);
    check(!c->closed);
    http_end(wire.req);
    wait_ms(1);
    check(c->gone);
    check_int(wire.aborts, 0); /* the handler has ended it itself */
}

/* --- writes that end early -------------------------------------------------------------------- */

static const char alphabet[] = "abcdefghijklmnopqrstuvwxyz";

static void a_write_can_end_early_and_go_on_later(void **state)
{
    (void)state;
    enum { SIZE = 2000 };
    char text[SIZE + 1], *memory = malloc(SIZE);
    for (size_t i = 0; i < SIZE; i++) {
        text[i] = alphabet[i * 7 % 26];
    }
    text[SIZE] = 0;
    memcpy(memory, text, SIZE);
    struct conn *c = client_asks(GET);
    size_t cut = 0, again = 1;
    http_begin(wire.req, 200, NULL, SIZE);
    client_takes(c, 0);
    http_write(wire.req, memory, SIZE, written);
    client_takes(c, 10); /* not even all of the head */
    check_ok(http_write_shorten(wire.req, &cut));
    check(cut > 0 && cut < SIZE);
    memset(memory, '?', SIZE);
    free(memory);
    check_ok(http_write_shorten(wire.req, &again)); /* once is enough */
    check_int(again, 0);
    check_int(writes, 0);
    client_takes(c, ENOUGH);
    check_int(writes, 1);
    check_code(status_of_write, 0);
    http_write(wire.req, text + SIZE - cut, cut, written);
    wait_ms(1);
    http_end(wire.req);
    wait_ms(1);
    check_str(body_of(c), text);
}

static void a_write_that_cannot_end_early_goes_on(void **state)
{
    (void)state;
    struct conn *c = client_asks(GET);
    size_t cut = 1;
    http_begin(wire.req, 200, NULL, 26);
    client_takes(c, 0);
    http_write(wire.req, alphabet, 26, written);
    c->shorten_status = TSR_ENOMEM;
    check_code(http_write_shorten(wire.req, &cut), TSR_ENOMEM);
    check_int(cut, 0);
    client_takes(c, ENOUGH);
    http_end(wire.req);
    wait_ms(1);
    check_str(body_of(c), alphabet);
}

static void a_write_that_has_ended_cannot_end_early(void **state)
{
    (void)state;
    struct conn *c = client_asks(GET);
    size_t cut = 1;
    http_begin(wire.req, 200, NULL, 26);
    http_write(wire.req, alphabet, 26, written);
    wait_ms(1);
    c->shorten_status = TSR_EIO; /* nobody asks the connection */
    check_ok(http_write_shorten(wire.req, &cut));
    check_int(cut, 0);
    http_end(wire.req);
}

/* Each write can end early, not only the first one. */
static void the_next_write_can_end_early_too(void **state)
{
    (void)state;
    enum { SIZE = 1000 };
    static char text[SIZE];
    struct conn *c = client_asks(GET);
    size_t cut = 0;
    http_begin(wire.req, 200, NULL, 2 * SIZE);
    for (int i = 0; i < 2; i++) {
        client_takes(c, 0);
        http_write(wire.req, text, SIZE, written);
        check_ok(http_write_shorten(wire.req, &cut));
        check(cut > 0);
        client_takes(c, ENOUGH);
        http_write(wire.req, text, cut, written);
        wait_ms(1);
    }
    http_end(wire.req);
    wait_ms(1);
    check_int(c->got.size - (size_t)(body_of(c) - got(c)), 2 * SIZE);
}

/* --- connections that break ------------------------------------------------------------------- */

static void the_handler_learns_that_its_write_was_lost(void **state)
{
    (void)state;
    struct conn *c = client_asks("PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\n");
    http_begin(wire.req, 200, NULL, 26);
    client_takes(c, 0);
    http_write(wire.req, alphabet, 26, written);
    client_ends(c);
    check_int(writes, 1);
    check(status_of_write != 0);
    check_int(wire.aborts, 1);
    check(c->gone);
}

static void write_more(struct http_req *req, int status)
{
    written(req, status);
    size_t cut = 1;
    check_code(http_write_shorten(req, &cut), TSR_EEOF);
    check_int(cut, 0);
    if (writes < 3) {
        http_write(req, "a", 1, write_more);
    }
}

static void a_handler_that_writes_on_is_told_each_time(void **state)
{
    (void)state;
    struct conn *c = client_asks("PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\n");
    http_begin(wire.req, 200, NULL, 26);
    client_takes(c, 0);
    http_write(wire.req, "a", 1, write_more);
    client_ends(c);
    check_int(writes, 3);
    check(status_of_write != 0);
    check_int(wire.aborts, 1);
}

static void after_a_cut_the_handler_hears_nothing(void **state)
{
    (void)state;
    for (size_t size = 0; size <= 26; size += 26) {
        wire.requests = 0;
        struct conn *c = client_asks(GET);
        http_begin(wire.req, 200, NULL, 26);
        client_takes(c, 0);
        http_write(wire.req, alphabet, size, written);
        http_cut(wire.req);
        wait_ms(1);
        check(c->gone);
        check_int(writes, 0);
        check_int(wire.aborts, 0);
    }
}

static void answer_anyway(struct http_req *req, int status, const char *data, size_t size)
{
    (void)data, (void)size;
    check_code(status, TSR_EEOF);
    check(!http_replied(req));
    http_reply(req, 400, NULL, "", 0);
    check(http_replied(req));
}

static void a_handler_may_answer_a_client_that_left(void **state)
{
    (void)state;
    struct conn *c = client_asks("PUT /x HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\n");
    http_body_collect(wire.req, 3, answer_anyway);
    client_ends(c);
    check(c->gone);
    check_int(wire.aborts, 0);
    check_str(got(c), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        wire_test(a_reply_has_this_head),
        wire_test(only_a_handler_allows_caching),
        wire_test(the_date_is_that_of_the_reply),
        wire_test(head_and_data_arrive_in_order),
        wire_test(a_part_of_a_file_is_sent_behind_the_head),
        wire_test(a_reply_without_data_still_has_its_head),
        wire_test(a_head_request_gets_no_data_but_its_writes_end),
        wire_test(a_reply_that_is_too_short_is_cut),
        wire_test(a_write_can_end_early_and_go_on_later),
        wire_test(the_next_write_can_end_early_too),
        wire_test(a_write_that_cannot_end_early_goes_on),
        wire_test(a_write_that_has_ended_cannot_end_early),
        wire_test(the_handler_learns_that_its_write_was_lost),
        wire_test(a_handler_that_writes_on_is_told_each_time),
        wire_test(after_a_cut_the_handler_hears_nothing),
        wire_test(a_handler_may_answer_a_client_that_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
