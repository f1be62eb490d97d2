#include "cli/migrate/pairing.h"

#include <string.h>

#include "tessera/base/need.h"

/* --- one pair ------------------------------------------------------------------------------- */

/* An id of the source must not give rights to a project here just because that has the same. */
static json_t *stand_in_for(const char *id, const json_t *ours)
{
    return tsr_need(json_sprintf("%s%s", json_obj(ours, id) != NULL ? "unpaired:" : "", id));
}

void pairing_set(json_t *pair, const char *project, const char *reason, const json_t *ours)
{
    json_set_str(pair, "reason", reason);
    if (project != NULL) {
        json_set_str(pair, "project", project);
        json_object_del(pair, "stand_in");
    } else {
        json_object_set_new(pair, "stand_in", stand_in_for(json_str(pair, "source_project"), ours));
        json_object_del(pair, "project");
    }
}

const char *pairing_local_id(const json_t *pair)
{
    return json_str_or(pair, "project", json_str(pair, "stand_in"));
}

json_t *pairing_entry(const struct pairing *p, const char *theirs)
{
    json_t *pair = json_obj(p->pairs, theirs);
    if (pair == NULL) {
        pair = tsr_need(json_pack("{s:s}", "source_project", theirs));
        pairing_set(pair, NULL, "missing", p->ours);
        json_object_set_new(p->pairs, theirs, pair);
    }
    return pair;
}

static bool has_reason(const json_t *pair, const char *reason)
{
    return strcmp(json_str_or(pair, "reason", ""), reason) == 0;
}

/* --- finding partners ----------------------------------------------------------------------- */

struct search {
    const struct pairing *p;
    json_t *taken;                   /* the ids here that are paired */
    json_t *our_names, *their_names; /* {domain: {name: id}} */
    json_t *claims;                  /* `owners` the other way round */
};

static void set_nested(json_t *object, const char *outer, const char *inner, json_t *value)
{
    if (json_obj(object, outer) == NULL) {
        json_object_set_new(object, outer, json_object());
    }
    json_object_set_new(json_obj(object, outer), inner, value);
}

static json_t *by_name(json_t *projects)
{
    json_t *names = tsr_need(json_object()), *project;
    const char *id;
    json_object_foreach(projects, id, project)
    {
        if (json_str(project, "domain") != NULL) {
            set_nested(names, json_str(project, "domain"), json_str(project, "name"),
                       json_string(id));
        }
    }
    return names;
}

static const char *namesake(const json_t *names, const json_t *project)
{
    return json_str(json_obj(names, json_str_or(project, "domain", "")),
                    json_str_or(project, "name", ""));
}

static const char *name_in(const json_t *projects, const char *id)
{
    return json_str_or(json_obj(projects, id), "name", id);
}

static bool try_pair(const struct search *s, json_t *pair, const char *project, const char *reason)
{
    if (project == NULL || !has_reason(pair, "missing") || json_obj(s->p->ours, project) == NULL ||
        json_bool(s->taken, project, false)) {
        return false;
    }
    pairing_set(pair, project, reason, s->p->ours);
    json_set_bool(s->taken, project, true);
    return true;
}

static void dispute(const struct search *s, const char *theirs)
{
    json_set_str(pairing_entry(s->p, theirs), "reason", "disputed");
    json_array_append_new(
        s->p->notes, json_sprintf("The existing copies do not prove a partner for the source's "
                                  "project %s. Choose one with `tessera project pair %s OURS`.",
                                  name_in(s->p->theirs, theirs), theirs));
}

/* Returns the only id of @votes, or NULL. Changed copies count only if there are no others, because
 * the change may have been one of the owner. */
static const char *sole(json_t *votes)
{
    const char *id, *last = NULL, *unchanged = NULL;
    size_t unchanged_count = 0;
    json_t *vote;
    json_object_foreach(votes, id, vote)
    {
        last = id;
        if (json_is_true(vote)) {
            unchanged = id;
            unchanged_count++;
        }
    }
    if (unchanged_count == 1) {
        return unchanged;
    }
    return json_object_size(votes) == 1 ? last : NULL;
}

static bool same_id(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

static void pair_by_copies(const struct search *s, const char *theirs, json_t *votes)
{
    const struct pairing *p = s->p;
    json_t *pair = pairing_entry(p, theirs);
    const char *ours = sole(votes), *named = namesake(s->our_names, json_obj(p->theirs, theirs));
    bool had_none = same_id(ours, theirs) && json_obj(p->ours, ours) == NULL;
    if (!has_reason(pair, "missing") || (had_none && named == NULL)) {
        return;
    }
    if (ours == NULL || !same_id(sole(json_obj(s->claims, ours)), theirs)) {
        dispute(s, theirs);
        return;
    }
    bool names_agree = same_id(named, ours);
    bool names_object = !names_agree && (named != NULL ||
                                         namesake(s->their_names, json_obj(p->ours, ours)) != NULL);
    if ((names_object && !json_bool(votes, ours, false)) || !try_pair(s, pair, ours, "copies")) {
        dispute(s, theirs);
    } else if (!names_agree) {
        json_array_append_new(p->notes,
                              json_sprintf("The source's project %s is paired with %s, which owns "
                                           "its copies here, although their names disagree.",
                                           name_in(p->theirs, theirs), name_in(p->ours, ours)));
    }
}

static void pair_all_by_copies(const struct search *s)
{
    const char *theirs, *ours;
    json_t *votes, *vote;
    json_object_foreach(s->p->owners, theirs, votes)
    {
        json_object_foreach(votes, ours, vote)
        {
            set_nested(s->claims, ours, theirs, json_incref(vote));
        }
    }
    json_object_foreach(s->p->owners, theirs, votes)
    {
        /* A source that has mirrored this cluster uses our id for an owner that it lacks. */
        bool is_stand_in =
            json_obj(s->p->ours, theirs) != NULL && json_obj(s->p->theirs, theirs) == NULL;
        if (!is_stand_in) {
            pair_by_copies(s, theirs, votes);
        }
    }
}

/* Only its first name pairs a project, or a rename could choose any partner. */
static void note_name(json_t *pair, const char *key, const char *name)
{
    if (name == NULL || name[0] == '\0') {
        return;
    }
    if (has_reason(pair, "missing") && strcmp(json_str_or(pair, key, name), name) != 0) {
        json_set_str(pair, "reason", "renamed");
    }
    json_set_str(pair, key, name);
}

static void pair_by_name(const struct search *s, const char *theirs, const json_t *project)
{
    json_t *pair = pairing_entry(s->p, theirs);
    const char *ours = namesake(s->our_names, project);
    note_name(pair, "source_name", json_str(project, "name"));
    note_name(pair, "source_domain", json_str(project, "domain"));
    if (ours == NULL || !has_reason(pair, "missing") || json_bool(s->taken, ours, false)) {
        return;
    }
    const json_t *back = json_obj(s->p->reverse, ours);
    bool refused_there =
        back != NULL && !(has_reason(back, "missing") &&
                          same_id(json_str(back, "source_name"), json_str(project, "name")));
    if (refused_there || json_obj(s->claims, ours) != NULL) {
        dispute(s, theirs);
    } else {
        (void)try_pair(s, pair, ours, "name");
    }
}

/* A new project with the name of a deleted partner must not inherit its images. */
static void check_partner(const struct search *s, json_t *pair)
{
    const char *project = json_str(pair, "project");
    json_set_bool(s->taken, pairing_local_id(pair), true);
    if (project != NULL && json_obj(s->p->ours, project) == NULL) {
        json_set_str(pair, "stand_in", project);
        json_set_str(pair, "reason", "deleted");
        json_object_del(pair, "project");
    }
}

void pairing_update(const struct pairing *p)
{
    json_auto_t *taken = json_object(), *claims = json_object();
    json_auto_t *our_names = by_name(p->ours), *their_names = by_name(p->theirs);
    const struct search s = {p, taken, our_names, their_names, claims};
    const char *id;
    json_t *pair, *project;
    json_object_foreach(p->pairs, id, pair)
    {
        check_partner(&s, pair);
    }
    json_object_foreach(p->reverse, id, pair)
    {
        if (json_str(pair, "project") != NULL) {
            (void)try_pair(&s, pairing_entry(p, json_str(pair, "project")), id, "source");
        }
    }
    pair_all_by_copies(&s);
    json_object_foreach(p->theirs, id, project)
    {
        (void)try_pair(&s, pairing_entry(p, id), id, "id");
    }
    json_object_foreach(p->theirs, id, project)
    {
        pair_by_name(&s, id, project);
    }
}

/* --- translating ---------------------------------------------------------------------------- */

json_t *pairing_translation(const struct pairing *p, bool returning)
{
    json_t *ids = tsr_need(json_object()), *value;
    const char *id;
    /* A source from before there were pairs does not say which of our ids it has kept. */
    bool may_have_our_ids = returning && json_object_size(p->reverse) == 0;
    json_object_foreach(p->ours, id, value)
    {
        json_object_set_new(ids, id,
                            may_have_our_ids ? json_string(id) : stand_in_for(id, p->ours));
    }
    json_object_foreach(p->pairs, id, value)
    {
        json_set_str(ids, id, pairing_local_id(value));
    }
    json_object_foreach(returning ? p->reverse : NULL, id, value)
    {
        if (json_str(value, "stand_in") != NULL) {
            json_set_str(ids, json_str(value, "stand_in"), id);
        }
    }
    return ids;
}

void pairing_add_former(const json_t *pair, const json_t *ours, json_t *out)
{
    json_auto_t *former = stand_in_for(json_str(pair, "source_project"), ours);
    json_set_str(out, json_string_value(former), pairing_local_id(pair));
}
