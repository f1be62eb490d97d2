/* Compares and copies the metadata of images between Glance and Tessera. */
#ifndef CLI_MIGRATE_METADATA_H
#define CLI_MIGRATE_METADATA_H

#include <stdbool.h>

#include "tessera/base/digest.h"
#include "tessera/base/err.h"
#include "tessera/base/json.h"

/* What to do with an image, or what was done with it. */
enum step {
    STEP_SAME,    /* both services have it, and it is the same */
    STEP_NEW,     /* Tessera does not have it */
    STEP_DATA,    /* its data is missing in Tessera */
    STEP_CHANGED, /* its metadata differs */
    STEP_KEPT,    /* it was changed in Tessera later than in Glance */
    STEP_CLASH,   /* Tessera has other data under this id */
    STEP_BUSY,    /* its data is still being uploaded to Glance */
    STEP_DEAD,    /* Glance has no data of it, and will not get any */
};

/* Returns all metadata of @image (as its service lists it) that a client may set, with the owner's
 * id in Tessera. @projects maps the ids here to those in Tessera (NULL: they are the same). New
 * reference. */
json_t *metadata_of(const json_t *image, const json_t *projects);
/* Returns the project's id in Tessera. Borrowed from one of the arguments. */
const char *metadata_project(const json_t *projects, const char *id);
/* Returns the JSON patch that turns the metadata @from into @to. It is empty if they are equal. */
json_t *metadata_patch(const json_t *from, const json_t *to);
/* Lists the names of the fields that differ: "owner, tags". */
void metadata_differences(const json_t *patch, char *out, size_t room);

bool metadata_has_data(const json_t *image);
/* Decides what to do with the image @glance. @tessera may be NULL. */
enum step metadata_step(const json_t *glance, const json_t *tessera, const json_t *projects);
/* Returns why an image must be left as it is, or 0. */
int metadata_refuse(enum step step, struct err *err);
/* Makes a digest of everything that is compared. Images with the same digest need no further
 * comparison. */
void metadata_mark(const json_t *image, const json_t *projects, uint8_t out[32]);

#endif
