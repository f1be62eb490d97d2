/* An external Keystone, if the settings name one. It has threads of its own. */
#include <stdio.h>
#include <string.h>

#include "daemon/env.h"
#include "tessera/base/scoped.h"
#include "tessera/cluster/superseded.h"
#include "tessera/host/meet.h"
#include "tessera/model/warning.h"
#include "tessera/sys/transfers.h"

bool daemon_leads(void *arg)
{
    struct daemon *d = arg;
    struct cluster_health health;
    cluster_health(d->host.cluster, &health);
    return health.leader;
}

/* A host of another generation may have moved the catalog's endpoint to itself before it heard of
 * this one. So the keeper pauses when such a host appears, and then looks as after an election. */
static bool keeps_catalog(void *arg)
{
    struct daemon *d = arg;
    return daemon_leads(d) && !superseded_now(d->host.cluster) && !meet_is_new(&d->host);
}

static int limits_open(struct daemon *d)
{
    struct keystone_limits_options options = {.loop = d->control,
                                              .keystone = d->keystone,
                                              .meta = d->host.meta,
                                              .region = d->cfg.region,
                                              .leads = daemon_leads,
                                              .arg = d};
    return d->cfg.keystone_limits ? keystone_limits_new(&options, &d->keystone_limits) : 0;
}

static int client_open(struct daemon *d, struct err *err)
{
    struct keystone_options o = {.loop = d->control, .free_pool = thread_pool_free};
    int rv = 0;
    o.threads = (unsigned)d->cfg.keystone_threads;
    if (thread_pool_new("keystone", o.threads + 1, &d->keystone_pool) != 0 ||
        thread_pool_new("keystone-ui", KEYSTONE_RELAY_THREADS, &o.relay_pool) != 0 ||
        thread_pool_new("keystone-duty", KEYSTONE_DUTY_THREADS, &o.duty_pool) != 0) {
        rv = err_set(err, TSR_ENOMEM, "cannot start threads");
    }
    o.pool = d->keystone_pool;
    settings_keystone(&d->cfg, &o);
    if (rv != 0 || (rv = keystone_new(&o, &d->keystone, err)) != 0) {
        thread_pool_free(o.relay_pool);
        thread_pool_free(o.duty_pool);
    }
    return rv;
}

int keystone_open(struct daemon *d, struct err *err)
{
    if (strcmp(d->cfg.identity, "keystone") != 0) {
        return 0;
    }
    int rv = client_open(d, err);
    if (rv != 0) {
        return rv;
    }
    keystone_watch_set_virtual_url(d->keystone, d->host.addresses.virtual_url);
    rv = limits_open(d);
    if (rv != 0 || !d->cfg.keystone_keep_admin_url) {
        return rv;
    }
    struct keystone_keeper_options keeper = {.loop = d->control,
                                             .keystone = d->keystone,
                                             .meta = d->host.meta,
                                             .region = d->cfg.region,
                                             .virtual_url = d->host.addresses.virtual_url,
                                             .timeout_ms = (uint64_t)d->cfg.keystone_timeout_ms,
                                             .leads = keeps_catalog,
                                             .arg = d};
    return keystone_keeper_new(&keeper, &d->keeper);
}

void keystone_reconfigure(struct daemon *d, const struct config *cfg, const char *virtual_url)
{
    if (d->keystone != NULL) {
        keystone_set_allow_expired(d->keystone, (uint64_t)cfg->token_expired_window_ms);
        keystone_watch_set_virtual_url(d->keystone, virtual_url);
    }
    if (d->keystone_limits != NULL) {
        keystone_limits_set_region(d->keystone_limits, cfg->region);
    }
    if (d->keeper != NULL) {
        keystone_keeper_set_region(d->keeper, cfg->region);
        keystone_keeper_set_virtual_url(d->keeper, virtual_url);
    }
}

void keystone_look(struct daemon *d)
{
    if (d->keystone != NULL && d->host.chunks != NULL) { /* no client comes to a witness */
        keystone_watch(d->keystone, d->host.meta);
    }
}

/* If another host fails, the leader waits for this one's next success. If this one fails, the time
 * that its transfers get counts from its last success. */
static bool needs_recent_success(struct daemon *d)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(d->host.load, hosts);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].up && (hosts[i].flaws & FLAW_KEYSTONE_FAILS) != 0) {
            return true;
        }
    }
    return count > 1 && transfers_list(true, NULL, 0) > 0;
}

void keystone_report(struct daemon *d, json_t *report)
{
    if (d->keystone == NULL || d->host.chunks == NULL) {
        return;
    }
    if (needs_recent_success(d)) {
        keystone_probe_often(d->keystone);
    } else {
        keystone_probe(d->keystone);
    }
    keystone_probe_report(d->keystone, report);
}

void keystone_warn(void *daemon, json_t *warnings)
{
    struct daemon *d = daemon;
    char text[3 * ERR_MSG_SIZE];
    struct warning w = {.code = WARNING_KEYSTONE_UNREACHABLE, .detail = text};
    if (d->keystone != NULL && !keystone_works(d->keystone, text, sizeof(text))) {
        warning_add_detail(
            warnings,
            (struct warning){.code = w.code, .host = d->host.files.me.name, .detail = text});
    }
    if (d->keystone != NULL && keystone_is_overloaded(d->keystone, text, sizeof(text))) {
        warning_add_detail(warnings, (struct warning){.code = WARNING_KEYSTONE_OVERLOADED,
                                                      .host = d->host.files.me.name,
                                                      .detail = text});
    }
    if (d->keystone_limits != NULL &&
        keystone_limits_trouble(d->keystone_limits, text, sizeof(text))) {
        w.reason = "limits";
        warning_add(warnings, w, "Keystone's limits of projects are not imported: %s", text);
    }
    if (d->keeper != NULL && keystone_keeper_trouble(d->keeper, text, sizeof(text))) {
        w.reason = "admin_endpoint";
        warning_add(warnings, w, "the admin endpoint in Keystone is not kept current: %s", text);
    }
    char_auto_t *finding =
        d->keystone != NULL ? keystone_watch_finding(d->keystone, d->host.meta) : NULL;
    if (finding != NULL) {
        warning_add(warnings, (struct warning){.code = WARNING_CATALOG_DIFFERS, .detail = finding},
                    "Keystone's catalog differs from what was registered: %s", finding);
    }
}
