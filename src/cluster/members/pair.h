/* A cluster of exactly two members (docs/adr/0012-two-hosts.md). Private to cluster/.
 *
 *   pair.c        whether this host is in step; the vote at a planned stop; the address
 *   fence.c       when the other host is switched off
 *   fence_hook.c  the program that does it
 *   fence_agent.c what is known of the programs of ClusterLabs
 *   survivor.c    this host serves while the other one is silent
 *   takeover.c    this host goes on alone */
#ifndef CLUSTER_MEMBERS_PAIR_H
#define CLUSTER_MEMBERS_PAIR_H

#include "cluster/internal.h"
#include "tessera/cluster/pair.h"
#include "tessera/consensus/pair.h"

/* What the other host reported last. It is kept while there is no leader to pass reports on. */
struct pair_other {
    uint64_t raft_id;
    bool hands_over, survives, fences;
    uint64_t fence_timeout_ms;
};

struct fencing {
    struct fence_call call, question;
    bool calling, asking, failed;
    bool broken;              /* the last call showed that the hook cannot be relied on */
    uint64_t called_ms;       /* when that call ended */
    uint64_t tried_for;       /* the host that it was about; 0: there was no call yet */
    uint64_t stamp, watch_ms; /* of the hook's files at that call; when they were last compared */
    struct cluster_op *asker; /* waits for the question */
    uint64_t term;            /* when the call began */
    uint64_t turn;            /* how many turns this host has used in the present silence */
    char failure[ERR_MSG_SIZE];
    uint64_t
        off_stamp; /* of the hook's files when `off` last failed; that counts until they change */
    char off_failure[ERR_MSG_SIZE];
    /* in the present silence */
    enum link_loss link, worst_link; /* at the last look; at any look */
    uint64_t link_back_ms;           /* when a link came back; 0: none did */
    uint64_t looked_ms;              /* when the last look at the links and the other host began */
    bool looking;
    unsigned unanswered;   /* looks in a row that found no sign of the other host */
    uint64_t confirmed_ms; /* when the hook said "off"; 0: no such word waits to be believed */
};

struct pair {
    struct cluster *c;
    struct pair_options o;
    struct timer timer;
    struct consensus_pair now; /* as of the last pair_look */
    struct pair_other other;
    uint64_t looked_ms;
    uint64_t led_ms;     /* when this host last knew a leader, or started */
    uint64_t in_step_ms; /* since when this host is in step; 0: it is not */
    struct consensus_read read;
    bool reading, read_counts;
    bool met_generation;           /* another one, since this host last knew a leader */
    struct consensus_span pending; /* the entries whose commands deny access now */
    bool pending_unknown;          /* this release cannot tell what they revoke */
    bool leaving;                  /* the process stops, and has given the admin endpoint away */
    /* leader */
    uint64_t transfer_next_ms;
    bool paired;          /* the other host may still believe that there are two voters */
    uint64_t unpaired_ms; /* when that ended */
    uint64_t removal_sent;
    bool telling;
    struct fencing fencing;
};

/* pair.c */
struct pair *pair_new(struct cluster *c);
void pair_start(struct cluster *c);
void pair_close(struct cluster *c); /* cluster_unpend frees the memory */
/* Brings c->pair up to date, and returns it. */
struct pair *pair_look(struct cluster *c);
/* Whether this host certainly has every acknowledged change. */
bool pair_in_step(struct cluster *c);
void pair_other_name(struct cluster *c, char out[64]);
void pair_report(struct cluster *c, json_t *report);
/* @hosts: their records. */
void pair_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);
/* Leader: the change of the voters to make now, instead of @change. */
struct voters_change pair_duty(struct cluster *c, const struct hosts *hosts,
                               struct voters_change change);
/* Leader: that host is stopping, and new data shall not wait for it. */
bool pair_host_leaves(struct cluster *c, uint64_t host);
/* The process stops. Whether it should wait until the other host has its vote back; and whether it
 * should wait until the other host has taken this one's. */
bool pair_awaits_return(struct cluster *c);
bool pair_awaits_handover(struct cluster *c);
/* Holder: whether it keeps the admin endpoint without a leader, after a renewal that was sent at
 * @renewed_ms. */
bool pair_keeps_endpoint(struct cluster *c, uint64_t renewed_ms);
/* Leader: whether @holder may be doing that, so that its lease never ends by itself. */
bool pair_holder_may_stay(struct cluster *c, uint64_t holder);
/* @op asks to rejoin. True: it is the other host with an older disk, and nobody leads without it.
 * So this host has begun a takeover, and has answered. */
bool pair_goes_on_without(struct cluster_op *op);

/* survivor.c */
/* Whether this is one of two hosts, the setting is on, and the other host follows it too. */
bool survivor_enabled(struct cluster *c);
/* Whether this host also has no leader, is in step, and has met no other generation. */
bool survivor_serves(struct cluster *c);
void survivor_publish(struct cluster *c); /* for cluster_health */
/* Advises the setting in an upgraded cluster, until the operator has chosen a value. */
void survivor_note(struct cluster *c, json_t *notes);
void survivor_start(struct cluster *c);
void survivor_close(struct cluster *c);

/* fence.c */
void fence_tick(struct cluster *c);
void fence_close(struct cluster *c);
void fence_op_status(struct cluster_op *op);

/* fence_agent.c: the seconds that @program may take by default to switch a host off, or 0. */
unsigned fence_agent_seconds(const char *program);

/* takeover.c */
void takeover_begin(struct cluster *c, bool complete); /* @complete: this host is in step */
void takeover_op(struct cluster_op *op);

#endif
