/* Compares an image in Glance with its copy in Tessera, and decides on the next step. */
#ifndef AGENTS_COPY_MIGRATE_STEP_H
#define AGENTS_COPY_MIGRATE_STEP_H

#include "tessera/base/digest.h"
#include "tessera/base/err.h"
#include "tessera/client/metadata.h"

/* What to do with an image, or what was done with it. */
enum step {
    STEP_SAME,    /* both services have it, and it is the same */
    STEP_NEW,     /* Tessera does not have it */
    STEP_DATA,    /* its data is missing in Tessera */
    STEP_CHANGED, /* its metadata differs */
    STEP_KEPT,    /* it differs only by changes in Tessera, which stay */
    STEP_CLASH,   /* Tessera has other data under this id */
    STEP_BUSY,    /* its data is still being uploaded to Glance */
    STEP_DEAD,    /* Glance has no data of it, and will not get any */
};

bool step_same_text(const json_t *a, const json_t *b, const char *key);
/* Whether @copy was changed later than @original. */
bool step_is_later(const json_t *copy, const json_t *original);
/* Decides what to do with the image @original. @local may be NULL. Only the merge can tell
 * STEP_KEPT from STEP_CHANGED. */
enum step step_decide(const json_t *original, const json_t *local, const json_t *projects);
/* Returns why an image must be left as it is, or 0. */
int step_refuse(enum step step, struct err *err);
/* Makes a digest of everything that is compared. Images with the same digest need no further
 * comparison. */
void step_mark(const json_t *image, const json_t *projects, uint8_t out[32]);

#endif
