/* The rules by which a name changes hands (docs/versions.md). They turn what a view shows into the
 * commands of one batch. All images are records. */
#ifndef IMAGE_SUCCESSION_H
#define IMAGE_SUCCESSION_H

#include "tessera/image.h"

struct succession {
    const struct image_ctx *ctx;
    const struct caller *caller;
    const json_t *winner;          /* an active image that the caller may change */
    const char *name;              /* that it is to have */
    const char *visibility, *from; /* as in struct replace_request */
    bool has_switched;             /* this only looks for a rival that the switch has missed */
};

/* Appends the commands of the switch, or none if nothing is left to do. The last one answers with
 * the winner's record. It fails as replace_versions does. */
int succession_of_switch(struct meta_view *view, const struct succession *wish, json_t *commands,
                         struct err *err);
/* Appends the commands that give @winner the listing and the history of its record @before a
 * switch, or none if no other version is listed. The last one is its image.update. */
int succession_of_retreat(struct meta_view *view, const json_t *winner, const json_t *before,
                          json_t *commands);
/* Appends the commands that follow the undeletion of @deleted. If its name has a history and a
 * listed version, it comes back hidden, and with no reader that the listed version lacks. The
 * last command is then its image.update. */
int succession_of_undeleted(struct meta_view *view, const json_t *deleted, int64_t deleted_us,
                            json_t *commands);

#endif
