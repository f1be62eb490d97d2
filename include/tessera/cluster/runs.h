/* What commands under a timer, such as backups, report about their runs. Each schedule has one
 * entry of the kind `run`, by its kind and subject. All runs of one kind that were started by hand
 * share one more entry, so that they leave no trail of warnings, unless they ask for their own.
 * Thread: any. */
#ifndef TESSERA_CLUSTER_RUNS_H
#define TESSERA_CLUSTER_RUNS_H

#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/json.h"

enum { RUNS_MAX = 64 };

/* Makes the command that stores @report, the body of POST /v1/runs. @entries: all stored entries.
 * *out is NULL if nothing changes. TSR_EINVAL: the report is invalid. TSR_ECONFLICT: there are too
 * many schedules. */
int runs_command(const json_t *entries, const json_t *report, int64_t now_us, json_t **out,
                 struct err *err);
/* Adds to the counts of each backup in @entries the images that were created since its last run. */
struct meta_view;
void runs_count_newer(struct meta_view *view, json_t *entries);
/* The entries as the status shows them. A new reference. */
json_t *runs_render(const json_t *entries, int64_t now_us);
/* These two take what runs_render has made. */
void runs_warnings(const json_t *runs, json_t *list);
int runs_metric_render(const json_t *runs, struct buf *out);

#endif
