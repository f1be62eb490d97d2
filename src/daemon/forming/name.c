/* This host's name. The host joins with a name, and an operator can give it another one. If
 * host_name is changed later, the host asks the cluster to accept the new one after a restart. Once
 * a host has joined, the machine's own name no longer matters, because it changes too easily, for
 * example with a DHCP lease or a system image. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster/returning.h"
#include "tessera/meta.h"

struct renaming {
    struct cluster_call call;
    struct daemon *d;
};

/* The record that the cluster has of this host, or NULL. */
static json_t *own_record(const struct daemon *d)
{
    meta_view_auto_t *view = NULL;
    json_t *record = NULL;
    if (meta_view_open(d->host.meta, &view) != 0) {
        return NULL;
    }
    return meta_host_get(view, d->host.files.me.host_id, &record) == 0 ? record : NULL;
}

/* From now on this host uses the name that the cluster knows. Returns whether it is another one, so
 * that the certificate may lack it. */
static bool take_name(struct daemon *d, const struct host *host)
{
    if (host->id == 0 || strcmp(d->host.addresses.called, host->name) == 0 ||
        !str_copy(d->host.addresses.called, sizeof(d->host.addresses.called), host->name)) {
        return false;
    }
    (void)str_copy(d->host.files.me.name, sizeof(d->host.files.me.name), host->name);
    if (d->cfg.host_name[0] != '\0' && host_had_name(host, d->cfg.host_name)) {
        log_info("daemon",
                 "host_name = %s has no effect, because `tessera host rename` renamed this host to "
                 "%s. Correct that line of the settings file when convenient",
                 d->cfg.host_name, host->name);
    }
    return true;
}

void name_load(struct daemon *d)
{
    json_auto_t *record = own_record(d);
    struct host host = host_decode(record);
    (void)take_name(d, &host); /* the certificate is looked at next */
    if (d->cfg.host_name[0] == '\0' && strcmp(d->host.addresses.name, d->host.files.me.name) != 0) {
        log_info("daemon",
                 "this machine is called %s; in the cluster this host stays %s. To rename it, use "
                 "`tessera host rename %s NEW`",
                 d->host.addresses.name, d->host.files.me.name, d->host.files.me.name);
    }
}

static void renamed(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct renaming *r = call->arg;
    struct daemon *d = r->d;
    (void)result;
    free(r);
    d->renaming = false;
    if (status == 0) {
        d->name_refused[0] = '\0';
        log_info("daemon", "host %s is called %s from now on", d->host.files.me.name,
                 d->cfg.host_name);
    } else if (status == TSR_EEXIST || status == TSR_EINVAL) {
        (void)str_copy(d->name_refused, sizeof(d->name_refused),
                       err->msg[0] != '\0' ? err->msg : err_text(status));
    } /* otherwise there is no leader, so ask again */
}

static void ask(struct daemon *d)
{
    tsr_assert(!d->renaming);
    struct renaming *r = tsr_need(calloc(1, sizeof(*r)));
    r->d = d;
    r->call = (struct cluster_call){.loop = d->control,
                                    .method = "host.rename",
                                    .args = json_pack("{s:s}", "name", d->cfg.host_name),
                                    .cb = renamed,
                                    .arg = r};
    d->renaming = true;
    cluster_call(d->host.cluster, &r->call);
}

void name_look(struct daemon *d)
{
    json_auto_t *record = own_record(d);
    struct host host = host_decode(record);
    if (take_name(d, &host)) {
        reload_certificate(d);
    }
    if (d->cfg.host_name[0] != '\0' && !d->renaming && record != NULL) {
        if (strcmp(host.name, d->cfg.host_name) == 0 || host_had_name(&host, d->cfg.host_name)) {
            d->name_refused[0] = '\0';
        } else {
            ask(d);
        }
    }
}
