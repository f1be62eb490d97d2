/* Connections that were accepted at a virtual IP end when it moves. Before a planned move, their
 * owner gets a moment to finish what it has begun. Other connections ignore these calls.
 * Thread: the connection's loop. */
#ifndef TESSERA_SYS_NET_MOVING_H
#define TESSERA_SYS_NET_MOVING_H

#include <stdbool.h>

struct conn;

/* A request has begun or ended on @c. A planned move waits only for recent ones. */
void conn_set_busy(struct conn *c, bool busy);
/* Whether the address of @c is about to move, so that no further request should begin on it. */
bool conn_is_leaving(const struct conn *c);

#endif
