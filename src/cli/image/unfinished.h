/* The images of an export whose upload has not come to its end.
 *
 * The command keeps no notes, so each image has a mark until all disks have arrived. The mark is
 * the run's key, with the disk's number. The next run finds the images by it, and after a complete
 * run it finds none. A mark is only a property, which Nova even copies to snapshots, so an active
 * image counts only after its data has been compared. */
#ifndef CLI_IMAGE_UNFINISHED_H
#define CLI_IMAGE_UNFINISHED_H

#include "cli/image/from_url.h"

#define UNFINISHED_MARK "tessera_unfinished_upload"

enum { UNFINISHED_KEY = 100, UNFINISHED_NAME = 272 };

/* A key is a digest of the owner and all options, followed by the export's @digest. With "" for
 * that, it is the part that is known before the export is read. */
void unfinished_key(const struct upload_options *o, const json_t *fields, const char *digest,
                    char key_out[UNFINISHED_KEY]);
/* Waits until no other run on this machine has the @key. Returns a descriptor that holds the lock
 * until it is closed, or -1 after a warning. */
int unfinished_lock(const char *key);
/* The name of the image of disk @number, from 2, if the first is named @first. */
void unfinished_disk_name(const char *first, size_t number, char name_out[UNFINISHED_NAME]);
/* Looks for marked images with the names of the disks, which have the @sizes. Appends to @missing
 * the sizes of the disks that have no image with this @key, and to @others the images that this run
 * will not continue. Returns an exit code, and prints why. */
int unfinished_survey(struct cli *cli, const struct upload_options *o, const char *key,
                      const json_t *sizes, json_t *missing, json_t *others);
void unfinished_print_others(const json_t *others);

/* Adds the mark of disk @number to @fields. */
void unfinished_mark(json_t *fields, const char *key, size_t number);
/* Removes it from the image @id. It warns if that fails. */
void unfinished_unmark(struct cli *cli, const char *id);
/* Whether the image is seen to have a mark. */
bool unfinished_is_marked(struct cli *cli, const char *id);

/* Finds the image that an earlier run has made with these marked @fields, and waits while the hosts
 * are saving it. *@image_out stays NULL if there is none. Returns an exit code, and prints why. */
int unfinished_find(struct cli *cli, const struct upload_options *o, const json_t *fields,
                    json_t **image_out);
/* Deletes the queued image @id of an earlier run, unless that run turns out to be alive. */
void unfinished_discard(struct cli *cli, const char *id);
/* Whether @owner has an image of this name that is marked, or waits for its data. */
bool unfinished_may_exist(struct cli *cli, const char *owner, const char *name);

#endif
