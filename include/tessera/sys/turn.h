/* A turn (base/share.h) for which a loop waits. It is in one queue at a time, and gives back what
 * it holds before it waits. So an owner that has only one of these cannot be part of a deadlock.
 * Thread: the loop's. */
#ifndef TESSERA_SYS_TURN_H
#define TESSERA_SYS_TURN_H

#include "tessera/base/share.h"

struct loop;
struct turn;

/* @on_change runs on the loop, never inside a call, when a turn that waited may have been granted.
 * turn_poll says whether it was. NULL: out of memory. */
struct turn *turn_new(struct loop *loop, void (*on_change)(void *arg), void *arg);
/* Ends the turn. No callback comes afterwards. @t may be NULL. */
void turn_free(struct turn *t);

/* See the functions of base/share.h with the same names. */
bool turn_queue(struct turn *t, struct shares *shares, const char *project, unsigned units,
                enum share_use use);
bool turn_resize(struct turn *t, unsigned units, enum share_use use);
enum share_state turn_poll(struct turn *t, bool crawls);
void turn_leave(struct turn *t);

#endif
