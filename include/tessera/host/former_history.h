/* The history that a host gave up, because the cluster's log contradicted it.
 *
 * Hosts that went back in time can form a quorum. A host that returns with the later state then
 * rebuilds itself from them, although its log and store are intact and may have the only record of
 * acknowledged changes. So their folder in damaged/ also gets the host.json that belongs to them,
 * with which an operator can put them back (docs/recovery.md). A folder with that file is never
 * pruned, and the status shows TWO_HISTORIES until it is gone.
 *
 * If both histories have used the same terms, the logs seem to agree, and only the stores differ
 * (STATE_DIVERGED). Bad memory looks the same. Such a folder is pruned like any other, and shown
 * only while this host has the data of images that the cluster does not know. Thread: control. */
#ifndef TESSERA_HOST_FORMER_HISTORY_H
#define TESSERA_HOST_FORMER_HISTORY_H

#include "tessera/host.h"

/* The folder is filled under this name in data_dir, so that a crash cannot split it. */
#define FORMER_HISTORY_UNFINISHED "former-history"
#define FORMER_HISTORY_DIVERGED "-diverged" /* ends the folder's name after STATE_DIVERGED */

/* Begins that folder with a copy of host.json, which must still have the old incarnation. */
int former_history_begin(const struct local_host *h);
/* Whether the folder @name in @parent is such a folder. It blocks. */
bool former_history_is_in(struct fs *fs, const char *parent, const char *name);
bool former_history_is_certain(const char *name); /* false: the store has only diverged */

void former_history_find(struct local_host *h);  /* at the start; it blocks */
void former_history_watch(struct local_host *h); /* every second */
void former_history_warn(const struct local_host *h, json_t *warnings);

#endif
