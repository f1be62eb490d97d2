/* When nothing fails: once a second the leader reads the oldest notices, a thread posts them one
 * after the other, and those that were taken are deleted in one command; at once the next ones
 * follow. One that is refused, or meets nobody, keeps its place and is tried again after 1, 2, 4,
 * .. 300 s, so that the order holds. A new leader begins with what is stored, and a host that stops
 * or leads no more ends its call at once. While the receiver fails, what is older than keep_ms and
 * the oldest beyond KEPT_MAX are given up with a line in the log. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/webhook/headers.h"
#include "image/webhook/download_meter.h"
#include "image/webhook/notice.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/image/webhook.h"
#include "tessera/meta.h"
#include "tessera/sys/http_client.h"
#include "tessera/meta/directory.h"
#include "tessera/sys/expiry.h"

enum {
    TICK_MS = 1000,
    AT_ONCE = 50,
    KEPT_MAX = 100000,
    COUNTED_MAX = 2 * KEPT_MAX,
    PRUNE_MS = 60000,
    TROUBLE_TOLD_MS = 60000, /* a receiver may start again without a warning */
    CALL_MS = 10000,
    AGAIN_MS_MAX = 300000,
};

struct webhook {
    struct webhook_options o;
    struct webhook_options posting; /* a copy for the thread */
    struct pool *pool;
    struct download_meter *meter;
    struct timer timer;
    struct work work;
    struct meta_submit submit;
    bool busy;
    atomic_bool quits; /* the thread shall end what it does */
    uint64_t next_ms, again_ms, pruned_ms;
    json_t *list;               /* what is being sent */
    size_t taken;               /* of it */
    struct err err;             /* why not more */
    char trouble[ERR_MSG_SIZE]; /* "": the last one was taken */
    uint64_t trouble_ms;        /* since when nothing is taken */
    size_t waiting;             /* while there is trouble */
    size_t excess;              /* of them, to be given up */
    size_t lost;                /* and not in the log yet */
    void (*close_cb)(void *arg);
    void *close_arg;
    struct task task;
};

/* --- posting: on its thread ------------------------------------------------------------------- */

static char *body_of(const struct webhook *w, const json_t *notice, size_t *size)
{
    char at[TIME_TEXT];
    time_format_micros(json_int(notice, "at", 0), at);
    json_auto_t *body = json_pack(
        "{s:s, s:s, s:s, s:s, s:O, s:s}", "message_id", json_str_or(notice, "id", ""),
        "publisher_id", w->posting.publisher, "event_type", json_str_or(notice, "type", ""),
        "priority", json_str_or(notice, "priority", "INFO"), "payload", json_obj(notice, "payload"),
        "timestamp", at);
    return body != NULL ? json_text(body, size) : NULL;
}

static bool quits(void *arg)
{
    const struct webhook *w = arg;
    return atomic_load(&w->quits);
}

static int post(struct webhook *w, const json_t *notice, struct err *err)
{
    struct webhook_headers headers = {0};
    struct http_client_reply reply;
    size_t size = 0;
    char_auto_t *body = body_of(w, notice, &size);
    struct webhook_message message = {.id = json_str_or(notice, "id", ""),
                                      .type = json_str_or(notice, "type", ""),
                                      .body = body,
                                      .sent_s = loop_wall_us(w->posting.loop) / 1000000};
    int rv = body != NULL ? webhook_headers_make(&w->posting, &message, &headers, err) : TSR_ENOMEM;
    if (rv == 0) {
        struct http_client_request request = {
            .method = "POST",
            .url = w->posting.url,
            .headers = (const char *const *)headers.lines,
            .header_count = headers.count,
            .content_type = "application/json",
            .body = body,
            .body_size = size,
            .ca_file = w->posting.ca_file[0] != '\0' ? w->posting.ca_file : NULL,
            .timeout_ms = CALL_MS,
            .stop = quits,
            .arg = w};
        rv = http_client_call(&request, &reply, err);
    }
    if (rv == 0) {
        rv = reply.status >= 200 && reply.status < 300
                 ? 0
                 : err_set(err, TSR_EPROTO, "the receiver answers HTTP %d", reply.status);
        http_client_reply_free(&reply);
    }
    webhook_headers_free(&headers);
    return rv;
}

static void work_run(struct work *work)
{
    struct webhook *w = container_of(work, struct webhook, work);
    json_t *notice;
    size_t i;
    w->taken = 0;
    w->err = (struct err){0};
    json_array_foreach(w->list, i, notice)
    {
        int rv = quits(w)                             ? TSR_ECANCELED
                 : json_bool(notice, "untrue", false) ? 0
                                                      : post(w, notice, &w->err);
        if (rv != 0) {
            w->err.code = rv;
            return;
        }
        w->taken++;
    }
}

/* --- what is stored: on the loop -------------------------------------------------------------- */

static bool has_url(const struct webhook *w)
{
    return w->o.url[0] != '\0';
}

static void meter_closed(void *webhook)
{
    struct webhook *w = webhook;
    void (*cb)(void *) = w->close_cb;
    void *arg = w->close_arg;
    thread_pool_free(w->pool);
    free(w);
    cb(arg);
}

static void closed(struct task *task)
{
    struct webhook *w = container_of(task, struct webhook, task);
    download_meter_close(w->meter, meter_closed, w);
}

static void finish(struct webhook *w, uint64_t wait_ms)
{
    json_decref(w->list);
    w->list = NULL;
    w->busy = false;
    w->next_ms = loop_now_ms(w->o.loop) + wait_ms;
    if (w->close_cb != NULL) {
        w->task.run = closed;
        loop_post(w->o.loop, &w->task);
    }
}

static void failed(struct webhook *w, const char *why)
{
    if (atomic_load(&w->quits)) { /* the next leader tells what it meets */
        finish(w, 0);
        return;
    }
    if (strcmp(w->trouble, why) != 0) {
        log_warn("webhook", "notifications wait: %s", why);
    }
    w->trouble_ms = w->trouble[0] == '\0' ? loop_now_ms(w->o.loop) : w->trouble_ms;
    (void)str_copy(w->trouble, sizeof(w->trouble), why);
    w->waiting = notice_count(w->o.meta, COUNTED_MAX);
    finish(w, backoff_next(&w->again_ms, TICK_MS, AGAIN_MS_MAX));
}

static void deleted(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct webhook *w = req->arg;
    (void)result;
    if (status != 0) { /* they are sent again */
        failed(w, err->msg[0] != '\0' ? err->msg : err_text(status));
        return;
    }
    if (w->taken > 0) {
        w->again_ms = 0;
        w->trouble_ms = loop_now_ms(w->o.loop);
    }
    if (w->err.code != 0) {
        failed(w, w->err.msg[0] != '\0' ? w->err.msg : err_text(w->err.code));
        return;
    }
    if (w->taken > 0 && w->trouble[0] != '\0') {
        log_info("webhook", "notifications are accepted again");
        w->trouble[0] = '\0';
    }
    finish(w, 0);
    if (w->close_cb == NULL) {
        timer_start(&w->timer, 0); /* there may be more */
    }
}

/* The first @count of @list. */
static void forget(struct webhook *w, const json_t *list, size_t count)
{
    json_t *commands = json_array();
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(commands,
                                    json_pack("{s:s, s:s, s:s}", "op", "dir.delete", "kind",
                                              dir_kind_name(DIR_NOTICE), "id",
                                              json_str_or(json_array_get(list, i), "id", "")));
    }
    w->submit = (struct meta_submit){
        .loop = w->o.loop,
        .command = json_pack("{s:s, s:o}", "op", "batch", "commands", commands),
        .cb = deleted,
        .arg = w};
    loop_random(w->o.loop, w->submit.id, sizeof(w->submit.id));
    meta_submit(w->o.meta, &w->submit);
}

static void work_done(struct work *work)
{
    struct webhook *w = container_of(work, struct webhook, work);
    if (w->taken > 0) {
        forget(w, w->list, w->taken);
    } else {
        failed(w, w->err.msg[0] != '\0' ? w->err.msg : err_text(w->err.code));
    }
}

static json_t *read_oldest(struct webhook *w, size_t count)
{
    meta_view_auto_t *view = NULL;
    json_t *list = NULL;
    if (meta_view_open(w->o.meta, &view) == 0) {
        if (meta_dir_list(view, DIR_NOTICE, "", "", count, &list) != 0) {
            list = NULL;
        }
        for (size_t i = 0; i < json_array_size(list); i++) {
            json_t *notice = json_array_get(list, i);
            (void)json_set_bool(notice, "untrue", !notice_confirm(view, notice));
        }
    }
    return list;
}

/* How many of the oldest are given up: only while the receiver fails, for otherwise it can have
 * them although no host could send for long, or a clock is wrong. */
static size_t given_up(struct webhook *w)
{
    int64_t keep_us = (int64_t)w->o.keep_ms * 1000;
    int64_t oldest = expiry_horizon_us(w->o.loop, keep_us) - keep_us;
    uint64_t now = loop_now_ms(w->o.loop);
    size_t count = 0, size = json_array_size(w->list);
    if (w->trouble[0] == '\0') {
        return 0;
    }
    while (count < size && json_int(json_array_get(w->list, count), "at", 0) < oldest) {
        count++;
    }
    if (w->excess == 0 && now - w->pruned_ms > PRUNE_MS) {
        size_t stored = notice_count(w->o.meta, COUNTED_MAX);
        w->pruned_ms = now;
        w->excess = stored > KEPT_MAX ? stored - KEPT_MAX : 0;
    }
    if (w->excess > 0) {
        size_t most = w->excess < size ? w->excess : size;
        count = most > count ? most : count;
        w->excess -= most;
    }
    return count;
}

/* The leader has just changed, or this host stops. */
static void rest(struct webhook *w)
{
    atomic_store(&w->quits, true);
    w->trouble[0] = '\0';
    w->next_ms = w->again_ms = 0;
    w->excess = w->lost = 0;
}

static void tell_lost(struct webhook *w)
{
    if (w->lost > 0) {
        log_warn("webhook", "%zu notifications were dropped, because %s", w->lost,
                 has_url(w) ? "the receiver did not accept them" : "webhook_url is not set");
    }
    w->lost = 0;
}

static void tick(struct timer *timer)
{
    struct webhook *w = container_of(timer, struct webhook, timer);
    timer_start(&w->timer, TICK_MS);
    if (!w->o.leads(w->o.arg)) {
        rest(w);
        return;
    }
    if (w->busy || loop_now_ms(w->o.loop) < w->next_ms) {
        return;
    }
    w->list = read_oldest(w, AT_ONCE);
    if (json_array_size(w->list) == 0) {
        json_decref(w->list);
        w->list = NULL;
        w->trouble[0] = '\0';
        tell_lost(w);
        return;
    }
    w->busy = true;
    size_t lost = given_up(w);
    if (lost > 0) {
        w->lost += lost;
        w->taken = 0;
        w->err = (struct err){0};
        forget(w, w->list, lost);
        return;
    }
    tell_lost(w);
    atomic_store(&w->quits, false);
    if (!has_url(w)) {
        failed(w, "webhook_url is not set");
        return;
    }
    w->posting = w->o;
    w->work = (struct work){.loop = w->o.loop, .run = work_run, .done = work_done};
    pool_submit(w->pool, &w->work);
}

bool webhook_trouble(const struct webhook *w, char *text, size_t size)
{
    if (!has_url(w) || w->trouble[0] == '\0' ||
        loop_now_ms(w->o.loop) - w->trouble_ms < TROUBLE_TOLD_MS) {
        return false;
    }
    (void)snprintf(text, size, "webhook_url accepts no messages: %s. Waiting: %zu", w->trouble,
                   w->waiting);
    return true;
}

/* --- life ------------------------------------------------------------------------------------- */

int webhook_new(const struct webhook_options *options, struct webhook **out)
{
    struct webhook *w = calloc(1, sizeof(*w));
    int rv = w != NULL ? thread_pool_new("webhook", 1, &w->pool) : TSR_ENOMEM;
    if (rv != 0) {
        free(w);
        return rv;
    }
    w->meter = download_meter_new(options->loop, options->meta);
    if (w->meter == NULL) {
        thread_pool_free(w->pool);
        free(w);
        return TSR_ENOMEM;
    }
    w->o = *options;
    meta_amend_with(options->meta, has_url(w) ? notice_with : NULL);
    timer_init(&w->timer, options->loop, tick);
    timer_start(&w->timer, TICK_MS);
    *out = w;
    return 0;
}

void webhook_reconfigure(struct webhook *w, const struct webhook_options *options)
{
    bool moves = strcmp(w->o.url, options->url) != 0;
    w->o = *options;
    w->next_ms = w->again_ms = 0; /* the change may mend what the receiver refused */
    if (!moves) {
        return;
    }
    tell_lost(w);
    rest(w);
    meta_amend_with(w->o.meta, has_url(w) ? notice_with : NULL);
    log_info("webhook", "webhook_url has changed waiting=%zu",
             notice_count(w->o.meta, COUNTED_MAX));
}

struct download_meter *webhook_meter(const struct webhook *w)
{
    return w != NULL ? w->meter : NULL;
}

void webhook_close(struct webhook *w, void (*cb)(void *arg), void *arg)
{
    timer_stop(&w->timer);
    atomic_store(&w->quits, true);
    w->close_cb = cb;
    w->close_arg = arg;
    if (!w->busy) {
        finish(w, 0);
    }
}
