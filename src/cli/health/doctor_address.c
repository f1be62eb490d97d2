/* A host keeps the address under which the cluster knows it, also one that will not last. When such
 * addresses vanish on several hosts, the quorum goes with them. */
#include <stdio.h>
#include <string.h>

#include "cli/health/doctor.h"
#include "tessera/base/network.h"
#include "tessera/base/str.h"
#include "tessera/sys/interfaces.h"

/* Both may have a port, and @text may be a URL. */
static bool names(const char *text, const char *address)
{
    uint8_t one[NETWORK_ADDRESS], other[NETWORK_ADDRESS];
    text += str_starts(text, "https://") ? strlen("https://") : 0;
    return network_address(text, one) && network_address(address, other) &&
           memcmp(one, other, sizeof(one)) == 0;
}

static bool is_recorded(const json_t *host, const char *address)
{
    return names(json_str_or(host, "api_url", ""), address) ||
           names(json_str_or(host, "peer_address", ""), address) ||
           names(json_str_or(host, "raft_address", ""), address);
}

static bool is_configured(const struct config *cfg, const char *address)
{
    return names(cfg->advertise_address, address) || names(cfg->api_listen.items[0], address) ||
           names(cfg->peer_listen, address) || names(cfg->raft_listen, address);
}

static const char *describe(enum address_life life)
{
    if (life == ADDRESS_TEMPORARY) {
        return "is a temporary address of IPv6's privacy extensions, and vanishes within days";
    }
    return life == ADDRESS_DEPRECATED
               ? "is deprecated, so it may vanish or move to another machine"
               : "looks like another program's floating address, which may move to another machine";
}

void doctor_address(struct doctor *d, const json_t *host)
{
    struct interface_address list[INTERFACES_MAX];
    size_t count = interfaces_list(list);
    const struct interface_address *best = interfaces_choose(list, count, NULL);
    bool has_lasting = best != NULL && best->life == ADDRESS_LASTING;
    char remedy[300];
    (void)snprintf(
        remedy, sizeof(remedy),
        "Set advertise_address to an address that this machine keeps%s%s, and restart this host. "
        "Do that on one host at a time, while the cluster has a quorum.",
        has_lasting ? ", such as " : "", has_lasting ? best->address : "");
    for (const struct interface_address *a = list; a < list + count; a++) {
        /* Only a temporary address is certain to go. Of any other, the operator may know better. */
        bool doubted = a->life == ADDRESS_TEMPORARY ||
                       (a->life != ADDRESS_LASTING && !is_configured(&d->cfg, a->address));
        if (doubted && is_recorded(host, a->address)) {
            doctor_find(d, "ADDRESS_TEMPORARY", remedy,
                        "the cluster knows this host at %s, which %s", a->address,
                        describe(a->life));
        }
    }
}
