#include "agents/copy/migrate/pairing.h"

#include <string.h>

#include "tessera/base/assert.h"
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
    json_object_del(pair, "source_state"); /* that was about the former partner */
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
    json_t *claims; /* {our id: {their id: vote}}, as the existing copies suggest */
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

static void note_other_name(const struct pairing *p, const char *theirs, const char *ours,
                            const char *evidence)
{
    json_array_append_new(
        p->notes, json_sprintf("The source's project %s is paired with %s, which %s its "
                               "copies here, although their names disagree.",
                               name_in(p->theirs, theirs), name_in(p->ours, ours), evidence));
}

static void add_claims(const struct search *s, json_t *all_votes)
{
    const char *theirs, *ours;
    json_t *votes, *vote;
    json_object_foreach(all_votes, theirs, votes)
    {
        json_object_foreach(votes, ours, vote)
        {
            set_nested(s->claims, ours, theirs, json_incref(vote));
        }
    }
}

/* A source that has mirrored this cluster uses our id for a project that it lacks. */
static bool is_stand_in_there(const struct pairing *p, const char *id)
{
    return json_obj(p->ours, id) != NULL && json_obj(p->theirs, id) == NULL;
}

static void pair_by_owners(const struct search *s, const char *theirs, json_t *votes)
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
        note_other_name(p, theirs, ours, "owns");
    }
}

static void pair_all_by_owners(const struct search *s)
{
    const char *theirs;
    json_t *votes;
    add_claims(s, s->p->owners);
    json_object_foreach(s->p->owners, theirs, votes)
    {
        if (!is_stand_in_there(s->p, theirs)) {
            pair_by_owners(s, theirs, votes);
        }
    }
}

/* --- the members of existing copies --------------------------------------------------------- */

static bool is_undecided(const struct pairing *p, const char *theirs)
{
    const json_t *pair = json_obj(p->pairs, theirs);
    return !is_stand_in_there(p, theirs) && (pair == NULL || has_reason(pair, "missing"));
}

/* Returns the one of our @members that stands for @theirs if no name has changed, or NULL. */
static const char *expected_member(const struct search *s, const json_t *members,
                                   const char *theirs)
{
    const char *named = namesake(s->our_names, json_obj(s->p->theirs, theirs));
    const char *ours = json_str_or(json_obj(s->p->pairs, theirs), "project", named);
    if (json_str(members, theirs) != NULL) {
        return theirs;
    }
    return ours != NULL && json_str(members, ours) != NULL ? ours : NULL;
}

static void add_vote(json_t *votes, const char *theirs, const char *ours, bool proof)
{
    bool earlier = json_bool(json_obj(votes, theirs), ours, false);
    set_nested(votes, theirs, ours, json_boolean(proof || earlier));
}

/* The copy lacks the member @theirs, and has the @extra ones. Either a project was renamed, or one
 * share has ended and another has begun. A rename leaves a name here that the source no longer has,
 * and only a share that is older than ours can have been copied. */
static void vote_for_extra(const struct search *s, const json_t *share, const char *theirs,
                           json_t *extra, json_t *votes)
{
    const char *ours, *began = json_str(json_obj(share, "theirs"), theirs);
    json_t *copied;
    json_object_foreach(extra, ours, copied)
    {
        bool older = strcmp(began, json_string_value(copied)) <= 0;
        bool name_gone = namesake(s->their_names, json_obj(s->p->ours, ours)) == NULL;
        bool is_stand_in = json_obj(s->p->theirs, ours) != NULL;
        if ((older || name_gone) && !is_stand_in && !json_bool(s->taken, ours, false)) {
            bool follows = json_bool(share, "follows", false);
            add_vote(votes, theirs, ours, follows && older && name_gone && began[0] != '\0');
        }
    }
}

static void vote_by_share(const struct search *s, const json_t *share, json_t *votes)
{
    json_t *members = json_obj(share, "ours"), *began;
    json_auto_t *extra = tsr_need(json_copy(members)), *lacking = tsr_need(json_object());
    const char *theirs;
    json_object_foreach(json_obj(share, "theirs"), theirs, began)
    {
        const char *ours = expected_member(s, members, theirs);
        if (ours != NULL) {
            json_object_del(extra, ours);
        }
        if (!is_undecided(s->p, theirs)) {
            continue;
        }
        if (ours != NULL) {
            add_vote(votes, theirs, ours, false);
        } else {
            json_object_set(lacking, theirs, began);
        }
    }
    json_object_foreach(lacking, theirs, began)
    {
        vote_for_extra(s, share, theirs, extra, votes);
    }
}

static void pair_by_members(const struct search *s, const char *theirs, json_t *votes)
{
    const struct pairing *p = s->p;
    const char *ours = json_object_iter_key(json_object_iter(votes));
    const char *named = namesake(s->our_names, json_obj(p->theirs, theirs));
    bool unanimous =
        json_object_size(votes) == 1 && json_object_size(json_obj(s->claims, ours)) == 1;
    bool had_none = same_id(ours, theirs) && named == NULL;
    if (unanimous && (had_none || same_id(ours, named))) {
        return;
    }
    if (unanimous && json_bool(votes, ours, false) &&
        try_pair(s, pairing_entry(p, theirs), ours, "copies")) {
        note_other_name(p, theirs, ours, "is a member of");
    } else {
        dispute(s, theirs);
    }
}

static void pair_all_by_members(const struct search *s)
{
    json_auto_t *all_votes = tsr_need(json_object());
    const char *theirs;
    json_t *votes;
    for (size_t i = 0; i < json_array_size(s->p->shares); i++) {
        vote_by_share(s, json_array_get(s->p->shares, i), all_votes);
    }
    add_claims(s, all_votes);
    json_object_foreach(all_votes, theirs, votes)
    {
        pair_by_members(s, theirs, votes);
    }
}

/* --- names ---------------------------------------------------------------------------------- */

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

/* Returns an inherited pair by which @theirs had another name, or its name meant another project.
 */
static const json_t *other_meaning(const struct pairing *p, const char *theirs,
                                   const json_t *project)
{
    const json_t *found = NULL;
    for (size_t i = 0; i < json_array_size(p->inherited); i++) {
        const json_t *old = json_array_get(p->inherited, i);
        bool is_partner = same_id(json_str(old, "project"), theirs);
        bool has_name = same_id(json_str(old, "source_name"), json_str(project, "name")) &&
                        same_id(json_str(old, "source_domain"), json_str(project, "domain"));
        if (is_partner && !has_name) {
            return old;
        }
        if (has_name && !is_partner && !has_reason(old, "missing")) {
            found = old;
        }
    }
    return found;
}

/* Nothing says whether a rebuilt site has the names of the lost one, or those of the source. */
static void dispute_name(const struct pairing *p, const char *theirs, const json_t *old)
{
    json_set_str(pairing_entry(p, theirs), "reason", "disputed");
    json_array_append_new(
        p->notes,
        json_sprintf("The source's project %s is not paired by name, because the source has "
                     "promoted images of a site whose project %s it had paired with %s. "
                     "Choose one with `tessera project pair %s OURS`.",
                     name_in(p->theirs, theirs), json_str_or(old, "source_name", "?"),
                     name_in(p->theirs, json_str_or(old, "project", "none")), theirs));
}

static void pair_by_name(const struct search *s, const char *theirs, const json_t *project)
{
    json_t *pair = pairing_entry(s->p, theirs);
    const char *ours = namesake(s->our_names, project);
    json_object_del(pair, "source_state"); /* a restore has brought it back */
    note_name(pair, "source_name", json_str(project, "name"));
    note_name(pair, "source_domain", json_str(project, "domain"));
    if (ours == NULL || !has_reason(pair, "missing") || json_bool(s->taken, ours, false)) {
        return;
    }
    const json_t *back = json_obj(s->p->reverse, ours);
    bool refused_there =
        back != NULL && !(has_reason(back, "missing") &&
                          same_id(json_str(back, "source_name"), json_str(project, "name")));
    const json_t *claims = json_obj(s->claims, ours);
    const json_t *old = other_meaning(s->p, theirs, project);
    if (old != NULL) {
        dispute_name(s->p, theirs, old);
    } else if (refused_there || (claims != NULL && json_object_get(claims, theirs) == NULL)) {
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
        json_object_del(pair, "source_state");
        json_object_del(pair, "project");
    }
}

/* --- the source's pairs with this cluster --------------------------------------------------- */

/* Returns the source's entry that contradicts @pair, or NULL. Entries that the source has only
 * taken from this cluster do not count. @by_partner has its entries by their `project`. */
static const json_t *objection(const struct pairing *p, const json_t *by_partner,
                               const json_t *pair)
{
    const char *theirs = json_str(pair, "source_project"), *ours = json_str(pair, "project");
    const json_t *entries[] = {json_obj(by_partner, theirs),
                               ours != NULL ? json_obj(p->reverse, ours) : NULL};
    for (size_t i = 0; i < array_len(entries); i++) {
        const json_t *back = entries[i];
        bool decided = json_str(back, "project") != NULL || has_reason(back, "operator");
        bool agrees = same_id(json_str(back, "project"), theirs) &&
                      same_id(json_str(back, "source_project"), pairing_local_id(pair));
        if (decided && !agrees && !has_reason(back, "source")) {
            return back;
        }
    }
    return NULL;
}

static json_t *reverse_by_partner(const struct pairing *p)
{
    json_t *by_partner = tsr_need(json_object()), *back;
    const char *ours;
    json_object_foreach(p->reverse, ours, back)
    {
        if (json_str(back, "project") != NULL) {
            json_object_set(by_partner, json_str(back, "project"), back);
        }
    }
    return by_partner;
}

bool pairing_end_overruled(const struct pairing *p)
{
    json_auto_t *by_partner = reverse_by_partner(p);
    bool any = false;
    const char *theirs;
    json_t *pair;
    json_object_foreach(p->pairs, theirs, pair)
    {
        const json_t *back = objection(p, by_partner, pair);
        if (back == NULL || has_reason(pair, "operator") || has_reason(pair, "missing")) {
            continue;
        }
        if (has_reason(pair, "source") || has_reason(back, "operator")) {
            pairing_set(pair, NULL, "missing", p->ours);
            any = true;
        }
    }
    return any;
}

static void note_objections(const struct pairing *p)
{
    json_auto_t *by_partner = reverse_by_partner(p);
    const char *theirs;
    json_t *pair;
    json_object_foreach(p->pairs, theirs, pair)
    {
        const char *ours = json_str(pair, "project");
        if (ours != NULL && objection(p, by_partner, pair) != NULL) {
            json_array_append_new(
                p->notes,
                json_sprintf("The source's project %s is paired with %s here, but not at the "
                             "source. Compare `tessera project pairs` at both sites.",
                             name_in(p->theirs, theirs), name_in(p->ours, ours)));
        }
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
    pair_all_by_owners(&s);
    json_object_foreach(p->theirs, id, project)
    {
        bool refused_there = has_reason(json_obj(p->reverse, id), "operator");
        (void)try_pair(&s, pairing_entry(p, id), refused_there ? NULL : id, "id");
    }
    pair_all_by_members(&s);
    json_object_foreach(p->theirs, id, project)
    {
        pair_by_name(&s, id, project);
    }
    note_objections(p);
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
