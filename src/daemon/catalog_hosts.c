#include "daemon/catalog_hosts.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/hosts.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/identity/keystone_registration.h"
#include "tessera/meta/directory.h"
#include "tessera/model/warning.h"

/* @host NULL: whichever host it is about. */
static bool has_warning(const json_t *warnings, const char *code, const char *host)
{
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *warning = json_array_get(warnings, i);
        if (strcmp(json_str_or(warning, "code", ""), code) == 0 &&
            (host == NULL || strcmp(json_str_or(warning, "host", ""), host) == 0)) {
            return true;
        }
    }
    return false;
}

/* The status also knows of a crash that cannot be recorded for lack of a quorum. */
static bool is_away(const json_t *host, const json_t *warnings)
{
    return hosts_left(host) ||
           has_warning(warnings, WARNING_HOST_DOWN, json_str_or(host, "name", ""));
}

/* The host that had the @url, or NULL. A new host may have the address of one that was removed. */
static const json_t *find_absent_host(const json_t *hosts, const char *url, const json_t *warnings)
{
    json_auto_t *wanted = tsr_need(json_pack("[s]", url));
    const json_t *absent = NULL;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (!keystone_registration_has_url(wanted, json_str_or(host, "api_url", ""))) {
            continue;
        }
        if (!is_away(host, warnings)) {
            return NULL;
        }
        absent = absent == NULL || hosts_left(absent) ? host : absent;
    }
    return absent;
}

static void warn_of_region(const json_t *registration, const json_t *hosts, json_t *warnings)
{
    static const char *const interfaces[] = {"public", "internal"};
    for (size_t i = 0; i < array_len(interfaces); i++) {
        const char *url = json_str(json_obj(registration, "urls"), interfaces[i]);
        const json_t *host = url != NULL ? find_absent_host(hosts, url, warnings) : NULL;
        const char *name = json_str_or(host, "name", "?");
        if (host != NULL && !has_warning(warnings, WARNING_CATALOG_HOST_DOWN, name)) {
            warning_add(warnings, (struct warning){.code = WARNING_CATALOG_HOST_DOWN, .host = name},
                        "Keystone's catalog sends the clients of region %s to host %s, which %s",
                        json_str_or(registration, "id", "?"), name,
                        hosts_left(host) ? "was removed" : "is down");
        }
    }
}

/* If the catalog differs, the registration no longer tells where clients go. */
void catalog_hosts_warn(struct daemon *d, json_t *warnings)
{
    if (d->keystone == NULL || has_warning(warnings, WARNING_CATALOG_DIFFERS, NULL)) {
        return;
    }
    json_auto_t *registrations = keystone_watch_registrations(d->keystone, d->host.meta);
    meta_view_auto_t *view = NULL;
    json_auto_t *hosts = NULL;
    if (meta_view_open(d->host.meta, &view) != 0 || meta_host_list(view, &hosts) != 0) {
        return;
    }
    for (size_t i = 0; i < json_array_size(registrations); i++) {
        warn_of_region(json_array_get(registrations, i), hosts, warnings);
    }
}
