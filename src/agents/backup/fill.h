/* Gives a cluster the image data that it lacks, from a backup directory. It keeps no state: what is
 * still to do follows from what the hosts can read, so it may be killed and run again. */
#ifndef AGENTS_BACKUP_FILL_H
#define AGENTS_BACKUP_FILL_H

#include "agents/backup/backup_dir.h"
#include "tessera/client.h"

struct fill_result {
    int64_t images;  /* all that have data */
    int64_t deleted; /* those of them that can only be undeleted */
    int64_t bytes;   /* came from the backup */
    /* [{id, name, cause}], a new reference. Unless a signal has come, each other image had a whole
     * replica on a running host after the last one was sent. */
    json_t *unserved;
    json_t *unchecked; /* the same for those that a signal has kept it from checking or filling */
    bool no_room;      /* an image did not fit */
    bool lacks_data;   /* the directory lacks data of an image */
};

/* @quick: replicas that were there before are not hashed. It fails, and leaves *out alone, only if
 * the cluster cannot be asked, or a signal comes before it knows all images. */
int fill_run(struct site *cluster, const struct backup_dir *dir, bool quick,
             struct fill_result *out, struct err *err);

#endif
