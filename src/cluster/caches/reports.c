/* What the caches have reported. A cache reports to any host, and that passes a summary on to the
 * others. So every host can list the caches, also without a leader. */
#include <stdlib.h>
#include <string.h>

#include "cluster/caches/caches.h"
#include "cluster/caches/private.h"
#include "cluster/members/hosts.h"
#include "cluster/send.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"
#include "tessera/meta.h"
#include "tessera/model/warning.h"

enum {
    /* A cache is down when it has missed so many reports in a row, and LATE_MS more have passed. */
    MISSED_MAX = 3,
    LATE_MS = 5000,
    FIRST_REPORT_MS = 100000,
    MOVE_EVERY_MS = 60000, /* the least time between two changes of a cache's recorded address */
    PASS_ON_MS = 2000,
};

struct caches *caches_new(void)
{
    struct caches *caches = tsr_need(calloc(1, sizeof(*caches)));
    list_init(&caches->admissions);
    return caches;
}

void caches_free(struct caches *caches)
{
    json_decref(caches->summaries);
    free(caches);
}

const json_t *caches_summary(struct cluster *c, const json_t *cache)
{
    return json_obj(c->caches->summaries, json_str_or(cache, "id", ""));
}

int64_t caches_age_ms(struct cluster *c, const json_t *summary)
{
    return (int64_t)cluster_now(c) - json_int(summary, "seen_ms", 0);
}

enum cache_presence caches_presence(struct cluster *c, const json_t *cache)
{
    const json_t *summary = caches_summary(c, cache);
    if (summary != NULL) {
        int64_t allowed_ms = MISSED_MAX * json_int(summary, "every_ms", 0) + LATE_MS;
        return caches_age_ms(c, summary) <= allowed_ms ? CACHE_UP : CACHE_DOWN;
    }
    /* Summaries are only in memory. If the cache has just joined, or this host has just started,
     * the lack of one does not show that the cache is down. */
    int64_t since_join_ms = (loop_wall_us(c->o.loop) - json_int(cache, "joined_at", 0)) / 1000;
    bool early =
        since_join_ms < FIRST_REPORT_MS || cluster_now(c) - c->started_ms < FIRST_REPORT_MS;
    return early ? CACHE_UNHEARD : CACHE_DOWN;
}

/* --- reports -------------------------------------------------------------------------------- */

/* Keeps @summary as the cache's latest, with the time of its arrival. It inherits `move_ms`, the
 * time before which follow_address records no other address. */
static void keep_summary(struct cluster *c, json_t *summary)
{
    struct caches *caches = c->caches;
    if (caches->summaries == NULL) {
        caches->summaries = json_object();
    }
    json_set_int(summary, "seen_ms", (int64_t)cluster_now(c));
    json_set_int(summary, "move_ms", json_int(caches_summary(c, summary), "move_ms", 0));
    (void)json_object_set(caches->summaries, json_str_or(summary, "id", ""), summary);
}

/* A cache reports another address than its record has, as after the hypervisor was renumbered. This
 * updates the record, but only once in MOVE_EVERY_MS, so that a cache cannot fill the log. */
static void follow_address(struct cluster *c, json_t *summary)
{
    const char *id = json_str_or(summary, "id", ""), *address = json_str(summary, "address");
    int64_t now = (int64_t)cluster_now(c);
    json_auto_t *cache = NULL;
    if (address != NULL && now >= json_int(summary, "move_ms", 0) &&
        caches_entry(c, DIR_CACHE, id, &cache) == 0 &&
        strcmp(address, json_str_or(cache, "address", "")) != 0) {
        json_set_int(summary, "move_ms", now + MOVE_EVERY_MS);
        json_set_str(cache, "address", address);
        cluster_submit(c,
                       meta_mark_routine(json_pack("{s:s,s:s,s:s,s:s,s:O}", "op", "dir.put", "kind",
                                                   dir_kind_name(DIR_CACHE), "id", id, "if",
                                                   "present", "value", cache)),
                       NULL, NULL);
    }
}

/* A cache has reported to this host, and the arguments are the summary. Passes that on to the other
 * hosts, and answers with the description of the cluster. */
void caches_op_report(struct cluster_op *op)
{
    struct cluster *c = op->c;
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return;
    }
    hosts_each(host, hosts) {
        if (host->id != c->o.self) {
            cluster_peer(c, host->id, PEER_CONTROL,
                         json_pack("{s:s,s:O}", "method", "cache.seen", "args", op->args),
                         PASS_ON_MS, NULL, NULL);
        }
    }
    keep_summary(c, op->args);
    follow_address(c, op->args);
    json_t *reply = caches_describe_cluster(c);
    op_done(op, reply != NULL ? 0 : TSR_EUNAVAILABLE, reply, NULL);
}

/* Another host passes on the summary of a report that it has received. */
void caches_op_summary(struct cluster_op *op)
{
    keep_summary(op->c, op->args);
    op_done(op, 0, NULL, NULL);
}

/* Counts the caches, and forgets removed ones. */
void caches_tick(struct cluster *c)
{
    struct caches *caches = c->caches;
    meta_view_auto_t *view = NULL;
    size_t count = 0;
    if (meta_view_open(c->o.meta, &view) != 0 ||
        meta_dir_count(view, DIR_CACHE, SIZE_MAX, &count) != 0) {
        return;
    }
    metric_set(METRIC_caches, (int64_t)count);
    if (json_object_size(caches->summaries) > count) {
        const char *id;
        json_t *summary;
        void *next;
        json_object_foreach_safe(caches->summaries, next, id, summary)
        {
            json_auto_t *cache = NULL;
            if (meta_dir_get(view, DIR_CACHE, id, &cache) == TSR_ENOENT) {
                (void)json_object_del(caches->summaries, id);
            }
        }
    }
}

/* --- the list ------------------------------------------------------------------------------- */

static void add_trouble(json_t *troubles, const char *code, const char *message)
{
    for (size_t i = 0; i < json_array_size(troubles); i++) {
        if (strcmp(json_str_or(json_array_get(troubles, i), "code", ""), code) == 0) {
            return;
        }
    }
    (void)json_array_append_new(troubles, json_pack("{s:s,s:s}", "code", code, "message", message));
}

static json_t *troubles_of(struct cluster *c, const json_t *cache, bool removed)
{
    const json_t *summary = caches_summary(c, cache);
    json_t *out = json_array();
    if (removed) {
        add_trouble(out, "cache_removed", "It was removed from the cluster, and gets no grants.");
        return out;
    }
    (void)json_array_extend(out, json_arr(summary, "troubles"));
    if (caches_presence(c, cache) == CACHE_DOWN) {
        add_trouble(out, "cache_silent",
                    "It does not report: it is off, or reaches no image host.");
    }
    if (json_int(summary, "cert_until_s", INT64_MAX) < loop_wall_us(c->o.loop) / 1000000) {
        add_trouble(out, "cache_certificate_expired", "Its certificate has expired.");
    }
    return out;
}

static json_t *render(struct cluster *c, const json_t *cache, bool removed)
{
    static const char *const states[] = {
        [CACHE_UP] = "up", [CACHE_DOWN] = "down", [CACHE_UNHEARD] = "unknown"};
    const json_t *summary = removed ? NULL : caches_summary(c, cache);
    char time[TIME_TEXT];
    json_t *out = json_pack("{s:n,s:n,s:o}", "last_seen", "last_seen_s", "troubles",
                            troubles_of(c, cache, removed));
    json_set_int(out, "id", strtoll(json_str_or(cache, "id", ""), NULL, 10));
    json_set_str(out, "name", json_str_or(cache, "name", ""));
    json_set_str(out, "zone", json_str_or(cache, "zone", ""));
    json_set_str(out, "address", json_str_or(cache, "address", ""));
    json_set_str(out, "state", removed ? "removed" : states[caches_presence(c, cache)]);
    json_set_str(out, "version", json_str_or(summary, "version", ""));
    json_set_int(out, "bytes", json_int(summary, "bytes", 0));
    json_set_int(out, "limit_bytes", json_int(summary, "limit_bytes", 0));
    json_set_int(out, "images", json_int(summary, "images", 0));
    time_format_seconds(json_int(cache, "joined_at", 0), time);
    json_set_str(out, "joined_at", time);
    if (summary != NULL) {
        time_format_seconds(loop_wall_us(c->o.loop) - caches_age_ms(c, summary) * 1000, time);
        json_set_str(out, "last_seen", time);
        json_set_int(out, "last_seen_s", caches_age_ms(c, summary) / 1000);
    }
    return out;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static json_t *values_by_key(json_t *object)
{
    const char **keys = tsr_need(calloc(json_object_size(object) + 1, sizeof(*keys))), *key;
    json_t *out = json_array(), *value;
    size_t count = 0;
    json_object_foreach(object, key, value)
    {
        keys[count++] = key;
    }
    qsort(keys, count, sizeof(*keys), compare_keys);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append(out, json_object_get(object, keys[i]));
    }
    free(keys);
    return out;
}

static bool holds_any(const json_t *summary, const json_t *images)
{
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        const json_t *complete =
            json_object_get(json_obj(summary, "complete"), json_str_or(image, "id", ""));
        if (json_is_true(complete) || (complete != NULL && json_bool(image, "any_part", false))) {
            return true;
        }
    }
    return false;
}

/* Lists the caches by name, including those that were removed recently, unless a new cache has
 * taken the name. Args: holding (optional), records of images. With it, only the caches that have
 * all data of one of these images are listed, or some of it if the record has `any_part`. */
void caches_op_list(struct cluster_op *op)
{
    struct cluster *c = op->c;
    json_auto_t *notes = caches_entries(c, DIR_CACHE_REMOVED),
                *caches = caches_entries(c, DIR_CACHE);
    const json_t *holding = json_arr(op->args, "holding");
    json_auto_t *rows = json_object();
    json_t *entry;
    size_t i;
    json_array_foreach(notes, i, entry)
    {
        const json_t *was = json_obj(entry, "was");
        if (holding == NULL) {
            (void)json_object_set_new(rows, json_str_or(was, "name", ""), render(c, was, true));
        }
    }
    json_array_foreach(caches, i, entry)
    {
        if (holding == NULL || holds_any(caches_summary(c, entry), holding)) {
            (void)json_object_set_new(rows, json_str_or(entry, "name", ""),
                                      render(c, entry, false));
        }
    }
    if (notes == NULL || caches == NULL) {
        op_fail(op, TSR_EUNAVAILABLE, "the records of the caches cannot be read");
    } else {
        op_done(op, 0, json_pack("{s:o}", "caches", values_by_key(rows)), NULL);
    }
}

/* Adds one warning for all running caches that report trouble, and names the first of them. Among
 * many hypervisors some are always off, so a silent cache causes no warning. */
void caches_warnings(struct cluster *c, json_t *list)
{
    char name[80] = "", text[COUNT_TEXT];
    const char *id, *code = "";
    json_t *summary;
    int64_t count = 0;
    json_object_foreach(c->caches->summaries, id, summary)
    {
        const json_t *trouble = json_array_get(json_arr(summary, "troubles"), 0);
        json_auto_t *cache = NULL;
        if (trouble != NULL && caches_entry(c, DIR_CACHE, id, &cache) == 0 &&
            caches_presence(c, cache) == CACHE_UP && count++ == 0) {
            (void)str_copy(name, sizeof(name), json_str_or(cache, "name", "?"));
            code = json_str_or(trouble, "code", "?");
        }
    }
    if (count > 0) {
        warning_add(list, (struct warning){.code = WARNING_CACHE_TROUBLE},
                    "%s reported trouble: %s has %.40s", str_count(text, count, "cache"), name,
                    code);
    }
}

json_t *caches_behind(struct cluster *c, const json_t *authority)
{
    json_auto_t *caches = caches_entries(c, DIR_CACHE);
    json_t *cache;
    json_t *names = caches != NULL ? json_array() : NULL;
    size_t i;
    json_array_foreach(caches, i, cache)
    {
        if (caches_presence(c, cache) != CACHE_DOWN &&
            json_int(caches_summary(c, cache), "followed", -1) <
                json_int(authority, "version", 0)) {
            (void)json_array_append(names, json_object_get(cache, "name"));
        }
    }
    return names;
}
