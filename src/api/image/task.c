/* Shows tasks: GET /v2/images/{id}/tasks and /v2/tasks/{id}. */
#include <stdio.h>

#include "api/image/face.h"
#include "tessera/image/import.h"
#include "tessera/image/visible.h"
#include "tessera/meta/directory.h"

/* --- tasks of an image ---------------------------------------------------------------------- */

static int add_tasks_of_image(struct api_req *r, struct meta_view *view, json_t *shown,
                              struct err *err)
{
    json_auto_t *image = NULL, *tasks = NULL;
    json_t *task;
    size_t i;
    int rv = image_read(r, view, r->args[0], ACT_SHOW, &image, err);
    if (rv != 0) {
        return rv;
    }
    rv = image_task_list(view, r->args[0], &tasks);
    if (rv != 0) {
        return rv;
    }
    json_array_foreach(tasks, i, task)
    {
        json_auto_t *one =
            image_task_visible(&r->caller, task) ? image_task_render(task, true) : NULL;
        if (one == NULL) {
            continue;
        }
        rv = image_task_protect(view, &r->caller, one);
        if (rv != 0) {
            return rv;
        }
        (void)json_object_set_new(one, "deleted", json_false());
        (void)json_object_set_new(one, "deleted_at", json_null());
        (void)json_array_append(shown, one);
    }
    return 0;
}

void image_tasks_list(struct api_req *r)
{
    struct err err = {0};
    json_auto_t *shown = json_array();
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = add_tasks_of_image(r, view, shown, &err);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    api_json(r, 200, json_pack("{s:O}", "tasks", shown));
}

/* --- /v2/tasks: administrators -------------------------------------------------------------- */

bool image_task_right(struct api_req *r)
{
    struct err err = {0};
    int rv = policy_image(&r->caller, ACT_TASKS, NULL, false, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
    }
    return rv == 0;
}

json_t *image_task_full(const json_t *record, bool full)
{
    char self[96];
    json_t *out = image_task_render(record, full);
    (void)snprintf(self, sizeof(self), "/v2/tasks/%s", json_str_or(record, "id", ""));
    if (out != NULL) {
        (void)json_object_set_new(out, "self", json_string(self));
        (void)json_object_set_new(out, "schema", json_string("/v2/schemas/task"));
    }
    return out;
}

int image_task_find(const struct api_req *r, struct meta_view *view, const char *id, json_t **out)
{
    json_t *record = NULL;
    int rv = meta_dir_get(view, DIR_TASK, id, &record);
    int seen = rv == 0 ? image_task_is_visible(view, &r->caller, record) : rv;
    if (seen != 1) {
        json_decref(record);
        return seen == 0 ? TSR_ENOENT : seen;
    }
    *out = record;
    return 0;
}

/* Returns the task as the caller sees it, or NULL after a reply. If this request has @made the
 * task, the caller gets it even if a rule hides its image. */
static json_t *task_get(struct api_req *r, const char *id, bool made)
{
    json_auto_t *record = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return NULL;
    }
    int rv =
        made ? meta_dir_get(view, DIR_TASK, id, &record) : image_task_find(r, view, id, &record);
    json_t *task = rv == 0 ? image_task_full(record, true) : NULL;
    if (rv == 0) {
        rv = task != NULL ? image_task_protect(view, &r->caller, task) : TSR_ENOMEM;
    }
    meta_view_close(view);
    if (rv != 0) {
        json_decref(task);
        api_errorf(r, rv, rv == TSR_ENOENT ? "No task found with that ID." : "%s", err_text(rv));
        return NULL;
    }
    return task;
}

void image_task_show(struct api_req *r)
{
    json_t *task = image_task_right(r) ? task_get(r, r->args[0], false) : NULL;
    if (task != NULL) {
        api_json(r, 200, task);
    }
}

void image_task_made(struct api_req *r, const char *id)
{
    char path[96];
    json_t *task = task_get(r, id, true);
    if (task == NULL) {
        return;
    }
    (void)snprintf(path, sizeof(path), "/v2/tasks/%.64s", id);
    image_set_location(r, path);
    api_json(r, 201, task);
}
