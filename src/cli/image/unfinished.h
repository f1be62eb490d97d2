/* The images of an export whose upload has not come to its end.
 *
 * The command keeps no notes, so each image has a mark until all disks have arrived. The mark is a
 * digest of the export, the owner and the options, with the disk's number. The next run finds the
 * images by it, and after a complete run it finds none. A mark is only a property, which Nova even
 * copies to snapshots, so an active image counts only after its data has been compared. */
#ifndef CLI_IMAGE_UNFINISHED_H
#define CLI_IMAGE_UNFINISHED_H

#include "cli/image/from_url.h"

#define UNFINISHED_MARK "tessera_unfinished_upload"

/* Adds the mark for the disk @o->disk of the export with this @digest to @fields, which have all
 * else that the user has asked for. */
void unfinished_mark(json_t *fields, const struct upload_options *o, const char *digest);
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
