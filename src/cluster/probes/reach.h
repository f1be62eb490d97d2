/* Which ports of other hosts this host reaches, and which hosts clients cannot reach (reach.c).
 * Private to cluster/; control loop. */
#ifndef CLUSTER_PROBES_REACH_H
#define CLUSTER_PROBES_REACH_H

#include "cluster/internal.h"

struct host_seen;

enum reach_port { REACH_API, REACH_DATA, REACH_CONSENSUS, REACH_PORTS };

struct reach *reach_new(void);
void reach_free(struct reach *reach);
void reach_probe(struct cluster *c);                  /* every host */
void reach_report(struct cluster *c, json_t *report); /* every host */
/* this host failed to reach it several times in a row */
bool reach_missed(struct cluster *c, uint64_t host);
/* leader: finds hosts that clients cannot reach */
void reach_duty(struct cluster *c);
/* Leader: whether it has listened so briefly that reports against @s may still be missing. Until
 * then, the verdicts of the previous leader stand. */
bool reach_awaits_evidence(struct cluster *c, const struct host_seen *s);
bool reach_cut(struct cluster *c, uint64_t host); /* according to the leader */
bool reach_port_missed(struct cluster *c, uint64_t host, enum reach_port port); /* by this host */
/* Whether this host's own firewall keeps it from that port of some other host. */
bool reach_is_filtered(struct cluster *c, enum reach_port port);
/* Whether it stopped the last attempt at that port of @host, which may be down. */
bool reach_port_filtered(struct cluster *c, uint64_t host, enum reach_port port);
/* Like reach_missed, unless this host's own firewall explains that. */
bool reach_blames(struct cluster *c, uint64_t host);
bool reach_report_blames(const json_t *report, uint64_t host); /* the same for another host */
/* Whether a connection to its consensus port has failed in the last @ms. That port is also tried
 * while the host is down. */
bool reach_failed_within(struct cluster *c, uint64_t host, uint64_t ms);
/* Like reach_port_missed for any host of a status, by its report. */
bool reach_missed_by(struct cluster *c, const struct host *from, uint64_t host,
                     enum reach_port port);
/* Whether @host and some other host cannot connect for consensus, so that it misses changes. */
bool reach_blocked(struct cluster *c, const struct hosts *hosts, uint64_t host);
/* ports between the hosts that are blocked */
void reach_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);
/* Whether this host has tried the API of @host, and the last attempt succeeded. Unlike in
 * reach_missed, one miss is enough to say no. */
bool reach_api_answered(const struct cluster *c, uint64_t host);
bool reach_port_answered(struct cluster *c, uint64_t host,
                         enum reach_port port); /* the last time */
/* Tries the APIs that this host has missed again at once, because their hosts may just have
 * started. */
void reach_retry_apis(struct cluster *c);
bool reach_retry_runs(struct cluster *c, uint64_t host);
/* Another host says whether it fails to connect to the consensus port of this one. */
void reach_note_blocked(struct cluster *c, bool blocked);
void reach_forget(struct cluster *c, uint64_t host); /* it has left the cluster */

#endif
