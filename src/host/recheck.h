/* recheck.c: checks suspected damage a second time before a log or store is given up. */
#ifndef HOST_RECHECK_H
#define HOST_RECHECK_H

#include <stdbool.h>

#include "tessera/host.h"

/* Whether the damage that an earlier process noted is real. False: everything is undamaged. */
bool recheck_confirms(struct local_host *h, const struct damage *noted);
/* A start found damage. Restarts the host to check once more, so that the files are read from
 * the disk and not from memory. Returns only if that was done within the last hour. */
void recheck_reset(struct local_host *h);

#endif
