/* The state that the files in caches/ share. */
#ifndef CLUSTER_CACHES_PRIVATE_H
#define CLUSTER_CACHES_PRIVATE_H

#include "cluster/caches/caches.h"

struct caches {
    json_t *summaries;      /* of the caches' last reports, by id; NULL: none yet */
    struct list admissions; /* admit.c; the first one runs, and the others wait */
};

#endif
