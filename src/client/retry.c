#include "tessera/client/retry.h"

#include <time.h>

#include "tessera/base/str.h"

/* A service that limits the rate of requests is working, so it gets more attempts. */
enum { REPEATS = 6, REPEATS_LIMITED = 12 };
enum { FIRST_MS = 250, DOUBLINGS = 5, ASKED_MAX_S = 300 };

bool retry_is_busy(int status)
{
    return status == 429 || status == 502 || status == 503 || status == 504;
}

static time_t date_in(const struct http_client_reply *reply, const char *header, time_t otherwise)
{
    char text[64];
    struct tm date = {0};
    bool valid = http_client_header(reply, header, text, sizeof(text)) &&
                 strptime(text, "%a, %d %b %Y %H:%M:%S GMT", &date) != NULL;
    return valid ? timegm(&date) : otherwise;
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
    time_t now = date_in(reply, "Date", time(NULL));
    return date_in(reply, "Retry-After", now) - now;
}

int64_t retry_wait_ms(const struct http_client_reply *reply, unsigned repeated)
{
    if (!retry_is_busy(reply->status) ||
        repeated >= (reply->status == 429 ? REPEATS_LIMITED : REPEATS)) {
        return -1;
    }
    int64_t asked = seconds_asked(reply);
    int64_t least = (int64_t)FIRST_MS << (repeated < DOUBLINGS ? repeated : DOUBLINGS);
    if (asked > ASKED_MAX_S) {
        return -1;
    }
    return asked * 1000 > least ? asked * 1000 : least;
}

void retry_pause(int64_t ms)
{
    const struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    (void)nanosleep(&t, NULL);
}
