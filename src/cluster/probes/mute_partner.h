/* Two hosts that reach each other only at the consensus port (mute_partner.c). Private to cluster/;
 * control loop. */
#ifndef CLUSTER_PROBES_MUTE_PARTNER_H
#define CLUSTER_PROBES_MUTE_PARTNER_H

#include "cluster/internal.h"

void mute_partner_tick(struct cluster *c); /* every host */
/* Leader: the only other host if it is in that state, or NULL. */
const struct host *mute_partner_find(struct cluster *c, const struct hosts *hosts);
/* Whether the API of @partner is reached, while neither it nor a client reaches that of this host.
 */
bool mute_partner_alone_is_reached(struct cluster *c, const struct host *partner);

#endif
