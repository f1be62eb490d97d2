/* What Glance has accepted since `keystone register`. A login keeps its catalog, and a deployment
 * tool may have written Glance's URL into a service's file, so clients can go on using Glance. */
#ifndef AGENTS_COPY_MIGRATE_LATE_H
#define AGENTS_COPY_MIGRATE_LATE_H

#include "agents/copy/migrate/remote.h"
#include "agents/copy/migrate/step.h"

struct late {
    int64_t registered_us; /* 0: this cluster is not known to have replaced the source */
    int64_t last_us;       /* when the source last accepted one of the following */
    int64_t added, changed;
};

/* @registrations: the answer of GET /v1/keystone/registrations, or NULL. */
void late_begin(struct late *late, const struct remote *source, const json_t *registrations);
/* Counts an image of the source, for which the run has found @step. */
void late_note(struct late *late, const json_t *image, enum step step);
/* What the operator must know, or NULL. */
json_t *late_text(const struct late *late);

#endif
