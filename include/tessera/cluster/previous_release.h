/* What only hosts of 1.1.0 need from their peers, and what only they send. The release after this
 * one deletes this file, its source, and the calls of these functions. Thread: any; no state. */
#ifndef TESSERA_CLUSTER_PREVIOUS_RELEASE_H
#define TESSERA_CLUSTER_PREVIOUS_RELEASE_H

#include "tessera/base/json.h"

/* Adds the flags without which 1.1.0 refuses features, and moves no replica. */
void previous_release_complete_report(json_t *report);
/* Adds the flag without which 1.1.0 lets a cache warm no snapshot that shares blocks. */
void previous_release_complete_cache_report(json_t *cache_report);
/* Adds the flags without which 1.1.0 refuses a request to join. */
void previous_release_complete_join(json_t *request);
/* 1.1.0 has other names for `secret` in some join tokens and requests to join. This gives it its
 * usual name in either of them. */
void previous_release_rename_secret(json_t *message);
/* 1.1.0 calls the method links.check before it makes a link, and only needs a success. */
struct cluster_op;
void previous_release_op_check_links(struct cluster_op *op);

#endif
