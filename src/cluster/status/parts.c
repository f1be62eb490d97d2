#include "cluster/status/parts.h"

#include <stdlib.h>

#include "cluster/status/client_network.h"
#include "cluster/status/data_path.h"
#include "cluster/status/history.h"
#include "cluster/status/lost_data.h"
#include "cluster/status/metadata_space.h"
#include "cluster/status/private.h"
#include "cluster/status/reach.h"
#include "cluster/status/roll_call.h"
#include "cluster/status/service_tokens.h"
#include "cluster/status/service_watch.h"
#include "cluster/status/symptoms.h"
#include "tessera/base/need.h"

struct status_parts *status_parts_new(void)
{
    struct status_parts *parts = tsr_need(calloc(1, sizeof(*parts)));
    parts->reach = reach_new();
    parts->data_paths = data_paths_new();
    parts->client_network = client_network_new();
    parts->symptoms = symptoms_new();
    parts->history = history_new();
    parts->service_watch = service_watch_new();
    parts->service_tokens = service_tokens_new();
    parts->lost_data = lost_data_new();
    parts->metadata_space = metadata_space_new();
    parts->roll_calls = roll_calls_new();
    return parts;
}

void status_parts_free(struct status_parts *parts)
{
    reach_free(parts->reach);
    free(parts->data_paths);
    free(parts->client_network);
    free(parts->symptoms);
    free(parts->history);
    free(parts->service_watch);
    free(parts->service_tokens);
    free(parts->lost_data);
    free(parts->metadata_space);
    free(parts->roll_calls);
    free(parts);
}
