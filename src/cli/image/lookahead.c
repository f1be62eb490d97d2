#include "cli/image/lookahead.h"

#include <poll.h>
#include <string.h>

#include "tessera/base/need.h"
#include "tessera/sender.h"
#include "tessera/sys/clock.h"

enum { QUEUED_MS = 1000 }; /* how long an image stays `queued` while its first piece is read */

static long read_source(struct lookahead *r, void *data, size_t size)
{
    long n = r->ended ? 0 : source_read_body(r->s, data, size);
    r->ended = n == 0;
    r->error = n < 0 ? (int)n : 0;
    return n;
}

/* Whether the producer has more data before @until_ms. A signal ends the waiting, too. */
static bool comes_in_time(const struct source *s, uint64_t until_ms)
{
    struct pollfd input = {.fd = s->file.fd, .events = POLLIN};
    uint64_t now_ms = clock_now_ms();
    return now_ms < until_ms && (input.fd < 0 || poll(&input, 1, (int)(until_ms - now_ms)) == 1);
}

void lookahead_fill(struct lookahead *r, bool hurries)
{
    uint64_t until_ms = clock_now_ms() + QUEUED_MS;
    if (buf_reserve(&r->ahead, SENDER_PIECE_MAX - r->ahead.size) != 0) {
        tsr_out_of_memory();
    }
    meter_start(&r->s->meter, "read", 0);
    while (r->ahead.size < SENDER_PIECE_MAX && !r->ended && r->error == 0 &&
           (!hurries || comes_in_time(r->s, until_ms))) {
        long n = read_source(r, r->ahead.data + r->ahead.size, SENDER_PIECE_MAX - r->ahead.size);
        r->ahead.size += n > 0 ? (size_t)n : 0;
        meter_set(&r->s->meter, (int64_t)r->ahead.size, 0);
    }
    meter_end(&r->s->meter);
}

long lookahead_read(void *arg, void *data, size_t size)
{
    struct lookahead *r = arg;
    if (r->given >= r->ahead.size) {
        buf_free(&r->ahead);
        return read_source(r, data, size);
    }
    size_t left = r->ahead.size - r->given, n = left < size ? left : size;
    memcpy(data, r->ahead.data + r->given, n);
    r->given += n;
    return (long)n;
}

/* The stream of a slow producer begins before its first piece is read. So the image is `saving`,
 * and neither a cleanup nor the end of the login harms it. Less than a piece ends that stream. */
long lookahead_read_for_stream(void *arg, void *data, size_t size)
{
    struct lookahead *r = arg;
    if (r->is_undecided) {
        lookahead_fill(r, false);
        r->is_undecided = r->ended;
    }
    if (r->error != 0) {
        return r->error;
    }
    return r->is_undecided ? TSR_EEOF : lookahead_read(r, data, size);
}
