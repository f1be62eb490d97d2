/* Operators ask what a drain or a rebalance would move, and how much a running one has left. To
 * answer, the leader runs the planner's walk over all images as a dry run, and adds up the result.
 * That takes a while in a large library.
 *
 * A question waits in a queue. At the front, it waits until the hosts are known, and is then
 * answered slice by slice. Equal questions that were waiting when its walk began get the same
 * answer.
 *
 * Invariant: only the first question of the queue is worked on, and the timer runs only while there
 * is one. */
#include "cluster/placement/survey.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/placement/planner.h"
#include "cluster/placement/private.h"
#include "cluster/refusal.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "cluster/calls.h"

enum {
    SLICE = 4096, /* a few milliseconds */
    WAIT_MS = 100,
    DEADLINE_MS = 7000,
};
_Static_assert((int)DEADLINE_MS < (int)CALLS_PASSED_ON_MS, "the asking host must still wait");

struct surveys {
    struct cluster *c;
    struct list questions; /* of struct ask; the walk answers the first one */
    struct timer timer;    /* runs the next slice of the walk */
};

/* Whether the host of copy @i has the replica, or may have it on a failed disk. */
static bool may_have(const struct ask *ask, const struct plan_image *image, size_t i)
{
    int at = plan_find(&ask->walk.plan, image->copies[i].host);
    return image->copies[i].present || (at >= 0 && ask->walk.plan.hosts[at].blind);
}

static bool has_host(const struct ask *ask, const struct plan_image *image)
{
    for (size_t i = 0; i < image->count; i++) {
        if (image->copies[i].host == ask->host && may_have(ask, image, i)) {
            return true;
        }
    }
    return false;
}

/* The manifests that hosts have reported as lost, as the keys of an object. */
static json_t *lost_manifests(struct cluster *c)
{
    json_t *lost = json_object(), *name;
    size_t k;
    for (size_t i = 0; i < health_count(c); i++) {
        json_array_foreach(health_at(c, i)->report.data_lost_names, k, name)
        {
            (void)json_object_set(lost, json_string_value(name), name);
        }
    }
    return lost;
}

/* Whether no host has the whole image: one has reported its data as lost, or no replica is
 * recorded. */
static bool is_incomplete(const struct ask *ask, const struct plan_record *record)
{
    const struct plan_image *image = &record->image;
    if (json_object_get(ask->lost, record->manifest) != NULL) {
        return true;
    }
    for (size_t i = 0; i < image->count; i++) {
        if (image->copies[i].present && plan_find(&ask->walk.plan, image->copies[i].host) >= 0) {
            return false;
        }
    }
    return true;
}

/* Counts the image for each host that is being drained and may have it. An image that is whole
 * nowhere keeps such a drain from ending, so these are counted and named separately. */
static void count_leaving(struct ask *ask, const struct plan_record *record)
{
    const struct plan_image *image = &record->image;
    for (size_t i = 0; i < image->count; i++) {
        int at = plan_find(&ask->walk.plan, image->copies[i].host);
        if (at < 0 || !ask->walk.plan.hosts[at].leaving) {
            continue;
        }
        ask->left[at].listed++;
        if (!is_incomplete(ask, record)) {
            continue;
        }
        if (ask->walk.plan.hosts[at].blind) {
            if (image->copies[i].host == ask->host) {
                image_list_add(&ask->unseen, record->id);
            }
            continue;
        }
        if (ask->left[at].incomplete++ == 0) {
            (void)str_copy(ask->left[at].first, sizeof(ask->left[at].first), record->id);
        }
        if (image->copies[i].host == ask->host) {
            image_list_add(&ask->incomplete, record->id);
        }
    }
}

/* A replica moves if the image has another one on a host that is being drained, or if it has enough
 * others. Then it is being copied only for a rebalance. */
static bool is_moving(const struct ask *ask, const struct plan_image *image)
{
    const struct plan *plan = &ask->walk.plan;
    unsigned good = 0;
    for (size_t i = 0; i < image->count; i++) {
        int at = plan_find(plan, image->copies[i].host);
        if (at >= 0 && image->copies[i].present && !plan->hosts[at].lost) {
            if (plan->hosts[at].leaving) {
                return true;
            }
            good++;
        }
    }
    return good >= plan_wanted(plan, image);
}

static bool has_source(const struct plan *plan, const struct plan_image *image)
{
    bool recorded = false;
    for (size_t i = 0; i < image->count; i++) {
        int at = image->copies[i].present ? plan_find(plan, image->copies[i].host) : -1;
        if (at >= 0 && plan->hosts[at].readable) {
            return true;
        }
        recorded = recorded || at >= 0;
    }
    return !recorded; /* then the hosts search each other for the chunks */
}

/* Counts each replica of the image that a host has yet to fetch, as part of a move or of a
 * repair. */
static void count_copies(struct ask *ask, const struct plan_image *image)
{
    bool moving = false, known = false;
    for (size_t i = 0; i < image->placed; i++) {
        int at = image->copies[i].present ? -1 : plan_find(&ask->walk.plan, image->copies[i].host);
        if (at >= 0) {
            moving = known ? moving : is_moving(ask, image);
            known = true;
            struct ask_part *part = moving ? &ask->moving[at] : &ask->lacking[at];
            part->images++;
            part->sourceless += !has_source(&ask->walk.plan, image);
            if (!plan_unit_has(image->unit, at, UNIT_RECORDED) &&
                plan_unit_set(image->unit, at, UNIT_SURVEYED)) {
                part->bytes +=
                    plan_cost(&ask->walk.plan, image, ask->walk.plan.hosts[at].form).high.n;
            }
        }
    }
}

/* No host can take this image. Counts that for each drain that it holds up. */
static void count_drains(struct ask *ask, const struct plan_image *image, bool roomless)
{
    for (size_t i = 0; i < image->count; i++) {
        int at = may_have(ask, image, i) ? plan_find(&ask->walk.plan, image->copies[i].host) : -1;
        if (at >= 0 && ask->walk.plan.hosts[at].leaving) {
            ask->untaken[at]++;
            ask->roomless[at] += roomless;
        }
    }
}

static bool each(void *arg, const struct plan_record *record, const struct plan_change *change)
{
    struct ask *ask = arg;
    int64_t size = record->image.size > 0 ? record->image.size : 0;
    count_leaving(ask, record);
    if (ask->kind == ASK_JOBS) {
        count_copies(ask, &record->image);
        if (change->short_of) {
            count_drains(ask, &record->image, change->roomless);
        }
        return true;
    }
    ask->images += change->copies > 0;
    ask->copies += change->copies;
    ask->bytes += change->bytes;
    if (ask->kind == ASK_DRAIN && change->short_of && has_host(ask, &record->image)) {
        ask->stuck++;
        ask->without_room += change->roomless;
        int host = plan_find(&ask->walk.plan, ask->host);
        if (change->roomless &&
            (host < 0 || plan_unit_set(record->image.unit, host, UNIT_SURVEYED))) {
            ask->stuck_bytes += size;
        }
    }
    if (ask->walk.plan.cautious && (change->copies > 0 || change->roomless) &&
        has_host(ask, &record->image)) {
        overlap_add(&ask->largest, &ask->walk.plan, record);
    }
    return true;
}

/* This may free the question, and with the last one also the cluster. */
static void end(struct ask *ask, int status)
{
    struct cluster *c = ask->c;
    json_decref(ask->lost);
    plan_walk_end(&ask->walk);
    ask->done(ask, status);
    cluster_unpend(c);
}

/* A paused drain counts as one that goes on, because the question is what it still has to move. */
static int resume_drains(struct cluster *c, struct plan_host *hosts, size_t count)
{
    hosts_auto_t *records = NULL;
    int rv = hosts_read(c, &records);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < count; i++) {
        const struct host *host = hosts_by_id(records, hosts[i].id);
        hosts[i].leaving = hosts[i].leaving || (host != NULL && host->paused);
    }
    return 0;
}

static bool is_rebalancing(struct cluster *c)
{
    json_auto_t *order = planner_order(c);
    return planner_is_running(order) || planner_is_paused(order);
}

static bool begin(struct ask *ask)
{
    struct cluster *c = ask->c;
    struct plan_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = planner_hosts(c, hosts);
    bool cautious = false; /* the question is whether a drain can begin, and no host has tried */
    for (size_t i = 0; i < count && ask->kind == ASK_DRAIN; i++) {
        if (hosts[i].id == ask->host) {
            cautious = !hosts[i].leaving && !ask->overlaps;
            hosts[i].leaving = hosts[i].closed = true;
        }
    }
    if (ask->kind == ASK_JOBS && resume_drains(c, hosts, count) != 0) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        ask->left[i].listed = hosts[i].blind; /* no record names all that a failed disk has */
    }
    plan_walk_begin(&ask->walk, hosts, count, planner_replicas(c), planner_least(c),
                    ask->kind == ASK_REBALANCE || (ask->kind == ASK_JOBS && is_rebalancing(c)));
    ask->walk.whole = true;
    ask->walk.plan.cautious = cautious;
    ask->walk.refusals = c->placement->refusals;
    return count > 0;
}

/* Those who ask the same and wait at this moment get the answer, too. Later ones do not, because
 * some images may have changed after they were looked at. */
static void invite(struct ask *first)
{
    list_each(link, &first->c->placement->surveys->questions)
    {
        struct ask *ask = container_of(link, struct ask, link);
        ask->invited = ask->kind == first->kind && ask->host == first->host &&
                       ask->overlaps == first->overlaps;
    }
}

static void copy_answer(struct ask *to, const struct ask *from)
{
    to->images = from->images;
    to->copies = from->copies;
    to->bytes = from->bytes;
    to->stuck = from->stuck;
    to->without_room = from->without_room;
    to->stuck_bytes = from->stuck_bytes;
    to->incomplete = from->incomplete;
    to->unseen = from->unseen;
    to->largest = from->largest;
    memcpy(to->left, from->left, sizeof(to->left));
    memcpy(to->lacking, from->lacking, sizeof(to->lacking));
    memcpy(to->moving, from->moving, sizeof(to->moving));
    memcpy(to->untaken, from->untaken, sizeof(to->untaken));
    memcpy(to->roomless, from->roomless, sizeof(to->roomless));
    to->walk.plan = from->walk.plan; /* the rest of the walk has memory that @from will free */
    to->begun = from->begun;
}

/* Looks at the next images. TSR_EAGAIN: there are more. */
static int continue_walk(struct ask *ask)
{
    if (!ask->c->leader) {
        return ask->c->closing ? TSR_ECANCELED : TSR_ENOTLEADER;
    }
    if (!ask->begun && begin(ask)) {
        ask->begun = true;
        ask->lost = lost_manifests(ask->c);
        invite(ask);
    }
    int rv = ask->begun ? plan_walk_step(&ask->walk, ask->c->o.meta, SLICE, each, ask) : TSR_EAGAIN;
    return rv == TSR_EAGAIN && cluster_now(ask->c) >= ask->deadline_ms ? TSR_ETIMEOUT : rv;
}

/* One question after the other, so that the control loop does one slice at a time, however many
 * questions there are. */
static void on_timer(struct timer *t)
{
    struct cluster *c = container_of(t, struct surveys, timer)->c;
    struct list *questions = &c->placement->surveys->questions;
    tsr_assert(!list_empty(questions));
    struct ask *first = container_of(questions->next, struct ask, link);
    struct list answered, *link;
    int rv = continue_walk(first);
    if (rv == TSR_EAGAIN) {
        timer_start(t, first->begun ? 1 : WAIT_MS);
        return;
    }
    list_init(&answered);
    list_each(other, questions)
    {
        struct ask *ask = container_of(other, struct ask, link);
        if (ask != first && ask->invited && rv == 0) {
            copy_answer(ask, first);
            list_remove(other);
            list_push(&answered, other);
        }
    }
    list_remove(&first->link);
    list_push(&answered, &first->link);
    if (!list_empty(questions)) {
        timer_start(t, 1);
    }
    while ((link = list_pop(&answered)) != NULL) {
        end(container_of(link, struct ask, link), rv);
    }
}

struct surveys *surveys_new(struct cluster *c)
{
    struct surveys *surveys = tsr_need(calloc(1, sizeof(*surveys)));
    surveys->c = c;
    list_init(&surveys->questions);
    timer_init(&surveys->timer, c->o.loop, on_timer);
    return surveys;
}

void ask_start(struct ask *ask)
{
    struct cluster *c = ask->c;
    ask->deadline_ms = cluster_now(c) + DEADLINE_MS;
    cluster_pend(c);
    if (list_empty(&c->placement->surveys->questions)) {
        timer_start(&c->placement->surveys->timer, 1);
    }
    list_push(&c->placement->surveys->questions, &ask->link);
}

void ask_fail(struct cluster_op *op, const struct ask *ask, int status)
{
    if (status == TSR_ENOTLEADER) {
        refusal_lead_lost(op);
    } else if (status == TSR_ETIMEOUT) {
        op_fail(op, status, "%s",
                ask->begun ? "there are too many images to look at in time: try again"
                           : planner_unheard);
    } else {
        op_fail(op, status, "the images could not be read");
    }
}
