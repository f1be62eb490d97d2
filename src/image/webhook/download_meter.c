/* A download changes nothing, and works without a majority, so it must not wait for the log.
 * Workers leave a reading in memory, and once a second the readings are stored together.
 *
 * When many readings wait, those with the same subject are added up. They also wait while the
 * receiver is far behind. So no byte is left out, and no number of downloads floods the log or
 * pushes out the notices of changes. */
#include "image/webhook/download_meter.h"

#include <pthread.h>
#include <stdlib.h>

#include "image/webhook/notice.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/readings.h"

enum {
    TICK_MS = 1000,
    READINGS_MAX = 50000,
    BACKLOG_MAX = 10000, /* stored notices */
};

struct download_meter {
    struct loop *loop;
    struct meta *meta;
    struct timer timer;
    struct meta_submit submit;
    /* The commands that are being stored. They keep their message ids if they are sent again. */
    json_t *batch;
    bool busy;
    void (*close_cb)(void *arg);
    void *close_arg;

    pthread_mutex_t lock; /* of the rest; held for memory accesses only */
    struct readings readings;
};

/* --- on the workers --------------------------------------------------------------------------- */

static const char *or_null(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

json_t *download_meter_subject(const struct caller *caller, const json_t *record)
{
    return json_pack("{s:s?, s:s?, s:s?, s:s?}", "image_id", json_str(record, "id"), "owner_id",
                     json_str(record, "owner"), "receiver_tenant_id", or_null(caller->project_id),
                     "receiver_user_id", or_null(caller->user_id));
}

void download_meter_add(struct download_meter *m, const json_t *subject, int64_t bytes,
                        bool complete)
{
    pthread_mutex_lock(&m->lock);
    readings_add(&m->readings, subject, loop_wall_us(m->loop), bytes, complete);
    pthread_mutex_unlock(&m->lock);
}

bool download_meter_has_room(const struct download_meter *m)
{
    return notice_count(m->meta, BACKLOG_MAX) < BACKLOG_MAX;
}

/* --- on the loop ------------------------------------------------------------------------------ */

static void fill_batch(struct download_meter *m)
{
    pthread_mutex_lock(&m->lock);
    while (json_array_size(m->batch) < READINGS_BATCH_MAX && readings_count(&m->readings) > 0) {
        json_t *put = notice_put(m->loop, readings_take(&m->readings));
        m->readings.lost += json_array_append_new(m->batch, put) != 0;
    }
    pthread_mutex_unlock(&m->lock);
}

static void end(struct download_meter *m)
{
    void (*cb)(void *) = m->close_cb;
    void *arg = m->close_arg;
    size_t left = json_array_size(m->batch) + readings_count(&m->readings);
    if (left > 0) {
        log_warn("webhook",
                 "%zu reports of downloads may be lost, because this host stops while the cluster "
                 "accepts no changes",
                 left);
    }
    json_decref(m->batch);
    readings_free(&m->readings);
    pthread_mutex_destroy(&m->lock);
    free(m);
    cb(arg);
}

static void store(struct download_meter *m);

static void stored(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct download_meter *m = req->arg;
    (void)result;
    (void)err;
    m->busy = false;
    if (status == 0) {
        (void)json_array_clear(m->batch);
    }
    if (m->close_cb != NULL && status == 0) {
        store(m);
    } else if (m->close_cb != NULL) {
        end(m);
    }
}

static void store(struct download_meter *m)
{
    if (json_array_size(m->batch) == 0) {
        fill_batch(m);
    }
    if (json_array_size(m->batch) > 0) {
        m->busy = true;
        m->submit = (struct meta_submit){
            .loop = m->loop,
            .command = json_pack("{s:s, s:O}", "op", "batch", "commands", m->batch),
            .timeout_ms = READINGS_STORE_MS,
            .cb = stored,
            .arg = m};
        meta_submit(m->meta, &m->submit);
    } else if (m->close_cb != NULL) {
        end(m);
    }
}

static void tick(struct timer *timer)
{
    struct download_meter *m = container_of(timer, struct download_meter, timer);
    timer_start(&m->timer, TICK_MS);
    pthread_mutex_lock(&m->lock);
    size_t waiting = readings_count(&m->readings) + json_array_size(m->batch),
           lost = m->readings.lost;
    m->readings.lost = 0;
    pthread_mutex_unlock(&m->lock);
    if (lost > 0) {
        log_warn("webhook", "%zu downloads are not reported, because too many reports wait", lost);
    }
    if (waiting > 0 && !m->busy && download_meter_has_room(m)) {
        store(m);
    }
}

struct download_meter *download_meter_new(struct loop *loop, struct meta *meta)
{
    struct download_meter *m = malloc(sizeof(*m));
    json_t *batch = json_array();
    if (m == NULL || batch == NULL) {
        json_decref(batch);
        free(m);
        return NULL;
    }
    *m = (struct download_meter){
        .loop = loop, .meta = meta, .batch = batch, .readings.max = READINGS_MAX};
    pthread_mutex_init(&m->lock, NULL);
    timer_init(&m->timer, loop, tick);
    timer_start(&m->timer, TICK_MS);
    return m;
}

void download_meter_close(struct download_meter *m, void (*cb)(void *arg), void *arg)
{
    timer_stop(&m->timer);
    m->close_cb = cb;
    m->close_arg = arg;
    if (!m->busy) {
        store(m);
    }
}
