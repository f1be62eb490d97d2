/* Lets the changes of one image that have lost a race try again one after the other.
 *
 * A change that names the version of a record is refused if another one came first. If all losers
 * tried again at once, only one would win each round, and N changes would take N * N / 2 commands
 * in the log. So the losers of one host wait in a line for each image, and the first of them tries
 * until it has an outcome. A first attempt never waits.
 *
 * A turn only saves work, because the log still checks each version. So a change also goes on
 * without its turn: when the line has stalled, as without a quorum, and when it has waited long.
 * Thread: the loop of the change. Changes on all loops share the lines. */
#ifndef TESSERA_META_TURN_H
#define TESSERA_META_TURN_H

#include "tessera/meta.h"

enum {
    META_TURN_STALL_MS = 2000, /* nobody waits while the first has had no answer for so long */
    META_TURN_WAIT_MS = 30000, /* nor later than this after the first refusal of its own change */
};

struct meta_line;

/* Set the public members, and leave the others zero. */
struct meta_turn {
    struct meta *meta;
    struct loop *loop;
    void (*cb)(struct meta_turn *turn);
    /* private */
    struct meta_line *line; /* NULL: it neither waits nor has the turn */
    struct list link;
    struct task task;
    struct timer timer;
    uint64_t until_ms;
};

/* An attempt to change @image_id has lost. Calls cb once, later, when it is time for the next one.
 * A change that has the turn keeps it. The caller may not touch @turn until cb. */
void meta_turn_wait(struct meta_turn *turn, const char *image_id);
/* The change makes no further attempt, so the next one in the line gets the turn. This does nothing
 * if the change does not have it. */
void meta_turn_end(struct meta_turn *turn);

#endif
