/* What the reset of a host costs its cluster, in sentences for the operator. */
#ifndef CLI_HOST_RESET_COST_H
#define CLI_HOST_RESET_COST_H

#include "tessera/base/json.h"

struct reset_cost {
    bool working_voter; /* the cluster relies on this host's vote now */
    const char *text;   /* "" if the reset costs nothing */
};

/* @status: the answer of a running host to GET /v1/status, or NULL if it gives none. @known: the
 * content of its hosts.json, or NULL. @hands_over: the cluster says that it keeps its quorum if
 * this host stops in order, as one of two does. */
struct reset_cost reset_cost_of(const json_t *status, const json_t *known, bool hands_over);

#endif
