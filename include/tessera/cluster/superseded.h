/* One of two hosts is superseded when it knows that the other one has taken over from it
 * (cluster/members/superseded.c). Thread: the control loop. */
#ifndef TESSERA_CLUSTER_SUPERSEDED_H
#define TESSERA_CLUSTER_SUPERSEDED_H

#include "tessera/cluster/generation.h"

/* The Raft id of the only other member, if @fork can have taken it away from this host. Else 0. */
uint64_t superseded_partner(struct cluster *c, const struct generation *fork);
/* @fork overrides this host's generation. Returns the Raft id of the host that began it, if this
 * host is still alone in its generation. Else 0. */
uint64_t superseded_overrider(struct cluster *c, const struct generation *fork);
/* The member @by has begun @fork. This host gives up the admin endpoint, and stores that. */
void superseded_begin(struct cluster *c, uint64_t by, const struct generation *fork);
bool superseded_now(struct cluster *c);
/* Stores that @fork has no claim on this host, which will neither follow it nor yield to it. */
void superseded_dismiss(struct cluster *c, const struct generation *fork);
bool superseded_has_dismissed(struct cluster *c, const struct generation *fork);
/* Adds a warning to the @notes of a joining host, whose earlier record is @known or NULL, if it may
 * serve clients beside the host that took over. */
void superseded_note_join(struct cluster *c, const struct host *known, json_t *notes);
/* Adds GENERATION_SPLIT with the ways out, and returns it (borrowed). @heard says how the two sides
 * differ, or is NULL while the other one is silent. @serves: that side has just said that it works.
 */
json_t *superseded_warn(struct cluster *c, json_t *warnings, const char *heard, bool serves);

#endif
