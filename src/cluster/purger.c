/* The time of day decides when a delay has ended, because a delay outlasts leaders and restarts.
 * But the date of a deletion may come from a wrong clock. So before the leader asks whether a delay
 * is over, it checks when the delay began, and notes a better start if it knows one.
 *
 * A release before 0.6.0 gave dates by any clock, and the record does not show that. But events are
 * stored in their true order. So the leader first reads them, and looks for deletions that are
 * dated before an earlier event. */
#include "cluster/purger.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/clock/clock.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/events.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/sys/expiry.h"

enum { EVERY_MS = 1000, SLICE = 100, EVENT_SLICE = 200 };
enum {
    EVENTS_STORED_MS = 2000
}; /* a new leader has stored the events of its predecessor by then */

struct purger {
    char after[UUID_TEXT + 1]; /* where the walk through the deleted images continues */
    uint64_t next_ms;
    unsigned pending;
    uint64_t reviewed; /* the id of the last event that was read */
    int64_t latest_us; /* the latest date of those, unless it was in the future */
    /* A clock was behind during a burst of changes, which have no events of their own. So any
     * deletion up to this date may be one of them. */
    int64_t suspect_until_us;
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
    bool suspect = !start.noted && start.at_us < c->purger->suspect_until_us;
    if (impossible || was_behind || suspect) {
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

static void log_new_start(const char *id)
{
    log_info("cluster", "a clock was wrong, so a deleted image's delay starts again image=%s", id);
}

/* The image @id was deleted after @latest_us, but dated before. False: the store cannot be read. */
static bool restart_delay(struct cluster *c, struct meta_view *view, const char *id,
                          int64_t latest_us)
{
    json_auto_t *image = NULL;
    struct soft_delete_start start;
    int rv = soft_delete_get(view, id, &image);
    if (rv != 0 || (rv = soft_delete_start(view, image, &start)) != 0) {
        return rv == TSR_ENOENT;
    }
    if (!start.noted && !expiry_is_future(start.at_us, latest_us)) { /* or it was deleted anew */
        struct time_trust time = expiry_trust(c->o.loop);
        start.at_us = time.now_us;
        start.disputed = time.disputed;
        log_new_start(id);
        submit(c, soft_delete_note_start(image, &start));
    }
    return true;
}

/* Reads the next events. Returns whether all are read, and have left nothing to do. The review
 * stays at a deletion until its new start is stored, because that command may fail. */
static bool review_events(struct cluster *c, struct meta_view *view)
{
    struct purger *p = c->purger;
    struct meta_event_query query = {.rings = {[EVENTS_IMAGES] = true, [EVENTS_CLUSTER] = true},
                                     .after = p->reviewed,
                                     .forward = true,
                                     .limit = EVENT_SLICE};
    json_auto_t *events = NULL;
    uint64_t next = 0;
    int64_t now_us = expiry_trust(c->o.loop).now_us;
    if (meta_events_read(view, &query, &events, &next) != 0) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(events); i++) {
        const json_t *event = json_array_get(events, i);
        const char *id = json_str_or(json_obj(event, "object"), "id", "");
        int64_t at_us = json_int(event, "at", 0);
        const char *kind = json_str_or(event, "kind", "");
        bool behind = expiry_is_future(p->latest_us, at_us);
        if (behind && strcmp(kind, "image.more") == 0) {
            p->suspect_until_us = p->latest_us + EXPIRY_MARGIN_US;
        }
        if (behind && strcmp(kind, "image.deleted") == 0 &&
            (!restart_delay(c, view, id, p->latest_us) || p->pending > 0)) {
            return false;
        }
        if (at_us > p->latest_us && !expiry_is_future(at_us, now_us)) {
            p->latest_us = at_us;
        }
        p->reviewed = (uint64_t)json_int(event, "event", 0);
    }
    p->reviewed = next != 0 ? next : p->reviewed;
    return next == 0;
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
        log_new_start(id);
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
    if (cluster_now(c) < p->next_ms || p->pending > 0 || !clock_is_compared(c) ||
        leading_ms(c) < EVENTS_STORED_MS) {
        return;
    }
    p->next_ms = cluster_now(c) + EVERY_MS;
    if (meta_view_open(c->o.meta, &view) != 0 ||
        soft_delete_list(view, NULL, p->after, SLICE, &images) != 0 ||
        (json_array_size(images) > 0 && meta_cluster_get(view, &cluster) != 0)) {
        return;
    }
    if (expiry_is_future(p->latest_us, expiry_trust(c->o.loop).now_us)) {
        p->reviewed = 0; /* the time has stepped back, so that date was wrong */
        p->latest_us = p->suspect_until_us = 0;
    }
    if (json_array_size(images) > 0 && !review_events(c, view)) {
        p->next_ms = 0;
        return;
    }
    for (size_t i = 0; i < json_array_size(images); i++) {
        visit(c, view, json_array_get(images, i), json_int(cluster, "created_at", 0));
    }
    (void)str_copy(p->after, sizeof(p->after),
                   json_str_or(json_array_get(images, SLICE - 1), "id", ""));
}
