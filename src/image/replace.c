/* Makes one image the only listed one of its owner with its name, in one change.
 *
 * The change is a batch of image.update, each with the version of the record that was read. So of
 * two rivals that hide the same image, the second is refused and reads again. Rivals for a new name
 * share no record, and both succeed. Each therefore looks once more after its change, and the later
 * one then finds the other. If its host dies before that look, the repeated request makes it.
 * If it may not hide that rival, it gives way, and is refused as if the rival had come first. */
#include "tessera/image/replace.h"

#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/fields.h"
#include "image/namesakes.h"
#include "image/render.h"
#include "image/succession.h"
#include "image/webhook/notice.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/image/expected.h"
#include "tessera/meta.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"

struct replacement {
    struct image_ctx *ctx;
    struct caller caller;
    char id[UUID_TEXT + 1];
    json_t *wishes; /* the members of struct replace_request that were given */
    json_t *record; /* of the image, as it was last read */
    bool switched;  /* a change has succeeded, so this is the look afterwards */
    json_t *before; /* the record before that change, or NULL if the change has hidden others */
    int refusal;    /* not 0: the change under way gives way to a rival, for the reason in `why` */
    struct err why;
    unsigned attempts, retreats;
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

static int check_visibility(const char *visibility, struct err *err)
{
    if (!image_field_takes_word(image_field_find("visibility"), visibility)) {
        return err_set(err, TSR_EINVAL, "The visibility is public, community, shared or private.");
    }
    return 0;
}

static int check_request(const struct replace_request *request, struct err *err)
{
    if (request->from != NULL && !uuid_valid(request->from)) {
        return err_set(err, TSR_EINVAL, "The parameter 'from' must be the ID of an image.");
    }
    int rv = request->name != NULL ? check_name(request->name, err) : 0;
    return rv == 0 && request->visibility != NULL ? check_visibility(request->visibility, err) : rv;
}

/* --- the attempts ----------------------------------------------------------------------------- */

/* Whether another change has followed ours, and has taken the name from the image again. */
static bool is_overtaken(const json_t *switched, const json_t *record)
{
    return !image_status_in(record, IMAGE_ACTIVE) || json_bool(record, "os_hidden", false) ||
           !json_equal(json_object_get(record, "name"), json_object_get(switched, "name"));
}

/* Attempts to give way have command ids of their own, so that the log tells them from a switch. */
static struct caller with_key_of_retreat(const struct caller *caller)
{
    struct caller retreating = *caller;
    retreating.key_id[0] ^= 1U;
    return retreating;
}

/* A switch that has hidden other versions stands, and the rival is a second match that came after
 * it. Otherwise nothing but its own record has to go back. */
static int give_way(struct replacement *r, struct meta_view *view, int refusal, json_t *commands,
                    const struct err *why)
{
    (void)json_array_clear(commands);
    int rv = r->before != NULL ? succession_of_retreat(view, r->record, r->before, commands) : 0;
    r->refusal = refusal;
    r->why = *why;
    return rv;
}

static bool concern_only(const json_t *commands, const char *id)
{
    for (size_t i = 0; i < json_array_size(commands); i++) {
        if (!str_ieq(json_str_or(json_array_get(commands, i), "id", ""), id)) {
            return false;
        }
    }
    return true;
}

static int evaluate(struct replacement *r, json_t *commands, struct err *err)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    r->refusal = 0;
    int rv = meta_view_open(r->ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = image_find(view, &r->caller, r->id, ACT_MODIFY, &record, err);
    if (r->switched && (rv == TSR_ENOENT || (rv == 0 && is_overtaken(r->record, record)))) {
        return 0;
    }
    if (rv != 0 || (rv = expected_check(r->ctx, view, &r->caller, record, err)) != 0) {
        return rv;
    }
    if (!image_status_in(record, IMAGE_ACTIVE)) {
        return err_set(err, TSR_ECONFLICT,
                       "Image %s is %s. Only an active image can replace other versions.", r->id,
                       json_str(record, "status"));
    }
    if (!json_equal(json_object_get(record, "visibility"),
                    json_object_get(r->record, "visibility"))) {
        json_decref(r->before); /* giving way would undo somebody's change of its readers */
        r->before = NULL;
    }
    json_decref(r->record);
    r->record = json_incref(record);
    const struct succession wish = {.ctx = r->ctx,
                                    .caller = &r->caller,
                                    .winner = record,
                                    .name =
                                        json_str_or(r->wishes, "name", json_str(record, "name")),
                                    .visibility = json_str(r->wishes, "visibility"),
                                    .from = json_str(r->wishes, "from"),
                                    .has_switched = r->switched};
    rv = check_name(wish.name, err);
    if (rv != 0) {
        return rv;
    }
    rv = succession_of_switch(view, &wish, commands, err);
    if (!r->switched) {
        json_decref(r->before);
        r->before = concern_only(commands, r->id) ? tsr_need(json_deep_copy(record)) : NULL;
    } else if (rv == TSR_ECONFLICT || rv == TSR_EFORBIDDEN) {
        return give_way(r, view, rv, commands, err);
    }
    return rv;
}

static void finish(struct replacement *r, int status, const struct err *err)
{
    json_t *shown = status == 0 ? tsr_need(image_render(r->record)) : NULL;
    change_answer(r->ctx, status, shown, err, r->cb, r->arg);
    json_decref(r->wishes);
    json_decref(r->record);
    json_decref(r->before);
    free(r);
}

static void attempt(struct replacement *r);

/* The answer shows the image as the switch has left it, even if another one overtakes it. A very
 * long record is in no result. */
static void note_switch(struct replacement *r, const json_t *result)
{
    json_t *switched = json_obj(notice_result(result), "image");
    r->switched = true;
    r->caller.expected = NULL; /* the switch itself has changed the image */
    if (switched != NULL) {
        json_decref(r->record);
        r->record = json_incref(switched);
    } else {
        (void)json_set_bool(r->record, "os_hidden", false);
        (void)json_object_update_existing(r->record, r->wishes);
    }
    (void)json_object_clear(r->wishes); /* the look afterwards must undo no later change */
}

static void submitted(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct replacement *r = req->arg;
    if (status != 0 && !replace_was_raced(status)) {
        finish(r, status, err);
        return;
    }
    if (status == 0 && r->refusal != 0) {
        finish(r, r->refusal, &r->why);
        return;
    }
    if (status == 0) {
        note_switch(r, result);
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
    if (r->attempts + r->retreats == IMAGE_ATTEMPTS) {
        rv = err_set(&err, TSR_ECONFLICT, "Others keep changing the images of this name.");
        finish(r, rv, &err);
        return;
    }
    json_t *batch = tsr_need(json_pack("{s:s, s:O}", "op", "batch", "commands", commands));
    r->submit =
        (struct meta_submit){.loop = r->ctx->loop, .command = batch, .cb = submitted, .arg = r};
    if (r->refusal != 0) {
        const struct caller retreating = with_key_of_retreat(&r->caller);
        (void)change_key(&retreating, r->retreats++, batch, r->submit.id);
    } else {
        (void)change_key(&r->caller, r->attempts++, batch, r->submit.id);
    }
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

json_t *replace_last_result(struct meta_view *view, const struct caller *caller)
{
    json_t *last = NULL;
    for (unsigned n = 0; n < IMAGE_ATTEMPTS; n++) {
        uint8_t id[COMMAND_ID_SIZE];
        json_auto_t *result = NULL;
        int code = 0;
        image_key_attempt(caller, n, id);
        if (meta_result_get(view, id, caller->key_fp, &code, &result) != 0) {
            break;
        }
        if (code == 0) {
            json_decref(last);
            last = json_incref(result);
        }
    }
    return last;
}

bool replace_gave_way(struct meta_view *view, const struct caller *caller)
{
    const struct caller retreating = with_key_of_retreat(caller);
    json_auto_t *result = replace_last_result(view, &retreating);
    return result != NULL;
}

void replace_versions(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      const struct replace_request *request, image_cb cb, void *arg)
{
    struct err err = {0};
    int rv = check_request(request, &err);
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    struct replacement *r = tsr_need(calloc(1, sizeof(*r)));
    *r = (struct replacement){.ctx = ctx, .caller = *caller, .cb = cb, .arg = arg};
    r->wishes = tsr_need(json_pack("{s:s*, s:s*, s:s*}", "name", request->name, "visibility",
                                   request->visibility, "from", request->from));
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
    if (rv != 0 || (rv = check_visibility(plan->visibility, err)) != 0) {
        return rv;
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
            (void)json_array_append(ids, json_object_get(other, "id"));
        }
    }
    *ids_out = json_incref(ids);
    return 0;
}
