/* The clients that are connected to the virtual IP. A holder that has lost its link or its power
 * cannot reset their connections, and a client that only receives would wait for ever. So the
 * holder names its clients in its reports, and the next holder makes each of them send a packet,
 * which its kernel answers with a reset. Thread: the control loop, except where a job is named. */
#ifndef CLUSTER_ENDPOINT_CLIENTS_H
#define CLUSTER_ENDPOINT_CLIENTS_H

#include "tessera/base/json.h"
#include "tessera/cluster/endpoint.h"

enum {
    CLIENTS_MAX = 256, /* in a report, which every host gets twice a second */
    /* A new holder reminds clients the first so many times that it sets the address. Packets get
     * lost, and the last report of the previous holder may come a second late. */
    CLIENTS_REMINDERS = 8,
};

/* It starts as zeros. The lists in JSON are [[local, peer], ...], or NULL. */
struct clients {
    json_t *present; /* the clients at read_ms */
    json_t *former;  /* those that this host had when it reset them, which they may have missed */
    /* {host id: list}: what the other hosts reported last. A new leader forgets their reports. */
    json_t *heard;
    uint64_t read_ms;
    /* the pool's thread uses these while a job runs */
    struct virtual_ip_client to_remind[2 * CLIENTS_MAX], read[CLIENTS_MAX];
    size_t remind_count, read_count;
    bool was_read;
};

/* @report is the endpoint's part of a report of another host. */
void clients_heard(struct clients *k, uint64_t host, const json_t *report);
/* Takes what `heard` was in the previous process. */
void clients_inherit(struct clients *k, json_t *heard);

/* A job is about to set the address, after @sets others since this host took it. */
void clients_job_start(struct clients *k, unsigned sets);
/* A job calls these two. */
void clients_remind(struct clients *k, const struct endpoint_options *o);
void clients_read(struct clients *k, struct virtual_ip_net *net);
void clients_job_done(struct clients *k, bool reset, uint64_t now_ms);

/* Adds "clients" to the endpoint's part of this host's report, if it has had any lately. */
void clients_report(const struct clients *k, uint64_t now_ms, json_t *report);
void clients_close(struct clients *k);

#endif
