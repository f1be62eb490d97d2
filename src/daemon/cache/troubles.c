/* What is wrong with a cache. Its log, its status and its reports all use these codes. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/cache/role.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/model/cache_troubles.h"
#include "tessera/sys/cert.h"

enum { CLOCK_SKEW_MAX_S = 60 };

__attribute__((format(printf, 3, 4))) static void add(json_t *list, const char *code,
                                                      const char *format, ...)
{
    va_list args;
    va_start(args, format);
    json_t *message = json_vsprintf(format, args);
    va_end(args);
    (void)json_array_append_new(list, json_pack("{s:s,s:o?}", "code", code, "message", message));
}

static void check_disk(const struct cache_role *r, json_t *list)
{
    struct cache_usage usage;
    cache_usage(r->cache, &usage);
    if (usage.disk != CHUNK_DISK_FINE) {
        add(list, TROUBLE_CACHE_DISK_FAILED, "the disk of data_dir is %s, so images are not kept",
            usage.disk == CHUNK_DISK_GONE ? "gone" : "read-only");
    } else if (usage.full || r->store_failure == TSR_ENOSPC) {
        add(list, TROUBLE_CACHE_DISK_FULL,
            "the disk of data_dir is full or has less than cache_free_min free, so images are not "
            "kept");
    } else if (r->store_failure != 0) {
        add(list, TROUBLE_CACHE_DISK_FAILED, "the certificates cannot be stored in data_dir: %s",
            err_text(r->store_failure));
    }
}

static void check_membership(const struct cache_role *r, json_t *list)
{
    int64_t ends_s = 0;
    if (r->reporter.removed) {
        add(list, TROUBLE_CACHE_REMOVED,
            "this cache was removed from the cluster, and only passes requests on until it joins "
            "again with a new token");
    } else if (r->reporter.failure != 0) {
        add(list, TROUBLE_CACHE_HOSTS_UNKNOWN,
            "none of the image hosts that this cache knows answers (%s). If they have all moved, "
            "or have a new authority, join again with a new token",
            err_text(r->reporter.failure));
    }
    if (cert_not_after(json_str(r->identity, "cert"), &ends_s) == 0 &&
        ends_s < role_now_us(r) / 1000000) {
        add(list, TROUBLE_CACHE_CERTIFICATE_EXPIRED,
            "the certificate has expired, and clients refuse it until an image host has renewed "
            "it");
    }
}

static void check_api_file(const struct cache_role *r, json_t *list)
{
    char when[TIME_TEXT];
    const struct cert_facts *file = &r->api_file;
    const char *fault = file->unread[0] != '\0' ? file->unread : file->odd_key;
    int64_t now_s = role_now_us(r) / 1000000;
    if (fault[0] != '\0') {
        add(list, TROUBLE_CACHE_CERTIFICATE_FILE, "api_cert_file: %s", fault);
    } else if (file->until_s != 0 && now_s >= file->due_s) {
        time_format_seconds(file->until_s * 1000000, when);
        add(list, TROUBLE_CACHE_CERTIFICATE_FILE,
            "the certificate in api_cert_file %s at %s: put a new one there and reload the "
            "settings",
            file->until_s > now_s ? "expires" : "expired", when);
    }
}

/* It keeps serving, because the machine may only have been renamed. */
static void check_name(const struct cache_role *r, json_t *list)
{
    const char *now = r->d->host.addresses.name, *joined = json_str_or(r->identity, "name", now);
    if (strcmp(now, joined) != 0) {
        add(list, TROUBLE_CACHE_NAME_CHANGED,
            "%s has the data_dir of a cache that joined as %s: join it again with a new token", now,
            joined);
    }
}

json_t *role_troubles(const struct cache_role *r, bool for_hosts)
{
    json_t *list = json_array();
    long long ahead_s = (loop_wall_us(r->loop) - role_now_us(r)) / 1000000;
    if (!for_hosts) {
        check_membership(r, list);
    }
    check_name(r, list);
    check_disk(r, list);
    check_api_file(r, list);
    if (llabs(ahead_s) > CLOCK_SKEW_MAX_S) {
        add(list, TROUBLE_CACHE_CLOCK_WRONG, "the clock is %lld s %s that of the image hosts",
            llabs(ahead_s), ahead_s > 0 ? "ahead of" : "behind");
    }
    if (r->d->refused[0] != '\0') {
        add(list, TROUBLE_CACHE_RELOAD_REFUSED, "the settings file was not applied: %s",
            r->d->refused);
    }
    return list;
}

void role_troubles_log(struct cache_role *r)
{
    json_auto_t *list = role_troubles(r, false);
    json_t *codes = json_object(), *trouble;
    const char *code;
    size_t i;
    json_array_foreach(list, i, trouble)
    {
        code = json_str(trouble, "code");
        (void)json_set_bool(codes, code, true);
        if (!json_bool(r->logged, code, false)) {
            log_warn("cache", "%s: %s", code, json_str_or(trouble, "message", ""));
            role_report_soon(r);
        }
    }
    json_object_foreach(r->logged, code, trouble)
    {
        if (!json_bool(codes, code, false)) {
            log_info("cache", "%s has ended", code);
            role_report_soon(r);
        }
    }
    json_decref(r->logged);
    r->logged = codes;
}
