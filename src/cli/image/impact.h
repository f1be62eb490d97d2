/* What deleting or purging some images would do. Neither call can fail: what cannot be found out is
 * said to be unknown. @selection: records by their ids. */
#ifndef CLI_IMAGE_IMPACT_H
#define CLI_IMAGE_IMPACT_H

#include "cli/image/in_use.h"

/* Tells an administrator on standard error how much disk space becomes free. */
void impact_tell_space(struct cli *cli, json_t *selection, bool purging);
/* Names the servers that use them there. Says nothing where the catalog has no Nova. @filtered: a
 * filter has chosen them. */
void impact_tell_servers(struct cli *cli, struct in_use *use, json_t *selection, bool filtered);

#endif
