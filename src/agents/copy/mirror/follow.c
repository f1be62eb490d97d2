/* Looks at one image in both clusters, takes the step that decide.c names, and looks again. Nothing
 * is remembered between the steps, so a run may end at any point, and two runs may overlap. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/pairs.h"
#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"
#include "agents/copy/mirror/versions.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { STEPS_MAX = 6 };

struct sides {
    json_t *local, *mark, *source; /* each may be NULL */
    struct facts facts;
};

static void sides_free(struct sides *s)
{
    json_decref(s->local);
    json_decref(s->mark);
    json_decref(s->source);
}

static bool same_text(const json_t *a, const json_t *b, const char *key)
{
    return json_str(a, key) != NULL && json_equal(json_object_get(a, key), json_object_get(b, key));
}

/* --- reading -------------------------------------------------------------------------------- */

static enum there there_of(const json_t *said)
{
    const char *gone = json_str_or(said, "gone", "");
    return strcmp(gone, "deleted") == 0   ? THERE_DELETED
           : strcmp(gone, "pending") == 0 ? THERE_PENDING
                                          : THERE_UNKNOWN;
}

static int read_deletion(struct site_link *link, const char *id, json_t **out, struct err *err)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v1/mirror/deletions/%.64s", id);
    return migration_code(site_call(link, "GET", path, NULL, out, err));
}

static int ask_for_own_deletion(struct worker *w, const char *id, enum there *out, struct err *err)
{
    json_auto_t *answer = NULL;
    int rv = read_deletion(&w->target, id, &answer, err);
    *out = rv == 0 ? there_of(answer) : THERE_UNKNOWN;
    return rv;
}

/* The answer names its own history, because the source may have changed since the run began. */
static int ask_for_deletion(struct worker *w, const char *id, struct sides *s, struct err *err)
{
    json_auto_t *answer = NULL;
    int rv = read_deletion(&w->source, id, &answer, err);
    if (rv != 0) {
        return rv;
    }
    s->facts.there = there_of(answer);
    const char *seen_in = json_str_or(s->mark, "generation", "");
    bool continued = same_text(answer, s->mark, "generation") ||
                     json_object_get(json_obj(answer, "continues"), seen_in) != NULL;
    /* Whatever the source has lost, both histories have shown this deletion. */
    bool confirmed = s->facts.noted == THERE_DELETED && s->facts.there == THERE_DELETED;
    s->facts.same_history = same_text(answer, s->mark, "cluster") && (continued || confirmed);
    return 0;
}

static enum step step_of(const struct worker *w, const json_t *source, const json_t *local)
{
    enum step step = step_decide(source, local, w->projects);
    if (!metadata_has_data(source) || !metadata_has_data(local)) {
        return step;
    }
    bool other_md5 = json_str(source, "checksum") != NULL && json_str(local, "checksum") != NULL &&
                     !same_text(source, local, "checksum");
    return step == STEP_DATA || other_md5 ? STEP_CLASH : step;
}

/* This cluster is read first. So what the source says is never older than what another run has
 * copied from it, and this run does not undo that. */
static int read_sides(struct worker *w, const char *id, const struct outcome *o, struct sides *s,
                      struct err *err)
{
    const struct mirror *mi = mirror_of(w);
    int rv;
    if ((rv = migration_read(&w->target, id, &s->local, err)) != 0 ||
        (rv = mirror_read_mark(&w->target, id, &s->mark, err)) != 0 ||
        (rv = migration_read_original(w, id, &s->source, err)) != 0) {
        return rv;
    }
    s->facts = (struct facts){.here = s->local != NULL ? mirror_here(mi, s->mark) : HERE_NOTHING,
                              .adopt = o->adoptable,
                              .same_url = strcmp(json_str_or(s->mark, "from", ""), mi->from) == 0,
                              .served = image_status_in(s->local, IMAGE_ACTIVE),
                              .noted = there_of(s->mark),
                              .noted_ms = json_int(s->mark, "gone_ms", 0),
                              .delay_ms = mi->delay_ms};
    if (s->source == NULL) {
        return s->facts.here == HERE_COPY || o->adoptable ? ask_for_deletion(w, id, s, err) : 0;
    }
    s->facts.there = THERE_PRESENT;
    s->facts.selected = mirror_selects(mi, s->source);
    s->facts.step = step_of(w, s->source, s->local);
    s->facts.half_copied =
        o->rescued && metadata_has_data(s->local) && !metadata_has_data(s->source);
    if (s->local == NULL) {
        return ask_for_own_deletion(w, id, &s->facts.gone_here, err);
    }
    bool failed_over = o->rescued || s->facts.here == HERE_PROMOTED;
    return failed_over ? mirror_was_merged(w, id, &s->facts.merged, err) : 0;
}

/* --- the steps ------------------------------------------------------------------------------ */

static int deactivate(struct worker *w, const char *id, struct err *err)
{
    int rv = w->m->dry_run ? 0 : state_set_active(&w->target, id, false, err);
    (void)atomic_fetch_add(&mirror_of(w)->deactivated, rv == 0);
    return rv;
}

/* A new copy is listed for administrators. So a new version gets its name only with the next step,
 * which also hides it. After a conflict, mirror_follow looks again. */
static int create(struct worker *w, const char *id, const struct sides *s, struct err *err)
{
    json_auto_t *local = NULL;
    bool is_version = json_bool(s->source, "os_hidden", false);
    int rv = is_version ? 0 : versions_has_predecessor(w, s->source, &is_version, err);
    if (rv != 0) {
        return rv;
    }
    const char *name = is_version ? NULL : json_str(s->source, "name");
    rv = mirror_mark(mirror_of(w), &w->target, id,
                     json_pack("{s:b,s:s?}", "create", true, "name", name), err);
    bool overtaken = rv == TSR_ECONFLICT && migration_read(&w->target, id, &local, NULL) == 0 &&
                     local != NULL; /* by another run */
    return overtaken ? 0 : rv;
}

/* A patch cannot change the format of an image with data. */
int mirror_set_format(struct site_link *here, const char *id, json_t *have, const json_t *want,
                      struct err *err)
{
    char path[128];
    const char *format = json_str(want, "disk_format");
    if (format == NULL || same_text(have, want, "disk_format")) {
        return 0;
    }
    json_auto_t *body = json_pack("{s:s}", "disk_format", format);
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/format", id);
    (void)json_set_str(have, "disk_format", format);
    return migration_code(site_call(here, "PUT", path, body, NULL, err));
}

static void note_strangers(const struct migration *m, const json_t *state, struct outcome *o)
{
    const char *project;
    json_t *answer;
    json_object_foreach(json_obj(state, STATE_MEMBERS), project, answer)
    {
        const char *name = json_str(m->unknown, project);
        if (name != NULL) {
            o->strangers = o->strangers != NULL ? o->strangers : json_object();
            (void)json_set_str(o->strangers, project, name);
        }
    }
}

static int copy_state(struct worker *w, const json_t *source, const json_t *local,
                      struct outcome *o, struct err *err)
{
    const char *id = json_str_or(local, "id", "");
    json_auto_t *have = NULL, *theirs = NULL;
    int rv;
    if ((rv = state_read(&w->target, local, &have, err)) != 0 ||
        (rv = state_read(&w->source, source, &theirs, err)) != 0 ||
        (rv = pairs_refresh(w, err)) != 0) {
        return rv;
    }
    note_strangers(w->m, theirs, o);
    json_auto_t *want = merge_state(theirs, w->projects);
    o->updated = o->updated || !json_equal(have, want);
    if ((rv = versions_hold(w, source, local, want, o, err)) != 0 || w->m->dry_run) {
        return rv;
    }
    if (!metadata_has_data(local)) {
        json_object_set(want, "status", json_object_get(have, "status"));
    } else if ((rv = mirror_set_format(&w->target, id, have, want, err)) != 0) {
        return rv;
    }
    return state_change(&w->target, id, have, want, err);
}

/* The lists have shown that all else is the same. */
static int copy_members(struct worker *w, const char *id, struct outcome *o, struct err *err)
{
    json_auto_t *shared = json_pack("{s:s,s:s}", "id", id, "visibility", "shared");
    return copy_state(w, shared, shared, o, err);
}

/* Each change gives a copy this cluster's present time. The way back takes an original that is
 * older than its promoted copy for one that was rolled back, and discards its changes. So a copy
 * that gets only a part of the changes must get the original's time too. The rest of its mark stays
 * as it is. */
void mirror_copy_time(struct worker *w, const json_t *original, const json_t *local,
                      const json_t *mark)
{
    if (w->m->dry_run || json_str(mark, "gone") != NULL ||
        !same_text(original, local, "created_at") || step_of(w, original, local) == STEP_CLASH) {
        return;
    }
    (void)mirror_mark(mirror_of(w), &w->target, json_str_or(local, "id", ""),
                      json_pack("{s:s?,s:s?,s:s?}", "generation", json_str(mark, "generation"),
                                "created_at", json_str(original, "created_at"), "updated_at",
                                json_str(original, "updated_at")),
                      NULL);
}

/* @result is that of the change, so that a silent cluster is not waited for twice. */
static void copy_time(struct worker *w, const struct sides *s, int result)
{
    if (result != TSR_ECONNECT && result != TSR_ETIMEOUT && result != TSR_EUNAVAILABLE) {
        mirror_copy_time(w, s->source, s->local, s->mark);
    }
}

static int mark_as_aligned(struct worker *w, const char *id, const struct sides *s, struct err *err)
{
    return mirror_mark(mirror_of(w), &w->target, id,
                       json_pack("{s:b,s:s?,s:s?}", "data", metadata_has_data(s->local),
                                 "created_at", json_str(s->source, "created_at"), "updated_at",
                                 json_str(s->source, "updated_at")),
                       err);
}

/* The mark comes after the state, because it lets users download the image. Only then can a new
 * version take over its name, which changes its time once more. */
static int align(struct worker *w, const char *id, const struct sides *s, struct outcome *o,
                 struct err *err)
{
    int rv = copy_state(w, s->source, s->local, o, err);
    if (rv != 0) {
        copy_time(w, s, rv);
    }
    if (rv != 0 || w->m->dry_run) {
        return rv;
    }
    rv = mark_as_aligned(w, id, s, err);
    if (rv != 0 || o->hold != HOLD_HIDDEN || !metadata_has_data(s->local)) {
        return rv;
    }
    rv = versions_switch(w, s->source, err);
    return rv == 0 ? mark_as_aligned(w, id, s, err) : rv;
}

static int fill(struct worker *w, const char *id, const struct sides *s, struct outcome *o,
                struct err *err)
{
    struct mirror *mi = mirror_of(w);
    int rv = align(w, id, s, o, err);
    return rv == 0 && mi->chunks != NULL ? mirror_fill(mi, &w->target, s->source, err) : rv;
}

/* The source serves the image no more, and neither does this cluster. Its data stays. */
static int withdraw(struct worker *w, const char *id, const struct sides *s, struct err *err)
{
    int rv = s->facts.served ? deactivate(w, id, err) : 0;
    if (rv != 0) {
        return rv;
    }
    return mirror_mark(mirror_of(w), &w->target, id,
                       json_pack("{s:s,s:s?}", "gone",
                                 s->facts.there == THERE_DELETED ? "deleted" : "pending",
                                 "generation", json_str(s->mark, "generation")),
                       err);
}

static int adopt(struct worker *w, const char *id, const struct sides *s, struct outcome *o,
                 struct err *err)
{
    int rv = s->facts.here != HERE_OTHER ? mirror_merge(w, s->source, s->local, o, err) : 0;
    if (rv != 0 || o->action != ACTION_ADOPT || w->m->dry_run) {
        return rv;
    }
    o->updated = true;
    return mirror_mark(mirror_of(w), &w->target, id,
                       json_pack("{s:b,s:b}", "adopt", true, "data", metadata_has_data(s->local)),
                       err);
}

/* A restored source undoes what people did after its backup, so the summary names each change. */
static void note_changes(const struct mirror *mi, const struct sides *s, struct outcome *o)
{
    o->restored = o->restored || mirror_source_restored(mi, s->mark);
    o->updated = o->updated || s->facts.step != STEP_SAME;
    o->reactivated = o->reactivated || (image_status_in(s->local, IMAGE_DEACTIVATED) &&
                                        image_status_in(s->source, IMAGE_ACTIVE));
}

/* Without a delay, the run that withdraws a copy also deletes it. */
static enum action foresee(struct facts f)
{
    enum action action = decide_action(&f);
    f.noted_ms = f.noted == f.there ? f.noted_ms : 0;
    f.noted = f.there;
    f.served = false;
    return decide_action(&f) == ACTION_DELETE ? ACTION_DELETE : action;
}

/* A promotion keeps images that their owners had deleted. The way back need not bring those. */
static int ask_if_unwanted(struct worker *w, const char *id, const struct sides *s,
                           struct outcome *o, struct err *err)
{
    json_auto_t *record = NULL;
    if (!o->rescued || s->local != NULL || s->facts.gone_here < THERE_PENDING ||
        image_status_in(s->source, IMAGE_ACTIVE)) {
        return 0;
    }
    int rv = mirror_read_their_base(w, id, &record, err);
    o->unwanted = json_bool(json_obj(record, "image"), MIRROR_GONE, false);
    return rv;
}

static int take_step(struct worker *w, const char *id, struct outcome *o, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    struct sides s __attribute__((cleanup(sides_free))) = {0};
    int rv = read_sides(w, id, o, &s, err);
    if (rv != 0 || (rv = ask_if_unwanted(w, id, &s, o, err)) != 0) {
        return rv;
    }
    o->action = decide_action(&s.facts);
    if (o->action == ACTION_AWAIT_PURGE || o->action == ACTION_AWAIT_DELAY) {
        return versions_hide_withdrawn(w, s.local, &o->hidden, err);
    }
    if (mi->m.dry_run && o->action != ACTION_ADOPT && o->action != ACTION_ALIGN) {
        o->action = foresee(s.facts);
        return 0;
    }
    switch (o->action) {
    case ACTION_CREATE:
        o->updated = true;
        return create(w, id, &s, err);
    case ACTION_ADOPT:
        return adopt(w, id, &s, o, err);
    case ACTION_FILL:
        rv = fill(w, id, &s, o, err);
        o->copied = rv == 0 && mi->chunks != NULL;
        return rv;
    case ACTION_WITHDRAW:
        return withdraw(w, id, &s, err);
    case ACTION_ALIGN:
        note_changes(mi, &s, o);
        return align(w, id, &s, o, err);
    case ACTION_DELETE:
        tsr_assert(s.facts.here == HERE_COPY && s.facts.there == THERE_DELETED &&
                   s.facts.same_history);
        return migration_delete(w, id, err);
    default:
        return 0;
    }
}

static int take_steps(struct worker *w, const struct item *i, struct outcome *o, struct err *err)
{
    for (unsigned n = 0; n < STEPS_MAX; n++) {
        int rv = take_step(w, i->id, o, err);
        bool postponed = o->action == ACTION_FILL && mirror_of(w)->chunks == NULL;
        if (rv != 0 || o->action >= ACTION_ALIGN || postponed || w->m->dry_run) {
            return rv;
        }
    }
    return err_set(err, TSR_ECONFLICT, "it keeps changing while it is mirrored");
}

/* A new image waits until data is copied, unless it cannot be created at all. */
static int begin_new(struct worker *w, const struct item *i, struct outcome *o, struct err *err)
{
    enum there gone;
    int rv = ask_for_own_deletion(w, i->id, &gone, err);
    return rv == 0 && gone != THERE_UNKNOWN ? take_steps(w, i, o, err) : rv;
}

static int begin(struct worker *w, const struct item *i, struct outcome *o, struct err *err)
{
    if (i->step == STEP_SAME) {
        return i->shared ? copy_members(w, i->id, o, err) : 0;
    }
    if (i->step == STEP_NEW && mirror_of(w)->chunks == NULL) {
        return begin_new(w, i, o, err);
    }
    return take_steps(w, i, o, err);
}

int mirror_follow(struct worker *w, struct item *i, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    struct outcome *o = &mi->outcomes[i - mi->m.items];
    int rv = begin(w, i, o, err);
    if (rv != 0) {
        migration_stop_without_sites(w);
    }
    if (rv != 0 && !atomic_load(&mi->m.stopped)) { /* another run may have made the same change */
        *err = (struct err){0};
        rv = take_steps(w, i, o, err);
    }
    return rv;
}

/* --- closing -------------------------------------------------------------------------------- */

/* Returns the state that the copy with the state @have will get. Until the projects are paired,
 * its owner and members cannot be compared. An image with other data may be somebody else's. */
static int read_wanted(struct worker *w, const struct sides *s, const json_t *have, json_t **out,
                       struct err *err)
{
    json_auto_t *theirs = NULL;
    bool paired = mirror_of(w)->paired;
    int rv = state_read(&w->source, s->source, &theirs, err);
    if (rv != 0 || (rv = pairs_refresh(w, err)) != 0) {
        return rv;
    }
    *out = merge_state(theirs, w->projects);
    if (!paired) {
        json_object_set(*out, STATE_MEMBERS, json_obj(have, STATE_MEMBERS));
    }
    if (!paired || s->facts.step == STEP_CLASH) {
        json_object_set(*out, "owner", json_object_get(have, "owner"));
    }
    if (!metadata_has_data(s->local)) {
        json_object_set(*out, "status", json_object_get(have, "status"));
    }
    return 0;
}

/* The former owner loses the copy even if the new one's quota has no room for it. */
static int close_state(struct worker *w, const char *id, const json_t *have, const json_t *closed,
                       const json_t *want, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    json_auto_t *given = merge_state(closed, NULL);
    int rv = mi->m.dry_run ? 0 : state_change(&w->target, id, have, closed, err);
    if (rv != 0) {
        return rv;
    }
    (void)atomic_fetch_add(&mi->deactivated, !step_same_text(have, closed, "status"));
    if (mi->closed != NULL) {
        json_set_bool(mi->closed, id, true);
    }
    json_object_set(given, "owner", json_object_get(want, "owner"));
    return mi->m.dry_run ? 0 : state_change(&w->target, id, closed, given, err);
}

int mirror_close(struct worker *w, const char *id, struct err *err)
{
    struct sides s __attribute__((cleanup(sides_free))) = {0};
    json_auto_t *have = NULL, *want = NULL;
    int rv = read_sides(w, id, &(struct outcome){0}, &s, err);
    if (rv != 0 || s.facts.here != HERE_COPY) {
        return rv;
    }
    if (s.source == NULL) {
        bool withdraws = decide_action(&s.facts) == ACTION_WITHDRAW && !w->m->dry_run;
        return withdraws ? withdraw(w, id, &s, err) : 0;
    }
    if ((rv = state_read(&w->target, s.local, &have, err)) != 0 ||
        (rv = read_wanted(w, &s, have, &want, err)) != 0) {
        return rv;
    }
    json_auto_t *closed = merge_closed(have, want);
    if (json_equal(have, closed)) {
        return 0;
    }
    rv = close_state(w, id, have, closed, want, err);
    copy_time(w, &s, rv);
    return rv;
}
