/* What surrounds the cluster service of host 1 in its tests: the group behind its log, the other
 * hosts and the disks. A test sets in `w` what they are like, and finds there what they were asked.
 */
#ifndef TEST_CLUSTER_PLAYED_H
#define TEST_CLUSTER_PLAYED_H

#include "../meta/fixture.h"
#include "cluster/internal.h"
#include "played_pair.h"
#include "repair/lost.h"
#include "sim_loop.h"
#include "tessera/chunk/claims.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/index_check.h"
#include "tessera/chunk/orphans.h"
#include "tessera/chunk/packing.h"
#include "tessera/chunk/verify.h"
#include "tessera/chunk/pieces.h"
#include "tessera/consensus/contact.h"
#include "tessera/repair/scrubber.h"
#include "tessera/repair.h"
#include "tessera/repair/backlog.h"

enum {
    SELF = 1,
    SERVICE_HOSTS_MAX = 5,
    BEAT_MS = 250,
    SUSPECT_MS = 2000,
    DOWN_MS = 5000,
    REPAIR_MS = 60000,
    ELECTION_MS = 500,
    TOKEN_LIFE_S = 3600,
    GIB = 1 << 30,
    PLAYED_CHUNKS = 40, /* of each image */
};

extern const uint8_t service_key[32];

/* A host as it shows itself; of host 1 only `told` counts. */
struct played_host {
    bool silent;       /* nothing comes from it, and nothing arrives there */
    bool unheard;      /* nothing comes from it but answers */
    bool ended;        /* its port refuses connections */
    bool still_votes;  /* consensus hears it, whatever becomes of its reports */
    uint64_t deaf_ms;  /* since then it has answered no heartbeat; 0: it answers all */
    bool loses_data;   /* only calls with a body get no answer from it */
    json_t *told;      /* members that its reports have besides the usual ones, or instead */
    uint64_t reported; /* how many reports it sent */
    int refused;       /* what the last one was answered with */
    json_t *answer;    /* and the answer itself */
    int64_t clock_us;  /* how far its clock is ahead */
    uint64_t stays_at; /* it applies nothing after that index; 0: it does */
    /* what its disk has of any image: of host 1 only `wiped` counts */
    bool wiped;               /* no manifest */
    uint64_t gone;            /* chunks without a file, a bit for each */
    uint64_t rotten;          /* chunks that turn out to be bad when they are read */
    int64_t used_bytes;       /* what it has of any chunks that it is asked about */
    bool unindexed;           /* its index does not know the manifest */
    const char *unrecorded;   /* the items of its list of orphans, as JSON; NULL: none */
    bool failed_disk;         /* its answers say so, whatever its reports say */
    int check_code;           /* it fails that call with this code */
    const char *check_answer; /* or gives this answer */
    uint64_t check_ms;        /* how long the call takes */
    unsigned checks;          /* how often it was called */
};

struct service {
    struct sim *sim;
    struct loop *loop;
    struct store s;
    struct cluster *c;
    struct cluster_options o;
    struct cluster_load *load;
    struct peer_service peers;
    struct peer_net net;
    struct consensus_status group;
    /* by id, from 1; some tests record more than they play */
    struct played_host hosts[CLUSTER_HOSTS_MAX + 1];
    unsigned host_count;
    bool no_majority;  /* nothing is committed, no read confirmed */
    bool store_fails;  /* calls of the store may fail */
    bool keeps_lead;   /* the group was told that only the service hands over */
    bool keeps_events; /* else what would store them is refused, as it is no other test's matter */
    json_t *commands;  /* all that were applied, in order */
    struct chunks_stats disk;
    struct manifest (*manifest_of)(const struct chunk_id *id); /* NULL: all are empty */
    struct replicator_stats replicas;
    uint64_t repair_rate;
    bool packing;
    bool yielding;
    struct chunk_id lost[REPLICATOR_LOST_MAX];
    uint64_t lost_count;
    size_t orphans_removed; /* so far, and for which time at last */
    int64_t orphans_before_us;
    /* leadership is handed over */
    uint64_t transfer_to;
    unsigned transfers;
    int transfer_refused;
    uint64_t behind; /* this member never catches up, so that it gets no vote */
    consensus_change_cb behind_cb;
    void *behind_arg;
    int change_refused; /* changes of members are refused at once, with this code */
    consensus_change_cb transfer_cb;
    void *transfer_arg;
    /* the last operation that another host was asked for, and what is answered */
    uint64_t called_host;
    json_t *called;
    int call_code;
    const char *call_answer; /* as JSON, ' for " */
    /* the same of this host's reports to the leader */
    json_t *report;
    uint64_t reported_to;
    int report_code;
    const char *report_answer;
    /* callbacks of the service */
    unsigned minutes, twice, probes, clocks;
    int64_t clock_us;
    uint64_t unreached; /* hosts whose API does not answer, a bit for each */
    char rebuild[64], address[64], notice[64];
};

extern struct service w;

/* --- the group behind the log --------------------------------------------------------------- */

struct consensus_member *member_of(uint64_t id);

/* --- the other hosts ------------------------------------------------------------------------ */

__attribute__((format(printf, 1, 2))) char *quoted(const char *fmt, ...);
void played_call(struct peer_net *net, struct peer_call *call);

/* @head is taken over. */
void arrives(uint64_t from, enum peer_call_type type, json_t *head);

/* One report of host @id, now. */
void tells(uint64_t id);

#endif
