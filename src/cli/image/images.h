/* What the commands of this folder share, beside the functions of images.c that cli.h has. Each
 * prints the reason of a failure and returns an exit code. */
#ifndef CLI_IMAGE_IMAGES_H
#define CLI_IMAGE_IMAGES_H

#include "cli/cli.h"

/* Returns CLI_OK to go on, IMAGES_ENOUGH to end the walk with success, or an exit code. */
typedef int images_visit(struct cli *cli, json_t *item, void *arg);
enum { IMAGES_ENOUGH = -1 };

/* Visits the items of the array @key of the page @first, and of all pages after it. */
int images_walk(struct cli *cli, const char *first, const char *key, images_visit *visit,
                void *arg);
/* Appends all those items to @all. */
int images_read_pages(struct cli *cli, const char *first, const char *key, json_t *all);
/* Visits the images of the list with these @parameters, and then the hidden ones. */
int images_walk_both(struct cli *cli, const char *parameters, images_visit *visit, void *arg);
/* Visits every image that the user sees, in any status, and hidden ones too. */
int images_walk_all(struct cli *cli, images_visit *visit, void *arg);
/* A new array of the records in an object that has them by their ids. @by_id may be NULL. */
json_t *images_values(json_t *by_id);
/* The status, or "failed" for an image that is queued because its import has failed. */
const char *images_condition(const json_t *image);
bool images_import_failed(const json_t *image);
/* The reply to GET /v1/images/ID/about, or NULL. It prints nothing. A new reference. */
json_t *images_about(struct cli *cli, const json_t *image);
/* Whether @rights, a list of GET /v1/rights, has the one of this @name. */
bool images_rights_include(const json_t *rights, const char *name);
/* Whether @word could be the start or the end of an id. */
bool images_may_be_id_part(const char *word);
bool images_may_be_id_end(const char *word);
/* Reads the image with this id, name, or start or end of an id. */
int images_read(struct cli *cli, const char *word, json_t **image_out);
/* The record of the image @id, as a new reference. NULL: it is gone, or the host cannot say for
 * certain how it is now. It prints nothing. */
json_t *images_try(struct cli *cli, const char *id);
/* Reports a change: prints the image with -o json, and otherwise `Image "NAME" @what.` */
int images_report(struct cli *cli, const char *id, const char *what);
/* Prints `Image "NAME" @what.` */
void images_tell(const json_t *image, const char *what);
/* Prints when each was created, on standard error. Where a line ends in a name, a script takes the
 * rest of the line for it, so only a terminal gets the time in that line. */
void images_tell_times(const struct cli *cli, const json_t *images);

#endif
