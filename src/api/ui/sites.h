/* Where the cluster's own hosts serve the API. Their pages may call each other. */
#ifndef API_UI_SITES_H
#define API_UI_SITES_H

#include "api/face.h"

struct buf;
/* Whether this is the origin of one of the cluster's hosts, or of public_endpoint. */
bool api_site_known(const struct api_req *r, const char *origin);
/* Whether a host that was removed had this origin. */
bool api_site_removed(const struct api_req *r, const char *origin);
/* The known origins, each with a space in front, for a Content-Security-Policy. */
void api_sites_text(const struct api_req *r, struct buf *out);

#endif
