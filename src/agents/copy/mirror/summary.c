/* Sums up what a run has done, and which images it has left as they are. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/mirror/mirror.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

#define SETTLE " To keep or delete it yourself, run `tessera mirror promote ID`"

static const struct {
    const char *code, *why;
} remarks[ACTION_COUNT] = {
    [ACTION_AWAIT_DATA] = {"uploading", "the source is still receiving its data"},
    [ACTION_AWAIT_PURGE] = {"deletion_pending",
                            "it was deleted at the source, which can still undelete it"},
    [ACTION_AWAIT_DELAY] = {"deleted", "it was deleted at the source, and is kept for the delay"},
    [ACTION_LEAVE_PROMOTED] = {"promoted", "it was promoted, and follows the source no more"},
    [ACTION_LEAVE_MERGED] =
        {"merged",
         "it has changes here that the source lacks, so it does not follow. Each run with --adopt "
         "merges the source's changes into it, and adopts it once both are equal"},
    [ACTION_LEAVE_WHOLE] =
        {"half_copied",
         "the source has promoted its copy without the data, so the image here stays as it is"},
    [ACTION_LEAVE_OWN] =
        {"deleted_at_source",
         "the source has deleted an image with this id, but the one here stays, and may be the "
         "only one. To withdraw it from users, run `tessera image deactivate ID` here"},
    [ACTION_LEAVE_UNDELETABLE] = {"undeletable_here",
                                  "it was deleted here, so only the source serves it. To copy it, "
                                  "bring it back here with `tessera image undelete ID`"},
    [ACTION_LEAVE_DELETED] =
        {"deleted_here",
         "its id was deleted here for good, so only the source has it. If it is still needed, "
         "give it a new id there: `tessera image export ID DIRECTORY`, `tessera image import "
         "DIRECTORY --new-id`. Runs name it until the source deletes the old id, which is safe "
         "once a run has copied the new image"},
    [ACTION_KEEP_UNPROVEN] = {"no_record",
                              "the source shows neither the image nor a record of its deletion, so "
                              "it stays. Does a policy hide it?" SETTLE},
    [ACTION_KEEP_RESTORED] = {"source_restored",
                              "the source was restored or recovered, and has not shown the image "
                              "since, so it stays." SETTLE},
    [ACTION_KEEP_REPLACED] =
        {"source_replaced", "another cluster answers at the source's URL now, so it stays." SETTLE},
    [ACTION_KEEP_OWN] =
        {"id_taken", "this cluster has an image with this id that is no copy from "
                     "the source; --adopt lets the source take it over, except on the way back"},
    [ACTION_KEEP_CLASH] = {"other_data", "its data here does not have the checksums that the "
                                         "source shows, and is not replaced"},
};

static void add_remark(json_t *list, const struct item *i, const char *code, const char *why)
{
    json_t *text = json_string(why); /* NULL if it was cut within a character */
    (void)json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:o?}", "id", i->id, "name", i->name,
                                                "code", code, "why", text));
}

void mirror_note_name(struct mirror *mi, const char *id, const char *name, const char *code,
                      json_t *why)
{
    mi->name_notes = mi->name_notes != NULL ? mi->name_notes : json_array();
    (void)json_array_append_new(mi->name_notes, json_pack("{s:s,s:s,s:s,s:o?}", "id", id, "name",
                                                          name, "code", code, "why", why));
}

static void count(json_t *facts, const char *name, bool yes)
{
    (void)json_set_int(facts, name, json_int(facts, name, 0) + yes);
}

static bool is_deleted_here(const struct outcome *o)
{
    return o->action == ACTION_LEAVE_UNDELETABLE || o->action == ACTION_LEAVE_DELETED;
}

/* The way back is not complete without an image that only the source has saved. Other runs do not
 * fail for an id that was deleted here, because none of them could ever copy it. */
static bool is_problem(const struct mirror *mi, const struct outcome *o)
{
    return o->action >= ACTION_KEEP_UNPROVEN ||
           (is_deleted_here(o) && o->rescued && mi->adopt && !o->unwanted) ||
           (o->action == ACTION_AWAIT_DATA && mi->promote && o->scope != SCOPE_STAYS);
}

bool mirror_is_complete(const struct mirror *mi)
{
    for (size_t n = 0; n < mi->m.count; n++) {
        const struct item *i = &mi->m.items[n];
        const struct outcome *o = &mi->outcomes[n];
        bool stays_wrong = o->action == ACTION_ALIGN && (i->confined || o->hold == HOLD_STRANDED);
        if (i->why != NULL || is_problem(mi, o) || stays_wrong) {
            return false;
        }
    }
    return !atomic_load(&mi->m.stopped);
}

/* --- what the way back takes over ----------------------------------------------------------- */

json_t *mirror_scope(const struct mirror *mi, bool taken)
{
    bool first = mi->way_back == WAY_BACK_FIRST_SITE;
    json_t *list = json_array();
    for (size_t n = 0; n < mi->m.count; n++) {
        const struct item *i = &mi->m.items[n];
        enum scope scope = mi->outcomes[n].scope;
        if (taken && scope == SCOPE_PROMOTED) {
            add_remark(list, i, "promoted",
                       first ? "the source has promoted it" : "it was promoted here");
        } else if (taken && scope == SCOPE_MADE_AWAY) {
            add_remark(list, i, "made_meanwhile",
                       first ? "it was made there after the failover"
                             : "it was made here after the failover");
        } else if (!taken && scope == SCOPE_STAYS) {
            add_remark(list, i, "own_there", "it has nothing to do with the failover");
        }
    }
    return list;
}

/* --- the result ----------------------------------------------------------------------------- */

static void add_change(json_t *notes, const struct item *i, const struct outcome *o)
{
    if (o->lost) {
        add_remark(notes, i, "fetched_again", "its data was lost here, and was fetched again");
    }
    if (o->hold == HOLD_LISTED) {
        add_remark(notes, i, "still_listed",
                   "the source has replaced it, but it stays listed until its new version is here");
    }
    if (o->leaves_name) {
        add_remark(
            notes, i, "name_left",
            "the source has withdrawn or renamed it, and lists a version in its place that "
            "has none of this mirror's tags. The name finds nothing here until that has one");
    }
    if (o->reactivated) {
        add_remark(notes, i, "reactivated",
                   o->restored
                       ? "it is active again, because the source was restored or recovered. If it "
                         "was deactivated or deleted after the backup, repeat that there"
                       : "it is active again, as at the source");
    } else if (o->restored && o->updated && !o->copied) {
        add_remark(notes, i, "reverted",
                   "it now has the properties and members of the restored or recovered source, "
                   "which may be older");
    }
}

static void add_dropped(json_t *notes, const struct item *i, json_t *members)
{
    buf_auto_t text = {0};
    const char *project;
    json_t *answer;
    (void)buf_append_str(&text,
                         "the source no longer shares it, and so does not list its members. If "
                         "you share it later, add the members again. Its members here were:");
    json_object_foreach(members, project, answer)
    {
        (void)buf_append_str(&text, " ");
        (void)buf_append_str(&text, project);
    }
    char_auto_t *why = buf_detach(&text, NULL);
    add_remark(notes, i, "members_dropped", why);
}

static void add_adoption(json_t *notes, const struct item *i, const struct outcome *o)
{
    if (o->dropped != NULL) {
        add_dropped(notes, i, o->dropped);
    }
    if (o->widened) {
        add_remark(notes, i, "widened",
                   "the source's owner, visibility, members or status let projects read it that "
                   "could not before");
    } else if (o->conflict != MERGE_CLEAN) {
        add_remark(notes, i, "conflict", merge_conflict_text(o->conflict));
    }
}

/* What a real run would do, or NULL. */
static const char *planned(const struct outcome *o)
{
    static const char *const verbs[ACTION_COUNT] = {[ACTION_CREATE] = "copy",
                                                    [ACTION_FILL] = "copy",
                                                    [ACTION_ADOPT] = "adopt",
                                                    [ACTION_WITHDRAW] = "deactivate",
                                                    [ACTION_DELETE] = "delete"};
    if (o->lost) {
        return "copy";
    }
    if (o->hidden) {
        return "hide";
    }
    if (o->action == ACTION_LEAVE_MERGED && o->updated) {
        return "merge";
    }
    return o->action == ACTION_ALIGN && o->updated ? "update" : verbs[o->action];
}

static json_t *plan_of(const struct mirror *mi)
{
    json_t *plan = json_array();
    for (size_t n = 0; n < mi->m.count; n++) {
        const struct item *i = &mi->m.items[n];
        const char *action = planned(&mi->outcomes[n]);
        if (i->why == NULL && action != NULL) {
            json_array_append_new(
                plan, json_pack("{s:s,s:s,s:s}", "id", i->id, "name", i->name, "action", action));
        }
    }
    return plan;
}

static void add_item(const struct mirror *mi, size_t n, json_t *facts, json_t *result)
{
    const struct item *i = &mi->m.items[n];
    const struct outcome *o = &mi->outcomes[n];
    bool aligned = i->why == NULL && o->action == ACTION_ALIGN;
    const char *project = json_str_or(mi->m.unknown, i->owner, NULL);
    count(facts, "images", aligned);
    count(facts, "copied", aligned && o->copied);
    count(facts, "updated", aligned && o->updated && !o->copied);
    count(facts, "deleted", i->why == NULL && o->action == ACTION_DELETE);
    count(facts, "reactivated", aligned && o->reactivated);
    count(facts, "deleted_here", i->why == NULL && is_deleted_here(o));
    count(facts, "unfinished", o->action == ACTION_CREATE || o->action == ACTION_FILL);
    if (i->why != NULL) {
        add_remark(json_arr(result, "problems"), i, o->unserved ? "not_served" : "failed", i->why);
    } else if (remarks[o->action].code != NULL) {
        add_remark(json_arr(result, is_problem(mi, o) ? "problems" : "notes"), i,
                   remarks[o->action].code, remarks[o->action].why);
    } else if (aligned && o->untagged) {
        add_remark(json_arr(result, "notes"), i, "untagged",
                   "it has none of the tags any more; it stays, and still follows the source");
    }
    if (aligned && o->hold == HOLD_STRANDED) {
        add_remark(json_arr(result, "problems"), i, "successor_untagged",
                   "the source has replaced it with a version that has none of this mirror's tags, "
                   "so the name still finds the old one here. Tag the new version at the source");
    }
    if (aligned && i->confined) {
        add_remark(json_arr(result, "problems"), i, "public_scope", migration_confined_text);
    }
    if (i->why == NULL) {
        add_adoption(json_arr(result, "notes"), i, o);
    }
    if (aligned && !mi->m.dry_run) {
        add_change(json_arr(result, "notes"), i, o);
    }
    if (o->strangers != NULL) {
        (void)json_object_update(json_obj(result, "missing_projects"), o->strangers);
    }
    if (aligned && project != NULL) {
        (void)json_set_str(json_obj(result, "missing_projects"), i->owner, project);
    }
}

json_t *mirror_summary(const struct mirror *mi, json_t **facts_out)
{
    json_t *facts =
        json_pack("{s:i,s:i,s:i,s:i,s:i,s:i,s:i,s:I,s:I,s:I}", "images", 0, "copied", 0, "updated",
                  0, "deleted", 0, "reactivated", 0, "deleted_here", 0, "unfinished", 0,
                  "deactivated", (json_int_t)atomic_load(&mi->deactivated), "link_bytes",
                  (json_int_t)mi->link_bytes, "reused_bytes", (json_int_t)mi->reused_bytes);
    json_t *result =
        json_pack("{s:s,s:s,s:s,s:b,s:[],s:[],s:{}}", "from", mi->from, "cluster",
                  mi->source.cluster, "generation", mi->source.generation, "new_generation",
                  mi->new_generation, "notes", "problems", "missing_projects");
    for (size_t n = 0; n < mi->m.count; n++) {
        add_item(mi, n, facts, result);
    }
    /* A name that is still open stops each run but the one that ends the way back. */
    for (size_t n = 0; n < json_array_size(mi->name_notes); n++) {
        json_t *note = json_array_get(mi->name_notes, n);
        const char *code = json_str(note, "code");
        bool is_open = strcmp(code, "name_closed") == 0 || strcmp(code, "name_in_doubt") == 0;
        (void)json_array_append(json_arr(result, is_open && !mi->promote ? "problems" : "notes"),
                                note);
    }
    (void)json_object_update(result, facts);
    (void)json_object_set(result, "pair_notes", mi->m.pair_notes);
    (void)json_object_set_new(result, "taken_over", mirror_scope(mi, true));
    (void)json_object_set_new(result, "left_to_source", mirror_scope(mi, false));
    if (mi->promoted != NULL) {
        (void)json_object_set(result, "promoted", mi->promoted);
    }
    if (mi->m.dry_run) {
        (void)json_object_set_new(result, "plan", plan_of(mi));
    }
    (void)json_set_int(facts, "left_out", (int64_t)json_array_size(json_arr(result, "problems")));
    *facts_out = facts;
    return result;
}

/* --- for the status ------------------------------------------------------------------------- */

enum gap {
    GAP_FAILED,
    GAP_LOST,
    GAP_PROMOTED,
    GAP_MERGED,
    GAP_DELETED_HERE,
    GAP_ID_TAKEN,
    GAP_UPLOADING,
    GAP_DELETED,
    GAP_NONE
};

static enum gap gap_of(const struct item *i, const struct outcome *o)
{
    if (i->why != NULL || (o->lost && !o->copied)) {
        return o->lost || o->unserved ? GAP_LOST : GAP_FAILED;
    }
    switch (o->action) {
    case ACTION_CREATE:
    case ACTION_FILL:
        return GAP_FAILED;
    case ACTION_LEAVE_PROMOTED:
        return GAP_PROMOTED;
    case ACTION_LEAVE_MERGED:
        return GAP_MERGED;
    case ACTION_LEAVE_UNDELETABLE:
    case ACTION_LEAVE_DELETED:
        return GAP_DELETED_HERE;
    case ACTION_KEEP_OWN:
    case ACTION_KEEP_CLASH:
        return GAP_ID_TAKEN;
    case ACTION_AWAIT_DATA:
        return GAP_UPLOADING;
    case ACTION_AWAIT_PURGE:
    case ACTION_AWAIT_DELAY:
    case ACTION_DELETE:
        return GAP_DELETED;
    default:
        return GAP_NONE;
    }
}

void mirror_count_unprotected(const struct mirror *mi, struct run_report *report)
{
    enum { MANY = 10 };
    struct unprotected gaps[GAP_NONE + 1] = {
        [GAP_FAILED] = {.reason = "failed",
                        .why =
                            "they could not be copied or updated, and the run's output says why"},
        [GAP_LOST] = {.reason = "lost",
                      .why = "their data is lost here, and could not be fetched again"},
        [GAP_PROMOTED] =
            {.reason = "promoted",
             .why = "they were promoted here, and follow the source no "
                    "more. After a failover, go back as docs/mirror.md says. Otherwise --adopt "
                    "makes them copies again, but discards their changes here, even revocations: "
                    "try it with --dry-run"},
        [GAP_MERGED] = {.reason = "merged",
                        .why =
                            "they have changes here that the source lacks. If you are going back "
                            "to this site, continue as docs/mirror.md says. Otherwise repeat the "
                            "changes at the source or undo them here, and then pass --adopt"},
        [GAP_DELETED_HERE] =
            {.reason = "deleted_here",
             .why = "their ids were deleted here. The run's output says how to get a copy"},
        [GAP_ID_TAKEN] = {.reason = "id_taken", .why = "other images have their ids here"},
        [GAP_UPLOADING] = {.reason = "uploading",
                           .why = "the source is still receiving their data",
                           .expected = true},
        [GAP_DELETED] = {.reason = "deleted_at_source",
                         .why = "the source has deleted them, so their copies are deleted after "
                                "the delay. If that was a mistake, promote them before"},
    };
    int64_t current = 0;
    for (size_t n = 0; n < mi->m.count; n++) {
        gaps[gap_of(&mi->m.items[n], &mi->outcomes[n])].images++;
        current += mi->outcomes[n].action == ACTION_ALIGN;
    }
    /* Deletions are routine, unless they take everything, or many and most of the images. */
    int64_t deleted = gaps[GAP_DELETED].images;
    gaps[GAP_DELETED].expected = current > 0 && (deleted < MANY || deleted <= current);
    for (enum gap gap = 0; gap < GAP_NONE; gap++) {
        run_report_count(report, gaps[gap]);
    }
}
