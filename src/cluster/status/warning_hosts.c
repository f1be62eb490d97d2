#include "cluster/status/warning_hosts.h"

#include <string.h>

#include "cluster/fitness/live_tolerance.h"
#include "cluster/internal.h"
#include "tessera/cluster/generation.h"
#include "tessera/model/warning_codes.h"

void warning_hosts_set(json_t *warning, const struct tolerance *t, uint64_t set)
{
    if (set != 0) {
        (void)json_object_set_new(warning, "hosts", live_tolerance_names(t, set));
    }
}

static bool has_code(const json_t *warning, const char *code)
{
    return strcmp(json_str_or(warning, "code", ""), code) == 0;
}

static void name_left_behind(struct cluster *c, const struct tolerance *t,
                             const struct hosts *records, json_t *warning)
{
    const struct lineage *lineage = cluster_lineage(c);
    uint64_t set = 0;
    hosts_each(record, records) {
        set |= record->left_behind ? tolerance_host(t, record->id) : 0;
    }
    warning_hosts_set(warning, t, set);
    if (lineage->count > 0 && lineage->list[0].restored) {
        json_set_str(warning, "reason", "restore");
    }
}

/* Whether the warning says what this host sees of the others. Without a quorum it records no host
 * as down, so such a record is older, and a majority has agreed on it. */
static bool is_observation(const json_t *warning, enum quorum quorum, const struct hosts *hosts)
{
    if (has_code(warning, WARNING_HOST_DOWN) || has_code(warning, WARNING_WITNESS_DOWN)) {
        const struct host *host = hosts_by_name(hosts, json_str_or(warning, "host", ""));
        return host != NULL && json_str(warning, "reason") == NULL &&
               (quorum == QUORUM_HELD || host->state != HOST_DOWN);
    }
    return has_code(warning, WARNING_NO_QUORUM) || has_code(warning, WARNING_STARTING) ||
           has_code(warning, WARNING_PORT_BLOCKED) || has_code(warning, WARNING_LINK_FAILS) ||
           has_code(warning, WARNING_API_UNREACHABLE);
}

void warning_hosts_complete(struct cluster *c, enum quorum quorum, const struct tolerance *t,
                            const struct hosts *hosts, const struct hosts *records, json_t *list)
{
    const struct host *self = hosts_by_id(hosts, c->o.self);
    uint64_t own = tolerance_host(t, c->o.self);
    /* The only voter of two hosts keeps its quorum when it is cut off. */
    bool alone = self != NULL && (quorum != QUORUM_HELD || (t->up & ~own) == 0);
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *warning = json_array_get(list, i);
        const char *host = json_str(warning, "host");
        if (has_code(warning, WARNING_NEW_GENERATION) && host == NULL && records != NULL) {
            name_left_behind(c, t, records, warning);
        } else if (has_code(warning, WARNING_HOST_REMOVED)) {
            warning_hosts_set(warning, t, own);
        } else if (alone && is_observation(warning, quorum, hosts) &&
                   (host == NULL || strcmp(host, self->name) != 0)) {
            json_set_str(warning, "seen_by", self->name);
        }
    }
}
