/* Whether anybody has lately reached the API of a host (api_reached.c). Private to cluster/;
 * control loop. */
#ifndef CLUSTER_PROBES_API_REACHED_H
#define CLUSTER_PROBES_API_REACHED_H

#include "cluster/internal.h"

/* For so long after the last handshake, established connections speak for a host. The leader then
 * needs up to six seconds for its verdict. */
enum { HANDSHAKE_COUNTS_MS = 38000 };

struct api_reached *api_reached_new(void);                  /* release it with free() */
void api_reached_report(struct cluster *c, json_t *report); /* every host */
/* While there is no leader, another host says whether it fails to reach the API of this one. */
void api_reached_note_missed(struct cluster *c, bool missed);
bool api_reached_is_denied(struct cluster *c);                 /* it has just said yes */
bool api_reached_by_clients(struct cluster *c, uint64_t host); /* lately, at the virtual IP */
/* How long before that report another machine last connected to its host's API. Returns @otherwise
 * if the report does not say. */
uint64_t api_reached_handshake_age_ms(const json_t *report, uint64_t otherwise);
/* Whether hosts on the clients' network have tried to reach @host, and neither they nor a client
 * have succeeded lately. The fault may be at either end. */
bool api_reached_by_nobody(struct cluster *c, const struct hosts *hosts, uint64_t host);
/* Whether this host has taken over, its own firewall still keeps it from the other host's data
 * port, and no client has come since it started. */
bool api_reached_took_over_behind_firewall(struct cluster *c);

#endif
