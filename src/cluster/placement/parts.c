#include "cluster/placement/parts.h"

#include <stdlib.h>

#include "cluster/placement/client_load.h"
#include "cluster/placement/guard.h"
#include "cluster/placement/planner.h"
#include "cluster/placement/private.h"
#include "cluster/placement/refusals.h"
#include "cluster/placement/survey.h"
#include "tessera/base/need.h"

struct placement_parts *placement_parts_new(struct cluster *c)
{
    struct placement_parts *parts = tsr_need(calloc(1, sizeof(*parts)));
    parts->planner = planner_new();
    parts->client_load = client_load_new();
    parts->surveys = surveys_new(c);
    parts->guards = guards_new();
    parts->refusals = refusals_new();
    return parts;
}

void placement_parts_free(struct placement_parts *parts)
{
    free(parts->planner);
    free(parts->client_load);
    free(parts->surveys);
    free(parts->guards);
    refusals_free(parts->refusals);
    free(parts);
}
