/* /v1/jobs: everything that takes long in the cluster. The leader lists drains, the rebalance,
 * repairs and scrubs (cluster/jobs/). Imports are added here from the store, as any host can read
 * them. A project sees only its own imports, and nobody those of an image that is hidden from
 * them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/face.h"
#include "api/v1/cluster.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/model/old_text.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/image/import.h"
#include "tessera/image/import_turns.h"
#include "tessera/image/visible.h"
#include "tessera/meta.h"
#include "tessera/meta/tasks.h"
#include "tessera/meta/directory.h"

enum { ENDED_MAX = 1000, SLICE = 32, SAME_MAX = 100 };

static bool is_admin(const struct api_req *r)
{
    return r->caller.local_admin || caller_is_admin(&r->caller);
}

/* --- imports ---------------------------------------------------------------------------------- */

static void put_number(json_t *out, const char *key, int64_t value)
{
    (void)json_object_set_new(out, key, value >= 0 ? json_integer((json_int_t)value) : json_null());
}

static void put_time(json_t *out, const char *key, int64_t us)
{
    char text[TIME_TEXT];
    if (us > 0) {
        time_format_seconds(us, text);
    }
    (void)json_set_str(out, key, us > 0 ? text : NULL);
}

static void put_progress(json_t *out, const json_t *task, bool runs)
{
    int64_t done = json_int(task, "bytes_done", -1), total = json_int(task, "bytes_total", -1);
    int64_t us = json_int(task, "updated_at", 0) - json_int(task, "created_at", 0);
    int64_t rate = runs && done > 0 && us > 0 ? (int64_t)((double)done / (double)us * 1e6) : -1;
    put_number(out, "bytes_done", done);
    put_number(out, "bytes_total", image_task_waits(task) ? -1 : total);
    put_number(out, "bytes_per_second", rate);
    put_number(out, "seconds_left",
               rate > 0 && total >= done ? (total - done + rate - 1) / rate : -1);
}

static const char *state_of(const json_t *task, const json_t *session)
{
    const char *status = json_str_or(task, "status", ""), *message = json_str(task, "message");
    if (strcmp(status, "success") == 0) {
        return "done";
    }
    if (strcmp(status, "failure") == 0) {
        return old_text_import_canceled(message) ? "canceled" : "failed";
    }
    return json_str(session, "id") != NULL ? "running" : "waiting"; /* for another host */
}

/* Who began the import, as a new reference in *out; NULL if nobody is known. */
static int name_of(struct meta_view *view, const json_t *task, json_t **out)
{
    json_auto_t *user = NULL;
    const char *id = json_str(task, "user_id");
    int rv = id != NULL ? meta_dir_get(view, DIR_USER, id, &user) : TSR_ENOENT;
    json_t *name = json_object_get(user, "name");
    *out = name != NULL ? json_incref(name) : id != NULL ? json_string(id) : NULL;
    return rv == TSR_ENOENT ? 0 : rv;
}

static int host_name(struct meta_view *view, const json_t *session, json_t **out)
{
    json_auto_t *host = NULL;
    int64_t id = json_int(session, "host", 0);
    int rv = id > 0 ? meta_host_get(view, (uint64_t)id, &host) : TSR_ENOENT;
    *out = json_incref(json_object_get(host, "name"));
    return rv == TSR_ENOENT ? 0 : rv;
}

/* An import as a job, in *job_out. The host that runs it is only told to administrators. */
static int import_job(const struct api_req *r, struct meta_view *view, const json_t *task,
                      json_t **job_out)
{
    static const char *const members[] = {"name", "session", NULL};
    const char *image_id = json_str_or(task, "image_id", "");
    struct meta_text text;
    json_auto_t *by = NULL, *host = NULL;
    int rv = meta_image_text(view, image_id, &text);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    json_auto_t *image = rv == 0 ? json_parse_members(text.text, text.size, members) : NULL;
    const json_t *session = json_obj(image, "session");
    bool ours = strcmp(json_str_or(session, "task", ""), json_str_or(task, "id", "")) == 0;
    session = ours ? session : NULL;
    rv = name_of(view, task, &by);
    if (rv != 0) {
        return rv;
    }
    rv = is_admin(r) ? host_name(view, session, &host) : 0;
    if (rv != 0) {
        return rv;
    }
    const char *name = json_str(image, "name");
    const char *state = state_of(task, session);
    bool runs = strcmp(state, "running") == 0 || strcmp(state, "waiting") == 0;
    json_t *out = json_pack("{s:s?,s:s,s:s,s:s,s:s,s:O?,s:O?}", "id", json_str(task, "id"), "kind",
                            "import", "subject", name != NULL && *name != '\0' ? name : image_id,
                            "image_id", image_id, "state", state, "by", by, "host", host);
    if (out != NULL) {
        put_progress(out, task, strcmp(state, "running") == 0);
        put_number(out, "images_left", runs ? 1 : 0);
        put_time(out, "began_at", json_int(task, "created_at", 0));
        put_time(out, "ended_at", runs ? 0 : json_int(task, "updated_at", 0));
        (void)json_set_str(out, "message",
                           strcmp(state, "waiting") == 0 ? "Waiting for a host to take it over."
                           : image_task_waits(task)      ? IMAGE_TASK_WAITS
                                                         : json_str_or(task, "message", ""));
    }
    out = redact_json(out); /* older versions stored passwords in messages */
    *job_out = out;
    return out != NULL ? 0 : TSR_ENOMEM;
}

/* --- the list --------------------------------------------------------------------------------- */

struct job_list {
    struct cluster_call call;
    struct api_turn turn;
    struct api_req *r;
    struct meta_view *view;
    json_t *jobs, *importing; /* images, of which `at` were looked at */
    size_t at, ended;
    bool all, more; /* more: there may be further imports that have ended */
    int status;     /* an import could not be read */
    struct meta_task_place place;
};

static void list_free(struct job_list *l)
{
    meta_view_close(l->view);
    json_decref(l->jobs);
    json_decref(l->importing);
    free(l);
}

/* The client is gone. What is under way frees the rest. */
static void list_dead(struct api_req *r)
{
    struct job_list *l = r->state;
    meta_view_close(l->view);
    l->view = NULL;
}

static int take(struct job_list *l, const json_t *task)
{
    json_t *job = NULL;
    int rv = image_task_is_visible(l->view, &l->r->caller, task);
    if (rv == 1 && (rv = import_job(l->r, l->view, task, &job)) == 0) {
        (void)json_array_append_new(l->jobs, job);
    }
    return rv;
}

static int take_running(struct job_list *l, const json_t *image)
{
    const char *id = json_str(json_obj(image, "session"), "task");
    json_auto_t *task = NULL;
    int rv = id != NULL ? meta_dir_get(l->view, DIR_TASK, id, &task) : TSR_ENOENT;
    if (rv == 0) {
        rv = take(l, task);
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

static bool take_ended(void *arg, const struct meta_text *record)
{
    struct job_list *l = arg;
    json_auto_t *task = json_parse(record->text, record->size);
    if (task != NULL && strcmp(json_str_or(task, "status", ""), "processing") != 0) {
        size_t before = json_array_size(l->jobs);
        l->status = take(l, task);
        l->ended += json_array_size(l->jobs) - before;
    }
    return l->status == 0 && l->ended < ENDED_MAX;
}

/* A part of the work. 0: all is done. */
static int list_some(struct job_list *l)
{
    const struct meta_task_query own = {.owner = is_admin(l->r) ? NULL : l->r->caller.project_id};
    size_t count = 0;
    for (size_t i = 0; i < SLICE && l->at < json_array_size(l->importing); i++) {
        int status = take_running(l, json_array_get(l->importing, l->at++));
        if (status != 0) {
            return status;
        }
    }
    if (l->at < json_array_size(l->importing)) {
        return TSR_EAGAIN;
    }
    if (!l->more) {
        return 0;
    }
    int rv = meta_task_scan(l->view, &own, &l->place, SLICE, take_ended, l, &count);

    l->more = count == SLICE && l->ended < ENDED_MAX;
    if (rv != 0) {
        return rv;
    }
    return l->status == 0 && l->more ? TSR_EAGAIN : l->status;
}

static void list_run(struct job_list *l);

static void list_turn(struct api_turn *turn)
{
    struct job_list *l = container_of(turn, struct job_list, turn);
    if (api_release(l->r)) {
        list_free(l);
        return;
    }
    list_run(l);
}

static void list_run(struct job_list *l)
{
    struct api_req *r = l->r;
    uint64_t began_ns = loop_now_ns(r->o->loop);
    int rv = TSR_EAGAIN;
    while (rv == TSR_EAGAIN && !api_turn_over(r, began_ns)) {
        rv = list_some(l);
    }
    if (rv == TSR_EAGAIN) {
        api_hold(r);
        api_turn_wait(r, &l->turn);
        return;
    }
    json_t *out = json_pack("{s:O}", "jobs", l->jobs);
    r->state = NULL;
    r->on_dead = NULL;
    list_free(l);
    if (rv != 0) {
        json_decref(out);
        api_error(r, rv, NULL);
    } else {
        api_json(r, 200, out);
    }
}

static void list_imports(struct job_list *l)
{
    struct api_req *r = l->r;
    int rv = meta_view_open(r->o->meta, &l->view);
    if (rv == 0) {
        rv = meta_images_by_status(l->view, image_status_name(IMAGE_IMPORTING), l->importing);
    }
    if (rv != 0) {
        r->state = NULL;
        r->on_dead = NULL;
        list_free(l);
        api_error(r, rv, NULL);
        return;
    }
    list_run(l);
}

static void list_called(struct cluster_call *call, int status, json_t *result,
                        const struct err *err)
{
    struct job_list *l = call->arg;
    struct api_req *r = l->r;
    if (api_release(r)) {
        list_free(l);
        return;
    }
    if (status != 0) {
        r->state = NULL;
        r->on_dead = NULL;
        list_free(l);
        api_cluster_error(r, status, err);
        return;
    }
    (void)json_array_extend(l->jobs, json_arr(result, "jobs"));
    list_imports(l);
}

/* GET /v1/jobs[?all=true]: {jobs}. all: also those that ended in the last two days. */
static void jobs_list(struct api_req *r)
{
    const char *all = api_param(r, "all");
    if (!is_admin(r) && r->caller.project_id[0] == '\0') {
        api_errorf(r, TSR_EFORBIDDEN, "This needs a token of a project, or the role admin.");
        return;
    }
    struct job_list *l = tsr_need(calloc(1, sizeof(*l)));
    l->r = r;
    l->all = l->more = all != NULL && strcmp(all, "true") == 0;
    l->jobs = json_array();
    l->importing = json_array();
    l->turn.run = list_turn;
    r->state = l;
    r->on_dead = list_dead;
    if (!is_admin(r)) {
        list_imports(l);
        return;
    }
    l->call = (struct cluster_call){.loop = r->o->loop,
                                    .method = "job.list",
                                    .args = json_pack("{s:b}", "all", l->all),
                                    .cb = list_called,
                                    .arg = l};
    api_hold(r);
    cluster_call(r->o->cluster, &l->call);
}

/* --- one job ---------------------------------------------------------------------------------- */

/* Whether the leader knows the job, and not the store. */
static bool is_of_cluster(const char *id)
{
    return strcmp(id, "rebalance") == 0 || str_starts(id, "drain-") || str_starts(id, "repair-") ||
           str_starts(id, "scrub-") || str_starts(id, "index-") || str_starts(id, "verify-") ||
           str_starts(id, "backup-") || str_starts(id, "disk-");
}

/* The import whose id is, or begins with, the one in the path. Only the caller's own ones count.
 * False: the error was replied. */
static bool find_import(struct api_req *r, struct meta_view *view, json_t **task_out)
{
    json_auto_t *list = NULL;
    json_t *task, *found = NULL;
    size_t i, count = 0;
    int rv = meta_dir_list(view, DIR_TASK, r->args[0], "", SAME_MAX, &list);
    json_array_foreach(list, i, task)
    {
        int seen = rv == 0 ? image_task_is_visible(view, &r->caller, task) : rv;
        rv = seen < 0 ? seen : 0;
        if (seen == 1) {
            found = task;
            count++;
        }
    }
    *task_out = rv == 0 && count == 1 ? json_incref(found) : NULL;
    if (*task_out == NULL) {
        api_errorf(r,
                   rv != 0     ? rv
                   : count > 1 ? TSR_ECONFLICT
                               : TSR_ENOENT,
                   count > 1 ? "Several jobs begin with %.64s: write more of the id."
                             : "There is no job %.64s.",
                   r->args[0]);
    }
    return *task_out != NULL;
}

static void job_called(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct api_req *r = call->arg;
    json_t *job, *found = NULL;
    size_t i;
    free(call);
    if (api_release(r)) {
        return;
    }
    json_array_foreach(json_arr(result, "jobs"), i, job)
    {
        found = strcmp(json_str_or(job, "id", ""), r->args[0]) == 0 ? job : found;
    }
    if (status != 0) {
        api_cluster_error(r, status, err);
    } else if (found == NULL) {
        api_errorf(r, TSR_ENOENT, "There is no job %.64s.", r->args[0]);
    } else {
        api_json(r, 200, json_incref(found));
    }
}

/* False: the job belongs to the cluster, and the caller is no administrator. */
static bool may_touch(struct api_req *r)
{
    if (is_of_cluster(r->args[0]) && !is_admin(r)) {
        api_errorf(r, TSR_EFORBIDDEN, "This needs the role admin.");
        return false;
    }
    return true;
}

static void job_show(struct api_req *r)
{
    json_auto_t *task = NULL;
    json_t *job = NULL;
    int rv = 0;
    if (!may_touch(r)) {
        return;
    }
    if (is_of_cluster(r->args[0])) {
        struct cluster_call *call = tsr_need(calloc(1, sizeof(*call)));
        *call = (struct cluster_call){.loop = r->o->loop,
                                      .method = "job.list",
                                      .args = json_pack("{s:b}", "all", 1),
                                      .cb = job_called,
                                      .arg = r};
        call->arg = r;
        api_hold(r);
        cluster_call(r->o->cluster, call);
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    if (find_import(r, view, &task)) {
        rv = import_job(r, view, task, &job);
    }
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
    } else if (task != NULL) {
        api_json(r, 200, job);
    }
}

/* --- changes ---------------------------------------------------------------------------------- */

static void change_in_cluster(struct api_req *r, const char *action)
{
    api_cluster_call(r, "job.change", json_pack("{s:s,s:s}", "id", r->args[0], "action", action),
                     204);
}

/* The command does nothing if the import ended or went to another host at the same moment. */
static void canceled(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    json_auto_t *task = NULL;
    (void)result;
    if (api_release(r)) {
        return;
    }
    meta_view_auto_t *view = status == 0 ? api_view(r) : NULL;
    if (status != 0) {
        api_error(r, status, err);
    } else if (view != NULL && find_import(r, view, &task)) {
        const char *outcome = json_str_or(task, "status", "");
        if (strcmp(outcome, "processing") == 0) {
            api_errorf(r, TSR_ECONFLICT, "The import has just moved to another host: try again.");
        } else if (strcmp(outcome, "success") == 0) {
            api_errorf(r, TSR_ECONFLICT,
                       "The import has ended already, and the image is active. Delete the image "
                       "if you do not want it.");
        } else {
            api_empty(r, 204);
        }
    }
}

/* DELETE /v1/jobs/{id} */
static void job_cancel(struct api_req *r)
{
    json_auto_t *task = NULL;
    if (!may_touch(r)) {
        return;
    }
    if (is_of_cluster(r->args[0])) {
        change_in_cluster(r, "cancel");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    bool found = find_import(r, view, &task);
    meta_view_close(view);
    if (found) {
        api_hold(r);
        image_import_cancel(r->o->image, &r->caller, task, canceled, r);
    }
}

/* PATCH /v1/jobs/{id} {"paused": true | false} */
static void job_update(struct api_req *r)
{
    const json_t *paused = json_object_get(r->body, "paused");
    json_auto_t *task = NULL;
    if (!json_is_boolean(paused) || json_object_size(r->body) != 1) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must be an object with paused, which is true "
                   "or false.");
        return;
    }
    if (!may_touch(r)) {
        return;
    }
    if (is_of_cluster(r->args[0])) {
        change_in_cluster(r, json_is_true(paused) ? "pause" : "resume");
        return;
    }
    meta_view_auto_t *view = api_view(r);
    if (view != NULL && find_import(r, view, &task)) {
        api_errorf(r, TSR_ECONFLICT,
                   "An import cannot be paused: cancel it, and start it again later.");
    }
}

const struct api_route api_job_routes[] = {
    {HTTP_METHOD_GET, "/v1/jobs", jobs_list, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/jobs/{}", job_show, API_READ | API_NO_BODY},
    {HTTP_METHOD_PATCH, "/v1/jobs/{}", job_update, API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/jobs/{}", job_cancel, API_READ | API_NO_BODY},
    {0},
};
