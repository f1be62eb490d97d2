/* Deleted images that can still be undeleted. Each function prints the reason of a failure and
 * returns an exit code. */
#ifndef CLI_IMAGE_DELETED_H
#define CLI_IMAGE_DELETED_H

#include "cli/image/lookup.h"

/* Appends {image, deleted_at, purge_at} for each of them to @entries, the last deleted first. */
int deleted_read_all(struct cli *cli, json_t *entries);
/* Calls @fn for each of them that has data, until it fails. */
int deleted_each(struct cli *cli, int (*fn)(struct cli *cli, const json_t *image, void *arg),
                 void *arg);
/* The image among @entries with this id, name, or start or end of an id. A name means only an image
 * that @purpose allows. Borrowed; NULL: the reason was printed. */
json_t *deleted_find(struct cli *cli, enum lookup_purpose purpose, const json_t *entries,
                     const char *word);
/* Whether the user sees one with this id. Prints nothing. */
bool deleted_is_kept(struct cli *cli, const char *id);
/* For how many seconds a deletion can be undone. 0: not at all, or nobody can say. */
int64_t deleted_delay(struct cli *cli);
/* Whether other snapshots may use the blocks of a deleted one. */
bool deleted_may_stay_in_use(struct cli *cli);

#endif
