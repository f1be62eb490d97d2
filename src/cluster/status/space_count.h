/* One count of the disk space that distinct chunks take. Control loop.
 *
 * The result is {all, projects: {ID: figure}, hosts: {NAME: figure}, pause_ms, provisional}. A
 * figure is {bytes, alone_bytes, fingerprint}, and its `bytes` are null if too much could not be
 * seen. Those of `all` and of the projects are for one replica. `provisional` says that a later
 * count may see more, and `pause_ms` is a rest that fits the work of this one. */
#ifndef CLUSTER_STATUS_SPACE_COUNT_H
#define CLUSTER_STATUS_SPACE_COUNT_H

#include "cluster/internal.h"

struct space_question {
    /* The last result, or NULL. Its figures are kept if they are about the same data. */
    json_t *previous;
    /* NULL, or an object whose keys are ids of images. The only figure is then `all`, for the
     * chunks that no other image uses. */
    json_t *selection;
    uint64_t until_ms; /* no further step begins after this time; 0: no limit */
    /* Runs once, later. @result is borrowed, and NULL if the count was given up. */
    void (*cb)(struct cluster *c, void *arg, json_t *result);
    void *arg;
};

/* Takes references of its own to the question's JSON. */
void space_count_start(struct cluster *c, struct space_question question);

#endif
