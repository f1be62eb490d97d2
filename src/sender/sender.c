/* While data comes, the window (upload_window.h) has the pieces, and the timer renews the stream.
 * When all pieces are stored, the window is freed, and the timer repeats the seal until the hosts
 * have checked the data. */
#include "tessera/sender.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sender/upload_window.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/need.h"

enum { FIRST_POLL_MS = 20, POLL_MS = 200 }; /* the check often ends soon after the seal */
enum { SEAL_LINE = 0, RENEWAL_LINE = SENDER_LINES - 1 };

struct sender {
    struct sender_options o;
    struct upload_window *window; /* NULL: all pieces are stored */
    struct timer timer;
    bool renews; /* a renewal is on its way */
    bool is_over;
    struct sender_call seal;
    int64_t checked;
    uint64_t progress_ms; /* when the check, or the queue in which it waits, last moved */
    uint64_t poll_ms;     /* the last pause between two questions about the check */
};

static void end(struct sender *s, enum sender_outcome outcome)
{
    s->is_over = true;
    timer_stop(&s->timer);
    s->o.ended(s->o.arg, outcome);
}

/* --- the seal ------------------------------------------------------------------------------- */

static void on_sealed(struct sender *s, int status, const json_t *shown)
{
    uint64_t now = loop_now_ms(s->o.loop);
    if (status != 202) {
        end(s, status >= 300 ? SENDER_REFUSED : SENDER_UNKNOWN);
        return;
    }
    int64_t checked = json_int(shown, "bytes_checked", s->checked);
    bool moves = checked != s->checked || json_bool(shown, "queue_moves", false);
    s->progress_ms = moves ? now : s->progress_ms;
    s->checked = checked;
    if (strcmp(json_str_or(shown, "state", ""), "complete") == 0) {
        end(s, SENDER_ACTIVE);
    } else if (now - s->progress_ms < s->o.check_wait_ms) {
        timer_start(&s->timer, backoff_next(&s->poll_ms, FIRST_POLL_MS, POLL_MS));
    } else {
        end(s, SENDER_UNKNOWN);
    }
}

static void seal(struct sender *s)
{
    char digest[65];
    int64_t size = upload_window_result(s->window, digest);
    upload_window_free(&s->window);
    timer_stop(&s->timer);
    if (size == 0) {
        end(s, SENDER_EMPTY);
        return;
    }
    s->seal = (struct sender_call){.kind = SENDER_SEAL, .line = SEAL_LINE, .method = "POST"};
    (void)snprintf(s->seal.rest, sizeof(s->seal.rest), "/seal?size=%lld&digest=%s", (long long)size,
                   digest);
    s->progress_ms = loop_now_ms(s->o.loop);
    s->o.call(s->o.arg, &s->seal);
}

/* --- renewals ------------------------------------------------------------------------------- */

static void renew(struct sender *s)
{
    static const struct sender_call renewal = {
        .kind = SENDER_RENEWAL, .line = RENEWAL_LINE, .method = "POST", .rest = "/renew"};
    bool idle = upload_window_is_idle(s->window);
    if (idle) {
        upload_window_give_back(
            s->window); /* its data comes slowly, so others can use that better */
    }
    timer_start(&s->timer, s->o.renew_ms);
    if (!s->renews && (idle || s->o.attended)) {
        s->renews = true;
        s->o.call(s->o.arg, &renewal);
    }
}

/* If no host has answered, the next piece will wait for one. A proxy's 408 or 429 passes, too. */
static void on_renewed(struct sender *s, int status)
{
    bool passes = status < 400 || status == 408 || status == 429 || status >= 499;
    s->renews = false;
    if (s->window != NULL && !passes) {
        end(s, SENDER_REFUSED);
    }
}

static void on_timer(struct timer *timer)
{
    struct sender *s = container_of(timer, struct sender, timer);
    if (s->window != NULL) {
        renew(s);
    } else {
        s->o.call(s->o.arg, &s->seal);
    }
}

/* --- pieces --------------------------------------------------------------------------------- */

/* A piece renews the stream too. */
static void put_piece(void *arg, const struct sender_call *call)
{
    struct sender *s = arg;
    if (!s->is_over) {
        timer_start(&s->timer, s->o.renew_ms);
        s->o.call(s->o.arg, call);
    }
}

static const struct link_meter *link_of(void *arg)
{
    struct sender *s = arg;
    return s->is_over ? NULL : s->o.link(s->o.arg);
}

static void on_window_moved(void *arg)
{
    struct sender *s = arg;
    if (s->is_over) {
        return;
    }
    if (upload_window_is_done(s->window)) {
        seal(s);
    } else {
        s->o.moved(s->o.arg);
    }
}

void sender_append(struct sender *s, const void *data, size_t size)
{
    tsr_assert(size <= SENDER_APPEND_MAX && !sender_is_full(s));
    upload_window_append(s->window, data, size);
}

bool sender_is_full(const struct sender *s)
{
    return s->is_over || s->window == NULL || upload_window_is_full(s->window);
}

void sender_admitted(struct sender *s, unsigned line)
{
    if (!s->is_over) {
        upload_window_admitted(s->window, line);
    }
}

void sender_answered(struct sender *s, unsigned line, int status, const json_t *answer)
{
    if (s->is_over) {
        return;
    }
    if (line == RENEWAL_LINE) {
        on_renewed(s, status);
    } else if (s->window == NULL) {
        on_sealed(s, status, answer);
    } else if (!upload_window_answered(s->window, line, status, answer)) {
        end(s, status == 0 || status == 200 ? SENDER_SILENT : SENDER_REFUSED);
    }
}

/* --- its life ------------------------------------------------------------------------------- */

bool sender_understands(const json_t *begun)
{
    int64_t bytes = json_int(begun, "piece_bytes", 0);
    return bytes > 0 && bytes <= SENDER_PIECE_MAX;
}

struct sender *sender_new(const struct sender_options *options, const json_t *begun)
{
    struct sender *s = tsr_need(calloc(1, sizeof(*s)));
    tsr_assert(sender_understands(begun));
    s->o = *options;
    s->window = upload_window_new(
        &(struct upload_window_options){.loop = options->loop,
                                        .encoder_pool = options->encoder_pool,
                                        .borrowed = options->borrowed,
                                        .piece_bytes = (size_t)json_int(begun, "piece_bytes", 0),
                                        .sends_records = json_bool(begun, "accepts_records", false),
                                        .put = put_piece,
                                        .link = link_of,
                                        .moved = on_window_moved,
                                        .arg = s});
    timer_init(&s->timer, options->loop, on_timer);
    timer_start(&s->timer, options->renew_ms);
    return s;
}

void sender_free(struct sender **handle)
{
    struct sender *s = *handle;
    *handle = NULL;
    if (s != NULL) {
        timer_stop(&s->timer);
        upload_window_free(&s->window);
        free(s);
    }
}
