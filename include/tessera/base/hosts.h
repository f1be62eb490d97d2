/* The state in a host's record, which all layers and the command read. Thread: any. */
#ifndef TESSERA_BASE_HOSTS_H
#define TESSERA_BASE_HOSTS_H

#include <stdbool.h>
#include <string.h>

#include "tessera/base/json.h"

#define HOSTS_STATE_LEFT "left"

/* The host was removed. Its record stays, so that its id is never used again. False for NULL. */
static inline bool hosts_left(const json_t *host)
{
    return strcmp(json_str_or(host, "state", ""), HOSTS_STATE_LEFT) == 0;
}

/* The leader has given up on the host, for now or for ever. */
static inline bool hosts_down_or_left(const json_t *host)
{
    return hosts_left(host) || strcmp(json_str_or(host, "state", ""), "down") == 0;
}

#endif
