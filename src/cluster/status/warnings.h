/* The warnings of a status (warnings.c). Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_WARNINGS_H
#define CLUSTER_STATUS_WARNINGS_H

#include "cluster/internal.h"

/* Adds a warning: a code of warning_codes.h, and a sentence for people. */
void status_warn(json_t *list, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds `health`, `service` and `warnings` to a status. @all: the hosts, as rendered for it.
 * @records is NULL if they cannot be read. */
struct live_tolerance;
void warnings_add(struct cluster *c, const struct consensus_status *st,
                  const struct live_tolerance *o, const struct hosts *records, const json_t *all,
                  json_t *out);
/* live_tolerance_warnings.c: adds what the operator has asked for and does not have. @known: this
 * host has run for long enough to know which hosts are up. */
void live_tolerance_warnings(struct cluster *c, const struct live_tolerance *o, bool known,
                             json_t *list);

#endif
