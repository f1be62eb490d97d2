/* Answers of the cluster service that name images. Their numbers count all images, but their lists
 * and texts name only those that the caller sees. */
#include "api/v1/cluster.h"
#include "tessera/base/assert.h"
#include "tessera/image/visible.h"
#include "tessera/meta.h"

/* Takes the ids of images that the caller does not see out of @ids, which may be NULL. */
static int hide_ids(struct meta_view *view, const struct caller *caller, json_t *ids)
{
    for (size_t i = json_array_size(ids); i-- > 0;) {
        const char *id = json_string_value(json_array_get(ids, i));
        int seen = image_visible(view, caller, id != NULL ? id : "");
        if (seen < 0) {
            return seen;
        }
        if (seen == 0) {
            (void)json_array_remove(ids, i);
        }
    }
    return 0;
}

/* A transfer stays in the list without its image. */
static void hide_transfers(struct meta_view *view, const struct caller *caller, json_t *transfers)
{
    for (size_t i = 0; i < json_array_size(transfers); i++) {
        json_t *transfer = json_array_get(transfers, i);
        if (image_visible(view, caller, json_str_or(transfer, "image", "")) != 1) {
            json_set_str(transfer, "image", NULL);
        }
    }
}

/* @object is an answer or one of its warnings. */
static int hide(struct meta_view *view, const struct caller *caller, json_t *object)
{
    static const char *const lists[] = {
        "unavailable_images",     "incomplete_images", "unconfirmed_images",
        "lacking_images",         "unseen_images",     "upload_images",
        "imports_starting_again", "imports_failing",   "images"};
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < array_len(lists); i++) {
        rv = hide_ids(view, caller, json_arr(object, lists[i]));
    }
    hide_transfers(view, caller, json_arr(object, "transfers"));
    const char *first = json_str(object, "unavailable_image");
    if (rv == 0 && first != NULL && image_visible(view, caller, first) != 1) {
        json_set_str(object, "unavailable_image",
                     json_string_value(json_array_get(json_arr(object, lists[0]), 0)));
    }
    return rv;
}

static int hide_all(struct meta_view *view, const struct caller *caller, json_t *answer)
{
    size_t i;
    json_t *warning;
    json_array_foreach(json_arr(answer, "warnings"), i, warning)
    {
        int rv = image_warning_protect(view, caller, warning);
        if (rv != 0 || (rv = hide(view, caller, warning)) != 0) {
            return rv;
        }
    }
    int rv = hide(view, caller, answer);
    return rv != 0 ? rv : image_text_protect(view, caller, answer);
}

/* An administrator whom no rule restricts gets a status even if the store cannot be read. */
int api_hide_images(struct api_req *r, const json_t *answer, json_t **out)
{
    meta_view_auto_t *view = NULL;
    json_t *copy = json_deep_copy(answer), *warnings = json_arr(copy, "warnings");
    int rv = copy != NULL ? 0 : TSR_ENOMEM;
    if (rv == 0 && !image_all_visible(&r->caller) &&
        (rv = meta_view_open(r->o->meta, &view)) == 0) {
        rv = hide_all(view, &r->caller, copy);
    }
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        (void)json_object_del(json_array_get(warnings, i), "parts");
    }
    if (rv != 0) {
        json_decref(copy);
        return rv;
    }
    *out = copy;
    return 0;
}
