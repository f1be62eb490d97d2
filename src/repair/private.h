/* Private state of the replicator, shared by its files. replicator.c explains how it works. */
#ifndef REPAIR_PRIVATE_H
#define REPAIR_PRIVATE_H

#include <stdatomic.h>

#include "repair/check_set.h"
#include "repair/lost.h"
#include "repair/pin_rules.h"
#include "repair/repair.h"
#include "repair/urgency.h"
#include "repair/wanted.h"
#include "replica/wire.h"
#include "tessera/base/list.h"
#include "tessera/base/map.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/trash.h"
#include "tessera/chunk/verify.h"
#include "tessera/repair.h"
#include "tessera/repair/reason.h"
#include "tessera/meta/walk.h"

enum {
    WALK_SLICE = 256,
    DROP_SLICE = 64,
    CHECK_SLICE = 16,
    /* for a manifest that was busy, and for a seal, whose image is activated soon */
    AGAIN_AFTER_MS = 5000,
    SETTLING_MAX = 512, /* changes of claims that wait for the index */
    RUNNING_MAX = 2,
    TICK_MS = 1000,
    FULL_EVERY_MS = 10 * 60 * 1000,
    /* between looks at all images for lost chunks: at first, and while more chunks get lost */
    LOST_FIRST_MS = 1000,
    LOST_EVERY_MS = 30 * 1000,
    PASS_GAP_MS = 500,
    PASS_SHARE = 20, /* a pass may take a twentieth of the loop's time */
    BACKOFF_FIRST_MS = 1000,
    BACKOFF_MAX_MS = 60 * 1000,
    CROWD_MIN = 256, /* if this many images share the same data, it is checked at most every 5 s */
    CROWDS = 8,
    ROOM_AGAIN_MS = 10 * 60 * 1000, /* what we know about the free space may be wrong */
};

enum pass { PASS_NONE, PASS_LIST, PASS_WALK, PASS_DROP };

/* A part of the rate, which the jobs that run use one after the other. */
struct pace {
    uint64_t next_ns;
    bool used;
};

struct job {
    bool useless, canceled; /* no image wants the replica here any more; so the repair was ended */
    struct list node;
    struct pace *pace; /* while it runs */
    struct replicator *r;
    struct chunk_id manifest;
    struct chunk_claim claim;
    struct stored_bytes stored; /* as in struct image_data */
    uint64_t hosts[REPLICA_HOSTS_MAX];
    size_t host_count, others; /* others: how many of the last hosts the placement does not name */
    bool recorded, pinned, lost;
    bool suspended; /* it is giving its place to a more urgent one */
    struct urgency urgency;
    struct space_cost needs; /* if there was no room */
    struct repair_kept kept;
    struct repair *repair;
};

/* Not before due_ms. If there was no room, also not before room_ms, unless there is room now, or
 * the host has begun to compress. */
struct backoff {
    unsigned count;
    uint64_t due_ms;
    struct space_cost needs; /* 0: room was not the cause */
    uint64_t room_ms;
    bool stops_at_line;
    bool plain; /* `needs` is without compression */
    struct repair_kept kept;
    bool lost;  /* no host has all of it, until it is repaired or nobody wants it */
    bool moves; /* the image has enough replicas without this one */
};

/* Data that so many images share that checking them all at each change would take long. */
struct crowd {
    struct chunk_id id;
    uint64_t next_ms;
};

/* The hosts that keep the data of a replica that will be dropped here (confirm.c). */
enum { CONFIRM_HOSTS_MAX = 64 };
struct replicator_confirm {
    uint64_t hosts[CONFIRM_HOSTS_MAX];
    size_t count, at;
    bool asking; /* call is under way */
    struct peer_call call;
    void (*cb)(struct replicator *r, bool confirmed);
};

/* Asks for one reading of a manifest after the other (keeper.c). */
struct keeper_lane {
    struct replicator *r;
    struct check_set order; /* the manifests that still have to be read */
    struct chunk_id id;     /* the one that is being read */
    bool busy, pausing;     /* a call or a request is under way; the timer runs */
    struct timer timer;
    struct peer_call call;
    uint8_t head[WIRE_CHECK];
    struct chunk_check req;
    uint64_t began_ms, pause_rate;
};

/* Surplus replicas here, while the hosts that keep the data read it. */
enum { KEEPERS_READ = 2 };
struct keepers {
    struct map by_id; /* manifest -> evidence */
    struct keeper_lane lanes[KEEPERS_READ];
};

/* Recorded replicas that may not be here (audit.c). */
struct audit {
    struct check_set suspects;
    struct chunk_id id; /* the one that is being looked up or reported */
    bool busy;
    struct chunk_manifest_has req;
    struct meta_submit submit;
};

/* The search of the trash for the data of deleted images (trashed.c). */
struct trashed {
    bool wanted, busy;
    bool failed; /* the last search has, so nobody should wait for the next one */
    uint64_t began_ms, next_ms;
    struct chunk_trash_end req;
};

struct replicator {
    struct replica_ctx *ctx;
    struct meta *meta;
    struct source_judge judge;
    struct meta_watch watch;
    struct timer timer;
    struct task task; /* starts the next slice */
    bool task_posted, closing;
    bool dirty;         /* a check was lost to an error, so a pass over everything is due */
    unsigned busy;      /* callbacks that are still to come, without those of repairs */
    bool dropping;      /* one of them belongs to a drop, so req, barrier and submit are in use */
    struct chunk_id id; /* of that drop */
    const char *drop_reason;
    enum manifest_state manifest_state; /* what the latest replicator_verdict found */
    bool forgotten;                     /* and its manifest_reason.forgotten */
    bool passed_once;                   /* a pass has ended since the start */
    unsigned settling;                  /* changes of claims that are under way */
    struct map orphans;                 /* manifests */
    struct purge *purge;                /* the present round through the trash */
    uint64_t purge_next_ms;
    struct trashed trashed;
    struct replicator_confirm confirm;
    struct keepers keepers;
    struct audit audit;
    struct check_set checks;
    struct crowd crowds[CROWDS]; /* the last ones, in a ring */
    unsigned crowd_at;
    bool checks_dropped; /* something was dropped, so collect when the checks are done */
    _Atomic uint64_t rate;
    atomic_bool yielding;
    atomic_uint replicas;                              /* the cluster's number; 0: not known yet */
    _Atomic uint64_t unreadable[IMAGE_DATA_HOSTS_MAX]; /* hosts, and then zeros */
    struct urgency_facts facts;
    atomic_bool facts_fresh; /* no host has changed since they were read */

    enum pass pass;
    uint64_t pass_work_ns, earliest_ms, next_full_ms, retry_ms;
    uint64_t next_lost_ms, lost_wait_ms; /* the next look for lost chunks; the wait before it */
    struct chunk_id *local;              /* manifests on disk when the pass began */
    size_t local_count, drop_at;
    struct map local_set;
    struct meta_walk walk;
    bool doubted;         /* something was kept only because of the present state of the hosts */
    bool disk_bad;        /* at the last check */
    uint64_t disks_seen;  /* chunks_disk_changes at the last check */
    uint64_t losses_seen; /* chunks_losses when a pass last checked all images for lost chunks */
    uint64_t lost_last;   /* the same at the last tick */
    /* While any chunk is lost: the manifests that a job found whole since the last pass began. */
    struct map found_whole;

    struct chunk_pin *pins; /* sorted by name, as last read */
    size_t pin_count;
    unsigned pins_seen;
    bool pins_known, pins_asking, pins_changed;
    struct chunk_pin *pins_going; /* being removed, and pin_req is in use */
    uint64_t pins_next_ms, pins_relieve_ms;
    struct chunk_pin_change pin_req;
    struct meta_barrier pin_barrier;

    struct session_sweep *session_sweep; /* the present check (sessions.c) */
    uint64_t sessions_next_ms;

    struct list queues[URGENCY_RANKS], running;
    unsigned running_count;
    struct list repairs; /* of the running jobs; see repair_options */
    struct pace paces[RUNNING_MAX];
    struct map jobs;     /* manifest -> job */
    struct map backoffs; /* manifest -> backoff */
    struct replicator_stats stats;
    struct budget_pool budgets;
    size_t refusals_at; /* where the next list of refusals begins */
    struct {
        _Atomic uint64_t missing, fetching, fetched_bytes, partial_bytes, failed, lost, no_room,
            orphans, dropping_until_ms;
        _Atomic uint64_t needed; /* the missing replicas that are not mere moves */
        /* Names as words. A name that is read while it changes is wrong, until the next look. */
        _Atomic uint64_t lost_names[REPLICATOR_LOST_MAX][4];
        _Atomic uint64_t incomplete, incomplete_names[REPLICATOR_INCOMPLETE_MAX][4];
        atomic_uint sequence; /* odd while the next member changes */
        _Atomic uint64_t refusals[sizeof(struct replicator_refusals) / sizeof(uint64_t)];
    } published; /* as of the last tick; any thread */

    struct chunk_list list_req;
    struct chunk_manifest_mark mark_req;
    struct chunk_manifest_drop drop_req;
    struct chunk_collect collect_req;
    struct meta_barrier barrier;
    struct meta_submit submit;

    void (*close_cb)(void *arg);
    void *close_arg;
};

static inline uint64_t replicator_now(const struct replicator *r)
{
    return loop_now_ms(r->ctx->loop);
}

/* replicator.c */
void replicator_step_soon(struct replicator *r);  /* schedules the next slice of work */
void replicator_start_jobs(struct replicator *r); /* starts queued repairs, two at a time */
/* Queues the repair of a replica, unless it has just failed. A job that exists is brought up to
 * date. @image has the data, as of @index of the log. @recorded: its record says that this host has
 * the replica. */
void replicator_add_job(struct replicator *r, const struct chunk_id *id,
                        const struct image_data *image, uint64_t index, bool recorded);
/* The same for a pinned image, whose replica is fetched but not reported. */
void replicator_add_pinned_job(struct replicator *r, const struct chunk_id *id,
                               const struct image_data *image, uint64_t index);
/* Whether a repair has failed for lack of room, and that has not changed. */
bool replicator_lacks_room(struct replicator *r, const struct backoff *b);
/* Whether it is too early to repeat a repair that has failed. */
bool replicator_waits(struct replicator *r, const struct backoff *b);
/* No image wants the replica here any more. One that is being made ends with the next call of
 * replicator_end_useless, which must not be within a view of the store. */
void replicator_forget_job(struct replicator *r, const struct chunk_id *id);
void replicator_end_useless(struct replicator *r);
/* Nobody wants it any more, so the data that was fetched for it can be deleted. */
void replicator_forget_failure(struct replicator *r, const struct chunk_id *id);
void replicator_maybe_free(struct replicator *r);

/* queue.c */
void queue_add(struct job *job);
void queue_rank(struct job *job, struct urgency urgency);
struct job *queue_first(struct replicator *r);   /* NULL: none waits */
bool queue_has_only_moves(struct replicator *r); /* among the running jobs, too */
/* Has all jobs ranked again if the hosts have changed. Not within a view of the store. */
void queue_follow_hosts(struct replicator *r);
/* Once a tick: suspends a running job if a more urgent one waits. */
void queue_make_way(struct replicator *r);

/* pass.c: begins a pass if one is due; does its next slice, if there is one. */
void replicator_pass_if_due(struct replicator *r);
void replicator_pass_step(struct replicator *r);

/* lost.c */
/* A repair has failed. Notes whether that shows the data to be lost. */
void replicator_note_lost(struct backoff *b, const struct job *job);
/* A repair is tried again. Adds hosts to ask that the record does not name. */
void replicator_other_hosts(struct replicator *r, struct job *job);
/* Once a tick: notices lost chunks that have come back, and updates replicator_stats. */
void replicator_publish(struct replicator *r);

/* drop.c */
/* What should become of the replica here, as far as @view shows. It may begin the readings that
 * must come before a drop, and it sets r->manifest_state. */
enum verdict replicator_verdict(struct replicator *r, struct meta_view *view,
                                const struct chunk_id *id);
/* Begins the steps that drop the replica if the verdict holds. r->dropping must be false. */
void replicator_drop(struct replicator *r, const struct chunk_id *id);
/* Moves the chunks that no manifest names any more into the trash. r->dropping must be false. */
void replicator_collect(struct replicator *r);
/* Surplus replicas have come closer to their drop, or only wait for the rate. */
void replicator_note_dropping(struct replicator *r);

/* yield.c. How long the next step of a drain or a rebalance should wait. */
uint64_t replicator_pause_ms(struct replicator *r);

/* claims.c. Finds the state of a manifest, and brings its claims up to date. An error counts as
 * MANIFEST_PENDING. */
enum manifest_state claims_judge(struct replicator *r, struct meta_view *view,
                                 const struct chunk_id *id);
/* The orphans that a linearizable read has confirmed. The last call forgets those that the present
 * pass has not found on the disk. */
bool claims_is_known_orphan(const struct replicator *r, const struct chunk_id *id);
void claims_note_orphan(struct replicator *r, const struct chunk_id *id);
void claims_forget_orphan(struct replicator *r, const struct chunk_id *id);
void claims_forget_absent_orphans(struct replicator *r);

/* purge.c: empties the trash of what is due, and what no host lacks. */
void purge_tick(struct replicator *r);
void purge_close(struct replicator *r);
void purge_free(struct replicator *r);

/* trashed.c: begins a search if one is wanted. */
void trashed_tick(struct replicator *r);

/* confirm.c. Asks whether the hosts that should have the data of r->id have it. Calls
 * @cb once, perhaps within this call. */
void replicator_confirm(struct replicator *r, void (*cb)(struct replicator *r, bool confirmed));

/* audit.c. The log may record a replica of @id that this host lacks: @seen if the caller
 * has seen such a record. Once a tick: continues with those that had to wait. */
void replicator_audit(struct replicator *r, const struct chunk_id *id, bool seen);
/* Whether a replica whose manifest is here may lack chunks of one of several disks. */
bool replicator_may_be_incomplete(struct replicator *r);
void replicator_audit_next(struct replicator *r);

/* keeper.c. Whether the replica here must stay although it is surplus, because the hosts
 * that keep the data have not read all of it yet. They are then asked to, and @id is checked again
 * afterwards. */
bool replicator_keeper_reads(struct replicator *r, struct meta_view *view,
                             const struct chunk_id *id);
/* The drop is about to happen: forgets a reading that ended too long ago. */
void replicator_keeper_expire(struct replicator *r, const struct chunk_id *id);
/* The replica here is gone, or it is wanted again. */
void replicator_keeper_forget(struct replicator *r, const struct chunk_id *id);
/* Checks have left their queue, so the lanes that waited for that go on. */
void replicator_keepers_resume(struct replicator *r);
void replicator_keepers_init(struct replicator *r);
void replicator_keepers_tick(struct replicator *r);
void replicator_keepers_close(struct replicator *r);
void replicator_keepers_free(struct replicator *r);

/* pins.c */
void replicator_pins_load(struct replicator *r); /* reads the pins again if they have changed */
void replicator_pins_tick(struct replicator *r); /* checks them all from time to time */
/* Whether a pin keeps the data of this manifest here. After PIN_STANDS, @image is the pinned one.
 */
enum pin_state replicator_pinned(struct replicator *r, struct meta_view *view,
                                 const struct chunk_id *id, struct image_data *image);
/* The replica is complete, so its pins note since when it is here. */
void replicator_pin_here(struct replicator *r, const struct chunk_id *id);

/* sessions.c: ends sessions that nobody else can end. */
void replicator_sessions_tick(struct replicator *r);

/* reconcile.c. To check a manifest is to compare what the records want with what the disk has. */
/* Queue a check for the next slice, or for a few seconds later. */
void replicator_check(struct replicator *r, const struct chunk_id *ids, size_t count);
void replicator_check_later(struct replicator *r, const struct chunk_id *id);
/* Queue checks of the repairs that have failed, and of the manifests that uploads have sealed. */
void replicator_check_failed(struct replicator *r, bool all);
void replicator_check_sealed(struct replicator *r);
/* Runs some of the checks that are due. */
void replicator_check_slice(struct replicator *r);

#endif
