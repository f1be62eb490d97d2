#include "cluster/status/parts.h"

#include <stdlib.h>

#include "cluster/status/history.h"
#include "cluster/status/image_room.h"
#include "cluster/status/lost_data.h"
#include "cluster/status/metadata_space.h"
#include "cluster/status/private.h"
#include "cluster/status/service_tokens.h"
#include "cluster/status/service_watch.h"
#include "cluster/status/space_taken.h"
#include "cluster/status/symptoms.h"
#include "tessera/base/need.h"

struct status_parts *status_parts_new(void)
{
    struct status_parts *parts = tsr_need(calloc(1, sizeof(*parts)));
    parts->symptoms = symptoms_new();
    parts->history = history_new();
    parts->image_room = image_room_new();
    parts->space_taken = space_taken_new();
    parts->service_watch = service_watch_new();
    parts->service_tokens = service_tokens_new();
    parts->lost_data = lost_data_new();
    parts->metadata_space = metadata_space_new();
    return parts;
}

void status_parts_free(struct status_parts *parts)
{
    free(parts->symptoms);
    free(parts->history);
    image_room_free(parts->image_room);
    space_taken_free(parts->space_taken);
    free(parts->service_watch);
    free(parts->service_tokens);
    lost_data_free(parts->lost_data);
    free(parts->metadata_space);
    free(parts);
}
