/* Makes this host present the certificate that the operator has installed for the whole cluster
 * (tessera/cluster/installed_cert.h). Its key is opened only in memory. If the host cannot use it,
 * the host goes on with what it has, and the status shows CERT_MISSING. */
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "tessera/base/log.h"
#include "tessera/cluster/authority.h"
#include "tessera/cluster/installed_cert.h"

static int open_context(const struct daemon *d, const json_t *record, struct tls **out,
                        struct err *err)
{
    char *key = NULL;
    int rv = authority_open_key(record, d->host.files.cluster_key, &key);
    if (rv != 0) {
        return err_set(err, rv, "its key cannot be opened: %s", err_text(rv));
    }
    const struct tls_options options = {
        .role = TLS_SERVER, .cert_pem = json_str_or(record, "cert", ""), .key_pem = key};
    rv = tls_new(&options, out, err);
    explicit_bzero(key, strlen(key));
    free(key);
    return rv;
}

bool installed_follow(struct daemon *d)
{
    struct installed *installed = &d->installed;
    json_auto_t *record = NULL;
    if (installed_cert_read(d->host.meta, &record) != 0 || record == installed->record ||
        json_equal(record, installed->record)) {
        return false;
    }
    json_decref(installed->record);
    installed->record = json_incref(record);
    struct tls *tls = NULL;
    struct err err = {0};
    if (record != NULL && open_context(d, record, &tls, &err) != 0) {
        log_error("daemon", "this host cannot use the installed certificate: %s", err.msg);
        return false;
    }
    tls_unref(installed->tls);
    installed->tls = tls;
    d->tls_due = true;
    return true;
}

/* A host that joins or returns gets clients as soon as it has caught up with the log. So it cannot
 * wait for the next periodic look at its certificates. */
static void on_change(struct meta_watch *watch, unsigned kinds)
{
    struct daemon *d = watch->arg;
    if ((kinds & META_DIRECTORY) != 0 && !atomic_load(&d->host.stopping) && installed_follow(d)) {
        reload_certificate(d);
        cert_tell(d);
    }
}

void installed_watch(struct daemon *d)
{
    d->installed.watch = (struct meta_watch){.loop = d->control, .cb = on_change, .arg = d};
    meta_watch_add(d->host.meta, &d->installed.watch);
}

void installed_close(struct daemon *d)
{
    meta_watch_remove(d->host.meta, &d->installed.watch);
    json_decref(d->installed.record);
    tls_unref(d->installed.tls);
    d->installed = (struct installed){0};
}
