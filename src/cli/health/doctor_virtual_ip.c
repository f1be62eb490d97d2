/* What may keep clients from the virtual IP although the status cannot know it. */
#include <stdio.h>
#include <string.h>

#include "cli/health/doctor.h"
#include "tessera/sys/interfaces.h"

static bool is_witness(const json_t *host)
{
    const char *role = json_string_value(json_array_get(json_arr(host, "roles"), 0));
    return role != NULL && strcmp(role, "witness") == 0;
}

void doctor_virtual_probe(struct doctor *d, const json_t *hosts)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (json_str(json_obj(host, "report"), "virtual_ip_only_for_clients") != NULL &&
            strcmp(json_str_or(host, "state", ""), "up") == 0 && !is_witness(host)) {
            doctor_find(
                d, "VIRTUAL_IP_UNCHECKED",
                "Check that a client reaches the virtual IP. Then let the hosts connect to "
                "the API's port there too, in their firewalls and security groups.",
                "the image hosts cannot connect to the virtual IP, so they would not notice "
                "a firewall that keeps clients from it");
            return;
        }
    }
}

/* The cluster may store another value than this host's file has. */
static bool has_virtual_ipv4(struct doctor *d)
{
    json_auto_t *answer = NULL;
    (void)connection_try(&d->cli->conn, "GET", "/v1/settings", NULL, &answer);
    const json_t *settings = json_arr(answer, "settings");
    for (size_t i = 0; i < json_array_size(settings); i++) {
        const json_t *setting = json_array_get(settings, i);
        if (strcmp(json_str_or(setting, "name", ""), "virtual_ip") == 0) {
            return strchr(json_str_or(setting, "value", ""), '.') != NULL;
        }
    }
    return false;
}

/* The probes of the other hosts come from the same network, so they pass this filter. */
void doctor_reverse_path(struct doctor *d, const json_t *host)
{
    const char *name = d->cfg.virtual_ip_interface;
    char remedy[200];
    if (is_witness(host) || !interface_drops_routed(name) || !has_virtual_ipv4(d)) {
        return;
    }
    (void)snprintf(remedy, sizeof(remedy),
                   "Run `sysctl -w net/ipv4/conf/%.15s/rp_filter=2`, and put that setting into a "
                   "file in /etc/sysctl.d.",
                   name);
    doctor_find(d, "RP_FILTER_STRICT", remedy,
                "the strict rp_filter of %s drops clients that reach the virtual IP through a "
                "router, because the default route uses another interface",
                name);
}
