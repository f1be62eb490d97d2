/* Which hosts store an image. These are pure functions of what is known about the hosts.
 *
 * A host's score for an image is a weighted rendezvous hash (-w / ln u, with u from the SHA-256 of
 * image and host). The same input gives the same choice everywhere. A host that joins or leaves
 * moves only its own share, and a host with more room gets more. A host in a zone that is not used
 * yet comes before all hosts in used zones. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "tessera/base/digest.h"
#include "tessera/cluster.h"

/* -1: unknown. */
static int64_t usable_bytes(const struct placement_host *h)
{
    return h->cannot.store ? 0 : h->available_bytes;
}

bool placement_has_room(const struct placement_host *h, int64_t size)
{
    if (usable_bytes(h) < 0) {
        return true; /* unknown: let it try, because it refuses by itself */
    }
    int64_t need = size > 0 ? size : 0;
    return usable_bytes(h) - HOST_RESERVE_BYTES >= need;
}

static bool takes_data(const struct placement_host *h)
{
    return h->image_role && h->up && placement_is_open(h);
}

static size_t count_takers(const struct placement_host *hosts, size_t count)
{
    size_t takers = 0;
    for (size_t i = 0; i < count; i++) {
        takers += takes_data(&hosts[i]);
    }
    return takers;
}

uint64_t placement_excused(const struct placement_host *hosts, size_t count)
{
    uint64_t id = 0;
    size_t full = 0;
    for (size_t i = 0; i < count; i++) {
        if (takes_data(&hosts[i]) && hosts[i].cannot.store) {
            id = hosts[i].id;
            full++;
        }
    }
    return full == 1 && count_takers(hosts, count) > 1 ? id : 0;
}

size_t placement_needed(const struct placement_host *hosts, size_t count, size_t copies,
                        bool strict)
{
    size_t takers = count_takers(hosts, count);
    if (!strict && placement_excused(hosts, count) != 0) {
        takers--;
    }
    return copies < takers ? copies : takers;
}

int64_t placement_room(const struct placement_host *hosts, size_t count, size_t replicas,
                       int64_t *total_out)
{
    /* the one with the most room comes first */
    const struct placement_host *best[CLUSTER_HOSTS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < count && n < CLUSTER_HOSTS_MAX; i++) {
        if (!takes_data(&hosts[i])) {
            continue;
        }
        if (usable_bytes(&hosts[i]) < 0) {
            return -1;
        }
        size_t at = n++;
        for (; at > 0 && usable_bytes(best[at - 1]) < usable_bytes(&hosts[i]); at--) {
            best[at] = best[at - 1];
        }
        best[at] = &hosts[i];
    }
    if (n == 0) {
        return -1;
    }
    size_t last = replicas < 1 ? 0 : replicas > n ? n - 1 : replicas - 1;
    int64_t room = usable_bytes(best[last]) - HOST_RESERVE_BYTES;
    *total_out = best[last]->total_bytes;
    return room > 0 ? room : 0;
}

static bool can_take(const struct placement_host *h, int64_t size)
{
    return takes_data(h) && placement_has_room(h, size);
}

static double score(const struct placement_host *h, const char *image_id)
{
    char text[128];
    uint8_t hash[DIGEST_MAX];
    int n = snprintf(text, sizeof(text), "%s/%llu", image_id, (unsigned long long)h->id);
    digest_of(DIGEST_SHA256, text, n > 0 ? (size_t)n : 0, hash);
    uint64_t v = 0;
    memcpy(&v, hash, sizeof(v));
    double u = ((double)(v >> 11) + 1.0) / 9007199254740994.0; /* (0, 1) */
    double share = 1.0;
    if (h->total_bytes > 0 && h->available_bytes >= 0) {
        share = 0.05 + (double)h->available_bytes / (double)h->total_bytes;
    }
    return -(share * h->weight) / log(u);
}

bool hosts_contain(const uint64_t *ids, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

static const struct placement_host *find(const struct placement_host *hosts, size_t count,
                                         uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].id == id) {
            return &hosts[i];
        }
    }
    return NULL;
}

static bool zone_used(const struct placement_host *hosts, size_t count, const uint64_t *chosen,
                      size_t n, const char *zone)
{
    for (size_t i = 0; i < n; i++) {
        const struct placement_host *h = find(hosts, count, chosen[i]);
        if (h != NULL && strcmp(h->zone, zone) == 0) {
            return true;
        }
    }
    return false;
}

typedef bool (*fits_fn)(const struct placement_host *h, int64_t size);

/* The best host that is not chosen yet, or NULL. */
static const struct placement_host *best(const struct placement_host *hosts, size_t count,
                                         const char *image_id, int64_t size, const uint64_t *chosen,
                                         size_t n, fits_fn fits)
{
    const struct placement_host *pick = NULL;
    double pick_score = 0;
    bool pick_new_zone = false;
    for (size_t i = 0; i < count; i++) {
        if (!fits(&hosts[i], size) || hosts_contain(chosen, n, hosts[i].id)) {
            continue;
        }
        double s = score(&hosts[i], image_id);
        bool new_zone = !zone_used(hosts, count, chosen, n, hosts[i].zone);
        bool last = placement_is_last_choice(&hosts[i]),
             pick_last = pick != NULL && placement_is_last_choice(pick);
        if (pick == NULL || (pick_last && !last) ||
            (last == pick_last &&
             ((new_zone && !pick_new_zone) || (new_zone == pick_new_zone && s > pick_score)))) {
            pick = &hosts[i];
            pick_score = s;
            pick_new_zone = new_zone;
        }
    }
    return pick;
}

size_t placement_choose(const struct placement_host *hosts, size_t count, const char *image_id,
                        int64_t size, uint64_t prefer, size_t replicas, uint64_t *out)
{
    size_t n = 0;
    const struct placement_host *first = find(hosts, count, prefer);
    if (replicas > 0 && first != NULL && can_take(first, size) &&
        !placement_is_last_choice(first)) {
        out[n++] = prefer;
    }
    while (n < replicas) {
        const struct placement_host *h = best(hosts, count, image_id, size, out, n, can_take);
        if (h == NULL) {
            break;
        }
        out[n++] = h->id;
    }
    return n;
}

static bool can_take_now(const struct placement_host *h, int64_t size)
{
    return can_take(h, size) && !placement_is_last_choice(h);
}

/* Whether the host is only away for the moment, so that it can fetch its replica when it
 * returns. */
static bool may_take_later(const struct placement_host *h, int64_t size)
{
    return h->image_role && !h->lost && !placement_is_last_choice(h) && placement_has_room(h, size);
}

size_t placement_repair(const struct placement_host *hosts, size_t count, const char *image_id,
                        int64_t size, const uint64_t *have, size_t have_count, size_t replicas,
                        uint64_t *out, size_t out_max)
{
    size_t n = 0, counted = 0;
    for (size_t i = 0; i < have_count && n < out_max; i++) {
        const struct placement_host *h = find(hosts, count, have[i]);
        if (h != NULL && h->image_role) { /* removed hosts are not in @hosts */
            out[n++] = have[i];
            counted += !h->lost;
        }
    }
    static const fits_fn order[] = {can_take_now, may_take_later};
    for (size_t o = 0; o < 2; o++) {
        while (counted < replicas && n < out_max) {
            const struct placement_host *h = best(hosts, count, image_id, size, out, n, order[o]);
            if (h == NULL) {
                break;
            }
            out[n++] = h->id;
            counted++;
        }
    }
    return n;
}
