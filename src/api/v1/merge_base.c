/* Cluster API /v1: the state against which the changes of an image at two sites are merged. It is
 * an entry of the directory and no property, so that tenants cannot forge it (ADR 0020). */
#include "api/identity/face.h"
#include "api/v1/mirror.h"
#include "tessera/base/id.h"
#include "tessera/base/image_status.h"
#include "tessera/base/need.h"
#include "tessera/image.h"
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

int api_merge_base_of_copy(struct api_req *r, struct meta_view *view, const char *id, json_t **out)
{
    json_auto_t *record = NULL, *members = NULL;
    int rv = meta_image_get(view, id, &record);
    const json_t *mirror = json_obj(record, "mirror");
    if (mirror == NULL) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = meta_member_list(view, id, &members);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *image = tsr_need(image_render(record)), *answers = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        json_set_str(answers, json_str_or(member, "member_id", ""), json_str(member, "status"));
    }
    json_object_set(image, "os_glance_members", answers);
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
    json_auto_t *out = tsr_need(json_object());
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = api_merge_base_add(r, view, r->args[0], out);
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "The merge base could not be read.");
        return;
    }
    api_json(r, 200, json_incref(out));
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
    int rv = find_image(r, view, r->args[0]);
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "The image could not be found.");
        return;
    }
    json_t *base = base_new(source, image, json_bool(r->body, "promoted", false),
                            json_int(r->body, "at", loop_wall_us(r->o->loop)));
    json_t *command = ident_put(DIR_MERGE_BASE, r->args[0], base, "any");
    ident_submit(r, &(struct ident_change){.command = command, .status = 204});
}
