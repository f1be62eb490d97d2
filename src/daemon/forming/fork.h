/* The beginning of a new generation, after a restore or a forced recovery (fork.c). */
#ifndef DAEMON_FORMING_FORK_H
#define DAEMON_FORMING_FORK_H

#include "daemon/daemon.h"

/* Begins a generation in @f, the files of this host, and stores them. @next has the fork and its
 * cause. When this returns 0, the next start calls fork_finish. */
int fork_begin(struct daemon *d, struct host_files *f, struct generation next);
/* The same in memory only, for a caller that may not wait for the disk. */
void fork_prepare(struct daemon *d, struct host_files *f, struct generation next);
/* At a start, before anything else is open. The program must start again afterwards. */
int fork_finish(struct daemon *d, struct err *err);

/* Call it before host.json says that a new raft/ belongs to the generation of @f. It keeps out the
 * releases that know no generations, because they would talk to the first one. */
int fork_guard(const char *data_dir, const struct host_files *f);

/* The image directory outlasts a reset, so it notes in which generation it was last used. A cluster
 * that the host joins then knows whether its records can explain the data. */
void fork_note_images(const struct daemon *d);

/* In a drill, removes the settings with which a host acts on the outside or sends clients there. */
int drill_settings(const struct lineage *lineage, struct config *cfg, struct err *err);
/* Adds NEW_GENERATION and DRILL to @warnings, if they apply. */
void fork_warn(const struct daemon *d, json_t *warnings);

#endif
