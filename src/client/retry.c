#include "tessera/client/retry.h"

#include <limits.h>
#include <time.h>

#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/str.h"
#include "tessera/http/date.h"
#include "tessera/model/reason.h"
#include "tessera/sys/clock.h"

enum { UNLIMITED = INT_MAX, ASKED_MAX_S = 300 };

enum failure {
    RATE_LIMITED, /* the service is working, so it gets more attempts than a busy one */
    BUSY,
    UNAVAILABLE,
    NO_LEADER, /* such a refusal has changed nothing */
    BROKEN,
    DOWN,
    DOWN_AT_ONCE, /* the call has not used up its timeout */
    INVALID,
    ANY_CODE,
};

/* The first row of a policy that matches the failure decides. Pauses double up to their limit. */
static const struct rule {
    enum retry_policy policy;
    enum failure after;
    unsigned repeats, within_ms, pause_ms, pause_max_ms;
} rules[] = {
    /* clang-format off */
    /* policy              after         repeats    within_ms  pause_ms and its limit */
    {RETRY_BUSY,           RATE_LIMITED, 12,        UNLIMITED, 250,  8000},
    {RETRY_BUSY,           BUSY,         6,         UNLIMITED, 250,  8000},
    {RETRY_BUSY,           BROKEN,       2,         UNLIMITED, 250,  250},
    {RETRY_ELECTION,       NO_LEADER,    20,        UNLIMITED, 200,  200},
    {RETRY_UPLOAD_START,   UNAVAILABLE,  20,        UNLIMITED, 200,  200},
    {RETRY_FAILOVER,       ANY_CODE,     20,        UNLIMITED, 1000, 1000},
    {RETRY_PROGRESS,       DOWN,         UNLIMITED, 60000,     500,  500},
    {RETRY_ORPHAN,         UNAVAILABLE,  UNLIMITED, 15000,     500,  500},
    {RETRY_BROKEN_DATA,    BROKEN,       3,         UNLIMITED, 250,  750},
    {RETRY_WHOLE_IMAGE,    ANY_CODE,     2,         UNLIMITED, 1000, 2000},
    {RETRY_CEPH_PROBE,     ANY_CODE,     2,         UNLIMITED, 100,  100},
    {RETRY_CINDER_READ,    DOWN_AT_ONCE, 2,         UNLIMITED, 400,  800},
    {RETRY_CINDER_RESERVE, INVALID,      5,         UNLIMITED, 1000, 10000},
    /* clang-format on */
};

bool retry_is_timeout(int status)
{
    return status == 408 || status == 499 || status == 504 || status == 524;
}

bool retry_is_busy(int status)
{
    return status == 429 || status == 502 || status == 503 || retry_is_timeout(status);
}

static bool lacks_leader(int status, const struct http_client_reply *reply)
{
    if (status < 400 || reply == NULL) {
        return false;
    }
    json_auto_t *answer = json_parse(reply->body.data, reply->body.size);
    return reason_of_reply(status, answer) == REASON_NO_LEADER;
}

static bool matches(enum failure failure, int status, const struct http_client_reply *reply)
{
    switch (failure) {
    case RATE_LIMITED:
        return status == 429;
    case BUSY:
        return retry_is_busy(status);
    case UNAVAILABLE:
        return status == 503;
    case NO_LEADER:
        return lacks_leader(status, reply);
    case BROKEN:
        return status == TSR_EEOF || status == TSR_EIO;
    case DOWN:
        return status < 0 || status >= 500;
    case DOWN_AT_ONCE:
        return (status < 0 && status != TSR_ETIMEOUT) || status == 429 || status >= 502;
    case INVALID:
        return status == TSR_EINVAL;
    case ANY_CODE:
        return status < 0;
    }
    return false;
}

static const struct rule *rule_for(enum retry_policy policy, int status,
                                   const struct http_client_reply *reply)
{
    for (size_t i = 0; i < array_len(rules); i++) {
        if (rules[i].policy == policy && matches(rules[i].after, status, reply)) {
            return &rules[i];
        }
    }
    return NULL;
}

static int64_t date_in(const struct http_client_reply *reply, const char *header, int64_t otherwise)
{
    char text[64];
    int64_t seconds;
    bool valid =
        http_client_header(reply, header, text, sizeof(text)) && http_date_parse(text, &seconds);
    return valid ? seconds : otherwise;
}

/* Retry-After has seconds, or a date on the server's clock (RFC 9110 section 10.2.3). */
static int64_t seconds_asked(const struct http_client_reply *reply)
{
    char text[24];
    int64_t seconds = 0;
    if (http_client_header(reply, "Retry-After", text, sizeof(text)) &&
        str_to_i64(text, 0, INT64_MAX, &seconds) == 0) {
        return seconds;
    }
    int64_t now = date_in(reply, "Date", time(NULL));
    return date_in(reply, "Retry-After", now) - now;
}

struct retry retry_begin(enum retry_policy policy)
{
    return (struct retry){.policy = policy, .began_ms = clock_now_ms()};
}

int64_t retry_next_ms(struct retry *r, int status, const struct http_client_reply *reply)
{
    const struct rule *rule = rule_for(r->policy, status, reply);
    if (rule == NULL || r->repeated >= rule->repeats ||
        clock_now_ms() - r->began_ms >= rule->within_ms) {
        return -1;
    }
    /* Only unattended work has the time to wait as long as the service asks. */
    int64_t asked_s =
        r->policy == RETRY_BUSY && status > 0 && reply != NULL ? seconds_asked(reply) : 0;
    if (asked_s > ASKED_MAX_S) {
        return -1;
    }
    int64_t least_ms = (int64_t)backoff_after(r->repeated++, rule->pause_ms, rule->pause_max_ms);
    return asked_s * 1000 > least_ms ? asked_s * 1000 : least_ms;
}

bool retry_again(struct retry *r, int code)
{
    int64_t ms = retry_next_ms(r, code, NULL);
    if (ms < 0) {
        return false;
    }
    retry_pause(ms);
    return true;
}

void retry_pause(int64_t ms)
{
    const struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    (void)nanosleep(&t, NULL);
}
