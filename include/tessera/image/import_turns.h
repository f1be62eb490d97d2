/* Turns: shares (import.h) for which imports wait in a queue. A host's budget for unpacking and
 * conversion is shared in this way, in units of a MiB of memory. share.c has the rules.
 * Thread: any. A turn belongs to one thread, which asks again and again how it stands. */
#ifndef TESSERA_IMAGE_IMPORT_TURNS_H
#define TESSERA_IMAGE_IMPORT_TURNS_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/json.h"
#include "tessera/base/list.h"

struct image_importer;
struct import_shares;
struct pool;

/* How long a project waits before others must make room, and how long a first turn is safe. */
enum { IMPORT_PATIENCE_MS = 20000 };

enum import_use {
    USE_UNPACK,  /* only these turns may be recalled */
    USE_PROGRAM, /* runs qemu-img, of which a host has a limited number */
    USE_FINISH,  /* stores the rest of a result */
};

enum import_turn_state {
    TURN_NONE,
    TURN_WAITING,
    TURN_HELD,
    TURN_RECALLED, /* it is held, but others need it: stop, and call import_share_queue */
};

/* A zeroed one is valid. Its members belong to share.c, and are guarded by its lock. */
struct import_turn {
    struct list node;
    struct import_account *account;
    enum import_turn_state state;
    enum import_use use;
    int64_t units;
    uint64_t granted_ms;
    unsigned recalls;
    bool crawls;
};

/* Shares of @units, with at most @programs turns of USE_PROGRAM at a time. NULL: out of memory. */
struct import_shares *import_shares_new_turns(unsigned units, unsigned programs);
/* Gives back what @turn holds, and queues it for @units. True: it holds them at once. */
bool import_share_queue(struct import_shares *s, struct import_turn *turn, const char *project,
                        unsigned units, enum import_use use, uint64_t now_ms);
/* Changes a turn that is held, but not to USE_PROGRAM. False: there is no room for more, and the
 * turn is as it was. */
bool import_share_resize(struct import_shares *s, struct import_turn *turn, unsigned units,
                         enum import_use use);
/* @crawls: the turn is held, and has hardly been used lately because its source is slow. */
enum import_turn_state import_share_poll(struct import_shares *s, struct import_turn *turn,
                                         bool crawls, uint64_t now_ms);
/* Ends a turn in any state. */
void import_share_leave(struct import_shares *s, struct import_turn *turn, uint64_t now_ms);

/* What a host spends on unpacking and conversion. All its importers have the same. */
struct import_budget {
    struct import_shares *memory;
    struct pool *pool; /* unpacks, and hashes the results */
};
/* For a host with @cores that runs so many @conversions at a time. TSR_ENOMEM. */
int import_budget_open(struct import_budget *budget, unsigned cores, unsigned conversions);
void import_budget_close(struct import_budget *budget); /* a zeroed one is fine */
/* Without this call, the importer has no limits and computes on the pool of uploads. */
void image_importer_limit(struct image_importer *i, const struct import_budget *budget);

/* Whether the record of a task says that its import waits for its turn, and the message for it. */
bool image_task_waits(const json_t *task);
#define IMAGE_TASK_WAITS "Waiting for its turn to be unpacked or converted."

#endif
