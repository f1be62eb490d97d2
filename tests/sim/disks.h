/* The disks on which a host keeps image data. Each is a file system of its own. A file has the
 * same @name on all of them, such as "blobs/chunks/ab/ab01...". */
#ifndef TESSERA_TESTS_SIM_DISKS_H
#define TESSERA_TESTS_SIM_DISKS_H

#include "tessera/chunk/disks.h"
#include "world.h"

enum { SIM_DISK_PATH = 176 };

/* Walks the disks of @h that are not gone. */
#define each_disk(d, h) \
    for (struct sim_disk *d = sim_disk_from(h, (h)->disks); d != NULL; d = sim_disk_from(h, d + 1))
struct sim_disk *sim_disk_from(struct sim_host *h, struct sim_disk *first);

void sim_disks_new(struct sim_host *h);            /* one to three, in place of all that it had */
struct sim_disk *sim_disk_new(struct sim_host *h); /* one more; NULL: no slot is left */
void sim_disk_destroy(struct sim_disk *d);         /* its data is lost for good */
void sim_disk_away(struct sim_disk *d, bool away);
/* Where hosts differ in size, half of them are small, and other files fill most of the rest. */
bool sim_disks_are_small(const struct sim_host *h);
bool sim_disks_away(struct sim_host *h); /* any of them */
/* The disk of a dead host becomes the last one of @to. False: no slot is left. */
bool sim_disk_move(struct sim_disk *d, struct sim_host *to);
/* What the running host says about the disk. NULL: it does not list it. */
const struct disk_info *sim_disk_listed(const struct sim_disk *d);
int sim_disks_open(struct sim_host *h, struct disks_options *options, struct chunk_store **out,
                   struct err *err);
/* These two are host_env_ops.try_write and look_at_data_dir. */
int sim_disks_try_write(struct local_host *host, bool *read_only);
int sim_disks_look_at_data_dir(struct local_host *host, char why[USABLE_WHY]);
void sim_disks_crash(struct sim_host *h, enum sim_fs_crash_mode mode);

struct sim_disk *sim_disk_any(struct sim_host *h);
/* The path of @name on @d. The result is @name itself or @buffer. */
const char *sim_disk_path(const struct sim_disk *d, const char *name, char buffer[SIM_DISK_PATH]);

#endif
