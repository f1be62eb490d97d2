/* One run of a mirror (docs/mirror.md). It is a migration whose source is another Tessera cluster,
 * and whose target is this one. */
#ifndef CLI_MIRROR_MIRROR_H
#define CLI_MIRROR_MIRROR_H

#include "cli/health/run_report.h"
#include "cli/migrate/migration.h"
#include "cli/mirror/decide.h"
#include "cli/terminal/progress.h"
#include "tessera/base/assert.h"

enum { MIRROR_TAGS = 32, MIRROR_ID = 65 };

/* A cluster in one of its generations. */
struct history {
    char cluster[MIRROR_ID], generation[MIRROR_ID];
    bool drill; /* it only tries a backup */
};

/* What became of the item with the same number. */
struct outcome {
    enum action action; /* the last one */
    bool untagged;      /* it is followed, although it has none of the tags any more */
    bool rescued;       /* the source has promoted its copy of this cluster's image */
    bool restored;      /* this run is the first to see it in the source's new generation */
    bool copied, updated, reactivated;
    bool lost;    /* this cluster has lost its data */
    bool widened; /* its adoption lets more projects read it */
    enum merge_conflict conflict;
    json_t *dropped;   /* the members that it loses because the source hides its own, or NULL */
    json_t *strangers; /* its members without a partner: {id: name}, or NULL */
};

struct mirror {
    struct migration m;
    const char *tags[MIRROR_TAGS];
    size_t tag_count;
    bool adopt;
    int64_t delay_ms, rate, look_ms;
    const char *spool;

    struct history source, own;
    json_t *own_history;    /* as `history` in struct migration */
    struct site own_images; /* this cluster without `header`; only with `adopt` */
    char from[ORIGIN_TEXT]; /* the source's URL */
    char header[MIRROR_ID + 32];
    struct outcome *outcomes;
    bool no_source;        /* --from names no cloud, or this cluster */
    bool new_generation;   /* the source has had copies in another one */
    struct chunks *chunks; /* NULL: no data is copied yet */
    int64_t followed;      /* promoted images whose copies at the source follow this cluster */
    atomic_llong deactivated;
    int64_t link_bytes, reused_bytes;
    struct progress progress;
    int64_t images_left, bytes_later; /* the latter without the image that is being copied */
};

static inline struct mirror *mirror_of(const struct worker *w)
{
    return container_of(w->m, struct mirror, m);
}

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
/* What an image with this @mark (may be NULL) is. */
enum here mirror_here(const struct mirror *mi, const json_t *mark);
/* Whether the source may have lost changes since it showed the image of @mark. */
bool mirror_source_restored(const struct mirror *mi, const json_t *mark);
/* Whether @mark says that the source, as it is now, has the image. */
bool mirror_mark_is_current(const struct mirror *mi, const json_t *mark);

/* survey.c: pairs the projects, and finds the images that need a look. */
int mirror_survey(struct mirror *mi, struct err *err);
bool mirror_selects(const struct mirror *mi, const json_t *image);

/* follow.c: makes one image what it should be, for migration_each. Without `chunks` it stops where
 * data is needed, and the outcome is ACTION_CREATE or ACTION_FILL. */
int mirror_follow(struct worker *w, struct item *i, struct err *err);
/* Deactivates the copies of all images that the source has deactivated. */
int mirror_deactivations(struct worker *w, struct err *err);
/* Gives an image with data the disk_format of the state @want, and notes that in @have. */
int mirror_set_format(struct site_link *here, const char *id, json_t *have, const json_t *want,
                      struct err *err);

/* way_back.c: comes before an adoption. The action of @o stays ACTION_ADOPT if that may go on. */
int mirror_merge(struct worker *w, const json_t *source, const json_t *local, struct outcome *o,
                 struct err *err);
/* Whether mirror_merge has left the image to this cluster. */
int mirror_was_merged(struct worker *w, const char *id, bool *out, struct err *err);

/* lost.c: sets `lost` in the outcomes. */
int mirror_find_lost(struct mirror *mi, struct err *err);
int mirror_fetch_again(struct mirror *mi, struct site_link *here, const char *id, struct err *err);

/* quota.c: takes the copies of deleted images out of the quota that @needy would exceed. */
int mirror_free_quota(struct worker *w, const struct item *needy, struct err *err);
/* Undoes that for a promoted image. Returns an exit code. */
int mirror_restore_owner(struct cli *cli, const char *id);
extern const char mirror_former_owner[];

/* fill.c: gives a queued copy the data of @image, or continues with that. */
int mirror_fill(struct mirror *mi, struct site_link *here, const json_t *image, struct err *err);
/* Sends image data. TSR_ECONFLICT: another run has sealed or completed the upload. */
int mirror_put(struct site_link *here, const char *path, struct http_client_request *request,
               struct err *err);

/* summary.c: prints the result. Returns its numbers, of which `left_out` counts the images that
 * need an operator. */
json_t *mirror_summary(const struct mirror *mi);
/* Counts the images that have no current copy, for the status. */
void mirror_count_unprotected(const struct mirror *mi, struct run_report *report);

#endif
