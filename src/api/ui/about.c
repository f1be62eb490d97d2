/* A project may not look up other projects, nor read their tasks. But it must know who offers it an
 * image, and why an operator's import into its own image has failed. The Image API has no place for
 * why an upload was refused, either. */
#include "api/ui/about.h"

#include <string.h>

#include "api/image/face.h"
#include "tessera/model/image_status.h"
#include "tessera/image/import.h"
#include "tessera/meta/directory.h"

static bool is(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

static bool owns(const struct caller *caller, const json_t *image)
{
    return caller->project_id[0] != '\0' && is(json_str(image, "owner"), caller->project_id);
}

/* Sharing tells the members who the owner is. Publishing does not tell everybody. */
static int add_owner_name(struct meta_view *view, const json_t *image, json_t *out)
{
    json_auto_t *project = NULL;
    const char *owner = json_str(image, "owner");
    if (owner == NULL || !is(json_str(image, "visibility"), "shared")) {
        return 0;
    }
    int rv = meta_dir_get(view, DIR_PROJECT, owner, &project);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv; /* it was deleted, or an external Keystone has it */
    }
    return json_set_str(out, "owner_name", json_str(project, "name"));
}

static int add_import_failure(struct meta_view *view, const struct caller *caller,
                              const json_t *image, json_t *out)
{
    json_auto_t *tasks = NULL;
    if (!image_status_in(image, IMAGE_QUEUED | IMAGE_UPLOADING)) {
        return 0;
    }
    int rv = image_task_list(view, json_str_or(image, "id", ""), &tasks);
    if (rv != 0 || json_array_size(tasks) == 0) {
        return rv;
    }
    const json_t *last = json_array_get(tasks, json_array_size(tasks) - 1);
    bool whole = image_task_visible(caller, last);
    if (!is(json_str(last, "status"), "failure") || (!whole && !owns(caller, image))) {
        return 0;
    }
    if (!whole) {
        return json_set_str(out, "import_failure",
                            json_str_or(last, "owner_message", "An administrator can see why."));
    }
    json_auto_t *task = image_task_render(last, true);
    if (task == NULL) {
        return TSR_ENOMEM;
    }
    return json_set_str(out, "import_failure", json_str_or(task, "message", ""));
}

/* The reason may have the figures of the owner's quota. An import that begins later removes it. */
static int add_upload_failure(const struct caller *caller, const json_t *image, json_t *out)
{
    if (!image_status_in(image, IMAGE_QUEUED) ||
        !(owns(caller, image) || caller_is_admin(caller))) {
        return 0;
    }
    bool broke_off = json_obj(image, "cut") != NULL && json_str(out, "import_failure") == NULL;
    const char *why = json_str_or(
        image, "refusal", broke_off ? "The connection ended before all data had arrived." : NULL);
    return why != NULL ? json_set_str(out, "upload_failure", why) : 0;
}

static int check_right(struct meta_view *view, const struct caller *caller, const char *id,
                       enum image_action action)
{
    struct err refusal = {0};
    json_auto_t *image = NULL;
    return image_find(view, caller, id, action, &image, &refusal);
}

/* An image that is no longer shared keeps its members, but the Image API does not list them. They
 * get it back as soon as it is shared with anybody. */
static int add_former_members(struct meta_view *view, const struct caller *caller,
                              const json_t *image, json_t *out)
{
    if (is(json_str(image, "visibility"), "shared") ||
        !(owns(caller, image) || caller_is_admin(caller))) {
        return 0;
    }
    const char *id = json_str_or(image, "id", "");
    int rv = check_right(view, caller, id, ACT_MEMBER_LIST);
    if (rv != 0 || (rv = check_right(view, caller, id, ACT_MEMBER_GET)) != 0) {
        return rv == TSR_EFORBIDDEN || rv == TSR_ENOENT ? 0 : rv;
    }
    json_auto_t *members = NULL;
    rv = meta_member_list(view, id, &members);
    for (size_t i = 0; rv == 0 && i < json_array_size(members); i++) {
        json_t *project = json_object_get(json_array_get(members, i), "member_id");
        rv = json_array_append(json_arr(out, "former_members"), project) == 0 ? 0 : TSR_ENOMEM;
    }
    return rv;
}

static int describe(const struct api_req *r, struct meta_view *view, json_t *out, struct err *err)
{
    json_auto_t *image = NULL;
    int rv = image_read(r, view, r->args[0], ACT_SHOW, &image, err);
    if (rv != 0 || (rv = add_owner_name(view, image, out)) != 0) {
        return rv;
    }
    rv = add_former_members(view, &r->caller, image, out);
    if (rv != 0) {
        return rv;
    }
    rv = add_import_failure(view, &r->caller, image, out);
    return rv != 0 ? rv : add_upload_failure(&r->caller, image, out);
}

void about_image(struct api_req *r)
{
    struct err err = {0};
    json_auto_t *out = json_pack("{s:n,s:n,s:n,s:[]}", "owner_name", "import_failure",
                                 "upload_failure", "former_members");
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = out != NULL ? describe(r, view, out, &err) : TSR_ENOMEM;
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    api_json(r, 200, json_incref(out));
}
