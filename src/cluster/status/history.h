/* The clients' traffic and the used space of the whole cluster over the last day, for the charts of
 * the web UI. Every host hears the reports of all others, and keeps its own history in memory. */
#ifndef CLUSTER_STATUS_HISTORY_H
#define CLUSTER_STATUS_HISTORY_H

#include "cluster/status/capacity.h"

enum { HISTORY_STEP_MS = 5 * 60 * 1000, HISTORY_STEPS = 24 * 12 };

/* What one host reports at a moment. A negative value is not known. */
struct history_reading {
    uint64_t host;
    int64_t bytes_in, bytes_out; /* since its process started */
    int64_t total_bytes, available_bytes;
};

struct history;
struct history *history_new(void); /* release it with free() */
/* Adds the readings of up to CLUSTER_HOSTS_MAX hosts. @now_ms never goes back. */
void history_add(struct history *h, uint64_t now_ms, const struct history_reading *readings,
                 size_t count, struct capacity capacity);
/* {step_seconds, samples}, the oldest sample first. @wall_us is the time of the last readings. */
json_t *history_json(const struct history *h, int64_t wall_us);

struct cluster_op;
void history_report(json_t *report);
void history_tick(struct cluster *c);
void history_op(struct cluster_op *op);

#endif
