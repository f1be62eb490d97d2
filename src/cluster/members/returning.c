#include "tessera/cluster/returning.h"

#include <string.h>

#include "cluster/members/hosts.h"
#include "tessera/cluster/generation.h"

static const char *name_of(const json_t *record)
{
    return json_str_or(record, "name", "");
}

bool host_had_name(const json_t *record, const char *name)
{
    const json_t *former = json_arr(record, "former");
    for (size_t i = 0; i < json_array_size(former); i++) {
        const json_t *one = json_array_get(former, i);
        if (json_is_string(one) && strcmp(json_string_value(one), name) == 0) {
            return true;
        }
    }
    return false;
}

const json_t *host_formerly(const json_t *hosts, const char *name)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *h = json_array_get(hosts, i);
        if (!hosts_left(h) && host_had_name(h, name)) {
            return h;
        }
    }
    return NULL;
}

/* The present name decides. A former name may have been given to another machine since, and a disk
 * may have been moved. So it takes both of them, unless the cluster is waiting for that host. */
const json_t *host_returning(const json_t *hosts, const char *name, uint64_t images_of)
{
    const json_t *by_images = NULL, *by_former = host_formerly(hosts, name);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *h = json_array_get(hosts, i);
        if (strcmp(name_of(h), name) == 0) {
            return h;
        }
        by_images = (uint64_t)json_int(h, "id", -1) == images_of && !hosts_left(h) ? h : by_images;
    }
    if (by_images != NULL &&
        (host_had_name(by_images, name) || generation_left_behind(by_images))) {
        return by_images;
    }
    return by_former != NULL && generation_left_behind(by_former) ? by_former : NULL;
}

const char *host_role(const json_t *record)
{
    return hosts_have_role(record, "witness") ? "witness" : "image";
}

void host_note_return(const json_t *record, const char *role, const char *zone, json_t *notes)
{
    const char *name = name_of(record), *old_zone = json_str_or(record, "zone", "");
    if (strcmp(role, host_role(record)) != 0) {
        (void)json_array_append_new(notes, json_sprintf("Host %s had the role %s, and now has the "
                                                        "role %s, as its token says.",
                                                        name, host_role(record), role));
    } else if (strcmp(role, "witness") == 0) {
        (void)json_array_append_new(notes, json_sprintf("Host %s stays a witness.", name));
    }
    if (strcmp(zone, old_zone) != 0) {
        (void)json_array_append_new(
            notes, json_sprintf("Host %s was in zone \"%s\", and is now in zone \"%s\", as its "
                                "settings file says.",
                                name, old_zone, zone));
    }
}

void host_note_orders(const json_t *record, bool rest, json_t *notes)
{
    const char *name = name_of(record);
    if (hosts_leaving(record) || hosts_paused(record)) {
        (void)json_array_append_new(notes, json_sprintf("The drain of host %s has ended.", name));
    }
    if (hosts_resting(record) && rest) {
        (void)json_array_append_new(notes,
                                    json_sprintf("The maintenance of host %s has ended.", name));
    } else if (hosts_resting(record)) {
        (void)json_array_append_new(
            notes, json_sprintf("Host %s is still in maintenance: end it with `tessera host "
                                "maintenance %s off`.",
                                name, name));
    }
}

json_t *host_contact(const json_t *record)
{
    return json_pack("{s:I,s:s,s:s,s:s}", "id", (json_int_t)json_int(record, "id", 0), "name",
                     name_of(record), "peer_address", json_str_or(record, "peer_address", ""),
                     "api_url", json_str_or(record, "api_url", ""));
}
