/* What the caller may do, so that pages offer nothing that would be refused.
 *
 * GET /v1/rights lists the actions that the caller may do in its own project, under the names of
 * the policy file, and says whether the caller is an administrator. ?images=ID,ID adds the same for
 * each of these images. An image that the caller does not see is left out. For shared images it
 * also counts the members that the caller sees, so that a list need not ask for each image. The
 * answer is for people: each action is decided again when it is asked for. */
#include <string.h>

#include "api/face.h"
#include "api/ui/about.h"
#include "api/ui/faults.h"
#include "api/ui/file_head.h"
#include "api/ui/properties.h"
#include "api/ui/relay.h"
#include "tessera/base/id.h"
#include "tessera/image.h"

enum { IMAGES_MAX = 100 };

/* An image that is not shared, or whose members the caller may not list, is left out. */
static int add_member_count(const struct api_req *r, struct meta_view *view, const char *id,
                            json_t *counts)
{
    struct err refusal = {0};
    json_auto_t *list = NULL;
    int rv = image_member_list(view, &r->caller, id, &list, &refusal);
    if (rv != 0) {
        return rv == TSR_EFORBIDDEN || rv == TSR_ENOENT ? 0 : rv;
    }
    return json_set_int(counts, id, (int64_t)json_array_size(json_arr(list, "members")));
}

/* Adds the rights to each image of the list. TSR_EINVAL: too many, or something else than ids. */
static int add_images(const struct api_req *r, struct meta_view *view, const char *list,
                      json_t *out, struct err *err)
{
    for (size_t n = 0; *list != '\0'; n++) {
        char id[UUID_TEXT + 1] = "";
        size_t size = strcspn(list, ",");
        json_t *names = NULL;
        if (n == IMAGES_MAX || size != UUID_TEXT) {
            return err_set(err, TSR_EINVAL, "images must be up to %d IDs with commas between them.",
                           IMAGES_MAX);
        }
        memcpy(id, list, size);
        int rv = image_rights(view, &r->caller, id, &names, err);
        if (rv == 0 && json_object_set_new(json_obj(out, "images"), id, names) != 0) {
            rv = TSR_ENOMEM;
        }
        if (rv == 0) {
            rv = add_member_count(r, view, id, json_obj(out, "members"));
        }
        if (rv != 0 && rv != TSR_ENOENT) {
            return rv;
        }
        list += size + (list[size] == ',');
    }
    return 0;
}

static void rights(struct api_req *r)
{
    struct err err = {0};
    const char *list = api_param(r, "images");
    json_auto_t *out = json_pack("{s:b,s:s,s:o,s:{},s:{}}", "admin", caller_is_admin(&r->caller),
                                 "project", r->caller.project_id, "rights",
                                 policy_rights(&r->caller, NULL, false), "images", "members");
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = out != NULL ? add_images(r, view, list != NULL ? list : "", out, &err) : TSR_ENOMEM;
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    api_json(r, 200, json_incref(out));
}

const struct api_route api_rights_routes[] = {
    {HTTP_METHOD_GET, "/v1/rights", rights, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/images/{}/about", about_image, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/image-faults", faults_list, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/project-names", relay_project_names, API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/properties/check", properties_check, API_JSON},
    {HTTP_METHOD_POST, "/v1/uploads/inspect", file_head_inspect, API_JSON},
    {0},
};
