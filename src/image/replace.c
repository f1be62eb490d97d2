/* Makes one image the only listed one of its owner with its name, in one change.
 *
 * The change is a batch of image.update, each with the version of the record that was read. So of
 * two rivals that hide the same image, the second is refused and reads again. Rivals for a new name
 * share no record, and both succeed. Each therefore looks once more after its change, and the later
 * one then finds the other. If its host dies before that look, the repeated request makes it. */
#include "tessera/image/replace.h"

#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/fields.h"
#include "image/namesakes.h"
#include "image/patch.h"
#include "image/render.h"
#include "image/webhook/notice.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"

struct replacement {
    struct image_ctx *ctx;
    struct caller caller;
    char id[UUID_TEXT + 1];
    json_t *name;   /* NULL: the image keeps its own */
    json_t *record; /* of the image, as it was last read */
    bool switched;  /* a change has succeeded, so this is the look afterwards */
    unsigned attempts;
    struct meta_submit submit;
    image_cb cb;
    void *arg;
};

static int check_name(const char *name, struct err *err)
{
    if (name == NULL || name[0] == '\0' || !utf8_valid(name, strlen(name)) ||
        !field_name_ok(name)) {
        return err_set(err, TSR_EINVAL, "A version needs a name of 1 to %d characters.",
                       IMAGE_NAME_MAX);
    }
    return 0;
}

/* --- the commands ----------------------------------------------------------------------------- */

static void append(json_t *commands, json_t *command)
{
    (void)json_array_append_new(commands, tsr_need(command));
}

static json_t *operation(const char *path, json_t *value)
{
    return json_pack("{s:s, s:s, s:O}", "op", "replace", "path", path, "value", value);
}

/* The patch goes through the checks of any other. @name may be NULL. */
static int add_update(const struct replacement *r, const json_t *record, bool hidden, json_t *name,
                      json_t *commands, struct err *err)
{
    json_auto_t *patch = tsr_need(json_array()), *operations = NULL, *source = NULL;
    json_t *command = NULL;
    append(patch, operation("/os_hidden", json_boolean(hidden)));
    if (name != NULL) {
        append(patch, operation("/name", name));
    }
    int rv = image_patch_parse(patch, false, &operations, err);
    if (rv != 0) {
        return rv;
    }
    rv = patch_evaluate(record, &r->caller, operations, false, r->ctx->limits, &command, &source,
                        err);
    if (rv != 0) {
        return rv;
    }
    /* A winner that is listed already must still be so, or two listed rivals hide each other. */
    if (command == NULL) {
        command = json_pack("{s:s, s:s, s:I}", "op", "image.update", "id", json_str(record, "id"),
                            "version", (json_int_t)json_int(record, "version", 0));
    }
    append(commands, command);
    return 0;
}

static int add_member(const struct replacement *r, struct meta_view *view, const json_t *member,
                      json_t *commands, struct err *err)
{
    const char *project = json_str(member, "member_id");
    json_auto_t *present = NULL;
    int rv = meta_member_get(view, r->id, project, &present);
    if (rv == TSR_ENOENT) {
        rv = policy_image(&r->caller, ACT_MEMBER_ADD, r->record, false, err);
        append(commands, json_pack("{s:s, s:s, s:s, s:i}", "op", "member.add", "id", r->id,
                                   "member", project, "quota", r->ctx->limits->member_quota));
    }
    if (namesakes_answer_counts(member, present)) {
        append(commands, json_pack("{s:s, s:s, s:s, s:s}", "op", "member.status", "id", r->id,
                                   "member", project, "status", json_str(member, "status")));
    }
    return rv;
}

/* @commands stays empty if nothing is left to do. */
static int add_commands(const struct replacement *r, struct meta_view *view, json_t *commands,
                        struct err *err)
{
    json_auto_t *version = tsr_need(json_copy(r->record)), *others = NULL, *members = NULL;
    const char *project;
    json_t *member;
    if (r->name != NULL) {
        (void)json_object_set(version, "name", r->name);
    }
    int rv = check_name(json_str(version, "name"), err);
    if (rv != 0 || (rv = namesakes_find(view, &r->caller, version, &others, &members, err)) != 0) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(others); i++) {
        rv = add_update(r, json_array_get(others, i), true, NULL, commands, err);
        if (rv != 0) {
            return rv;
        }
    }
    json_object_foreach(members, project, member)
    {
        rv = add_member(r, view, member, commands, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (json_array_size(commands) == 0 && !json_bool(version, "os_hidden", false) &&
        json_equal(version, r->record)) {
        return 0;
    }
    return add_update(r, r->record, false, r->name, commands, err); /* last: it is the answer */
}

/* Whether another change has followed ours, and has taken the name from the image again. */
static bool is_overtaken(const json_t *switched, const json_t *record)
{
    return !image_status_in(record, IMAGE_ACTIVE) || json_bool(record, "os_hidden", false) ||
           !json_equal(json_object_get(record, "name"), json_object_get(switched, "name"));
}

static int evaluate(struct replacement *r, json_t *commands, struct err *err)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    int rv = meta_view_open(r->ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = image_find(view, &r->caller, r->id, ACT_MODIFY, &record, err);
    if (r->switched && (rv == TSR_ENOENT || (rv == 0 && is_overtaken(r->record, record)))) {
        return 0;
    }
    if (rv != 0) {
        return rv;
    }
    if (!image_status_in(record, IMAGE_ACTIVE)) {
        return err_set(err, TSR_ECONFLICT,
                       "Image %s is %s. Only an active image can replace other versions.", r->id,
                       json_str(record, "status"));
    }
    json_decref(r->record);
    r->record = json_incref(record);
    return add_commands(r, view, commands, err);
}

/* --- the attempts ----------------------------------------------------------------------------- */

static void finish(struct replacement *r, int status, const struct err *err)
{
    json_t *shown = status == 0 ? tsr_need(image_render(r->record)) : NULL;
    change_answer(r->ctx, status, shown, err, r->cb, r->arg);
    json_decref(r->name);
    json_decref(r->record);
    free(r);
}

static void attempt(struct replacement *r);

static void submitted(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct replacement *r = req->arg;
    (void)result;
    if (status != 0 && !replace_was_raced(status)) {
        finish(r, status, err);
        return;
    }
    if (status == 0) {
        r->switched = true;
        (void)json_set_bool(r->record, "os_hidden", false);
        if (r->name != NULL) {
            (void)json_object_set(r->record, "name", r->name);
        }
    }
    attempt(r);
}

static void attempt(struct replacement *r)
{
    struct err err = {0};
    json_auto_t *commands = tsr_need(json_array());
    int rv = evaluate(r, commands, &err);
    if (rv != 0 || json_array_size(commands) == 0) {
        finish(r, rv, &err);
        return;
    }
    if (r->attempts == IMAGE_ATTEMPTS) {
        rv = err_set(&err, TSR_ECONFLICT, "Others keep changing the images of this name.");
        finish(r, rv, &err);
        return;
    }
    json_t *batch = tsr_need(json_pack("{s:s, s:O}", "op", "batch", "commands", commands));
    r->submit =
        (struct meta_submit){.loop = r->ctx->loop, .command = batch, .cb = submitted, .arg = r};
    (void)change_key(&r->caller, r->attempts++, batch, r->submit.id);
    meta_submit(r->ctx->meta, &r->submit);
}

bool replace_was_raced(int status)
{
    return status == TSR_EVERSION || status == TSR_ENOENT || status == TSR_EEXIST;
}

bool replace_left_rival(struct meta_view *view, const struct caller *caller, const json_t *result)
{
    const json_t *switched = json_obj(notice_result(result), "image");
    json_auto_t *record = NULL, *others = NULL, *members = NULL;
    struct err err = {0};
    if (meta_image_get(view, json_str_or(switched, "id", ""), &record) != 0 ||
        is_overtaken(switched, record) ||
        namesakes_find(view, caller, record, &others, &members, &err) != 0) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(others); i++) {
        if (json_int(json_array_get(others, i), "updated_at", 0) <=
            json_int(switched, "updated_at", 0)) {
            return true;
        }
    }
    return false;
}

void replace_versions(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      const char *name, image_cb cb, void *arg)
{
    struct err err = {0};
    int rv = name != NULL ? check_name(name, &err) : 0;
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    struct replacement *r = tsr_need(calloc(1, sizeof(*r)));
    *r = (struct replacement){.ctx = ctx, .caller = *caller, .cb = cb, .arg = arg};
    r->name = name != NULL ? tsr_need(json_string(name)) : NULL;
    if (!str_copy(r->id, sizeof(r->id), id)) {
        r->id[0] = '\0'; /* longer than any id: not found */
    }
    attempt(r);
}

/* --- before the transfer ---------------------------------------------------------------------- */

static int planned_version(const struct caller *caller, const struct replace_plan *plan,
                           json_t **out, struct err *err)
{
    const char *own = caller->project_id[0] != '\0' ? caller->project_id : NULL;
    const char *owner = plan->owner != NULL ? plan->owner : own;
    int rv = check_name(plan->name, err);
    if (rv != 0) {
        return rv;
    }
    if (!image_field_takes_word(image_field_find("visibility"), plan->visibility)) {
        return err_set(err, TSR_EINVAL, "The visibility is public, community, shared or private.");
    }
    if (!caller_is_admin(caller) && (own == NULL || strcmp(owner, own) != 0)) {
        return err_set(err, TSR_EFORBIDDEN, "Only an administrator can name another owner.");
    }
    *out = json_pack("{s:s, s:s, s:s?}", "name", plan->name, "visibility", plan->visibility,
                     "owner", owner);
    return *out != NULL ? 0 : err_set(err, TSR_EINVAL, "The owner is no text in UTF-8.");
}

int replace_check(struct meta_view *view, const struct caller *caller,
                  const struct replace_plan *plan, json_t **ids_out, struct err *err)
{
    json_auto_t *version = NULL, *others = NULL, *members = NULL, *ids = tsr_need(json_array());
    int rv = planned_version(caller, plan, &version, err);
    if (rv != 0 || (rv = namesakes_find(view, caller, version, &others, &members, err)) != 0) {
        return rv;
    }
    if (json_object_size(members) > 0) {
        /* The rule may read any field, and the listed version is the nearest to the new one. */
        json_auto_t *stand_in = tsr_need(json_copy(json_array_get(others, 0)));
        (void)json_object_update(stand_in, version);
        rv = policy_image(caller, ACT_MEMBER_ADD, stand_in, false, err);
        if (rv != 0) {
            return rv;
        }
    }
    for (size_t i = 0; i < json_array_size(others); i++) {
        const json_t *other = json_array_get(others, i);
        if (policy_image(caller, ACT_SHOW, other, false, NULL) == 0) {
            append(ids, json_incref(json_object_get(other, "id")));
        }
    }
    *ids_out = json_incref(ids);
    return 0;
}
