/* This host's certificate, and whom the host trusts.
 *
 * The host replaces a certificate that ends soon, or that lacks one of its present addresses. The
 * cluster's authority signs the new one. Every host has the authority's key, sealed in the store
 * and opened with the cluster key. The host also replaces a certificate that only becomes valid
 * later, which a host with a wrong clock may have made, once the right time is known. And it
 * replaces one that lasts longer than clients accept, as those of releases up to 0.5.0 do. When the
 * authority is replaced (tessera/cluster/authority.h), the host does what the present step asks
 * for: it trusts other authorities, or gets a new key and a certificate of the new authority.
 *
 * A clock that has leapt past the certificate's end may be wrong, or the host may really have been
 * off for years. So while the time is in doubt, the new certificate covers both times. It may then
 * last too long, and is replaced for that only when the doubt has ended.
 *
 * It checks all this when it starts, reloads its settings, or learns the time, and every second
 * from then on, so that no restart is needed. While the clock is certainly wrong, it replaces
 * nothing because of a date, because a valid certificate would look invalid. If a renewal fails,
 * the old certificate stays in use, and CERT_EXPIRES reports its end. */
#include <stdlib.h>
#include <string.h>

#include "daemon/certs/cert_store.h"
#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/cluster/authority.h"
#include "tessera/sys/built.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/expiry.h"

enum {
    DAY_SECONDS = 86400,
    RENEW_SECONDS = 60 * DAY_SECONDS, /* CERT_EXPIRES begins 30 days before the end */
    LOOK_MS = 1000,
    OTHERS_EVERY = 5, /* the host's name and its notices are looked at less often */
    /* after a renewal that failed: because of a date, or of the authority, for which others wait */
    AGAIN_MS = 3600 * 1000,
    SOON_MS = 15 * 1000,
};

/* Whether the clock can be right. A clock that shows a time before the build cannot. Nor can one
 * that is earlier than a time that this host stored before it started, by more than clocks are
 * usually corrected. Once a majority agrees on the time, the stored time no longer counts, because
 * the clock may have been ahead then. */
bool clock_plausible(const struct daemon *d, int64_t now_s)
{
    return now_s >= built_s() && (d->clock_known || now_s >= d->host.contact_s - DAY_SECONDS);
}

/* At its start, a host renews its certificate before it has compared its clock with anything. */
static bool time_in_doubt(const struct daemon *d)
{
    return !d->clock_known || expiry_in_doubt(d->control);
}

/* --- replacing ------------------------------------------------------------------------------ */

/* The names that this host's certificate needs. */
struct names {
    const char *at[CERT_NAMES_MAX]; /* in @alt */
    size_t count;
    json_t *alt;
};

static struct names names_needed(struct daemon *d, const struct config *cfg)
{
    struct names names = {.alt = host_alt_names(cfg, &d->host.addresses)};
    size_t i;
    json_t *v;
    json_array_foreach(names.alt, i, v)
    {
        if (names.count < CERT_NAMES_MAX) {
            names.at[names.count++] = json_string_value(v);
        }
    }
    return names;
}

/* The latest start of the next certificate. An ordinary one reaches back for longer than it lasts,
 * so it covers the day on which the present one was made, if that is ordinary and has not ended. */
static int64_t latest_start_s(const struct daemon *d)
{
    int64_t now_s = loop_wall_us(d->control) / 1000000;
    if (!time_in_doubt(d) || cert_serves(d->host.files.cert_pem, NULL, 0, 0, now_s)) {
        return INT64_MAX;
    }
    json_auto_t *about = cert_about(d->host.files.cert_pem);
    return json_int(about, "from_s", INT64_MAX);
}

/* A certificate for @key. */
static int sign(struct daemon *d, const struct config *cfg, const struct authority *a,
                const char *key, char **cert_out, struct err *err)
{
    char_auto_t *csr = NULL;
    char name[128];
    struct names names = names_needed(d, cfg);
    peer_cert_name(d->host.files.me.host_id, d->host.files.me.cluster_id, name);
    int rv = cert_request_new(key, name, &csr);
    if (rv == 0) {
        rv = cert_sign_since(csr, name, names.at, names.count, latest_start_s(d), CERT_HOST_DAYS,
                             a->cert, a->key, cert_out, err);
    }
    if (rv == 0) {
        log_info("daemon", "this host's certificate was renewed, for its %zu names", names.count);
    }
    json_decref(names.alt);
    return rv;
}

static void keep(char **slot, char *text)
{
    (void)tsr_need(text);
    free(*slot);
    *slot = text;
}

static void tell_cluster(struct daemon *d, const struct config *cfg)
{
    int64_t end_s = 0;
    uint8_t pin[32];
    if (d->host.cluster != NULL && cert_not_after(d->host.files.cert_pem, &end_s) == 0 &&
        settings_join_pin(d, cfg, pin, NULL) == 0) {
        cluster_certificate(d->host.cluster, end_s, pin);
    }
}

/* Does what @a says, with a new certificate if @renew. This host learns whom it accepts in any
 * case. On an error the rest is as before. */
static int take(struct daemon *d, const struct config *cfg, const struct authority *a, bool renew,
                struct err *err)
{
    char_auto_t *key = NULL, *cert = NULL;
    keep(&d->trust.link, strdup(a->link));
    keep(&d->trust.known, strdup(a->known));
    d->tls_due = true;
    int rv = renew && !cert_issued_by(d->host.files.cert_pem, a->cert) ? cert_key_new(&key) : 0;
    if (rv == 0 && renew) {
        rv = sign(d, cfg, a, key != NULL ? key : d->host.files.key_pem, &cert, err);
    }
    if (rv != 0) {
        return rv;
    }
    if (cert != NULL) {
        keep(&d->host.files.cert_pem, scoped_take(&cert));
    }
    if (key != NULL) {
        keep(&d->host.files.key_pem, scoped_take(&key));
    }
    keep(&d->host.files.ca_pem, strdup(a->trusted));
    d->trust.version = a->version;
    tell_cluster(d, cfg);
    return 0;
}

static bool is_fit(const struct daemon *d, const char *const *names, size_t count, int64_t now_s)
{
    int64_t from_s = d->clock_known ? now_s : 0, until_s = now_s + RENEW_SECONDS;
    return time_in_doubt(d) ? cert_covers(d->host.files.cert_pem, names, count, from_s, until_s)
                            : cert_serves(d->host.files.cert_pem, names, count, from_s, until_s);
}

/* Whether the certificate ends soon, has not begun, lasts too long, or lacks a name. */
static bool is_unfit(struct daemon *d, const struct config *cfg, int64_t now_s)
{
    struct names names = names_needed(d, cfg);
    bool good = is_fit(d, names.at, names.count, now_s);
    json_decref(names.alt);
    return !good;
}

bool certificate_renew(struct daemon *d, const struct config *cfg)
{
    int64_t now_s = loop_wall_us(d->control) / 1000000;
    struct err err = {0};
    struct authority a;
    d->certificate_due = !clock_plausible(d, now_s);
    bool is_due = !d->certificate_due && is_unfit(d, cfg, now_s);
    int rv = authority_read(d->host.meta, d->host.files.cluster_key, &a);
    if (rv == TSR_ENOENT && !is_due) { /* the host has joined, and has no store yet */
        return false;
    }
    bool other = rv == 0 && !cert_issued_by(d->host.files.cert_pem, a.cert);
    bool changed = rv == 0 && (other || a.version != d->trust.version ||
                               strcmp(a.trusted, d->host.files.ca_pem) != 0);
    if (rv == 0 && !is_due && !changed) {
        authority_free(&a);
        return false;
    }
    uint64_t pause_ms = changed || rv == TSR_ENOENT ? SOON_MS : AGAIN_MS;
    rv = rv == 0 ? take(d, cfg, &a, is_due || other, &err)
                 : err_set(&err, rv, "the cluster's authority cannot be read on this host");
    d->certificate_next_ms = rv == 0 ? 0 : loop_now_ms(d->control) + pause_ms;
    if (rv != 0) {
        log_warn("daemon", "%s: %s",
                 other    ? "this host cannot get a certificate of the new authority"
                 : is_due ? "this host's certificate expires soon, lasts too long, or lacks one of "
                            "its names, and cannot be renewed"
                          : "this host cannot check its trusted authorities",
                 err.msg[0] != '\0' ? err.msg : err_text(rv));
    }
    authority_free(&a);
    return rv == 0;
}

int certificate_mend(struct daemon *d, struct err *err)
{
    if (!d->host.files.certificate_lost) {
        return 0;
    }
    if (!certificate_renew(d, &d->cfg) || cert_store_now(d) != 0) {
        return err_set(err, TSR_ECORRUPT,
                       "certs/ in data_dir is damaged, and its files cannot be regenerated: put "
                       "them back from a copy or, if the cluster has other hosts, run `tessera "
                       "host reset` and join again");
    }
    d->host.files.certificate_lost = false;
    log_warn("daemon", "files in certs/ were missing or damaged: they were regenerated");
    return 0;
}

static int renew_at_once(struct daemon *d, struct err *err)
{
    struct authority a;
    if (atomic_load(&d->host.stopping)) { /* some of its workers may have closed their links */
        return err_set(err, TSR_EUNAVAILABLE, "this host is stopping");
    }
    if (!clock_plausible(d, loop_wall_us(d->control) / 1000000)) {
        return err_set(err, TSR_ECONFLICT, "this host's clock is wrong: set it first");
    }
    int rv = authority_read(d->host.meta, d->host.files.cluster_key, &a);
    if (rv != 0) {
        return err_set(err, rv, "the cluster's authority cannot be read on this host");
    }
    rv = take(d, reload_current(d), &a, true, err);
    authority_free(&a);
    return rv == 0 ? reload_tls(d, err) : rv;
}

void certificate_order(void *daemon, struct cluster_renewal *renewal)
{
    struct err err = {0};
    int rv = renew_at_once(daemon, &err);
    if (rv == 0) {
        cert_store_for(daemon, renewal);
    } else {
        renewal->done(renewal, rv, &err);
    }
}

/* --- from now on ---------------------------------------------------------------------------- */

static bool authority_changed(const struct daemon *d)
{
    json_auto_t *record = authority_stored(d->host.meta);
    return record != NULL && json_int(record, "version", 0) != d->trust.version;
}

static void look(struct timer *timer)
{
    struct daemon *d = container_of(timer, struct daemon, certificate_timer);
    if (atomic_load(&d->host.stopping)) {
        return;
    }
    int64_t now = loop_wall_us(d->control) / 1000000;
    bool good = !d->certificate_due && is_fit(d, NULL, 0, now);
    bool is_due = !good && clock_plausible(d, now);
    bool wanted = d->tls_due || authority_changed(d) || is_due;
    /* A newly installed certificate does not wait for the pause after a failed renewal. */
    if (installed_follow(d) || (wanted && loop_now_ms(d->control) >= d->certificate_next_ms)) {
        reload_certificate(d);
    }
    cert_store_soon(d);
    cert_tell(d);
    if (d->certificate_looks++ % OTHERS_EVERY == 0) {
        name_look(d);
        keystone_look(d);
        notices_log(d);
    }
    timer_start(&d->certificate_timer, LOOK_MS);
}

void certificate_keep(struct daemon *d)
{
    installed_watch(d);
    timer_init(&d->certificate_timer, d->control, look);
    timer_start(&d->certificate_timer, 1);
}
