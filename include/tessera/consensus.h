/* Consensus: brings opaque commands into one order, which is the same on every host. No command is
 * lost, and each is applied once.
 *
 * It uses libraft's core without its I/O, and only src/consensus/core/core.c touches it. The log,
 * the vote record, the snapshots and the messages are our own. Call consensus_open, which reads the
 * disk, then consensus_start; then submit, read and change members; and finally consensus_close.
 *
 * Thread: everything runs on the control loop that was given at open, unless a function says
 * otherwise. The store (struct fsm) is called on the apply pool, which has one thread, and the log
 * on the log pool, which also has one. Consensus does no file I/O on the control thread. */
#ifndef TESSERA_CONSENSUS_H
#define TESSERA_CONSENSUS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/loop.h"

enum {
    COMMAND_ID_SIZE = 16,
    COMMAND_BYTES_MAX = 1536 * 1024,
    ENTRY_BYTES_MAX = 2 * 1024 * 1024,
    FSM_DIGEST_SIZE = 32,
    MEMBERS_MAX = 64,
    MEMBER_ADDRESS_MAX = 128,
};

/* --- the state machine that the log drives (meta/ implements it) ----------------------------- */

struct fsm_command {
    uint8_t id[COMMAND_ID_SIZE];
    const char *data; /* as submitted */
    size_t size;
    /* out, set by apply: the outcome that the proposer gets. A refusal is an outcome, too. */
    int code;     /* 0 or a TSR_ code */
    char *result; /* malloc'ed text or NULL; consensus frees it */
    size_t result_size;
    bool duplicate; /* it was applied before, and this is the recorded outcome */
};

struct fsm_entry {
    uint64_t index, term;
    int64_t wall_us; /* the leader's wall clock when it made the batch; 0 for entries without
                        commands */
    struct fsm_command *commands;
    unsigned count; /* 0: a no-op or a membership change; only its index is applied */
};

/* What a store contains: the effects of all entries up to index. digest is the running digest of
 * these effects. */
struct fsm_point {
    uint64_t index, term;
    uint8_t digest[FSM_DIGEST_SIZE];
};

struct fsm_export; /* a pinned read of the whole store */

struct fsm;
struct fsm_ops {
    /* Applies @n entries in one transaction, together with the last index, term and digest. Their
     * indexes are consecutive and follow the last one that was applied. A non-zero result means
     * that the host must stop. Apply pool. */
    int (*apply)(struct fsm *fsm, struct fsm_entry *entries, unsigned n);
    /* Tells what is applied. Any thread. */
    int (*point)(struct fsm *fsm, struct fsm_point *out);
    /* Makes everything that is applied durable. Apply pool. */
    int (*sync)(struct fsm *fsm);
    /* Pins the present state; *at is its point. Any pool thread can then read it piece by piece,
     * one reader at a time. A read returns the number of bytes (0 = end) or an error. The stream
     * contains its own checksums. */
    int (*export_open)(struct fsm *fsm, struct fsm_export **out, struct fsm_point *at);
    long (*export_read)(struct fsm_export *e, void *data, size_t size);
    void (*export_close)(struct fsm_export *e);
    /* Replaces the whole store by the stream in the file @path, which was made by export, and makes
     * it durable. This happens completely or not at all, even if the process crashes: the next open
     * finds an unfinished import, and point() then reports index 0. Apply pool. */
    int (*import_file)(struct fsm *fsm, struct fs *fs, const char *path, struct fsm_point *out);
};
struct fsm {
    const struct fsm_ops *ops;
};

/* --- messages between hosts ----------------------------------------------------------------- */
/* How consensus sends messages. The daemon provides the real one (src/peer/raft_link.c), and the
 * simulator its own. */

struct consensus_net;
struct consensus_net_ops {
    /* Sends one message, and copies @data. Messages to one host arrive in order while a connection
     * lives, and they may be lost. @address comes from the membership; NULL means the address that
     * the peer told when it connected. A message is dropped if more than 16 MiB would wait for one
     * peer. */
    void (*send)(struct consensus_net *net, uint64_t to, const char *address, const void *data,
                 size_t size);
    /* How many bytes wait for that peer. */
    size_t (*queued)(struct consensus_net *net, uint64_t to);
};
struct consensus_net {
    const struct consensus_net_ops *ops;
};

/* --- options ---------------------------------------------------------------------------------- */

enum consensus_role { CONSENSUS_STANDBY, CONSENSUS_VOTER, CONSENSUS_SPARE };
enum consensus_state { CONSENSUS_FOLLOWER, CONSENSUS_CANDIDATE, CONSENSUS_LEADER };

struct consensus_events {
    /* This host leads in @term and has applied everything that was committed before. on_lost
     * follows once. */
    void (*on_leader)(void *arg, uint64_t term);
    void (*on_lost)(void *arg);
    /* This host has applied the entries up to @index. */
    void (*on_applied)(void *arg, uint64_t index);
    /* The host cannot continue, for the given reason, and writes and sends nothing more. The owner
     * ends the process, or goes on with reads that may be old. */
    void (*on_fatal)(void *arg, int code, const char *reason);
};

struct consensus_options {
    struct loop *loop;       /* control */
    struct pool *log_pool;   /* one thread */
    struct pool *apply_pool; /* one thread */
    struct pool *disk_pool;  /* for exports and staging files */
    struct fs *fs;
    const char *dir; /* "<data>/raft" */
    struct fsm *fsm;
    struct consensus_net *net;
    struct consensus_events events;
    void *arg;
    uint64_t self;                      /* raft id: host_id << 16 | incarnation */
    const char *address;                /* this host's consensus address, as in the membership */
    unsigned election_ms, heartbeat_ms; /* 500, 50 */
    uint64_t snapshot_entries, snapshot_bytes, snapshot_trailing; /* 50,000, 32 MiB, 5,000 */
    uint64_t segment_bytes;                                       /* 8 MiB */
    uint64_t window_bytes; /* how much may be under way to one follower: 4 MiB */
};

struct consensus;

/* Blocking, at the start. Reads log, vote and marker in @dir and compares them with the store.
 * TSR_ECORRUPT with the reason: this host cannot trust its log or vote and must not start.
 * TSR_ENOTSUP: a newer version wrote there. */
int consensus_open(const struct consensus_options *options, struct consensus **out,
                   struct err *err);
/* Blocking. Writes the first log of a new cluster, with this host as the only voter. TSR_EEXIST:
 * there is a log already. */
int consensus_bootstrap(struct fs *fs, const char *dir, uint64_t self, const char *address);
/* Blocking. Before a host runs under a new id for the first time, this makes @dir with an empty
 * vote record. If the record is missing later (consensus_prepared is false), the host must not run
 * under that id again, because what it acknowledged is lost. */
int consensus_prepare(struct fs *fs, const char *dir);
/* Blocking; no open consensus may write to @dir afterwards. Marks @dir for good as that of a
 * restored or recovered cluster, so that releases without generations refuse it. */
int consensus_mark_forked(struct fs *fs, const char *dir);
/* Blocking, once in each start of the process. Returns a number that is higher than at every
 * earlier start on this disk. TSR_ECORRUPT and TSR_ENOTSUP are about the vote, and consensus_open
 * explains them better. */
int consensus_begin(struct fs *fs, const char *dir, uint64_t *starts_out);
bool consensus_prepared(struct fs *fs, const char *dir);
/* Whether @dir has a log or a marker. */
bool consensus_exists(struct fs *fs, const char *dir);
int consensus_start(struct consensus *c);
/* Blocking; call it instead of consensus_start when a majority is lost for good. From the next
 * start on, this host is the only voter. Its whole log counts as committed, and is applied now. The
 * caller must keep the other hosts' old logs away from this one (tessera/cluster/generation.h). */
int consensus_recover(struct consensus *c);
/* Blocking, after consensus_recover. Appends a command and applies it durably. *code_out: its
 * outcome. */
int consensus_recover_submit(struct consensus *c, const char *data, size_t size, int *code_out);
/* The term of the last entry in the log. */
uint64_t consensus_last_term(const struct consensus *c);
/* Stops. Waiting requests get TSR_ECANCELED. @cb runs after the last write has ended and the memory
 * is free. */
void consensus_close(struct consensus *c, void (*cb)(void *arg), void *arg);

/* Takes a message from @from, whose certificate proves the host part of that id. It is checked here
 * completely. TSR_EPROTO: the caller closes that connection. */
int consensus_receive(struct consensus *c, uint64_t from, const void *data, size_t size);
/* The connection from @from is gone, so its late replies are dropped. */
void consensus_disconnected(struct consensus *c, uint64_t from);
/* Replaces a leader without waiting for the election time-out. The process of @id has ended. If
 * that is wrong, it costs a pre-vote, which fails unless a majority was told the same. Safety never
 * depends on it. */
void consensus_peer_ended(struct consensus *c, uint64_t id);

/* --- changes ---------------------------------------------------------------------------------- */

struct consensus_submit;
/* With @status 0 this host has applied the command. @code is the command's outcome, and @result its
 * text, which is valid during the call. TSR_ENOQUORUM and TSR_ETIMEOUT: the command was not
 * committed before the deadline, but it may still be; you can safely submit it again with the same
 * id. TSR_EUNAVAILABLE: refused, because this host's disk is full or cannot be written.
 * TSR_ETOOBIG, TSR_ECANCELED. */
typedef void (*consensus_submit_cb)(struct consensus_submit *req, int status, int code,
                                    const char *result, size_t result_size);
struct consensus_submit {
    uint8_t id[COMMAND_ID_SIZE];
    const char *data; /* the caller's until the callback */
    size_t size;
    uint64_t timeout_ms; /* 0 = 10 s */
    /* Unless it is 0, the command enters the log only while this host leads in that term. Otherwise
     * the request ends with TSR_ENOTLEADER; an entry that was made before may still be applied. */
    uint64_t term;
    consensus_submit_cb cb;
    void *arg;
    /* private */
    void *state[12];
};
/* Proposes a command. A host that does not lead forwards it to the leader, and sends it again under
 * the same id after a change of leader. The callback runs once this host has applied the
 * command. */
void consensus_submit(struct consensus *c, struct consensus_submit *req);

/* Private to consensus: the word in a request's state that has the answer. */
enum { CONSENSUS_UNSETTLED = 11 };

/* Call it in the callback of consensus_submit when the status is not 0. True: the command may still
 * be applied. Submit it again with the same id to find out. False: it will never be applied. */
static inline bool consensus_unsettled(const struct consensus_submit *req)
{
    return req->state[CONSENSUS_UNSETTLED] != NULL;
}

/* --- linearizable reads --------------------------------------------------------------------- */

struct consensus_read;
/* With @status 0 this host has applied everything that was committed when the call was made. */
typedef void (*consensus_read_cb)(struct consensus_read *req, int status);
struct consensus_read {
    uint64_t timeout_ms; /* 0 = 1 s */
    bool confirm_only;   /* it ends when a majority has confirmed the leader, whatever is applied */
    consensus_read_cb cb;
    void *arg;
    void *state[8];
};
/* Errors in the callback: TSR_EBUSY (over 10,000 calls are waiting), TSR_ENOQUORUM,
 * TSR_ETIMEOUT. */
void consensus_read_index(struct consensus *c, struct consensus_read *req);

/* --- membership, leadership ----------------------------------------------------------------- */

struct consensus_member {
    uint64_t id;
    enum consensus_role role;
    char address[MEMBER_ADDRESS_MAX];
};

typedef void (*consensus_change_cb)(void *arg, int status);
/* These work on the leader only, one at a time; otherwise TSR_ENOTLEADER or TSR_EBUSY at once.
 * `add` makes the host a standby. `role` promotes a host to voter after it has caught up. `remove`
 * first takes away a voter's vote. None of them works for the leader itself (TSR_ECONFLICT:
 * transfer leadership first). 0: the change is committed and has taken effect. */
int consensus_member_add(struct consensus *c, uint64_t id, const char *address,
                         consensus_change_cb cb, void *arg);
int consensus_member_role(struct consensus *c, uint64_t id, enum consensus_role role,
                          consensus_change_cb cb, void *arg);
int consensus_member_remove(struct consensus *c, uint64_t id, consensus_change_cb cb, void *arg);
/* Ends the promotion of a host that still has to catch up, with TSR_ETIMEOUT. Until then no other
 * change can begin, for a minute if the host is dead. */
void consensus_member_give_up(struct consensus *c, uint64_t id);
/* Hands leadership to @id, or to the best host with 0. TSR_ETIMEOUT: the other host did not take
 * over within the election timeout, so this one still leads. */
int consensus_transfer(struct consensus *c, uint64_t id, consensus_change_cb cb, void *arg);

/* From now on, a leader whose disk is full does not hand over by itself. The caller does that,
 * because it knows which host has room. If no host has room, the leader stays, so that all hosts
 * can see the reason. */
void consensus_keep_lead(struct consensus *c);

struct consensus_status {
    enum consensus_state state;
    enum consensus_role role; /* this host's own; SPARE if it is not a member */
    uint64_t self, leader;    /* leader: 0 if unknown */
    uint64_t term, last_index, commit_index, applied_index, snapshot_index;
    uint64_t behind; /* how many entries are committed that this host has not applied */
    bool installing; /* another host sends it the whole state */
    uint64_t leader_changes;
    uint64_t
        /* when this host last had proof of a quorum (as leader) or of a leader (as follower),
         * monotonic ms */
        contact_ms;
    uint64_t
        /* how long a durable write of the log takes lately, or how long the present one has taken
         * so far */
        sync_ms;
    /* There is no room for the log (a spare segment) or the store, so this host accepts nothing new
     * until there is. contact_ms of a follower stays at the moment when that began. */
    bool log_full, store_full;
    bool stopped;   /* on_fatal was called */
    bool no_inodes; /* the reason for log_full: its file system has bytes, but no more inodes */
    /* a leader is known, and if this host leads, it has applied an entry of its own term */
    bool ready;
    unsigned member_count;
    struct consensus_member members[MEMBERS_MAX];
    /* on the leader: the highest index that is known to be on that member */
    uint64_t match[MEMBERS_MAX];
};
void consensus_status(struct consensus *c, struct consensus_status *out);
/* The last applied index, and the term while this host leads. Any thread (atomics). */
uint64_t consensus_applied(const struct consensus *c);

#endif
