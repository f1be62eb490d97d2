/* Tells a closed port from a machine that cannot be reached. */
#ifndef TESSERA_SYS_REFUSED_H
#define TESSERA_SYS_REFUSED_H

#include "tessera/sys/net.h"

/* After conn_open has failed: whether the machine answered that nothing listens on that port. */
bool conn_refused(const struct conn *c);

#endif
