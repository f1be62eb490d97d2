/* Whether clients would accept each image host.
 *
 * All hosts answer to one name, through the virtual IP, a load balancer or DNS. A host that lacks
 * the operator's certificate for it looks healthy until a failover sends the clients there. The
 * hosts' records say what each one presents, so the status can warn before that. */
#include <string.h>

#include "cluster/certificates/certificates.h"
#include "tessera/base/need.h"
#include "tessera/base/network.h"
#include "tessera/base/str.h"
#include "tessera/cluster/installed_cert.h"
#include "tessera/model/warning.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/cert_file.h"
#include "tessera/sys/http_client.h"

/* NULL: this host has no settings file. */
static json_t *settings_in_use(struct cluster *c)
{
    return c->o.settings_user != NULL ? c->o.settings_user->describe(c->o.arg) : NULL;
}

static const char *value_of(const json_t *settings, const char *name)
{
    return json_str_or(json_obj(settings, name), "value", "");
}

json_t *coverage_endpoint_names(struct cluster *c)
{
    static const char *const endpoints[] = {"public_endpoint", "internal_endpoint"};
    json_auto_t *settings = settings_in_use(c);
    json_t *names = tsr_need(json_array());
    for (size_t i = 0; i < array_len(endpoints); i++) {
        const char *url = value_of(settings, endpoints[i]);
        struct http_client_url parts;
        uint8_t address[NETWORK_ADDRESS];
        if (str_starts(url, "https://") && http_client_url_parse(url, &parts) == 0 &&
            !network_address(parts.host, address)) {
            (void)json_array_append_new(names, json_sprintf("DNS:%s", parts.host));
        }
    }
    return names;
}

/* --- the names that clients use ------------------------------------------------------------- */

/* False if all hosts leave @name to the cluster's authority or to a proxy, and also if it is the
 * address of one host, which leads to no other. */
static bool is_shared_name(const json_t *record, const struct hosts *hosts, const char *name)
{
    bool served = false;
    hosts_each(host, hosts) {
        struct http_client_url own;
        if (http_client_url_parse(host->api_url, &own) == 0 && str_ieq(own.host, name)) {
            return false;
        }
        served =
            served || installed_cert_is_operators(installed_cert_presented(record, host, name));
    }
    return served;
}

/* No setting has the name of the virtual IP, so only the certificates tell what it may be. Returns
 * their names if @host has none of them, or NULL. */
static json_t *lacking_at_virtual_ip(const json_t *record, const struct hosts *hosts,
                                     const struct host *host)
{
    json_auto_t *own = installed_cert_names(record, host);
    if (own != NULL) {
        json_t *installed = json_arr(record, "names");
        return cert_names_overlap(own, installed) ? NULL : json_incref(installed);
    }
    hosts_each(other, hosts) {
        json_t *names = other->role == HOST_IMAGE ? installed_cert_names(record, other) : NULL;
        if (names != NULL) {
            return names;
        }
    }
    return NULL;
}

json_t *coverage_lacking(const struct coverage *all, const struct host *host)
{
    bool configured = false;
    for (size_t i = 0; i < json_array_size(all->endpoint_names); i++) {
        const char *name = cert_names_at(all->endpoint_names, i);
        if (!is_shared_name(all->record, all->hosts, name)) {
            continue;
        }
        if (!installed_cert_is_operators(installed_cert_presented(all->record, host, name))) {
            return json_pack("[O]", json_array_get(all->endpoint_names, i));
        }
        configured = true;
    }
    return all->has_virtual_ip && !configured ? lacking_at_virtual_ip(all->record, all->hosts, host)
                                              : NULL;
}

/* --- warnings ------------------------------------------------------------------------------- */

static void warn_of_host(json_t *list, const struct coverage *all, const struct host *host)
{
    struct warning w = {.code = WARNING_CERT_MISSING, .host = host->name};
    json_auto_t *lacking = coverage_lacking(all, host);
    if (lacking != NULL) {
        bool has_file = json_str(host->certificates, "api") != NULL;
        warning_add(list, w, "clients of %.100s would refuse host %s: %s",
                    cert_names_at(lacking, 0), host->name,
                    has_file ? "the certificate in its api_cert_file lacks that name"
                             : "it lacks the certificate that another host has in api_cert_file");
    } else if (all->record != NULL && installed_cert_is_behind(all->record, host)) {
        w.reason = "installed_certificate";
        warning_add(list, w,
                    "host %s does not present the installed certificate yet. If that lasts, its "
                    "log says why",
                    host->name);
    }
}

/* The chain is read again, because the records of earlier releases say less about it. */
static void warn_of_installed(json_t *list, const json_t *record, int64_t now_s)
{
    char when[TIME_TEXT];
    struct cert_facts facts;
    if (cert_chain_outline(json_str(record, "cert"), &facts, NULL) != 0) {
        return;
    }
    const char *fault = facts.odd_key[0] != '\0' ? facts.odd_key : json_str(record, "warning");
    if (fault != NULL) {
        warning_add(
            list, (struct warning){.code = WARNING_CERT_INVALID, .reason = "installed_certificate"},
            "the installed certificate: %s", fault);
    }
    int64_t until_s = facts.until_s;
    if (now_s < facts.due_s) {
        return;
    }
    time_format_seconds(until_s * 1000000, when);
    warning_add(
        list, (struct warning){.code = WARNING_CERT_EXPIRES, .reason = "installed_certificate"},
        "the installed certificate for %.100s %s at %s. Renew it with `tessera cert "
        "install CHAIN KEY`",
        cert_names_at(json_arr(record, "names"), 0), until_s > now_s ? "expires" : "expired", when);
}

static bool any_has_file(const struct hosts *hosts)
{
    hosts_each(host, hosts) {
        if (json_str(host->certificates, "api") != NULL) {
            return true;
        }
    }
    return false;
}

void coverage_warnings(struct cluster *c, json_t *list, const struct hosts *records)
{
    json_auto_t *record = NULL;
    if (installed_cert_read(c->o.meta, &record) != 0 ||
        (record == NULL && !any_has_file(records))) {
        return;
    }
    json_auto_t *settings = settings_in_use(c), *names = coverage_endpoint_names(c);
    const struct coverage all = {.record = record,
                                 .hosts = records,
                                 .endpoint_names = names,
                                 .has_virtual_ip = value_of(settings, "virtual_ip")[0] != '\0'};
    warn_of_installed(list, record, loop_wall_us(c->o.loop) / 1000000);
    hosts_each(host, records) {
        if (host->role == HOST_IMAGE && host->state == HOST_UP && host->certificates != NULL) {
            warn_of_host(list, &all, host);
        }
    }
}
