/* Shares of something that a host has little of, such as threads, slots or memory, so that no
 * project can use it up. share.c has the rules, and ADR 0028 lists what is shared.
 *
 * There are two ways to use them. share_take answers at once, and suits whoever can do without or
 * asks again later. A turn waits in a queue; sys/turn.h lets a loop wait for one.
 *
 * A project is any text, so a caller may also share among users or addresses.
 * Thread: any. A turn belongs to one thread. */
#ifndef TESSERA_BASE_SHARE_H
#define TESSERA_BASE_SHARE_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/list.h"

/* The cluster's own work has a share as a project does. No project has this name, which is not
 * valid UTF-8. */
#define SHARE_CLUSTER "\xff"

struct share_limits {
    unsigned units;    /* a lone project gets three quarters of them */
    unsigned spare;    /* further units, only for projects that hold nothing */
    unsigned programs; /* turns of SHARE_PROGRAM at a time */
};
#define SHARE_NO_LIMIT UINT32_MAX /* as `spare`: a project's first unit is never held back */
/* The `units` of which a lone project gets @count. */
#define SHARE_UNITS_FOR(count) ((count) + ((count) + 1) / 3)

struct shares;
struct shares *shares_new(struct share_limits limits); /* NULL: out of memory */
void shares_free(struct shares *s);                    /* all turns must have ended; NULL is fine */

/* --- single units, without waiting ---------------------------------------------------------- */

/* False: the project has its share, or there is no memory. @s NULL: there are no limits, here and
 * in share_give. */
bool share_take(struct shares *s, const char *project);
void share_give(struct shares *s, const char *project);
/* For a rate, where time returns the units and nobody calls share_give: frees up to @units, one of
 * each project in turn. Such shares have no turns. Returns whether all units are free. */
bool shares_refill(struct shares *s, uint64_t units);

/* --- turns ---------------------------------------------------------------------------------- */

/* How long a project waits before others must make room, and how long a first turn is safe. */
enum { SHARE_PATIENCE_MS = 20000 };

enum share_use {
    SHARE_KEPT,       /* until its owner ends it, as every transfer is */
    SHARE_RECALLABLE, /* its work can be repeated */
    SHARE_PROGRAM,    /* it is kept, and runs one of a limited number of programs */
};

enum share_state {
    SHARE_NONE,
    SHARE_WAITING,
    SHARE_HELD,
    SHARE_RECALLED, /* it is held, but others need it: stop, and call share_queue */
};

/* A zeroed one is valid. */
struct share_turn {
    /* Called when the turn is granted after it had to wait; may be NULL. It runs on any thread and
     * under the lock of the shares, so it must not call them. */
    void (*wake)(struct share_turn *turn);
    /* The rest belongs to share.c, and is guarded by that lock. */
    struct list node;
    struct share_account *account;
    enum share_state state;
    enum share_use use;
    int64_t units;
    uint64_t granted_ms;
    unsigned recalls;
    bool crawls, sleeps;
};

/* Gives back what @turn holds, and queues it for @units. True: it holds them at once. */
bool share_queue(struct shares *s, struct share_turn *turn, const char *project, unsigned units,
                 enum share_use use, uint64_t now_ms);
/* Changes a turn that is held, but not to SHARE_PROGRAM. False: there is no room for more, and the
 * turn is as it was. */
bool share_resize(struct shares *s, struct share_turn *turn, unsigned units, enum share_use use);
/* The owner of a recallable turn calls this again and again. @crawls: the turn is held, and has
 * hardly been used lately because its source is slow. */
enum share_state share_poll(struct shares *s, struct share_turn *turn, bool crawls,
                            uint64_t now_ms);
/* Ends a turn in any state. It is not woken afterwards. */
void share_leave(struct shares *s, struct share_turn *turn, uint64_t now_ms);
/* Whether any turn waits. False for NULL. */
bool shares_wanted(struct shares *s);

#endif
