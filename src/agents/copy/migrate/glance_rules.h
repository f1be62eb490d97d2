/* The rules that are in Glance's files and not in its API, so that no migration copies them. */
#ifndef AGENTS_COPY_MIGRATE_GLANCE_RULES_H
#define AGENTS_COPY_MIGRATE_GLANCE_RULES_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"

/* Reads the glance-api.conf at @path, which may be NULL, and the files that Glance finds beside it.
 * *out is the result of glance_conf_match, with "changes", "rights" and "unchecked": [sentence]. */
int glance_rules_read(const char *path, json_t **out, struct err *err);

#endif
