/* recheck.c: checks suspected damage a second time before a log or store is given up. */
#ifndef DAEMON_STORAGE_RECHECK_H
#define DAEMON_STORAGE_RECHECK_H

#include <stdbool.h>

#include "daemon/daemon.h"

/* Whether the damage that an earlier process noted is real. False: everything is undamaged. */
bool recheck_confirms(const char *data_dir, const struct damage *noted);
/* A start found damage. Restarts this program to check once more, so that the files are read from
 * the disk and not from memory. Returns only if that was done within the last hour. */
void recheck_reset(struct daemon *d);

#endif
