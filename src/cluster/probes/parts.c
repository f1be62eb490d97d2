#include "cluster/probes/parts.h"

#include <stdlib.h>

#include "cluster/probes/api_reached.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/data_path.h"
#include "cluster/probes/hearing.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/probes/roll_call.h"
#include "cluster/probes/belonging.h"
#include "cluster/probes/virtual_probe.h"
#include "tessera/base/need.h"

struct probes_parts *probes_parts_new(void)
{
    struct probes_parts *parts = tsr_need(calloc(1, sizeof(*parts)));
    parts->reach = reach_new();
    parts->api_reached = api_reached_new();
    parts->data_paths = data_paths_new();
    parts->hearing = hearing_new();
    parts->client_network = client_network_new();
    parts->belonging = belonging_new();
    parts->roll_calls = roll_calls_new();
    parts->virtual_probe = virtual_probe_new();
    return parts;
}

void probes_parts_free(struct probes_parts *parts)
{
    reach_free(parts->reach);
    free(parts->api_reached);
    free(parts->data_paths);
    free(parts->hearing);
    free(parts->client_network);
    free(parts->belonging);
    free(parts->roll_calls);
    free(parts->virtual_probe);
    free(parts);
}
