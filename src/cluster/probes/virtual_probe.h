/* Whether connections to the virtual IP arrive at the host that has it (virtual_probe.c). Private
 * to cluster/; control loop. */
#ifndef CLUSTER_PROBES_VIRTUAL_PROBE_H
#define CLUSTER_PROBES_VIRTUAL_PROBE_H

#include "cluster/internal.h"

enum { VIRTUAL_PROBE_KEY = 0 }; /* for cluster_probed; no host has this id */

struct virtual_probe *virtual_probe_new(void); /* release it with free() */
void virtual_probe_tick(struct cluster *c);    /* every few seconds */
/* @filtered: this host's own firewall did not let the probe out. */
void virtual_probe_ended(struct cluster *c, bool reached, bool filtered);
/* Whether this host has missed it so often that it should check its own link to that network. */
bool virtual_probe_in_doubt(struct cluster *c);
void virtual_probe_report(struct cluster *c, json_t *report);
/* Whether nobody got through to the virtual IP when this host lately had it. */
bool virtual_probe_has_failed(struct cluster *c);

#endif
