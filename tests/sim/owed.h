/* What the cluster owes its clients: the data of each image that was acknowledged, and that no
 * client has deleted. The clients' replies decide that, and not the records, which a rollback may
 * have lost. The disks decide whether a host has deleted the last copy. */
#ifndef TESSERA_TESTS_SIM_OWED_H
#define TESSERA_TESTS_SIM_OWED_H

#include "copies.h"

/* --- what clients and operators were told, and what they asked for -------------------------- */

void owed_asked(struct world *w, unsigned image, enum sim_op op);   /* it may happen from now on */
void owed_refused(struct world *w, unsigned image, enum sim_op op); /* it has not happened */
/* @by: the host that has answered, or NULL if none has. @began_ms: of the operation. */
void owed_told(struct world *w, struct sim_host *by, unsigned image, const struct sim_event *e,
               uint64_t began_ms);
/* An operator removes the orphan with this manifest, whose listing began at @listed_ms. */
void owed_release(struct world *w, const char *manifest_hex, uint64_t listed_ms);
void owed_release_loose(struct sim_host *h); /* and the chunks that @h has without a manifest */
void owed_release_all(struct sim_host *h);   /* whatever orphans @h has, by a flag */

/* --- what happens to the disks -------------------------------------------------------------- */

void owed_disk_event(struct sim_disk *d, enum sim_fs_event event, const char *path);
/* The operator destroys the disk, because the cluster's answer to @advice allowed that. */
void owed_destroy(struct sim_disk *d, const char *advice);
/* Around a fault that destroys files without regard for the last copy. */
void owed_damage_begin(struct world *w);
void owed_damage_end(struct world *w);
/* These @hosts, a bit for each, are as they were at @at_ms. What they have of a later upload was
 * stored for another image, so it is a stray copy unless another host has the manifest. */
void owed_hosts_forget(struct world *w, unsigned hosts, uint64_t at_ms);
/* The same for the only host of a cluster, whose log and disks may go back one after the other. */
void owed_only_host_forgets(struct world *w, bool log, bool disks, uint64_t at_ms);
void owed_look(struct world *w); /* a few times a second */

/* Whether a disk has a good copy, also in its trash or its quarantine. */
bool owed_disk_has(const struct sim_disk *d, const struct blob *b);

#endif
