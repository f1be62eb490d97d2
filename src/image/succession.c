#include "image/succession.h"

#include <string.h>

#include "image/history.h"
#include "image/namesakes.h"
#include "image/patch.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/image/examine.h"
#include "tessera/meta.h"
#include "tessera/model/image_status.h"

static bool is(const json_t *record, const char *key, const char *value)
{
    return strcmp(json_str_or(record, key, ""), value) == 0;
}

static void append(json_t *commands, json_t *command)
{
    (void)json_array_append_new(commands, tsr_need(command));
}

/* --- the audience ----------------------------------------------------------------------------- */

/* The visibility of @image, or that of the most open of the @listed versions if that is less. */
static const char *narrowed_visibility(const json_t *image, const json_t *listed)
{
    const char *own = json_str(image, "visibility"), *widest = NULL;
    for (size_t i = 0; i < json_array_size(listed); i++) {
        const char *other = json_str(json_array_get(listed, i), "visibility");
        if (widest == NULL || image_version_openness(other) > image_version_openness(widest)) {
            widest = other;
        }
    }
    bool narrows = widest != NULL && image_version_openness(widest) < image_version_openness(own);
    return narrows ? widest : own;
}

/* A shared image gets the members of the listed ones and no others, so it is never more open. */
static int check_not_wider(const json_t *image, const json_t *listed, struct err *err)
{
    const char *own = json_str(image, "visibility"), *usual = narrowed_visibility(image, listed);
    if (strcmp(own, "shared") == 0 || strcmp(own, usual) == 0) {
        return 0;
    }
    return err_set(err, TSR_ECONFLICT,
                   "Image %s is %s, and the listed version is %s. Give the visibility that the "
                   "name is to have, as --%s or --%s does.",
                   json_str(image, "id"), own, usual, usual, own);
}

static json_t *member_status(const char *id, const json_t *member)
{
    return json_pack("{s:s, s:s, s:s, s:s}", "op", "member.status", "id", id, "member",
                     json_str(member, "member_id"), "status", json_str(member, "status"));
}

/* These two change nothing, but fail if the record has changed, or the member is gone. A removal of
 * a member leaves the version of its image's record as it is. */
static json_t *record_guard(const json_t *record)
{
    return json_pack("{s:s, s:s, s:I}", "op", "image.update", "id", json_str(record, "id"),
                     "version", (json_int_t)json_int(record, "version", 0));
}

static json_t *member_guard(const json_t *member)
{
    return member_status(json_str(member, "image_id"), member);
}

/* The members of an image that is not shared are dormant, and do not count. */
static int find_member(struct meta_view *view, const json_t *listed, const char *project)
{
    int rv = TSR_ENOENT;
    for (size_t i = 0; i < json_array_size(listed) && rv == TSR_ENOENT; i++) {
        const json_t *old = json_array_get(listed, i);
        json_auto_t *member = NULL;
        if (is(old, "visibility", "shared")) {
            rv = meta_member_get(view, json_str(old, "id"), project, &member);
        }
    }
    return rv;
}

/* Removes the members of @image that none of the @listed versions has. */
static int add_removals(struct meta_view *view, const json_t *image, const json_t *listed,
                        json_t *commands)
{
    const char *id = json_str(image, "id");
    json_auto_t *members = NULL;
    int rv = meta_member_list(view, id, &members);
    for (size_t i = 0; i < json_array_size(members) && rv == 0; i++) {
        const char *project = json_str(json_array_get(members, i), "member_id");
        rv = find_member(view, listed, project);
        if (rv == TSR_ENOENT) {
            append(commands, json_pack("{s:s, s:s, s:s}", "op", "member.remove", "id", id, "member",
                                       project));
            rv = 0;
        }
    }
    return rv;
}

/* --- reading a switch ------------------------------------------------------------------------- */

struct plan {
    const struct succession *wish;
    json_t *next; /* the winner's record with its next name and visibility, and not hidden */
    json_t *listed, *hidden; /* the other versions */
    json_t *members;         /* as namesakes_find gives them */
    bool mirrors;            /* a mirror repeats what its source has decided, so no rule applies */
    bool renames;            /* the winner has another name, to which its marks belong */
    bool arrives;            /* the name does not find the winner yet */
    bool returns;            /* it is marked as an earlier or a withdrawn version of this name */
    bool goes_back;          /* as an earlier one */
    int64_t now_us;          /* later than each time in the history */
};

static void plan_free(struct plan *p)
{
    json_decref(p->next);
    json_decref(p->listed);
    json_decref(p->hidden);
    json_decref(p->members);
}

/* The clock of the host that made the previous switch may be ahead of this one's. */
static int64_t after_history(int64_t now_us, const json_t *versions)
{
    int64_t latest = history_latest(versions, NULL);
    return now_us > latest ? now_us : latest + 1;
}

static int read_plan(struct meta_view *view, struct plan *p)
{
    const struct succession *wish = p->wish;
    p->next = tsr_need(json_copy((json_t *)(uintptr_t)wish->winner));
    (void)json_set_str(p->next, "name", wish->name);
    (void)json_set_bool(p->next, "os_hidden", false);
    int rv = namesakes_list(view, p->next, false, &p->listed);
    if (rv != 0 || (rv = namesakes_list(view, p->next, true, &p->hidden)) != 0) {
        return rv;
    }
    p->mirrors = history_is_mirrored(wish->caller);
    p->renames = !is(wish->winner, "name", wish->name);
    p->arrives = p->renames || json_bool(wish->winner, "os_hidden", false);
    bool marks_count = !p->mirrors && !p->renames;
    p->goes_back = marks_count && history_is(wish->winner, VERSION_EARLIER);
    p->returns = p->goes_back || (marks_count && history_is(wish->winner, VERSION_WITHDRAWN));
    p->now_us = after_history(after_history(loop_wall_us(wish->ctx->loop), p->listed), p->hidden);
    return 0;
}

/* Whether the name finds the winner alone already, and nothing is left to mark. */
static bool is_settled(const struct plan *p)
{
    return !p->arrives && !p->returns && json_array_size(p->listed) == 0;
}

/* --- refusals --------------------------------------------------------------------------------- */

/* A request that is repeated finds the winner listed, and succeeds. */
static int check_from(const struct plan *p, struct err *err)
{
    const char *from = p->wish->from;
    bool none_listed = json_array_size(p->listed) == 0;
    if (from == NULL || (!p->arrives && (none_listed || is(p->next, "id", from)))) {
        return 0;
    }
    for (size_t i = 0; i < json_array_size(p->listed); i++) {
        if (is(json_array_get(p->listed, i), "id", from)) {
            return 0;
        }
    }
    if (none_listed) {
        return err_set(err, TSR_ECONFLICT, "Image %s is no longer the listed version.", from);
    }
    return err_set(err, TSR_ECONFLICT, "Image %s has become the listed version meanwhile.",
                   json_str(json_array_get(p->listed, 0), "id"));
}

/* NULL: nothing speaks against its data. */
static const char *flaw_of(const json_t *image)
{
    const json_t *props = json_obj(image, "props");
    if (json_str(props, "block_device_mapping") != NULL) {
        return NULL; /* the snapshot of a volume has its data in Cinder */
    }
    if (json_str(props, IMAGE_MISSING_BYTES) != NULL) {
        return "cut off";
    }
    return json_int(image, "size", 0) == 0 ? "empty" : json_str(props, IMAGE_DATA_IS);
}

/* A name whose versions all have one flaw is used for such data on purpose. */
static int check_data(const struct plan *p, struct err *err)
{
    const char *flaw = flaw_of(p->next);
    for (size_t i = 0; i < json_array_size(p->listed) && flaw != NULL; i++) {
        const json_t *old = json_array_get(p->listed, i);
        const char *usual = flaw_of(old);
        if (image_status_in(old, IMAGE_COMPLETE) && (usual == NULL || strcmp(flaw, usual) != 0)) {
            return err_set(err, TSR_EMEDIA,
                           "The data of image %s is %.80s, so it replaces nothing.",
                           json_str(p->next, "id"), flaw);
        }
    }
    return 0;
}

static int choose_visibility(struct plan *p, struct err *err)
{
    const char *visibility = p->wish->visibility;
    if (visibility == NULL && (!p->arrives || p->mirrors)) {
        return 0;
    }
    if (visibility == NULL && !p->returns) {
        return check_not_wider(p->next, p->listed, err);
    }
    return json_set_str(p->next, "visibility",
                        visibility != NULL ? visibility
                                           : narrowed_visibility(p->wish->winner, p->listed));
}

static int check_plan(struct meta_view *view, struct plan *p, struct err *err)
{
    json_auto_t *listed = NULL;
    bool judges = !p->wish->has_switched && !p->mirrors;
    int rv = judges ? check_from(p, err) : 0;
    if (rv != 0 || (rv = choose_visibility(p, err)) != 0 ||
        (rv = namesakes_find(view, p->wish->caller, p->next, &listed, &p->members, err)) != 0) {
        return rv;
    }
    return judges ? check_data(p, err) : 0;
}

/* --- the commands of a switch ----------------------------------------------------------------- */

/* Gives @record the listing that @wanted has. The patch goes through the checks of any other.
 * *@command_out is a new reference. */
static int make_update(const struct plan *p, const json_t *record, const json_t *wanted,
                       json_t **command_out, struct err *err)
{
    static const char *const paths[] = {"/os_hidden", "/name", "/visibility"};
    json_auto_t *patch = tsr_need(json_array()), *operations = NULL, *source = NULL;
    json_t *command = NULL;
    for (size_t i = 0; i < array_len(paths); i++) {
        json_t *value = json_object_get(wanted, paths[i] + 1);
        if (value != NULL && !json_equal(value, json_object_get(record, paths[i] + 1))) {
            append(patch,
                   json_pack("{s:s, s:s, s:O}", "op", "replace", "path", paths[i], "value", value));
        }
    }
    int rv = image_patch_parse(patch, false, &operations, err);
    if (rv != 0 || (rv = patch_evaluate(record, p->wish->caller, operations, false,
                                        p->wish->ctx->limits, &command, &source, err)) != 0) {
        return rv;
    }
    /* A winner that is listed already must still be so, or two listed rivals hide each other. */
    *command_out = tsr_need(command != NULL ? command : record_guard(record));
    return 0;
}

static int add_loser(const struct plan *p, const json_t *loser, json_t *commands, struct err *err)
{
    json_auto_t *hidden = tsr_need(json_pack("{s:b}", "os_hidden", true));
    json_t *command = NULL;
    int rv = make_update(p, loser, hidden, &command, err);
    if (rv != 0) {
        return rv;
    }
    append(commands, command);
    if (p->mirrors || !image_status_in(loser, IMAGE_COMPLETE)) {
        return 0;
    }
    history_write(command, VERSION_STATE, p->goes_back ? VERSION_WITHDRAWN : VERSION_EARLIER);
    /* No switch has listed it, and a rollback must find it before the other earlier versions. */
    if (history_time(loser) <= (p->goes_back ? 0 : history_latest(p->hidden, VERSION_EARLIER))) {
        history_write_time(command, p->now_us);
    }
    return 0;
}

/* Going back also withdraws the earlier versions that it passes. One that the caller may not
 * change, such as a mirrored copy, must not prevent the rollback. */
static int add_losers(const struct plan *p, json_t *commands, struct err *err)
{
    int rv = 0;
    for (size_t i = 0; i < json_array_size(p->listed) && rv == 0; i++) {
        rv = add_loser(p, json_array_get(p->listed, i), commands, err);
    }
    for (size_t i = 0; p->goes_back && i < json_array_size(p->hidden) && rv == 0; i++) {
        const json_t *other = json_array_get(p->hidden, i);
        if (history_is(other, VERSION_EARLIER) && history_time(other) > history_time(p->next) &&
            policy_image(p->wish->caller, ACT_MODIFY, other, false, NULL) == 0) {
            rv = add_loser(p, other, commands, err);
        }
    }
    return rv;
}

static void mark_winner(const struct plan *p, json_t *command)
{
    const json_t *winner = p->wish->winner;
    if (!p->goes_back) {
        history_write_time(command, p->now_us + 1);
    }
    history_write(command, VERSION_STATE, p->goes_back ? VERSION_RESTORED : NULL);
    if (p->renames) {
        history_write(
            command, VERSION_BUILD,
            json_str_or(json_obj(winner, "props"), VERSION_BUILD, json_str(winner, "name")));
    }
}

/* Two images that are both listed unite their members, because the name had them all. With no
 * listed version nothing says who had the name, so the winner keeps those that it has now. */
static int add_winners_removals(struct meta_view *view, const struct plan *p, json_t *commands,
                                struct err *err)
{
    const json_t *winner = p->wish->winner;
    bool succeeds = p->arrives && json_array_size(p->listed) > 0;
    bool wakes = !is(winner, "visibility", "shared") && is(p->next, "visibility", "shared");
    size_t before = json_array_size(commands);
    int rv = succeeds || wakes ? add_removals(view, winner, p->listed, commands) : 0;
    if (rv != 0 || json_array_size(commands) == before) {
        return rv;
    }
    rv = policy_image(p->wish->caller, ACT_MEMBER_REMOVE, winner, false, err);
    return rv == 0 ? 0
                   : err_wrap(err, TSR_EFORBIDDEN,
                              "The image has members that the listed version lacks, and they "
                              "cannot be removed");
}

static int add_member(struct meta_view *view, const struct plan *p, const json_t *member,
                      json_t *commands, struct err *err)
{
    const char *id = json_str(p->next, "id"), *project = json_str(member, "member_id");
    json_auto_t *present = NULL;
    append(commands, member_guard(member));
    int rv = meta_member_get(view, id, project, &present);
    if (rv == TSR_ENOENT) {
        rv = policy_image(p->wish->caller, ACT_MEMBER_ADD, p->next, false, err);
        append(commands, json_pack("{s:s, s:s, s:s, s:i}", "op", "member.add", "id", id, "member",
                                   project, "quota", p->wish->ctx->limits->member_quota));
    }
    if (namesakes_answer_counts(member, present)) {
        append(commands, member_status(id, member));
    }
    return rv;
}

/* Only a shared image takes members. So the winner becomes one before they are added, and that
 * command checks the record's version in place of its @update. */
static void share_first(json_t *update, json_t *commands)
{
    append(commands, json_pack("{s:s, s:O, s:O, s:{s:s}}", "op", "image.update", "id",
                               json_object_get(update, "id"), "version",
                               json_object_get(update, "version"), "set", "visibility", "shared"));
    (void)json_object_del(update, "version");
}

static int add_winner(struct meta_view *view, const struct plan *p, json_t *commands,
                      struct err *err)
{
    json_auto_t *update = NULL;
    json_t *member;
    const char *project;
    int rv = make_update(p, p->wish->winner, p->next, &update, err);
    if (rv != 0 || (!p->mirrors && (rv = add_winners_removals(view, p, commands, err)) != 0)) {
        return rv;
    }
    if (json_object_size(p->members) > 0 && !is(p->wish->winner, "visibility", "shared")) {
        share_first(update, commands);
    }
    json_object_foreach(p->members, project, member)
    {
        rv = add_member(view, p, member, commands, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (!p->mirrors && !is_settled(p)) {
        mark_winner(p, update);
    }
    append(commands, json_incref(update)); /* last: it is the answer */
    return 0;
}

int succession_of_switch(struct meta_view *view, const struct succession *wish, json_t *commands,
                         struct err *err)
{
    struct plan p __attribute__((cleanup(plan_free))) = {.wish = wish};
    int rv = read_plan(view, &p);
    if (rv != 0 || (rv = check_plan(view, &p, err)) != 0) {
        return rv;
    }
    if (is_settled(&p) && json_equal(p.next, wish->winner)) {
        return 0;
    }
    rv = add_losers(&p, commands, err);
    return rv == 0 ? add_winner(view, &p, commands, err) : rv;
}

/* The guards keep two rivals from both giving way. */
int succession_of_retreat(struct meta_view *view, const json_t *winner, const json_t *before,
                          json_t *commands)
{
    static const char *const fields[] = {"name", "visibility", "os_hidden"};
    static const char *const history[] = {VERSION_STATE, VERSION_PUBLISHED, VERSION_BUILD};
    json_auto_t *listed = NULL, *set = tsr_need(json_object());
    int rv = namesakes_list(view, winner, false, &listed);
    if (rv != 0 || json_array_size(listed) == 0) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(listed); i++) {
        append(commands, record_guard(json_array_get(listed, i)));
    }
    json_t *update = tsr_need(record_guard(winner));
    for (size_t i = 0; i < array_len(fields); i++) {
        (void)json_object_set(set, fields[i], json_object_get(before, fields[i]));
    }
    (void)json_object_set(update, "set", set);
    for (size_t i = 0; i < array_len(history); i++) {
        history_write(update, history[i], json_str(json_obj(before, "props"), history[i]));
    }
    append(commands, update);
    return 0;
}

/* --- an undeleted version --------------------------------------------------------------------- */

/* The name may be closed before the undeletion is applied, which must then be planned again. */
static int add_guards(struct meta_view *view, const json_t *listed, json_t *commands)
{
    int rv = 0;
    for (size_t i = 0; i < json_array_size(listed) && rv == 0; i++) {
        const json_t *version = json_array_get(listed, i);
        json_auto_t *members = NULL;
        append(commands, record_guard(version));
        rv = meta_member_list(view, json_str(version, "id"), &members);
        for (size_t n = 0; n < json_array_size(members); n++) {
            append(commands, member_guard(json_array_get(members, n)));
        }
    }
    return rv;
}

int succession_of_undeleted(struct meta_view *view, const json_t *deleted, int64_t deleted_us,
                            json_t *commands)
{
    json_auto_t *listed = NULL, *hidden = NULL;
    if (json_str_or(deleted, "name", "")[0] == '\0' || json_obj(deleted, "mirror") != NULL) {
        return 0;
    }
    int rv = namesakes_list(view, deleted, false, &listed);
    if (rv != 0 || json_array_size(listed) == 0 ||
        (rv = namesakes_list(view, deleted, true, &hidden)) != 0) {
        return rv;
    }
    /* Nova's backups of a server share a name too, but have no history. */
    if (history_time(deleted) == 0 && history_latest(listed, NULL) == 0 &&
        history_latest(hidden, NULL) == 0) {
        return 0;
    }
    if ((rv = add_guards(view, listed, commands)) != 0 ||
        (rv = add_removals(view, deleted, listed, commands)) != 0) {
        return rv;
    }
    json_t *update = tsr_need(json_pack("{s:s, s:s, s:{s:b, s:s}}", "op", "image.update", "id",
                                        json_str(deleted, "id"), "set", "os_hidden", true,
                                        "visibility", narrowed_visibility(deleted, listed)));
    if (!json_bool(deleted, "os_hidden", false)) {
        history_write(update, VERSION_STATE, VERSION_WITHDRAWN);
        if (history_time(deleted) == 0) {
            history_write_time(update, deleted_us);
        }
    }
    append(commands, update);
    return 0;
}
