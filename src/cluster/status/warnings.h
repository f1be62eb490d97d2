/* The warnings of a status (warnings.c). Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_WARNINGS_H
#define CLUSTER_STATUS_WARNINGS_H

#include "cluster/internal.h"

/* Adds a warning: a code of warning_codes.h, and a sentence for people. */
void status_warn(json_t *list, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Removes a character at the end that was cut, because JSON would not take the text. */
void text_end_whole(char *text);
/* Adds `health`, `service` and `warnings` to a status. @all: the hosts, as rendered for it.
 * @records is NULL if they cannot be read. */
struct live_tolerance;
void warnings_add(struct cluster *c, const struct consensus_status *st,
                  const struct live_tolerance *o, const struct hosts *records, const json_t *all,
                  json_t *out);

#endif
