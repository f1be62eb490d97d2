/* The state of imports.c. */
#ifndef CLUSTER_IMPORTS_PRIVATE_H
#define CLUSTER_IMPORTS_PRIVATE_H

#include "cluster/imports.h"
#include "cluster/staged.h"

struct imports {
    size_t in_flight;    /* commands that have no outcome yet */
    size_t stop_notes;   /* the same for those that record this host's stop */
    uint64_t next_ms;    /* when the running imports are checked next */
    uint64_t expire_ms;  /* when staged data and tasks are */
    char task_after[64]; /* where that check of tasks begins */
    struct staged_ages staged;
};

#endif
