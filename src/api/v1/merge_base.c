/* Cluster API /v1: the state against which the changes of an image at two sites are merged. It is
 * an entry of the directory and no property, so that tenants cannot forge it (ADR 0020). */
#include "api/identity/face.h"
#include "api/v1/mirror.h"
#include "tessera/base/id.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/image.h"
#include "tessera/image/undelete.h"
#include "tessera/image/visible.h"
#include "tessera/meta/directory.h"

static int find_image(struct api_req *r, struct meta_view *view, const char *id)
{
    int seen = uuid_valid(id) ? image_visible(view, &r->caller, id) : 0;
    if (seen < 0) {
        return seen;
    }
    return seen == 1 ? 0 : TSR_ENOENT;
}

static json_t *base_new(const char *source, json_t *image, bool promoted, int64_t at_us)
{
    json_t *base = tsr_need(json_pack("{s:O}", "image", image));
    json_set_str(base, "source", source);
    json_set_bool(base, "promoted", promoted);
    json_set_int(base, "at", at_us);
    return base;
}

int api_merge_base_add(struct api_req *r, struct meta_view *view, const char *id, json_t *out)
{
    json_t *base = NULL;
    int rv = find_image(r, view, id);
    if (rv == 0) {
        rv = meta_dir_get(view, DIR_MERGE_BASE, id, &base);
    }
    json_object_set_new(out, "merge_base", rv == 0 ? base : json_null());
    return rv == TSR_ENOENT ? 0 : rv;
}

/* Returns {project: answer}, also of an image that is not shared at present. */
static int read_members(struct meta_view *view, const char *id, json_t **out)
{
    json_auto_t *members = NULL;
    int rv = meta_member_list(view, id, &members);
    *out = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        json_set_str(*out, json_str_or(member, "member_id", ""), json_str(member, "status"));
    }
    return rv;
}

static int read_members_if_visible(struct api_req *r, struct meta_view *view, json_t **out)
{
    int rv = find_image(r, view, r->args[0]);
    return rv == 0 ? read_members(view, r->args[0], out) : rv;
}

/* They return with the image if it is undeleted. */
static int read_members_if_deleted(struct api_req *r, struct meta_view *view, json_t **out)
{
    json_auto_t *image = NULL;
    struct err err = {0};
    int rv = undelete_find(view, &r->caller, r->args[0], ACT_SHOW, &image, &err);
    return rv == 0 ? read_members(view, r->args[0], out) : rv;
}

int api_merge_base_of_copy(struct api_req *r, struct meta_view *view, const char *id, json_t **out)
{
    json_auto_t *record = NULL, *members = NULL, *source = NULL;
    int rv = meta_image_get(view, id, &record);
    const json_t *mirror = json_obj(record, "mirror");
    if (mirror == NULL) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = read_members(view, id, &members);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *image = tsr_need(image_render(record));
    json_object_set(image, "os_glance_members", members);
    if (meta_dir_get(view, DIR_MIRROR_SOURCE, json_str_or(mirror, "cluster", ""), &source) == 0) {
        json_set_int(image, "os_glance_seen_at", json_int(source, "seen_at", 0));
    }
    json_object_del(image, "locations"); /* they may have secrets */
    /* The promotion deactivates such a copy, which must not count as somebody's change. */
    if (image_status_in(record, IMAGE_COMPLETE) && !json_bool(mirror, "whole", false)) {
        json_set_str(image, "status", image_status_name(IMAGE_DEACTIVATED));
    }
    *out = base_new(json_str(mirror, "cluster"), image, true, loop_wall_us(r->o->loop));
    return 0;
}

void api_merge_base_get(struct api_req *r)
{
    json_auto_t *out = tsr_need(json_object()), *members = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = api_merge_base_add(r, view, r->args[0], out);
    if (rv == 0) {
        rv = read_members_if_visible(r, view, &members);
    }
    if (rv == TSR_ENOENT) {
        rv = read_members_if_deleted(r, view, &members);
    }
    meta_view_close(view);
    if (rv != 0 && rv != TSR_ENOENT) {
        api_errorf(r, rv, "The merge base could not be read.");
        return;
    }
    json_object_set_new(out, "members", members != NULL ? json_incref(members) : json_object());
    api_json(r, 200, json_incref(out));
}

/* Returns the commands that remove those of @members whom the request names. Glance's API cannot
 * remove a member while the image is not shared, and it would read again once the image is. */
static json_t *removals(const struct api_req *r, json_t *members)
{
    json_t *commands = tsr_need(json_array()), *named = json_arr(r->body, "remove_members");
    for (size_t i = 0; i < json_array_size(named); i++) {
        const char *project = json_string_value(json_array_get(named, i));
        if (project != NULL && json_object_del(members, project) == 0) {
            json_array_append_new(commands,
                                  tsr_need(json_pack("{s:s,s:s,s:s}", "op", "member.remove", "id",
                                                     r->args[0], "member", project)));
        }
    }
    return commands;
}

void api_merge_base_put(struct api_req *r)
{
    const char *source = json_str(r->body, "source");
    json_t *image = json_obj(r->body, "image");
    if (source == NULL || image == NULL) {
        api_errorf(r, TSR_EINVAL, "The request body must have source and image.");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    json_auto_t *members = NULL;
    int rv = read_members_if_visible(r, view, &members);
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "The image could not be found.");
        return;
    }
    json_t *base = base_new(source, image, json_bool(r->body, "promoted", false),
                            json_int(r->body, "at", loop_wall_us(r->o->loop)));
    json_t *command = ident_put(DIR_MERGE_BASE, r->args[0], base, "any");
    json_auto_t *commands = removals(r, members);
    if (json_array_size(commands) > 0) {
        json_array_append_new(commands, tsr_need(command));
        command = json_pack("{s:s,s:O}", "op", "batch", "commands", commands);
    }
    ident_submit(r, &(struct ident_change){.command = command, .status = 204});
}
