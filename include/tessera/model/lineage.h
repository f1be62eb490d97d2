/* What the stored list of a cluster's generations (cluster/generation.h) says about its history.
 * Hosts read it from their store, and the command from a backup. Thread: any; no state. */
#ifndef TESSERA_MODEL_LINEAGE_H
#define TESSERA_MODEL_LINEAGE_H

#include "tessera/base/json.h"

/* The earlier generations from which only lossless takeovers lead to the newest one of @lineage. It
 * has all their acknowledged changes, and continues their log. A restore or a recovery does not.
 *
 * Returns a new object, which maps the id of each to the last index of its log. The id of a
 * cluster's first generation is "". @lineage may be NULL. */
json_t *lineage_continued(const json_t *lineage);

#endif
