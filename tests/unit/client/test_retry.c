/* When requests are repeated. */
#include "tessera/client/retry.h"
#include "test.h"

static void a_busy_service_says_how_long_to_wait(void **state)
{
    (void)state;
    static const struct {
        int status;
        unsigned repeated;
        const char *after;
        int64_t ms;
    } rows[] = {{503, 0, "7", 7000},
                {503, 0, "Sun, 06 Nov 1994 08:50:07 GMT", 30000},
                {503, 0, "Sun, 06 Nov 1994 08:00:00 GMT", 250},
                {502, 2, "soon", 1000},
                {504, 0, "-5", 250},
                {503, 6, "1", -1},
                {429, 11, "1", 8000},
                {429, 12, "1", -1},
                {429, 0, "9223372036854775807", -1},
                {403, 0, "1", -1}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct http_client_reply reply = {.status = rows[i].status};
        buf_printf(&reply.headers, "Date: Sun, 06 Nov 1994 08:49:37 GMT\r\nRetry-After: %s\r\n",
                   rows[i].after);
        check_int(retry_wait_ms(&reply, rows[i].repeated), rows[i].ms);
        http_client_reply_free(&reply);
    }
}

TEST_MAIN(cmocka_unit_test(a_busy_service_says_how_long_to_wait))
