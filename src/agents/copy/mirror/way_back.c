/* Decides which images a run with --adopt concerns after a failover.
 *
 * The way back has two parts. The first site copies from the second and promotes the copies, and
 * then the second site's images become copies again. So whatever the first part brings is no longer
 * the second site's own, and is deleted there when the first site deletes it. That is right only
 * for the images that the second site has promoted, and for those that users made there while the
 * first site was away. All others stay its own, even if the first site mirrors them.
 *
 * Both parts are the same command, and in both the source has promoted copies of this cluster's
 * images. Each cluster remembers when it last promoted, and whether that ended a way back. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"

enum { SECOND_US = 1000 * 1000 };

int mirror_read_their_base(struct worker *w, const char *id, json_t **out, struct err *err)
{
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/mirror?marker=~&merge_base=%.64s", id);
    int status = site_call(&w->source, "GET", path, NULL, &answer, err);
    *out = json_incref(json_obj(answer, "merge_base"));
    return migration_code(status);
}

static bool is_own(const struct outcome *o)
{
    return o->here == HERE_OWN || o->here == HERE_PROMOTED;
}

/* Images show their times in whole seconds, so a promotion waits for the next one to begin. */
static bool is_made_after(const struct outcome *o, int64_t promoted_us)
{
    return promoted_us > 0 && o->created_us / SECOND_US > promoted_us / SECOND_US;
}

/* Returns when a cluster began to serve in the place of its source, or 0. */
static int64_t failover_of(const json_t *remembered)
{
    return json_bool(remembered, "handed_back", false) ? 0 : json_int(remembered, "promoted_at", 0);
}

/* --- which part is it? ---------------------------------------------------------------------- */

/* A first site that was rebuilt is a new cluster, whose images the source has never had. A site
 * that was filled from a backup or by a migration differs from it by having the source's images. */
static bool is_rebuilt(const struct mirror *mi, json_t *failed_over)
{
    bool open = false;
    const char *cluster;
    json_t *unused;
    json_object_foreach(failed_over, cluster, unused)
    {
        open = open || !json_bool(mirror_remembered(mi->m.history, cluster), "handed_back", false);
    }
    for (size_t n = 0; n < mi->m.count; n++) {
        if (mi->outcomes[n].created_us > 0 && is_own(&mi->outcomes[n])) {
            return false;
        }
    }
    return open;
}

static bool has_rescued(const struct mirror *mi)
{
    for (size_t n = 0; n < mi->m.count; n++) {
        if (mi->outcomes[n].rescued) {
            return true;
        }
    }
    return false;
}

/* A promoted image keeps its mark for good, so a way back lasts only while it has work left. */
static enum way_back find_part(const struct mirror *mi, json_t *failed_over)
{
    const json_t *ours = mirror_remembered(mi->own_history, mi->source.cluster);
    const json_t *theirs = mirror_remembered(mi->m.history, mi->own.cluster);
    bool rebuilt = is_rebuilt(mi, failed_over), to_adopt = false, to_copy = false;
    for (size_t n = 0; n < mi->m.count; n++) {
        const struct outcome *o = &mi->outcomes[n];
        bool ours_before = o->rescued || (rebuilt && o->promoted_there);
        to_adopt = to_adopt || (ours_before && is_own(o));
        to_copy = to_copy || (ours_before && o->here == HERE_NOTHING);
    }
    /* A promotion by a version before 0.6.0 has not recorded its reason. */
    bool taken_back =
        json_int(theirs, "promoted_at", 0) > 0 ? failover_of(theirs) == 0 : failover_of(ours) > 0;
    if (taken_back) {
        return to_adopt ? WAY_BACK_SECOND_SITE : WAY_BACK_NONE;
    }
    bool begun = json_bool(ours, "returning", false);
    /* Clean-ups may have deleted every image that the source has promoted. */
    bool all_deleted = json_bool(theirs, "failed_over", false) && !has_rescued(mi);
    return to_adopt || to_copy || begun || all_deleted ? WAY_BACK_FIRST_SITE : WAY_BACK_NONE;
}

/* --- the first site ------------------------------------------------------------------------- */

/* Before version 0.6.0 only the merge bases have the time. The latest takes the fewest images. */
static int find_last_promotion(const struct mirror *mi, struct worker *w, int64_t *out,
                               struct err *err)
{
    for (size_t n = 0; n < mi->m.count; n++) {
        json_auto_t *record = NULL;
        if (!mi->outcomes[n].promoted_there) {
            continue;
        }
        int rv = mirror_read_their_base(w, mi->m.items[n].id, &record, err);
        if (rv != 0) {
            return rv;
        }
        if (json_bool(record, "promoted", false) && json_int(record, "at", 0) > *out) {
            *out = json_int(record, "at", 0);
        }
    }
    return 0;
}

/* @replaced is NULL, or has the clusters of which this one may be the successor. */
static int find_failover(const struct mirror *mi, struct worker *w, json_t *replaced, int64_t *out,
                         struct err *err)
{
    const char *cluster;
    json_t *unused;
    *out = failover_of(mirror_remembered(mi->m.history, mi->own.cluster));
    json_object_foreach(replaced, cluster, unused)
    {
        int64_t at = failover_of(mirror_remembered(mi->m.history, cluster));
        *out = at > *out ? at : *out;
    }
    return *out > 0 ? 0 : find_last_promotion(mi, w, out, err);
}

/* The promotion that ends the way back does not ask the source, so the copy must say this itself.
 */
static int note_that_it_stays(const struct mirror *mi, struct worker *w, const char *id,
                              struct err *err)
{
    json_auto_t *old = NULL;
    int rv = state_read_base(&w->target, id, &old, err);
    if (rv != 0 || json_bool(json_obj(old, "image"), MIRROR_STAYS, false)) {
        return rv;
    }
    json_auto_t *record =
        json_pack("{s:s,s:{s:b}}", "source", mi->source.cluster, "image", MIRROR_STAYS, true);
    return state_store_base(&w->target, id, record, err);
}

static int plan_first_site(struct mirror *mi, struct worker *w, json_t *failed_over,
                           struct err *err)
{
    bool rebuilt = !has_rescued(mi) && is_rebuilt(mi, failed_over);
    int64_t failover_us = 0;
    int rv = find_failover(mi, w, rebuilt ? failed_over : NULL, &failover_us, err);
    for (size_t n = 0; n < mi->m.count && rv == 0; n++) {
        struct outcome *o = &mi->outcomes[n];
        if (o->created_us == 0 || (o->untagged && o->here != HERE_COPY)) {
            continue;
        }
        o->adoptable = o->rescued || (rebuilt && o->promoted_there);
        if (o->adoptable) {
            o->scope = SCOPE_PROMOTED;
        } else if (!o->copy_there && !o->promoted_there && is_made_after(o, failover_us)) {
            o->scope = SCOPE_MADE_AWAY;
            o->adoptable = o->here == HERE_PROMOTED;
        } else if (o->here == HERE_COPY) {
            o->scope = SCOPE_STAYS;
            rv = mi->m.dry_run ? 0 : note_that_it_stays(mi, w, mi->m.items[n].id, err);
        } else {
            o->scope = SCOPE_STAYS;
            mirror_skip(mi, n);
        }
    }
    return rv;
}

/* --- the second site ------------------------------------------------------------------------ */

/* The first site may have promoted more than the way back has brought it. That does not give it an
 * image which this site had before the failover. */
static void plan_second_site(struct mirror *mi)
{
    int64_t failover_us = failover_of(mirror_remembered(mi->own_history, mi->source.cluster));
    for (size_t n = 0; n < mi->m.count; n++) {
        struct outcome *o = &mi->outcomes[n];
        if (o->created_us == 0 || o->untagged || !is_own(o)) {
            continue;
        }
        if (o->here == HERE_PROMOTED) {
            o->scope = SCOPE_PROMOTED;
        } else if (o->rescued && (failover_us == 0 || is_made_after(o, failover_us))) {
            o->scope = SCOPE_MADE_AWAY;
        } else {
            o->adoptable = false;
        }
    }
}

/* The timer's runs have selected by tags, which nobody should have to remember on a bad day. If
 * this site has no record of them, it leaves new images to the timer. */
static void keep_selection(struct mirror *mi)
{
    const json_t *tags = json_arr(mirror_remembered(mi->own_history, mi->source.cluster), "tags");
    bool unknown = tags == NULL && mi->way_back == WAY_BACK_SECOND_SITE;
    for (size_t n = 0; n < mi->m.count && json_array_size(mi->tags) == 0; n++) {
        const struct outcome *o = &mi->outcomes[n];
        bool is_new = o->here == HERE_NOTHING || (is_own(o) && !o->adoptable);
        if (is_new && (unknown || o->unselected_before)) {
            mirror_skip(mi, n);
        }
    }
}

int mirror_plan_way_back(struct mirror *mi, struct worker *w, json_t *failed_over, struct err *err)
{
    mi->way_back = find_part(mi, failed_over);
    if (mi->way_back == WAY_BACK_FIRST_SITE) {
        return plan_first_site(mi, w, failed_over, err);
    }
    if (mi->way_back == WAY_BACK_SECOND_SITE) {
        plan_second_site(mi);
    }
    if (!mi->scheduled) {
        keep_selection(mi);
    }
    return 0;
}
