#include "image/change.h"

#include <stdlib.h>
#include <string.h>

#include "image/render.h"
#include "image/webhook/notice.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/identity/asker.h"
#include "tessera/identity/repeat.h"
#include "tessera/meta.h"
#include "tessera/meta/pending.h"

struct change {
    struct meta_submit submit;
    struct task task;
    enum change_result kind;
    const char *quota; /* the setting whose limit the command carries; or NULL */
    image_cb cb;
    void *arg;
    int status;
    json_t *result;
    struct err err;
};

static struct change *change_new(image_cb cb, void *arg)
{
    struct change *c = tsr_need(calloc(1, sizeof(*c)));
    c->cb = cb;
    c->arg = arg;
    return c;
}

static void answer(struct task *task)
{
    struct change *c = container_of(task, struct change, task);
    c->cb(c->arg, c->status, c->result, &c->err);
    json_decref(c->result);
    free(c);
}

void change_answer(struct image_ctx *ctx, int status, json_t *result, const struct err *err,
                   image_cb cb, void *arg)
{
    struct change *c = change_new(cb, arg);
    c->status = status;
    c->result = result;
    if (err != NULL) {
        c->err = *err;
    }
    c->task.run = answer;
    loop_post(ctx->loop, &c->task);
}

static json_t *result_of(enum change_result kind, const json_t *result)
{
    switch (kind) {
    case RESULT_IMAGE:
        return image_render(json_obj(result, "image"));
    case RESULT_MEMBER:
        return render_member(json_obj(result, "member"));
    case RESULT_RECORD:
        return json_incref(json_obj(result, "image"));
    default:
        return NULL;
    }
}

static void submit_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct change *c = req->arg;
    json_auto_t *shown = NULL;
    struct err refusal = *err;
    if (status == 0) {
        shown = result_of(c->kind, notice_result(result));
        if (shown == NULL && c->kind != RESULT_NONE && c->kind != RESULT_RECORD) {
            status = err_set(&refusal, TSR_ENOMEM, "out of memory");
        }
    }
    refusal.setting = status == TSR_ETOOBIG ? c->quota : NULL;
    c->cb(c->arg, status, shown, &refusal);
    free(c);
}

static const char *quota_of(const json_t *command)
{
    const json_t *parts = json_arr(command, "commands");
    const json_t *own = parts != NULL ? json_array_get(parts, json_array_size(parts) - 1) : command;
    const char *op = json_str_or(own, "op", "");
    if (strcmp(op, "member.add") == 0) {
        return "image_member_quota";
    }
    return strcmp(op, "image.tag") == 0 ? "image_tag_quota" : NULL;
}

void change_submit(struct image_ctx *ctx, json_t *command, const uint8_t *id,
                   enum change_result result, image_cb cb, void *arg)
{
    if (command == NULL) {
        change_answer(ctx, TSR_ENOMEM, NULL, NULL, cb, arg);
        return;
    }
    struct change *c = change_new(cb, arg);
    c->kind = result;
    c->quota = quota_of(command);
    c->submit =
        (struct meta_submit){.loop = ctx->loop, .command = command, .cb = submit_cb, .arg = c};
    if (id != NULL) {
        memcpy(c->submit.id, id, COMMAND_ID_SIZE);
    }
    meta_submit(ctx->meta, &c->submit);
}

bool change_key(const struct caller *caller, unsigned attempt, json_t *command,
                uint8_t id[COMMAND_ID_SIZE])
{
    asker_sign(caller, command);
    if (!caller->keyed || command == NULL || repeat_mark(caller, command) != 0) {
        return false;
    }
    image_key_attempt(caller, attempt, id);
    return true;
}

void image_upload_attempt(const uint8_t key[COMMAND_ID_SIZE], unsigned attempt,
                          uint8_t id[COMMAND_ID_SIZE])
{
    memcpy(id, key, COMMAND_ID_SIZE);
    id[COMMAND_ID_SIZE - 1] ^= (uint8_t)attempt;
}

void image_key_attempt(const struct caller *caller, unsigned attempt, uint8_t id[COMMAND_ID_SIZE])
{
    image_upload_attempt(caller->key_id, attempt, id);
}

void change_submit_keyed(struct image_ctx *ctx, const struct caller *caller, json_t *command,
                         enum change_result result, image_cb cb, void *arg)
{
    uint8_t id[COMMAND_ID_SIZE];
    bool keyed = change_key(caller, 0, command, id);
    change_submit(ctx, command, keyed ? id : NULL, result, cb, arg);
}

const json_t *image_result_answer(const json_t *result)
{
    const json_t *batch = json_arr(result, "results");
    size_t count = json_array_size(batch);
    return json_obj(count > 0 ? json_array_get(batch, count - 1) : result, "answer");
}

json_t *image_replay(const json_t *result)
{
    const json_t *own = notice_result(result);
    const json_t *image = json_obj(own, "image"), *member = json_obj(own, "member");
    return image != NULL ? image_render(image) : member != NULL ? render_member(member) : NULL;
}

static json_t *batch_of(json_t *command)
{
    static const char *const marks[] = {"fp", "by", "who"};
    if (command == NULL || strcmp(json_str_or(command, "op", ""), "batch") == 0) {
        return command;
    }
    json_t *batch = json_pack("{s:s, s:[O]}", "op", "batch", "commands", command);
    for (size_t i = 0; batch != NULL && i < array_len(marks); i++) {
        json_t *value = json_object_get(command, marks[i]);
        if (value != NULL && json_object_set(batch, marks[i], value) != 0) {
            json_decref(batch);
            batch = NULL;
        }
        (void)json_object_del(command, marks[i]);
    }
    json_decref(command);
    return batch;
}

json_t *change_batch(json_t *command, size_t at, json_t *more)
{
    json_t *batch = batch_of(command), *list = json_arr(batch, "commands");
    size_t count = json_array_size(list);
    if (json_array_insert_new(list, at < count ? at : count, more) != 0) {
        json_decref(batch);
        return NULL;
    }
    return batch;
}

bool change_undecided(int status)
{
    switch (status) {
    case TSR_ENOQUORUM:
    case TSR_ETIMEOUT:
    case TSR_EUNKNOWN:
    case TSR_ECANCELED:
    case TSR_ENOTLEADER:
    case TSR_ECONNECT:
    case TSR_EBUSY:
    case TSR_EAGAIN:
    case TSR_ENOMEM:
        return true;
    default:
        return false;
    }
}

bool change_still_due(int status)
{
    return (change_undecided(status) && status != TSR_ECANCELED) || status == TSR_EUNAVAILABLE;
}

int change_read(struct image_ctx *ctx, const char *id, json_t **image_out)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    return rv == 0 ? meta_image_get(view, id, image_out) : rv;
}

int change_find(struct image_ctx *ctx, const struct caller *caller, const char *id,
                enum image_action action, json_t **image_out, struct err *err)
{
    meta_view_auto_t *view = NULL;
    json_t *image = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv == 0) {
        rv = image_find(view, caller, id, action, &image, err);
    }
    if (rv == 0 && image_out != NULL) {
        *image_out = image;
    } else {
        json_decref(image);
    }
    return rv;
}

/* --- finding -------------------------------------------------------------------------------- */

/* Membership only matters to a project that does not own the image, while it is shared. */
static int is_member(struct meta_view *view, const struct caller *caller, const json_t *image,
                     bool *out)
{
    const char *owner = json_str(image, "owner");
    *out = false;
    if (caller->project_id[0] == '\0' || caller->shares_ended ||
        strcmp(json_str_or(image, "visibility", ""), "shared") != 0 ||
        (owner != NULL && strcmp(owner, caller->project_id) == 0)) {
        return 0;
    }
    json_auto_t *member = NULL;
    int rv = meta_member_get(view, json_str(image, "id"), caller->project_id, &member);
    *out = rv == 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

/* @id as the client wrote it: whole, or not at all. */
static int not_found(const char *id, struct err *err)
{
    enum { SHOWN_MAX = 100 };
    size_t size = strnlen(id, SHOWN_MAX + 1);
    bool shown = size <= SHOWN_MAX && utf8_valid(id, size);
    return err_set(err, TSR_ENOENT, "No image found with ID %s", shown ? id : "");
}

/* The visibility that @image has for a caller in another domain, where public ends at one's own. */
static json_t *as_seen(struct meta_view *view, const struct caller *caller, json_t *image)
{
    if (!caller->public_in_domain || caller_is_admin(caller) ||
        strcmp(json_str_or(image, "visibility", ""), "public") != 0 ||
        meta_project_in(view, json_str(image, "owner"), caller->project_domain_id)) {
        return json_incref(image);
    }
    json_t *hidden = json_copy(image);
    (void)json_set_str(hidden, "visibility", "private");
    return hidden;
}

/* The record of the image, and what the rights to it depend on: @seen is the record as the caller
 * sees it. Both are new references. */
static int look_up(struct meta_view *view, const struct caller *caller, const char *id,
                   json_t **image_out, json_t **seen_out, bool *member_out, struct err *err)
{
    json_t *image = NULL;
    if (!uuid_valid(id)) {
        return not_found(id, err); /* clients look names up this way */
    }
    int rv = meta_image_get(view, id, &image);
    if (rv == TSR_ENOENT) {
        return not_found(id, err);
    }
    if (rv == 0) {
        rv = is_member(view, caller, image, member_out);
    }
    *seen_out = rv == 0 ? as_seen(view, caller, image) : NULL;
    if (*seen_out == NULL) {
        json_decref(image);
        return rv != 0 ? rv : TSR_ENOMEM;
    }
    *image_out = image;
    return 0;
}

/* Whether the caller keeps the right, whatever becomes of the pending commands. */
static bool outlasts_pending(struct meta_view *view, const struct caller *caller, json_t *image,
                             enum image_action action, bool member)
{
    json_auto_t *outcomes = pending_image_outcomes(view, image, caller->rules != NULL);
    bool stays = member && !pending_removes_member(view, json_str(image, "id"), caller->project_id);
    for (size_t i = 0; i < json_array_size(outcomes); i++) {
        json_auto_t *seen = as_seen(view, caller, json_array_get(outcomes, i));
        if (seen == NULL || policy_image(caller, action, seen, stays, NULL) != 0) {
            return false;
        }
    }
    return outcomes != NULL;
}

int image_find(struct meta_view *view, const struct caller *caller, const char *id,
               enum image_action action, json_t **image_out, struct err *err)
{
    json_auto_t *image = NULL, *seen = NULL;
    bool member = false;
    int rv = look_up(view, caller, id, &image, &seen, &member, err);
    if (rv != 0) {
        return rv;
    }
    rv = policy_image(caller, action, seen, member, err);
    if (rv != 0) {
        return rv;
    }
    if (pending_names_image(view, id) && !caller->local_admin &&
        !outlasts_pending(view, caller, image, action, member)) {
        return err_set(
            err, TSR_EFORBIDDEN,
            "A change that ends this access to image %s was under way when the quorum was lost.",
            id);
    }
    *image_out = json_incref(image);
    return 0;
}

int image_rights(struct meta_view *view, const struct caller *caller, const char *id,
                 json_t **names_out, struct err *err)
{
    json_auto_t *image = NULL, *seen = NULL;
    bool member = false;
    *names_out = NULL;
    int rv = look_up(view, caller, id, &image, &seen, &member, err);
    if (rv != 0) {
        return rv;
    }
    rv = policy_image(caller, ACT_SHOW, seen, member, err);
    if (rv != 0) {
        return rv;
    }
    *names_out = policy_rights(caller, seen, member);
    return *names_out != NULL ? 0 : TSR_ENOMEM;
}
