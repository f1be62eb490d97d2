/* Which hosts store an image. These are pure functions of what is known about the hosts.
 *
 * Replicas go to the least full hosts, by the rule of repair/room.h. Taken strictly, that would
 * send all uploads of a moment to the same hosts for the sake of a few bytes. So among hosts that
 * are about equally full, the receiving one comes first, which saves a transfer, and then a score
 * decides. That is a weighted rendezvous hash (-w / ln u, with u from the SHA-256 of image and
 * host), so the same input gives the same choice everywhere. Pieces go by the score alone. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "tessera/base/digest.h"
#include "tessera/cluster.h"
#include "tessera/repair/room.h"

/* Hosts whose fullness differs by less count as about equally full. */
static const double about_equal = 0.01;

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

struct choice {
    const struct placement_host *hosts;
    size_t count;
    const char *image_id;
    int64_t size;
    uint64_t prefer;
    size_t replicas;
    bool stable; /* how full the hosts are does not count */
};

/* A host that has not reported its space counts as the average of those that have. The image counts
 * half, because the host will be as far below its share without it as above with it. */
static double fullness(const struct choice *c, const struct placement_host *h)
{
    bool known = h->total_bytes > 0 && h->available_bytes >= 0;
    const struct placement_host *from = known ? h : c->hosts;
    double used = 0, total = 0;
    for (size_t i = 0; i < (known ? 1 : c->count); i++) {
        if (from[i].total_bytes > 0 && from[i].available_bytes >= 0) {
            used += (double)(from[i].total_bytes - from[i].available_bytes) +
                    (double)from[i].coming_bytes + (c->size > 0 ? (double)c->size / 2 : 0);
            total += (double)from[i].total_bytes;
        }
    }
    return total > 0 ? used / total : 0;
}

/* From 0 for the highest score to 1 for the lowest, and -1 for the preferred host. */
static double handicap(const struct choice *c, const struct placement_host *h)
{
    enum { USUAL_SCORE = 100 };
    return h->id == c->prefer ? -1 : USUAL_SCORE / (USUAL_SCORE + score(h, c->image_id));
}

/* A host holds at most one replica of an image. So if it has more than one replica's share of all
 * room, each image that leaves it out uses up the others, and makes a part of its room useless.
 * Returns that share, of the hosts that are not chosen yet. */
static double room_share(const struct choice *c, const uint64_t *chosen, size_t n, fits_fn fits)
{
    size_t candidates = 0, left = c->replicas > n ? c->replicas - n : 1;
    double room = 0;
    for (const struct placement_host *h = c->hosts; h < c->hosts + c->count; h++) {
        if (fits(h, c->size) && !hosts_contain(chosen, n, h->id)) {
            room += h->available_bytes >= 0 ? (double)h->available_bytes : HUGE_VAL;
            candidates++;
        }
    }
    return candidates > left && !c->stable ? room / (double)left : HUGE_VAL;
}

/* The best host that is not chosen yet, or NULL. */
static const struct placement_host *best(const struct choice *c, const uint64_t *chosen, size_t n,
                                         fits_fn fits)
{
    const struct placement_host *pick = NULL;
    struct room_rank pick_rank = {0};
    double share = room_share(c, chosen, n, fits);
    for (const struct placement_host *h = c->hosts; h < c->hosts + c->count; h++) {
        if (!fits(h, c->size) || hosts_contain(chosen, n, h->id)) {
            continue;
        }
        struct room_rank rank = {.new_zone = !zone_used(c->hosts, c->count, chosen, n, h->zone),
                                 .fullness = (c->stable ? 0 : fullness(c, h)) +
                                             about_equal * handicap(c, h)};
        if ((double)h->available_bytes > share) {
            rank.fullness = -1; /* before an empty one */
        }
        bool last = placement_is_last_choice(h),
             pick_last = pick != NULL && placement_is_last_choice(pick);
        if (pick == NULL ||
            (last != pick_last ? pick_last : room_rank_is_better(rank, pick_rank))) {
            pick = h;
            pick_rank = rank;
        }
    }
    return pick;
}

static size_t choose(const struct choice *c, uint64_t *out)
{
    const struct placement_host *h;
    size_t n = 0;
    while (n < c->replicas && (h = best(c, out, n, can_take)) != NULL) {
        out[n++] = h->id;
    }
    return n;
}

size_t placement_choose(const struct placement_host *hosts, size_t count, const char *image_id,
                        int64_t size, uint64_t prefer, size_t replicas, uint64_t *out)
{
    const struct choice c = {hosts, count, image_id, size, prefer, replicas, .stable = false};
    return choose(&c, out);
}

size_t placement_choose_stable(const struct placement_host *hosts, size_t count,
                               const char *image_id, int64_t size, uint64_t prefer, size_t replicas,
                               uint64_t *out)
{
    const struct choice c = {hosts, count, image_id, size, prefer, replicas, .stable = true};
    return choose(&c, out);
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
    const struct choice c = {
        .hosts = hosts, .count = count, .image_id = image_id, .size = size, .replicas = replicas};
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
            const struct placement_host *h = best(&c, out, n, order[o]);
            if (h == NULL) {
                break;
            }
            out[n++] = h->id;
            counted++;
        }
    }
    return n;
}
