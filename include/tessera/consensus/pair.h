/* What a group of exactly two members needs from consensus (docs/adr/0012-two-hosts.md).
 * Thread: control. */
#ifndef TESSERA_CONSENSUS_PAIR_H
#define TESSERA_CONSENSUS_PAIR_H

#include "tessera/consensus.h"

struct consensus_pair {
    uint64_t other; /* the other member; 0 unless this host is one of exactly two */
    bool votes, other_votes;
    bool changing; /* the newest membership is not known to be committed */
    bool current;  /* this host works, and has applied all that it knows to be committed */
    bool full;     /* what it has no room for is not acknowledged, so it can still be current */
    bool stopped;
    uint64_t heard_ms;  /* the last contact with a leader, also while the disk is full */
    uint64_t voting_ms; /* when an election last made progress; 0: none has */
    uint64_t leader, term;
    uint64_t membership; /* the index of the newest one */
    uint64_t durable;    /* this host's log is on its disk up to here */
    bool offered;        /* the other host may have taken this one's vote, or may still do so */
    /* The offer, as soon as it is durable and may be sent; otherwise 0. */
    uint64_t offer_term, offer_membership;
    bool apart;          /* the record of consensus_apart_store stands */
    uint64_t message_ms; /* when a message of another host last arrived; 0: none has */
    uint64_t sync_ms;    /* how long a durable write takes on this host lately */
    uint64_t
        disk_wait_ms; /* for how long log, vote or that record have been waiting for the disk */
    uint64_t superseded_by, takeover; /* as last given to consensus_note_superseded */
};
void consensus_pair(const struct consensus *c, struct consensus_pair *out);

/* Begins to record that the present leader may take this host's vote, in this term and under this
 * membership. It does nothing unless this host follows the only other voter. */
void consensus_offer_vote(struct consensus *c);

/* Begins to store in the vote record that the member @by has taken over from this host. @takeover
 * is a number that names that event, and may stay when @by is 0 again. While @by is not 0, releases
 * before 0.8.0 refuse the record. A new generation begins with neither. */
void consensus_note_superseded(struct consensus *c, uint64_t by, uint64_t takeover);

/* A record that stands only until another host is heard. It is erased durably before that host gets
 * an answer, also if an earlier process has stored it. The first call stores it durably, and later
 * ones only overwrite the text. A call does nothing while an erasure is under way. */
enum { CONSENSUS_APART_TEXT = 512 };
void consensus_apart_store(struct consensus *c, const char *text);
void consensus_apart_erase(struct consensus *c);
/* The newest text of the record that stands, or NULL. */
const char *consensus_apart_text(const struct consensus *c);

/* From now on this host sends, acknowledges and writes nothing, as after a fatal error. A write
 * that is on the log pool already still runs. */
void consensus_halt(struct consensus *c);

/* The entries of this host's log after one index, up to another. All 0: there are none. */
struct consensus_span {
    uint64_t after, last, last_term;
};
struct consensus_span consensus_unapplied(const struct consensus *c, uint64_t up_to);
/* The highest read index that a majority has confirmed, and this host did not apply in time. */
uint64_t consensus_lacked(const struct consensus *c);
/* Calls @visit for each command in @span. False: a call returned false, or some were not read. */
typedef bool (*consensus_command_fn)(void *arg, const char *data, size_t size);
bool consensus_visit(const struct consensus *c, struct consensus_span span,
                     consensus_command_fn visit, void *arg);

#endif
