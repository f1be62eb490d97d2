/* Room in the metadata stores (metadata_space.c). Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_METADATA_SPACE_H
#define CLUSTER_STATUS_METADATA_SPACE_H

#include "cluster/internal.h"

struct metadata_space *metadata_space_new(void); /* release it with free() */
bool metadata_space_short(const struct host_report *report);
void metadata_space_report(struct cluster *c, const struct consensus_status *st, json_t *report);
void metadata_space_duty(struct cluster *c);                   /* leader */
void metadata_space_answer(struct cluster *c, json_t *answer); /* leader, to a report */
void metadata_space_answered(struct cluster *c, const json_t *answer);
bool metadata_space_refuses(struct cluster *c); /* whether new images are refused */

#endif
