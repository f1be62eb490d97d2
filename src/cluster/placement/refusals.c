/* The planner only estimates what a replica costs on a host. The host finds out, and reports the
 * replicas that it has no room for, with the room that each one needs. The planner then chooses
 * another host, whereupon the first one forgets the matter. So the leader must remember it, or it
 * would choose the two in turn for ever.
 *
 * A refusal holds until the host has that room, or stores chunks in another form. It also ends
 * after some hours, since the host may have got some of the chunks for other images. Nothing is in
 * the log, so a new leader tries each host once more.
 *
 * Invariant: a manifest has at most one refusal for each host, and no empty list is kept. */
#include "cluster/placement/refusals.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/placement/planner.h"
#include "cluster/placement/private.h"
#include "cluster/settings/settings.h"
#include "repair/lost.h"
#include "tessera/base/assert.h"
#include "tessera/base/map.h"
#include "tessera/base/need.h"
#include "tessera/repair/room.h"

enum { LOOK_MS = 500, KEEP_MS = 6 * 60 * 60 * 1000, NAME_DIGITS = 2 * sizeof(struct chunk_id) };

struct refusal_list {
    size_t count;
    struct plan_refusal *at;
};

struct refusals {
    struct map by_manifest; /* of struct refusal_list */
    uint64_t next_ms;
};

struct refusals *refusals_new(void)
{
    struct refusals *r = tsr_need(calloc(1, sizeof(*r)));
    map_init(&r->by_manifest);
    return r;
}

static void list_free(struct refusal_list *list)
{
    free(list->at);
    free(list);
}

void refusals_free(struct refusals *r)
{
    size_t at = 0, size;
    const void *key;
    void *list;
    while (map_next(&r->by_manifest, &at, &key, &size, &list)) {
        list_free(list);
    }
    map_free(&r->by_manifest);
    free(r);
}

void refusals_find(const struct refusals *r, const char *manifest, struct plan_image *image)
{
    const struct refusal_list *list =
        r->by_manifest.count > 0 ? map_get(&r->by_manifest, manifest, strlen(manifest)) : NULL;
    image->refusals = list != NULL ? list->at : NULL;
    image->refusal_count = list != NULL ? list->count : 0;
}

/* Returns whether it is new. */
static bool note(struct cluster *c, const char *manifest, const struct plan_refusal *refusal)
{
    struct map *lists = &c->placement->refusals->by_manifest;
    struct refusal_list *list = map_get(lists, manifest, strlen(manifest));
    if (list == NULL) {
        list = tsr_need(calloc(1, sizeof(*list)));
        if (map_put(lists, manifest, strlen(manifest), list) != 0) {
            tsr_out_of_memory();
        }
    }
    size_t at = 0;
    while (at < list->count && list->at[at].host != refusal->host) {
        at++;
    }
    bool is_new = at == list->count;
    if (is_new) {
        list->at = tsr_need(realloc(list->at, ++list->count * sizeof(*list->at)));
    }
    list->at[at] = *refusal;
    list->at[at].noted_ms = cluster_now(c);
    return is_new;
}

/* --- the leader ----------------------------------------------------------------------------- */

static bool holds(const struct plan_refusal *refusal, const struct plan_host *host)
{
    int64_t room = refusal->at_line ? room_before_line(host->room, host->capacity) : host->room;
    return room < refusal->needs.low.n && refusal->form == host->form;
}

static bool take_reported(struct cluster *c, const struct plan_host *host)
{
    const json_t *entries = health_report(c, host->id)->refused_replicas;
    bool news = false;
    for (size_t i = 0; i < json_array_size(entries) && i < REPLICATOR_REFUSALS_MAX; i++) {
        const json_t *entry = json_array_get(entries, i);
        const char *manifest = json_str_or(entry, "manifest", "");
        const struct plan_refusal refusal = {
            .host = host->id,
            .needs = {.low = {json_int(entry, "low", 0)}, .high = {json_int(entry, "high", 0)}},
            .at_line = json_bool(entry, "at_line", false),
            .form = host->form};
        bool sane = strlen(manifest) == NAME_DIGITS && refusal.needs.low.n > 0 &&
                    refusal.needs.low.n <= refusal.needs.high.n &&
                    refusal.needs.high.n <= 2 * manifest_size_max(CHUNK_BYTES_MAX);
        /* The leader may know before the host does that it compresses from now on. */
        bool outdated = json_bool(entry, "plain", false) && host->form == SPACE_PACKED;
        if (sane && !outdated && holds(&refusal, host)) {
            news = note(c, manifest, &refusal) || news;
        }
    }
    return news;
}

static bool still_holds(const struct plan_refusal *refusal, const struct plan_host *hosts,
                        size_t count, uint64_t now)
{
    for (size_t i = 0; i < count && now - refusal->noted_ms < KEEP_MS; i++) {
        if (hosts[i].id == refusal->host) {
            return holds(refusal, &hosts[i]);
        }
    }
    return false;
}

static bool forget_ended(struct cluster *c, const struct plan_host *hosts, size_t count)
{
    struct map *lists = &c->placement->refusals->by_manifest;
    uint64_t now = cluster_now(c);
    size_t at = 0, size;
    const void *key;
    void *value;
    bool any = false;
    while (map_next(lists, &at, &key, &size, &value)) {
        struct refusal_list *list = value;
        size_t kept = 0;
        tsr_assert(list->count > 0);
        for (size_t i = 0; i < list->count; i++) {
            if (still_holds(&list->at[i], hosts, count, now)) {
                list->at[kept++] = list->at[i];
            }
        }
        any = any || kept < list->count;
        list->count = kept;
        if (kept == 0) {
            list_free(map_del(lists, key, size));
        }
    }
    return any;
}

static bool are_any(struct cluster *c)
{
    for (size_t i = 0; i < health_count(c); i++) {
        if (health_at(c, i)->report.replicas_no_room > 0) {
            return true;
        }
    }
    return c->placement->refusals->by_manifest.count > 0;
}

bool refusals_duty(struct cluster *c)
{
    struct refusals *r = c->placement->refusals;
    if (cluster_now(c) < r->next_ms || !are_any(c)) {
        return false;
    }
    r->next_ms = cluster_now(c) + LOOK_MS;
    struct plan_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = planner_hosts(c, hosts);
    bool changed = count > 0 && forget_ended(c, hosts, count);
    for (size_t i = 0; i < count; i++) {
        changed = take_reported(c, &hosts[i]) || changed;
    }
    return changed;
}

/* --- each host ------------------------------------------------------------------------------ */

void refusals_report(struct cluster *c, json_t *report)
{
    struct replicator_refusals own;
    if (c->o.replicator == NULL || *c->o.replicator == NULL) {
        return;
    }
    replicator_refusals(*c->o.replicator, &own);
    json_t *entries = tsr_need(json_array());
    for (size_t i = 0; i < own.count; i++) {
        const struct replicator_refusal *refusal = &own.list[i];
        char manifest[NAME_DIGITS + 1];
        hex_encode(refusal->manifest.bytes, sizeof(refusal->manifest.bytes), manifest);
        (void)json_array_append_new(entries,
                                    json_pack("{s:s,s:I,s:I,s:b,s:b}", "manifest", manifest, "low",
                                              (json_int_t)refusal->needs.low.n, "high",
                                              (json_int_t)refusal->needs.high.n, "at_line",
                                              refusal->at_line, "plain", refusal->plain));
    }
    (void)json_object_set_new(report, "refused_replicas", entries);
    json_set_bool(report, "has_packed", own.has_packed);
    json_set_bool(report, "has_plain", settings_has_plain(c));
    if (own.missing.n > 0) {
        json_set_int(report, "missing_room_bytes", own.missing.n);
    }
}
