/* What the daemon gives the cluster service for its probes of other hosts, besides
 * cluster_options.probe (docs/adr/0024-a-yes-needs-a-success.md). Thread: the control loop. */
#ifndef TESSERA_CLUSTER_PROBES_H
#define TESSERA_CLUSTER_PROBES_H

#include <stdint.h>

#include "tessera/base/json.h"

struct cluster;

/* The `host` of cluster_options.probe is a key, which may have this bit. Such a probe waits long
 * enough for the queue of a full link. */
#define PROBE_KEY_PATIENT ((uint64_t)1 << 55)

static inline unsigned cluster_probe_timeout_ms(uint64_t key)
{
    return (key & PROBE_KEY_PATIENT) != 0 ? 5000 : 1500;
}

/* Ends a probe instead of cluster_probed, if this machine's own firewall has not let it out. */
void cluster_probe_filtered(struct cluster *c, uint64_t host);

/* Sizes of IP packets in bytes. Both are 0 unless small packets arrive and larger ones do not. */
struct packet_loss {
    unsigned arrives, lost;
};

/* Finds out whether large packets get lost on the way to the TCP port at @address, and then calls
 * cluster_packets_measured once. */
typedef void (*packet_probe_fn)(void *arg, struct cluster *c, uint64_t host, const char *address);
/* @probe gets cluster_options.arg. Without it, packets are not measured. */
void cluster_set_packet_probe(struct cluster *c, packet_probe_fn probe);
void cluster_packets_measured(struct cluster *c, uint64_t host, struct packet_loss loss);

/* A host that has just joined has no records of the others. Until it has, it probes the ports of
 * these, a list as in hosts.json, which is copied. */
void cluster_set_contacts(struct cluster *c, const json_t *contacts);

#endif
