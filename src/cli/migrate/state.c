#include "cli/migrate/state.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/image_status.h"
#include "tessera/base/scoped.h"

/* In a merge base: {project: true} */
static const char state_revoked[] = "os_glance_revoked";

/* --- members -------------------------------------------------------------------------------- */

int state_read_member_field(struct site_link *link, const char *id, const char *field,
                            const char *otherwise, json_t **out, struct err *err)
{
    char path[128];
    json_auto_t *answer = NULL;
    json_t *member;
    size_t i;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members", id);
    int status = site_call(link, "GET", path, NULL, &answer, err);
    if (migration_code(status) == 0 && json_arr(answer, "members") == NULL) {
        status = err_set(err, TSR_EPROTO, "%s does not list its members", link->site->name);
    }
    *out = json_object();
    json_array_foreach(json_arr(answer, "members"), i, member)
    {
        (void)json_set_str(*out, json_str_or(member, "member_id", ""),
                           json_str_or(member, field, otherwise));
    }
    return status;
}

int state_read_members(struct site_link *link, const char *id, json_t **out, struct err *err)
{
    return migration_code(state_read_member_field(link, id, "status", "pending", out, err));
}

static int set_member(struct site_link *to, const char *id, const char *project, const char *was,
                      const char *status, struct err *err)
{
    char path[700];
    int got = 200;
    char_auto_t *encoded = cli_encode(project);
    if (was == NULL) {
        json_auto_t *body = json_pack("{s:s}", "member", project);
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members", id);
        got = site_call(to, "POST", path, body, NULL, err);
        was = "pending";
    }
    if (got == 200 && strcmp(was, status) != 0) {
        json_auto_t *body = json_pack("{s:s}", "status", status);
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members/%.500s", id, encoded);
        got = site_call(to, "PUT", path, body, NULL, err);
    }
    return migration_code(got);
}

static int remove_member(struct site_link *to, const char *id, const char *project, struct err *err)
{
    char path[700];
    char_auto_t *encoded = cli_encode(project);
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members/%.500s", id, encoded);
    int got = site_call(to, "DELETE", path, NULL, NULL, err);
    return got == 404 ? 0 : migration_code(got);
}

static int remove_members(struct site_link *to, const char *id, json_t *have, const json_t *want,
                          struct err *err)
{
    const char *project;
    json_t *answer;
    json_object_foreach(have, project, answer)
    {
        int rv = json_str(want, project) == NULL ? remove_member(to, id, project, err) : 0;
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int set_members(struct site_link *to, const char *id, const json_t *have, json_t *want,
                       struct err *err)
{
    const char *project;
    json_t *answer;
    json_object_foreach(want, project, answer)
    {
        int rv =
            set_member(to, id, project, json_str(have, project), json_string_value(answer), err);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* --- the state ------------------------------------------------------------------------------ */

int state_read(struct site_link *link, const json_t *image, json_t **out, struct err *err)
{
    json_auto_t *members = NULL;
    *out = merge_state(image, NULL);
    if (!merge_is_shared(image)) {
        return 0;
    }
    int rv = state_read_members(link, json_str_or(image, "id", ""), &members, err);
    json_object_set(*out, STATE_MEMBERS, members);
    return rv;
}

int state_set_active(struct site_link *to, const char *id, bool active, struct err *err)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/actions/%s", id,
                   active ? "reactivate" : "deactivate");
    return migration_code(site_call(to, "POST", path, NULL, NULL, err));
}

static int change_fields(struct site_link *to, const char *id, const json_t *have,
                         const json_t *want, struct err *err)
{
    char path[128];
    json_auto_t *before = metadata_of(have, NULL), *after = metadata_of(want, NULL);
    json_auto_t *patch = metadata_patch(before, after);
    if (json_array_size(patch) == 0) {
        return 0;
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    return migration_code(site_call(to, "PATCH", path, patch, NULL, err));
}

/* An image that becomes shared gets back the members that it had when it last was. */
static int share(struct site_link *to, const char *id, const json_t *have, const json_t *want,
                 struct err *err)
{
    json_auto_t *earlier = NULL;
    json_t *wanted = json_obj(want, STATE_MEMBERS);
    int rv;
    if (merge_is_shared(have) || !merge_is_shared(want)) {
        return set_members(to, id, json_obj(have, STATE_MEMBERS), wanted, err);
    }
    if ((rv = state_read_members(to, id, &earlier, err)) != 0 ||
        (rv = remove_members(to, id, earlier, wanted, err)) != 0) {
        return rv;
    }
    return set_members(to, id, earlier, wanted, err);
}

int state_change(struct site_link *to, const char *id, const json_t *have, const json_t *want,
                 struct err *err)
{
    bool was_active = image_status_in(have, IMAGE_ACTIVE),
         active = image_status_in(want, IMAGE_ACTIVE);
    int rv = was_active && !active ? state_set_active(to, id, false, err) : 0;
    if (rv != 0 ||
        (rv = remove_members(to, id, json_obj(have, STATE_MEMBERS), json_obj(want, STATE_MEMBERS),
                             err)) != 0 ||
        (rv = change_fields(to, id, have, want, err)) != 0 ||
        (rv = share(to, id, have, want, err)) != 0) {
        return rv;
    }
    return active && !was_active ? state_set_active(to, id, true, err) : 0;
}

/* --- merging -------------------------------------------------------------------------------- */

int state_read_base(struct site_link *link, const char *id, json_t **out, struct err *err)
{
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/merge-bases/%.64s", id);
    int status = site_call(link, "GET", path, NULL, &answer, err);
    *out = json_incref(json_obj(answer, "merge_base"));
    return migration_code(status);
}

int state_store_base(struct site_link *link, const char *id, const json_t *record, struct err *err)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v1/merge-bases/%.64s", id);
    return migration_code(site_call(link, "PUT", path, record, NULL, err));
}

bool state_restored_since(const json_t *history, const char *generation)
{
    return strcmp(generation, json_str_or(history, "generation", "")) != 0 &&
           json_object_get(json_obj(history, "continues"), generation) == NULL;
}

struct rewind state_rewind(const json_t *base, const json_t *history, const json_t *image)
{
    return (struct rewind){
        .restored = state_restored_since(history, json_str_or(base, STATE_GENERATION, "")),
        .older = step_is_later(base, image)};
}

json_t *state_translate_base(const json_t *base, const json_t *projects)
{
    json_t *translated = merge_state(base, projects);
    json_set_str(translated, "created_at", json_str(base, "created_at"));
    json_set_str(translated, "updated_at", json_str(base, "updated_at"));
    json_set_str(translated, STATE_GENERATION, json_str(base, STATE_GENERATION));
    return translated;
}

json_t *state_to_copy(const json_t *state, const json_t *source, const json_t *local)
{
    json_t *copied = merge_state(state, NULL);
    json_set_str(copied, "created_at", json_str(source, "created_at"));
    /* An image cannot be deactivated before it has data, so it is private until then. */
    if (image_status_in(source, IMAGE_DEACTIVATED) && !metadata_has_data(local)) {
        json_set_str(copied, "status", image_status_name(IMAGE_ACTIVE));
        json_set_str(copied, "visibility", "private");
        json_object_clear(json_obj(copied, STATE_MEMBERS));
    }
    return copied;
}

int state_read_all_members(struct site_link *link, const char *id, const json_t *have, json_t **out,
                           struct err *err)
{
    char path[128];
    json_auto_t *answer = NULL;
    if (merge_is_shared(have)) {
        *out = json_incref(json_obj(have, STATE_MEMBERS));
        return 0;
    }
    (void)snprintf(path, sizeof(path), "/v1/merge-bases/%.64s", id);
    int status = site_call(link, "GET", path, NULL, &answer, err);
    *out = json_incref(json_obj(answer, "members"));
    return migration_code(status);
}

/* Adds those of the source's @projects to @revoked whose partners are not among @members. */
static void add_revoked(const struct migration *m, json_t *projects, const json_t *members,
                        json_t *revoked)
{
    const char *project;
    json_t *unused;
    json_object_foreach(projects, project, unused)
    {
        if (json_object_get(members, metadata_project(m->projects, project)) == NULL) {
            json_set_bool(revoked, project, true);
        }
    }
}

/* A source that is not shared hides its members, and shows them again later. They then look like
 * new shares, so the base remembers meanwhile which of them were removed here. */
static void keep_revocations(const struct migration *m, const json_t *base, const json_t *members,
                             struct state_merge *merge)
{
    json_auto_t *revoked = json_object();
    const char *project;
    json_t *unused;
    add_revoked(m, json_obj(base, state_revoked), members, revoked);
    if (!merge_is_shared(merge->copied)) {
        add_revoked(m, json_obj(base, STATE_MEMBERS), members, revoked);
        if (json_object_size(revoked) > 0) {
            json_object_set(merge->copied, state_revoked, revoked);
        }
        return;
    }
    json_object_foreach(revoked, project, unused)
    {
        const char *ours = metadata_project(m->projects, project);
        if (json_object_del(json_obj(merge->want, STATE_MEMBERS), ours) == 0 &&
            merge->conflict == MERGE_CLEAN) {
            merge->conflict = MERGE_MEMBERS;
        }
    }
}

/* Members outlive a change of visibility on either side, and so must their removal. @before is
 * @base with the ids here. */
static int merge_hidden_members(struct worker *w, const char *id, const json_t *base,
                                const json_t *before, struct state_merge *merge, struct err *err)
{
    json_auto_t *stored = NULL, *members = json_object();
    const char *project;
    json_t *answer;
    int rv = state_read_all_members(&w->target, id, merge->have, &stored, err);
    if (rv != 0) {
        return rv;
    }
    bool stay_hidden = !merge_is_shared(merge->have) && !merge_is_shared(merge->want);
    json_object_foreach(stored, project, answer)
    {
        const char *ours = metadata_project(w->m->former_ids, project);
        bool copied = base == NULL || json_str(json_obj(before, STATE_MEMBERS), ours) != NULL;
        json_object_set(members, ours, answer);
        if (stay_hidden && copied &&
            json_str(json_obj(merge->theirs, STATE_MEMBERS), ours) == NULL) {
            json_array_append_new(merge->remove_members, json_string(project));
        }
    }
    keep_revocations(w->m, base, members, merge);
    return 0;
}

int state_merge_plan(struct worker *w, const json_t *source, const json_t *local,
                     const json_t *base, struct rewind rewind, struct state_merge *out,
                     struct err *err)
{
    json_auto_t *state = NULL;
    int rv;
    if ((rv = state_read(&w->target, local, &out->have, err)) != 0 ||
        (rv = state_read(&w->source, source, &state, err)) != 0) {
        return rv;
    }
    out->copied = state_to_copy(state, source, local);
    json_set_str(out->copied, "updated_at", json_str(source, "updated_at"));
    json_set_str(out->copied, STATE_GENERATION, json_str(w->m->history, "generation"));
    out->theirs = merge_state(out->copied, w->m->projects);
    json_auto_t *ours = merge_state(out->have, w->m->former_ids);
    json_auto_t *before = base != NULL ? merge_state(base, w->m->projects) : NULL;
    struct merge merge = {.base = before,
                          .ours = ours,
                          .theirs = out->theirs,
                          .ours_later = step_is_later(local, source),
                          .rewind = base != NULL ? rewind : (struct rewind){0}};
    bool known_copy = base != NULL || step_same_text(source, local, "created_at");
    if (!known_copy && !step_same_text(ours, out->theirs, "owner")) {
        out->conflict = MERGE_OWNER; /* somebody else's image may have the same id */
        out->want = json_incref(out->have);
        return 0;
    }
    if (!known_copy && !metadata_has_data(local)) {
        merge.base = ours; /* a run has ended right after it created the image */
    }
    out->want = merge_states(&merge, &out->conflict);
    out->remove_members = json_array();
    return merge_hidden_members(w, json_str_or(local, "id", ""), base, before, out, err);
}

int state_merge_apply(struct worker *w, const char *id, const struct state_merge *merge,
                      const json_t *base, struct err *err)
{
    int rv = state_change(&w->target, id, merge->have, merge->want, err);
    if (rv != 0) {
        return rv;
    }
    if (merge->conflict == MERGE_OWNER) {
        return err_set(err, TSR_ECONFLICT, "%s", merge_conflict_text(MERGE_OWNER));
    }
    json_auto_t *record = json_pack("{s:s,s:O,s:O}", "source", w->m->source_id, "image",
                                    merge->copied, "remove_members", merge->remove_members);
    return json_equal(base, merge->copied) ? 0 : state_store_base(&w->target, id, record, err);
}

void state_merge_free(struct state_merge *merge)
{
    json_decref(merge->copied);
    json_decref(merge->have);
    json_decref(merge->theirs);
    json_decref(merge->want);
    json_decref(merge->remove_members);
}
