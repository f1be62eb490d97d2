/* Counts the images by the hosts that hold them, so that a status need not read every record.
 *
 * The count does not depend on which hosts are up, so it is right at once when a host fails. Every
 * host keeps its own, because a host without a leader must also say what is lacking. A small
 * library is counted again for each question after a change. A large one is counted in the
 * background, in a small share of the loop's time. Private to cluster/; control loop. */
#ifndef CLUSTER_FITNESS_CENSUS_H
#define CLUSTER_FITNESS_CENSUS_H

#include "tessera/cluster/tolerance.h"

void census_start(struct cluster *c);
void census_end(struct cluster *c);
/* Gives @t the groups of the last complete count, which stay valid until the next call. @hosts:
 * those that @t was read from. Returns false if no count is complete yet. */
bool census_fill(struct cluster *c, const json_t *hosts, struct tolerance *t);

#endif
