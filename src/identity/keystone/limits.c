#include "tessera/identity/keystone_limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/keystone/catalog.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/usage.h"
#include "tessera/meta/directory.h"

enum {
    TICK_MS = 1000,
    LOOK_AGAIN_MS = 60000,
    TRY_AGAIN_MS = 10000,
    COMMANDS_MAX = 100, /* in one entry of the log */
    PAGE = 500,
    LIST_MS = 300000, /* Keystone needs seconds for a few thousand limits */
};

static const char *const resources[] = {"image_size_total", "image_stage_total",
                                        "image_count_total", "image_count_uploading"};

struct keystone_limits {
    struct keystone_limits_options o;
    struct timer timer;
    struct work work;
    struct meta_submit submit;
    bool busy;
    uint64_t next_ms;
    const char *region; /* of the work */
    json_t *wanted;     /* out of the work */
    const char *gap;    /* why `wanted` may lack limits of projects; NULL: it has all */
    struct err err;
    char trouble[ERR_MSG_SIZE];
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* --- what Keystone's lists say ---------------------------------------------------------------- */

static bool is_ours(const char *name)
{
    for (int i = 0; i < LIMIT_NUMBER; i++) {
        if (name != NULL && strcmp(meta_limit_names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* Those for all regions come first, so that the region's own replace them. */
static bool take(json_t *out, const json_t *list, const char *region, const char *number_key)
{
    size_t i;
    json_t *limit;
    json_array_foreach((json_t *)(uintptr_t)list, i, limit)
    {
        bool registered = strcmp(number_key, "default_limit") == 0;
        const char *of = registered ? meta_quota_all : json_str(limit, "project_id");
        const char *name = json_str(limit, "resource_name"), *where = json_str(limit, "region_id");
        json_t *number = json_object_get(limit, number_key);
        bool here = region == NULL ? where == NULL : where != NULL && strcmp(where, region) == 0;
        if (of == NULL || !here || !is_ours(name) || !json_is_integer(number)) {
            continue; /* of a domain, of another region, or of what has no quota here */
        }
        if (json_object_get(out, of) == NULL) {
            (void)json_object_set_new(out, of, json_object());
        }
        if (json_object_set(json_object_get(out, of), name, number) != 0) {
            return false;
        }
    }
    return true;
}

json_t *keystone_limits_read(const json_t *registered, const json_t *limits, const char *region)
{
    json_t *out = json_object();
    if (!take(out, registered, NULL, "default_limit") ||
        !take(out, registered, region, "default_limit") ||
        !take(out, limits, NULL, "resource_limit") ||
        !take(out, limits, region, "resource_limit")) {
        json_decref(out);
        return NULL;
    }
    return out;
}

/* --- asking Keystone: on its threads ---------------------------------------------------------- */

static int read_limits(struct keystone_limits *l, const char *service_id,
                       struct keystone_list *list)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/%s?service_id=%.64s", list->key, service_id);
    list->path = path;
    list->part_by = "resource_name";
    list->parts = resources;
    list->part_count = array_len(resources);
    list->extra_ms = LIST_MS;
    int rv = keystone_list_read(l->o.keystone, list, &l->err);
    list->path = NULL;
    return rv;
}

/* Keystone before 29 shows the token of a project only that project's limits, and does not say so.
 * A limit of another project is the only proof that we see all. */
static bool shows_other_projects(struct keystone *k, const json_t *limits)
{
    char own[sizeof(k->login.project)];
    pthread_mutex_lock(&k->lock);
    memcpy(own, k->login.project, sizeof(own));
    pthread_mutex_unlock(&k->lock);
    for (size_t i = 0; i < json_array_size(limits); i++) {
        if (strcmp(json_str_or(json_array_get(limits, i), "project_id", own), own) != 0) {
            return true;
        }
    }
    return false;
}

static const char *find_gap(struct keystone *k, const struct keystone_list *limits)
{
    if (limits->cut) {
        return "Keystone truncates its list of limits, so some projects keep the limits that they "
               "had. Raise list_limit in [unified_limit] of keystone.conf";
    }
    if (limits->token == NULL && !shows_other_projects(k, limits->items)) {
        return "the application credential sees no limits of other projects, which Keystone before "
               "29 hides from it. Projects keep the limits that they had. Use keystone_username "
               "with the role reader on the system";
    }
    return NULL;
}

static int get_limits(struct keystone_limits *l, const char *token)
{
    struct keystone_list services = {
        .token = token, .path = "/services?type=image", .key = "services"};
    struct keystone_list registered = {.token = token, .key = "registered_limits"};
    struct keystone_list limits = {.token = token, .key = "limits", .may_be_cut = true};
    int rv = keystone_list_read(l->o.keystone, &services, &l->err);
    json_auto_t *found = services.items;
    if (rv != 0) {
        return rv;
    }
    const char *id = json_str_or(catalog_best_service(found), "id", "");
    if (id[0] == '\0') {
        return err_set(&l->err, TSR_ENOENT, "Keystone knows no image service");
    }
    rv = read_limits(l, id, &registered);
    json_auto_t *defaults = registered.items;
    if (rv != 0) {
        return rv;
    }
    rv = read_limits(l, id, &limits);
    json_auto_t *of_projects = limits.items;
    if (rv != 0) {
        return rv;
    }
    l->gap = find_gap(l->o.keystone, &limits);
    l->wanted = keystone_limits_read(defaults, of_projects, l->region);
    return l->wanted != NULL ? 0 : TSR_ENOMEM;
}

/* Limits of all projects are shown to users with a role on the system, to whom a token of the
 * system is given. An application credential has its own scope: then the usual token has to do. */
static void work_run(struct work *work)
{
    struct keystone_limits *l = container_of(work, struct keystone_limits, work);
    char token[TOKEN_TEXT_MAX + 1];
    bool of_system = l->o.keystone->o.appcred_id[0] == '\0';
    l->err = (struct err){0};
    int rv = of_system ? keystone_login_system(l->o.keystone, token, &l->err) : 0;
    if (rv == 0) {
        rv = get_limits(l, of_system ? token : NULL);
    }
    if (rv != 0 && l->err.code == 0) {
        (void)err_set(&l->err, rv, "%s", err_text(rv));
    }
    explicit_bzero(token, sizeof(token));
}

/* --- the quota entries ------------------------------------------------------------------------ */

/* @entry (NULL: there is none) as it shall be; NULL: it is so. What Keystone has no limit for, as
 * user_storage_quota, stays. A limit is lifted only if @limits is known to be @whole. */
static json_t *entry_next(const json_t *entry, const json_t *limits, bool whole)
{
    json_t *next = entry != NULL ? json_copy((json_t *)(uintptr_t)entry) : json_object();
    for (size_t i = 0; i < array_len(resources); i++) {
        json_t *limit = json_object_get(limits, resources[i]);
        if (limit != NULL) {
            (void)json_object_set(next, resources[i], limit);
        } else if (whole) {
            (void)json_object_del(next, resources[i]);
        }
    }
    if (json_equal(next, entry) || (entry == NULL && json_object_size(next) == 0)) {
        json_decref(next);
        return NULL;
    }
    return next;
}

static void add_command(const struct keystone_limits *l, json_t *commands, const char *id,
                        const json_t *entry)
{
    if (json_array_size(commands) == COMMANDS_MAX) {
        return;
    }
    bool whole = l->gap == NULL || strcmp(id, meta_quota_all) == 0;
    json_t *next = entry_next(entry, json_object_get(l->wanted, id), whole);
    if (next != NULL) {
        int64_t version = json_int(entry, "version", 0);
        (void)json_set_int(next, "version", version + 1);
        (void)json_array_append_new(commands,
                                    json_pack("{s:s,s:s,s:s,s:o,s:s,s:I}", "op", "dir.put", "kind",
                                              dir_kind_name(DIR_QUOTA), "id", id, "value", next,
                                              "if", "any", "version", (json_int_t)version));
    }
}

/* What the store has and Keystone has not, or otherwise; then what is new. */
static int find_commands(struct keystone_limits *l, json_t *commands)
{
    struct meta_view *view = NULL;
    json_t *page = NULL, *entry, *limits;
    json_auto_t *fresh = json_copy(l->wanted);
    char after[200] = "";
    const char *project;
    size_t i, count = PAGE;
    int rv = meta_view_open(l->o.meta, &view);
    while (rv == 0 && count == PAGE) {
        rv = meta_dir_list(view, DIR_QUOTA, "", after, PAGE, &page);
        count = rv == 0 ? json_array_size(page) : 0;
        json_array_foreach(page, i, entry)
        {
            const char *id = json_str_or(entry, "id", "");
            add_command(l, commands, id, entry);
            (void)json_object_del(fresh, id);
            (void)str_copy(after, sizeof(after), id);
        }
        json_decref(page);
        page = NULL;
    }
    meta_view_close(view);
    json_object_foreach(fresh, project, limits)
    {
        if (rv == 0) {
            add_command(l, commands, project, NULL);
        }
    }
    return rv;
}

/* --- the duty --------------------------------------------------------------------------------- */

static void finish(struct keystone_limits *l, uint64_t again_ms)
{
    l->busy = false;
    l->next_ms = loop_now_ms(l->o.loop) + again_ms;
    json_decref(l->wanted);
    l->wanted = NULL;
    if (l->close_cb != NULL) {
        void (*cb)(void *) = l->close_cb;
        void *arg = l->close_arg;
        free(l);
        cb(arg);
    }
}

static void failed(struct keystone_limits *l, const char *text)
{
    if (strcmp(l->trouble, text) != 0) {
        log_warn("keystone", "the limits of projects are not imported: %s", text);
    }
    (void)str_copy(l->trouble, sizeof(l->trouble), text);
    finish(l, TRY_AGAIN_MS);
}

static void store(struct keystone_limits *l);

static void stored(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct keystone_limits *l = req->arg;
    (void)result;
    if (status != 0) {
        failed(l, err->msg[0] != '\0' ? err->msg : err_text(status));
    } else {
        store(l); /* there may be more */
    }
}

static void store(struct keystone_limits *l)
{
    json_t *commands = json_array();
    int rv = l->close_cb != NULL ? TSR_ECANCELED : find_commands(l, commands);
    if (rv != 0) {
        json_decref(commands);
        failed(l, err_text(rv));
        return;
    }
    if (json_array_size(commands) == 0) {
        json_decref(commands);
        (void)str_copy(l->trouble, sizeof(l->trouble), l->gap != NULL ? l->gap : "");
        finish(l, LOOK_AGAIN_MS);
        return;
    }
    log_info("keystone", "limits of %zu projects are changed", json_array_size(commands));
    l->submit = (struct meta_submit){
        .loop = l->o.loop,
        .command = meta_mark_routine(json_pack("{s:s,s:o}", "op", "batch", "commands", commands)),
        .cb = stored,
        .arg = l};
    loop_random(l->o.loop, l->submit.id, sizeof(l->submit.id));
    meta_submit(l->o.meta, &l->submit);
}

static void work_done(struct work *work)
{
    struct keystone_limits *l = container_of(work, struct keystone_limits, work);
    if (l->err.code != 0) {
        failed(l, l->err.msg);
    } else {
        store(l);
    }
}

static void tick(struct timer *timer)
{
    struct keystone_limits *l = container_of(timer, struct keystone_limits, timer);
    timer_start(&l->timer, TICK_MS);
    if (!l->o.leads(l->o.arg)) {
        l->trouble[0] = '\0';
        l->next_ms = 0;
    } else if (!l->busy && loop_now_ms(l->o.loop) >= l->next_ms) {
        l->busy = true;
        l->region = l->o.region;
        l->work = (struct work){.loop = l->o.loop, .run = work_run, .done = work_done};
        pool_submit(l->o.keystone->o.duty_pool, &l->work);
    }
}

/* --- life ------------------------------------------------------------------------------------- */

int keystone_limits_new(const struct keystone_limits_options *options, struct keystone_limits **out)
{
    struct keystone_limits *l = calloc(1, sizeof(*l));
    if (l == NULL) {
        return TSR_ENOMEM;
    }
    l->o = *options;
    timer_init(&l->timer, options->loop, tick);
    timer_start(&l->timer, TICK_MS);
    *out = l;
    return 0;
}

void keystone_limits_set_region(struct keystone_limits *limits, const char *region)
{
    limits->o.region = region;
}

void keystone_limits_close(struct keystone_limits *limits, void (*cb)(void *arg), void *arg)
{
    timer_stop(&limits->timer);
    limits->close_cb = cb;
    limits->close_arg = arg;
    if (!limits->busy) {
        finish(limits, 0);
    }
}

bool keystone_limits_trouble(const struct keystone_limits *limits, char *text, size_t size)
{
    (void)str_copy(text, size, limits->trouble);
    return limits->trouble[0] != '\0';
}
