/* Private parts of the cluster service. Everything runs on the control loop. */
#ifndef CLUSTER_INTERNAL_H
#define CLUSTER_INTERNAL_H

#include "cluster/backfill.h"
#include "cluster/endpoint/move_cause.h"
#include "cluster/staged.h"
#include "cluster/members/voters.h"
#include "cluster/purger.h"
#include "cluster/members/missed.h"
#include "cluster/status/service_tokens.h"
#include "tessera/cluster.h"
#include "tessera/cluster/host.h"

enum {
    /* how often each host reports to the leader, and the leader runs its duties */
    REPORT_EVERY_MS = 500,
    LEASE_RENEW_MS = 500, /* how often the admin endpoint renews its lease */
    /* counted from when a renewal was sent; the admin endpoint acts only within this time */
    LEASE_VALID_MS = 2000,
    LEASE_EXPIRY_MS =
        /* counted from when the leader answered a renewal; only afterwards it grants the role
         * again */
    3000,
    ASSESS_EVERY_MS =
        /* how often the leader judges the others' reports; duties run more often while planning */
    200,
    CONTACT_LOST_MS = 2000, /* after this time without proof of a quorum the host is not ready */
    CLOCK_SKEW_MS = 2000,   /* a clock that deviates by more is reported and corrected */
    SYNC_SLOW_MS = 250,     /* a log write that takes this long is slow: half an election */
};

/* What this host, while it leads, knows about another host or itself. */
struct host_seen {
    uint64_t id;
    /* monotonic time of the last report; 0 = there was none since this host leads */
    uint64_t report_ms;
    uint64_t
        first_ms;     /* silence counts from here or from report_ms, if that is later (leading.c) */
    uint64_t back_ms; /* when its reports came again after a silence; 0: there was none */
    /* when the last up or down command was sent, so that it is not sent twice */
    uint64_t up_again_ms;
    uint64_t unable_ms;        /* since when it reports that it cannot commit; 0: it can */
    uint64_t pulled_ms;        /* when this leader last asked for a report */
    uint64_t missed_ms;        /* when it last missed a roll call (roll_call.h); 0: it answered */
    uint64_t reported_ms;      /* when the host's record was last corrected with what it reports */
    struct host_report report; /* the last one; it holds a reference (host_report_keep) */
    int64_t clock_us;          /* its clock, relative to the start of loop_now_ns */
    int64_t bytes_out_before;  /* of the report that client_load.c saw last */
    bool clock_known;
    bool diverged; /* its store differed from the leader's at the last comparison */
    bool cut;      /* clients cannot reach it (reach.c) */
};

/* members/duplicate_process.c: what was last seen of a host's process. */
struct life {
    uint64_t raft_id, mark, starts;
    uint64_t applied;  /* the highest index that it said it had applied, in any life */
    uint64_t heard_ms; /* when it was known to be alive; 0: its connection has ended since */
    uint64_t gone_ms;  /* when the connection ended */
    /* the process that was refused because another one was alive, and since when */
    uint64_t live_mark, live_since_ms;
    uint64_t asked_ms, twice_ms;
};

/* reach.c: what this host knows about a port of another host. */
enum reach_port { REACH_API, REACH_DATA, REACH_CONSENSUS, REACH_PORTS };
struct reach {
    uint64_t host;
    enum reach_port port;
    unsigned misses; /* failed attempts in a row */
    bool pending;
};

enum { WATCH_CHANGES = 16 };
/* A host stopped leading. If its process has ended since, that explains the change. */
struct leader_change {
    uint64_t at_ms, host; /* 0: unknown, the first leader that this host knows */
    int64_t life;         /* of the process that led */
};
/* status/symptoms.c: what is remembered to recognize trouble. */
struct symptoms {
    uint64_t term, leader_ms; /* the term of the last known leader, and when there was one */
    uint64_t leader_host;
    struct leader_change changes[WATCH_CHANGES]; /* the last ones, in a ring */
    unsigned change, asked;
    bool removed; /* the others say that this host no longer belongs to the cluster */
    bool blocked; /* another host says that it cannot connect to this one, for consensus */
    /* leader */
    uint64_t commit, commit_ms, commit_before;
};

/* A request to the cluster service, from this host or another one. Ends with op_done, once. */
struct cluster_op {
    struct cluster *c;
    json_t *args;  /* never NULL */
    uint64_t from; /* the asking host; this host's own id for local requests */
    void (*done)(struct cluster_op *op, int status, json_t *result, const struct err *err);
    void *arg;
    void *state; /* belongs to the method */
};
/* Takes the reference to @result. */
void op_done(struct cluster_op *op, int status, json_t *result, const struct err *err);
void op_fail(struct cluster_op *op, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* jobs/noted.c: a job that a client drives through this host. */
enum { NOTED_MAX = 16 };
struct noted_job {
    char id[40], kind[16], subject[80], by[80];
    int64_t begun_us, done, total; /* bytes; -1: unknown */
    uint64_t seen_ms;
    bool canceled;
};

struct cluster {
    struct cluster_options o;
    struct timer report_timer, lease_timer, duty_timer;
    struct meta_watch records; /* of the hosts */
    bool started, closing, stopping;
    bool stops_soon; /* it was told to stop, but first waits for its transfers as a full member */
    void (*close_cb)(void *arg);
    void *close_arg;
    size_t pending; /* calls in flight that use our memory */

    /* leadership */
    bool leader;
    uint64_t leader_since_ms, leader_term;
    struct host_seen seen[CLUSTER_HOSTS_MAX];
    size_t seen_count;
    bool changing_members, handing_over;
    uint64_t promoting; /* the member that is to get a vote now; 0: none */
    uint64_t handover_next_ms, slow_since_ms;
    struct pair *pair; /* members/pair.h */
    struct symptoms watch;
    struct reach reach[CLUSTER_HOSTS_MAX * REACH_PORTS];
    size_t reach_count;
    uint64_t reach_ms, reach_ports_ms, reach_serving_until_ms, assessed_ms;
    uint64_t minute_ms;
    struct purger purger;
    uint64_t rotation_next_ms; /* certificates/rotation.c */

    /* planner */
    struct planner *planner; /* while it walks */
    struct list surveys;     /* placement/survey.c: questions, the first of which is looked into */
    struct timer survey_timer;
    struct census *census;   /* status/census.c */
    struct history *history; /* status/history.h */
    struct service_watch *service_watch;
    struct token_lapse token_lapses[TOKEN_SERVICES];
    struct list guards; /* placement/guard.c: checks of what the hosts really hold */
    uint64_t departing; /* host_ops.c: this host has passed its guard and is leaving now; 0: none */
    bool plan_wanted, plan_running;
    bool plan_soon; /* replicas were moved or are on their way, so check again soon */
    size_t plan_pending;
    unsigned replicas_logged; /* the number that setting_note last logged */
    uint64_t yield_until_ms;  /* see client_load.c */
    uint64_t repair_rate;     /* bytes a second; 0: no limit */
    struct {
        uint64_t ms, bytes; /* the start of the present measurement, and what had come by then */
        uint64_t rate;      /* the last result, in bytes a second */
    } fetch_rate;
    struct {
        int64_t since_us;    /* when this host began to lack replicas; 0: it has all */
        uint64_t bytes;      /* what had come by then */
        uint64_t lacking_ms; /* when it last lacked some */
    } fetching;
    uint64_t plan_work_ns, plan_next_ms;

    struct noted_job noted[NOTED_MAX];
    struct backfill backfill;
    uint64_t orphans_next_ms; /* the next look for an order to remove them */
    json_t *volume_warnings;  /* disks/warnings.c; may be NULL */

    /* caches/ */
    json_t *cache_summaries; /* of their last reports, by id; may be NULL */
    struct list cache_admissions;

    /* imports */
    size_t import_pending;
    uint64_t import_next_ms, import_expire_ms;
    char task_after[64]; /* where the next check of tasks begins */
    struct staged_ages staged;

    /* admin endpoint */
    bool lease_pending;         /* a renewal is on its way */
    uint64_t lease_sent_ms;     /* on the admin endpoint: when the last answered renewal was sent */
    uint64_t lease_granted_ms;  /* the same, without those that one of two voters gave itself */
    uint64_t lease_epoch;       /* the epoch of that renewal */
    uint64_t lease_answered_ms; /* when this leader last answered a renewal */
    uint64_t released_epoch;    /* this host has given that epoch back and never uses it again */
    bool granting;
    uint64_t away_next_ms; /* the role does not move away from an unreachable holder before this */

    bool report_pending;
    struct host_work cannot; /* as in this host's last report */

    /* the time of day (clock.c) */
    int64_t clock_us; /* how far the cluster's time is ahead of this host's own clock */
    bool clock_known;

    /* one process for one identity (members/duplicate_process.c) */
    struct life lives[CLUSTER_HOSTS_MAX];
    size_t life_count;
    uint64_t refused_since_ms, refused_ms; /* times of refusals because another process is alive */

    /* room for metadata (status/metadata_space.c) */
    struct kv_stat map;
    uint64_t map_next_ms;
    bool no_creates;

    /* whether the stores agree (rejoin.c) */
    uint64_t started_ms;
    /* the index to compare (leader), or the requested one (other hosts) */
    uint64_t check_index, check_next_ms;
    /* when this leader last tried to hand over in order to rebuild */
    uint64_t hand_over_ms;

    /* events (events.c) */
    bool events_pending;
    uint64_t events_next_ms;
    json_t *warned; /* leader: the warnings that it sees, and since when */

    uint64_t sessions_next_ms; /* when to look for upload sessions of an earlier process */
    bool sessions_busy;

    struct missed missed;

    /* for other threads */
    atomic_bool a_cut; /* according to the leader, clients cannot reach this host */
    atomic_bool a_resting, a_may_survive, a_survivor, a_frozen, a_uninformed;
    atomic_bool a_removed; /* as watch.removed */
    atomic_bool a_ready, a_behind, a_leader, a_endpoint;
    uint64_t seen_leader; /* the last known leader */
    atomic_uint_fast64_t a_leader_host, a_endpoint_host, a_endpoint_epoch, a_contact_ms,
        a_parted_ms, a_lease_until_ms;
};

/* cluster.c */
uint64_t cluster_now(struct cluster *c);
/* one pending call has ended; this may complete the close */
void cluster_unpend(struct cluster *c);
void cluster_kick(struct cluster *c); /* run the duties soon */

/* send.c */
/* Submits a command. @cb (may be NULL) gets @arg. Takes the reference. */
typedef void (*cluster_submit_cb)(struct cluster *c, void *arg, int status, json_t *result,
                                  const struct err *err);
void cluster_submit(struct cluster *c, json_t *command, cluster_submit_cb cb, void *arg);
/* The same with a command id of the caller (NULL: a new one), so that it is applied only once. */
void cluster_submit_as(struct cluster *c, const uint8_t *id, json_t *command, cluster_submit_cb cb,
                       void *arg);
/* Submits the command that carries out @op. If the caller sent an Idempotency-Key, it gets that id,
 * so that a repeated request is recognized. */
void cluster_submit_for(struct cluster_op *op, json_t *command, cluster_submit_cb cb, void *arg);
bool op_keyed(const struct cluster_op *op);
/* A JSON call to another host. The result is borrowed. */
typedef void (*cluster_peer_cb)(struct cluster *c, void *arg, int status, json_t *result);
void cluster_peer(struct cluster *c, uint64_t host, enum peer_call_type type, json_t *head,
                  uint64_t timeout_ms, cluster_peer_cb cb, void *arg);
uint64_t cluster_leader_host(struct cluster *c); /* 0 = unknown */

/* state.c */
void state_publish(struct cluster *c); /* for cluster_health, which any thread may call */

/* report.c */
void report_send(struct cluster *c);         /* every host, every REPORT_EVERY_MS */
void report_received(struct cluster_op *op); /* leader */
void report_pull(struct cluster *c);         /* leader: asks hosts whose reports do not arrive */

/* health.c */
void health_duty(struct cluster *c);                           /* leader: up and down */
struct host_seen *health_seen(struct cluster *c, uint64_t id); /* NULL: none, or no room */
/* The last report of a host, or host_report_none. */
static inline const struct host_report *health_report(struct cluster *c, uint64_t id)
{
    const struct host_seen *s = health_seen(c, id);
    return s != NULL && s->report.json != NULL ? &s->report : &host_report_none;
}
/* What a host has last said that it cannot do. This host needs no leader to know that of itself. */
static inline struct host_work health_cannot(struct cluster *c, uint64_t id)
{
    return id == c->o.self ? c->cannot : health_report(c, id)->cannot;
}
/* Leader: another host has been unable to commit for as long as a silent one takes to count as
 * down. It will not finish its uploads and imports. */
bool health_stalled(struct cluster *c, uint64_t id);
bool health_fresh(struct cluster *c, uint64_t id); /* reported within suspect_ms (self: always) */
bool health_stops(struct cluster *c, uint64_t id); /* said last that its process ends */
/* This host has been leading for too short a time to have heard from that host, which may be up, as
 * its record says. */
bool health_awaited(struct cluster *c, uint64_t id);
/* All hosts as placement sees them, from their records and reports. */
size_t health_places(struct cluster *c, const struct hosts *hosts,
                     struct placement_host out[CLUSTER_HOSTS_MAX]);
/* The same from the store. 0: they are unknown, because a cluster has at least one host. */
size_t health_hosts(struct cluster *c, struct placement_host out[CLUSTER_HOSTS_MAX]);

/* addresses.c */
void addresses_report(struct cluster *c, json_t *report);           /* every host */
void addresses_heard(struct cluster *c, const struct host_seen *s); /* leader: of a report */
void addresses_update(struct cluster *c, struct host_seen *s, const struct host *host); /* leader */

/* lease.c */
void lease_renew(struct cluster *c);          /* holder */
void lease_on_renew(struct cluster_op *op);   /* leader */
void lease_on_release(struct cluster_op *op); /* admin endpoint: give the role back now */
/* leader: grant the role again after the lease has ended */
void lease_duty(struct cluster *c);
void lease_op_show(struct cluster_op *op);
void lease_op_move(struct cluster_op *op); /* for an operator, or for a holder that `stops` */
void lease_move(struct cluster_op *op, enum move_cause cause);
bool lease_held(struct cluster *c);

/* members/membership.c */
void members_duty(struct cluster *c);
/* What is known about each member, for voters_next. Returns the count. */
size_t members_view(struct cluster *c, const struct consensus_status *st, const struct hosts *hosts,
                    struct voters_member out[MEMBERS_MAX]);

/* handover.c */
void handover_duty(struct cluster *c, const struct consensus_status *st,
                   const struct voters_member *members, size_t count, const struct hosts *hosts);

/* host_ops.c */
void host_op_transfer(struct cluster_op *op);
void host_op_remove(struct cluster_op *op);
void host_op_role(struct cluster_op *op);

/* placement/client_load.c */
void client_load_tick(struct cluster *c); /* every host, after each round of reports */

/* planner.c */
void planner_want(struct cluster *c);
void planner_duty(struct cluster *c);
void planner_end(struct cluster *c); /* ends a running walk */

/* upload_sessions.c */
/* Ends the upload sessions of the hosts whose ids are in this array. */
void upload_sessions_hosts_gone(struct cluster *c, const json_t *ids);
void upload_sessions_end_own(struct cluster *c);
/* Appends all images with that status. */
void upload_sessions_images(struct meta_view *view, const char *status, json_t *out);

/* imports.c */
void imports_duty(
    struct cluster *c); /* leader: imports of hosts that are down, old staged data, old tasks */

/* reach.c */
void reach_probe(struct cluster *c);                  /* every host */
void reach_report(struct cluster *c, json_t *report); /* every host */
/* this host failed to reach it several times in a row */
bool reach_missed(struct cluster *c, uint64_t host);
/* leader: finds hosts that clients cannot reach */
void reach_duty(struct cluster *c);
bool reach_cut(struct cluster *c, uint64_t host); /* according to the leader */
bool reach_port_missed(struct cluster *c, uint64_t host, enum reach_port port); /* by this host */
/* Whether some host cannot connect to @host for consensus, so that it misses changes. */
bool reach_blocked(struct cluster *c, const struct hosts *hosts, uint64_t host);
/* ports between the hosts that are blocked */
void reach_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);

/* clock.c */
void clock_report(struct cluster *c, json_t *report);         /* every host */
void clock_heard(struct cluster *c, struct host_seen *s);     /* leader: of a report */
void clock_duty(struct cluster *c);                           /* leader */
void clock_answer(struct cluster *c, json_t *answer);         /* leader, to a report */
void clock_answered(struct cluster *c, const json_t *answer); /* the others */

/* status/symptoms.c */
void symptoms_publish(struct cluster *c, const struct consensus_status *st);
void symptoms_report(struct cluster *c, json_t *report);
uint64_t symptoms_ask(struct cluster *c);
void symptoms_answered(struct cluster *c, int status);
/* 0, TSR_EFORBIDDEN if @host left or its incarnation @raft_id (0: any) was replaced, or
 * TSR_EUNAVAILABLE if its record cannot be read. */
int symptoms_check_member(struct cluster *c, uint64_t host, uint64_t raft_id);
void symptoms_note(struct cluster *c, const struct host_report *before, json_t *report);
void symptoms_duty(struct cluster *c);
void symptoms_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);
/* Compares two hosts' cluster_options.settings. Returns a new array of the names that differ. */
json_t *symptoms_differing_settings(json_t *a, json_t *b);

/* warnings.c */
/* Adds a warning: a code of warning_codes.h, and a sentence for people. */
void status_warn(json_t *list, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Removes a character at the end that was cut, because JSON would not take the text. */
void text_end_whole(char *text);
/* Adds `health`, `service` and `warnings` to a status. @all: the hosts, as rendered for it.
 * @records is NULL if they cannot be read. */
struct live_tolerance;
void warnings_add(struct cluster *c, const struct consensus_status *st,
                  const struct live_tolerance *o, const struct hosts *records, const json_t *all,
                  json_t *out);

/* status/lost_data.c: replicas that this host lacks, and data that no host has */
void lost_report(struct cluster *c, json_t *report);
void lost_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);

/* status.c */
void status_op(struct cluster_op *op);
void status_op_hosts(struct cluster_op *op);
/* All hosts, as `host.list` shows them. A new reference. NULL: their records cannot be read. */
json_t *status_hosts(struct cluster *c);
/* The warnings of now, as a new reference. It also updates the four answers (service_watch.h).
 * NULL: the hosts' records cannot be read. */
json_t *status_warnings(struct cluster *c);

/* events.c */
void events_duty(struct cluster *c); /* leader */
void events_forget(struct cluster *c);

/* calls.c */
void calls_serve(struct cluster *c);
void calls_start(struct cluster_op *op, const char *name, bool may_pass);
void calls_control(void *arg, struct peer_request *req);

/* status/metadata_space.c */
bool metadata_space_short(const struct host_report *report);
void metadata_space_report(struct cluster *c, const struct consensus_status *st, json_t *report);
void metadata_space_duty(struct cluster *c);                   /* leader */
void metadata_space_answer(struct cluster *c, json_t *answer); /* leader, to a report */
void metadata_space_answered(struct cluster *c, const json_t *answer);

/* rejoin.c */
void generation_op_meet(struct cluster_op *op);
void rejoin_op(struct cluster_op *op); /* a host that cannot trust its log asks to come back */
void rejoin_report(struct cluster *c, json_t *report);     /* this host's digest and damage */
void rejoin_heard(struct cluster *c, struct host_seen *s); /* leader: compares a report's digest */
/* leader: tells a host to rebuild if necessary */
void rejoin_answer(struct cluster *c, struct host_seen *s, json_t *answer);
void rejoin_answered(struct cluster *c, json_t *answer); /* others */
void rejoin_duty(struct cluster *c);                     /* leader */

/* members/duplicate_process.c */
void duplicate_process_tell(struct cluster *c,
                            json_t *args); /* added to what this host sends to the leader */
bool duplicate_process_refuses(struct cluster_op *op); /* true: the request was answered */
/* Learns from the leader's table. */
void duplicate_process_learn(struct cluster *c, uint64_t host, bool up, int64_t age_ms,
                             const json_t *report);
bool duplicate_process_rejoin_refused(struct cluster *c, uint64_t host); /* leader */
void duplicate_process_report(struct cluster *c, json_t *report);
void duplicate_process_watch(struct cluster *c); /* every REPORT_EVERY_MS */
bool duplicate_process_twice(struct cluster *c,
                             uint64_t host); /* leader: some host saw two processes */

/* join.c */
void host_op_admit(struct cluster_op *op);
void token_op_create(struct cluster_op *op);
void token_op_create_cache(struct cluster_op *op);
/* The id under which the directory has the token with this secret. */
void token_secret_id(const char *secret, char out[65]);

#endif
