/* The time of day decides when a delay has ended, because a delay outlasts leaders and restarts.
 * But a clock that is set far ahead would end all delays at once. So the leader also waits until
 * the clock has run steadily for an hour, or for the image's delay if that is shorter. */
#include "cluster/purger.h"

#include <stdlib.h>

#include "cluster/internal.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"

enum { EVERY_MS = 1000, SLICE = 100, JUMP_MS = 10000, STEADY_MS = 3600 * 1000 };

static void watch_clock(struct cluster *c, struct purger *p)
{
    uint64_t now = cluster_now(c);
    int64_t base_ms = loop_wall_us(c->o.loop) / 1000 - (int64_t)now;
    if (llabs(base_ms - p->base_ms) > JUMP_MS) {
        p->steady_since_ms = now;
    }
    p->base_ms = base_ms;
}

static bool is_due(struct cluster *c, struct meta_view *view, const json_t *image)
{
    const json_t *deleted = json_obj(image, "deleted");
    int64_t delay_ms = (json_int(deleted, "until", 0) - json_int(deleted, "at", 0)) / 1000;
    int64_t steady_ms = (int64_t)(cluster_now(c) - c->purger.steady_since_ms), due_us = 0;
    return (steady_ms >= STEADY_MS || steady_ms >= delay_ms) &&
           soft_delete_due(view, image, &due_us) == 0 && loop_wall_us(c->o.loop) >= due_us;
}

/* After a failure, the next walk meets the image again. */
static void purged(struct cluster *c, void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg, (void)status, (void)result, (void)err;
    tsr_assert(c->purger.pending > 0);
    c->purger.pending--;
}

static void purge(struct cluster *c, const json_t *image)
{
    const char *id = json_str_or(image, "id", "");
    json_int_t at = json_int(json_obj(image, "deleted"), "at", 0);
    log_info("cluster", "the delay of a deleted image has ended image=%s", id);
    c->purger.pending++;
    cluster_submit(c,
                   meta_mark_routine(
                       json_pack("{s:s,s:s,s:I}", "op", "image.purge", "id", id, "deleted_at", at)),
                   purged, NULL);
}

void purger_duty(struct cluster *c)
{
    struct purger *p = &c->purger;
    meta_view_auto_t *view = NULL;
    json_auto_t *images = NULL;
    if (cluster_now(c) < p->next_ms || p->pending > 0) {
        return;
    }
    p->next_ms = cluster_now(c) + EVERY_MS;
    watch_clock(c, p);
    if (meta_view_open(c->o.meta, &view) != 0 ||
        soft_delete_list(view, NULL, p->after, SLICE, &images) != 0) {
        return;
    }
    for (size_t i = 0; i < json_array_size(images); i++) {
        if (is_due(c, view, json_array_get(images, i))) {
            purge(c, json_array_get(images, i));
        }
    }
    (void)str_copy(p->after, sizeof(p->after),
                   json_str_or(json_array_get(images, SLICE - 1), "id", ""));
}
