/* What the daemon's own parts take from the configuration, for the start and for SIGHUP. The rest
 * is in host/settings.c. */
#include <stdlib.h>
#include <string.h>

#include "daemon/certs/cert_use.h"
#include "daemon/daemon.h"
#include "tessera/base/log.h"
#include "tessera/base/log_reopen.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"

void settings_meter(const struct daemon *d, const struct config *cfg, struct image_limits *out)
{
    out->meter =
        cfg->webhook_downloads && cfg->webhook_url[0] != '\0' ? webhook_meter(d->webhook) : NULL;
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

void settings_webhook(struct daemon *d, const struct config *cfg, struct webhook_options *out)
{
    *out = (struct webhook_options){
        .loop = d->control,
        .meta = d->host.meta,
        .url = cfg->webhook_url,
        .secret_file = cfg->webhook_secret_file,
        .token_file = cfg->webhook_token_file,
        .ca_file = cfg->webhook_ca_file,
        .publisher = d->host.files.me.name,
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
    out->stale = settings_stale(cfg);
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

static int read_text(const char *path, char **out, size_t *size_out, struct err *err)
{
    int rv = fs_read_file(fs_real(), path, 1024 * 1024, out, size_out);
    return rv == 0 ? 0 : err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
}

/* The API's certificate: the operator's own, or the one that the cluster's authority issued. */
int settings_api_tls(struct daemon *d, const struct config *cfg, struct tls **out, struct err *err)
{
    struct tls_options options = {.role = TLS_SERVER,
                                  .cert_pem = d->host.files.cert_pem,
                                  .key_pem = d->host.files.key_pem,
                                  .ca_pem = d->host.files.ca_pem};
    if (cfg->api_cert_file[0] == '\0') {
        return tls_new(&options, out, err);
    }
    char_auto_t *cert = NULL, *key = NULL;
    int rv = cert_use_read_pem(cfg->api_cert_file, &cert, err);
    if (rv != 0) {
        return rv;
    }
    rv = cert_use_read_pem(cfg->api_key_file, &key, err);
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
    char_auto_t *text = NULL, *top = NULL;
    const char *last = d->host.files.ca_pem;
    if (cfg->api_cert_file[0] != '\0') {
        int rv = cert_use_read_pem(cfg->api_cert_file, &text, err);
        if (rv != 0) {
            return rv;
        }
        top = cert_chain_last(text);
        last = top;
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
    size_t size = 0;
    int rv = read_text(cfg->policy_file, &text, &size, err);
    if (rv != 0) {
        return rv;
    }
    rv = policy_rules_parse(text, size, &out->policy, &why);
    return rv == 0 ? 0 : err_set(err, rv, "%.120s: %s", cfg->policy_file, why.msg);
}

static int read_protections(const struct config *cfg, struct rules *out, struct err *err)
{
    char_auto_t *text = NULL;
    struct err why = {0};
    size_t size = 0;
    int rv = read_text(cfg->property_protection_file, &text, &size, err);
    if (rv != 0) {
        return rv;
    }
    rv = property_rules_parse(text, size,
                              strcmp(cfg->property_protection_rule_format, "policies") == 0,
                              out->policy, &out->properties, &why);
    return rv == 0 ? 0 : err_set(err, rv, "%.120s: %s", cfg->property_protection_file, why.msg);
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
