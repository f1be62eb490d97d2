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
                {503, 0, "Sunday, 06-Nov-94 08:50:07 GMT", 30000},
                {503, 0, "Sun Nov  6 08:50:07 1994", 30000},
                {502, 2, "soon", 1000},
                {504, 0, "-5", 250},
                {499, 0, "-5", 250},
                {408, 0, "-5", 250},
                {503, 6, "1", -1},
                {429, 11, "1", 8000},
                {429, 12, "1", -1},
                {429, 0, "9223372036854775807", -1},
                {403, 0, "1", -1}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct http_client_reply reply = {.status = rows[i].status};
        buf_printf(&reply.headers, "Date: Sun, 06 Nov 1994 08:49:37 GMT\r\nRetry-After: %s\r\n",
                   rows[i].after);
        struct retry retry = retry_begin(RETRY_BUSY);
        retry.repeated = rows[i].repeated;
        check_int(retry_next_ms(&retry, reply.status, &reply), rows[i].ms);
        http_client_reply_free(&reply);
    }
}

static void each_policy_waits_only_for_its_failures(void **state)
{
    (void)state;
    static const struct {
        enum retry_policy policy;
        int status;
        int64_t total_ms;
    } rows[] = {{RETRY_NEVER, 503, 0},
                {RETRY_BUSY, TSR_EEOF, 500},
                {RETRY_BUSY, TSR_ECONNECT, 0},
                {RETRY_ELECTION, 503, 0},
                {RETRY_UPLOAD_START, 503, 4000},
                {RETRY_UPLOAD_START, 409, 0},
                {RETRY_FAILOVER, TSR_EUNAVAILABLE, 20000},
                {RETRY_CEPH_PROBE, TSR_ENOENT, 200},
                {RETRY_CEPH_PROBE, 0, 0},
                {RETRY_PROGRESS, 404, 0},
                {RETRY_BROKEN_DATA, TSR_EIO, 1500},
                {RETRY_BROKEN_DATA, TSR_ECORRUPT, 0},
                {RETRY_WHOLE_IMAGE, TSR_EIO, 3000},
                {RETRY_WHOLE_IMAGE, 0, 0},
                {RETRY_CINDER_READ, 502, 1200},
                {RETRY_CINDER_READ, TSR_ETIMEOUT, 0},
                {RETRY_CINDER_RESERVE, TSR_EINVAL, 25000}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct retry retry = retry_begin(rows[i].policy);
        int64_t total_ms = 0, ms;
        while ((ms = retry_next_ms(&retry, rows[i].status, NULL)) >= 0) {
            total_ms += ms;
        }
        check_int(total_ms, rows[i].total_ms);
    }
}

static void watching_progress_gives_up_after_a_minute(void **state)
{
    (void)state;
    struct retry retry = retry_begin(RETRY_PROGRESS);
    check_int(retry_next_ms(&retry, TSR_ECONNECT, NULL), 500);
    retry.began_ms -= 60000;
    check_int(retry_next_ms(&retry, TSR_ECONNECT, NULL), -1);
}

TEST_MAIN(cmocka_unit_test(each_policy_waits_only_for_its_failures),
          cmocka_unit_test(watching_progress_gives_up_after_a_minute),
          cmocka_unit_test(a_busy_service_says_how_long_to_wait))
