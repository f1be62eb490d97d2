/* Moves a name to another version of an image (image/replace.h). */
#include "tessera/image/replace.h"

#include "api/image/face.h"
#include "tessera/meta.h"

static void replace_run(struct api_req *r)
{
    const struct replace_request request = {.name = api_param(r, "name"),
                                            .visibility = api_param(r, "visibility"),
                                            .from = api_param(r, "from")};
    api_hold(r);
    replace_versions(r->o->image, &r->caller, r->args[0], &request, image_shown_cb, r);
}

static void replace(struct api_req *r)
{
    static const struct image_step step = {replace_run};
    image_change(r, &step);
}

static void check(struct api_req *r)
{
    const char *visibility = api_param(r, "visibility");
    const struct replace_plan plan = {.name = api_param(r, "name"),
                                      .visibility = visibility != NULL ? visibility : "shared",
                                      .owner = api_param(r, "owner")};
    struct err err = {0};
    json_t *ids = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = replace_check(view, &r->caller, &plan, &ids, &err);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    api_json(r, 200, json_pack("{s:o,s:b}", "replaces", ids, "history", true));
}

const struct api_route api_replace_routes[] = {
    {HTTP_METHOD_POST, "/v1/images/{}/replace", replace, API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/image-replacement", check, API_READ | API_NO_BODY},
    {0},
};
