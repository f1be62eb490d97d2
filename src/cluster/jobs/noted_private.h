/* The state of noted.c. */
#ifndef CLUSTER_JOBS_NOTED_PRIVATE_H
#define CLUSTER_JOBS_NOTED_PRIVATE_H

#include "cluster/internal.h"

enum { NOTED_MAX = 16 };

/* A job that a client drives through this host. */
struct noted_job {
    char id[40], kind[16], subject[80], by[80];
    int64_t begun_us, done, total; /* bytes; -1: unknown */
    uint64_t seen_ms;
    bool canceled;
};

struct noted_jobs {
    struct noted_job jobs[NOTED_MAX];
};

#endif
