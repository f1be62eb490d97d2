/* What follows for the other versions, and for the new one, when a name changes hands. All images
 * are records, and the commands are parts of one batch. */
#ifndef IMAGE_SUCCESSION_H
#define IMAGE_SUCCESSION_H

#include "tessera/image.h"

/* The visibility of @image, or that of the most open of the @listed versions if that is less. */
const char *succession_visibility(const json_t *image, const json_t *listed);
/* Adds commands that remove the members of @image that no shared one of @listed has. */
int succession_drop_members(struct meta_view *view, const json_t *image, const json_t *listed,
                            json_t *commands);

/* TSR_EMEDIA: the data of @image is no whole disk, and that of @old is not of the same sort. */
int succession_check_data(const json_t *image, const json_t *old, struct err *err);
/* TSR_ECONFLICT: @image is open to more projects than the @listed versions. */
int succession_check_audience(const json_t *image, const json_t *listed, struct err *err);

/* When it was published, or 0. */
int64_t succession_time(const json_t *image);
bool succession_is(const json_t *image, const char *mark);
/* The latest such time among those @images that have the @mark (NULL: among all), or 0. */
int64_t succession_latest(const json_t *images, const char *mark);
/* Adds a part of the history to the image.update @command. @value NULL: removes it. */
void succession_note(json_t *command, const char *key, const char *value);
void succession_note_time(json_t *command, int64_t us);

/* If @deleted is a version of a name that has a listed one, this adds the commands that follow its
 * undeletion: it comes back hidden, and with no reader that the name has lost meanwhile. */
int succession_of_undeleted(struct meta_view *view, const json_t *deleted, json_t *commands);

#endif
