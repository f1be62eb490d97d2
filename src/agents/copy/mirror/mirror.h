/* One run of a mirror (docs/mirror.md). It is a migration whose source is another Tessera cluster,
 * and whose target is this one. */
#ifndef AGENTS_COPY_MIRROR_MIRROR_H
#define AGENTS_COPY_MIRROR_MIRROR_H

#include "agents/batch/turn.h"
#include "agents/copy/migrate/migration.h"
#include "agents/copy/mirror/decide.h"
#include "tessera/base/assert.h"
#include "tessera/client/observer.h"
#include "tessera/client/run_report.h"

enum { MIRROR_TAGS = 32, MIRROR_ID = 65 };

/* A cluster in one of its generations. */
struct history {
    char cluster[MIRROR_ID], generation[MIRROR_ID];
    bool drill; /* it only tries a backup */
};

/* Which part of the way back a run with --adopt is (way_back.c). */
enum way_back {
    WAY_BACK_NONE,
    WAY_BACK_FIRST_SITE,  /* this cluster takes back what the source has served in its place */
    WAY_BACK_SECOND_SITE, /* this cluster follows again, after the source has taken that back */
};

/* What the way back has to do with an image of the source. */
enum scope {
    SCOPE_NONE,      /* no way back, or nothing that another run would not do */
    SCOPE_PROMOTED,  /* it is taken over, because it was promoted */
    SCOPE_MADE_AWAY, /* it is taken over, because it was made while this site was away */
    SCOPE_STAYS,     /* it stays the source's own */
};

/* How a copy differs from its original until a new version takes over their name (versions.h). */
enum hold {
    HOLD_NONE,
    HOLD_HIDDEN,   /* it is the new version */
    HOLD_LISTED,   /* it is the old one */
    HOLD_STRANDED, /* it is the old one, and the new one has none of the mirror's tags */
};

/* What became of the item with the same number. */
struct outcome {
    enum action action;     /* the last one */
    bool untagged;          /* it is followed, although it has none of the tags any more */
    bool rescued;           /* the source has promoted its copy of this cluster's image */
    bool promoted_there;    /* the same, or its copy of any other cluster's image */
    bool copy_there;        /* the source mirrors it from a third cluster */
    bool unselected_before; /* it has none of the tags that this site remembers */
    enum here here;         /* as the lists have shown it */
    int64_t created_us;     /* at the source; 0: it does not list the image */
    enum scope scope;
    bool adoptable; /* the source may take over the image that has its id here */
    bool unwanted;  /* its owner had deleted it before the failover, and nobody has revived it */
    bool restored;  /* this run is the first to see it in the source's new generation */
    bool copied, updated, reactivated;
    bool lost;     /* this cluster has lost its data */
    bool unserved; /* that, or an outage, keeps the way back from ending */
    enum hold hold;
    bool leaves_name; /* it gives up its name, although its successor has none of the tags */
    bool hidden;      /* its original is gone, and this run has hidden it for another version */
    bool widened;     /* its adoption lets more projects read it */
    enum merge_conflict conflict;
    json_t *dropped;   /* the members that it loses because the source hides its own, or NULL */
    json_t *strangers; /* its members without a partner: {id: name}, or NULL */
};

struct mirror {
    struct migration m;
    json_t *tags;   /* of --tag, or those that a run by hand has recalled */
    bool scheduled; /* it has --every, as the timer's run does */
    bool adopt, promote, yes;
    bool delay_given;
    int64_t delay_ms, rate;
    const char *spool;
    unsigned images_at_once; /* if they are small */

    struct history source, own;
    json_t *own_history;    /* as `history` in struct migration */
    struct site own_images; /* this cluster without `header`; only with `adopt` */
    char from[ORIGIN_TEXT]; /* the source's URL */
    char header[MIRROR_ID + 32];
    struct outcome *outcomes;
    enum way_back way_back;
    bool paired;           /* the projects are, so owners and members can be compared */
    json_t *closed;        /* {id: true}: the first closing pass has changed these; NULL after it */
    bool ended;            /* after --promote no copy follows the source any more */
    json_t *promoted;      /* the ids that --promote has promoted, or NULL */
    json_t *name_notes;    /* the notes of rivals.c and audience.c, or NULL */
    json_t *reopened;      /* [{id, allowed}]: the versions that audience.c closes, or NULL */
    bool promoted_in_part; /* it has failed before the way back had ended */
    bool no_source;        /* --from names no cloud, or this cluster */
    bool declined;         /* the operator has not confirmed the run */
    bool new_generation;   /* the source has had copies in another one */
    struct chunks *chunks; /* NULL: no data is copied yet */
    bool data_copied;      /* the run has copied all that it could, and has one thread again */
    int64_t followed;      /* promoted images whose copies at the source follow this cluster */
    atomic_llong deactivated;
    int64_t link_bytes, reused_bytes;
    atomic_llong bytes_of_image; /* how far the copy of a large image is */
    struct turns names;          /* for the switches of versions */
};

static inline struct mirror *mirror_of(const struct worker *w)
{
    return container_of(w->m, struct mirror, m);
}

/* departed.c: adds a note for each project that was deleted at the source while its partner can
 * read a copy, and stores that in the pair. */
void mirror_tell_departed(struct mirror *mi);

/* marks.c: calls @fn for each image that the site mirrors or has promoted. */
int mirror_each_mark(struct site_link *link, void (*fn)(void *arg, const json_t *mark), void *arg,
                     struct err *err);
/* Asks a site who it is. @history_out is as in struct migration, and may be NULL. */
int mirror_history(struct site_link *link, struct history *out, json_t **history_out,
                   struct err *err);
/* *out is NULL if this cluster has no mark of the image. */
int mirror_read_mark(struct site_link *here, const char *id, json_t **out, struct err *err);
/* Marks an image as a copy from the source. Takes @more, which has further members. */
int mirror_mark(struct mirror *mi, struct site_link *here, const char *id, json_t *more,
                struct err *err);
/* Tells this cluster of an @event with the source @cluster: "run", "way_back" or "promotion". Takes
 * @more, which has further members or is NULL. *out, which may be NULL, is what the cluster then
 * remembers. */
int mirror_tell(struct site_link *here, const char *cluster, const char *event, json_t *more,
                json_t **out, struct err *err);
/* What the cluster with this @history remembers about its source @cluster, or NULL. */
const json_t *mirror_remembered(const json_t *history, const char *cluster);
/* What an image with this @mark (may be NULL) is. */
enum here mirror_here(const struct mirror *mi, const json_t *mark);
/* Whether the source may have lost changes since it showed the image of @mark. */
bool mirror_source_restored(const struct mirror *mi, const json_t *mark);
/* Whether @mark says that the source, as it is now, has the image. */
bool mirror_mark_is_current(const struct mirror *mi, const json_t *mark);

/* survey.c: pairs the projects, and finds the images that need a look. */
int mirror_survey(struct mirror *mi, struct err *err);
bool mirror_selects(const struct mirror *mi, const json_t *image);
/* Makes the run leave the item with the number @n alone. */
void mirror_skip(struct mirror *mi, size_t n);

/* follow.c: makes one image what it should be, for migration_each. Without `chunks` it stops where
 * data is needed, and the outcome is ACTION_CREATE or ACTION_FILL. */
int mirror_follow(struct worker *w, struct item *i, struct err *err);
/* Takes from a copy the readers that its original lacks. For struct closing. */
int mirror_close(struct worker *w, const char *id, struct err *err);
/* Gives the copy @local, which has just been changed, the times of its @original again. The latter
 * may be NULL. A failure is left to the next run. */
void mirror_copy_time(struct worker *w, const json_t *original, const json_t *local,
                      const json_t *mark);
/* Gives an image with data the disk_format of the state @want, and notes that in @have. */
int mirror_set_format(struct site_link *here, const char *id, json_t *have, const json_t *want,
                      struct err *err);

/* way_back.c: finds out whether the run is a part of the way back, and limits its items to that.
 * @failed_over has the clusters whose images the source has promoted, as keys. */
int mirror_plan_way_back(struct mirror *mi, struct worker *w, json_t *failed_over, struct err *err);
/* Reads the source's record of the merge base of an image. *out may be NULL. */
int mirror_read_their_base(struct worker *w, const char *id, json_t **out, struct err *err);
/* In the merge base of a copy: the way back has left its original to the source. */
#define MIRROR_STAYS "os_glance_stays"
/* In the merge base of a promoted image: the source had deleted it. */
#define MIRROR_GONE "os_glance_gone"

/* promotion.c: promotes the copies with these @marks, and returns {promoted, deactivated,
 * without_data, data_lost, unavailable, deleted_at_source} with their ids, also after a failure.
 * It tells the outcome of each, and goes on after one has failed. */
int mirror_promote(struct site_link *here, const json_t *marks, json_t **out, struct err *err);
/* Appends the marks of all copies from @cluster (NULL: from any) to @marks. While a way back
 * lasts, those whose originals it has left to the source go to @staying instead. */
int mirror_find_promotable(struct site_link *here, const char *cluster, json_t *marks,
                           json_t *staying, struct err *err);
/* Ends the way back from @cluster, after its images were promoted. */
int mirror_end_way_back(struct site_link *here, const char *cluster, struct err *err);

/* rivals.c: both sites may have published a name while they were apart. The way back hides the
 * versions that only this site lists beside the source's. Other runs only name them. */
void mirror_settle_rivals(struct mirror *mi);

/* audience.c: finds and names the versions that would give a name back to readers whom a site has
 * shut out of it. */
int mirror_find_reopened(struct mirror *mi, struct err *err);
/* Takes those readers away, once the images are promoted. */
int mirror_close_reopened(struct mirror *mi, struct site_link *here, struct err *err);

/* adoption.c: comes before an adoption. The action of @o stays ACTION_ADOPT if that may go on. */
int mirror_merge(struct worker *w, const json_t *source, const json_t *local, struct outcome *o,
                 struct err *err);
/* Appends {id, name} to @images for each one whose promotion the run would take back. */
int mirror_find_taken_back(struct worker *w, json_t *images, struct err *err);
/* Whether mirror_merge has left the image to this cluster. */
int mirror_was_merged(struct worker *w, const char *id, bool *out, struct err *err);

/* lost.c: sets `lost` in the outcomes. */
int mirror_find_lost(struct mirror *mi, struct err *err);
/* Gives a `why` to each image of a way back that this cluster cannot serve. */
int mirror_find_unserved(struct mirror *mi, struct err *err);
int mirror_fetch_again(struct mirror *mi, struct site_link *here, const char *id, struct err *err);

/* transfer.c: copies the data that mirror_follow has put off, and fetches lost data again. */
int mirror_transfer(struct mirror *mi, struct err *err);

/* quota.c: whether the copy of @i is known not to fit into its project's quota. */
bool mirror_exceeds_quota(struct worker *w, const struct item *i);
/* Takes the copies of deleted images out of that quota. No other image may be under way. */
int mirror_free_quota(struct worker *w, const struct item *needy, struct err *err);
/* Undoes that for a promoted image. */
int mirror_restore_owner(struct site_link *here, const char *id, struct err *err);
extern const char mirror_former_owner[];

/* fill.c: gives a queued copy the data of @image, or continues with that. */
int mirror_fill(struct mirror *mi, struct site_link *here, const json_t *image, struct err *err);

/* summary.c: returns [{id, name, code, why}] of the images that the way back takes over, or else
 * of those that stay. */
json_t *mirror_scope(const struct mirror *mi, bool taken);
/* Adds a note about the image @id to `name_notes`. Takes the text @why. */
void mirror_note_name(struct mirror *mi, const char *id, const char *name, const char *code,
                      json_t *why);
/* Whether every image has arrived, and none needs an operator. */
bool mirror_is_complete(const struct mirror *mi);
/* Returns the result, with its notes and problems. *facts_out has only its numbers, of which
 * `left_out` counts the images that need an operator. */
json_t *mirror_summary(const struct mirror *mi, json_t **facts_out);
/* Counts the images that have no current copy, for the status. */
void mirror_count_unprotected(const struct mirror *mi, struct run_report *report);

#endif
