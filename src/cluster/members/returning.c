#include "tessera/cluster/returning.h"

#include <string.h>

#include "cluster/members/hosts.h"
#include "tessera/cluster/generation.h"

bool host_had_name(const struct host *record, const char *name)
{
    const json_t *former = json_arr(record->json, "former");
    for (size_t i = 0; i < json_array_size(former); i++) {
        const json_t *one = json_array_get(former, i);
        if (json_is_string(one) && strcmp(json_string_value(one), name) == 0) {
            return true;
        }
    }
    return false;
}

const struct host *host_formerly(const struct hosts *hosts, const char *name)
{
    hosts_each(h, hosts) {
        if (host_had_name(h, name)) {
            return h;
        }
    }
    return NULL;
}

/* A machine joins, and may be a host that the cluster knows. It is if it has that host's present
 * name. A former name alone proves little, because another machine may have it now, and so do that
 * host's images alone, because a disk may have been moved. So it takes both, unless the host was
 * left behind and the cluster is waiting for it. */
const struct host *host_returning(const struct hosts *hosts, const char *name, uint64_t images_of)
{
    hosts_each_record(h, hosts) {
        if (strcmp(h->name, name) == 0) {
            return h;
        }
    }
    const struct host *by_images = hosts_by_id(hosts, images_of);
    const struct host *by_former = host_formerly(hosts, name);
    if (by_images != NULL && (host_had_name(by_images, name) || by_images->left_behind)) {
        return by_images;
    }
    return by_former != NULL && by_former->left_behind ? by_former : NULL;
}

enum host_role host_role(const struct host *record)
{
    return record != NULL && record->role == HOST_WITNESS ? HOST_WITNESS : HOST_IMAGE;
}

void host_note_return(const struct host *record, enum host_role role, const char *zone,
                      json_t *notes)
{
    const char *name = record->name, *old_zone = record->zone;
    if (role != host_role(record)) {
        (void)json_array_append_new(notes, json_sprintf("Host %s had the role %s, and now has the "
                                                        "role %s, as its token says.",
                                                        name, host_role_name(host_role(record)),
                                                        host_role_name(role)));
    } else if (role == HOST_WITNESS) {
        (void)json_array_append_new(notes, json_sprintf("Host %s stays a witness.", name));
    }
    if (strcmp(zone, old_zone) != 0) {
        (void)json_array_append_new(
            notes, json_sprintf("Host %s was in zone \"%s\", and is now in zone \"%s\", as its "
                                "settings file says.",
                                name, old_zone, zone));
    }
}

void host_note_orders(const struct host *record, bool ends_maintenance, json_t *notes)
{
    const char *name = record->name;
    if (host_has_drain(record)) {
        (void)json_array_append_new(notes, json_sprintf("The drain of host %s has ended.", name));
    }
    if (record->in_maintenance && ends_maintenance) {
        (void)json_array_append_new(notes,
                                    json_sprintf("The maintenance of host %s has ended.", name));
    } else if (record->in_maintenance) {
        (void)json_array_append_new(
            notes, json_sprintf("Host %s is still in maintenance: end it with `tessera host "
                                "maintenance %s off`.",
                                name, name));
    }
}

json_t *host_contact(const struct host *record)
{
    return json_pack("{s:I,s:s,s:s,s:s,s:s}", "id", (json_int_t)record->id, "name", record->name,
                     "peer_address", record->peer_address, "raft_address", record->raft_address,
                     "api_url", record->api_url);
}
