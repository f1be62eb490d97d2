/* Canceling an upload in pieces. Success means that the upload will never give its image data.
 *
 * Deleting the upload's record is not enough, because the host that assembles the pieces notices
 * that only a moment later. So we look at the image once the deletion is in the log:
 *
 * - Without a session, none can come: an assembly looks for its record when its session has begun.
 * - If it has a session, we abort that, and look again. The log orders abort and activation.
 * - If it is active, the cancellation has come too late. */
#include <stdlib.h>

#include "image/change.h"
#include "image/pieces/pieces.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta/kinds.h"
#include "tessera/model/image_status.h"

struct cancellation {
    struct image_ctx *ctx;
    char image[UUID_TEXT + 1];
    bool has_aborted;
    image_cb cb;
    void *arg;
};

static int refuse_as_too_late(struct err *err)
{
    return err_set(err, TSR_ECONFLICT,
                   "The upload is complete already, and the image is active. Delete the image if "
                   "you do not want it.");
}

static void look_at_image(void *arg, int status, json_t *result, const struct err *err)
{
    struct cancellation *c = arg;
    struct err outcome = status != 0 && err != NULL ? *err : (struct err){0};
    json_auto_t *image = NULL;
    (void)result;
    if (status == 0) {
        status = change_read(c->ctx, c->image, &image);
        status = status == TSR_ENOENT ? 0 : status;
    }
    const char *session = json_str(json_obj(image, "session"), "id");
    bool receives = image_status_in(image, IMAGE_SAVING) || image_status_in(image, IMAGE_UPLOADING);
    if (receives && session != NULL && !c->has_aborted) {
        json_t *abort =
            json_pack("{s:s, s:s, s:s}", "op", "image.abort", "id", c->image, "session", session);
        c->has_aborted = true;
        change_submit(c->ctx, abort, NULL, RESULT_NONE, look_at_image, c);
        return;
    }
    if (image_status_in(image, IMAGE_COMPLETE)) {
        status = refuse_as_too_late(&outcome);
    }
    change_answer(c->ctx, status, NULL, &outcome, c->cb, c->arg);
    free(c);
}

/* Whether the image has its data from this upload, or may still get it. The record of a staged
 * upload that is complete only remembers that. */
static bool may_fill_image(const struct pieces_upload *u, const json_t *image)
{
    if (u->state == PIECES_COMPLETE) {
        return !u->stages;
    }
    return u->state == PIECES_CHECKING ||
           (u->state < PIECES_UNKNOWN && image_status_in(image, IMAGE_QUEUED));
}

static void cancel(struct image_ctx *ctx, const struct caller *caller,
                   const struct pieces_upload *u, image_cb cb, void *arg)
{
    struct err err = {0};
    json_auto_t *image = NULL;
    bool fills = u->state < PIECES_UNKNOWN && change_read(ctx, u->image, &image) == 0 &&
                 may_fill_image(u, image);
    if (fills && image_status_in(image, IMAGE_COMPLETE)) {
        change_answer(ctx, refuse_as_too_late(&err), NULL, &err, cb, arg);
        return;
    }
    json_t *command = json_pack("{s:s, s:s, s:s}", "op", "dir.delete", "kind",
                                dir_kind_name(DIR_UPLOAD), "id", u->id);
    if (!fills || u->state == PIECES_COMPLETE) {
        change_submit_keyed(ctx, caller, command, RESULT_NONE, cb, arg);
        return;
    }
    struct cancellation *c = tsr_need(malloc(sizeof(*c)));
    *c = (struct cancellation){.ctx = ctx, .cb = cb, .arg = arg};
    (void)str_copy(c->image, sizeof(c->image), u->image);
    change_submit_keyed(ctx, caller, command, RESULT_NONE, look_at_image, c);
}

void image_pieces_end(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      image_cb cb, void *arg)
{
    struct err err = {0};
    struct pieces_upload u;
    int rv = pieces_find(ctx, caller, id, &u, &err);
    if (u.id != NULL) { /* in whatever state */
        cancel(ctx, caller, &u, cb, arg);
    } else {
        change_answer(ctx, rv, NULL, &err, cb, arg);
    }
    pieces_release(&u);
}
