/* What the handlers of the Image API share. See face.h. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "api/image/face.h"
#include "api/stale.h"
#include "tessera/base/id.h"

void image_set_location(struct api_req *r, const char *path)
{
    char url[512], location[2048];
    api_public_url(r, url, sizeof(url));
    (void)snprintf(location, sizeof(location), "%s%s", url, path);
    http_set_header(r->http, "Location", location);
}

void image_empty_cb(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    (void)result;
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        api_error(r, status, err);
        return;
    }
    api_empty(r, 204);
}

void image_json_cb(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        api_error(r, status, err);
        return;
    }
    api_json(r, 200, json_incref(result));
}

void image_shown_cb(void *arg, int status, json_t *image, const struct err *err)
{
    struct api_req *r = arg;
    if (status == 0) {
        image_show(&r->o->image->limits->shown, &r->caller, image);
    }
    image_json_cb(r, status, image, err);
}

bool image_media_is(const char *content_type, const char *media)
{
    if (content_type == NULL) {
        return false;
    }
    size_t size = strcspn(content_type, ";");
    while (size > 0 && (content_type[size - 1] == ' ' || content_type[size - 1] == '\t')) {
        size--;
    }
    return size == strlen(media) && strncasecmp(content_type, media, size) == 0;
}

char *image_store_text(const struct api_req *r)
{
    json_auto_t *name = json_string(r->o->store_id);
    return name != NULL ? json_text(name, NULL) : NULL;
}

int image_read(const struct api_req *r, struct meta_view *view, const char *id,
               enum image_action action, json_t **image_out, struct err *err)
{
    int rv = image_find(view, &r->caller, id, action, image_out, err);
    if (rv != TSR_ENOENT || !r->stale || !uuid_valid(id) || api_stale_knows_image(r->o, view, id)) {
        return rv;
    }
    return err_set(err, TSR_ENOQUORUM,
                   "This host cannot tell at present whether there is an image with ID %s", id);
}
