/* Whether renewals of the lease are too slow, and which host delays them (lease_delay.c). Private
 * to cluster/; control loop. */
#ifndef CLUSTER_LEASE_DELAY_H
#define CLUSTER_LEASE_DELAY_H

#include "cluster/internal.h"
#include "cluster/move_choice.h"

/* Every host. */
void lease_delay_measure(struct cluster *c); /* before each renewal */
void lease_delay_report(struct cluster *c, json_t *report);
/* Whether the lease of @host keeps ending before the answer to its next renewal arrives. */
bool lease_delay_has_gaps(struct cluster *c, uint64_t host);

/* The holder: an answer has arrived after its lease or its address had run out. */
void lease_delay_note_gap(struct cluster *c);

/* The leader. */
enum move_delay lease_delay_of(struct cluster *c, uint64_t host);

#endif
