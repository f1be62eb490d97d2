/* Whether renewals of the lease are too slow, and which host delays them (lease_delay.c). Private
 * to cluster/; control loop. */
#ifndef CLUSTER_LEASE_DELAY_H
#define CLUSTER_LEASE_DELAY_H

#include "cluster/internal.h"
#include "cluster/move_choice.h"

enum { LEASE_DELAY_CALM_MS = 10000 }; /* gaps count for at most this long after the last one */

/* Every host. */
void lease_delay_measure(struct cluster *c); /* before each renewal */
void lease_delay_report(struct cluster *c, json_t *report);
/* Whether @host is the holder, and has lately spent most of its time in gaps of its lease. */
bool lease_delay_mostly_gaps(struct cluster *c, uint64_t host);

/* The holder. */
/* An answer has arrived, @gap_ms after its lease or its address had run out. 0: in time. */
void lease_delay_note_answer(struct cluster *c, uint64_t gap_ms);
bool lease_delay_has_gaps(struct cluster *c); /* they keep coming, however short they are */

/* The leader. */
enum move_delay lease_delay_of(struct cluster *c, uint64_t host);

#endif
