/* Reads a glance-api.conf, and finds the settings of Tessera that do the same. Pure. */
#ifndef AGENTS_COPY_MIGRATE_GLANCE_CONF_H
#define AGENTS_COPY_MIGRATE_GLANCE_CONF_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"

/* Adds the options in @text to @options, as {"[section] name": value}. It overwrites @text, which
 * has room for a 0 after its @size bytes. TSR_EINVAL, with the line but never its content. */
int glance_conf_parse(char *text, size_t size, json_t *options, struct err *err);
/* Returns {"settings": {name: value}, "unmatched": [sentence]}. Options about Glance's own process,
 * database and stores are left out, and the values of unknown ones, which may be passwords. */
json_t *glance_conf_match(json_t *options);

#endif
