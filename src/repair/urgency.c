#include "repair/urgency.h"

#include "tessera/repair/room.h"

struct urgency urgency_of(const struct urgency_facts *facts, const struct image_data *image,
                          bool damaged)
{
    unsigned wanted = image->replicas_wanted != 0 ? image->replicas_wanted : facts->replicas;
    unsigned good = 0;
    bool replaces = false, drains = false;
    for (size_t i = 0; i < image->present.count; i++) {
        uint64_t host = image->present.ids[i];
        if (host != facts->self) {
            bool serves = image_hosts_contain(&facts->serving, host);
            good += serves;
            replaces = replaces || !serves;
            drains = drains || image_hosts_contain(&facts->leaving, host);
        }
    }
    /* A move that is canceled during its seal leaves a replica that no record names. Nobody
     * relies on that one, so it is still a move when it is resumed. */
    bool relied_on = damaged && image_hosts_contain(&image->present, facts->self);
    if (!relied_on && wanted > 0 && good >= wanted) {
        return (struct urgency){.rank = drains ? URGENCY_DRAIN : URGENCY_MOVE};
    }
    return (struct urgency){.rank = good < REPLICA_HOSTS_MAX ? good : REPLICA_HOSTS_MAX,
                            .stops_at_line = replaces && !drains && !damaged &&
                                             room_stops_at_line(good, facts->write_replicas)};
}
