#include "cluster/abilities.h"

#include "cluster/members/hosts.h"
#include "tessera/base/reason.h"

bool abilities_method_unknown(int status, const json_t *result)
{
    return status == TSR_ENOENT && reason_of_peer(status, result) == REASON_UNKNOWN_REQUEST;
}

const json_t *abilities_report(struct cluster *c, uint64_t host)
{
    const struct host_seen *seen = health_seen(c, host);
    return seen != NULL && json_object_get(seen->report, "applied") != NULL ? seen->report : NULL;
}

/* A host that has reported without the ability, or else one that may lack it, or NULL. *heard_out:
 * whether it has reported. */
static const json_t *find_unaware(struct cluster *c, const json_t *hosts, const char *ability,
                                  bool *heard_out)
{
    const json_t *unheard = NULL;
    json_t *host;
    size_t i;
    json_array_foreach((json_t *)(uintptr_t)hosts, i, host)
    {
        uint64_t id = (uint64_t)json_int(host, "id", 0);
        const json_t *report = abilities_report(c, id);
        if (hosts_left(host) || id == c->o.self || json_bool(report, ability, false)) {
            continue;
        }
        if (report != NULL) {
            *heard_out = true;
            return host;
        }
        unheard = unheard != NULL ? unheard : host;
    }
    *heard_out = false;
    return unheard;
}

bool abilities_check(struct cluster_op *op, const char *ability, const char *lacking)
{
    json_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return false;
    }
    bool heard = false;
    const json_t *unaware = find_unaware(op->c, hosts, ability, &heard);
    bool good = unaware == NULL;
    if (unaware != NULL && heard) {
        op_fail(op, TSR_ECONFLICT, "Host %s runs an older version, which %s: upgrade it first.",
                json_str_or(unaware, "name", "?"), lacking);
    } else if (unaware != NULL) {
        op_fail(op, TSR_EUNAVAILABLE,
                "Host %s must be running for this, because its version is not known yet.",
                json_str_or(unaware, "name", "?"));
    }
    json_decref(hosts);
    return good;
}

enum hosts_know abilities_known(struct cluster *c, const char *ability)
{
    json_t *hosts = hosts_read(c);
    bool heard = false;
    const json_t *unaware = find_unaware(c, hosts, ability, &heard);
    enum hosts_know know = unaware == NULL ? HOSTS_KNOW : heard ? HOSTS_LACK : HOSTS_UNHEARD;
    know = json_array_size(hosts) > 0 ? know : HOSTS_UNHEARD;
    json_decref(hosts);
    return know;
}

void abilities_op_links(struct cluster_op *op)
{
    if (abilities_known(op->c, "links") != HOSTS_LACK ||
        abilities_check(op, "links", "does not serve links")) {
        op_done(op, 0, json_object(), NULL);
    }
}
