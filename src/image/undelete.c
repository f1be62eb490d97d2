#include "tessera/image/undelete.h"

#include <string.h>

#include "image/change.h"
#include "image/succession.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta/usage.h"

/* The members of a deleted image have lost it, and so has everybody if it was public. */
static int check_right(const struct caller *caller, const json_t *image, enum image_action action,
                       struct err *err)
{
    bool own = caller->project_id[0] != '\0' &&
               strcmp(json_str_or(image, "owner", ""), caller->project_id) == 0;
    if (!own && !caller_is_admin(caller)) {
        return TSR_ENOENT;
    }
    return policy_image(caller, action, image, false, err);
}

int undelete_find(struct meta_view *view, const struct caller *caller, const char *id,
                  enum image_action action, json_t **image_out, struct err *err)
{
    json_auto_t *image = NULL;
    int rv = soft_delete_get(view, id, &image);
    if (rv == 0) {
        rv = check_right(caller, image, action, err);
    }
    if (rv == TSR_ENOENT) {
        return err_set(err, rv, "No deleted image found with ID %s", uuid_valid(id) ? id : "");
    }
    if (rv == 0) {
        *image_out = json_incref(image);
    }
    return rv;
}

int undelete_find_any(struct meta_view *view, const struct caller *caller, const char *id,
                      enum image_action action, json_t **image_out, struct err *err)
{
    int rv = undelete_find(view, caller, id, action, image_out, err);
    return rv == TSR_ENOENT ? image_find(view, caller, id, action, image_out, err) : rv;
}

/* --- the list ------------------------------------------------------------------------------- */

/* The times stand beside the image, because a property may have any name. */
static int add_entry(const struct image_ctx *ctx, struct meta_view *view,
                     const struct caller *caller, const json_t *image, json_t *entries)
{
    char deleted[TIME_TEXT], purge[TIME_TEXT];
    int64_t due_us = 0;
    int rv = soft_delete_due(view, image, &due_us);
    if (rv != 0) {
        return rv;
    }
    time_format_seconds(json_int(json_obj(image, "deleted"), "at", 0), deleted);
    time_format_seconds(due_us, purge);
    json_t *shown = image_render(image);
    if (shown != NULL) {
        image_show(&ctx->limits->shown, caller, shown);
    }
    json_t *entry =
        json_pack("{s:o,s:s,s:s}", "image", shown, "deleted_at", deleted, "purge_at", purge);
    return json_array_append_new(entries, entry) == 0 ? 0 : TSR_ENOMEM;
}

int undelete_list(const struct image_ctx *ctx, struct meta_view *view, const struct caller *caller,
                  const char *marker, size_t limit, json_t **out, struct err *err)
{
    json_auto_t *images = NULL, *entries = json_array();
    int64_t delay = 0;
    tsr_assert(limit > 0);
    if (marker[0] != '\0' && !uuid_valid(marker)) {
        return err_set(err, TSR_EINVAL, "The marker must be the ID of an image.");
    }
    int rv = soft_delete_delay(view, &delay);
    if (rv != 0) {
        return rv;
    }
    const char *owner = caller_is_admin(caller) ? NULL : caller->project_id;
    rv = soft_delete_list(view, owner, marker, limit, &images);
    for (size_t i = 0; rv == 0 && i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        if (check_right(caller, image, ACT_SHOW, NULL) == 0) {
            rv = add_entry(ctx, view, caller, image, entries);
        }
    }
    if (rv != 0) {
        return rv;
    }
    const char *last = json_str(json_array_get(images, limit - 1), "id");
    json_t *next =
        last != NULL ? json_sprintf("/v1/deleted-images?limit=%zu&marker=%s", limit, last) : NULL;
    *out = json_pack("{s:O,s:I,s:o*,s:o*}", "deleted_images", entries, "delete_delay",
                     (json_int_t)delay, "next", next, "snapshots_share_blocks",
                     meta_usage_has_mapped(view) ? json_true() : NULL);
    return *out != NULL ? 0 : TSR_ENOMEM;
}

/* --- changes -------------------------------------------------------------------------------- */

static int make_command(struct image_ctx *ctx, const struct caller *caller, const char *id,
                        const char *op, json_t **out, struct err *err)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *image = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = undelete_find(view, caller, id, ACT_DELETE, &image, err);
    if (rv != 0) {
        return rv;
    }
    *out = json_pack("{s:s,s:s,s:I}", "op", op, "id", id, "deleted_at",
                     (json_int_t)json_int(json_obj(image, "deleted"), "at", 0));
    json_auto_t *more = json_array();
    rv = strcmp(op, "image.undelete") == 0 ? succession_of_undeleted(view, image, more) : 0;
    for (size_t i = 0; i < json_array_size(more); i++) {
        *out = change_batch(*out, SIZE_MAX, json_incref(json_array_get(more, i)));
    }
    return rv;
}

static void submit(struct image_ctx *ctx, const struct caller *caller, const char *id,
                   const char *op, enum change_result result, image_cb cb, void *arg)
{
    struct err err = {0};
    json_t *command = NULL;
    int rv = make_command(ctx, caller, id, op, &command, &err);
    if (rv != 0) {
        json_decref(command);
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    change_submit_keyed(ctx, caller, command, result, cb, arg);
}

void undelete_image(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                    void *arg)
{
    submit(ctx, caller, id, "image.undelete", RESULT_IMAGE, cb, arg);
}

void undelete_purge(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                    void *arg)
{
    submit(ctx, caller, id, "image.purge", RESULT_NONE, cb, arg);
}
