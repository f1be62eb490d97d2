/* One run of a mirror (docs/mirror.md). It is a migration whose source is another Tessera cluster:
 * `glance` is the source, and `tessera` is this cluster. */
#ifndef CLI_MIRROR_MIRROR_H
#define CLI_MIRROR_MIRROR_H

#include "cli/migrate/migration.h"
#include "cli/mirror/decide.h"
#include "cli/terminal/progress.h"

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
    json_t *strangers; /* as in struct worker */
};

struct mirror {
    struct migration m;
    const char *tags[MIRROR_TAGS];
    size_t tag_count;
    bool adopt;
    int64_t delay_ms, rate, look_ms;
    const char *spool;

    struct history source, own;
    char from[ORIGIN_TEXT]; /* the source's URL */
    char header[MIRROR_ID + 32];
    struct outcome *outcomes;
    bool no_source;      /* --from names no cloud, or this cluster */
    bool new_generation; /* the source has had copies in another one */
    struct stock *stock; /* NULL: no data is copied yet */
    atomic_llong deactivated;
    int64_t link_bytes, reused_bytes;
    struct progress progress;
    int64_t images_left, bytes_later; /* the latter without the image that is being copied */
};

/* marks.c: calls @fn for each image that the site mirrors or has promoted. */
int mirror_each_mark(struct site_link *link, void (*fn)(void *arg, const json_t *mark), void *arg,
                     struct err *err);
/* Asks a site who it is. */
int mirror_history(struct site_link *link, struct history *out, struct err *err);
/* *out is NULL if this cluster has no mark of the image. */
int mirror_read_mark(struct site_link *here, const char *id, json_t **out, struct err *err);
/* Marks an image as a copy from the source. Takes @more, which has further members. */
int mirror_mark(struct mirror *mi, struct site_link *here, const char *id, json_t *more,
                struct err *err);
/* What an image with this @mark (may be NULL) is. */
enum here mirror_here(const struct mirror *mi, const json_t *mark);
/* Whether @mark says that the source, as it is now, has the image. */
bool mirror_mark_is_current(const struct mirror *mi, const json_t *mark);

/* survey.c: finds the images that need a look. Changes nothing. */
int mirror_survey(struct mirror *mi, struct err *err);
bool mirror_selects(const struct mirror *mi, const json_t *image);

/* follow.c: makes one image what it should be, for migration_each. Without a stock it stops where
 * data is needed, and the outcome is ACTION_CREATE or ACTION_FILL. */
int mirror_follow(struct worker *w, struct item *i, struct err *err);
/* Deactivates the copies of all images that the source has deactivated. */
int mirror_deactivations(struct worker *w, struct err *err);

/* fill.c: gives a queued copy the data of @image, or continues with that. */
int mirror_fill(struct mirror *mi, struct site_link *here, const json_t *image, struct err *err);

/* summary.c: prints the result. Returns its numbers, of which `left_out` counts the images that
 * need an operator. */
json_t *mirror_summary(const struct mirror *mi);

#endif
