/* What the cluster's records say about caches on hypervisors (cache/protocol.h). docs/formats.md
 * lists the records. Results are new references. Thread: the view's owner. */
#ifndef TESSERA_CLUSTER_CACHES_H
#define TESSERA_CLUSTER_CACHES_H

#include "tessera/cluster.h"

/* The record {name, zone, address} of a cache. TSR_EGONE: it was removed recently. TSR_ENOENT. */
int caches_find(struct meta_view *view, uint64_t id, json_t **out);
/* The active images that orders want on @cache: {id: {id, name, manifest, size, visibility}}. */
int caches_warm(struct meta_view *view, const json_t *cache, json_t **out);

/* A digest of what decides who may read the image @record. */
enum { CACHES_RIGHTS_TEXT = 17 };
int caches_rights(struct meta_view *view, const json_t *record, char out[CACHES_RIGHTS_TEXT]);

/* Answers the @report of @cache, except for the part CLUSTER. Without @current, which says that the
 * view is behind a read barrier, nothing is concluded from what the view lacks. *summary_out is for
 * the method "cache.report"; it is small, and its texts are safe to print. */
int caches_answer(struct meta_view *view, bool current, struct loop *loop, const json_t *cache,
                  const json_t *report, json_t **answer_out, json_t **summary_out);

#endif
