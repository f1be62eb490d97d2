/* What a host says in a meeting about its own side (meet.c). Thread: the control loop. */
#ifndef HOST_SIDE_H
#define HOST_SIDE_H

#include "tessera/cluster/branch.h"
#include "tessera/host.h"

enum { SIDE_IMAGES_MAX = 10000 }; /* more are not counted */

/* How far this host's history goes. */
struct log_position side_position(struct local_host *h);
/* Fills in the branch and the contact. @theirs: the branch of the host that will read it, or NULL.
 * A host that waits to rejoin has neither. */
void side_describe(struct local_host *h, const struct branch *theirs,
                   struct generation_statement *own);
/* What this host knows for branch_after_fork, except `within` and `compared`. It must run
 * consensus. */
struct branch_facts side_facts(struct local_host *h, const struct generation *fork);
/* Whether this host is one of more than two members, of which at least two vote. */
bool side_is_large(struct local_host *h);
/* Whether this host has been without a leader for a while. */
bool side_leaderless(struct local_host *h);

#endif
