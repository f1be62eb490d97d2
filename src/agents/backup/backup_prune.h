/* Deletes the old backups of a directory. backup_survey_collect then deletes their image data. */
#ifndef AGENTS_BACKUP_BACKUP_PRUNE_H
#define AGENTS_BACKUP_BACKUP_PRUNE_H

#include "agents/backup/backup_survey.h"
#include "agents/backup/retention.h"
#include "tessera/client/run_report.h"

struct backup_prune {
    struct retention retention;
    bool given[KEEP_RULES]; /* which options were there */
    bool dry_run;
    json_t *deleted; /* NULL, or the caller's array, which gets the names */
    void (*tell)(const struct backup_prune *prune, const char *name); /* after each; may be NULL */
    /* The results: the images for which backups were kept beyond the rules, and what to do. */
    int64_t spared_images;
    char advice[256];
};

/* Applies the rules to @newest, a durable backup in @dir, and to those before it. Only what the
 * files contain decides: a backup can be deleted only if it is whole, of the same cluster and
 * history, and followed by a complete one (backup_order.h). It stays, with a warning, if no kept
 * backup has most of its images, or their successors in Nova's rotation. A stale @newest deletes
 * nothing.
 *
 * @survey is NULL unless the directory has image data. False: something could not be read or
 * deleted, and the observer was told why. */
bool backup_prune_run(struct backup_prune *prune, const char *dir, const char *newest,
                      struct backup_survey *survey);
/* Tells the status of the backups that were kept beyond the rules. */
void backup_prune_report(const struct backup_prune *prune, struct run_report *run);

#endif
