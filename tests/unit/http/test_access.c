/* The access log: which requests get a line, what it says, and what it never says. */
#include "wire.h"

#include "http/access.h"
#include "tessera/base/log.h"

static struct {
    char last[4096];
    unsigned lines, summarized, images; /* images: named in any line */
} seen;

static void keep(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level;
    for (const char *at = line; (at = strstr(at, " image=0")) != NULL; at++) {
        seen.images++;
    }
    const char *count = strstr(line, "one by one count=");
    if (count != NULL) {
        seen.summarized += (unsigned)atoi(strchr(count, '=') + 1);
        return;
    }
    str_copy(seen.last, sizeof(seen.last), line);
    seen.lines++;
}

static int setup(void **state)
{
    memset(&seen, 0, sizeof(seen));
    log_set_sink(keep, NULL);
    log_set_level(LOG_INFO);
    http_set_access_log(HTTP_ACCESS_TRANSFERS);
    return wire_setup(state);
}

static bool logged(const char *text)
{
    return strstr(seen.last, text) != NULL;
}

static void get(struct conn *c, const char *target)
{
    char text[1024];
    snprintf(text, sizeof(text), "GET %s HTTP/1.1\r\nHost: x\r\nX-OpenStack-Request-ID: r1\r\n\r\n",
             target);
    client_forgets(c);
    client_says(c, text);
}

static void ignore_write(struct http_req *req, int status)
{
    (void)req, (void)status;
}

static void a_transfer_has_this_line(void **state)
{
    (void)state;
    get(client_open(), "/file?token=secret");
    http_notes(wire.req)->transfer = true;
    http_note_user(wire.req, "u1", "Ann", "p1");
    wait_ms(49);
    reply(200, "data");
    check_str(strstr(seen.last, "client="),
              "client=192.0.2.7:1234 user=u1 user_name=\"Ann\" project=p1 request=r1 method=GET "
              "path=\"/file\" status=200 received=0 sent=4 ms=50 image=-");
}

static void the_setting_chooses_the_requests(void **state)
{
    (void)state;
    static const struct {
        enum http_access_log mode;
        int status;
        bool probe;
        unsigned lines;
    } cases[] = {{HTTP_ACCESS_TRANSFERS, 200, false, 0},
                 {HTTP_ACCESS_TRANSFERS, 404, false, 1},
                 {HTTP_ACCESS_TRANSFERS, 503, true, 0},
                 {HTTP_ACCESS_ALL, 200, false, 1},
                 {HTTP_ACCESS_OFF, 500, false, 0}};
    struct conn *c = client_open();
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        seen.lines = 0;
        http_set_access_log(cases[i].mode);
        get(c, "/x");
        http_notes(wire.req)->probe = cases[i].probe;
        reply(cases[i].status, "");
        check_int(seen.lines, cases[i].lines);
    }
}

static void a_transfer_says_why_it_ended_early(void **state)
{
    (void)state;
    struct conn *c = client_open();
    client_says(c, "PUT /file HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n");
    client_ends(c);
    check(logged("status=0 "));
    check(logged("aborted=\"The client closed the connection.\""));

    get(client_open(), "/file");
    http_begin(wire.req, 200, NULL, 8);
    http_write(wire.req, "half", 4, ignore_write);
    wait_ms(1);
    http_note_cause(wire.req, "No chunk.");
    http_cut(wire.req);
    wait_ms(1);
    check(logged("status=200 received=0 sent=4 "));
    check(logged("aborted=\"No chunk.\""));

    c = client_open();
    get(c, "/file");
    client_takes(c, 0);
    reply(200, "data");
    wait_ms(400 * 1000);
    check(logged("sent=0 "));
    check(logged("aborted=\"The client was silent for too long.\""));
}

#define SECRET "0123456789abcdef0123456789abcdef0123456789abcdef"
#define IMAGE "/v2/images/6f1c2a52-8a0e-4c55-9d53-0f0e6b1f7a11/file"

static void secrets_are_hidden_on_any_path_and_ids_are_not(void **state)
{
    (void)state;
    static const char *const paths[] = {"/v1/links/" SECRET "/a.iso", "//v1/link/" SECRET,
                                        "/glance/v1/%64ownloads/" SECRET,
                                        "/v2.0/tokens/tsr1." SECRET ".89abcdef"};
    struct conn *c = client_open();
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++) {
        get(c, paths[i]);
        http_note_cause(wire.req, paths[i]);
        reply(404, "");
        check_int(seen.lines, i + 1);
        check(!logged("89abcdef"));
    }
    get(c, IMAGE);
    reply(404, "");
    check(logged("path=\"" IMAGE "\""));
}

static unsigned fields_outside_quotes(const char *line)
{
    unsigned fields = 0;
    bool quoted = false;
    for (; *line != '\0'; line++) {
        check((unsigned char)*line >= ' ');
        quoted = quoted != (*line == '"');
        fields += !quoted && *line == '=';
        line += *line == '\\';
    }
    check(!quoted);
    return fields;
}

static void no_text_adds_or_removes_a_field(void **state)
{
    (void)state;
    static const char *const parts[] = {
        "\"", "\\", "\n", " ", "=", "a", "://", "@", ":", "\xc2\x85", "aaaaaaaaaaaaaaaa"};
    struct conn *c = client_open();
    http_set_access_log(HTTP_ACCESS_ALL);
    for (int round = 0; round < 3000; round++) {
        char text[512] = "x";
        for (uint64_t n = loop_random_u64(wire.loop) % 30; n > 0; n--) {
            strcat(text, parts[loop_random_u64(wire.loop) % (sizeof(parts) / sizeof(*parts))]);
        }
        get(c, "/x");
        http_note_user(wire.req, text, text, text);
        http_note_cause(wire.req, text);
        http_note_image(wire.req, text);
        str_copy(http_notes(wire.req)->link, HTTP_NOTE_TEXT, round % 2 == 0 ? "" : text);
        reply(200, "");
        check_int(fields_outside_quotes(strstr(seen.last, "client=")), round % 2 == 0 ? 13 : 17);
    }
}

static void fail_from(struct conn *c, unsigned address, int status)
{
    static unsigned port;
    get(c, "/x");
    snprintf(http_notes(wire.req)->client, HTTP_NOTE_TEXT, "[2001:db8::%x]:%u", address, ++port);
    reply(status, "");
}

static void a_flood_is_summarized_and_hides_nothing_else(void **state)
{
    (void)state;
    struct conn *c = client_open();
    for (int i = 0; i < 1000; i++) {
        fail_from(c, 1, 401);
    }
    check_int(seen.lines, ACCESS_FAILURES_MAX);
    fail_from(c, 1, 403);
    fail_from(c, 2, 401);
    check_int(seen.lines, ACCESS_FAILURES_MAX + 2);
    wait_ms(ACCESS_WINDOW_MS);
    check_int(seen.summarized, 1000 - ACCESS_FAILURES_MAX);
    fail_from(c, 1, 401);
    check_int(seen.lines, ACCESS_FAILURES_MAX + 3);
}

static void a_flood_from_many_addresses_is_summarized_at_a_stop(void **state)
{
    (void)state;
    struct conn *c = client_open();
    for (unsigned i = 0; i < 1000; i++) {
        fail_from(c, i, 401);
    }
    check_int(seen.lines, ACCESS_SOURCES + ACCESS_FAILURES_MAX);
    http_server_close(wire.server, 0, server_closed, &wire);
    wait_ms(10);
    check_int(seen.lines + seen.summarized, 1000);
}

static void fetch(struct conn *c, unsigned image, int status)
{
    char id[64];
    snprintf(id, sizeof(id), "00000000-0000-4000-8000-%012u", image);
    get(c, "/file");
    http_note_image(wire.req, id);
    reply(status, "");
}

static void a_flood_hides_no_image_and_a_refusal_names_none(void **state)
{
    (void)state;
    enum { IMAGES = 3 * ACCESS_IMAGES_A_LINE + 1 };
    struct conn *c = client_open();
    fetch(c, 0, 403);
    check(logged(" image=-"));
    for (unsigned i = 0; i < ACCESS_TRANSFERS_MAX + 5 * IMAGES; i++) {
        fetch(c, i % IMAGES, 200);
    }
    check_int(seen.images, ACCESS_TRANSFERS_MAX);
    wait_ms(ACCESS_WINDOW_MS);
    check_int(seen.summarized, 5 * IMAGES);
    check_int(seen.images, ACCESS_TRANSFERS_MAX + IMAGES);
    check_int(seen.lines, 1 + ACCESS_TRANSFERS_MAX + 3); /* the count's line has the first images */
}

#define access_test(f) cmocka_unit_test_setup_teardown(f, setup, wire_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        access_test(a_transfer_has_this_line),
        access_test(the_setting_chooses_the_requests),
        access_test(a_transfer_says_why_it_ended_early),
        access_test(secrets_are_hidden_on_any_path_and_ids_are_not),
        access_test(no_text_adds_or_removes_a_field),
        access_test(a_flood_is_summarized_and_hides_nothing_else),
        access_test(a_flood_hides_no_image_and_a_refusal_names_none),
        access_test(a_flood_from_many_addresses_is_summarized_at_a_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
