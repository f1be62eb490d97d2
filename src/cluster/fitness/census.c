/* A status says how many images lack replicas, and must not read every record for that. So each
 * host counts the images by the set of hosts that hold them (census.h). It keeps the last complete
 * count for answers, while the next one may be running in slices. */
#include "cluster/fitness/census.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "cluster/fitness/roster.h"
#include "tessera/base/assert.h"
#include "tessera/base/map.h"
#include "tessera/base/need.h"
#include "tessera/meta.h"
#include "tessera/meta/walk.h"

enum {
    SLICE = 4096, /* records in one step: a few milliseconds */
    STEP_MS = 2,
    LOOK_MS = 5000,
    SHARE = 30, /* the count of a large library may take a thirtieth of the loop's time */
    KEY_BYTES = offsetof(struct image_group, count),
};

struct count {
    struct tolerance members; /* the sets of the groups refer to these hosts */
    struct map groups;
    json_t *damage;
    uint64_t index; /* of the store when the count began */
    uint64_t work_ns;
    struct meta_walk walk;
    bool large, failed;
};

struct census {
    struct cluster *c;
    struct timer timer;
    struct count *done, *running;
    uint64_t next_ms;
    struct image_group *lent;
};

static void count_free(struct count *n)
{
    size_t at = 0, size;
    const void *key;
    void *group;
    if (n == NULL) {
        return;
    }
    while (map_next(&n->groups, &at, &key, &size, &group)) {
        free(group);
    }
    map_free(&n->groups);
    json_decref(n->damage);
    free(n);
}

static bool count_image(void *arg, const struct meta_text *record)
{
    struct count *n = arg;
    struct image_group key;
    char id[UUID_TEXT + 1];
    if (!tolerance_group(&n->members, record, n->damage, &key, id)) {
        return true;
    }
    struct image_group *group = map_get(&n->groups, &key, KEY_BYTES);
    if (group == NULL) {
        group = calloc(1, sizeof(*group));
        if (group == NULL ||
            map_put(&n->groups, memcpy(group, &key, KEY_BYTES), KEY_BYTES, group) != 0) {
            free(group);
            n->failed = true;
            return false;
        }
    }
    if (group->count < TOLERANCE_NAMED) {
        memcpy(group->ids[group->count], id, sizeof(id));
    }
    group->count++;
    return true;
}

/* Begins a count if the last one may be outdated. */
static void begin(struct census *s, const json_t *hosts, struct meta_view *view)
{
    json_t *damage = tolerance_damage(hosts);
    uint64_t index = meta_view_index(view);
    bool same = s->done != NULL && s->done->index == index && json_equal(s->done->damage, damage);
    s->running = same || json_array_size(hosts) == 0 ? NULL : calloc(1, sizeof(*s->running));
    if (s->running == NULL) {
        json_decref(damage);
        return;
    }
    tolerance_read(&s->running->members, hosts, 0, 0);
    map_init(&s->running->groups);
    s->running->damage = damage;
    s->running->index = index;
}

/* If the store cannot be read, the last count stays. */
static void count_slice(struct census *s, struct meta_view *view)
{
    struct count *n = s->running;
    uint64_t began_ns = loop_now_ns(s->c->o.loop);
    int rv = meta_walk_step_in(&n->walk, view, SLICE, count_image, n);
    n->work_ns += loop_now_ns(s->c->o.loop) - began_ns;
    if (rv != 0 || n->failed) {
        count_free(n);
    } else if (!n->walk.ended) {
        n->large = true;
        timer_start(&s->timer, STEP_MS);
        return;
    } else {
        count_free(s->done);
        s->done = n;
        s->next_ms = n->large ? cluster_now(s->c) + SHARE * n->work_ns / 1000000 : 0;
    }
    s->running = NULL;
}

static bool is_due(struct census *s)
{
    return s->running == NULL && cluster_now(s->c) >= s->next_ms;
}

static void step(struct census *s, const json_t *hosts)
{
    meta_view_auto_t *view = NULL;
    if (meta_view_open(s->c->o.meta, &view) != 0) {
        return;
    }
    if (is_due(s)) {
        begin(s, hosts, view);
    }
    if (s->running != NULL) {
        count_slice(s, view);
    }
}

static void on_timer(struct timer *timer)
{
    struct census *s = container_of(timer, struct census, timer);
    json_auto_t *hosts = is_due(s) ? roster_read(s->c) : NULL;
    timer_start(timer, LOOK_MS);
    step(s, hosts);
}

void census_start(struct cluster *c)
{
    c->census = tsr_need(calloc(1, sizeof(*c->census)));
    c->census->c = c;
    timer_init(&c->census->timer, c->o.loop, on_timer);
    timer_start(&c->census->timer, LOOK_MS);
}

void census_end(struct cluster *c)
{
    struct census *s = c->census;
    if (s != NULL) {
        timer_stop(&s->timer);
        count_free(s->done);
        count_free(s->running);
        free(s->lent);
        free(s);
        c->census = NULL;
    }
}

/* Hosts may have joined or left since the count. */
static uint64_t translate(uint64_t set, const uint64_t now[CLUSTER_HOSTS_MAX])
{
    uint64_t out = 0;
    for (; set != 0; set &= set - 1) {
        out |= now[__builtin_ctzll(set)];
    }
    return out;
}

bool census_fill(struct cluster *c, const json_t *hosts, struct tolerance *t)
{
    struct census *s = c->census;
    uint64_t now[CLUSTER_HOSTS_MAX] = {0};
    size_t at = 0, size;
    const void *key;
    void *group;
    if (s != NULL && is_due(s)) {
        step(s, hosts);
    }
    if (s == NULL || s->done == NULL) {
        return false;
    }
    free(s->lent);
    t->groups = s->lent = calloc(s->done->groups.count + 1, sizeof(*s->lent));
    for (size_t i = 0; i < s->done->members.count; i++) {
        now[i] = tolerance_host(t, s->done->members.hosts[i].id);
    }
    while (s->lent != NULL && map_next(&s->done->groups, &at, &key, &size, &group)) {
        struct image_group *copy = memcpy(&s->lent[t->group_count++], group, sizeof(*copy));
        copy->whole = translate(copy->whole, now);
        copy->awaited = translate(copy->awaited, now);
    }
    return s->lent != NULL;
}
