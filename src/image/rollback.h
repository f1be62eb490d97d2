/* Chooses the version that is listed after a rollback. The switch to it is planned by
 * succession.h. This only reads. Thread: any. */
#ifndef IMAGE_ROLLBACK_H
#define IMAGE_ROLLBACK_H

#include "tessera/image.h"

struct rollback {
    /* The caller sets these. */
    json_t *bad;          /* the record of an image with a name */
    const char *to;       /* the id of the version that is to be listed, or NULL */
    const json_t *faults; /* the result of the cluster's method "data.faults" */
    bool force;           /* the bad one may be an earlier version, or an unpublished one */
    /* rollback_choose sets these. */
    json_t *target;   /* the record of the version that is listed afterwards */
    json_t *skips;    /* [{"id", "reason"}]: the later earlier versions, the latest first */
    bool needs_force; /* it would be refused without that */
    bool is_done;     /* it repeats a rollback, and changes nothing */
};

/* TSR_ECONFLICT: it lacks `force`, or no version can take the place of the bad one. Call
 * rollback_free afterwards in any case. */
int rollback_choose(struct meta_view *view, struct rollback *r, struct err *err);
void rollback_free(struct rollback *r);
#define rollback_auto_t struct rollback __attribute__((cleanup(rollback_free)))

#endif
