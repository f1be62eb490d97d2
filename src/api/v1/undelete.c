/* /v1/deleted-images: the images that delete_delay keeps (image/undelete.h). */
#include "tessera/image/undelete.h"

#include "api/image/face.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"

static void list(struct api_req *r)
{
    const char *marker = api_param(r, "marker"), *text = api_param(r, "limit");
    struct err err = {0};
    json_t *page = NULL;
    int64_t limit = UNDELETE_PAGE;
    if (text != NULL && str_to_i64(text, 1, INT64_MAX, &limit) != 0) {
        api_errorf(r, TSR_EINVAL, "The limit must be a whole number from 1 on.");
        return;
    }
    meta_view_auto_t *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = undelete_list(r->o->image, view, &r->caller, marker != NULL ? marker : "",
                           limit < UNDELETE_PAGE ? (size_t)limit : UNDELETE_PAGE, &page, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    api_json(r, 200, page);
}

static void undelete_run(struct api_req *r)
{
    api_hold(r);
    undelete_image(r->o->image, &r->caller, r->args[0], image_shown_cb, r);
}

static void undelete(struct api_req *r)
{
    static const struct image_step step = {undelete_run};
    image_change(r, &step);
}

static void purge_run(struct api_req *r)
{
    api_hold(r);
    undelete_purge(r->o->image, &r->caller, r->args[0], image_empty_cb, r);
}

static void purge(struct api_req *r)
{
    static const struct image_step step = {purge_run};
    image_change(r, &step);
}

const struct api_route api_undelete_routes[] = {
    {HTTP_METHOD_GET, "/v1/deleted-images", list, API_READ | API_NO_BODY | API_LONG},
    {HTTP_METHOD_POST, "/v1/deleted-images/{}/undelete", undelete, API_NO_BODY},
    {HTTP_METHOD_DELETE, "/v1/deleted-images/{}", purge, API_NO_BODY},
    {0},
};
