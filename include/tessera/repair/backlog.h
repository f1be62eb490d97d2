/* Asks the replicator what it still has to do, from any thread. */
#ifndef TESSERA_REPAIR_BACKLOG_H
#define TESSERA_REPAIR_BACKLOG_H

#include "tessera/repair.h"

struct replicator_backlog {
    struct loop *loop; /* on which @cb runs */
    void (*cb)(struct replicator_backlog *req);
    void *arg;

    /* the answer */
    bool disk_failed;  /* nothing is repaired or dropped until the disk is back */
    bool repairs;      /* replicas are being fetched, or wait for their turn */
    bool retries;      /* a repair has failed, and will be tried again */
    bool checks;       /* replicas still have to be compared with the records */
    bool drops;        /* replicas that are surplus or deleted have not gone yet */
    bool receives;     /* data is reserved for an upload or a repair that has not ended here */
    bool collects;     /* unused data has not left the disk yet, apart from what the trash keeps */
    bool checks_index; /* the chunk index is being compared with the disks */
    bool tidies;       /* data moves between the disks of this host */

    /* private */
    struct replicator *replicator;
    struct task task;
};

/* The answer accounts for every change that this host had applied before the call, and
 * replicator_stats is up to date afterwards. @req belongs to the caller, and stays valid until @cb
 * has run. The caller must not call this once it has asked for replicator_close. */
void replicator_backlog(struct replicator *r, struct replicator_backlog *req);

#endif
