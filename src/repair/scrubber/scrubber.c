/* The scrubber checks one object at a time, as fast as it must to finish a pass in time.
 *
 * A pass goes through chunks and manifests in the order of their names. The next pass begins when
 * the time for the present one is over. A pass that an operator asked for begins at once and works
 * as fast as the others' use of the disk allows. All hosts see that request, because it is the
 * entry "scrub"/"request" of the directory. The chunk service moves bad copies aside and notes lost
 * ones, and the replicator fetches them from other hosts.
 *
 * The chunk index stores the position of a pass once a minute, and a restarted host continues
 * there. Nothing is checked while the disk is away or read-only, because nothing could be repaired.
 * Closing stops the timer and waits for the present object. */
#include "tessera/repair/scrubber.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "repair/scrubber/pace.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/chunk/index_check.h"
#include "tessera/chunk/verify.h"
#include "tessera/meta/directory.h"

enum {
    MEMO_VERSION = 1,
    LOOK_MS = 60 * 1000, /* the longest wait, because clocks change */
    INDEX_WAIT_MS = 500, /* a scrub follows the index, which may lack rows until it is checked */
    REFUSED_MS = 5 * 1000,
    REFUSED_MAX = 12, /* after so many refusals the pass continues after that object */
};
static const char memo_name[] = "scrub";

/* The state as it is stored in the chunk index. */
struct scrub_memo {
    uint32_t version, hurry;
    struct chunk_id at; /* the last object that was checked */
    int64_t asked_us;   /* the last request that was carried out */
    struct scrub_pass now, last;
};

struct scrubber {
    struct loop *loop;
    struct chunks *chunks;
    struct meta *meta;
    uint64_t self, period_ms, default_ms;
    bool paused;
    struct meta_watch watch;
    struct timer timer;
    struct scrub_memo memo, saved; /* saved: the state that was last written */
    struct chunk_check check;
    struct chunk_memo_put save;
    bool checking, saving;
    bool anew;         /* the present object belongs to a pass that was abandoned */
    uint64_t saved_ms; /* when it was written */
    uint64_t began_ms; /* when the present object began */
    uint64_t traffic;  /* the traffic of others at that time */
    unsigned refused;  /* how often the disk refused to read the next object */
    bool closing;
    struct task task; /* reports the end outside of the call that closes */
    void (*close_cb)(void *arg);
    void *close_arg;
    _Atomic uint64_t published[sizeof(struct scrub_stats) / 8];
};

static int64_t wall(const struct scrubber *s)
{
    return loop_wall_us(s->loop);
}

static uint64_t now_ms(const struct scrubber *s)
{
    return loop_now_ms(s->loop);
}

static void scrub_over(struct task *task)
{
    struct scrubber *s = container_of(task, struct scrubber, task);
    void (*cb)(void *) = s->close_cb;
    void *arg = s->close_arg;
    free(s);
    cb(arg);
}

/* Called after each callback. True when the scrubber is closing. */
static bool scrub_closes(struct scrubber *s)
{
    if (s->closing && !s->checking && !s->saving) {
        s->task.run = scrub_over;
        loop_post(s->loop, &s->task);
    }
    return s->closing;
}

static bool is_running(const struct scrubber *s)
{
    return s->memo.now.begun_us != 0;
}

/* --- telling -------------------------------------------------------------------------------- */

static void scrub_publish(struct scrubber *s)
{
    struct scrub_stats st = {
        .now = s->memo.now, .last = s->memo.last, .hurry = s->memo.hurry, .paused = s->paused};
    uint64_t words[sizeof(st) / 8];
    int64_t begun_us = is_running(s) ? s->memo.now.begun_us : s->memo.last.begun_us;
    st.done = is_running(s) ? scrub_pace_done(&s->memo.at) : 0;
    st.next_us = s->period_ms > 0 && begun_us != 0 ? begun_us + (int64_t)s->period_ms * 1000 : 0;
    memcpy(words, &st, sizeof(words));
    for (size_t i = 0; i < array_len(words); i++) {
        atomic_store(&s->published[i], words[i]);
    }
}

void scrubber_stats(const struct scrubber *s, struct scrub_stats *out)
{
    uint64_t words[sizeof(*out) / 8];
    for (size_t i = 0; i < array_len(words); i++) {
        words[i] = atomic_load(&s->published[i]);
    }
    memcpy(out, words, sizeof(*out));
}

/* --- the memo ------------------------------------------------------------------------------- */

static void saved_cb(struct chunk_memo_put *req, int status)
{
    struct scrubber *s = req->arg;
    (void)status; /* otherwise the next start repeats some of the pass */
    s->saving = false;
    (void)scrub_closes(s);
}

/* Stores the position of the pass if it has changed: at once when a pass has begun or ended, and
 * otherwise at most once a minute. */
static void scrub_save(struct scrubber *s)
{
    bool turn = s->memo.now.begun_us != s->saved.now.begun_us;
    if (s->saving || memcmp(&s->memo, &s->saved, sizeof(s->memo)) == 0 ||
        (!turn && now_ms(s) - s->saved_ms < LOOK_MS)) {
        return;
    }
    s->saving = true;
    s->saved = s->memo;
    s->saved_ms = now_ms(s);
    s->save = (struct chunk_memo_put){.loop = s->loop,
                                      .cb = saved_cb,
                                      .arg = s,
                                      .name = memo_name,
                                      .data = &s->saved,
                                      .size = sizeof(s->saved)};
    chunk_memo_put(s->chunks, &s->save);
}

static void scrub_load(struct scrubber *s)
{
    struct scrub_memo memo;
    if (chunk_memo_get(s->chunks, memo_name, &memo, sizeof(memo)) == 0 &&
        memo.version == MEMO_VERSION) {
        s->memo = memo;
    }
    s->memo.version = MEMO_VERSION;
    s->saved = s->memo;
}

/* --- passes --------------------------------------------------------------------------------- */

static void scrub_begin(struct scrubber *s, bool hurry)
{
    s->anew = s->checking;
    s->memo.hurry = hurry;
    memset(&s->memo.at, 0, sizeof(s->memo.at));
    s->memo.now = (struct scrub_pass){.begun_us = wall(s)};
}

static void scrub_end(struct scrubber *s)
{
    struct scrub_pass *now = &s->memo.now;
    now->ended_us = wall(s);
    log_info("replica", "scrub finished objects=%llu bytes=%llu bad=%llu gone=%llu",
             (unsigned long long)now->objects, (unsigned long long)now->bytes,
             (unsigned long long)now->bad, (unsigned long long)now->gone);
    s->memo.last = *now;
    s->memo.now = (struct scrub_pass){0};
    s->memo.hurry = false;
}

static uint64_t until_ms(int64_t us)
{
    return us <= 0 ? 0 : us < LOOK_MS * 1000 ? (uint64_t)us / 1000 + 1 : LOOK_MS;
}

/* How long to wait before the next object; 0: none. Begins a pass that is due. */
static uint64_t scrub_wait_ms(struct scrubber *s)
{
    uint64_t period = s->period_ms;
    int64_t now = wall(s), last = s->memo.last.begun_us;
    if (s->memo.hurry) {
        return 0;
    }
    if (period == 0) {
        return LOOK_MS; /* turned off, perhaps in the middle of a pass */
    }
    if (!is_running(s)) {
        int64_t left_us = last + (int64_t)period * 1000 - now;
        if (last != 0 && last <= now && left_us > 0) {
            return until_ms(left_us);
        }
        scrub_begin(s, false);
    }
    int64_t due_us = (int64_t)scrub_pace_due_ms(period, &s->memo.at) * 1000;
    if (s->memo.now.begun_us > now) {
        s->memo.now.begun_us = now - due_us; /* the clock was set back */
    }
    return until_ms(s->memo.now.begun_us + due_us - now);
}

/* --- objects -------------------------------------------------------------------------------- */

static void scrub_note(struct scrubber *s, const struct chunk_check *req, int status)
{
    struct scrub_pass *now = &s->memo.now;
    s->refused = 0;
    s->memo.at = req->id;
    now->objects += 1 + req->passed_out;
    now->bytes += req->size_out;
    now->bad += status == TSR_ECORRUPT;
    now->gone += status == TSR_ENOENT;
}

/* The object could not be checked, for a reason that says nothing about it, such as a disk that is
 * away. It is tried again, but after many refusals it is skipped, so that the pass can end. */
static void scrub_refused(struct scrubber *s, const struct chunk_id *id, int status)
{
    if (++s->refused == REFUSED_MAX) {
        log_warn("replica", "scrub skips what cannot be read error=%s", err_name(status));
        s->refused = 0;
        s->memo.at = *id;
    }
}

static void checked_cb(struct chunk_check *req, int status)
{
    struct scrubber *s = req->arg;
    bool hurt = status == TSR_ECORRUPT || status == TSR_ENOENT, anew = s->anew;
    s->checking = s->anew = false;
    if (scrub_closes(s)) {
        return;
    }
    uint64_t rest =
        scrub_pace_rest_ms(now_ms(s) - s->began_ms, chunks_traffic(s->chunks) != s->traffic);
    if (anew) {
        rest = 0;
    } else if (status == TSR_EEOF) {
        scrub_end(s);
    } else if (status == 0 || hurt) {
        scrub_note(s, req, status);
    } else {
        scrub_refused(s, &req->id, status);
        rest = REFUSED_MS;
    }
    timer_start(&s->timer, rest);
}

static void scrub_check(struct scrubber *s)
{
    s->checking = true;
    s->began_ms = now_ms(s);
    s->traffic = chunks_traffic(s->chunks);
    s->check = (struct chunk_check){.loop = s->loop, .cb = checked_cb, .arg = s, .id = s->memo.at};
    chunk_check_next(s->chunks, &s->check);
}

static void scrub_tick(struct timer *timer)
{
    struct scrubber *s = container_of(timer, struct scrubber, timer);
    struct chunks_stats stats;
    chunks_stats(s->chunks, &stats);
    uint64_t wait = stats.disk != CHUNK_DISK_FINE ? REFUSED_MS
                    : chunks_checking(s->chunks)  ? INDEX_WAIT_MS
                    : s->paused                   ? LOOK_MS
                                                  : scrub_wait_ms(s);
    scrub_save(s);
    scrub_publish(s);
    if (wait > 0) {
        timer_start(timer, wait);
    } else {
        scrub_check(s);
    }
}

/* --- requests and life ---------------------------------------------------------------------- */

static void take_request(struct scrubber *s, const json_t *request)
{
    int64_t asked_us = json_int(request, "asked_at", 0);
    if (asked_us != 0 && asked_us != s->memo.asked_us) {
        s->memo.asked_us = asked_us;
        scrub_begin(s, true);
    }
}

/* An operator may pause this host's scrub, or let a pass that was asked for go on at the normal
 * pace (`calm_at`). */
static void take_order(struct scrubber *s, const json_t *order)
{
    s->paused = json_bool(order, "paused", false);
    if (s->memo.hurry && json_int(order, "calm_at", 0) > s->memo.asked_us) {
        s->memo.hurry = false;
    }
}

static void take_period(struct scrubber *s, const json_t *days)
{
    int64_t number = json_is_integer(days) ? json_integer_value(days) : 0;
    s->period_ms = number > 0 ? (uint64_t)number * 24 * 3600 * 1000 : s->default_ms;
}

/* Reads what operators ordered, and follows it at once. */
static void follow_orders(struct scrubber *s)
{
    struct meta_view *view = NULL;
    json_t *request = NULL, *order = NULL, *days = NULL;
    char self[24];
    if (meta_view_open(s->meta, &view) != 0) {
        return; /* at the next change */
    }
    (void)snprintf(self, sizeof(self), "%llu", (unsigned long long)s->self);
    (void)meta_dir_get(view, DIR_SCRUB, "request", &request);
    (void)meta_dir_get(view, DIR_SCRUB_ORDER, self, &order);
    (void)meta_setting_get(view, "scrub_days", &days);
    meta_view_close(view);
    struct scrub_memo before = s->memo;
    bool was_paused = s->paused;
    uint64_t period_ms = s->period_ms;
    take_request(s, request);
    take_order(s, order);
    take_period(s, days);
    json_decref(request);
    json_decref(order);
    json_decref(days);
    bool changed = was_paused != s->paused || period_ms != s->period_ms ||
                   memcmp(&before, &s->memo, sizeof(before)) != 0;
    if (changed && !s->checking) {
        timer_start(&s->timer, 0);
    }
}

static void changed_cb(struct meta_watch *watch, unsigned kinds)
{
    if ((kinds & (META_DIRECTORY | META_SETTINGS)) != 0) {
        follow_orders(watch->arg);
    }
}

int scrubber_new(struct loop *loop, struct chunks *chunks, struct meta *meta, uint64_t self,
                 uint64_t period_ms, struct scrubber **out)
{
    struct scrubber *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return TSR_ENOMEM;
    }
    s->loop = loop;
    s->chunks = chunks;
    s->meta = meta;
    s->self = self;
    s->period_ms = s->default_ms = period_ms;
    scrub_load(s);
    timer_init(&s->timer, loop, scrub_tick);
    timer_start(&s->timer, 0);
    s->watch = (struct meta_watch){.loop = loop, .cb = changed_cb, .arg = s};
    meta_watch_add(meta, &s->watch);
    follow_orders(s);
    *out = s;
    return 0;
}

void scrubber_close(struct scrubber *s, void (*cb)(void *arg), void *arg)
{
    s->closing = true;
    s->close_cb = cb;
    s->close_arg = arg;
    timer_stop(&s->timer);
    meta_watch_remove(s->meta, &s->watch);
    (void)scrub_closes(s);
}
