/* Guards against the known defects of libraft's core, as far as they are pure. Each one has a
 * number (R1 to R21). Guards that need the running core are in core.c and its neighbours. Only
 * these files use fields of struct raft. */
#ifndef CONSENSUS_CORE_GUARD_H
#define CONSENSUS_CORE_GUARD_H

#include "consensus/codec.h"
#include "consensus/core/conf.h"
#include "consensus/core/libraft.h"

enum { GUARD_TIMER_MIN_MS = 5 };

/* R1: the reply to an append or snapshot of an older term must not look like a success. */
void guard_stale_reply(struct raft_append_entries_result *result);
/* R2: a sole voter must not elect itself again in a term in which it may already have led. */
bool guard_solo_election(const struct raft *r, uint64_t now_ms);
/* R3: another host leads in the term in which this host leads. */
bool guard_second_leader(const struct raft *r, const struct raft_message *m);
/* R3, R4, and what libraft does not check in a change. 0; TSR_EBUSY (one change at a time, and only
 * after an entry of the leader's own term is committed); TSR_ECONFLICT (the leader itself);
 * TSR_EINVAL (more than one difference). */
int guard_change(const struct raft *r, const struct conf *old, const struct conf *next,
                 bool own_term_committed);
/* R5: how many of the @count entries may be delivered in one piece. A CHANGE is always the first
 * entry of its piece. */
unsigned guard_piece(const struct message_entry *entries, unsigned count);
/* R6: an append that starts below this host's snapshot. Returns how many entries were removed from
 * its front. */
unsigned guard_prev(const struct raft *r, struct raft_append_entries *append);
/* R7: a refusal that arrives after a success that was sent later. */
bool guard_late_refusal(const struct raft *r, uint64_t from,
                        const struct raft_append_entries_result *result);
/* R8: the timer never fires sooner than 5 ms from now. */
uint64_t guard_timer(uint64_t due_ms, uint64_t now_ms);
/* R10: a non-voter that has heard no leader for an election timeout must vote anyway, because it
 * may be a voter without knowing it. This makes it a voter for one step, and returns whether it
 * did. */
bool guard_lend_vote(struct raft *r, const struct raft_message *m, uint64_t now_ms,
                     uint64_t heard_ms, int *role_out);
void guard_return_vote(struct raft *r, int role);
/* R12: a refused pre-vote must tell the refusing host's term. */
void guard_pre_vote(const struct raft *r, struct raft_request_vote_result *result);
/* R13: a vote request may disrupt a leader only in the step in which the leader itself asked for
 * it. */
void guard_disrupt(struct raft_request_vote *vote, bool in_timeout_now);
/* R14: vote results matter to candidates only. */
bool guard_vote_result(const struct raft *r);
/* R16: 0 = start a catch-up, 1 = not needed, or TSR_EBUSY, TSR_ENOENT, TSR_ENOTLEADER, TSR_EINVAL.
 */
int guard_catch_up(const struct raft *r, uint64_t id, uint64_t last_index);
/* R17: a second snapshot must wait while one is being installed. */
bool guard_installing(const struct raft *r);
/* R18: a candidate that was not elected in time must ask first (pre-vote) before it raises its term
 * again. Otherwise several candidates on slow links end each other's elections for ever. */
void guard_next_election(struct raft *r, uint64_t now_ms);
/* R19: two hosts whose pre-votes cross grant them to each other, and then split the vote, which
 * costs an election time-out. So one gives up its round. Returns whether this host is that one: the
 * other has the better log, or the same and a lower id. */
bool guard_yields(const struct raft *r, const struct raft_request_vote *vote, uint64_t last_index,
                  uint64_t last_term);

/* R20: a candidate whose pre-vote was refused asks again only after a time-out, even if the other
 * host has lost its leader meanwhile and cannot win itself. @vote shows both, if its log is worse.
 * This host's next round then begins at once. */
void guard_ask_again(struct raft *r, const struct raft_request_vote *vote, uint64_t last_term,
                     uint64_t now_ms);
/* R21: a follower that is writing entries when its time-out ends begins a whole new one. Returns
 * whether the time-out must be kept back, because it was shortened after the leader's end. */
bool guard_still_writing(const struct raft *r, uint64_t last_index, uint64_t heard_ms,
                         uint64_t now_ms);

/* No defect, but it needs the fields: a follower votes for others from now on, and its time-out
 * ends at @due_ms at the latest. The next message of a leader undoes both. */
void guard_forget_leader(struct raft *r, uint64_t due_ms);

#endif
