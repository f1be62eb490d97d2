/* What the hosts report of their orphans, for `tessera orphans`. */
#ifndef CLI_REPLICA_ORPHANS_H
#define CLI_REPLICA_ORPHANS_H

#include "tessera/base/json.h"

/* Whether this entry of GET /v1/hosts is an image host. */
bool cmd_scrub_host_has_images(const json_t *host);
/* Prints what an answer of ok-to-stop or of a drain says about orphans that no other host has.
 * Returns whether there are any. */
bool cmd_orphans_print_sole(const json_t *answer);

#endif
