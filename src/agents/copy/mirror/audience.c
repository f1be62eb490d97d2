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

/* A member leaves all versions of a name. A visibility is that of the name only if the version was
 * the listed one. */
json_t *mirror_closure(const json_t *promoted, const json_t *theirs, const json_t *ours)
{
    json_auto_t *open = audience_of(theirs), *kept = audience_of(ours);
    bool lost_member =
        merge_is_shared(open) && merge_is_shared(kept) && image_version_published(promoted) != 0;
    if (!merge_widens(kept, open) || (json_bool(promoted, "os_hidden", false) && !lost_member)) {
        return NULL;
    }
    return json_pack("{s:s?,s:s?,s:I,s:O,s:o}", "name", json_str(theirs, "name"), "owner",
                     json_str(theirs, "owner"), "published",
                     (json_int_t)image_version_published(promoted), "open", open, "closed",
                     merge_closed(open, kept));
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

/* Returns the audience of the source's @version without the readers of its name's @closures. */
static json_t *apply_closures(const json_t *version, const json_t *closures)
{
    json_t *allowed = audience_of(version), *closure;
    size_t n;
    json_array_foreach(closures, n, closure)
    {
        if (!step_same_text(version, closure, "owner") ||
            image_version_published(version) <= json_int(closure, "published", 0)) {
            continue;
        }
        enum merge_conflict conflict;
        json_auto_t *before = allowed;
        json_auto_t *merged = merge_states(&(struct merge){.base = json_obj(closure, "open"),
                                                           .ours = json_obj(closure, "closed"),
                                                           .theirs = before},
                                           &conflict);
        allowed = merge_closed(before, merged);
    }
    return allowed;
}

static int find_allowed(struct worker *w, const struct item *i, const json_t *closures,
                        struct outcome *o, struct err *err)
{
    json_auto_t *version = NULL;
    int rv = read_theirs(w, i->id, &version, err);
    if (rv != 0 || version == NULL) {
        return rv;
    }
    json_auto_t *open = audience_of(version), *allowed = apply_closures(version, closures);
    if (merge_widens(allowed, open)) {
        char_auto_t *who = name_surplus(open, allowed);
        o->allowed = json_incref(allowed);
        mirror_note_name(mirror_of(w), i->id, i->name, "name_closed",
                         json_sprintf("this site had closed its name to %s, and the source has "
                                      "published it without knowing that. The way back closes "
                                      "this version too, if --promote ends it",
                                      who));
    }
    return 0;
}

/* Returns {name: [closure]}. */
static json_t *closures_by_name(const struct mirror *mi)
{
    json_t *all = tsr_need(json_object());
    for (size_t n = 0; n < mi->m.count; n++) {
        json_t *closure = mi->outcomes[n].closure;
        const char *name = json_str_or(closure, "name", "");
        if (name[0] != '\0' && json_arr(all, name) == NULL) {
            json_object_set_new(all, name, json_array());
        }
        (void)json_array_append(json_arr(all, name), closure);
    }
    return all;
}

void mirror_find_reopened(struct mirror *mi)
{
    if (mi->way_back != WAY_BACK_FIRST_SITE) {
        return;
    }
    json_auto_t *all = closures_by_name(mi);
    struct worker w = migration_worker(&mi->m);
    for (size_t n = 0; n < mi->m.count && !atomic_load(&mi->m.stopped); n++) {
        struct item *i = &mi->m.items[n];
        struct outcome *o = &mi->outcomes[n];
        const json_t *closures = json_arr(all, i->name);
        struct err err = {0};
        bool taken = o->scope == SCOPE_PROMOTED || o->scope == SCOPE_MADE_AWAY;
        if (taken && closures != NULL && i->why == NULL &&
            find_allowed(&w, i, closures, o, &err) != 0) {
            i->why = tsr_need(strdup(err.msg));
            migration_stop_without_sites(&w);
        }
    }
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
