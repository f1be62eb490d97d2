/* A host behind NAT rightly advertises an address that its machine lacks. So an address counts as
 * lost only if the machine has had it in this run, or if this host advertises a new one that the
 * cluster has not recorded. */
#include "daemon/config/address_watch.h"

#include <stdio.h>
#include <string.h>

#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/sys/interfaces.h"

enum { LOOK_MS = 2000, HOST_BYTES = 256 };

static void look_at_advertised(struct daemon *d)
{
    struct address_watch *w = &d->address_watch;
    const char *const advertised[] = {d->host.addresses.api_url + strlen("https://"),
                                      d->host.addresses.peer_address,
                                      d->host.addresses.raft_address};
    for (size_t i = 0; i < array_len(advertised); i++) {
        char host[HOST_BYTES], present[HOST_BYTES];
        uint16_t port = 0;
        if (config_address(advertised[i], host, sizeof(host), &port) != 0) {
            continue;
        }
        enum address_owner owner = interfaces_owner(host);
        if (owner == ADDRESS_OWN) {
            w->had |= 1U << i;
        } else if (owner == ADDRESS_FOREIGN && (w->had & 1U << i) == 0) {
            (void)str_copy(w->foreign, sizeof(w->foreign), host);
        } else if (owner == ADDRESS_FOREIGN) {
            w->lost_api = w->lost_api || i == 0;
            w->lost_peer = w->lost_peer || i > 0;
            host_interfaces_text(present, sizeof(present));
            (void)snprintf(w->lost, sizeof(w->lost),
                           "its machine no longer has the address %.64s (interfaces: %s)", host,
                           present);
        }
    }
}

static void look_at_record(struct daemon *d)
{
    struct address_watch *w = &d->address_watch;
    char recorded[HOST_BYTES], advertised[HOST_BYTES];
    uint16_t port = 0;
    if (d->host.meta == NULL || config_address(d->host.addresses.raft_address, advertised,
                                               sizeof(advertised), &port) != 0) {
        return;
    }
    host_known_address(d, "raft_address", recorded, sizeof(recorded));
    if (strcmp(recorded, advertised) != 0 && interfaces_owner(recorded) == ADDRESS_FOREIGN) {
        char api[HOST_BYTES];
        host_known_address(d, "api_url", api, sizeof(api));
        w->lost_api = interfaces_owner(api) == ADDRESS_FOREIGN;
        w->lost_peer = true;
        (void)snprintf(w->lost, sizeof(w->lost),
                       "its machine no longer has the address %.64s, and no quorum has recorded "
                       "its new address %.64s yet",
                       recorded, advertised);
    }
}

void address_watch_warn(struct daemon *d, json_t *list)
{
    struct address_watch *w = &d->address_watch;
    if (loop_now_ms(d->control) >= w->next_look_ms) {
        w->next_look_ms = loop_now_ms(d->control) + LOOK_MS;
        w->lost[0] = w->foreign[0] = '\0';
        w->lost_api = w->lost_peer = false;
        look_at_record(d);
        look_at_advertised(d);
    }
    if (w->lost[0] != '\0') {
        const char *only = w->lost_api ? "api" : "peer";
        warning_add_detail(list,
                           (struct warning){.code = WARNING_ADDRESS_LOST,
                                            .reason = w->lost_api && w->lost_peer ? NULL : only,
                                            .host = d->host.files.me.name,
                                            .detail = w->lost});
    }
}

static bool has_code(const json_t *warning, const char *code)
{
    return strcmp(json_str_or(warning, "code", ""), code) == 0;
}

void address_watch_explain(const struct daemon *d, json_t *warnings)
{
    const char *foreign = d->address_watch.foreign;
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        json_t *warning = json_array_get(warnings, i);
        const char *host = json_str_or(warning, "host", "");
        bool blames_network =
            has_code(warning, WARNING_PORT_BLOCKED) || has_code(warning, WARNING_API_UNREACHABLE);
        if (blames_network && foreign[0] != '\0' && strcmp(host, d->host.files.me.name) == 0) {
            json_object_set_new(
                warning, "remedy",
                json_sprintf("This machine does not have the address %s. Correct "
                             "advertise_address, and restart this host. If it is behind NAT, "
                             "check the forwarding and the firewall.",
                             foreign));
        }
    }
}
