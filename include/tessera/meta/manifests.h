/* The index of the images by their manifest, for callers that need no records.
 * Thread: any; a view belongs to its owner. */
#ifndef TESSERA_META_MANIFESTS_H
#define TESSERA_META_MANIFESTS_H

#include "tessera/meta.h"

/* Calls @cb with the id of each image that meta_manifest_scan would find, until it returns false.
 * Returns 0, or an error of the store. */
int meta_manifest_ids(struct meta_view *v, const char *manifest_hex,
                      bool (*cb)(void *arg, const char *id), void *arg);

#endif
