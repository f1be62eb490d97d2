/* Looks at one image in both clusters, takes the step that decide.c names, and looks again. Nothing
 * is remembered between the steps, so a run may end at any point, and two runs may overlap. */
#include <stdio.h>
#include <string.h>

#include "cli/mirror/mirror.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/image_status.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { STEPS_MAX = 6 };

struct look {
    json_t *local, *mark, *source; /* each may be NULL */
    struct facts facts;
};

static void look_free(struct look *l)
{
    json_decref(l->local);
    json_decref(l->mark);
    json_decref(l->source);
}

static struct mirror *mirror_of(const struct worker *w)
{
    return container_of(w->m, struct mirror, m);
}

static bool same_text(const json_t *a, const json_t *b, const char *key)
{
    return json_str(a, key) != NULL && json_equal(json_object_get(a, key), json_object_get(b, key));
}

/* --- looking -------------------------------------------------------------------------------- */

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
    int rv = read_deletion(&w->tessera, id, &answer, err);
    *out = rv == 0 ? there_of(answer) : THERE_UNKNOWN;
    return rv;
}

/* The answer names its own history, because the source may have changed since the run began. */
static int ask_for_deletion(struct worker *w, const char *id, struct look *l, struct err *err)
{
    json_auto_t *answer = NULL;
    int rv = read_deletion(&w->glance, id, &answer, err);
    if (rv != 0) {
        return rv;
    }
    l->facts.there = there_of(answer);
    l->facts.same_history =
        same_text(answer, l->mark, "cluster") && same_text(answer, l->mark, "generation");
    return 0;
}

static enum step step_of(const struct mirror *mi, const json_t *source, const json_t *local)
{
    enum step step = step_decide(source, local, mi->m.projects);
    if (!metadata_has_data(source) || !metadata_has_data(local)) {
        return step;
    }
    bool other_md5 = json_str(source, "checksum") != NULL && json_str(local, "checksum") != NULL &&
                     !same_text(source, local, "checksum");
    return step == STEP_DATA || other_md5 ? STEP_CLASH : step;
}

/* This cluster is read first. So what the source says is never older than what another run has
 * copied from it, and this run does not undo that. */
static int look_at(struct worker *w, const char *id, struct look *l, struct err *err)
{
    const struct mirror *mi = mirror_of(w);
    int rv;
    if ((rv = migration_read(&w->tessera, id, &l->local, err)) != 0 ||
        (rv = mirror_read_mark(&w->tessera, id, &l->mark, err)) != 0 ||
        (rv = migration_read(&w->glance, id, &l->source, err)) != 0) {
        return rv;
    }
    l->facts = (struct facts){.here = l->local != NULL ? mirror_here(mi, l->mark) : HERE_NOTHING,
                              .adopt = mi->adopt,
                              .same_url = strcmp(json_str_or(l->mark, "from", ""), mi->from) == 0,
                              .served = image_status_in(l->local, IMAGE_ACTIVE),
                              .noted = there_of(l->mark),
                              .noted_ms = json_int(l->mark, "gone_ms", 0),
                              .delay_ms = mi->delay_ms};
    if (l->source == NULL) {
        return l->facts.here == HERE_COPY || mi->adopt ? ask_for_deletion(w, id, l, err) : 0;
    }
    l->facts.there = THERE_PRESENT;
    l->facts.selected = mirror_selects(mi, l->source);
    l->facts.step = step_of(mi, l->source, l->local);
    return l->local == NULL ? ask_for_own_deletion(w, id, &l->facts.gone_here, err) : 0;
}

/* --- the steps ------------------------------------------------------------------------------ */

static int deactivate(struct worker *w, const char *id, struct err *err)
{
    int rv = migration_set_active(w, id, false, err);
    (void)atomic_fetch_add(&mirror_of(w)->deactivated, rv == 0);
    return rv;
}

/* After a conflict, mirror_follow looks again. */
static int create(struct worker *w, const char *id, const struct look *l, struct err *err)
{
    json_auto_t *local = NULL;
    int rv = mirror_mark(
        mirror_of(w), &w->tessera, id,
        json_pack("{s:b,s:s?}", "create", true, "name", json_str(l->source, "name")), err);
    bool overtaken = rv == TSR_ECONFLICT && migration_read(&w->tessera, id, &local, NULL) == 0 &&
                     local != NULL; /* by another run */
    return overtaken ? 0 : rv;
}

/* A patch cannot change the format of an image with data. */
static int copy_format(struct worker *w, const char *id, struct look *l, struct err *err)
{
    char path[128];
    const char *format = json_str(l->source, "disk_format");
    if (!metadata_has_data(l->local) || format == NULL ||
        same_text(l->source, l->local, "disk_format")) {
        return 0;
    }
    json_auto_t *body = json_pack("{s:s}", "disk_format", format);
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/format", id);
    (void)json_set_str(l->local, "disk_format", format);
    return migration_code(site_call(&w->tessera, "PUT", path, body, NULL, err));
}

/* The mark comes last, because it lets users download the image. */
static int align(struct worker *w, const char *id, struct look *l, struct err *err)
{
    int rv;
    if ((rv = copy_format(w, id, l, err)) != 0 ||
        (rv = migration_align(w, l->source, l->local, err)) != 0) {
        return rv;
    }
    return mirror_mark(mirror_of(w), &w->tessera, id,
                       json_pack("{s:b,s:s?,s:s?}", "data", metadata_has_data(l->local),
                                 "created_at", json_str(l->source, "created_at"), "updated_at",
                                 json_str(l->source, "updated_at")),
                       err);
}

static int fill(struct worker *w, const char *id, struct look *l, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    int rv = align(w, id, l, err);
    return rv == 0 && mi->stock != NULL ? mirror_fill(mi, &w->tessera, l->source, err) : rv;
}

/* The source serves the image no more, and neither does this cluster. Its data stays. */
static int withdraw(struct worker *w, const char *id, const struct look *l, struct err *err)
{
    int rv = l->facts.served ? deactivate(w, id, err) : 0;
    if (rv != 0) {
        return rv;
    }
    return mirror_mark(mirror_of(w), &w->tessera, id,
                       json_pack("{s:s,s:s?}", "gone",
                                 l->facts.there == THERE_DELETED ? "deleted" : "pending",
                                 "generation", json_str(l->mark, "generation")),
                       err);
}

static bool is_shared(const json_t *image)
{
    return strcmp(json_str_or(image, "visibility", ""), "shared") == 0;
}

/* A restored source undoes what people did after its backup, so the summary names each change. */
static void note_changes(struct worker *w, const char *id, const struct look *l, struct outcome *o)
{
    struct err ignored = {0}; /* align meets the same failure */
    if (strcmp(json_str_or(l->mark, "generation", ""), mirror_of(w)->source.generation) != 0) {
        o->restored = true;
        o->updated = o->updated || (is_shared(l->source) && is_shared(l->local) &&
                                    migration_members(w, id, true, &ignored) == TSR_ECONFLICT);
    }
    o->updated = o->updated || l->facts.step != STEP_SAME;
    o->reactivated = o->reactivated || (image_status_in(l->local, IMAGE_DEACTIVATED) &&
                                        image_status_in(l->source, IMAGE_ACTIVE));
}

static int take_step(struct worker *w, const char *id, struct outcome *o, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    struct look l __attribute__((cleanup(look_free))) = {0};
    int rv = look_at(w, id, &l, err);
    if (rv != 0) {
        return rv;
    }
    o->action = decide_action(&l.facts);
    switch (o->action) {
    case ACTION_CREATE:
        o->updated = true;
        return create(w, id, &l, err);
    case ACTION_ADOPT:
        o->updated = true;
        return mirror_mark(
            mi, &w->tessera, id,
            json_pack("{s:b,s:b}", "adopt", true, "data", metadata_has_data(l.local)), err);
    case ACTION_FILL:
        rv = fill(w, id, &l, err);
        o->copied = rv == 0 && mi->stock != NULL;
        return rv;
    case ACTION_WITHDRAW:
        return withdraw(w, id, &l, err);
    case ACTION_ALIGN:
        note_changes(w, id, &l, o);
        return align(w, id, &l, err);
    case ACTION_DELETE:
        return migration_delete(w, id, err);
    default:
        return 0;
    }
}

static int take_steps(struct worker *w, const struct item *i, struct outcome *o, struct err *err)
{
    for (unsigned n = 0; n < STEPS_MAX; n++) {
        int rv = take_step(w, i->id, o, err);
        bool postponed = o->action == ACTION_FILL && mirror_of(w)->stock == NULL;
        if (rv != 0 || o->action >= ACTION_ALIGN || postponed) {
            return rv;
        }
    }
    return err_set(err, TSR_ECONFLICT, "it keeps changing while it is mirrored");
}

/* A new image waits for the stock, unless it cannot be created at all. */
static int begin_new(struct worker *w, const struct item *i, struct outcome *o, struct err *err)
{
    enum there gone;
    int rv = ask_for_own_deletion(w, i->id, &gone, err);
    return rv == 0 && gone != THERE_UNKNOWN ? take_steps(w, i, o, err) : rv;
}

int mirror_follow(struct worker *w, struct item *i, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    struct outcome *o = &mi->outcomes[i - mi->m.items];
    w->strangers = &o->strangers;
    if (i->step == STEP_SAME && !i->shared) {
        return 0;
    }
    int rv = i->step == STEP_SAME                       ? migration_members(w, i->id, false, err)
             : i->step == STEP_NEW && mi->stock == NULL ? begin_new(w, i, o, err)
                                                        : take_steps(w, i, o, err);
    if (rv != 0) {
        migration_stop_without_sites(w);
    }
    if (rv != 0 && !atomic_load(&mi->m.stopped)) { /* another run may have made the same change */
        *err = (struct err){0};
        rv = take_steps(w, i, o, err);
    }
    return rv;
}

/* --- deactivations -------------------------------------------------------------------------- */

struct sweep {
    struct worker *w;
    struct err failure;
};

static int follow_deactivation(void *arg, const json_t *image)
{
    struct sweep *s = arg;
    const char *id = json_str_or(image, "id", "");
    json_auto_t *mark = NULL;
    if (image_status_in(image, IMAGE_DEACTIVATED) && uuid_valid(id) &&
        mirror_read_mark(&s->w->tessera, id, &mark, &s->failure) == 0 &&
        mirror_here(mirror_of(s->w), mark) == HERE_COPY && image_status_in(mark, IMAGE_ACTIVE)) {
        (void)deactivate(s->w, id, &s->failure);
    }
    return 0; /* one failure must not keep the others active */
}

int mirror_deactivations(struct worker *w, struct err *err)
{
    struct sweep s = {.w = w};
    int rv = site_each_image_with(&w->glance, "&status=deactivated", follow_deactivation, &s, err);
    if (rv == 0 && s.failure.code != 0) {
        *err = s.failure;
        return err->code;
    }
    return rv;
}
