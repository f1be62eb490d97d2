/* The images that a cluster shows as active, although it cannot serve their data. A copy of such an
 * image must not count as made, because its original may then be retired. */
#ifndef AGENTS_COPY_MIGRATE_LOST_DATA_H
#define AGENTS_COPY_MIGRATE_LOST_DATA_H

#include "agents/copy/migrate/migration.h"

enum data_state {
    DATA_STATE_SERVED,
    DATA_STATE_UNAVAILABLE, /* the hosts or disks that have it are out of service */
    DATA_STATE_LOST,
};

/* *faults_out is a new reference for lost_data_find. */
int lost_data_read(struct site_link *here, json_t **faults_out, struct err *err);
/* For an image that has data. It asks about the image if the hosts could not name all faults. */
int lost_data_find(struct site_link *here, const json_t *faults, const char *id,
                   enum data_state *out, struct err *err);
/* Whether any host has a whole replica of the image now. */
int lost_data_has_replica(struct site_link *here, const char *id, bool *out, struct err *err);
/* A sentence about an image in that state, or NULL if it is served. */
const char *lost_data_text(enum data_state state);

/* Gives a `why` to each item of a migration that has none, and whose copy cannot be served. */
int lost_data_mark_items(struct migration *m, struct err *err);

#endif
