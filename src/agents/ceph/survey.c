/* The order of reading matters. An entry's name is gone only if a listing that is newer than the
 * entry lacks it. A name has no entry only if a listing that is older than the entries had it. So
 * each survey reads the catalog, then lists the pool, and keeps the listing for the next one. */
#include "agents/ceph/survey.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/need.h"
#include "tessera/base/str.h"

static void count(struct ceph_survey *s, const char *fact)
{
    (void)json_set_int(s->facts, fact, json_int(s->facts, fact, 0) + 1);
}

static struct ceph_case case_of(const struct ceph_survey *s, const char *id)
{
    struct ceph_case c = {.image = json_object_get(s->catalog.images, id),
                          .entry = json_object_get(s->catalog.entries, id),
                          .pool = json_str_or(s->catalog.service, "pool", ""),
                          .listed = json_object_get(s->names, id) != NULL,
                          .adopt = s->adopt};
    c.temp_listed = json_object_get(s->names, json_str(ceph_plan_entry(&c), "temp")) != NULL;
    c.damaged = json_equal(json_object_get(s->damaged, id), json_object_get(c.entry, "version"));
    return c;
}

/* A pool that does not answer may still have the name, and the job then tells the cause. */
static struct ceph_case case_where_it_is(const struct ceph_survey *s, const char *id)
{
    struct ceph_case c = case_of(s, id);
    if (!ceph_plan_is_in_former_pool(&c) || ceph_plan_decide(&c) == CEPH_PUT_BACK) {
        return c;
    }
    c.pool = json_str(c.entry, "pool");
    const json_t *names = json_object_get(s->former_names, c.pool);
    c.listed = !json_is_object(names) || json_object_get(names, id) != NULL;
    c.former = true;
    c.damaged = false;
    return c;
}

static enum ceph_lane lane_of(const struct ceph_survey *s, const struct ceph_task *t)
{
    if (t->action == CEPH_READ_BACK) {
        return CEPH_LANE_SNAPSHOTS;
    }
    if (t->action == CEPH_FILL) {
        bool refill = t->c.entry != NULL && json_str(t->c.entry, "temp") == NULL;
        return refill || json_object_get(s->backlog, t->name) != NULL ? CEPH_LANE_REST
                                                                      : CEPH_LANE_NEW;
    }
    return t->action < CEPH_ADOPT ? CEPH_LANE_NEW : CEPH_LANE_REST;
}

static void consider_image(struct ceph_survey *s, const char *id)
{
    static const char *const facts[] = {
        [CEPH_READY] = "ready",           [CEPH_WAITING] = "waiting",   [CEPH_WRITING] = "waiting",
        [CEPH_POSTED] = "posted",         [CEPH_MISSING] = "failed",    [CEPH_FAILED] = "failed",
        [CEPH_UNSUITABLE] = "unsuitable", [CEPH_REMOVING] = "removing", [CEPH_KEPT] = NULL};
    struct ceph_task task = {.name = id, .c = case_where_it_is(s, id)};
    enum ceph_state state = ceph_plan_state(&task.c);
    if (state == CEPH_POSTED && json_str(task.c.entry, "error") != NULL) {
        count(s, "failed");
    } else if (facts[state] != NULL) {
        count(s, facts[state]);
    }
    task.action = ceph_plan_decide(&task.c);
    task.lane = lane_of(s, &task);
    if (task.action != CEPH_NOTHING) {
        s->tasks[s->count++] = task;
    }
}

static void consider_name(struct ceph_survey *s, const char *name, const json_t *temps)
{
    struct ceph_case c = case_of(s, name);
    if (ceph_plan_expects(&c) || json_object_get(temps, name) != NULL) {
        return;
    }
    if (json_object_get(s->names_before, name) == NULL) {
        s->unsure = true;
    } else if (ceph_plan_is_temporary(name, json_str_or(s->catalog.service, "temp_prefix", ""))) {
        s->tasks[s->count++] =
            (struct ceph_task){.action = CEPH_SWEEP, .name = name, .lane = CEPH_LANE_REST};
        count(s, "removing");
    } else {
        (void)json_array_append_new(s->strays, json_string(name));
        count(s, "strays");
    }
}

/* Removals make room. Images that never had a copy come before refills, and small ones first. */
static int64_t rank_of(const struct ceph_task *t, int level)
{
    const int64_t ranks[] = {t->lane != CEPH_LANE_REST ? (int64_t)t->action : CEPH_SWEEP,
                             t->action < CEPH_REMOVE, t->c.entry != NULL,
                             json_int(t->c.image, "size", 0)};
    return ranks[level];
}

static int compare_tasks(const void *left, const void *right)
{
    const struct ceph_task *a = left, *b = right;
    for (int level = 0; level < 4; level++) {
        if (rank_of(a, level) != rank_of(b, level)) {
            return rank_of(a, level) < rank_of(b, level) ? -1 : 1;
        }
    }
    return strcmp(a->name, b->name);
}

static void begin_anew(struct ceph_survey *s)
{
    size_t most = json_object_size(s->catalog.images) + json_object_size(s->catalog.entries) +
                  json_object_size(s->names);
    free(s->tasks);
    json_decref(s->facts);
    json_decref(s->strays);
    s->tasks = tsr_need(calloc(most + 1, sizeof(*s->tasks)));
    s->facts =
        tsr_need(json_pack("{s:i,s:i,s:i,s:i,s:i,s:i,s:i}", "ready", 0, "waiting", 0, "failed", 0,
                           "posted", 0, "unsuitable", 0, "removing", 0, "strays", 0));
    s->strays = tsr_need(json_array());
    s->unsure = false;
}

static void consider_all(struct ceph_survey *s)
{
    json_auto_t *temps = tsr_need(json_object());
    bool first = s->backlog == NULL;
    const char *key;
    json_t *value;
    begin_anew(s);
    s->backlog = first ? tsr_need(json_object()) : s->backlog;
    json_object_foreach(s->catalog.images, key, value)
    {
        if (first && json_str(value, "sha512") != NULL) {
            (void)json_object_set(s->backlog, key, json_true());
        }
        consider_image(s, key);
    }
    json_object_foreach(s->catalog.entries, key, value)
    {
        (void)json_object_set(temps, json_str_or(value, "temp", ""), json_true());
        if (json_object_get(s->catalog.images, key) == NULL) {
            consider_image(s, key);
        }
    }
    json_object_foreach(s->names, key, value)
    {
        consider_name(s, key, temps);
    }
    qsort(s->tasks, s->count, sizeof(*s->tasks), compare_tasks);
}

/* This finds only suspects. The job that offers a copy again looks at it by itself. */
static int audit(struct ceph_survey *s, const struct ceph_rbd *r, struct err *err)
{
    json_auto_t *found = NULL;
    const char *id;
    json_t *entry;
    int rv = ceph_rbd_list_protected(r, json_object_size(s->names), &found, err);
    if (rv != 0) {
        return rv;
    }
    json_decref(s->damaged);
    s->damaged = tsr_need(json_object());
    json_object_foreach(s->catalog.entries, id, entry)
    {
        const json_t *copy = json_object_get(found, id);
        const char *rbd_id = json_str_or(entry, "rbd_id", ""); /* an old rbd lists no ids */
        int64_t size = json_int(copy, "size", -1);
        if (rbd_id[0] == '\0') {
            continue;
        }
        if (copy == NULL || strcmp(json_str_or(copy, "id", rbd_id), rbd_id) != 0 ||
            json_int(json_object_get(s->catalog.images, id), "size", size) != size) {
            (void)json_object_set(s->damaged, id, json_object_get(entry, "version"));
        }
    }
    return 0;
}

static bool has_a_copy(const struct ceph_survey *s)
{
    const char *id;
    json_t *entry;
    json_object_foreach(s->catalog.entries, id, entry)
    {
        if (json_str(entry, "rbd_id") != NULL && json_object_get(s->names, id) != NULL) {
            return true;
        }
    }
    return false;
}

static void list_former_pools(struct ceph_survey *s, const struct ceph_rbd *r)
{
    const char *id;
    json_t *entry;
    json_decref(s->former_names);
    s->former_names = tsr_need(json_object());
    json_object_foreach(s->catalog.entries, id, entry)
    {
        const struct ceph_case c = case_of(s, id);
        const char *pool = json_str(entry, "pool");
        if (!ceph_plan_is_in_former_pool(&c) || json_object_get(s->former_names, pool) != NULL) {
            continue;
        }
        struct ceph_rbd former = *r;
        json_t *names = NULL;
        (void)str_copy(former.pool, sizeof(former.pool), pool + UUID_TEXT + 1);
        int rv = ceph_rbd_list(&former, &names, NULL);
        if (rv != 0) {
            names = rv == TSR_ENOENT ? json_object() : json_null();
        }
        (void)json_object_set_new(s->former_names, pool, names);
    }
}

int ceph_survey_take(struct ceph_survey *s, struct connection *conn, const struct ceph_rbd *r,
                     struct err *err)
{
    s->count = 0;
    json_decref(s->names_before);
    s->names_before = s->names;
    s->names = NULL;
    int rv = ceph_catalog_is_current(&s->catalog) ? 0 : ceph_catalog_read(conn, &s->catalog, err);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_rbd_list(r, &s->names, err);
    if (rv == 0 && s->audit) {
        s->audit = false;
        rv = has_a_copy(s) ? audit(s, r, err) : 0;
    }
    if (rv == 0) {
        list_former_pools(s, r);
        consider_all(s);
    }
    return rv;
}

int ceph_survey_recount(struct ceph_survey *s, struct connection *conn)
{
    json_auto_t *strays = json_incref(json_object_get(s->facts, "strays"));
    s->count = 0;
    int rv = ceph_catalog_read(conn, &s->catalog, NULL);
    if (rv == 0) {
        json_decref(s->names); /* the listing is older than the entries */
        s->names = NULL;
        consider_all(s);
        (void)json_object_set(s->facts, "strays", strays);
    }
    return rv;
}

void ceph_survey_free(struct ceph_survey *s)
{
    ceph_catalog_free(&s->catalog);
    free(s->tasks);
    json_decref(s->facts);
    json_decref(s->strays);
    json_decref(s->names);
    json_decref(s->names_before);
    json_decref(s->former_names);
    json_decref(s->damaged);
    json_decref(s->backlog);
}
