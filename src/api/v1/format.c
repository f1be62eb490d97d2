/* PUT /v1/images/{}/format {"disk_format"}: say what the data of a stored image is. For images that
 * were declared `raw`, as the stock clients do, and are something else. The data is looked at
 * first, as an upload in that format would be. */
#include <string.h>

#include "api/expectation.h"
#include "api/v1/cluster.h"
#include "tessera/base/assert.h"
#include "tessera/image/disk_formats.h"
#include "tessera/image/examine.h"

static void format_dead(struct api_req *r)
{
    struct image_examination *e = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    image_examine_stop(e);
}

static void examined(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    r->state = NULL;
    r->on_dead = NULL;
    if (status != 0) {
        api_error(r, status, err);
        return;
    }
    if (!json_bool(result, "ok", false)) {
        api_errorf(r, TSR_EMEDIA, "%s", json_str_or(result, "finding", "The data is not known."));
        return;
    }
    if (!api_expectation_holds(r)) {
        return;
    }
    api_cluster_call(r, "image.format",
                     json_pack("{s:s, s:O, s:O, s:s}", "id", r->args[0], "disk_format",
                               json_object_get(result, "disk_format"), "virtual_size",
                               json_object_get(result, "virtual_size"), "unset", IMAGE_DATA_IS),
                     200);
}

/* The record with the format that it shall have, so that its data is judged by that. */
static int find_image(struct api_req *r, struct meta_view *view, const char *format, json_t **out,
                      struct err *err)
{
    json_auto_t *image = NULL;
    int rv = image_find(view, &r->caller, r->args[0], ACT_MODIFY, &image, err);
    if (rv == 0 && !json_is_integer(json_object_get(image, "size"))) {
        rv = err_set(err, TSR_ECONFLICT,
                     "The image has no data yet: its format can be changed "
                     "with a patch.");
    } else if (rv == 0 && strcmp(json_str_or(image, "container_format", ""), "bare") != 0) {
        rv = err_set(err, TSR_ECONFLICT, "Only images in a bare container can be inspected.");
    }
    if (rv == 0) {
        rv = disk_formats_check_change(r->o->image->limits, &r->caller, image, format, err);
    }
    *out = rv == 0 ? json_copy(image) : NULL;
    return rv != 0 ? rv : *out != NULL ? json_set_str(*out, "disk_format", format) : TSR_ENOMEM;
}

static void format_put(struct api_req *r)
{
    static const char *const formats[] = {"raw", "qcow2", "vmdk", "vhd", "vhdx", "vdi", "iso"};
    const char *format = json_str(r->body, "disk_format");
    struct image_examination *e = NULL;
    struct err err = {0};
    json_auto_t *image = NULL;
    bool known = false;
    for (size_t n = 0; n < array_len(formats) && format != NULL; n++) {
        known = known || strcmp(formats[n], format) == 0;
    }
    if (!known || json_object_size(r->body) != 1) {
        api_errorf(r, TSR_EINVAL,
                   "The body must be {\"disk_format\": FORMAT}, and FORMAT one of "
                   "raw, qcow2, vmdk, vhd, vhdx, vdi, iso.");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = find_image(r, view, format, &image, &err);
    meta_view_close(view);
    if (rv == 0) {
        rv = image_examine(r->o->image, image, examined, r, &e);
    }
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    r->state = e;
    r->on_dead = format_dead;
}

const struct api_route api_format_routes[] = {
    {HTTP_METHOD_PUT, "/v1/images/{}/format", format_put, API_READ | API_JSON},
    {0},
};
