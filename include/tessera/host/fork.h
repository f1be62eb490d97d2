/* The beginning of a new generation, after a restore, a forced recovery or a takeover (fork.c). */
#ifndef TESSERA_HOST_FORK_H
#define TESSERA_HOST_FORK_H

#include "tessera/host.h"

/* Begins a generation in @f, the files of this host, in memory. @next has the fork and its cause.
 * The caller then runs fork_guard and stores @f, after which the next start calls fork_finish. */
void fork_prepare(struct local_host *h, struct host_files *f, struct generation next);
/* At a start, before anything else is open. The program must start again afterwards. */
int fork_finish(struct local_host *h, struct err *err);

/* Call it before host.json says that a new raft/ belongs to the generation of @f. It keeps out the
 * releases that know no generations, because they would talk to the first one. */
int fork_guard(struct fs *fs, const char *data_dir, const struct host_files *f);

/* The image directory outlasts a reset, so it notes in which generation it was last used. A cluster
 * that the host joins then knows whether its records can explain the data. */
void fork_note_images(const struct local_host *h);

/* In a drill, removes the settings with which a host acts on the outside or sends clients there. */
int drill_settings(const struct lineage *lineage, struct config *cfg, struct err *err);
/* Adds NEW_GENERATION and DRILL to @warnings, if they apply. */
void fork_warn(const struct local_host *h, json_t *warnings);

#endif
