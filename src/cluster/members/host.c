#include "tessera/cluster/host.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/hosts.h"

enum { WEIGHT_DEFAULT = 100 };

enum host_role host_role_parse(const char *name)
{
    return strcmp(name, "image") == 0     ? HOST_IMAGE
           : strcmp(name, "witness") == 0 ? HOST_WITNESS
                                          : HOST_NO_ROLE;
}

const char *host_role_name(enum host_role role)
{
    tsr_assert(role != HOST_NO_ROLE);
    return role == HOST_IMAGE ? "image" : "witness";
}

static enum host_role role_in(const json_t *roles)
{
    enum host_role role = HOST_NO_ROLE;
    for (size_t i = 0; i < json_array_size(roles) && role != HOST_IMAGE; i++) {
        const char *name = json_string_value(json_array_get(roles, i));
        enum host_role one = host_role_parse(name != NULL ? name : "");
        role = one != HOST_NO_ROLE ? one : role;
    }
    return role;
}

static enum host_state state_of(const char *name)
{
    static const char *const names[] = {[HOST_UP] = "up",
                                        [HOST_SUSPECT] = "suspect",
                                        [HOST_DOWN] = "down",
                                        [HOST_LEFT] = HOSTS_STATE_LEFT};
    for (enum host_state state = HOST_UP; state <= HOST_LEFT; state++) {
        if (strcmp(names[state], name) == 0) {
            return state;
        }
    }
    return HOST_UNKNOWN;
}

struct host host_decode(const json_t *json)
{
    struct host h = {
        .json = json,
        .id = (uint64_t)json_int(json, "id", 0),
        .raft_id = (uint64_t)json_int(json, "raft_id", 0),
        .name = json_str_or(json, "name", "?"),
        .zone = json_str_or(json, "zone", ""),
        .api_url = json_str_or(json, "api_url", ""),
        .peer_address = json_str_or(json, "peer_address", ""),
        .raft_address = json_str_or(json, "raft_address", ""),
        .state_name = json_str_or(json, "state", "?"),
        .role = role_in(json_arr(json, "roles")),
        .weight = (unsigned)json_int(json, "weight", WEIGHT_DEFAULT),
        .leaving = json_bool(json, "drain", false),
        .paused = json_bool(json, "drain_paused", false),
        .in_maintenance = json_bool(json, "maintenance", false),
        .skipped = json_bool(json, "skipped", false),
        .certificates = json_obj(json, "certificates"),
        .leader = json_bool(json, "leader", false),
        .voter = strcmp(json_str_or(json, "raft_role", ""), "voter") == 0,
        .available_bytes = json_int(json, "available_bytes", -1),
        .total_bytes = json_int(json, "total_bytes", -1),
        .disks = json_arr(json, "disks"),
        .report = host_report_decode(json_obj(json, "report")),
    };
    h.state = state_of(h.state_name);
    h.left_behind = h.state != HOST_LEFT && json_int(json, "left_behind", -1) == (int64_t)h.raft_id;
    return h;
}

json_t *host_orders_end(const struct host *host, bool ends_maintenance)
{
    json_auto_t *set = json_object();
    if (host_has_drain(host)) {
        json_set_bool(set, "drain", false);
        json_set_bool(set, "drain_paused", false);
    }
    if (ends_maintenance && host->in_maintenance) {
        json_set_bool(set, "maintenance", false);
    }
    if (json_object_size(set) == 0) {
        return NULL;
    }
    return json_pack("{s:s,s:I,s:O}", "op", "host.update", "id", (json_int_t)host->id, "set", set);
}
