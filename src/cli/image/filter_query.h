/* Turns a filter into the query of GET /v2/images, so that the service sends few images that do not
 * match. The query may admit more images than the filter, and never fewer. Pure. */
#ifndef CLI_IMAGE_FILTER_QUERY_H
#define CLI_IMAGE_FILTER_QUERY_H

#include "cli/image/filter.h"

/* Returns the path of the first page, which the caller frees. @visibility may be NULL. */
char *filter_query_path(const struct filter *f, const char *visibility, bool hidden);

#endif
