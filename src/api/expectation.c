#include "api/expectation.h"

#include <string.h>

#include "tessera/image/expected.h"
#include "tessera/meta.h"
#include "tessera/model/image_facts.h"

bool api_expectation_read(struct api_req *r)
{
    const char *text = http_header(r->http, IMAGE_EXPECT_HEADER);
    if (text == NULL) {
        return true;
    }
    json_decref(r->expected);
    r->expected = json_parse(text, strlen(text));
    if (!json_is_object(r->expected)) {
        api_errorf(r, TSR_EINVAL, "%s must be a JSON object of the image's fields.",
                   IMAGE_EXPECT_HEADER);
        return false;
    }
    return true;
}

static bool names_image(const char *pattern)
{
    return strncmp(pattern, "/v2/images/{}", 13) == 0 || strncmp(pattern, "/v1/images/{}", 13) == 0;
}

static int compare(struct api_req *r, struct err *err)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    int rv = meta_view_open(r->o->meta, &view);
    if (rv != 0) {
        return rv;
    }
    http_set_header(r->http, IMAGE_EXPECT_CHECKED_HEADER, "true");
    /* The handler refuses a caller who cannot see the image. */
    return image_find(view, &r->caller, r->args[0], ACT_SHOW, &record, NULL) == 0
               ? expected_check(r->o->image, view, &r->caller, record, err)
               : 0;
}

bool api_expectation_holds(struct api_req *r)
{
    struct err err = {0};
    int rv = r->expected != NULL && names_image(r->route->pattern) ? compare(r, &err) : 0;
    if (rv != 0) {
        api_error(r, rv, &err);
    }
    return rv == 0;
}
