/* After a failover both sites may have changed an image. A copy obeys its source, so an image
 * becomes one only if that loses no change of this site. Otherwise it gets the source's changes,
 * and stays this cluster's own (ADR 0020). */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/assert.h"

static const json_t *if_with(const json_t *record, const struct history *other)
{
    return strcmp(json_str_or(record, "source", ""), other->cluster) == 0 ? record : NULL;
}

static json_t *with_their_ids(const struct migration *m, const json_t *state)
{
    json_auto_t *inverse = json_object();
    const char *theirs;
    json_t *ours;
    json_object_foreach(m->projects, theirs, ours)
    {
        json_set_str(inverse, json_string_value(ours), theirs);
    }
    return state_translate_base(state, inverse);
}

static bool is_later(const json_t *record, const json_t *other)
{
    return record != NULL && json_int(record, "at", 0) >= json_int(other, "at", 0);
}

/* Each site has a record of its last promotion or merge, and the later one is the base. Returns
 * false if this is no way back. *base_out stays NULL if the promotion has left no record. */
static bool choose_base(const struct mirror *mi, const json_t *ours, const json_t *theirs,
                        bool rescued, json_t **base_out)
{
    if (is_later(theirs, ours)) {
        json_t *image = json_obj(theirs, "image");
        *base_out = json_bool(theirs, "promoted", false) ? json_incref(image)
                                                         : with_their_ids(&mi->m, image);
        return true;
    }
    if (json_bool(ours, "promoted", false)) {
        return false; /* the operator takes this site's promotion back */
    }
    *base_out = json_incref(json_obj(ours, "image"));
    return theirs != NULL || rescued;
}

int mirror_find_taken_back(struct worker *w, json_t *images, struct err *err)
{
    const struct mirror *mi = mirror_of(w);
    for (size_t n = 0; n < mi->m.count; n++) {
        const struct outcome *o = &mi->outcomes[n];
        const struct item *i = &mi->m.items[n];
        json_auto_t *ours = NULL, *theirs = NULL, *base = NULL;
        bool wanted = o->created_us > 0 && !o->untagged && i->step != STEP_SAME;
        if (o->here != HERE_PROMOTED || !o->adoptable || !wanted) {
            continue;
        }
        int rv = state_read_base(&w->target, i->id, &ours, err);
        if (rv != 0 || (rv = mirror_read_their_base(w, i->id, &theirs, err)) != 0) {
            return rv;
        }
        if (!choose_base(mi, if_with(ours, &mi->source), if_with(theirs, &mi->own), o->rescued,
                         &base)) {
            json_array_append_new(images, json_pack("{s:s,s:s?}", "id", i->id, "name", i->name));
        }
    }
    return 0;
}

int mirror_was_merged(struct worker *w, const char *id, bool *out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = state_read_base(&w->target, id, &record, err);
    *out = if_with(record, &mirror_of(w)->source) != NULL && !json_bool(record, "promoted", false);
    return rv;
}

static int apply(struct worker *w, const json_t *source, const json_t *local,
                 struct state_merge *merge, struct outcome *o, struct err *err)
{
    struct mirror *mi = mirror_of(w);
    const char *id = json_str_or(source, "id", "");
    site_link_auto_t link = site_link_new(&mi->own_images);
    struct worker own = {.m = w->m, .target = link};
    int rv =
        metadata_has_data(local) ? mirror_set_format(&link, id, merge->have, merge->want, err) : 0;
    if (rv != 0 || (rv = state_merge_apply(&own, id, merge, NULL, err)) != 0) {
        return rv;
    }
    if (metadata_has_data(local) || !metadata_has_data(source)) {
        return 0;
    }
    o->action = ACTION_FILL;
    return mi->chunks != NULL ? mirror_fill(mi, &link, source, err) : 0;
}

/* The source may have removed any of the members that it hides, so none of them can stay. */
static void note_dropped(const struct state_merge *merge, struct outcome *o)
{
    json_t *members = json_obj(merge->have, STATE_MEMBERS);
    if (o->dropped == NULL && json_object_size(members) > 0 && !merge_is_shared(merge->want)) {
        o->dropped = json_incref(members);
    }
}

/* A site that comes back from a snapshot of its virtual machines does not know that it has lost
 * changes. The other site's @base says when the mirror last read it, by this site's clock. */
static int find_own_rewind(struct worker *w, const json_t *base, const json_t *local,
                           struct rewind *out, struct err *err)
{
    json_auto_t *have = NULL, *before = base != NULL ? merge_state(base, w->projects) : NULL;
    *out = state_rewind(base, mirror_of(w)->own_history, local);
    out->ours = true;
    int rv = state_read(&w->target, local, &have, err);
    if (rv != 0 || base == NULL) {
        return rv;
    }
    return state_find_returned_member(&w->target, json_str_or(local, "id", ""), before, have,
                                      json_int(base, "os_glance_seen_at", 0), &out->restored, err);
}

int mirror_merge(struct worker *w, const json_t *source, const json_t *local, struct outcome *o,
                 struct err *err)
{
    const struct mirror *mi = mirror_of(w);
    const char *id = json_str_or(source, "id", "");
    json_auto_t *ours = NULL, *record = NULL, *base = NULL;
    state_merge_auto_t merge = {0};
    int rv;
    tsr_assert(o->action == ACTION_ADOPT);
    if ((rv = state_read_base(&w->target, id, &ours, err)) != 0 ||
        (rv = mirror_read_their_base(w, id, &record, err)) != 0) {
        return rv;
    }
    const json_t *theirs = if_with(record, &mi->own);
    bool way_back = choose_base(mi, if_with(ours, &mi->source), theirs, o->rescued, &base);
    bool from_here = is_later(theirs, if_with(ours, &mi->source));
    struct rewind rewind = state_rewind(base, mi->m.history, source);
    if (from_here && (rv = find_own_rewind(w, base, local, &rewind, err)) != 0) {
        return rv;
    }
    rv = state_merge_plan(w, source, local, base, rewind, &merge, err);
    if (rv != 0) {
        return rv;
    }
    if (!way_back) {
        o->widened = metadata_has_data(local) && merge_widens(merge.have, merge.theirs);
        return 0;
    }
    if (merge.conflict != MERGE_CLEAN) {
        o->conflict = merge.conflict;
    }
    note_dropped(&merge, o);
    if (json_equal(merge.want, merge.theirs)) {
        return 0;
    }
    o->action = ACTION_LEAVE_MERGED;
    o->updated = true;
    if (mi->m.dry_run && merge.conflict == MERGE_OWNER) {
        return err_set(err, TSR_ECONFLICT, "%s", merge_conflict_text(MERGE_OWNER));
    }
    return mi->m.dry_run ? 0 : apply(w, source, local, &merge, o, err);
}
