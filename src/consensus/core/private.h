/* Shared by the files of this folder only. */
#ifndef CONSENSUS_CORE_PRIVATE_H
#define CONSENSUS_CORE_PRIVATE_H

#include "consensus/core/core.h"
#include "consensus/core/guard.h"
#include "consensus/core/libraft.h"
#include "tessera/base/assert.h"
#include "tessera/base/list.h"

/* A CHANGE entry of the log (or the marker's). */
struct conf_entry {
    uint64_t index;
    struct payload *bytes;
};

/* What a follower must still be sent. libraft believes that everything up to @end has left. We send
 * what fits into the byte window, and no CHANGE that is not durable here yet (R11). */
struct flow {
    uint64_t id;
    uint64_t next, end;
    /* the follower knows that everything up to here is committed, unless a message was lost */
    uint64_t commit_sent;
    /* what the follower had when it last reported progress, or when the first entries were sent */
    uint64_t match, moved_ms;
    uint64_t again; /* the entry to which the flow last went back; 0: it has not */
    unsigned tries; /* how often these entries were sent again since */
    /* refusals of what it has confirmed, since it last accepted anything, and the first one's time
     */
    unsigned denials;
    uint64_t denied_ms;
};

/* The elections since this host last knew a leader (election.c). */
struct election {
    unsigned rounds;                   /* in which it has voted */
    uint64_t write_began_ms, voted_ms; /* when its last vote was decided, and when it was durable */
    uint64_t due_ms;                   /* it begins no new round before this */
    uint64_t progress_ms;
    uint64_t won_ms, votes_took_ms; /* of the last election that it has won */
};

struct core {
    struct core_options options;
    struct raft raft;
    char *address;
    uint64_t now_ms;
    int failed;
    const char *contradiction; /* see core_contradiction */
    bool running;              /* the event loop is running, and libraft is not re-entrant */

    struct entries log;
    struct conf_entry confs[MEMBERS_MAX * 4]; /* oldest first; see conf_push */
    unsigned conf_count;
    struct conf conf; /* the newest, decoded */

    uint64_t commit;  /* R15: libraft's commit index can decrease, this one cannot */
    uint64_t durable; /* our log is on disk up to here */
    uint64_t written; /* handed to the log up to here */
    /* entries on disk or on their way there are invalid from here on; 0 = none are */
    uint64_t truncate;
    uint64_t leader_index;
    uint64_t heard_ms, heard_commit; /* when a leader spoke last, and what it has committed */
    bool installing;
    bool yields; /* R19: to another candidate, for the present round of pre-votes */

    /* The vote that must be durable before anything else happens. */
    bool vote_wanted, vote_solo;
    uint64_t vote_term, voted_for;
    struct election election;

    struct list events; /* events that wait for the vote */
    struct list held;   /* messages that wait for the vote */

    struct flow flows[MEMBERS_MAX];
    unsigned flow_count;
};

struct core_held {
    struct list link;
    uint64_t to;
    struct message m; /* no append */
};

enum core_event_kind {
    EVENT_MESSAGE,
    EVENT_TIMEOUT,
    EVENT_WRITTEN,
    EVENT_NOOP,
    EVENT_SNAPSHOT,
    EVENT_INSTALL,
    EVENT_INSTALLED,
};

struct core_event {
    struct list link;
    enum core_event_kind kind;
    uint64_t from;
    struct message m; /* append: entries without data, see payloads */
    struct payload **payloads;
    unsigned count;
    /* snapshots */
    struct marker marker; /* conf is in `conf` */
    struct payload *conf;
    uint64_t term, keep_from;
};

/* What a step needs to know about its event. */
struct core_step {
    struct raft_entry *entries; /* the entries that libraft got */
    struct payload *const *payloads;
    bool stale;       /* R1 */
    bool timeout_now; /* R13 */
    bool took_entries;
};

/* core.c */
void core_clock(struct core *core, uint64_t now_ms);
int core_events(struct core *core, uint64_t now_ms);

/* core/step.c: core_step returns libraft's code, and the caller knows what a refusal means. */
int core_fail(struct core *core, int code, const char *what);
/* Fails with TSR_ECORRUPT, because another host's log belongs to another history. */
void core_contradict(struct core *core, const char *what);
int core_step(struct core *core, struct raft_event *ev, struct core_step *step);
void core_settle_commit(struct core *core);

/* core/events.c */
void core_give(struct core *core, struct core_event *ev);
int core_submit_entry(struct core *core, enum raft_entry_type type, struct payload *payload);

/* core/election.c */
void election_vote_written(struct core *core);
void election_note_message(struct core *core, const struct message *m);
void election_settle(struct core *core); /* after each step */
/* The election timeout for the next time-out event. */
unsigned election_timeout_ms(const struct core *core);

/* core/flow.c */
void core_emit(struct core *core, uint64_t to, const struct message *m);
void core_release_held(struct core *core);
void core_drop_held(struct core *core);
void flow_reset(struct core *core);
void flow_append(struct core *core, const struct raft_message *rm);
void flow_lost(struct core *core, uint64_t id); /* messages on their way there will not arrive */
/* Notes a reply. True: the follower has forgotten entries that it confirmed. */
bool flow_forgotten(struct core *core, uint64_t id, bool accepted, bool denied);
void flow_flush(struct core *core, uint64_t id); /* 0 = all */

/* core/memberships.c */
int conf_push(struct core *core, uint64_t index, struct payload *bytes);
int conf_truncate(struct core *core, uint64_t index);
void conf_cut(struct core *core, uint64_t index);
void conf_clear(struct core *core);
int conf_to_raft(const void *data, size_t size, struct raft_configuration *out);

/* core/heap.c: libraft's memory never runs out, because the process ends instead. */
void core_heap(void);

#endif
