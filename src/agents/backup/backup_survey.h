/* Finds out which image data a directory has for its backups, and which of its files no backup
 * needs. It reads manifests, and looks at the names of chunks. It looks at each file once, however
 * many images share it. */
#ifndef AGENTS_BACKUP_BACKUP_SURVEY_H
#define AGENTS_BACKUP_BACKUP_SURVEY_H

#include "agents/backup/backup_objects.h"
#include "tessera/base/map.h"

/* It begins as zeros, except for `dir`. */
struct backup_survey {
    const struct backup_dir *dir;
    const struct map *bad;     /* ids of chunks whose files are of no use; may be NULL */
    const struct id_set *good; /* chunks that the caller has just seen; may be NULL */
    /* private */
    struct map manifests;
    struct id_set found;
};
void backup_survey_free(struct backup_survey *s);
#define backup_survey_auto_t struct backup_survey __attribute__((cleanup(backup_survey_free)))

/* *lacking_out is a new array with {id, name, error} for each image of the backup @file whose data
 * is not all there. */
int backup_survey_lacking(struct backup_survey *s, const char *file, json_t **lacking_out,
                          struct err *err);
/* Tells the observer the first of those. */
void backup_survey_tell(const char *file, const json_t *lacking);
bool backup_survey_is_complete(struct backup_survey *s, const char *file);
/* Adds `lacking` and `complete` to an element of backup_order_list, and returns the latter. */
bool backup_survey_judge(struct backup_survey *s, json_t *backup);

/* Deletes the chunks and manifests that no backup names, and adds their bytes to *freed. The caller
 * holds the lock alone. TSR_EAGAIN: nothing was deleted, because a backup or one of its manifests
 * cannot be read. Without @freed, it only checks that. */
int backup_survey_collect(const struct backup_dir *dir, int64_t *freed, struct err *err);

#endif
