/* What becomes of imports when their hosts stop (imports.c). Private to cluster/; control loop. */
#ifndef CLUSTER_IMPORTS_H
#define CLUSTER_IMPORTS_H

#include "cluster/internal.h"

struct imports *imports_new(void); /* release it with free() */
/* Leader: moves the imports of hosts that are down, and deletes old staged data and old tasks. */
void imports_duty(struct cluster *c);
/* This host does not lead any more, and forgets how long staged data has waited. */
void imports_forget(struct cluster *c);

/* This host stops in order, and records that in the tasks of its imports. Call it again as long as
 * it returns true, which says that one of them lacks the record. */
bool imports_record_stop(struct cluster *c);
/* Appends the ids of the images that @host imports to one of two arrays, by what its orderly stop
 * would do to the import. */
int imports_foresee_stop(struct cluster *c, uint64_t host, json_t *starting_again, json_t *failing);

#endif
