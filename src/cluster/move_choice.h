/* Decides whether the admin endpoint or the leadership should leave a host that still runs
 * (move_choice.c). Pure, and private to cluster/. */
#ifndef CLUSTER_MOVE_CHOICE_H
#define CLUSTER_MOVE_CHOICE_H

#include "cluster/endpoint/move_cause.h"
#include "tessera/cluster.h"

/* The flaws for which one of two hosts gives its vote to the other one. */
enum { MOVE_GIVES_VOTE = FLAW_STOPPING | FLAW_NO_COMMIT | FLAW_MAINTENANCE };

/* The reasons for a move, from the most urgent one on. move_choice.c has the rule of each. */
enum move_rule {
    RULE_LEADER_CUT_OFF,
    RULE_LEADER_FULL,
    RULE_LEADER_HANGS,
    RULE_LEADER_SLOW,
    RULE_LEADER_REMOVED,
    RULE_LEADER_DAMAGED,
    RULE_LEADER_CLOSED,
    RULE_LEADER_DELAYED,
    RULE_BORROWER,
    RULE_HOLDER_NO_ADDRESS,
    RULE_HOLDER_UNREACHABLE,
    RULE_HOLDER_HALTED,
    RULE_HOLDER_FULL,
    RULE_HOLDER_DEAF,
    RULE_HOLDER_HANGS,
    RULE_HOLDER_ISOLATED,
    RULE_HOLDER_NO_KEYSTONE,
    RULE_HOLDER_DELAYED,
    RULE_HOLDER_TOO_OLD,
    RULE_HOLDER_IN_MAINTENANCE,
    RULE_HOLDER_DRAINED,
    RULE_LEADER_GIVES_VOTE,
    RULE_LEADER_WITNESS,
    MOVE_RULES
};

/* A host's delay, if it is much longer than that of others. Each value includes the one before. */
enum move_delay { DELAY_NONE, DELAY_TOO_LONG_TO_LEAD, DELAY_TOO_LONG_TO_HOLD };

struct move_host {
    uint64_t id;
    unsigned flaws;
    enum move_delay delay;
    uint64_t report_ms; /* when its last report came */
    bool serving;       /* its transfers at the virtual IP make progress */
    bool transfers;     /* it has any there, even if they stand still */
    bool borrows;       /* it has the virtual IP without the role */
    bool voter;
    bool succeeds;   /* of two hosts, it is to become the only voter (members/pair.c) */
    bool only_votes; /* it answers heartbeats, but nothing larger gets through */
    uint64_t log_index, sync_ms;
    uint64_t keystone_age_ms; /* since Keystone last worked for it */
};

/* What the leader knows. Times are on one monotonic clock, which does not show 0. */
struct move_view {
    const struct move_host *hosts;
    size_t count;
    uint64_t leader, holder, commit_index, now_ms;
    uint64_t proven_ms; /* when the last trial was committed; 0: none was */
    uint64_t finished;  /* this holder has just said that it waits for no transfer; 0: none has */
    bool virtual_ip;    /* the admin endpoint has one */
    bool address_moves, leadership_moves;
    bool keeps_lead; /* the members are changing, or a handover has just failed */
};

/* What one round passes on to the next. It begins as zeros. */
struct move_memory {
    struct move_case {
        uint64_t from, since_ms; /* since then, leaving that host would have helped */
        bool was_serving;        /* at that time */
    } cases[MOVE_RULES];
};

struct move_choice {
    enum { CHOICE_NOTHING, CHOICE_TRIAL_COMMIT, CHOICE_ADDRESS, CHOICE_LEADERSHIP } step;
    bool finish_transfers; /* besides that step, the holder shall wait for its transfers */
    enum move_rule rule;   /* for which something moves */
    uint64_t to;           /* for the leadership, 0 is any voter */
    unsigned flaw;         /* for which it moves */
    enum move_cause cause; /* for the address */
    const char *why;       /* a sentence for the leadership; for the address, as "is drained" */
};

/* The order of the hosts does not matter. */
struct move_choice move_choice_next(const struct move_view *view, struct move_memory *memory);
/* The move that would follow sooner or later if the address went to @holder, or CHOICE_NOTHING. */
struct move_choice move_choice_after(const struct move_view *view, uint64_t holder);
/* The voter to which the leader hands over when it stops, or is asked to. 0: none of them is fitter
 * than another. */
uint64_t move_choice_next_leader(const struct move_view *view);

#endif
