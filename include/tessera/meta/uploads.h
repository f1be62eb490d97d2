/* Uploads in pieces (directory entries of the kind "upload") by project. */
#ifndef TESSERA_META_UPLOADS_H
#define TESSERA_META_UPLOADS_H

#include "tessera/meta.h"

/* The version of a quota.check with manifests_once, which 0.8.0 would misread. */
enum { META_QUOTA_VERSION = 2 };

/* Calls @cb with the entry of each upload of @project (NULL: of all projects), in order of id,
 * until it returns false. The cost depends on these uploads alone. TSR_ECORRUPT, TSR_EIO. Thread:
 * the view's owner. */
int meta_upload_scan(struct meta_view *v, const char *project,
                     bool (*cb)(void *arg, const struct meta_text *record), void *arg);

/* When an image with data was last deleted, in microseconds. 0: unknown. */
int64_t meta_last_deletion(struct meta_view *v);

#endif
