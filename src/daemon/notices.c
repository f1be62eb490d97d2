/* What this host finds wrong with itself, for the status of every host and for its log. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "daemon/config/stored.h"
#include "tessera/host/fork.h"
#include "tessera/host/former_history.h"
#include "tessera/host/meet.h"
#include "tessera/host/arrive.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/peer.h"
#include "tessera/sys/built.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/expiry.h"

enum { CLOCK_WRONG_S = 24 * 3600 };

static void add(const struct daemon *d, json_t *list, const char *code, const char *text)
{
    warning_add_detail(
        list, (struct warning){.code = code, .host = d->host.files.me.name, .detail = text});
}

/* The cluster's time is the best that is known, even on a host that hears no other. */
static void warn_clock(const struct daemon *d, json_t *list)
{
    int64_t time_us = expiry_trust(d->control).now_us;
    int64_t own_us = clock_system_us();
    char own[TIME_TEXT], other[TIME_TEXT], text[ERR_MSG_SIZE];
    bool before_build = own_us / 1000000 < built_s();
    if (!before_build && llabs(own_us - time_us) / 1000000 <= CLOCK_WRONG_S) {
        return;
    }
    time_format_seconds(own_us, own);
    time_format_seconds(before_build ? built_s() * 1000000 : time_us, other);
    (void)snprintf(
        text, sizeof(text),
        "its clock shows %s, but %s %s. Set the clock, and keep it synchronized with NTP", own,
        before_build ? "this host runs a version built at" : "the cluster's time is", other);
    add(d, list, WARNING_CLOCK_WRONG, text);
}

static void warn_arrival(const struct daemon *d, json_t *list)
{
    char text[2 * ERR_MSG_SIZE];
    if (arrive_unheard(&d->host)) {
        (void)snprintf(text, sizeof(text),
                       "it has joined, but no other host has reached it at %.100s since. Correct "
                       "advertise_address or the firewall, and start it again",
                       d->host.addresses.raft_address);
        add(d, list, WARNING_JOIN_UNHEARD, text);
    }
}

/* The clock has a notice of its own. */
static void warn_authority(const struct daemon *d, json_t *list)
{
    if (clock_plausible(d, loop_wall_us(d->control) / 1000000) && d->links != NULL &&
        raft_links_distrusted(d->links)) {
        add(d, list, WARNING_CERT_REFUSED,
            "it and the other hosts have certificates from different authorities, and refuse each "
            "other. Probably its disk is older than the last `tessera cert rotate-ca`");
    }
}

static void warn_name(const struct daemon *d, json_t *list)
{
    char text[2 * ERR_MSG_SIZE];
    if (d->name_refused[0] != '\0') {
        (void)snprintf(
            text, sizeof(text),
            "it keeps this name, as host_name = %.60s is refused: %.120s Set another one, unless "
            "the disks of two hosts were exchanged",
            d->cfg.host_name, d->name_refused);
        add(d, list, WARNING_HOST_NAME_REFUSED, text);
    }
}

static void warn_log(const struct daemon *d, json_t *list)
{
    char text[2 * ERR_MSG_SIZE];
    const char *log_file = reload_current(d)->log_file;
    int failed = log_file[0] != '\0' ? log_file_error() : 0;
    if (failed != 0) {
        (void)snprintf(text, sizeof(text), "its log_file %.200s cannot be written: %s", log_file,
                       strerror(failed));
        add(d, list, WARNING_LOG_FILE_FAILS, text);
    }
}

static const char *listen_failure(int failure)
{
    switch (failure) {
    case TSR_EEXIST:
        return "the port is in use";
    case TSR_EUNAVAILABLE:
        return "this machine lacks the address";
    case TSR_EINVAL:
        return "this machine cannot use such an address";
    default:
        return err_text(failure);
    }
}

static void warn_metrics(const struct daemon *d, json_t *list)
{
    int failure = atomic_load(&d->metrics.failure);
    if (failure == 0) {
        return;
    }
    char text[2 * ERR_MSG_SIZE];
    char *value = config_text(&d->cfg, config_find("host_metrics_listen"));
    (void)snprintf(text, sizeof(text), "it cannot listen at host_metrics_listen = %.200s: %s",
                   value, listen_failure(failure));
    free(value);
    add(d, list, WARNING_METRICS_PORT_FAILS, text);
}

static void warn_webhook(const struct daemon *d, json_t *list)
{
    char text[2 * ERR_MSG_SIZE];
    if (d->webhook != NULL && webhook_trouble(d->webhook, text, sizeof(text))) {
        add(d, list, WARNING_WEBHOOK_FAILS, text);
    }
}

static bool has(const json_t *list, const json_t *notice)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_equal(json_array_get(list, i), notice)) {
            return true;
        }
    }
    return false;
}

void notices_warn(void *daemon, json_t *warnings)
{
    struct daemon *d = daemon;
    json_auto_t *own = json_array();
    json_t *notice;
    size_t i;
    keystone_warn(d, own);
    fork_warn(&d->host, own);
    former_history_warn(&d->host, own);
    meet_warn(&d->host, own);
    warn_clock(d, own);
    cert_uses_warn(d, own);
    warn_arrival(d, own);
    warn_authority(d, own);
    system_disk_warn(&d->host, own);
    warn_name(d, own);
    warn_log(d, own);
    warn_metrics(d, own);
    address_watch_warn(d, own);
    warn_webhook(d, own);
    stored_warn(d, own);
    if (d->refused[0] != '\0') {
        add(d, own, WARNING_RELOAD_REFUSED, d->refused);
    }
    json_array_foreach(own, i, notice)
    {
        if (!has(warnings, notice)) { /* of the whole cluster, and told by another host already */
            (void)json_array_append(warnings, notice);
        }
    }
    address_watch_explain(d, warnings);
}

void notices_log(struct daemon *d)
{
    const char *log_file = reload_current(d)->log_file;
    if (log_file[0] != '\0') {
        log_follow(log_file);
    }
    json_t *list = json_array();
    notices_warn(d, list);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *notice = json_array_get(list, i);
        if (!has(d->noticed, notice)) {
            log_warn("daemon", "%s: %s", json_str_or(notice, "code", "?"),
                     json_str_or(notice, "text", ""));
        }
    }
    json_decref(d->noticed);
    d->noticed = list;
}
