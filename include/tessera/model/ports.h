/* Tries the ports that a host or a cache will open, before it has opened them. Thread: any; the
 * calls block for names. */
#ifndef TESSERA_MODEL_PORTS_H
#define TESSERA_MODEL_PORTS_H

#include "tessera/base/err.h"
#include "tessera/model/config.h"

/* Calls @cb for each address that cannot be used. @why->code is TSR_EEXIST if it is in use. */
typedef void (*ports_cb)(void *arg, const char *setting, const char *address,
                         const struct err *why);
void ports_try(const struct config *cfg, ports_cb cb, void *arg);

/* Returns TSR_ECONFLICT if another program has one of the ports. A service that joined a cluster
 * then would be restarted until it gets that port, and the other program would lose it. */
int ports_check_free(const struct config *cfg, struct err *err);

#endif
