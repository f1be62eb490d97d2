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
#include "image/succession.h"
#include "image/webhook/notice.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"
#include "tessera/model/image_version.h"

struct replacement {
    struct image_ctx *ctx;
    struct caller caller;
    char id[UUID_TEXT + 1];
    json_t *wishes; /* the members of struct replace_request that were given */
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

/* The patch goes through the checks of any other. *@command_out is borrowed from @commands. */
static int add_update(const struct replacement *r, const json_t *record, const json_t *wanted,
                      json_t *commands, json_t **command_out, struct err *err)
{
    static const char *const paths[] = {"/os_hidden", "/name", "/visibility"};
    json_auto_t *patch = tsr_need(json_array()), *operations = NULL, *source = NULL;
    json_t *command = NULL;
    for (size_t i = 0; i < array_len(paths); i++) {
        json_t *value = json_object_get(wanted, paths[i] + 1);
        if (value != NULL && !json_equal(value, json_object_get(record, paths[i] + 1))) {
            append(patch, operation(paths[i], value));
        }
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
    *command_out = command;
    return 0;
}

static json_t *member_status(const char *id, const json_t *member)
{
    return json_pack("{s:s, s:s, s:s, s:s}", "op", "member.status", "id", id, "member",
                     json_str(member, "member_id"), "status", json_str(member, "status"));
}

static int add_member(const struct replacement *r, struct meta_view *view, const json_t *version,
                      const json_t *member, json_t *commands, struct err *err)
{
    const char *project = json_str(member, "member_id");
    json_auto_t *present = NULL;
    /* This changes nothing, but fails if the project has been removed since it was read. */
    append(commands, member_status(json_str(member, "image_id"), member));
    int rv = meta_member_get(view, r->id, project, &present);
    if (rv == TSR_ENOENT) {
        rv = policy_image(&r->caller, ACT_MEMBER_ADD, version, false, err);
        append(commands, json_pack("{s:s, s:s, s:s, s:i}", "op", "member.add", "id", r->id,
                                   "member", project, "quota", r->ctx->limits->member_quota));
    }
    if (namesakes_answer_counts(member, present)) {
        append(commands, member_status(r->id, member));
    }
    return rv;
}

/* One switch, as it follows from what was read. */
struct move {
    json_t *version; /* the image's record with its next name and visibility, and not hidden */
    json_t *listed, *hidden, *members;
    bool mirrors; /* a mirror repeats what its source has decided, so no rule applies */
    bool renames; /* it had another name */
    bool arrives; /* the name does not find it yet */
    bool returns; /* it is marked as an earlier or a withdrawn version of this name */
    bool goes_back;
    int64_t now; /* later than each time in the history */
};

static void move_free(struct move *m)
{
    json_decref(m->version);
    json_decref(m->listed);
    json_decref(m->hidden);
    json_decref(m->members);
}

static int read_move(const struct replacement *r, struct meta_view *view, struct move *m,
                     struct err *err)
{
    const char *name = json_str_or(r->wishes, "name", json_str(r->record, "name"));
    json_auto_t *listed = NULL;
    int rv = check_name(name, err);
    m->version = tsr_need(json_copy(r->record));
    (void)json_set_str(m->version, "name", name);
    (void)json_set_bool(m->version, "os_hidden", false);
    if (rv != 0 || (rv = namesakes_list(view, m->version, false, &listed)) != 0 ||
        (rv = namesakes_list(view, m->version, true, &m->hidden)) != 0) {
        return rv;
    }
    m->mirrors = caller_is_admin(&r->caller) && r->caller.mirror_of[0] != '\0';
    m->renames = strcmp(name, json_str_or(r->record, "name", "")) != 0;
    m->arrives = m->renames || json_bool(r->record, "os_hidden", false);
    bool has_rules = !m->mirrors && !m->renames; /* for its marks, which are of its former name */
    m->goes_back = has_rules && succession_is(r->record, VERSION_EARLIER);
    m->returns = m->goes_back || (has_rules && succession_is(r->record, VERSION_WITHDRAWN));
    /* The clock of the host that made the previous switch may be ahead of this one's. */
    const int64_t latest[] = {succession_latest(listed, NULL), succession_latest(m->hidden, NULL)};
    m->now = loop_wall_us(r->ctx->loop);
    for (size_t i = 0; i < array_len(latest); i++) {
        m->now = m->now > latest[i] ? m->now : latest[i] + 1;
    }
    const char *visibility = json_str(r->wishes, "visibility");
    if (visibility == NULL && m->arrives && m->returns) {
        visibility = succession_visibility(r->record, listed);
    } else if (visibility == NULL && m->arrives && !m->mirrors &&
               (rv = succession_check_audience(r->record, listed, err)) != 0) {
        return rv;
    }
    if (visibility != NULL) {
        (void)json_set_str(m->version, "visibility", visibility);
    }
    return namesakes_find(view, &r->caller, m->version, &m->listed, &m->members, err);
}

/* The newest listed version that has its data, or NULL. */
static const json_t *predecessor(const struct move *m)
{
    for (size_t i = 0; i < json_array_size(m->listed); i++) {
        if (image_status_in(json_array_get(m->listed, i), IMAGE_COMPLETE)) {
            return json_array_get(m->listed, i);
        }
    }
    return NULL;
}

static int check_move(const struct replacement *r, const struct move *m, struct err *err)
{
    const json_t *old = predecessor(m);
    const char *from = json_str(r->wishes, "from");
    if (r->switched || m->mirrors || old == NULL) {
        return 0;
    }
    bool is_listed = from == NULL;
    for (size_t i = 0; i < json_array_size(m->listed) && !is_listed; i++) {
        is_listed = strcmp(from, json_str_or(json_array_get(m->listed, i), "id", "")) == 0;
    }
    if (!is_listed) {
        return err_set(err, TSR_ECONFLICT, "Image %s has become the listed version meanwhile.",
                       json_str(old, "id"));
    }
    return succession_check_data(r->record, old, err);
}

/* Hides the listed versions, and marks them. Going back withdraws the earlier ones that it passes.
 */
static int add_others(const struct replacement *r, const struct move *m, json_t *commands,
                      struct err *err)
{
    json_auto_t *hide = tsr_need(json_pack("{s:b}", "os_hidden", true));
    json_auto_t *others = tsr_need(json_copy(m->listed));
    int64_t last_earlier = succession_latest(m->hidden, VERSION_EARLIER);
    (void)json_array_extend(others, m->goes_back ? m->hidden : NULL);
    for (size_t i = 0; i < json_array_size(others); i++) {
        const json_t *other = json_array_get(others, i);
        json_t *command = NULL;
        if (i >= json_array_size(m->listed) &&
            (!succession_is(other, VERSION_EARLIER) ||
             succession_time(other) <= succession_time(r->record) ||
             policy_image(&r->caller, ACT_MODIFY, other, false, NULL) != 0)) {
            continue;
        }
        int rv = add_update(r, other, hide, commands, &command, err);
        if (rv != 0) {
            return rv;
        }
        if (m->mirrors || !image_status_in(other, IMAGE_COMPLETE)) {
            continue;
        }
        succession_note(command, VERSION_STATE, m->goes_back ? VERSION_WITHDRAWN : VERSION_EARLIER);
        if (succession_time(other) <= (m->goes_back ? 0 : last_earlier)) {
            succession_note_time(command, m->now); /* no switch has listed it */
        }
    }
    return 0;
}

static void note_winner(const struct replacement *r, const struct move *m, json_t *command)
{
    if (!m->goes_back) {
        succession_note_time(command, m->now + 1);
    }
    succession_note(command, VERSION_STATE, m->goes_back ? VERSION_RESTORED : NULL);
    if (m->renames && json_str(json_obj(r->record, "props"), VERSION_BUILD) == NULL) {
        succession_note(command, VERSION_BUILD, json_str(r->record, "name"));
    }
}

static int add_winner(const struct replacement *r, struct meta_view *view, const struct move *m,
                      json_t *commands, struct err *err)
{
    json_t *command = NULL, *member;
    const char *project;
    bool succeeds = m->arrives && json_array_size(m->listed) > 0;
    bool wakes = strcmp(json_str_or(r->record, "visibility", ""), "shared") != 0 &&
                 strcmp(json_str_or(m->version, "visibility", ""), "shared") == 0;
    int rv = add_update(r, r->record, m->version, commands, &command, err);
    if (rv == 0 && !m->mirrors) {
        note_winner(r, m, command);
        rv = succeeds || wakes ? succession_drop_members(view, r->record, m->listed, commands) : 0;
    }
    json_object_foreach(m->members, project, member)
    {
        rv = rv == 0 ? add_member(r, view, m->version, member, commands, err) : rv;
    }
    if (json_array_get(commands, json_array_size(commands) - 1) != command) { /* for the answer */
        append(commands, json_pack("{s:s, s:s}", "op", "image.update", "id", r->id));
    }
    return rv;
}

/* @commands stays empty if nothing is left to do. */
static int add_commands(const struct replacement *r, struct meta_view *view, json_t *commands,
                        struct err *err)
{
    struct move m __attribute__((cleanup(move_free))) = {0};
    int rv = read_move(r, view, &m, err);
    if (rv != 0 ||
        (json_array_size(m.listed) == 0 && json_equal(m.version, r->record) && !m.returns) ||
        (rv = check_move(r, &m, err)) != 0 || (rv = add_others(r, &m, commands, err)) != 0) {
        return rv;
    }
    return add_winner(r, view, &m, commands, err);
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
    json_decref(r->wishes);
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
        (void)json_object_set(r->record, "name", json_object_get(r->wishes, "name"));
        (void)json_object_del(r->wishes, "visibility"); /* others may have changed it since */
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
                      const struct replace_request *request, image_cb cb, void *arg)
{
    struct err err = {0};
    int rv = request->name != NULL ? check_name(request->name, &err) : 0;
    if ((request->from != NULL && !uuid_valid(request->from)) ||
        (request->visibility != NULL &&
         !image_field_takes_word(image_field_find("visibility"), request->visibility))) {
        rv = err_set(&err, TSR_EINVAL, "'from' takes an ID, and 'visibility' a visibility.");
    }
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
