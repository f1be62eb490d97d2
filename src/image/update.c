/* Changes of an image's metadata.
 *
 * A patch is evaluated on the record as this host knows it and sent with that record's version;
 * when somebody else was first, apply refuses (TSR_EVERSION) and it is evaluated again on the new
 * one (attempts.h). */
#include <stdlib.h>
#include <string.h>

#include "image/attempts.h"
#include "image/change.h"
#include "image/expected_change.h"
#include "image/fields.h"
#include "image/location.h"
#include "image/patch.h"
#include "image/render.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/image/disk_formats.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/image/ceph.h"
#include "tessera/image/expected.h"
#include "tessera/image/pieces.h"
#include "tessera/meta.h"
#include "tessera/base/str.h"
#include "tessera/meta/soft_delete.h"

/* --- patch ---------------------------------------------------------------------------------- */

struct patch_run {
    struct image_ctx *ctx;
    struct caller caller;
    char id[UUID_TEXT + 1];
    json_t *operations;
    char request_id[80];
    bool v2_0;
    struct attempts attempts;
    image_cb cb;
    void *arg;
};

static void patch_free(struct patch_run *p)
{
    json_decref(p->operations);
    free(p);
}

/* Answers: from within the first call it must come later. Takes @result. */
static void patch_answer(struct patch_run *p, bool within_call, int status, json_t *result,
                         const struct err *err)
{
    image_cb cb = p->cb;
    void *arg = p->arg;
    struct image_ctx *ctx = p->ctx;
    patch_free(p);
    if (within_call) {
        change_answer(ctx, status, result, err, cb, arg);
        return;
    }
    cb(arg, status, result, err);
    json_decref(result);
}

static void patch_decided(void *arg, int status, json_t *result, const struct err *err)
{
    patch_answer(arg, false, status, json_incref(result), err);
}

int image_fetched(struct image_ctx *ctx, const struct caller *caller, const char *id,
                  json_t **image_out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = change_find(ctx, caller, id, ACT_SHOW, &record, err);
    if (rv == 0 && image_status_in(record, IMAGE_QUEUED)) {
        rv = err_set(err, TSR_EINVAL,
                     "Invalid location: its data did not arrive; the image's tasks say why.");
    }
    *image_out = rv == 0 ? image_render(record) : NULL;
    return rv != 0 ? rv : *image_out != NULL ? 0 : TSR_ENOMEM;
}

static void patch_fetched_cb(void *arg, int status, json_t *result, const struct err *why)
{
    struct patch_run *p = arg;
    struct err err = {0};
    json_t *shown = NULL;
    (void)result;
    if (status == 0) {
        status = image_fetched(p->ctx, &p->caller, p->id, &shown, &err);
    } else {
        err = *why;
        if (status == TSR_EINVAL) {
            (void)err_wrap(&err, status, "Invalid location");
        }
    }
    patch_answer(p, false, status, shown, &err);
}

/* Finds the image, and makes the patch's command, or else names the source of the image's data. */
static int evaluate(const struct patch_run *p, json_t **record_out, json_t **command_out,
                    json_t **source_out, struct err *err)
{
    const struct image_limits *limits = p->ctx->limits;
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(p->ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = image_find(view, &p->caller, p->id, ACT_MODIFY, record_out, err);
    if (rv != 0 || (rv = expected_check(p->ctx, view, &p->caller, *record_out, err)) != 0) {
        return rv;
    }
    (void)image_pieces_show_saving(view, *record_out);
    const json_t *posted = ceph_posted_location(&limits->shown, p->operations);
    if (posted != NULL) {
        /* Data in Ceph is raw, whatever the image was declared as. */
        rv = disk_formats_is_provisional(*record_out)
                 ? disk_formats_check(limits, "raw", err)
                 : disk_formats_check_change(limits, &p->caller, *record_out, "raw", err);
        return rv != 0 ? rv
                       : ceph_post_command(&limits->shown, view, &p->caller, *record_out, posted,
                                           command_out, err);
    }
    return patch_evaluate(*record_out, &p->caller, p->operations, p->v2_0, limits, command_out,
                          source_out, err);
}

static void patch_try(struct patch_run *p, bool within_call)
{
    struct err err = {0};
    json_auto_t *record = NULL, *source = NULL;
    json_t *command = NULL, *shown = NULL;
    int rv = evaluate(p, &record, &command, &source, &err);
    if (source != NULL || command == NULL) {
        attempts_end(&p->attempts); /* no other change may wait for a download */
    }
    if (source != NULL) {
        location_fetch(p->ctx, &p->caller, p->id, source, p->request_id, patch_fetched_cb, p);
        return;
    }
    if (rv == 0 && command == NULL) {
        shown = image_render(record);
        rv = shown != NULL ? 0 : TSR_ENOMEM;
    }
    if (command == NULL) {
        patch_answer(p, within_call, rv, shown, &err);
        return;
    }
    attempts_submit(&p->attempts, command);
}

static void patch_again(void *arg)
{
    patch_try(arg, false);
}

void image_patch(struct image_ctx *ctx, const struct caller *caller, const char *id,
                 const json_t *operations, bool v2_0, const char *request_id, image_cb cb,
                 void *arg)
{
    struct patch_run *p = tsr_need(calloc(1, sizeof(*p)));
    p->ctx = ctx;
    p->caller = *caller;
    p->operations = json_incref((json_t *)(uintptr_t)operations);
    p->v2_0 = v2_0;
    (void)str_copy(p->request_id, sizeof(p->request_id), request_id);
    p->cb = cb;
    p->arg = arg;
    if (!str_copy(p->id, sizeof(p->id), id)) {
        p->id[0] = '\0'; /* longer than any id: not found */
    }
    p->attempts = (struct attempts){.ctx = ctx,
                                    .caller = &p->caller,
                                    .image_id = p->id,
                                    .result = RESULT_IMAGE,
                                    .plan = patch_again,
                                    .cb = patch_decided,
                                    .arg = p};
    patch_try(p, true);
}

/* --- one command each ----------------------------------------------------------------------- */

/* Check the caller's right, then send @command (taken). */
static void checked_submit(struct image_ctx *ctx, const struct caller *caller, const char *id,
                           enum image_action action, json_t *command, image_cb cb, void *arg)
{
    struct err err = {0};
    int rv = change_find(ctx, caller, id, action, NULL, &err);
    if (rv != 0) {
        json_decref(command);
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    expected_submit(ctx, caller, action, command, RESULT_NONE, cb, arg);
}

/* A delay that cannot be read must not count as none. */
static int read_delay(struct image_ctx *ctx, int64_t *seconds_out)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    return rv != 0 ? rv : soft_delete_delay(view, seconds_out);
}

void image_delete(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                  void *arg)
{
    int64_t delay = 0;
    int rv = read_delay(ctx, &delay);
    if (rv != 0) {
        change_answer(ctx, rv, NULL, NULL, cb, arg);
        return;
    }
    json_t *command = delay > 0 ? json_pack("{s:s, s:s, s:I}", "op", "image.soft_delete", "id", id,
                                            "seconds", (json_int_t)delay)
                                : json_pack("{s:s, s:s}", "op", "image.delete", "id", id);
    checked_submit(ctx, caller, id, ACT_DELETE, command, cb, arg);
}

void image_tag(struct image_ctx *ctx, const struct caller *caller, const char *id, const char *tag,
               bool add, image_cb cb, void *arg)
{
    struct err err = {0};
    int rv = 0;
    if (tag[0] == '\0') {
        rv = err_set(&err, TSR_ENOENT, "The resource could not be found.");
    } else if (!utf8_valid(tag, strlen(tag)) || !field_name_ok(tag)) {
        rv = err_set(&err, TSR_EINVAL, "A tag has up to %d characters.", IMAGE_NAME_MAX);
    }
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    checked_submit(ctx, caller, id, ACT_MODIFY,
                   json_pack("{s:s, s:s, s:s, s:b, s:i}", "op", "image.tag", "id", id, "tag", tag,
                             "add", add, "quota", ctx->limits->tag_quota),
                   cb, arg);
}

void image_set_active(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      bool active, image_cb cb, void *arg)
{
    checked_submit(ctx, caller, id, active ? ACT_REACTIVATE : ACT_DEACTIVATE,
                   json_pack("{s:s, s:s, s:s}", "op", "image.status", "id", id, "to",
                             image_status_name(active ? IMAGE_ACTIVE : IMAGE_DEACTIVATED)),
                   cb, arg);
}
