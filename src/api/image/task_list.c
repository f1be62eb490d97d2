/* GET /v2/tasks, for administrators, and for those whom the policy file admits.
 *
 * An index sorts tasks by age, so such a page only costs the tasks on it. For other orders, the job
 * looks at every task, takes turns with the worker's other requests, and never holds more than a
 * page. */
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "tessera/base/id.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/image/import.h"
#include "tessera/image/visible.h"
#include "tessera/meta/tasks.h"
#include "tessera/meta/directory.h"

enum { SCAN_TASKS = 64, STEP_TASKS = 16 };

struct task_query {
    const char *type, *status, *marker, *key;
    bool ascending, by_age;
    size_t limit;
};

struct task_job {
    struct api_steps steps;
    struct task_query q;
    struct meta_task_place place;
    json_t *marker; /* as items, or NULL */
    /* the fields of the tasks that orders and filters need; up to limit + 1 tasks */
    json_t **items;
    size_t count;
    int status;   /* the rights to a task could not be read */
    bool found;   /* all of them are known, and the page is being written */
    size_t shown; /* how many of them are written */
    struct buf text;
};

/* --- the query ------------------------------------------------------------------------------ */

static bool one_of(const char *text, const char *const *words, size_t count)
{
    for (size_t i = 0; text != NULL && i < count; i++) {
        if (strcmp(text, words[i]) == 0) {
            return true;
        }
    }
    return text == NULL;
}

/* A description of what is wrong with the query, or NULL. */
static const char *query_parse(const struct api_req *r, struct task_query *q)
{
    static const char *const types[] = {"import", "api_image_import", "location_import"};
    static const char *const statuses[] = {"pending", "processing", "success", "failure"};
    static const char *const keys[] = {"created_at", "updated_at", "expires_at", "status",
                                       "type",       "id",         "owner"};
    static const char *const dirs[] = {"asc", "desc"};
    const char *limit = api_param(r, "limit"), *dir = api_param(r, "sort_dir");
    int64_t n = (int64_t)r->o->limit_default;
    *q = (struct task_query){.type = api_param(r, "type"),
                             .status = api_param(r, "status"),
                             .marker = api_param(r, "marker"),
                             .key = api_param(r, "sort_key")};
    if (limit != NULL && str_to_i64(limit, 0, INT64_MAX, &n) != 0) {
        return "limit must be a number.";
    }
    q->limit = (uint64_t)n < r->o->limit_max ? (size_t)n : r->o->limit_max;
    if (!one_of(q->type, types, array_len(types))) {
        return "Invalid type.";
    }
    if (!one_of(q->status, statuses, array_len(statuses))) {
        return "Invalid status value.";
    }
    if (!one_of(q->key, keys, array_len(keys)) || !one_of(dir, dirs, array_len(dirs))) {
        return "Invalid sort key or direction.";
    }
    q->key = q->key != NULL ? q->key : "created_at";
    q->by_age = strcmp(q->key, "created_at") == 0;
    q->ascending = dir != NULL && strcmp(dir, "asc") == 0;
    return NULL;
}

/* --- order ---------------------------------------------------------------------------------- */

static int compare_key(const json_t *a, const json_t *b, const char *key)
{
    const json_t *x = json_object_get(a, key), *y = json_object_get(b, key);
    if (json_is_string(x) && json_is_string(y)) {
        return strcmp(json_string_value(x), json_string_value(y));
    }
    int64_t p = json_int(a, key, 0), q = json_int(b, key, 0);
    return p < q ? -1 : p > q;
}

/* A total order for every key. */
static int compare(const struct task_query *q, const json_t *a, const json_t *b)
{
    int c = compare_key(a, b, q->key);
    c = c != 0 ? c : compare_key(a, b, "created_at");
    c = c != 0 ? c : compare_key(a, b, "id");
    return q->ascending ? c : -c;
}

/* Keeps @task (taken over) if it is among the first limit + 1 after the marker. */
static void offer(struct task_job *job, json_t *task)
{
    size_t at = job->count, most = job->q.limit + 1;
    if (job->marker != NULL && compare(&job->q, task, job->marker) <= 0) {
        json_decref(task);
        return;
    }
    while (at > 0 && compare(&job->q, task, job->items[at - 1]) < 0) {
        at--;
    }
    if (at == most) {
        json_decref(task);
        return;
    }
    if (job->count == most) {
        json_decref(job->items[--job->count]);
    }
    memmove(&job->items[at + 1], &job->items[at], (job->count - at) * sizeof(*job->items));
    job->items[at] = task;
    job->count++;
}

static const char *const kept[] = {"created_at", "expires_at", "id",         "image_id", "owner",
                                   "status",     "type",       "updated_at", NULL};

/* False: the page is full. */
static bool look(void *arg, const struct meta_text *record)
{
    struct task_job *job = arg;
    const struct task_query *q = &job->q;
    json_t *task = json_parse_members(record->text, record->size, kept);
    if (task == NULL || (q->type != NULL && strcmp(json_str_or(task, "type", ""), q->type) != 0) ||
        (q->status != NULL && strcmp(json_str_or(task, "status", ""), q->status) != 0)) {
        json_decref(task);
        return true;
    }
    int seen = image_task_is_visible(job->steps.view, &job->steps.r->caller, task);
    if (seen != 1) {
        json_decref(task);
        job->status = seen;
        return seen == 0;
    }
    offer(job, task);
    return !q->by_age || job->count <= q->limit;
}

/* --- the page ------------------------------------------------------------------------------- */

/* "/v2/tasks?..." with the request's own parameters and another @marker (NULL: none). */
static json_t *link_json(const struct api_req *r, const char *marker)
{
    buf_auto_t text = {0};
    const char *join = "?";
    (void)buf_append_str(&text, "/v2/tasks");
    for (size_t i = 0; i <= r->params.count; i++) {
        bool last = i == r->params.count;
        const char *name = last ? "marker" : r->params.items[i].name;
        const char *value = last ? marker : r->params.items[i].value;
        if (value == NULL || (!last && strcmp(name, "marker") == 0)) {
            continue;
        }
        (void)buf_append_str(&text, join);
        (void)percent_encode(&text, name, true);
        (void)buf_append_str(&text, "=");
        (void)percent_encode(&text, value, true);
        join = "&";
    }
    return text.failed ? NULL : json_stringn(text.data, text.size);
}

/* Writes the next tasks. TSR_EAGAIN: there are more. */
static int write_tasks(struct task_job *job)
{
    size_t count = job->count < job->q.limit ? job->count : job->q.limit;
    for (size_t i = 0; i < STEP_TASKS && job->shown < count; i++) {
        json_auto_t *record = NULL;
        const char *id = json_str_or(job->items[job->shown], "id", "");
        int rv = meta_dir_get(job->steps.view, DIR_TASK, id, &record);
        if (rv != 0) {
            return rv;
        }
        json_auto_t *task = image_task_full(record, false);
        char_auto_t *text = task != NULL ? json_text(task, NULL) : NULL;
        (void)buf_append_str(&job->text, job->shown++ > 0 ? "," : "");
        rv = text != NULL ? buf_append_str(&job->text, text) : TSR_ENOMEM;
        if (rv != 0) {
            return rv;
        }
    }
    return job->shown < count ? TSR_EAGAIN : 0;
}

/* What surrounds the tasks, without its last brace. */
static char *frame_text(const struct task_job *job, struct api_req *r)
{
    const struct task_query *q = &job->q;
    json_auto_t *frame =
        json_pack("{s:o, s:s}", "first", link_json(r, NULL), "schema", "/v2/schemas/tasks");
    if (frame != NULL && q->limit > 0 && job->count > q->limit) {
        const char *last = json_str_or(job->items[q->limit - 1], "id", "");
        (void)json_object_set_new(frame, "next", link_json(r, last));
    }
    size_t size = 0;
    char *text = frame != NULL ? json_text(frame, &size) : NULL;
    if (text != NULL) {
        text[size - 1] = '\0';
    }
    return text;
}

/* --- the job -------------------------------------------------------------------------------- */

static void job_free(struct task_job *job)
{
    for (size_t i = 0; i < job->count; i++) {
        json_decref(job->items[i]);
    }
    free(job->items);
    json_decref(job->marker);
    buf_free(&job->text);
    free(job);
}

static int job_step(struct api_steps *steps)
{
    struct task_job *job = container_of(steps, struct task_job, steps);
    const struct meta_task_query scan = {.ascending = job->q.by_age && job->q.ascending};
    size_t n = 0;
    if (job->found) {
        return write_tasks(job);
    }
    int rv = meta_task_scan(steps->view, &scan, &job->place, SCAN_TASKS, look, job, &n);

    job->found = n < SCAN_TASKS || (job->q.by_age && job->count > job->q.limit);
    if (rv != 0) {
        return rv;
    }
    return job->status != 0 ? job->status : TSR_EAGAIN;
}

static void job_end(struct api_steps *steps, struct api_req *r, int status)
{
    struct task_job *job = container_of(steps, struct task_job, steps);
    buf_auto_t page = {0};
    if (r != NULL && status == 0) {
        char_auto_t *frame = frame_text(job, r);
        (void)buf_append_str(&page, frame != NULL ? frame : "");
        (void)buf_append_str(&page, ",\"tasks\":[");
        (void)buf_append(&page, job->text.data, job->text.size);
        (void)buf_append_str(&page, "]}");
        status = frame != NULL && !page.failed ? 0 : TSR_ENOMEM;
    }
    job_free(job);
    if (r != NULL && status == TSR_EUNAVAILABLE) {
        api_errorf(r, status, "The listing reads too many tasks; sort by created_at.");
    } else if (r != NULL && status != 0) {
        api_error(r, status, NULL);
    } else if (r != NULL) {
        api_json_text(r, 200, page.data, page.size);
    }
}

/* Finds where the page begins. TSR_ENOENT: the caller sees no such task. */
static int find_marker(struct task_job *job)
{
    if (job->q.marker == NULL) {
        return 0;
    }
    int rv = image_task_find(job->steps.r, job->steps.view, job->q.marker, &job->marker);
    if (rv == 0 && job->q.by_age) {
        job->place.created_at = json_int(job->marker, "created_at", 0);
        (void)str_copy(job->place.id, sizeof(job->place.id), json_str_or(job->marker, "id", ""));
    }
    return rv;
}

void image_task_index(struct api_req *r)
{
    struct task_query q;
    if (!image_task_right(r)) {
        return;
    }
    const char *wrong = query_parse(r, &q);
    if (wrong != NULL) {
        api_errorf(r, TSR_EINVAL, "%s", wrong);
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    struct task_job *job = tsr_need(calloc(1, sizeof(*job)));
    *job = (struct task_job){
        .steps = {.r = r, .view = view, .step = job_step, .end = job_end},
        .q = q,
        .items = calloc(q.limit + 2, sizeof(*job->items)),
    };
    (void)tsr_need(job->items);
    int rv = find_marker(job);
    if (rv != 0) {
        meta_view_close(view);
        job_free(job);
        r->unknown_marker = rv == TSR_ENOENT && uuid_valid(api_param(r, "marker"));
        api_errorf(r, rv == TSR_ENOENT ? TSR_EINVAL : rv,
                   rv == TSR_ENOENT ? "Invalid marker. Task could not be found." : "%s",
                   err_text(rv));
        return;
    }
    api_steps_start(&job->steps);
}
