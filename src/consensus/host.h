/* struct consensus, and what its parts share. Each part has one file:
 *
 *   consensus.c         life, incoming messages, timers, status
 *   open.c              what is on disk at the start
 *   writer.c            log and vote on disk
 *   applier.c           the state machine
 *   submit.c propose.c  commands of this host; a leader's batches
 *   read_index.c        linearizable reads
 *   patience.c          how long requests wait
 *   member.c            membership, transfer of leadership
 *   snapshot.c          the snapshot marker, cutting the log
 *   snapshot_send.c     sends the whole state to a follower
 *   snapshot_install.c  receives the whole state from a leader
 *   disk_full.c         a full disk
 *   pair.c              one of two voters offers its vote
 *   apart.c             a record that no other host was heard
 *   rollback.c          a host whose disk went back in time
 *
 * After every event host_pump() lets each part look at the core and do what is due. Parts never
 * call each other's pumps. Blocking work is a struct job on a pool. While the host closes, jobs
 * that end only free their memory, and the last one completes the close. */
#ifndef CONSENSUS_HOST_H
#define CONSENSUS_HOST_H

#include <stdatomic.h>

#include "consensus/codec.h"
#include "consensus/core/core.h"
#include "consensus/disk/disklog.h"
#include "consensus/disk/marker.h"
#include "consensus/disk/vote.h"
#include "tessera/base/list.h"
#include "tessera/base/map.h"
#include "tessera/consensus.h"
#include "tessera/consensus/pair.h"
#include "tessera/consensus/rollback.h"

enum {
    TICK_MS = 50,
    APPLY_ENTRIES_MAX = 256,
    APPLY_BYTES_MAX = 4 * 1024 * 1024,
    BATCH_BYTES_MAX = MESSAGE_SPLIT, /* an entry cannot be split */
    FORWARDS_FLYING_MAX = 4,
    /* A follower's acknowledgments wait behind all its forwards. */
    FORWARD_SPLIT = MESSAGE_SPLIT / FORWARDS_FLYING_MAX,
    FORWARD_BYTES_MAX = 16 * 1024 * 1024, /* queued on the leader */
    READS_MAX = 10000,
    RESEND_MS = 1000,
    STALL_MAX_MS = 12000, /* a host or a disk that stands still for longer counts as broken */
    CATCH_UP_MS = 8000,   /* how long a read waits for slow disks and links */
    CHANGE_TIMEOUT_MS = 10000,
    CHANGE_PATIENCE_MS = 50000, /* in total, while there is progress */
    STREAMS_MAX = 8,
    STREAM_WINDOW = 1024 * 1024,
    TRAILING_BYTES = 16 * 1024 * 1024,
};

struct job {
    struct work work;
    struct consensus *c;
    void (*run)(struct job *job);  /* on the pool */
    void (*done)(struct job *job); /* on the control loop, also while closing */
    bool busy;
    uint64_t began_ms;
    int rv;
};

/* writer.c: one log write and one vote write at a time */
struct writer {
    struct job log_job, vote_job, cut_job;
    struct core_write write;
    bool noting;  /* vote_job writes only an offer or a note, for which the core does not wait */
    bool spare;   /* preallocate another segment after the last write */
    uint64_t cut; /* the log on disk is cut up to here */
    uint64_t cut_wanted;
    /* times of log writes; took_ms is the duration of the last one, smoothed */
    uint64_t began_ms, ended_ms, took_ms;
};

/* applier.c */
struct applier {
    struct job job;
    unsigned count;
    struct {
        uint64_t index, term;
        uint8_t type;
        struct payload *payload;
    } in[APPLY_ENTRIES_MAX];
    struct fsm_entry out[APPLY_ENTRIES_MAX];
};

/* submit.c */
struct forward_set; /* commands of one FORWARD message */
struct submits {
    struct map by_id;     /* proposals of this host */
    struct list queue;    /* waiting to be sent or proposed */
    struct list sent;     /* waiting until they are applied, or until it is time to try again */
    struct list forwards; /* leader: struct forward_command */
    size_t forward_bytes;
    struct map flying; /* leader: ids in the log, not applied yet */
    uint64_t batch;    /* index of the last batch, while leading */
    unsigned forwards_out;
    uint64_t answered_ms; /* when a leader last answered a forward */
    uint64_t seq;
    struct list failed; /* requests that ended at once */
};

/* read_index.c */
struct reads {
    struct list fresh;   /* arrived after the present question or round began */
    struct list asked;   /* covered by it */
    struct list waiting; /* the index is known, but not applied yet */
    struct list failed;
    unsigned count;
    uint64_t lacked;   /* the highest index for which a read has waited in vain */
    bool unanswered;   /* a read has got no index in CATCH_UP_MS, and none has got one since */
    uint64_t applied;  /* at the last tick */
    uint64_t moved_ms; /* when that last grew, or no read lacked anything (patience_now) */
    /* the question to the leader */
    uint64_t ask_seq, ask_to, ask_ms; /* ask_to 0: there is no open question */
    /* while leading: one round */
    bool round;
    uint64_t round_seq, round_term, round_index, round_ms;
    uint64_t confirmed[MEMBERS_MAX];
    unsigned confirmed_count;
    /* while leading: the hosts that ask, with the newest question of each */
    struct read_ask {
        uint64_t from, seq;
        bool in_round;
    } asks[MEMBERS_MAX];
    unsigned ask_count;
};

/* patience.c */
struct patience {
    uint64_t tick_ms;
    uint64_t interrupted_ms; /* when this host last had no leader, or woke from a pause */
    uint64_t paused_ms;      /* the sum of all pauses */
    /* These two are times of patience_now. */
    uint64_t progress_ms; /* the last sign of a quorum, or of work towards one */
    uint64_t hope_ms;     /* when a leader was last known, or such work went on */
};

/* member.c */
enum change_phase { CHANGE_NONE, CHANGE_START, CHANGE_CATCH_UP, CHANGE_COMMIT };
struct members {
    enum change_phase phase;
    struct conf next;
    uint64_t id, index, term, deadline_ms;
    bool remove; /* after this step */
    enum consensus_role role;
    consensus_change_cb cb;
    void *arg;
    /* transfer */
    bool transferring, transfer_again;
    uint64_t transfer_id, transfer_term, transfer_deadline_ms;
    consensus_change_cb transfer_cb;
    void *transfer_arg;
};

/* snapshot.c */
/* disk_full.c */
struct space {
    struct job job;
    /* What the check found: a spare segment; hardly any room on the disk; no inodes left. */
    bool found, low, no_inodes;
    int64_t wanted_bytes;     /* with less, the check finds it low */
    atomic_bool spare_may_go; /* for a write that finds no room */
    bool spare_went;          /* for the last write of the vote */
    /* Only the control thread uses the rest. The compiler reads neighbouring flags as one word. */
    uint64_t since_ms; /* when the first of the following began; 0 = there is room */
    bool log_full, store_full, disk_full;
    bool without_inodes;   /* the disk is full because it has no inodes left */
    bool keeps_lead;       /* consensus_keep_lead */
    uint64_t look_ms;      /* when to check for a spare segment again */
    uint64_t again_ms;     /* store: when to try again */
    uint64_t hand_over_ms; /* while leading: when to try to hand over again */
    unsigned hand_overs;   /* attempts since the disk is full */
    uint64_t passed_ms;    /* when an append last counted as a heartbeat */
    uint64_t marker_ms;    /* when a marker may be tried again */
};

enum snapshot_phase { SNAPSHOT_IDLE, SNAPSHOT_SYNC, SNAPSHOT_STORE };
struct snapshots {
    enum snapshot_phase phase;
    struct job job;
    bool for_export;
    struct fsm_export *export;
    struct fsm_point point;
    struct marker marker; /* being stored */
};

/* snapshot_send.c */
struct stream {
    uint64_t to, id;
    uint64_t next, acked, moved_ms, offered_ms;
    uint64_t match; /* how far the follower has caught up */
    bool open, wanted, answered, follows;
    uint64_t read_offset;
    size_t read_size;
    struct job job;
    char *piece;
};
enum export_phase { EXPORT_NONE, EXPORT_WANTED, EXPORT_WRITING, EXPORT_READY, EXPORT_REMOVING };
struct exports {
    enum export_phase phase;
    struct job job;
    struct fsm_export *export;
    struct fs_file *file;
    char *path;
    struct stage_head head;
    struct stream streams[STREAMS_MAX];
};

/* snapshot_install.c */
enum install_phase {
    INSTALL_NONE,
    INSTALL_OPENING,
    INSTALL_STAGING,
    INSTALL_CLOSING,
    INSTALL_FINISHING,
    INSTALL_DELIVERED,
    INSTALL_IMPORTING,
    INSTALL_SWITCHING,
    INSTALL_REMOVING,
};
struct installs {
    enum install_phase phase;
    struct job job;
    struct stage *stage;
    struct stage_head head;
    uint64_t from, stream, term, have;
    struct list pieces; /* received but not written */
    uint64_t queued;    /* bytes of them */
    struct list writing;
    uint64_t written; /* bytes of them */
    char path[512];
    struct fsm_point point;
};

/* rollback.c */
struct rollback {
    void (*on_split)(void *arg, const struct rollback_split *s); /* NULL: nothing is checked */
    void *arg;
    uint64_t alone_after, stored; /* the note as it should be, and as it was last made durable */
    bool met;                     /* the other member was heard on its present connection */
    unsigned doubts;              /* appends that were refused on that connection */
    uint64_t wanted;              /* the entry that the leader shall send again */
    uint64_t called_ms;
};

/* apart.c */
struct apart {
    struct job job;
    bool stands;  /* no message has arrived since it was stored */
    bool on_disk; /* the file may exist */
    bool created; /* this process has made the file, so it can be overwritten in place */
    bool changed; /* the text is newer than the file */
    bool failing; /* the last job has failed, and the log has said so */
    char text[CONSENSUS_APART_TEXT], writing[CONSENSUS_APART_TEXT];
    struct list held; /* messages that wait for the erasure */
    size_t held_bytes;
    uint64_t message_ms, retry_ms;
};

/* When a member was last heard (contact.c). */
struct contact {
    uint64_t member, heard_ms;
    uint64_t answered_ms,
        appended_ms; /* its last answer to this leader; its last append. 0: none */
    bool ended;      /* since it was last heard, its port has refused a connection */
};
void contact_note_end(struct consensus *c, uint64_t member);
void contact_note(struct consensus *c, uint64_t from, const struct message *m);
/* The voter that should lead next; 0: libraft may choose. */
uint64_t contact_successor(struct consensus *c);

struct consensus {
    struct consensus_options options;
    char *dir, *address;
    struct core *core;
    struct disklog *log;
    struct vote vote;
    struct vote_offer offer;           /* the newest one, which may not be in the record yet */
    struct vote_superseded superseded; /* the same */
    struct marker marker;              /* the one on disk */
    uint64_t applied;
    atomic_uint_fast64_t applied_shared;

    struct timer raft_timer, tick_timer;
    uint64_t raft_due;
    struct task later_task;
    bool later_posted;

    bool started, closing, pumping, pump_again;
    int fatal;
    unsigned jobs;
    struct job close_job;
    void (*close_cb)(void *arg);
    void *close_arg;

    /* the last state that we saw; a difference shows what has changed */
    uint64_t seen_leader, seen_term;
    uint64_t led_term; /* this host leads in this term; 0 = it does not lead */
    bool led_ready;    /* on_leader was called */
    uint64_t leader_changes;

    struct writer writer;
    struct applier applier;
    struct submits submits;
    struct reads reads;
    struct members members;
    struct snapshots snapshots;
    struct exports exports;
    struct installs installs;
    struct space space;
    struct rollback rollback;
    struct apart apart;
    uint64_t ticks;
    struct patience patience;
    struct contact contacts[MEMBERS_MAX];
};

/* open.c: TSR_ECORRUPT with the reason if this host cannot trust its log or vote. */
int host_open_disk(struct consensus *c, struct err *err);

/* consensus.c */
uint64_t host_now(struct consensus *c);
void host_stop(struct consensus *c, int code); /* host_fatal without a report */
void host_fatal(struct consensus *c, int code, const char *reason);
/* Checks the core's result. False: the error is final. */
bool host_ok(struct consensus *c, int rv);
void host_pump(struct consensus *c);
void host_send(struct consensus *c, uint64_t to, const struct message *m);
void host_pump_later(struct consensus *c);
void job_start(struct consensus *c, struct job *job, struct pool *pool,
               void (*run)(struct job *job), void (*done)(struct job *job));
/* Like a crash: frees all memory, writes nothing and calls nobody. No job may be running. For the
 * simulator. */
void consensus_abandon(struct consensus *c);

/* patience.c */
void patience_start(struct consensus *c);
void patience_tick(struct consensus *c);
uint64_t patience_now(struct consensus *c); /* a clock that stands while this process is paused */
/* Whether this host has lately had no leader or was paused, or now waits for its own disk. */
bool patience_was_held_up(struct consensus *c, uint64_t within_ms);
/* No leader has been known for long, so a majority is missing, and waiting helps nobody. */
bool patience_is_over(struct consensus *c, bool for_change);

/* disk_full.c */
bool disk_full_now(const struct consensus *c);
void disk_full_log(struct consensus *c, bool spare);  /* what a write or a check found */
void disk_full_store(struct consensus *c, bool full); /* what an apply or an import found */
bool disk_full_wait(struct consensus *c);             /* the store was full a moment ago, so wait */
void disk_full_tick(struct consensus *c);
/* Decides what happens to an append that this host has no room for: it is dropped, or counts as a
 * heartbeat. */
int disk_full_append(struct consensus *c, uint64_t from, const struct message *m);
/* There has been no room for long, so requests are refused. */
bool disk_full_hopeless(const struct consensus *c);

uint64_t pair_membership_index(const struct consensus *c); /* of the newest one */
/* Whether this host must take the entries of @m although its disk is full. */
bool pair_needs_append(const struct consensus *c, const struct message *m);
bool pair_offer_stands(const struct consensus *c);

void apart_load(struct consensus *c);
void apart_pump(struct consensus *c);
/* A message has arrived. True: it must wait, and goes to consensus_receive again later. */
bool apart_holds(struct consensus *c, uint64_t from, const void *data, size_t size);
void apart_drop_held(struct consensus *c);

void rollback_pump(struct consensus *c);
void rollback_tick(struct consensus *c);
void rollback_disconnected(struct consensus *c, uint64_t from);
/* Both may change the message. False: it is dropped. */
bool rollback_incoming(struct consensus *c, uint64_t from, struct message *m);
bool rollback_outgoing(struct consensus *c, struct message *m);

void writer_pump(struct consensus *c);
/* How long a durable write takes lately, or how long the present one has taken. */
uint64_t writer_sync_ms(const struct consensus *c, uint64_t now_ms);
bool writer_has_offer(const struct consensus *c); /* c->offer is durable */
bool writer_idle(const struct consensus *c);
void writer_free(struct consensus *c);

void applier_pump(struct consensus *c);
void applier_free(struct consensus *c);

void submit_init(struct consensus *c);
void submit_pump(struct consensus *c);
void submit_tick(struct consensus *c);
void submit_leader_changed(struct consensus *c);
void submit_applied(struct consensus *c, const struct fsm_command *command);
void submit_forward(struct consensus *c, uint64_t from, const struct message *m);
void submit_forward_reply(struct consensus *c, uint64_t from, const struct message *m);
void submit_disconnected(struct consensus *c, uint64_t from);
void submit_failed(struct consensus *c);
void submit_cancel(struct consensus *c);
void submit_stopped(struct consensus *c); /* after a fatal error: nobody will answer */
void submit_free(struct consensus *c);

void read_init(struct consensus *c);
void read_pump(struct consensus *c);
void read_tick(struct consensus *c);
void read_leader_changed(struct consensus *c);
void read_message(struct consensus *c, uint64_t from, const struct message *m);
void read_disconnected(struct consensus *c, uint64_t from);
void read_failed(struct consensus *c);
void read_cancel(struct consensus *c, int status);

void member_pump(struct consensus *c);
void member_cancel(struct consensus *c);

void snapshot_pump(struct consensus *c);
bool snapshot_idle(const struct consensus *c);
void snapshot_free(struct consensus *c);

void snapshot_send_want(struct consensus *c, uint64_t to);
bool snapshot_send_wanted(const struct consensus *c);
/* Takes over the pinned read, and the marker that belongs to it. */
void snapshot_send_begin(struct consensus *c, struct fsm_export *export,
                         const struct marker *marker);
void snapshot_send_pump(struct consensus *c);
void snapshot_send_tick(struct consensus *c);
void snapshot_send_ack(struct consensus *c, uint64_t from, const struct message *m);
/* A follower that receives the state, or received it, needs the log from this index on; 0 = none
 * does. */
uint64_t snapshot_send_keep_from(const struct consensus *c);
void snapshot_send_free(struct consensus *c);

void install_init(struct consensus *c);
void install_pump(struct consensus *c);
void install_offer(struct consensus *c, uint64_t from, const struct message *m);
void install_piece(struct consensus *c, uint64_t from, const struct message *m);
void install_free(struct consensus *c);

#endif
