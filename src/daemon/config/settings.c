/* What the parts of a host take from the configuration, for the start and for SIGHUP. */
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/base/log_reopen.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/cert.h"

void settings_limits(const struct daemon *d, const struct config *cfg, struct image_limits *out)
{
    int64_t size_max = manifest_size_max(d->files.me.chunk_bytes);
    *out = (struct image_limits){
        .image_size_cap = cfg->image_size_cap < size_max ? cfg->image_size_cap : size_max,
        .property_quota = (int)cfg->image_property_quota,
        .tag_quota = (int)cfg->image_tag_quota,
        .member_quota = (int)cfg->image_member_quota,
        .location_quota = (int)cfg->image_location_quota,
        .replicas = (int)cfg->replicas,
        .write_replicas = (int)cfg->write_replicas,
        .strict_write_replicas = cfg->strict_write_replicas,
        .raw_strict = cfg->raw_strict,
        .nova_strict = cfg->nova_strict,
        .allow_cut_off = cfg->allow_cut_off,
        .disk_formats = &cfg->disk_formats,
        .gpt_allowed = cfg->disk_format_gpt,
        .signature_dir = cfg->signature_certificates_dir,
        .locations_by_owners = cfg->locations_by_owners,
        .meter = cfg->webhook_downloads && cfg->webhook_url[0] != '\0' ? webhook_meter(d->webhook)
                                                                       : NULL,
        .upload_idle_ms = cfg->upload_idle_ms,
        .shown = {.store_id = cfg->store_id,
                  .cluster_id = d->files.me.cluster_id,
                  .ceph_pool = cfg->ceph_pool[0] != '\0' ? cfg->ceph_pool : NULL,
                  .locations = cfg->show_multiple_locations,
                  .direct_url = cfg->show_image_direct_url},
    };
}

/* A short digest of the value, or 0 for the default, which is not reported. So hosts of two
 * versions only differ in settings that somebody has changed. */
static uint32_t value_digest(const struct config *cfg, const struct config *defaults,
                             const char *name)
{
    buf_auto_t value = {0}, fallback = {0};
    tsr_assert(config_get(cfg, name, &value) == 0 && config_get(defaults, name, &fallback) == 0);
    bool same = value.size == fallback.size && memcmp(value.data, fallback.data, value.size) == 0;
    uint32_t digest = same ? 0 : crc32c(0, value.data, value.size) | 1u;
    return digest;
}

/* For cluster_options.settings. */
static json_t *common_settings(const struct config *cfg)
{
    struct config defaults;
    json_t *out = tsr_need(json_object());
    size_t count = 0;
    const struct config_setting *table = config_settings(&count);
    tsr_assert(config_init_defaults(&defaults) == 0);
    for (size_t i = 0; i < count; i++) {
        uint32_t digest =
            table[i].scope != CONFIG_HOST ? value_digest(cfg, &defaults, table[i].name) : 0;
        if (digest != 0) {
            json_set_int(out, table[i].name, digest);
        }
    }
    config_free(&defaults);
    return out;
}

static struct stale_limits stale_limits_of(const struct config *cfg)
{
    return (struct stale_limits){
        .reads = {cfg->stale_reads_max, cfg->given.stale_reads_max},
        .rights = {cfg->stale_rights_max, cfg->given.stale_rights_max},
        .keystone = strcmp(cfg->identity, "keystone") == 0,
    };
}

void settings_cluster(const struct config *cfg, struct cluster_options *out)
{
    out->settings = common_settings(cfg);
    out->join_token_life_us = cfg->join_token_life_ms * 1000;
    out->suspect_ms = (uint64_t)cfg->suspect_ms;
    out->stale = stale_limits_of(cfg);
    out->down_ms = (uint64_t)cfg->down_ms;
    out->repair_after_ms = (uint64_t)cfg->repair_after_ms;
    out->replicas = (unsigned)cfg->replicas;
    out->write_replicas = (unsigned)cfg->write_replicas;
    out->strict_write_replicas = cfg->strict_write_replicas;
    out->stage_life_ms = (uint64_t)cfg->stage_life_ms;
    out->ceph_pool = cfg->ceph_pool[0] != '\0' ? cfg->ceph_pool : NULL;
}

void settings_pins(const struct config *cfg, struct replica_pin_limits *out)
{
    *out = (struct replica_pin_limits){.bytes_max = cfg->cache_bytes_max,
                                       .free_min = cfg->cache_free_min};
}

void settings_keystone(const struct config *cfg, struct keystone_options *out)
{
    out->url = cfg->keystone_url;
    out->ca_file = cfg->keystone_ca_file;
    out->proxy = cfg->keystone_proxy[0] != '\0' ? cfg->keystone_proxy : NULL;
    out->username = cfg->keystone_username;
    out->password_file = cfg->keystone_password_file;
    out->user_domain = cfg->keystone_user_domain;
    out->project = cfg->keystone_project;
    out->project_domain = cfg->keystone_project_domain;
    out->appcred_id = cfg->keystone_application_credential_id;
    out->appcred_secret_file = cfg->keystone_application_credential_secret_file;
    out->cache_ms = (uint64_t)cfg->keystone_cache_ms;
    out->timeout_ms = (uint64_t)cfg->keystone_timeout_ms;
    out->allow_expired_ms = (uint64_t)cfg->token_expired_window_ms;
}

void settings_import(const struct config *cfg, struct import_rules *out)
{
    *out = (struct import_rules){
        .methods = &cfg->import_methods,
        .regions = &cfg->glance_regions,
        .schemes = &cfg->import_schemes,
        .ports = &cfg->import_ports,
        .hosts_allowed = &cfg->import_hosts_allowed,
        .hosts_denied = &cfg->import_hosts_denied,
        .addresses_allowed = &cfg->import_addresses_allowed,
        .virtual_ips = &cfg->virtual_ip,
        .ca_file = cfg->import_ca_file,
        .proxy = cfg->import_proxy,
        .proxy_except = &cfg->import_proxy_except,
        .connect_ms = (uint64_t)cfg->import_connect_ms,
        .idle_ms = (uint64_t)cfg->import_idle_ms,
        .total_ms = (uint64_t)cfg->import_time_max,
        .decompress = cfg->import_decompress,
        .convert_to = cfg->import_convert,
        .convert_ms = (uint64_t)cfg->import_convert_ms,
        .decompress_max = (uint64_t)cfg->import_decompress_max,
    };
}

void settings_webhook(struct daemon *d, const struct config *cfg, struct webhook_options *out)
{
    *out = (struct webhook_options){
        .loop = d->control,
        .meta = d->meta,
        .url = cfg->webhook_url,
        .secret_file = cfg->webhook_secret_file,
        .token_file = cfg->webhook_token_file,
        .ca_file = cfg->webhook_ca_file,
        .publisher = d->files.me.name,
        .keep_ms = (uint64_t)cfg->webhook_keep_ms,
        .leads = daemon_leads,
        .arg = d,
    };
}

void settings_api(const struct config *cfg, struct api_options *out)
{
    out->config = cfg;
    out->public_endpoint = cfg->public_endpoint;
    out->internal_endpoint = cfg->internal_endpoint;
    out->region = cfg->region;
    out->cors_origins = &cfg->cors_origins;
    out->ui = cfg->ui;
    out->redirect = cfg->virtual_ip_redirect;
    out->own_authority = cfg->api_cert_file[0] == '\0';
    out->trusted_proxies = &cfg->trusted_proxies;
    out->public_in_domain = strcmp(cfg->public_scope, "domain") == 0;
    out->json_body_max = (size_t)cfg->json_body_max;
    out->limit_default = (size_t)cfg->limit_param_default;
    out->limit_max = (size_t)cfg->api_limit_max;
    out->stale = stale_limits_of(cfg);
    out->cache_serve_rate = cfg->cache_serve_rate;
    out->cache_grant_ms = cfg->cache_grant_ms;
    out->read_local = strcmp(cfg->read_consistency, "local") == 0;
}

static enum log_level level_of(const char *name)
{
    static const char *const names[] = {"error", "warn", "info", "debug"};
    for (int i = 0; i < 4; i++) {
        if (strcmp(names[i], name) == 0) {
            return (enum log_level)i;
        }
    }
    return LOG_INFO;
}

static enum http_access_log access_log_of(const char *name)
{
    if (strcmp(name, "off") == 0) {
        return HTTP_ACCESS_OFF;
    }
    return strcmp(name, "all") == 0 ? HTTP_ACCESS_ALL : HTTP_ACCESS_TRANSFERS;
}

void settings_log(const struct config *cfg)
{
    http_set_access_log(access_log_of(cfg->access_log));
    log_set_level(level_of(cfg->log_level));
    log_reopen(cfg->log_file);
}

static int read_text(const char *path, char **out, struct err *err)
{
    size_t size = 0;
    int rv = fs_read_file(fs_real(), path, 1024 * 1024, out, &size);
    return rv == 0 ? 0 : err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
}

/* The API's certificate: the operator's own, or the one that the cluster's authority issued. */
int settings_api_tls(struct daemon *d, const struct config *cfg, struct tls **out, struct err *err)
{
    struct tls_options options = {.role = TLS_SERVER,
                                  .cert_pem = d->files.cert_pem,
                                  .key_pem = d->files.key_pem,
                                  .ca_pem = d->files.ca_pem};
    if (cfg->api_cert_file[0] == '\0') {
        return tls_new(&options, out, err);
    }
    char_auto_t *cert = NULL, *key = NULL;
    int rv = read_text(cfg->api_cert_file, &cert, err);
    if (rv != 0) {
        return rv;
    }
    rv = read_text(cfg->api_key_file, &key, err);
    if (rv != 0) {
        return rv;
    }
    options = (struct tls_options){.role = TLS_SERVER, .cert_pem = cert, .key_pem = key};
    return tls_new(&options, out, err);
}

/* What a joining host must trust: the last certificate that the API shows. That is the cluster's
 * authority, unless the operator provided a chain. */
int settings_join_pin(const struct daemon *d, const struct config *cfg, uint8_t out[32],
                      struct err *err)
{
    char_auto_t *text = NULL;
    const char *last = d->files.ca_pem;
    if (cfg->api_cert_file[0] != '\0') {
        int rv = read_text(cfg->api_cert_file, &text, err);
        if (rv != 0) {
            return rv;
        }
        last = text;
        for (const char *p = text; (p = strstr(p, "-----BEGIN CERTIFICATE-----")) != NULL; p++) {
            last = p;
        }
    }
    int rv = cert_fingerprint(last, out);
    return rv == 0 ? 0
                   : err_set(err, TSR_ECORRUPT,
                             "the certificate of the API or of the cluster's authority is damaged");
}

/* These names are not refused, because files for other releases of Glance may have names of their
 * own. */
static void warn_of_unused(const char *path, const struct rules *rules)
{
    const char *name;
    for (size_t at = 0;
         (name = policy_rules_unused(rules->policy, rules->properties, &at)) != NULL;) {
        log_warn("daemon",
                 "%.120s: %.80s is not an action of the image service, so its rule has no effect",
                 path, name);
    }
}

static void warn_of_strange(const struct config *cfg, const struct rules *rules)
{
    char role[256];
    if (strcmp(cfg->identity, "embedded") == 0 &&
        (policy_rules_strange(rules->policy, role) ||
         property_rules_strange(rules->properties, role))) {
        log_warn("daemon", "your rules name the role \"%.100s\", which does not exist", role);
    }
}

static void warn_of_doubt(void *path, const char *sentence)
{
    log_warn("daemon", "%.120s: %s", (const char *)path, sentence);
}

static int read_policy(const struct config *cfg, struct rules *out, struct err *err)
{
    char_auto_t *text = NULL;
    struct err why = {0};
    int rv = read_text(cfg->policy_file, &text, err);
    if (rv != 0) {
        return rv;
    }
    rv = policy_rules_parse(text, strlen(text), &out->policy, &why);
    return rv == 0 ? 0 : err_set(err, rv, "%.120s: %.130s", cfg->policy_file, why.msg);
}

static int read_protections(const struct config *cfg, struct rules *out, struct err *err)
{
    char_auto_t *text = NULL;
    struct err why = {0};
    int rv = read_text(cfg->property_protection_file, &text, err);
    if (rv != 0) {
        return rv;
    }
    rv = property_rules_parse(text, strlen(text),
                              strcmp(cfg->property_protection_rule_format, "policies") == 0,
                              out->policy, &out->properties, &why);
    return rv == 0 ? 0 : err_set(err, rv, "%.120s: %.130s", cfg->property_protection_file, why.msg);
}

int settings_rules(const struct config *cfg, struct rules *out, struct err *err)
{
    *out = (struct rules){0};
    int rv = cfg->policy_file[0] != '\0' ? read_policy(cfg, out, err) : 0;
    if (rv == 0 && cfg->property_protection_file[0] != '\0') {
        rv = read_protections(cfg, out, err);
    }
    if (rv != 0) {
        settings_rules_free(out);
    }
    warn_of_unused(cfg->policy_file, out);
    warn_of_strange(cfg, out);
    policy_rules_doubts(out->policy, warn_of_doubt, (void *)(uintptr_t)cfg->policy_file);
    property_rules_doubts(out->properties, warn_of_doubt,
                          (void *)(uintptr_t)cfg->property_protection_file);
    return rv;
}

void settings_rules_free(struct rules *rules)
{
    property_rules_free(rules->properties);
    policy_rules_free(rules->policy);
    *rules = (struct rules){0};
}
