/* The time of day decides when a delay has ended, because a delay outlasts leaders and restarts.
 * But the date of a deletion may come from a wrong clock. So before the leader asks whether a delay
 * is over, it checks when the delay began, and notes a better start if it knows one. */
#include "cluster/purger.h"

#include <stdlib.h>

#include "cluster/clock/clock.h"
#include "cluster/internal.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/sys/expiry.h"

enum { EVERY_MS = 1000, SLICE = 100 };

struct purger {
    char after[UUID_TEXT + 1]; /* where the walk through the deleted images continues */
    uint64_t next_ms;
    unsigned pending;
};

struct purger *purger_new(void)
{
    struct purger *p = tsr_need(calloc(1, sizeof(*p)));
    return p;
}

/* The start of a delay, as far as this leader knows better. @created_us: of the cluster. */
static struct soft_delete_start review_start(struct cluster *c, struct soft_delete_start start,
                                             int64_t created_us)
{
    struct time_trust time = expiry_trust(c->o.loop);
    int64_t corrected_us = clock_corrected_at_us(c), disputed_us = clock_disputed_from_us(c);
    bool impossible = expiry_is_future(start.at_us, time.now_us) ||
                      (!start.noted && expiry_is_future(created_us, start.at_us));
    /* The hosts were off between the dispute and its end, or the dispute was about this leap. */
    bool was_behind =
        start.disputed && !time.disputed && expiry_is_future(time.now_us, time.proven_us);
    if (impossible || was_behind) {
        start.at_us = time.now_us;
    } else if (expiry_is_future(corrected_us, start.at_us)) {
        start.at_us = corrected_us;
    }
    start.disputed = time.disputed && (start.disputed || start.at_us >= disputed_us);
    return start;
}

/* After a failure, the next walk meets the image again. */
static void submitted(struct cluster *c, void *arg, int status, json_t *result,
                      const struct err *err)
{
    (void)arg, (void)status, (void)result, (void)err;
    tsr_assert(c->purger->pending > 0);
    c->purger->pending--;
}

static void submit(struct cluster *c, json_t *command)
{
    c->purger->pending++;
    cluster_submit(c, meta_mark_routine(command), submitted, NULL);
}

static void visit(struct cluster *c, struct meta_view *view, const json_t *image,
                  int64_t created_us)
{
    const char *id = json_str_or(image, "id", "");
    struct soft_delete_start start;
    if (soft_delete_start(view, image, &start) != 0) {
        return;
    }
    struct soft_delete_start better = review_start(c, start, created_us);
    if (better.at_us != start.at_us) {
        log_info("cluster", "a clock was wrong, so a deleted image's delay starts again image=%s",
                 id);
    }
    if (better.at_us != start.at_us || better.disputed != start.disputed) {
        submit(c, soft_delete_note_start(image, &better));
    } else if (start.at_us + start.delay_us <= expiry_horizon_us(c->o.loop, start.delay_us)) {
        json_int_t at = json_int(json_obj(image, "deleted"), "at", 0);
        log_info("cluster", "the delay of a deleted image has ended image=%s", id);
        submit(c, json_pack("{s:s,s:s,s:I}", "op", "image.purge", "id", id, "deleted_at", at));
    }
}

void purger_duty(struct cluster *c)
{
    struct purger *p = c->purger;
    meta_view_auto_t *view = NULL;
    json_auto_t *images = NULL, *cluster = NULL;
    if (cluster_now(c) < p->next_ms || p->pending > 0 || !clock_is_compared(c)) {
        return;
    }
    p->next_ms = cluster_now(c) + EVERY_MS;
    if (meta_view_open(c->o.meta, &view) != 0 ||
        soft_delete_list(view, NULL, p->after, SLICE, &images) != 0 ||
        (json_array_size(images) > 0 && meta_cluster_get(view, &cluster) != 0)) {
        return;
    }
    for (size_t i = 0; i < json_array_size(images); i++) {
        visit(c, view, json_array_get(images, i), json_int(cluster, "created_at", 0));
    }
    (void)str_copy(p->after, sizeof(p->after),
                   json_str_or(json_array_get(images, SLICE - 1), "id", ""));
}
