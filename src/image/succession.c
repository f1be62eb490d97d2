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
#include "tessera/model/reason.h"

static bool is(const json_t *record, const char *key, const char *value)
{
    return strcmp(json_str_or(record, key, ""), value) == 0;
}

static bool is_hidden(const json_t *record)
{
    return json_bool(record, "os_hidden", false);
}

static void append(json_t *commands, json_t *command)
{
    (void)json_array_append_new(commands, tsr_need(command));
}

/* --- the audience ----------------------------------------------------------------------------- */

static int openness(const json_t *record)
{
    return image_version_openness(json_str(record, "visibility"));
}

/* NULL: there are no @holders. */
static const json_t *most_open(const json_t *holders)
{
    const json_t *widest = json_array_get(holders, 0);
    for (size_t i = 1; i < json_array_size(holders); i++) {
        const json_t *other = json_array_get(holders, i);
        widest = openness(other) > openness(widest) ? other : widest;
    }
    return widest;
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

static json_t *member_removal(const json_t *image, const char *project)
{
    return json_pack("{s:s, s:s, s:s}", "op", "member.remove", "id", json_str(image, "id"),
                     "member", project);
}

/* Removes the members of @image that are no keys of @kept. */
static int add_removals(struct meta_view *view, const json_t *image, const json_t *kept,
                        json_t *commands)
{
    json_auto_t *members = NULL;
    int rv = meta_member_list(view, json_str(image, "id"), &members);
    for (size_t i = 0; i < json_array_size(members); i++) {
        const char *project = json_str(json_array_get(members, i), "member_id");
        if (json_object_get(kept, project) == NULL) {
            append(commands, member_removal(image, project));
        }
    }
    return rv;
}

/* The image.update of @record among the @commands, which is appended if there is none. */
static json_t *update_of(const json_t *record, json_t *commands)
{
    for (size_t i = 0; i < json_array_size(commands); i++) {
        json_t *command = json_array_get(commands, i);
        if (is(command, "op", "image.update") && is(command, "id", json_str(record, "id"))) {
            return command;
        }
    }
    append(commands, record_guard(record));
    return json_array_get(commands, json_array_size(commands) - 1);
}

static void set_visibility(json_t *update, const char *visibility)
{
    json_auto_t *more = tsr_need(json_pack("{s:{s:s}}", "set", "visibility", visibility));
    (void)json_object_update_recursive(update, more);
}

/* Makes the published and the listed @versions no more open than @name, which has the @members. One
 * that the caller may not change, such as a mirrored copy, must not prevent that. */
static int add_closings(struct meta_view *view, const struct caller *caller, const json_t *versions,
                        const json_t *name, const json_t *members, json_t *commands)
{
    int rv = 0;
    for (size_t i = 0; i < json_array_size(versions) && rv == 0; i++) {
        const json_t *version = json_array_get(versions, i);
        bool belongs = history_time(version) != 0 || !is_hidden(version);
        if (!belongs || openness(version) < openness(name) ||
            policy_image(caller, ACT_MODIFY, version, false, NULL) != 0) {
            continue;
        }
        if (openness(version) > openness(name)) {
            set_visibility(update_of(version, commands), json_str(name, "visibility"));
        }
        rv = is(name, "visibility", "shared") ? add_removals(view, version, members, commands) : 0;
    }
    return rv;
}

/* --- reading a switch ------------------------------------------------------------------------- */

struct plan {
    const struct succession *wish;
    json_t *next;       /* the winner's record with its next name and visibility, and not hidden */
    json_t *others;     /* the other versions */
    json_t *listed;     /* those of them that are listed: the losers */
    json_t *all;        /* the others, and the winner if it has the name */
    json_t *holders;    /* those of all that say who has the name */
    json_t *members;    /* as namesakes_check gives them */
    const json_t *last; /* of all, or NULL */
    const json_t *bad;  /* of a rollback, or NULL */
    bool mirrors;       /* a mirror repeats what its source has decided, so no rule applies */
    bool renames;       /* the winner has another name, to which its marks belong */
    bool arrives;       /* the name does not find the winner yet */
    bool moves;         /* the name does not find it alone, or it has a mark that says so */
    int64_t now_us;     /* later than each time in the history */
};

/* What a switch adds to now_us, so that the versions which it gives a time keep their order. */
enum { TIME_OF_LOSER, TIME_OF_LAST_LOSER, TIME_OF_WINNER };

static void plan_free(struct plan *p)
{
    json_decref(p->next);
    json_decref(p->others);
    json_decref(p->listed);
    json_decref(p->all);
    json_decref(p->holders);
    json_decref(p->members);
}

/* For the command and the page of release 2.1.0, a rollback is a switch to an earlier version with
 * `from`. */
static const json_t *find_bad(const struct plan *p)
{
    const char *from = p->wish->from;
    bool goes_back = from != NULL && !p->renames && history_is(p->next, VERSION_EARLIER);
    for (size_t i = 0; goes_back && i < json_array_size(p->listed); i++) {
        if (is(json_array_get(p->listed, i), "id", from)) {
            return json_array_get(p->listed, i);
        }
    }
    return p->wish->bad;
}

static int read_plan(struct meta_view *view, struct plan *p)
{
    const struct succession *wish = p->wish;
    json_t *winner = (json_t *)(uintptr_t)wish->winner;
    p->next = tsr_need(json_copy(winner));
    (void)json_set_str(p->next, "name", wish->name);
    (void)json_set_bool(p->next, "os_hidden", false);
    int rv = namesakes_list(view, p->next, false, &p->listed);
    if (rv != 0 || (rv = namesakes_all(view, p->next, &p->others)) != 0) {
        return rv;
    }
    p->mirrors = history_is_mirrored(wish->caller);
    p->renames = !is(winner, "name", wish->name);
    p->arrives = p->renames || is_hidden(winner);
    p->all = tsr_need(json_copy(p->mirrors ? p->listed : p->others));
    if (!p->renames && !p->mirrors) {
        (void)json_array_append(p->all, winner);
    }
    p->last = image_version_last(p->all);
    p->bad = p->mirrors ? NULL : find_bad(p);
    /* If the name means the winner already, a bad second match adds nothing to its audience. */
    bool stays = p->bad != NULL && !p->arrives && history_time(winner) >= history_time(p->last);
    p->holders = stays ? tsr_need(json_pack("[O]", winner)) : namesakes_holders(p->all);
    bool is_stale = p->bad == NULL && !p->mirrors && !wish->has_switched &&
                    (history_is(winner, VERSION_EARLIER) || history_is(winner, VERSION_WITHDRAWN));
    p->moves = p->arrives || json_array_size(p->listed) > 0 || is_stale;
    /* The clock of the host that made the previous switch may be ahead of this one's. */
    int64_t now_us = loop_wall_us(wish->ctx->loop), latest = history_latest(p->all);
    p->now_us = now_us > latest ? now_us : latest + 1;
    return 0;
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
    for (size_t i = 0; i < json_array_size(p->holders) && flaw != NULL; i++) {
        const json_t *old = json_array_get(p->holders, i);
        const char *usual = flaw_of(old);
        if (image_status_in(old, IMAGE_COMPLETE) && (usual == NULL || strcmp(flaw, usual) != 0)) {
            return err_set(err, TSR_EMEDIA,
                           "The data of image %s is %.80s, so it replaces nothing.",
                           json_str(p->next, "id"), flaw);
        }
    }
    return 0;
}

/* The last published twin of @image among the @versions if that is withdrawn, or else NULL. If two
 * have the same time, the withdrawn one counts. */
static const json_t *withdrawn_twin(const json_t *image, const json_t *versions)
{
    const json_t *last = NULL;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *other = json_array_get(versions, i);
        bool is_later = history_is(other, VERSION_WITHDRAWN)
                            ? history_time(other) >= history_time(last)
                            : history_time(other) > history_time(last);
        if (is_later && namesakes_are_twins(image, other)) {
            last = other;
        }
    }
    return history_is(last, VERSION_WITHDRAWN) ? last : NULL;
}

/* The status makes a command discard the image that it has just uploaded. */
static int check_not_withdrawn(const struct plan *p, struct err *err)
{
    const json_t *twin = p->moves && !p->wish->force ? withdrawn_twin(p->next, p->all) : NULL;
    if (twin == NULL) {
        return 0;
    }
    return reason_set(
        err, TSR_EMEDIA, REASON_WITHDRAWN,
        "This data was rolled back as version %s, so it replaces nothing. To list that "
        "again, run `tessera image set %s --replace --force`.",
        json_str(twin, "id"), json_str(twin, "id"));
}

/* A shared version gets the members of the name and no others, so its publication opens nothing.
 * namesakes_check judges the publication of a narrower one. */
static bool needs_visibility(const struct plan *p)
{
    const json_t *name = most_open(p->holders), *winner = p->wish->winner;
    if (name == NULL || p->mirrors || openness(winner) == openness(name)) {
        return false;
    }
    return p->bad != NULL ||
           (openness(winner) > openness(name) && !is(winner, "visibility", "shared"));
}

static int ask_for_visibility(const struct plan *p, struct err *err)
{
    const char *own = json_str(p->next, "visibility");
    const char *usual = json_str(most_open(p->holders), "visibility");
    return err_set(err, TSR_ECONFLICT,
                   "Image %s is %s, and its name is %s. Give the visibility that the name is to "
                   "have, as --%s or --%s does.",
                   json_str(p->next, "id"), own, usual, usual, own);
}

static int check_plan(struct meta_view *view, struct plan *p, struct err *err)
{
    const char *visibility = p->wish->visibility;
    int rv = 0;
    if (!p->wish->has_switched && !p->mirrors &&
        ((rv = check_from(p, err)) != 0 || (rv = check_not_withdrawn(p, err)) != 0 ||
         (rv = check_data(p, err)) != 0)) {
        return rv;
    }
    if (visibility != NULL) {
        rv = json_set_str(p->next, "visibility", visibility);
    } else if (needs_visibility(p)) {
        rv = ask_for_visibility(p, err);
    }
    if (rv == 0) {
        rv = namesakes_check(view, p->wish->caller, p->next, p->holders, p->bad != NULL,
                             &p->members, err);
    }
    if (p->mirrors && !is(p->next, "visibility", "shared")) {
        (void)json_object_clear(p->members); /* its source does not show dormant ones */
    }
    return rv;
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
    if (!history_is(loser, VERSION_WITHDRAWN)) {
        history_write(command, VERSION_STATE, VERSION_EARLIER);
    }
    /* Somebody has listed it by hand, and a rollback must find it before the older versions. */
    if (json_array_size(p->listed) > 1 || history_time(loser) == 0 ||
        history_time(loser) < history_latest(p->all)) {
        bool is_last = is(loser, "id", json_str_or(p->last, "id", ""));
        history_write_time(command, p->now_us + (is_last ? TIME_OF_LAST_LOSER : TIME_OF_LOSER));
    }
    return 0;
}

/* A twin that the caller may not change, such as a mirrored copy, must not prevent a rollback. */
static bool withdraws(const struct plan *p, const json_t *version)
{
    return p->bad != NULL && version != p->wish->winner && namesakes_are_twins(p->bad, version) &&
           policy_image(p->wish->caller, ACT_MODIFY, version, false, NULL) == 0;
}

/* Whether the name, or one of its listed versions, is more open than the winner will be. */
static bool narrows(const struct plan *p)
{
    json_auto_t *holders = namesakes_holders(p->all);
    const json_t *name = most_open(holders);
    return !p->mirrors && name != NULL && openness(name) > openness(p->next);
}

/* A batch may check the version of a record only once, so each gets one update for all this. */
static int add_others(struct meta_view *view, const struct plan *p, json_t *commands,
                      struct err *err)
{
    for (size_t i = 0; i < json_array_size(p->listed); i++) {
        int rv = add_loser(p, json_array_get(p->listed, i), commands, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (p->last != NULL && p->last != p->wish->winner) {
        (void)update_of(p->last, commands); /* a hidden one may be closed meanwhile too */
    }
    for (size_t i = 0; i < json_array_size(p->others); i++) {
        const json_t *other = json_array_get(p->others, i);
        if (withdraws(p, other)) {
            history_write(update_of(other, commands), VERSION_STATE, VERSION_WITHDRAWN);
        }
    }
    return narrows(p)
               ? add_closings(view, p->wish->caller, p->others, p->next, p->members, commands)
               : 0;
}

static void mark_winner(const struct plan *p, json_t *command)
{
    const json_t *winner = p->wish->winner;
    bool returns = p->bad != NULL || (!p->renames && history_is(winner, VERSION_EARLIER));
    history_write_time(command, p->now_us + TIME_OF_WINNER);
    history_write(command, VERSION_STATE, returns ? VERSION_RESTORED : NULL);
    if (p->renames) {
        history_write(
            command, VERSION_BUILD,
            json_str_or(json_obj(winner, "props"), VERSION_BUILD, json_str(winner, "name")));
    }
}

/* The first version of a name keeps the members that it has now. */
static int add_winners_removals(struct meta_view *view, const struct plan *p, json_t *commands,
                                struct err *err)
{
    const json_t *winner = p->wish->winner;
    bool succeeds = json_array_size(p->holders) > 0;
    bool wakes = !is(winner, "visibility", "shared") && is(p->next, "visibility", "shared");
    size_t before = json_array_size(commands);
    int rv = succeeds || wakes ? add_removals(view, winner, p->members, commands) : 0;
    if (rv != 0 || json_array_size(commands) == before) {
        return rv;
    }
    rv = policy_image(p->wish->caller, ACT_MEMBER_REMOVE, winner, false, err);
    return rv == 0
               ? 0
               : err_wrap(err, TSR_EFORBIDDEN,
                          "The image has members that its name lacks, and they cannot be removed");
}

static int add_member(struct meta_view *view, const struct plan *p, const json_t *member,
                      json_t *commands, struct err *err)
{
    const char *id = json_str(p->next, "id"), *project = json_str(member, "member_id");
    json_auto_t *present = NULL;
    append(commands, member_guard(member));
    int rv = meta_member_get(view, id, project, &present);
    if (rv == TSR_ENOENT) {
        rv = namesakes_may_hand_on(view, p->wish->caller, p->next, project, err);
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
static void share_first(const struct plan *p, json_t *update, json_t *commands)
{
    append(commands, json_pack("{s:s, s:O, s:O, s:{s:s}}", "op", "image.update", "id",
                               json_object_get(update, "id"), "version",
                               json_object_get(update, "version"), "set", "visibility", "shared"));
    (void)json_object_del(update, "version");
    set_visibility(update, json_str(p->next, "visibility"));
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
        share_first(p, update, commands);
    }
    json_object_foreach(p->members, project, member)
    {
        rv = add_member(view, p, member, commands, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (!p->mirrors && p->moves) {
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
    if (rv != 0 || (rv = check_plan(view, &p, err)) != 0 ||
        (rv = add_others(view, &p, commands, err)) != 0) {
        return rv;
    }
    if (p.moves || !json_equal(p.next, wish->winner)) {
        return add_winner(view, &p, commands, err);
    }
    if (json_array_size(commands) > 0) {
        append(commands, record_guard(wish->winner)); /* it is the answer */
    }
    return 0;
}

int succession_preview(struct meta_view *view, const struct succession *wish,
                       struct succession_preview *out)
{
    struct plan p __attribute__((cleanup(plan_free))) = {.wish = wish};
    int rv = read_plan(view, &p);
    if (rv != 0) {
        return rv;
    }
    const json_t *name = most_open(p.holders);
    out->visibility =
        json_incref(json_object_get(name != NULL ? name : wish->winner, "visibility"));
    out->needs_visibility = needs_visibility(&p);
    out->withdraws = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(p.others); i++) {
        const json_t *other = json_array_get(p.others, i);
        if (withdraws(&p, other) && !(is_hidden(other) && history_is(other, VERSION_WITHDRAWN))) {
            (void)json_array_append(out->withdraws, json_object_get(other, "id"));
        }
    }
    return 0;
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

/* --- removing a member ------------------------------------------------------------------------ */

static bool has_members_of_name(const json_t *version, const json_t *last)
{
    return version == last || history_time(version) != 0;
}

/* The listed versions come first, so that no switch hands the member on while the rest is done. */
int succession_of_unsharing(struct meta_view *view, const struct caller *caller,
                            const json_t *image, const char *project, json_t *commands)
{
    json_auto_t *versions = NULL;
    if (json_str_or(image, "name", "")[0] == '\0' || history_is_mirrored(caller)) {
        return 0;
    }
    int rv = namesakes_all(view, image, &versions);
    size_t others = json_array_size(versions);
    (void)json_array_append(versions, (json_t *)(uintptr_t)image);
    const json_t *last = image_version_last(versions);
    /* Listed images that merely share a name, as Nova's backups do, are no versions. */
    bool spreads = has_members_of_name(image, last) && history_latest(versions) != 0;
    for (size_t i = 0; spreads && rv == 0 && i < others; i++) {
        const json_t *version = json_array_get(versions, i);
        json_auto_t *member = NULL;
        rv = meta_member_get(view, json_str(version, "id"), project, &member);
        if (rv == 0 && has_members_of_name(version, last) &&
            policy_image(caller, ACT_MEMBER_REMOVE, version, false, NULL) == 0) {
            append(commands, member_removal(version, project));
        }
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    return rv;
}

/* --- an undeleted version --------------------------------------------------------------------- */

/* The name may be closed before the undeletion is applied, which must then be planned again. The
 * members of those @holders that are not private become keys of @kept. */
static int add_guards(struct meta_view *view, const json_t *holders, json_t *kept, json_t *commands)
{
    int rv = 0;
    for (size_t i = 0; i < json_array_size(holders) && rv == 0; i++) {
        const json_t *version = json_array_get(holders, i);
        json_auto_t *members = NULL;
        append(commands, record_guard(version));
        rv = meta_member_list(view, json_str(version, "id"), &members);
        for (size_t n = 0; n < json_array_size(members); n++) {
            const json_t *member = json_array_get(members, n);
            append(commands, member_guard(member));
            if (!is(version, "visibility", "private")) {
                (void)json_set_bool(kept, json_str(member, "member_id"), true);
            }
        }
    }
    return rv;
}

int succession_of_undeleted(struct meta_view *view, const json_t *deleted, json_t *commands)
{
    json_auto_t *others = NULL;
    if (json_str_or(deleted, "name", "")[0] == '\0' || json_obj(deleted, "mirror") != NULL) {
        return 0;
    }
    int rv = namesakes_all(view, deleted, &others);
    const json_t *last = image_version_last(others);
    int64_t time = history_time(deleted);
    /* Nova's backups of a server share a name too, but have no history. */
    bool has_history = time != 0 || history_latest(others) != 0;
    bool has_gone_on =
        last != NULL && (!is_hidden(last) || (time != 0 && time <= history_time(last)));
    if (rv != 0 || !has_history || !has_gone_on) {
        return rv;
    }
    json_auto_t *holders = namesakes_holders(others), *kept = tsr_need(json_object());
    const json_t *name = most_open(holders);
    if ((rv = add_guards(view, holders, kept, commands)) != 0 ||
        (rv = add_removals(view, deleted, kept, commands)) != 0) {
        return rv;
    }
    append(commands,
           json_pack("{s:s, s:s, s:{s:b, s:s}}", "op", "image.update", "id",
                     json_str(deleted, "id"), "set", "os_hidden", true, "visibility",
                     json_str(openness(name) < openness(deleted) ? name : deleted, "visibility")));
    return 0;
}
