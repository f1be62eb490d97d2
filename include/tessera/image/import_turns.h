/* What a host spends on imports, for which they take turns (base/share.h). Thread: any. */
#ifndef TESSERA_IMAGE_IMPORT_TURNS_H
#define TESSERA_IMAGE_IMPORT_TURNS_H

#include <stdbool.h>

#include "tessera/base/json.h"

struct image_importer;
struct pool;
struct shares;

/* All importers of a host have the same. */
struct import_budget {
    struct shares *reads;  /* how many read staged data at a time */
    struct shares *memory; /* in MiB, for unpacking and conversion */
    struct pool *pool;     /* unpacks, and hashes the results */
};
/* For a host with @cores that runs so many @conversions at a time. TSR_ENOMEM. */
int import_budget_open(struct import_budget *budget, unsigned cores, unsigned conversions);
void import_budget_close(struct import_budget *budget); /* a zeroed one is fine */
/* Without this call, the importer has no limits and computes on the pool of uploads. */
void image_importer_limit(struct image_importer *i, const struct import_budget *budget);

/* Whether the record of a task says that its import waits for its turn, and the message for it. */
bool image_task_waits(const json_t *task);
#define IMAGE_TASK_WAITS "Waiting for its turn to be read, unpacked or converted."

#endif
