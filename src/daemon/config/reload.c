/* SIGHUP: applies the live settings of the configuration file, all or none. A change of the
 * settings that the cluster stores takes the same way (stored.c).
 *
 * The new configuration is read into an object of its own, which stays until the process ends,
 * because other parts borrow its texts. The whole reload is refused if a changed setting needs a
 * restart, if a file cannot be read, or if clients would refuse a certificate. The log gets one
 * line with the reason, the status shows it, and the service continues as before. Workers apply
 * their part on their own loops. In any case the log file is opened again, for log rotation. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "daemon/certs/cert_store.h"
#include "daemon/config/private_files.h"
#include "daemon/config/stored.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

/* One configuration in use. Older ones stay for parts that still borrow from them. */
struct config_use {
    struct config cfg;
    struct image_limits limits;
    struct import_rules import;
    char virtual_url[64];
    struct rules rules;
    bool borrows_rules; /* from an older one */
    struct config_use *older;
};

struct worker_reload {
    struct task task;
    struct worker *w;
    const struct config_use *use; /* NULL: as before */
    struct tls *tls;
};

static void worker_apply(struct task *task)
{
    struct worker_reload *r = container_of(task, struct worker_reload, task);
    if (r->use != NULL) {
        struct api_options api = {0};
        settings_api(&r->use->cfg, &api);
        api.rules = r->use->rules.policy;
        api.properties = r->use->rules.properties;
        api.virtual_url = r->use->virtual_url;
        api_reconfigure(r->w->api, &api);
        r->w->core.image.limits = &r->use->limits;
        r->w->core.image.import = &r->use->import;
        r->w->core.replica.write_replicas = &r->use->limits.write_replicas;
        settings_pins(&r->use->cfg, &r->w->core.replica.pin_limits);
        (void)virtual_ip_listen(r->w, &r->use->cfg, r->tls, &(struct err){0}); /* it logs */
    }
    http_server_set_tls(r->w->http, r->tls);
    tls_unref(r->tls);
    free(r);
}

/* Takes the reference to @tls. */
static void tell_workers(struct daemon *d, const struct config_use *use, struct tls *tls)
{
    tls_unref(d->api_tls);
    d->api_tls = tls;
    for (unsigned i = 0; i < d->worker_count; i++) {
        struct worker_reload *r = tsr_need(calloc(1, sizeof(*r)));
        *r = (struct worker_reload){
            .task = {.run = worker_apply}, .w = &d->workers[i], .use = use, .tls = tls};
        tls_ref(tls);
        loop_post(d->workers[i].loop, &r->task);
    }
}

const struct config *reload_current(const struct daemon *d)
{
    return d->live != NULL ? &d->live->cfg : &d->cfg;
}

/* Reads the certificates of the new settings, and the authority that a joining host must trust. */
static int read_certificates(struct daemon *d, const struct config *cfg, struct cert_uses *certs,
                             struct tls **tls, uint8_t pin[32], struct err *err)
{
    (void)certificate_renew(d, cfg); /* an endpoint may have a new name */
    cert_store_soon(d);
    int rv = cert_uses_load(d, cfg, certs, tls, err);
    if (rv == 0 && ((rv = cert_uses_refuse(d, certs, err)) != 0 ||
                    (rv = settings_join_pin(d, cfg, pin, err)) != 0)) {
        tls_unref(*tls);
        *tls = NULL;
    }
    return rv;
}

static int read_over_defaults(const struct daemon *d, struct config *out, struct err *err)
{
    int rv = d->config_path != NULL ? config_load(out, d->config_path, err) : 0;
    if (rv != 0) {
        return rv;
    }
    if (out->admin_socket[0] == '\0') { /* as main.c filled it in */
        rv = config_set(out, "admin_socket", d->cfg.admin_socket, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (d->stored != NULL) { /* stored_merge knows which of the file's values count */
        return 0;
    }
    const char *name = config_restart_needed(reload_current(d), out);
    return name == NULL ? 0 : err_set(err, TSR_EINVAL, "%s can only change with a restart", name);
}

int reload_read(const struct daemon *d, struct config *out, struct err *err)
{
    int rv = config_init_defaults(out);
    if (rv != 0) {
        return rv;
    }
    rv = read_over_defaults(d, out, err);
    if (rv != 0) {
        config_free(out);
    }
    return rv;
}

static int read_new(struct daemon *d, struct config_use *use, struct cert_uses *certs,
                    struct tls **tls, uint8_t pin[32], struct err *err)
{
    struct config file;
    int rv = reload_read(d, &file, err);
    if (rv != 0) {
        return rv;
    }
    rv = stored_merge(d, &file, &use->cfg, err);
    if (rv != 0) {
        config_free(&file);
        return rv;
    }
    rv = settings_rules(&use->cfg, &use->rules, err);
    if (rv == 0) {
        rv = read_certificates(d, &use->cfg, certs, tls, pin, err);
        if (rv != 0) {
            settings_rules_free(&use->rules);
        }
    }
    if (rv != 0) {
        config_free(&use->cfg);
        config_free(&file);
        return rv;
    }
    stored_take_file(d, &file);
    return 0;
}

/* The host may have a new certificate for its settings. */
static void reload_links(struct daemon *d)
{
    struct err err = {0};
    if (d->tls_due && host_tls_links(d, &err) == 0) {
        d->tls_due = false;
    }
}

/* Takes the reference to @tls. */
static void put_in_use(struct daemon *d, struct config_use *use, struct cluster_options *cluster,
                       struct tls *tls)
{
    struct webhook_options webhook;
    private_files_hide(d->config_path, &use->cfg);
    settings_limits(&d->host, &use->cfg, &use->limits);
    settings_meter(d, &use->cfg, &use->limits);
    settings_import(&use->cfg, &use->import);
    virtual_ip_url(&use->cfg, use->virtual_url, sizeof(use->virtual_url));
    use->older = d->live;
    d->live = use;
    d->host.newest_cfg = &use->cfg;
    d->cfg.drain_timeout_ms = use->cfg.drain_timeout_ms; /* read when the process stops */
    settings_cluster(&use->cfg, cluster);
    cluster_reconfigure(d->host.cluster, cluster);
    keystone_reconfigure(d, &use->cfg, use->virtual_url);
    identity_set_lives(d->identity, use->cfg.token_life_ms * 1000,
                       use->cfg.token_expired_window_ms * 1000);
    d->host.pieces.life_ms = use->cfg.stage_life_ms;
    settings_webhook(d, &use->cfg, &webhook);
    webhook_reconfigure(d->webhook, &webhook);
    tell_workers(d, use, tls);
}

void reload_use(struct daemon *d, struct config *cfg)
{
    json_auto_t *old_names = host_alt_names(reload_current(d), &d->host.addresses);
    json_auto_t *new_names = host_alt_names(cfg, &d->host.addresses);
    struct cluster_options cluster = {0};
    struct config_use *use = tsr_need(calloc(1, sizeof(*use)));
    use->cfg = *cfg;
    use->rules = d->live != NULL ? d->live->rules : d->rules;
    use->borrows_rules = true;
    tls_ref(d->api_tls);
    put_in_use(d, use, &cluster, d->api_tls);
    if (!json_equal(old_names, new_names)) {
        d->tls_due = true; /* an operator's certificate is judged against the new names too */
        reload_certificate(d);
    }
    virtual_ip_reconfigure(d, &use->cfg, use->virtual_url); /* now that the certificate names it */
}

void reload_run(struct daemon *d)
{
    struct err err = {0};
    struct tls *tls = NULL;
    struct cluster_options cluster = {0};
    struct cert_uses certs;
    if (d->keystone != NULL) {
        keystone_probe_again(d->keystone);
    }
    struct config_use *use = tsr_need(calloc(1, sizeof(*use)));
    int rv = read_new(d, use, &certs, &tls, cluster.ca_fingerprint, &err);
    settings_log(rv == 0 ? &use->cfg : reload_current(d));
    if (rv != 0) {
        free(use);
        (void)snprintf(d->refused, sizeof(d->refused),
                       "its settings file was not applied, the old settings stay: %.190s",
                       err.msg[0] != '\0' ? err.msg : err_text(rv));
        log_error("daemon", "reload refused, nothing changed: %s",
                  err.msg[0] != '\0' ? err.msg : err_text(rv));
        return;
    }
    d->refused[0] = '\0';
    d->certs = certs;
    put_in_use(d, use, &cluster, tls);
    reload_links(d);
    virtual_ip_reconfigure(d, &use->cfg, use->virtual_url);
    log_info("daemon", "settings reloaded");
}

int reload_tls(struct daemon *d, struct err *err)
{
    struct tls *tls = NULL;
    struct cert_uses certs;
    int rv = host_tls_links(d, err);
    if (rv == 0 && (rv = cert_uses_load(d, reload_current(d), &certs, &tls, err)) == 0) {
        d->certs = certs;
        tell_workers(d, NULL, tls);
    }
    d->tls_due = rv != 0;
    return rv;
}

void reload_certificate(struct daemon *d)
{
    enum { AGAIN_MS = 60000 };
    struct err err = {0};
    if (atomic_load(&d->host.stopping) ||
        !(certificate_renew(d, reload_current(d)) || d->tls_due)) {
        return;
    }
    cert_store_soon(d);
    if (reload_tls(d, &err) != 0) {
        log_warn("daemon", "the new certificate is not in use yet: %s", err.msg);
        d->certificate_next_ms = loop_now_ms(d->control) + AGAIN_MS;
    }
}

void reload_free(struct daemon *d)
{
    while (d->live != NULL) {
        struct config_use *use = d->live;
        d->live = use->older;
        if (!use->borrows_rules) {
            settings_rules_free(&use->rules);
        }
        config_free(&use->cfg);
        free(use);
    }
}
