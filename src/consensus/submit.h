/* What submit.c (proposals of this host) and propose.c (a leader's batches) share. */
#ifndef CONSENSUS_SUBMIT_H
#define CONSENSUS_SUBMIT_H

#include "consensus/host.h"

enum {
    LONG_BYTES = 8 * 1024,    /* longer commands take turns with the others */
    FORWARD_COUNT_MAX = 4096, /* commands in one FORWARD message */
    /* how many messages with long commands may be out at a time */
    FORWARDS_LONG_MAX = 2,
    /* batches in the log that are not applied yet, if each one is full */
    BATCHES_FLYING_MAX = 3,
    /* total size of the commands that wait here; above it no long ones are accepted */
    SUBMIT_BYTES_MAX = 64 * 1024 * 1024,
};

enum proposal_state {
    PROPOSAL_QUEUED,
    PROPOSAL_FORWARDED,
    PROPOSAL_ACCEPTED,
    PROPOSAL_RESTING,
    PROPOSAL_STRAY, /* nobody waits for it any more, but it may still be applied */
};

struct proposal {
    struct list link;
    uint8_t id[COMMAND_ID_SIZE];
    struct list requests;
    enum proposal_state state;
    uint64_t index, seq, due_ms;
    size_t size;
    unsigned tries;
    bool left; /* it has left this host, so it may be applied whatever this host hears */
};

static inline bool is_long(size_t size)
{
    return size > LONG_BYTES;
}

/* The command of a proposal that is queued or sent. */
const struct consensus_submit *proposal_request(const struct proposal *p);
/* The proposal is on its way. It waits until it is applied, or until it is time to send it
 * again. */
void proposal_sent(struct consensus *c, struct proposal *p, enum proposal_state state);

/* propose.c */
void propose_init(struct consensus *c);
void propose(struct consensus *c);
void propose_leader_changed(struct consensus *c);
/* An entry with this command was applied here, or its index was applied without it. */
void propose_landed(struct consensus *c, const uint8_t id[COMMAND_ID_SIZE]);
void forwards_refuse(struct consensus *c);
void propose_free(struct consensus *c);

#endif
