/* A download whose connection ends in the middle (sys/http_fetch). The server here answers each
 * connection with the next of the given replies, and notes what it was asked. */
#include <netinet/in.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "open_files.h"
#include "tessera/sys/http_fetch.h"
#include "test.h"

#define SAME "Accept-Ranges: bytes\r\nETag: \"v1\"\r\n"
#define FIRST(headers) "HTTP/1.1 200 OK\r\n" headers "Content-Length: 10\r\n\r\n0123"
#define PART(headers, range) \
    "HTTP/1.1 206 Partial Content\r\n" headers "Content-Range: bytes " range "\r\n\r\n"
#define REST PART(SAME "Content-Length: 6\r\n", "4-9/10")
#define NO_MORE(total) \
    "HTTP/1.1 416 No\r\nContent-Range: bytes */" total "\r\nContent-Length: 0\r\n\r\n"
#define CHUNKED "HTTP/1.1 200 OK\r\n" SAME "Transfer-Encoding: chunked\r\n\r\n4\r\n0123\r\n"
#define CLOSES(headers) "HTTP/1.0 200 OK\r\n" headers "\r\n"
#define OLD                                                                                      \
    "Accept-Ranges: bytes\r\nDate: Tue, 22 Dec 2026 10:00:00 GMT\r\nLast-Modified: Tue, 22 Dec " \
    "2026 09:59:00 GMT\r\n"

/* Stands in for the system's function in this whole program: a wall clock that is set back by an
 * hour after each look at it. */
static bool clock_is_set;

int clock_gettime(clockid_t id, struct timespec *out)
{
    int rv = (int)syscall(SYS_clock_gettime, id, out);
    out->tv_sec += id == CLOCK_REALTIME && clock_is_set ? 3600 : 0;
    return rv;
}

static struct {
    const char *replies[4];
    char asked[4][1024];
    unsigned count;
    int fd;
} server;

static void *serve(void *arg)
{
    (void)arg;
    while (server.count < array_len(server.replies) && server.replies[server.count] != NULL) {
        char *asked = server.asked[server.count];
        const char *reply = server.replies[server.count];
        int fd = accept(server.fd, NULL, NULL);
        if (fd < 0) {
            break; /* the client has given up */
        }
        ssize_t n = read(fd, asked, sizeof(server.asked[0]) - 1);
        asked[n > 0 ? n : 0] = '\0';
        (void)send(fd, reply, strlen(reply), MSG_NOSIGNAL);
        server.count++;
        close(fd);
    }
    return NULL;
}

struct take {
    char data[64];
    size_t size;
    int status, code;
    struct err err;
    bool done;
};

static bool data_cb(void *arg, const void *data, size_t size)
{
    struct take *t = arg;
    check(t->size + size < sizeof(t->data));
    memcpy(t->data + t->size, data, size);
    t->size += size;
    return true;
}

static void done_cb(void *arg, int status, const struct http_fetch_result *result,
                    const struct err *err)
{
    struct take *t = arg;
    t->status = status;
    t->code = result->status;
    t->err = *err;
    t->done = true;
}

/* Fetches from a server that gives these replies. */
static struct take fetches(const char *first, const char *second, const char *third)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    struct take t = {.size = 0};
    struct http_fetch *fetch;
    struct loop *loop;
    struct pool *pool;
    char url[64];
    pthread_t thread;
    memset(&server, 0, sizeof(server));
    server.replies[0] = first;
    server.replies[1] = second;
    server.replies[2] = third;
    server.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    check_ok(bind(server.fd, (struct sockaddr *)&address, size));
    check_ok(listen(server.fd, 4));
    check_ok(getsockname(server.fd, (struct sockaddr *)&address, &size));
    check_ok(pthread_create(&thread, NULL, serve, NULL));
    check_ok(uv_loop_create("client", &loop));
    check_ok(thread_pool_new("fetch", 1, &pool));
    snprintf(url, sizeof(url), "http://127.0.0.1:%u/", ntohs(address.sin_port));
    struct http_fetch_options o = {
        .loop = loop, .pool = pool, .url = url, .on_data = data_cb, .on_done = done_cb, .arg = &t};
    check_ok(http_fetch_start(&o, &fetch));
    test_run_until(loop, &t.done, 20000);
    (void)shutdown(server.fd, SHUT_RDWR);
    check_ok(pthread_join(thread, NULL));
    close(server.fd);
    thread_pool_free(pool);
    uv_loop_free(loop);
    return t;
}

static void the_rest_is_fetched_from_where_it_broke_off(void **state)
{
    (void)state;
    struct take t = fetches(FIRST(SAME), REST "456789", NULL);
    check_ok(t.status);
    check_int(t.code, 200);
    check_str(t.data, "0123456789");
    check(strstr(server.asked[0], "Range") == NULL);
    check(strstr(server.asked[1], "\r\nRange: bytes=4-\r\n") != NULL);
    check(strstr(server.asked[1], "\r\nIf-Range: \"v1\"\r\n") != NULL);
}

static void the_rest_is_fetched_though_the_clock_is_set_back(void **state)
{
    (void)state;
    clock_is_set = true;
    struct take t = fetches(FIRST(SAME), REST "456789", NULL);
    clock_is_set = false;
    check_ok(t.status);
    check_str(t.data, "0123456789");
}

static void a_date_will_do_if_the_file_is_old_enough(void **state)
{
    (void)state;
    struct take t = fetches(FIRST(OLD), PART(OLD, "4-9/10") "456789", NULL);
    check_ok(t.status);
    check_str(t.data, "0123456789");
    check(strstr(server.asked[1], "\r\nIf-Range: Tue, 22 Dec 2026 09:59:00 GMT\r\n") != NULL);
}

static void without_proof_that_it_is_the_same_it_fails(void **state)
{
    static const char *const firsts[] = {
        FIRST(""),
        FIRST("ETag: \"v1\"\r\n"),
        FIRST("Accept-Ranges: none\r\nETag: \"v1\"\r\n"),
        FIRST("Accept-Ranges: bytes\r\nETag: W/\"v1\"\r\n"),
        FIRST("Accept-Ranges: bytes\r\nDate: Tue, 22 Dec 2026 10:00:00 GMT\r\n"
              "Last-Modified: Tue, 22 Dec 2026 09:59:30 GMT\r\n"),
    };
    (void)state;
    for (size_t i = 0; i < array_len(firsts); i++) {
        struct take t = fetches(firsts[i], REST "456789", NULL);
        check_code(t.status, TSR_EEOF);
        check_int(server.count, 1);
    }
}

static void another_file_is_never_added_to_the_first(void **state)
{
    static const char *const replies[][2] = {
        {FIRST(SAME), "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabcdefghij"},
        {FIRST(SAME), "HTTP/1.1 200 OK\r\n" SAME "Content-Length: 10\r\n\r\n012x456789"},
        {FIRST(SAME), PART("ETag: \"v2\"\r\n", "4-9/10") "efghij"},
        {FIRST(SAME), PART("ETag: W/\"v1\"\r\n", "4-9/10") "efghij"},
        {FIRST(SAME), PART("", "4-9/10") "efghij"},
        {FIRST(SAME), PART(SAME, "4-9/11") "efghij"},
        {FIRST(SAME), PART(SAME, "4-8/9") "efghi"},
        {FIRST(SAME), PART(SAME, "4-10/*") "efghijk"},
        {FIRST(SAME), PART(SAME "Content-Encoding: gzip\r\n", "4-9/10") "efghij"},
        {FIRST(SAME), NO_MORE("4")},
        {FIRST(OLD), PART("Last-Modified: Tue, 22 Dec 2026 09:59:01 GMT\r\n", "4-9/10") "efghij"},
        {FIRST(OLD), PART("", "4-9/10") "efghij"},
        {FIRST(OLD "ETag: W/\"a\"\r\n"), PART(OLD "ETag: W/\"b\"\r\n", "4-9/10") "efghij"},
        {CHUNKED, NO_MORE("3")},
    };
    (void)state;
    for (size_t i = 0; i < array_len(replies); i++) {
        struct take t = fetches(replies[i][0], replies[i][1], NULL);
        check_code(t.status, TSR_ECONFLICT);
        check(t.size <= 4);
    }
}

static void another_part_is_never_taken_for_the_rest(void **state)
{
    static const char *const seconds[] = {
        PART(SAME, "0-9/10") "0123456789",
        PART(SAME, "5-9/10") "56789",
        PART(SAME, "4-10/10") "456789",
        PART(SAME "Content-Length: 3\r\n", "4-9/10") "456",
        PART(SAME, "4-5/10") "456789",
        "HTTP/1.1 206 Partial Content\r\n" SAME "Content-Length: 6\r\n\r\n456789",
        "HTTP/1.1 203 Changed\r\n" SAME "Content-Length: 6\r\n\r\n456789",
    };
    (void)state;
    for (size_t i = 0; i < array_len(seconds); i++) {
        struct take t = fetches(FIRST(SAME), seconds[i], NULL);
        check_code(t.status, TSR_EPROTO);
        check(t.size <= 4);
    }
}

static void it_asks_until_the_whole_length_has_arrived(void **state)
{
    static const char *const replies[][3] = {
        {FIRST(SAME), PART(SAME "Content-Length: 2\r\n", "4-5/10") "45",
         PART(SAME, "6-9/10") "6789"},
        {FIRST(SAME), PART(SAME, "4-5/*") "45", PART(SAME, "6-9/*") "6789"},
        {FIRST(SAME), PART(SAME, "4-9/10") "45", PART(SAME, "6-9/10") "6789"},
        {FIRST(SAME), "HTTP/1.1 429 Later\r\n\r\n", REST "456789"},
        {FIRST(SAME), FIRST(SAME) "45", FIRST(SAME) "456789"},
        {CHUNKED, PART(SAME, "4-9/*") "456789", NO_MORE("10")},
        {CLOSES(SAME) "0123", PART(SAME, "4-5/10") "45", PART(SAME, "6-9/10") "6789"},
        {CLOSES(SAME) "0123456789", NO_MORE("10"), NULL},
        {CLOSES(SAME) "0123456789", CLOSES(SAME) "0123456789", NULL},
        {CLOSES("") "0123456789", NULL, NULL},
    };
    (void)state;
    for (size_t i = 0; i < array_len(replies); i++) {
        struct take t = fetches(replies[i][0], replies[i][1], replies[i][2]);
        check_ok(t.status);
        check_int(t.code, 200);
        check_str(t.data, "0123456789");
        check(server.count == 3 || replies[i][server.count] == NULL);
    }
}

static void a_reply_that_ends_early_is_not_the_file(void **state)
{
    (void)state;
    check_code(fetches("HTTP/1.1 200 OK\r\nContent-Le", NULL, NULL).status, TSR_EEOF);
    check_code(fetches(CLOSES("Accept-Ranges: bytes\r\n") "0123", PART("", "4-9/10") "456789", NULL)
                   .status,
               TSR_ECONFLICT);
    check_code(fetches(FIRST(SAME), "HTTP/1.1 302 Moved\r\nLocation: /other\r\n\r\n", NULL).status,
               TSR_EEOF);
}

static void a_refusal_of_the_rest_is_no_end_of_the_file(void **state)
{
    (void)state;
    struct take t = fetches(FIRST(SAME), "HTTP/1.1 404 Gone\r\nContent-Length: 0\r\n\r\n", NULL);
    check_code(t.status, TSR_EEOF);
    check_str(t.err.msg, "the connection ended in the middle, and then the server answered with "
                         "status 404");
}

TEST_MAIN(cmocka_unit_test(the_rest_is_fetched_from_where_it_broke_off),
          cmocka_unit_test(the_rest_is_fetched_though_the_clock_is_set_back),
          cmocka_unit_test(a_date_will_do_if_the_file_is_old_enough),
          cmocka_unit_test(without_proof_that_it_is_the_same_it_fails),
          cmocka_unit_test(another_file_is_never_added_to_the_first),
          cmocka_unit_test(another_part_is_never_taken_for_the_rest),
          cmocka_unit_test(it_asks_until_the_whole_length_has_arrived),
          cmocka_unit_test(a_reply_that_ends_early_is_not_the_file),
          cmocka_unit_test(a_refusal_of_the_rest_is_no_end_of_the_file),
          cmocka_unit_test(all_files_are_closed))
