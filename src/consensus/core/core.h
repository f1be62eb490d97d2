/* The only interface to libraft: start, step, submit, change, transfer, tick, query. It also keeps
 * the newest part of the log in memory. It does no I/O: the owner (consensus.c) learns here what to
 * write and send, and reports what is done. All guards of guard.h are applied here.
 *
 * Life: core_new -> core_start -> events -> core_free. After each call the owner checks what is to
 * do: core_vote_wanted, core_write_next, core_commit, core_installing, core_timeout_due. Messages
 * leave through `send`, in order, and never before the term and vote behind them are durable. For
 * that reason a step that changes the vote blocks all further steps, which wait in a queue until
 * core_vote_done.
 *
 * An error from any call is final for this host, because the state in memory is then undefined.
 * Comments name the exceptions. Thread: control. */
#ifndef CONSENSUS_CORE_CORE_H
#define CONSENSUS_CORE_CORE_H

#include "consensus/codec.h"
#include "consensus/core/conf.h"
#include "consensus/disk/disklog.h"
#include "consensus/core/entries.h"
#include "consensus/disk/marker.h"

struct core;

struct core_options {
    uint64_t self;
    const char *address;
    unsigned election_ms, heartbeat_ms;
    unsigned seed;
    uint64_t window_bytes;
    uint64_t trailing_count, trailing_bytes; /* entries that stay below a snapshot */
    void (*send)(void *arg, uint64_t to, const struct message *m);
    /* That follower is too far behind for the log. This is called repeatedly. */
    void (*need_snapshot)(void *arg, uint64_t to);
    void *arg;
};

int core_new(const struct core_options *options, struct core **out);
void core_free(struct core *core); /* NULL is fine */

/* What was found on disk. Call these before core_start. @marker index 0: there is none. Entries
 * come in order. */
int core_load_marker(struct core *core, const struct marker *marker);
int core_load_entry(struct core *core, uint64_t index, uint64_t term, uint8_t type,
                    const void *data, size_t size);
/* @term must be the durable one. If this host is the sole voter, it has already been raised (R2).
 * @applied is what the store contains, so it counts as committed. */
int core_start(struct core *core, uint64_t now_ms, uint64_t term, uint64_t voted_for,
               uint64_t applied);

/* --- events ----------------------------------------------------------------------------------- */

/* One of the first five kinds. */
int core_receive(struct core *core, uint64_t now_ms, uint64_t from, const struct message *m);
/* Drops waiting replies of that peer. */
void core_disconnected(struct core *core, uint64_t from);
/* If @id leads, this host forgets it and stands for election soon. */
void core_leader_ended(struct core *core, uint64_t now_ms, uint64_t id);
int core_timeout(struct core *core, uint64_t now_ms);

/* Whether a new term or vote must be made durable before anything else. */
bool core_vote_wanted(const struct core *core, uint64_t *term_out, uint64_t *voted_for_out);
int core_vote_done(struct core *core, uint64_t now_ms);
/* Whether term and vote must not be told to anybody now. */
bool core_blocked(const struct core *core);

/* What the log should do next: remove @truncate and everything after it (0 = nothing), and then
 * append. */
struct core_write {
    uint64_t truncate;
    unsigned count;
    struct disklog_entry *entries;
    struct payload **payloads;
};
/* Gets everything that is new since the last write. False: there is nothing. One write at a time.
 * TSR_ENOMEM. */
bool core_write_next(struct core *core, struct core_write *out);
void core_write_free(struct core_write *w);
/* The write is durable. Frees @w. */
int core_write_done(struct core *core, uint64_t now_ms, struct core_write *w);

/* The store is durable up to @marker. */
int core_snapshot(struct core *core, uint64_t now_ms, const struct marker *marker,
                  uint64_t keep_from);

/* Whether a snapshot that ends with @index and @term would be installed, because this host needs
 * it. */
bool core_wants_install(const struct core *core, uint64_t index, uint64_t term);
/* A complete snapshot is staged. @term is that of the leader who sent it. core_installing says
 * whether it will be installed. */
int core_install(struct core *core, uint64_t now_ms, uint64_t from, uint64_t term,
                 const struct marker *marker);
bool core_installing(const struct core *core);
/* Store, marker and log were replaced. */
int core_installed(struct core *core, uint64_t now_ms, const struct marker *marker);

/* --- the leader's part: refusals (TSR_ENOTLEADER, TSR_EBUSY: blocked, try later) are not final  */

bool core_can_submit(const struct core *core);
/* Takes over the reference if it returns 0. */
int core_submit(struct core *core, uint64_t now_ms, struct payload *payload, uint64_t *index_out);
/* Also TSR_ECONFLICT, TSR_EINVAL. */
int core_change(struct core *core, uint64_t now_ms, const struct conf *next, uint64_t *index_out);
/* 0: it has begun, see core_catch_up_status; 1: not needed. Also TSR_ENOENT, TSR_EINVAL. */
int core_catch_up(struct core *core, uint64_t now_ms, uint64_t id);
void core_catch_up_stop(struct core *core); /* it is aborted at the next timeout */
/* 0 = none, 1 = running, 2 = aborted, 3 = finished. */
int core_catch_up_status(const struct core *core, uint64_t id);
/* TSR_ENOENT: no such voter. */
int core_transfer(struct core *core, uint64_t now_ms, uint64_t id);
bool core_transferring(const struct core *core);

/* Tells followers at once what was committed. Call it after everything else. */
void core_tell_commit(struct core *core);

/* --- queries ---------------------------------------------------------------------------------- */

bool core_refusal(int rv); /* whether the error is one of those that are not final */
enum consensus_state core_state(const struct core *core);
uint64_t core_term(const struct core *core);
uint64_t core_leader(const struct core *core); /* 0 = unknown */
/* on the leader: the first index of its own term, or 0 */
uint64_t core_leader_index(const struct core *core);
uint64_t core_commit(const struct core *core); /* never goes back */
/* The same, with what this host knows to be committed elsewhere. */
uint64_t core_known_commit(const struct core *core);
/* What another host has contradicted, if the core has failed for that reason. Otherwise NULL. */
const char *core_contradiction(const struct core *core);
uint64_t core_durable(const struct core *core);
uint64_t core_last_index(const struct core *core);
uint64_t core_first_index(const struct core *core); /* lowest in memory */
uint64_t core_snapshot_index(const struct core *core);
uint64_t core_term_of(const struct core *core, uint64_t index); /* 0 = no longer known */
const struct entry *core_entry(const struct core *core, uint64_t index);
uint64_t core_bytes(const struct core *core, uint64_t from, uint64_t to);
/* The first entry that a marker at @index would leave in the log. */
uint64_t core_trailing_first(const struct core *core, uint64_t index);
uint64_t core_timeout_due(const struct core *core); /* when core_timeout is; may be in the past */
/* When this host last was writing a vote, got one, or was asked for one; 0 = never. */
uint64_t core_voting_ms(const struct core *core);
/* Until when the election in which this host has voted may take; 0 = there is none. */
uint64_t core_votes_due_ms(const struct core *core);
uint64_t core_match(const struct core *core, uint64_t id);
/* When there was last proof of a quorum (on the leader) or of a leader. */
uint64_t core_contact_ms(const struct core *core);
/* The newest membership, committed or not; index of its entry. */
const struct conf *core_conf(const struct core *core);
/* Whether a change is in the log that is not committed yet. */
bool core_change_pending(const struct core *core);
/* The newest membership at or below @index; NULL if unknown. */
const struct payload *core_conf_at(const struct core *core, uint64_t index, uint64_t *index_out);

#endif
