/* The rules between settings. */
#include <string.h>

#include "model/config_item.h"
#include "tessera/base/err.h"
#include "tessera/base/id.h"
#include "tessera/base/network.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/model/config.h"

/* All addresses that are listened on: several sockets may share one (SO_REUSEPORT), so the kernel
 * would not object to two services on one port, and each would get half of the other's connections.
 */
static size_t listen_addresses(const struct config *cfg, const char *out[], size_t max)
{
    size_t n = 0;
    out[n++] = cfg->peer_listen;
    out[n++] = cfg->raft_listen;
    for (size_t i = 0; i < cfg->api_listen.count && n < max; i++) {
        out[n++] = cfg->api_listen.items[i];
    }
    for (size_t i = 0; i < cfg->api_listen_plain.count && n < max; i++) {
        out[n++] = cfg->api_listen_plain.items[i];
    }
    /* A host may have both settings with one value, because it ignores the first. */
    const struct config_list *metrics = &cfg->metrics_listen;
    if (!config_is_cache(cfg) && cfg->host_metrics_listen.count > 0) {
        metrics = &cfg->host_metrics_listen;
    }
    for (size_t i = 0; i < metrics->count && n < max; i++) {
        out[n++] = metrics->items[i];
    }
    return n;
}

static bool any_address(const char *host)
{
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

static int check_listen(const struct config *cfg, struct err *err)
{
    enum { LISTEN_MAX = 40 };
    const char *all[LISTEN_MAX];
    size_t count = listen_addresses(cfg, all, LISTEN_MAX);
    for (size_t i = 0; i < count; i++) {
        char host[256], other[256];
        uint16_t port = 0, other_port = 0;
        if (config_address(all[i], host, sizeof(host), &port) != 0 || port == 0) {
            continue; /* port 0: the system chooses */
        }
        for (size_t j = i + 1; j < count; j++) {
            if (config_address(all[j], other, sizeof(other), &other_port) == 0 &&
                port == other_port &&
                (any_address(host) || any_address(other) || strcmp(host, other) == 0)) {
                return err_set(err, TSR_EINVAL, "%s and %s are the same port for two services",
                               all[i], all[j]);
            }
        }
    }
    return 0;
}

static bool is_virtual_ip(const struct config *cfg, const char *address)
{
    uint8_t bytes[NETWORK_ADDRESS];
    struct network ip;
    for (size_t i = 0; i < cfg->virtual_ip.count; i++) {
        if (network_address(address, bytes) && network_parse(cfg->virtual_ip.items[i], &ip) &&
            memcmp(bytes, ip.bytes, sizeof(bytes)) == 0) {
            return true;
        }
    }
    return false;
}

/* Hosts are known by addresses that stay. */
static int check_virtual_ip(const struct config *cfg, struct err *err)
{
    const char *name = is_virtual_ip(cfg, cfg->advertise_address) ? "advertise_address"
                       : is_virtual_ip(cfg, cfg->peer_listen)     ? "peer_listen"
                       : is_virtual_ip(cfg, cfg->raft_listen)     ? "raft_listen"
                                                                  : NULL;
    for (size_t i = 0; i < cfg->api_listen.count; i++) {
        name = is_virtual_ip(cfg, cfg->api_listen.items[i]) ? "api_listen" : name;
    }
    return name == NULL ? 0
                        : err_set(err, TSR_EINVAL,
                                  "%s: that is virtual_ip, which moves between the hosts and needs "
                                  "no listener: set this host's own address",
                                  name);
}

static int check_keystone(const struct config *cfg, struct err *err)
{
    bool user = cfg->keystone_username[0] != 0;
    bool credential = cfg->keystone_application_credential_id[0] != 0;
    if (strcmp(cfg->identity, "keystone") != 0) {
        return 0;
    }
    if (cfg->keystone_url[0] == 0) {
        return err_set(err, TSR_EINVAL, "identity = keystone needs keystone_url");
    }
    if (user == credential) {
        return err_set(err, TSR_EINVAL,
                       "identity = keystone needs either keystone_username or "
                       "keystone_application_credential_id");
    }
    if (user && cfg->keystone_password_file[0] == 0) {
        return err_set(err, TSR_EINVAL, "keystone_username needs keystone_password_file");
    }
    if (credential && cfg->keystone_application_credential_secret_file[0] == 0) {
        return err_set(err, TSR_EINVAL,
                       "keystone_application_credential_id needs "
                       "keystone_application_credential_secret_file");
    }
    return 0;
}

/* Paths are appended to it, and clients are given the result as it is. */
static int check_endpoint(const char *name, const char *url, struct err *err)
{
    char shown[CONFIG_SHOWN_SIZE];
    const char *host = strstr(url, "://");
    host = host != NULL ? host + 3 : url;
    bool good = (str_starts(url, "https://") || str_starts(url, "http://")) &&
                strcspn(host, "/:") > 0 && strpbrk(url, " \t\r\n\v\f?#") == NULL;
    return good || url[0] == '\0'
               ? 0
               : err_set(err, TSR_EINVAL,
                         "%s: \"%.80s\" is not a URL such as https://images.example.org:9292", name,
                         redact_url(url, shown, sizeof(shown)));
}

/* Others than HTTP proxies are not what anybody has in front of a cloud. */
static int check_proxy(const char *name, const char *url, struct err *err)
{
    bool good = (str_starts(url, "http://") || str_starts(url, "https://")) &&
                strcspn(strstr(url, "://") + 3, "/:") > 0 && strpbrk(url, " \t\r\n\v\f?#") == NULL;
    return good || url[0] == '\0'
               ? 0
               : err_set(err, TSR_EINVAL,
                         "%s: this is not a URL such as http://proxy.example.org:3128", name);
}

/* Nova compares the FSID as text, and the pool's name goes into URLs as it is. */
static int check_ceph(const struct config *cfg, struct err *err)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const char *text = cfg->ceph_pool, *pool = strchr(text, '/');
    char fsid[UUID_TEXT + 1];
    if (text[0] == '\0') {
        return 0;
    }
    (void)str_copy(fsid, sizeof(fsid), text);
    if (pool == NULL || pool - text != UUID_TEXT || !uuid_valid(fsid) ||
        strpbrk(fsid, "ABCDEF") != NULL || pool[1] == '\0' || pool[1] == '-' ||
        strspn(pool + 1, plain) != strlen(pool + 1)) {
        return err_set(err, TSR_EINVAL,
                       "ceph_pool: this is not FSID/POOL, with what `ceph fsid` prints and a name "
                       "of letters, digits and ._-");
    }
    return strcmp(cfg->store_id, "ceph") != 0
               ? 0
               : err_set(err, TSR_EINVAL,
                         "store_id cannot be ceph, which is the store of ceph_pool");
}

int config_check(const struct config *cfg, struct err *err)
{
    int rv = check_listen(cfg, err);
    rv = rv != 0 ? rv : check_ceph(cfg, err);
    rv = rv != 0 ? rv : check_proxy("import_proxy", cfg->import_proxy, err);
    rv = rv != 0 ? rv : check_proxy("keystone_proxy", cfg->keystone_proxy, err);
    rv = rv != 0 ? rv : check_endpoint("public_endpoint", cfg->public_endpoint, err);
    rv = rv != 0 ? rv : check_endpoint("internal_endpoint", cfg->internal_endpoint, err);
    rv = rv != 0 ? rv : check_keystone(cfg, err);
    rv = rv != 0 ? rv : check_virtual_ip(cfg, err);
    if (rv != 0) {
        return rv;
    }
    if (cfg->write_replicas > cfg->replicas) {
        return err_set(err, TSR_EINVAL,
                       "replicas cannot be less than write_replicas, which is %lld",
                       (long long)cfg->write_replicas);
    }
    if ((cfg->chunk_bytes & (cfg->chunk_bytes - 1)) != 0) {
        return err_set(err, TSR_EINVAL, "chunk_bytes is not a power of two");
    }
    if (cfg->limit_param_default > cfg->api_limit_max) {
        return err_set(err, TSR_EINVAL, "limit_param_default is more than api_limit_max");
    }
    if (cfg->heartbeat_ms > cfg->election_ms / 3) {
        return err_set(err, TSR_EINVAL, "heartbeat_ms is more than a third of election_ms");
    }
    if (cfg->suspect_ms > cfg->down_ms) {
        return err_set(err, TSR_EINVAL, "suspect_ms is more than down_ms");
    }
    if (strcmp(cfg->import_convert, "none") != 0 &&
        !config_item_listed(&cfg->disk_formats, cfg->import_convert)) {
        return err_set(err, TSR_EINVAL, "disk_formats must have %s, which import_convert makes",
                       cfg->import_convert);
    }
    if ((cfg->api_cert_file[0] == 0) != (cfg->api_key_file[0] == 0)) {
        return err_set(err, TSR_EINVAL, "api_cert_file and api_key_file must be set together");
    }
    return 0;
}
