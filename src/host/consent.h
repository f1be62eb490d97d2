/* Before a host follows a forced recovery, it asks the other hosts of its own generation whether
 * they know a reason against that. Thread: the control loop. */
#ifndef HOST_CONSENT_H
#define HOST_CONSENT_H

#include "tessera/host.h"

/* Of several answers, the last one in this list counts. */
enum consent {
    CONSENT_GIVEN,
    CONSENT_OPEN,          /* a host runs, and has not answered */
    CONSENT_LATER_CHANGES, /* a host may have a user's change that the recovery lacks */
    CONSENT_COPY,          /* the recovered host has run in this generation since */
};

struct consent_call {
    struct peer_call call;
    uint64_t member;
};

/* A zeroed one is idle. */
struct consent_round {
    struct local_host *h;
    void (*done)(struct consent_round *round);
    struct generation fork;
    enum consent result;
    size_t waiting; /* calls under way */
    char *text;
    struct consent_call calls[CLUSTER_HOSTS_MAX];
};

/* @received is authentic, and tells of the recovery @fork. False: `result` is there at once.
 * Otherwise `done` runs later, unless the host stops. */
bool consent_ask(struct consent_round *round, const struct generation_statement *received,
                 const struct generation *fork);
/* The reply to another host's question about the @statement, or NULL if that is not authentic. */
json_t *consent_answer(struct local_host *h, const json_t *statement);

#endif
