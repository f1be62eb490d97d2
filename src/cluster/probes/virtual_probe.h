/* Whether connections to the virtual IP arrive at the host that has it (virtual_probe.c). Private
 * to cluster/; control loop. */
#ifndef CLUSTER_PROBES_VIRTUAL_PROBE_H
#define CLUSTER_PROBES_VIRTUAL_PROBE_H

#include "cluster/internal.h"

enum { VIRTUAL_PROBE_KEY = 0 }; /* for cluster_probed; no host has this id */

struct virtual_probe *virtual_probe_new(void);                         /* release it with free() */
void virtual_probe_tick(struct cluster *c, const struct hosts *hosts); /* every few seconds */
/* @filtered: this host's own firewall did not let the probe out. */
void virtual_probe_ended(struct cluster *c, bool reached, bool filtered);
/* Whether this host has missed it so often that it should check its own link to that network. */
bool virtual_probe_in_doubt(struct cluster *c);
void virtual_probe_report(struct cluster *c, json_t *report);
/* Whether nobody got through to the virtual IP when this host lately had it. */
bool virtual_probe_has_failed(struct cluster *c);
/* Whether nobody gets through to it on @host now. After a move that has not helped, that is only a
 * doubt, because the network may keep just the hosts from that address. */
bool virtual_probe_is_unanswered(struct cluster *c, uint64_t host);

#endif
