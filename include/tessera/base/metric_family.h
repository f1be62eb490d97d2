/* The names, types, labels and meanings of all metrics. A metric can be served only if it is
 * described here, so the manual's list, which tools/manual makes from this, is complete.
 * Thread: any. */
#ifndef TESSERA_BASE_METRIC_FAMILY_H
#define TESSERA_BASE_METRIC_FAMILY_H

#include <stdbool.h>

struct buf;

/* Appends the lines that come before the samples of the metric @name. Returns as
 * prometheus_sample. */
int metric_family_begin(struct buf *out, const char *name);
/* Whether caches serve the metric with whose name @text begins. */
bool metric_family_on_caches(const char *text);
/* Appends a line for each metric: its name, type, who serves it, labels and meaning, with tabs
 * between them. Returns 0 or TSR_ENOMEM. */
int metric_family_list(struct buf *out);

#endif
