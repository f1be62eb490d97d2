/* Either site may have closed a name while they were apart. The merge takes each image alone, so it
 * misses the versions that only the other site has published, and these would open the name again.
 *
 * So the way back compares each site's last version with the one that the name meant at the
 * failover. The readers that a site has taken from the name also lose the other site's versions.
 * Where no record says whether one site has removed a reader or the other has added it, the run
 * names it, and leaves the decision to the operator.
 *
 * A copy obeys its source, and so nothing is closed before the promotion. That also leaves each run
 * the same evidence. The source then takes the closing for a change of this site, and follows it.
 *
 * An audience is a state (merge.h) that has only a visibility and members, with the ids here. */
#include <string.h>

#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_version.h"

static const char *id_of(const json_t *image)
{
    return json_str_or(image, "id", "");
}

/* --- audiences ------------------------------------------------------------------------------ */

static json_t *audience_of(const json_t *state, const json_t *projects)
{
    json_auto_t *part = tsr_need(json_pack("{s:s,s:n}", "visibility", "private", STATE_MEMBERS));
    json_object_update_existing(part, (json_t *)(uintptr_t)state);
    return merge_state(part, projects);
}

/* Nobody reads a @version that is NULL. */
static int read_audience(struct worker *w, struct site_link *site, const json_t *version,
                         json_t **out, struct err *err)
{
    json_auto_t *state = NULL;
    int rv = version != NULL ? state_read(site, version, &state, err) : 0;
    *out = audience_of(state, site == &w->source ? w->projects : NULL);
    return rv;
}

/* A name that becomes private shuts out even the members that only the other site has added. */
static bool was_narrowed(const json_t *before, const json_t *now)
{
    return merge_widens(now, before) ||
           (merge_is_shared(before) && image_version_openness(json_str(now, "visibility")) == 0);
}

/* Returns the audience @have without the readers that a name has lost between @before and @now. */
static json_t *without_lost(const json_t *have, const json_t *before, const json_t *now)
{
    enum merge_conflict conflict;
    json_auto_t *closed = merge_closed(before, now);
    const struct merge merge = {.base = before, .ours = closed, .theirs = have};
    json_auto_t *merged = was_narrowed(before, now) ? merge_states(&merge, &conflict) : NULL;
    return merge_closed(have, merged != NULL ? merged : have);
}

/* Returns how to take the name of @version from the @project, or from all if that is NULL. */
static json_t *advice_to_close(const json_t *version, const char *project)
{
    buf_auto_t words = {0};
    (void)quote_word(&words, json_str(version, "name"));
    if (project == NULL) {
        return json_sprintf(". To close the name, run `tessera image set %s --private` after the "
                            "way back, as its owner or on a host",
                            words.data);
    }
    (void)buf_append_str(&words, " ");
    (void)quote_word(&words, project);
    return json_sprintf(". To shut a project out, run `tessera image unshare %s` after the way "
                        "back, as the name's owner or on a host",
                        words.data);
}

/* Names the readers of @version that the audience @wide has and @narrow lacks. */
static void note_surplus(struct mirror *mi, const json_t *version, const json_t *wide,
                         const json_t *narrow, const char *code, const char *why)
{
    buf_auto_t who = {0};
    const char *project, *named = NULL;
    json_t *answer;
    json_object_foreach(json_obj(wide, STATE_MEMBERS), project, answer)
    {
        if (json_str(json_obj(narrow, STATE_MEMBERS), project) == NULL) {
            (void)buf_printf(&who, "%sproject %s", named != NULL ? ", " : "", project);
            named = project;
        }
    }
    json_auto_t *advice =
        tsr_need(advice_to_close(version, merge_is_shared(narrow) ? named : NULL));
    bool is_done = mi->promote && strcmp(code, "name_closed") == 0;
    mirror_note_name(mi, id_of(version), json_str(version, "name"), code,
                     json_sprintf("%s could read this version, %s%s",
                                  named != NULL ? who.data : "other projects", why,
                                  is_done ? "" : json_string_value(advice)));
}

/* --- one name ------------------------------------------------------------------------------- */

/* What one site has done to the audience of a name. */
struct closure {
    json_t *now;
    json_t *proven;   /* whom this has and `now` lacks, the site has shut out */
    json_t *possible; /* the same, but the site only may have */
    bool in_doubt;    /* that possibility is reason enough to stop the way back */
};

static void closure_free(struct closure *c)
{
    json_decref(c->now);
    json_decref(c->proven);
    json_decref(c->possible);
}

static int check_version(struct worker *w, struct site_link *site, const json_t *version,
                         const struct closure *c, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    json_auto_t *have = NULL;
    int rv = read_audience(w, site, version, &have, err);
    json_auto_t *allowed = without_lost(have, c->proven, c->now);
    json_auto_t *undisputed = without_lost(allowed, c->possible, c->now);
    if (rv == 0 && merge_widens(allowed, have)) {
        json_array_append_new(mi->reopened, tsr_need(json_pack("{s:s,s:O}", "id", id_of(version),
                                                               "allowed", allowed)));
        note_surplus(mi, version, have, allowed, "name_closed",
                     "although a site has closed its name while they were apart. A run with "
                     "--adopt --promote closes this version too, but `mirror promote` does not");
    }
    if (rv == 0 && merge_widens(undisputed, allowed)) {
        note_surplus(mi, version, allowed, undisputed, c->in_doubt ? "name_in_doubt" : "widened",
                     "but not the other site's last one. No record says whether that site has "
                     "closed the name, so --promote ends the way back with this version open");
    }
    return rv;
}

/* Checks the @versions that the other @site has published. */
static int check_versions(struct worker *w, struct site_link *site, const json_t *versions,
                          const struct closure *c, struct err *err)
{
    int rv = 0;
    bool may_be_closed = was_narrowed(c->possible, c->now);
    for (size_t n = 0; may_be_closed && n < json_array_size(versions) && rv == 0; n++) {
        rv = check_version(w, site, json_array_get(versions, n), c, err);
    }
    return rv;
}

static json_t *with_id(const json_t *versions, const json_t *image)
{
    for (size_t n = 0; n < json_array_size(versions); n++) {
        if (strcmp(id_of(json_array_get(versions, n)), id_of(image)) == 0) {
            return json_array_get(versions, n);
        }
    }
    return NULL;
}

/* Returns the @versions that were published after @base, or all if that is NULL. A rollback to
 * @base has published it again. */
static json_t *published_after(const json_t *versions, const json_t *base)
{
    json_t *later = tsr_need(json_array()), *version;
    size_t n;
    json_array_foreach(versions, n, version)
    {
        if (base == NULL || image_version_published(version) > image_version_published(base)) {
            json_array_append(later, version);
        }
    }
    return later;
}

/* Returns those of @ours that the source lacks, or whose last publication it has missed. */
static json_t *published_only_here(const json_t *ours, const json_t *theirs)
{
    json_t *own = tsr_need(json_array()), *version;
    size_t n;
    json_array_foreach(ours, n, version)
    {
        const json_t *original = with_id(theirs, version);
        if (original == NULL ||
            image_version_published(version) > image_version_published(original)) {
            json_array_append(own, version);
        }
    }
    return own;
}

/* *out is the last of the source's versions as they were at the failover, or NULL. */
static int read_base(struct worker *w, const json_t *theirs, json_t **out, struct err *err)
{
    json_auto_t *promoted = tsr_need(json_array());
    int rv = 0;
    for (size_t n = 0; n < json_array_size(theirs) && rv == 0; n++) {
        const json_t *version = json_array_get(theirs, n);
        json_auto_t *record = NULL;
        rv = mirror_read_their_base(w, id_of(version), &record, err);
        if (json_bool(record, "promoted", false) &&
            step_same_text(json_obj(record, "image"), version, "name")) {
            json_array_append(promoted, json_obj(record, "image"));
        }
    }
    *out = json_incref(image_version_last(promoted));
    return rv;
}

/* If the source has deleted the version that the name meant, the name may have had any readers. */
static struct closure closure_since(const struct worker *w, const json_t *base, bool conflict)
{
    if (base == NULL || image_version_is(base, VERSION_EARLIER) ||
        image_version_is(base, VERSION_WITHDRAWN)) {
        json_auto_t *open = tsr_need(json_pack("{s:s}", "visibility", "public"));
        return (struct closure){.proven = audience_of(NULL, NULL),
                                .possible = audience_of(open, NULL),
                                .in_doubt = true};
    }
    return (struct closure){.proven = audience_of(base, w->projects),
                            .possible = audience_of(base, w->projects),
                            .in_doubt = conflict};
}

/* The merge has changed a version that both sites have. What the source has taken from it, perhaps
 * by its id or only for a while, proves nothing about this site. */
static int read_our_closure(struct worker *w, const json_t *last, const json_t *original,
                            struct closure *c, struct err *err)
{
    json_auto_t *merged = NULL;
    int rv = read_audience(w, &w->target, last, &c->now, err);
    if (rv != 0 || original == NULL ||
        (rv = read_audience(w, &w->source, original, &merged, err)) != 0) {
        return rv;
    }
    json_auto_t *before = c->proven;
    c->proven = merge_closed(before, merged);
    return 0;
}

static bool is_private(const json_t *version)
{
    return version != NULL && image_version_openness(json_str(version, "visibility")) == 0;
}

/* Returns the version that shows which readers this site has left to the name, or NULL. People make
 * a bad build private, so after its rollback the restored version shows that. If the source has
 * rolled back too, the merge may have given that version the source's time. */
static const json_t *our_last(const json_t *ours, const json_t *theirs, const json_t *base)
{
    json_auto_t *later = published_after(ours, base), *own = published_only_here(later, theirs);
    const json_t *last = json_array_size(own) > 0 ? image_version_last(own) : with_id(ours, base);
    bool is_bad_build = image_version_is(last, VERSION_WITHDRAWN) && is_private(last) &&
                        !is_private(with_id(theirs, last));
    return is_bad_build && json_array_size(later) > 0 ? image_version_last(later) : last;
}

static int check_name(struct worker *w, const json_t *name, struct err *err)
{
    const json_t *ours = json_arr(name, "ours"), *theirs = json_arr(name, "theirs");
    bool conflict = json_bool(name, "conflict", false);
    json_auto_t *base = NULL, *own = published_only_here(ours, theirs);
    int rv = read_base(w, theirs, &base, err);
    struct closure there __attribute__((cleanup(closure_free))) = closure_since(w, base, false);
    struct closure here __attribute__((cleanup(closure_free))) = closure_since(w, base, conflict);
    if (rv != 0 ||
        (rv = read_audience(w, &w->source, image_version_last(theirs), &there.now, err)) != 0 ||
        (rv = check_versions(w, &w->target, own, &there, err)) != 0) {
        return rv;
    }
    json_auto_t *new_there = published_after(theirs, base);
    const json_t *last = our_last(ours, theirs, base);
    if (last == NULL || (rv = read_our_closure(w, last, with_id(theirs, last), &here, err)) != 0) {
        return rv;
    }
    return check_versions(w, &w->source, new_there, &here, err);
}

/* --- all names ------------------------------------------------------------------------------ */

struct listing {
    struct worker *w;
    json_t *numbers; /* {id: the number of its item} */
    json_t *foreign; /* {id: true}: copies from a third cluster, which nobody can change here */
    json_t *names;   /* {owner and name: {ours: [], theirs: [], has_history, conflict}} */
};

static struct outcome outcome_of(const struct listing *l, const json_t *image)
{
    int64_t n = json_int(l->numbers, id_of(image), -1);
    return n >= 0 ? mirror_of(l->w)->outcomes[n] : (struct outcome){0};
}

static void add_version(struct listing *l, const json_t *image, const char *owner, const char *side)
{
    const char *name = json_str_or(image, "name", "");
    bool published = image_version_published(image) != 0;
    if (name[0] == '\0' || !metadata_has_data(image) ||
        (!published && json_bool(image, "os_hidden", false))) {
        return;
    }
    json_auto_t *key = tsr_need(json_sprintf("%zu %s%s", strlen(owner), owner, name));
    json_t *entry = json_obj(l->names, json_string_value(key));
    if (entry == NULL) {
        entry = tsr_need(json_pack("{s:[],s:[]}", "ours", "theirs"));
        json_object_set_new(l->names, json_string_value(key), entry);
    }
    json_t *version = tsr_need(json_pack("{s:n,s:n,s:n,s:n,s:n,s:n}", "id", "name", "visibility",
                                         "os_hidden", VERSION_PUBLISHED, VERSION_STATE));
    json_object_update_existing(version, (json_t *)(uintptr_t)image);
    json_array_append_new(json_arr(entry, side), version);
    json_set_bool(entry, "has_history", published || json_bool(entry, "has_history", false));
    /* If both sites have changed its readers, the merge hides which site removed a reader. */
    if (outcome_of(l, image).conflict == MERGE_ACCESS) {
        json_set_bool(entry, "conflict", true);
    }
}

static void add_foreign(void *arg, const json_t *mark)
{
    struct listing *l = arg;
    if (mirror_here(mirror_of(l->w), mark) == HERE_OTHER) {
        json_set_bool(l->foreign, id_of(mark), true);
    }
}

static int add_ours(void *arg, const json_t *image)
{
    struct listing *l = arg;
    struct outcome o = outcome_of(l, image);
    bool had = o.scope == SCOPE_NONE || o.scope == SCOPE_PROMOTED;
    if (had && !json_bool(l->foreign, id_of(image), false)) {
        add_version(l, image, json_str_or(image, "owner", ""), "ours");
    }
    return 0;
}

static int add_theirs(void *arg, const json_t *image)
{
    struct listing *l = arg;
    struct outcome o = outcome_of(l, image);
    if (o.scope == SCOPE_PROMOTED || o.scope == SCOPE_MADE_AWAY) {
        add_version(l, image, metadata_project(l->w->projects, json_str_or(image, "owner", "")),
                    "theirs");
    }
    return 0;
}

static int check_names(struct worker *w, struct err *err)
{
    json_auto_t *numbers = tsr_need(json_object()), *foreign = tsr_need(json_object());
    json_auto_t *names = tsr_need(json_object());
    struct listing l = {.w = w, .numbers = numbers, .foreign = foreign, .names = names};
    const char *key;
    json_t *name;
    int rv;
    for (size_t n = 0; n < w->m->count; n++) {
        json_set_int(numbers, w->m->items[n].id, (int64_t)n);
    }
    if ((rv = mirror_each_mark(&w->target, add_foreign, &l, err)) != 0 ||
        (rv = site_each_image(&w->target, add_ours, &l, err)) != 0 ||
        (rv = migration_each_original(w, add_theirs, &l, err)) != 0) {
        return rv;
    }
    json_object_foreach(names, key, name)
    {
        if (rv == 0 && json_bool(name, "has_history", false) &&
            json_array_size(json_arr(name, "theirs")) > 0) {
            rv = check_name(w, name, err);
        }
    }
    return rv;
}

int mirror_find_reopened(struct mirror *mi, struct err *err)
{
    if (mi->way_back != WAY_BACK_FIRST_SITE || atomic_load(&mi->m.stopped)) {
        return 0;
    }
    mi->reopened = tsr_need(json_array());
    struct worker w = migration_worker(&mi->m);
    int rv = check_names(&w, err);
    migration_worker_free(&w);
    return rv;
}

/* A version that becomes private loses its members, as in a merge, because the other site may have
 * removed any of them before. */
static int close_version(struct site_link *here, const char *id, const json_t *allowed,
                         struct err *err)
{
    json_auto_t *local = NULL, *state = NULL;
    int rv = migration_read(here, id, &local, err);
    if (rv != 0 || local == NULL || (rv = state_read(here, local, &state, err)) != 0) {
        return rv;
    }
    json_auto_t *have = audience_of(state, NULL), *want = merge_closed(have, allowed);
    return state_change(here, id, have, want, err);
}

int mirror_close_reopened(struct mirror *mi, struct site_link *here, struct err *err)
{
    for (size_t n = 0; n < json_array_size(mi->reopened); n++) {
        const json_t *version = json_array_get(mi->reopened, n);
        int rv = close_version(here, id_of(version), json_obj(version, "allowed"), err);
        if (rv != 0) {
            return err_wrap(err, rv, "a version is still open, so repeat this command");
        }
    }
    return 0;
}
