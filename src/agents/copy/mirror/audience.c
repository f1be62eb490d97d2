/* This site may have closed a name just before the failover, too late for the mirror. The merge
 * keeps the versions closed that both sites have. But those that the source has published since
 * got their readers from its old ones, and would open the name again.
 *
 * So the way back merges the audience of a name as it does that of one image. A copy obeys its
 * source, and so it loses these readers only after its promotion. Until then they can read it at
 * the source anyway. The source then takes the closing for a change of this site, and follows it.
 *
 * An audience is a state (merge.h) that has only a visibility and members, with the ids here. */
#include <string.h>

#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_version.h"

static json_t *audience_of(const json_t *state)
{
    json_auto_t *part = tsr_need(json_pack("{s:n,s:n}", "visibility", STATE_MEMBERS));
    json_object_update_existing(part, (json_t *)(uintptr_t)state);
    return merge_state(part, NULL);
}

/* Returns the projects that the audience @wide admits and @narrow does not, in words. */
static char *name_surplus(const json_t *wide, const json_t *narrow)
{
    buf_auto_t text = {0};
    const char *project;
    json_t *answer;
    json_object_foreach(json_obj(wide, STATE_MEMBERS), project, answer)
    {
        if (json_str(json_obj(narrow, STATE_MEMBERS), project) == NULL) {
            (void)buf_printf(&text, "%sproject %s", text.data != NULL ? ", " : "", project);
        }
    }
    if (!merge_is_shared(wide)) {
        (void)buf_append_str(&text, "other projects");
    }
    return tsr_need(buf_detach(&text, NULL));
}

json_t *mirror_closure(const json_t *theirs, const json_t *ours)
{
    json_auto_t *open = audience_of(theirs), *kept = audience_of(ours);
    return merge_widens(kept, open)
               ? json_pack("{s:O,s:o}", "open", open, "closed", merge_closed(open, kept))
               : NULL;
}

/* *out is the state of the source's image with the ids here, or NULL if that is gone. */
static int read_theirs(struct worker *w, const char *id, json_t **out, struct err *err)
{
    json_auto_t *original = NULL, *state = NULL;
    int rv = migration_read_original(w, id, &original, err);
    if (rv != 0 || original == NULL || (rv = state_read(&w->source, original, &state, err)) != 0) {
        return rv;
    }
    *out = merge_state(state, w->projects);
    return 0;
}

/* @last has the `image` that the name meant at the failover, and its `closure`. */
static int find_allowed(struct worker *w, const struct item *i, const json_t *last,
                        struct outcome *o, struct err *err)
{
    json_auto_t *version = NULL;
    int rv = read_theirs(w, i->id, &version, err);
    if (rv != 0 ||
        image_version_published(version) <= image_version_published(json_obj(last, "image"))) {
        return rv;
    }
    const json_t *closure = json_obj(last, "closure");
    json_auto_t *open = audience_of(version);
    const struct merge merge = {
        .base = json_obj(closure, "open"), .ours = json_obj(closure, "closed"), .theirs = open};
    enum merge_conflict conflict;
    json_auto_t *merged = merge_states(&merge, &conflict), *allowed = merge_closed(open, merged);
    if (merge_widens(allowed, open)) {
        char_auto_t *who = name_surplus(open, allowed);
        o->allowed = json_incref(allowed);
        mirror_note_name(mirror_of(w), i->id, i->name, "name_closed",
                         json_sprintf("this site had closed its name to %s, and the source has "
                                      "published it without knowing that. A run with --adopt "
                                      "--promote closes this version too, but `mirror promote` "
                                      "leaves it open",
                                      who));
    }
    return 0;
}

/* Only the last version says who has a name: the one that was listed when the source promoted it,
 * or else the last published one. Makes @last describe the promoted image @i, if that comes later.
 */
static int find_last(struct worker *w, const struct item *i, json_t *closure, json_t *last,
                     struct err *err)
{
    json_auto_t *record = NULL;
    int rv = mirror_read_their_base(w, i->id, &record, err);
    json_t *promoted = json_obj(record, "image");
    json_auto_t *both = tsr_need(json_pack("[O*,O*]", json_obj(last, "image"), promoted));
    if (promoted != NULL && strcmp(json_str_or(promoted, "name", ""), i->name) == 0 &&
        image_version_last(both) == promoted) {
        json_object_set(last, "image", promoted);
        json_object_set(last, "closure", closure != NULL ? closure : json_null());
    }
    return rv;
}

/* A new text that all versions of a name have in common. */
static json_t *key_of(const struct item *i)
{
    return tsr_need(json_sprintf("%zu %s%s", strlen(i->owner), i->owner, i->name));
}

/* Returns an empty object for each name of which this site has closed some version. */
static json_t *closed_names(const struct mirror *mi)
{
    json_t *names = tsr_need(json_object());
    for (size_t n = 0; n < mi->m.count; n++) {
        if (mi->outcomes[n].closure != NULL && mi->m.items[n].name[0] != '\0') {
            json_auto_t *key = key_of(&mi->m.items[n]);
            json_object_set_new(names, json_string_value(key), json_object());
        }
    }
    return names;
}

enum pass { PASS_FIND_LAST, PASS_FIND_ALLOWED };

static void pass_over_versions(struct worker *w, const json_t *names, enum pass pass)
{
    struct mirror *mi = mirror_of(w);
    for (size_t n = 0; n < mi->m.count && !atomic_load(&mi->m.stopped); n++) {
        struct item *i = &mi->m.items[n];
        struct outcome *o = &mi->outcomes[n];
        bool taken = o->scope == SCOPE_PROMOTED || o->scope == SCOPE_MADE_AWAY;
        bool arrives = o->action <= ACTION_ALIGN || o->action == ACTION_LEAVE_MERGED;
        if (!taken || !arrives || i->why != NULL) {
            continue;
        }
        json_auto_t *key = key_of(i);
        json_t *last = json_obj(names, json_string_value(key));
        struct err err = {0};
        int rv = 0;
        if (pass == PASS_FIND_LAST && last != NULL && o->scope == SCOPE_PROMOTED) {
            rv = find_last(w, i, o->closure, last, &err);
        } else if (pass == PASS_FIND_ALLOWED && json_obj(last, "closure") != NULL) {
            rv = find_allowed(w, i, last, o, &err);
        }
        if (rv != 0) {
            i->why = tsr_need(strdup(err.msg));
            migration_stop_without_sites(w);
        }
    }
}

void mirror_find_reopened(struct mirror *mi)
{
    if (mi->way_back != WAY_BACK_FIRST_SITE) {
        return;
    }
    json_auto_t *names = closed_names(mi);
    struct worker w = migration_worker(&mi->m);
    pass_over_versions(&w, names, PASS_FIND_LAST);
    pass_over_versions(&w, names, PASS_FIND_ALLOWED);
    migration_worker_free(&w);
}

/* A version that becomes private keeps its members, as it does when its owner closes it. */
static int close_version(struct site_link *here, const char *id, const json_t *allowed,
                         struct err *err)
{
    json_auto_t *local = NULL, *state = NULL;
    int rv = migration_read(here, id, &local, err);
    if (rv != 0 || local == NULL || (rv = state_read(here, local, &state, err)) != 0) {
        return rv;
    }
    json_auto_t *have = audience_of(state), *want = merge_closed(have, allowed);
    if (!merge_is_shared(want)) {
        json_object_clear(json_obj(have, STATE_MEMBERS));
    }
    return state_change(here, id, have, want, err);
}

int mirror_close_reopened(struct mirror *mi, struct site_link *here, struct err *err)
{
    for (size_t n = 0; n < mi->m.count; n++) {
        const char *id = mi->m.items[n].id;
        const json_t *allowed = mi->outcomes[n].allowed;
        int rv = allowed != NULL ? close_version(here, id, allowed, err) : 0;
        if (rv != 0) {
            return err_wrap(err, rv, "a promoted version is still open, so repeat this command");
        }
    }
    return 0;
}

/* No merge base says whether this site has removed such readers, or the source has added them. */
int mirror_note_new_readers(struct worker *w, const struct item *i, const json_t *rival,
                            struct err *err)
{
    struct mirror *mi = mirror_of(w);
    json_auto_t *theirs = json_incref(mi->outcomes[i - mi->m.items].allowed), *ours = NULL;
    int rv = theirs == NULL ? read_theirs(w, i->id, &theirs, err) : 0;
    if (rv != 0 || (rv = state_read(&w->target, rival, &ours, err)) != 0) {
        return rv;
    }
    json_auto_t *wide = audience_of(theirs), *narrow = audience_of(ours);
    if (merge_widens(narrow, wide)) {
        char_auto_t *who = name_surplus(wide, narrow);
        mirror_note_name(mi, i->id, i->name, "widened",
                         json_sprintf("it is open to %s, unlike the version %s that this site has "
                                      "listed. If that is wrong, close the name after the way back",
                                      who, json_str_or(rival, "id", "")));
    }
    return 0;
}
