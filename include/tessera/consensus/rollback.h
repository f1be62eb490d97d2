/* Notices that the log of another host belongs to another history, because one of the two disks
 * went back in time (docs/adr/0017-rolled-back-hosts.md). Thread: control. */
#ifndef TESSERA_CONSENSUS_ROLLBACK_H
#define TESSERA_CONSENSUS_ROLLBACK_H

#include "tessera/consensus.h"

struct rollback_split {
    const char *reason;
    /* The other host only went back, and has committed nothing by itself. It was the only voter,
     * so nobody leads. */
    bool only_behind;
    uint64_t shared; /* the other host has had this log up to here; 0: unknown */
};

/* Call it before consensus_start. When @on_split runs, consensus has halted, and neither log has
 * been changed by the other one. The owner must begin a new generation. */
void rollback_watch(struct consensus *c,
                    void (*on_split)(void *arg, const struct rollback_split *s), void *arg);
/* Halts and calls on_split, because of evidence that the owner has found. */
void rollback_split(struct consensus *c, struct rollback_split split);

/* In a larger group, a host notices two histories only when a leader contradicts what it has
 * committed. It then stops with TSR_ECORRUPT. Returns what was contradicted, or NULL. */
const char *rollback_contradiction(const struct consensus *c);

/* This host is the only voter, and no other host has seen what it added after this index. 0: it is
 * not alone. */
uint64_t rollback_alone_after(const struct consensus *c);

/* A place after which the log has no command that matters. */
struct rollback_place {
    uint64_t index, term; /* if the log has forgotten that entry's term, it is a later one */
    bool found;           /* such a command is there; otherwise the search has ended there */
    int64_t wall_us;      /* the time of that command, or 0 */
};
/* It looks at @limit entries at most. */
struct rollback_place rollback_last_command(const struct consensus *c,
                                            bool (*matters)(const char *data, size_t size),
                                            uint64_t limit);

#endif
