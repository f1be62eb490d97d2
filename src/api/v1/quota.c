/* /v1/quotas: what projects may store, and what they use. "default" stands for the limits of
 * projects that have none of their own. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/identity/face.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/usage.h"
#include "tessera/meta/directory.h"

static const char all_projects[] = "default";

/* --- which project -------------------------------------------------------------------------- */

/* The id of the quota entry that the path names. */
static int entry_of(struct api_req *r, struct meta_view *view, char out[IDENT_PROJECT_MAX])
{
    if (strcmp(r->args[0], all_projects) == 0) {
        (void)str_copy(out, IDENT_PROJECT_MAX, meta_quota_all);
        return 0;
    }
    return ident_project_named(r, view, r->args[0], out);
}

/* --- reading -------------------------------------------------------------------------------- */

static json_t *own_limits(const json_t *entry)
{
    json_t *out = json_object();
    for (int i = 0; i < LIMIT_NUMBER; i++) {
        json_t *value = json_object_get(entry, meta_limit_names[i]);
        if (value != NULL) {
            (void)json_object_set(out, meta_limit_names[i], value);
        }
    }
    return out;
}

/* Sizes in bytes. NULL: the store failed. */
static json_t *usage_of(struct meta_view *view, const char *project)
{
    struct meta_usage u = {0};
    if (meta_usage_get(view, project, &u) != 0 || meta_usage_add_reserved(view, project, &u) != 0) {
        return NULL;
    }
    return json_pack("{s:I, s:I, s:I, s:I}", "size_bytes", (json_int_t)u.size, "stage_bytes",
                     (json_int_t)u.stage, "images", (json_int_t)u.count, "uploading",
                     (json_int_t)u.uploading);
}

/* NULL: the store failed. */
static json_t *quota_json(struct meta_view *view, const char *id, const json_t *entry)
{
    bool all = strcmp(id, meta_quota_all) == 0;
    struct meta_quota quota;
    json_t *limits = json_object();
    if (meta_quota_get(view, all ? NULL : id, &quota) != 0) {
        json_decref(limits);
        return NULL;
    }
    for (int i = 0; i < LIMIT_NUMBER; i++) {
        (void)json_set_int(limits, meta_limit_names[i], quota.limit[i]);
    }
    json_t *out = json_pack("{s:s, s:o, s:o}", "project_id", all ? all_projects : id, "own",
                            own_limits(entry), "limits", limits);
    if (!all && json_object_set_new(out, "usage", usage_of(view, id)) != 0) {
        json_decref(out);
        return NULL;
    }
    return out;
}

/* A quota costs some 50 us, most of them for the use of the project. */
enum { STEP_QUOTAS = 16 };

struct quota_list {
    struct api_steps steps;
    char after[IDENT_PROJECT_MAX];
    struct buf text;
    bool with_owners; /* projects without limits of their own follow, if they own an image */
};

static int add_quota(struct quota_list *l, const char *id, const json_t *entry)
{
    json_auto_t *quota = quota_json(l->steps.view, id, entry);
    char_auto_t *text = quota != NULL ? json_text(quota, NULL) : NULL;
    (void)buf_append_str(&l->text, l->text.size == 0 ? "{\"quotas\":[" : ",");
    return text != NULL ? buf_append_str(&l->text, text) : TSR_EIO;
}

/* The limits of all projects come first if they are the built-in ones, which have no entry. */
static int add_built_in(struct quota_list *l)
{
    json_auto_t *entry = NULL;
    int rv = meta_dir_get(l->steps.view, DIR_QUOTA, meta_quota_all, &entry);
    return rv == TSR_ENOENT ? add_quota(l, meta_quota_all, NULL) : rv;
}

static int owner_step(struct api_steps *steps)
{
    struct quota_list *l = container_of(steps, struct quota_list, steps);
    json_auto_t *ids = tsr_need(json_array());
    int rv = meta_usage_owners(steps->view, l->after, STEP_QUOTAS, ids);
    for (size_t i = 0; i < json_array_size(ids) && rv == 0; i++) {
        json_auto_t *entry = NULL;
        (void)str_copy(l->after, sizeof(l->after), json_string_value(json_array_get(ids, i)));
        bool reserved =
            strcmp(l->after, meta_quota_all) == 0 || strcmp(l->after, all_projects) == 0;
        rv = reserved ? 0 : meta_dir_get(steps->view, DIR_QUOTA, l->after, &entry);
        if (rv == TSR_ENOENT) {
            rv = add_quota(l, l->after, NULL);
        }
    }
    return rv == 0 && json_array_size(ids) == STEP_QUOTAS ? TSR_EAGAIN : rv;
}

static int quota_step(struct api_steps *steps)
{
    struct quota_list *l = container_of(steps, struct quota_list, steps);
    json_auto_t *entries = NULL;
    json_t *entry;
    size_t i;
    int rv = l->after[0] == '\0' ? add_built_in(l) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_list(steps->view, DIR_QUOTA, "", l->after, STEP_QUOTAS, &entries);
    if (rv != 0) {
        return rv;
    }
    json_array_foreach(entries, i, entry)
    {
        (void)str_copy(l->after, sizeof(l->after), json_str_or(entry, "id", ""));
        rv = add_quota(l, l->after, entry);
        if (rv != 0) {
            return rv;
        }
    }
    if (json_array_size(entries) == STEP_QUOTAS) {
        return TSR_EAGAIN;
    }
    l->after[0] = '\0';
    steps->step = owner_step;
    return l->with_owners ? TSR_EAGAIN : 0;
}

static void quota_end(struct api_steps *steps, struct api_req *r, int status)
{
    struct quota_list *l = container_of(steps, struct quota_list, steps);
    if (r != NULL && status == 0) {
        status = buf_append_str(&l->text, "]}");
    }
    if (r != NULL && status != 0) {
        api_error(r, status, NULL);
    } else if (r != NULL) {
        api_json_text(r, 200, l->text.data, l->text.size);
    }
    buf_free(&l->text);
    free(l);
}

static void quota_list(struct api_req *r)
{
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    struct quota_list *l = tsr_need(calloc(1, sizeof(*l)));
    l->steps = (struct api_steps){.r = r, .view = view, .step = quota_step, .end = quota_end};
    const char *owners = api_param(r, "owners");
    l->with_owners = owners != NULL && strcmp(owners, "true") == 0;
    api_steps_start(&l->steps);
}

static void reply_quota(struct api_req *r, struct meta_view *view, const char *id)
{
    json_auto_t *entry = NULL;
    int rv = meta_dir_get(view, DIR_QUOTA, id, &entry);
    json_t *shown = rv == 0 || rv == TSR_ENOENT ? quota_json(view, id, entry) : NULL;
    if (shown != NULL) {
        api_json(r, 200, json_pack("{s:o}", "quota", shown));
    } else {
        api_error(r, rv != 0 && rv != TSR_ENOENT ? rv : TSR_EIO, NULL);
    }
}

static void quota_show(struct api_req *r)
{
    char id[IDENT_PROJECT_MAX];
    meta_view_auto_t *view = api_view(r);
    if (view == NULL) {
        return;
    }
    if (entry_of(r, view, id) == 0) {
        reply_quota(r, view, id);
    }
}

/* Like /v2/info/usage, this shows the default limits to a caller without a project. */
static void quota_show_own(struct api_req *r)
{
    const char *project = r->caller.project_id;
    meta_view_auto_t *view = api_view(r);
    if (view != NULL) {
        reply_quota(r, view, project[0] != '\0' ? project : meta_quota_all);
    }
}

/* --- changing ------------------------------------------------------------------------------- */

static void refuse_limit(struct api_req *r, const char *name)
{
    buf_auto_t known = {0};
    for (int i = 0; i < LIMIT_NUMBER; i++) {
        (void)buf_printf(&known, "%s%s", i == 0 ? " The limits are " : ", ", meta_limit_names[i]);
    }
    (void)buf_append_str(&known, ".");
    api_errorf(r, TSR_EINVAL, "There is no limit %.64s.%s", name, known.failed ? "" : known.data);
}

/* Applies the body's limits to those of @entry. null removes a limit. */
static bool change_limits(struct api_req *r, json_t *entry)
{
    const json_t *given = json_obj(r->body, "limits");
    const char *name;
    json_t *value;
    if (given == NULL) {
        api_errorf(r, TSR_EINVAL, "The body must be {\"limits\": {NAME: NUMBER, ...}}.");
        return false;
    }
    json_object_foreach((json_t *)(uintptr_t)given, name, value)
    {
        if (meta_limit_find(name) < 0) {
            refuse_limit(r, name);
            return false;
        }
        if (json_is_null(value)) {
            (void)json_object_del(entry, name);
        } else if (!json_is_integer(value) || json_integer_value(value) < -1) {
            api_errorf(r, TSR_EINVAL, "%s must be a whole number; -1 is no limit.", name);
            return false;
        } else if (json_object_set(entry, name, value) != 0) {
            api_error(r, TSR_ENOMEM, NULL);
            return false;
        }
    }
    return true;
}

static void quota_set(struct api_req *r)
{
    char id[IDENT_PROJECT_MAX];
    json_t *entry = NULL, *shown = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    bool found = entry_of(r, view, id) == 0;
    int rv = found ? meta_dir_get(view, DIR_QUOTA, id, &entry) : 0;
    meta_view_close(view);
    if (rv == TSR_ENOENT) {
        entry = json_pack("{s:s}", "id", id);
    } else if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    if (!found || !change_limits(r, entry)) {
        json_decref(entry);
        return;
    }
    int64_t version = json_int(entry, "version", 0);
    (void)json_set_int(entry, "version", version + 1);
    shown =
        json_pack("{s:{s:s, s:o}}", "quota", "project_id", r->args[0], "own", own_limits(entry));
    struct ident_change change = {.status = 200, .reply = shown};
    change.command = ident_put(DIR_QUOTA, id, entry, "any");
    (void)json_set_int(change.command, "version", version);
    ident_submit(r, &change);
}

static void quota_delete(struct api_req *r)
{
    char id[IDENT_PROJECT_MAX];
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    bool found = entry_of(r, view, id) == 0;
    meta_view_close(view);
    if (found) {
        ident_submit(r, &(struct ident_change){.command = ident_delete(DIR_QUOTA, id),
                                               .status = 204,
                                               .missing = "No limits are set there."});
    }
}

const struct api_route api_quota_routes[] = {
    {HTTP_METHOD_GET, "/v1/quota", quota_show_own, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/quotas", quota_list, API_ADMIN | API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_GET, "/v1/quotas/{}", quota_show, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_PUT, "/v1/quotas/{}", quota_set, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/quotas/{}", quota_delete, API_ADMIN | API_READ | API_NO_BODY},
    {0},
};
