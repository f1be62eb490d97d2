/* Which hosts store an image. These are pure functions of what is known about the hosts.
 *
 * Replicas go to the least full hosts, by the rule of repair/room.h. Taken strictly, that would
 * send all uploads of a moment to the same hosts for the sake of a few bytes. So among hosts that
 * are about equally full, the receiving one comes first, which saves a transfer, and then a score
 * decides. That is a weighted rendezvous hash (-w / ln u, with u from the SHA-256 of image and
 * host), so the same input gives the same choice everywhere. Pieces go by the score alone.
 *
 * What data costs is only an estimate. So if too few hosts have room for its high end, those with
 * the most free bytes are tried. */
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

bool placement_has_room(const struct placement_host *h, int64_t bytes)
{
    if (usable_bytes(h) < 0) {
        return true; /* unknown: let it try, because it refuses by itself */
    }
    return usable_bytes(h) - HOST_RESERVE_BYTES >= (bytes > 0 ? bytes : 0);
}

/* Data of unknown length fits on each host that is not full. */
bool placement_fits(const struct placement_host *h, const struct space_data *data)
{
    return placement_has_room(h, space_cost(data, h->space).high.n);
}

bool placement_may_fit(const struct placement_host *h, const struct space_data *data)
{
    return placement_has_room(h, space_cost(data, h->space).low.n);
}

static size_t count_takers(const struct placement_host *hosts, size_t count)
{
    size_t takers = 0;
    for (size_t i = 0; i < count; i++) {
        takers += placement_receives(&hosts[i]);
    }
    return takers;
}

uint64_t placement_excused(const struct placement_host *hosts, size_t count)
{
    uint64_t id = 0;
    size_t full = 0;
    for (size_t i = 0; i < count; i++) {
        if (placement_receives(&hosts[i]) && hosts[i].cannot.store) {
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
        if (!placement_receives(&hosts[i])) {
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

struct choice {
    const struct placement_host *hosts;
    size_t count;
    const char *image_id;
    const struct space_data *data;
    uint64_t prefer;
    size_t replicas;
    bool stable;           /* how full the hosts are does not count */
    int64_t available_min; /* for is_roomy */
};

typedef bool (*fits_fn)(const struct choice *c, const struct placement_host *h);

static bool can_take(const struct choice *c, const struct placement_host *h)
{
    return placement_receives(h) && placement_fits(h, c->data);
}

static bool is_roomy(const struct choice *c, const struct placement_host *h)
{
    return placement_receives(h) && placement_may_fit(h, c->data) &&
           usable_bytes(h) >= c->available_min;
}

/* A host that has not reported its space counts as the average of those that have. The image counts
 * half, because the host will be as far below its share without it as above with it. */
static double fullness(const struct choice *c, const struct placement_host *h)
{
    bool known = h->total_bytes > 0 && h->available_bytes >= 0;
    const struct placement_host *from = known ? h : c->hosts;
    int64_t cost = space_cost(c->data, h->space).high.n;
    double used = 0, total = 0;
    for (size_t i = 0; i < (known ? 1 : c->count); i++) {
        if (from[i].total_bytes > 0 && from[i].available_bytes >= 0) {
            used += (double)(from[i].total_bytes - from[i].available_bytes) +
                    (double)from[i].coming_bytes + (cost > 0 ? (double)cost / 2 : 0);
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
        if (fits(c, h) && !hosts_contain(chosen, n, h->id)) {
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
        if (!fits(c, h) || hosts_contain(chosen, n, h->id)) {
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

/* The best of the hosts where the data may fit, and that have about the most free bytes. NULL:
 * there is none that is not chosen yet. */
static const struct placement_host *roomiest(const struct choice *c, const uint64_t *chosen,
                                             size_t n)
{
    enum { LIKE_PART = 10 };    /* a smaller difference is no reason to send the data elsewhere */
    int64_t most[2] = {-1, -1}; /* of the other hosts, and of those of last choice */
    for (const struct placement_host *h = c->hosts; h < c->hosts + c->count; h++) {
        int64_t *of_kind = &most[placement_is_last_choice(h)];
        if (is_roomy(c, h) && !hosts_contain(chosen, n, h->id) && usable_bytes(h) > *of_kind) {
            *of_kind = usable_bytes(h);
        }
    }
    struct choice among = *c;
    int64_t top = most[0] >= 0 ? most[0] : most[1];
    among.available_min = top - (top - HOST_RESERVE_BYTES) / LIKE_PART;
    return best(&among, chosen, n, is_roomy);
}

static const struct placement_host *next_host(const struct choice *c, const uint64_t *chosen,
                                              size_t n)
{
    const struct placement_host *sure = best(c, chosen, n, can_take);
    if (sure != NULL && !placement_is_last_choice(sure)) {
        return sure;
    }
    const struct placement_host *tried = roomiest(c, chosen, n);
    return tried != NULL && (sure == NULL || !placement_is_last_choice(tried)) ? tried : sure;
}

static size_t choose(const struct choice *c, uint64_t *out)
{
    const struct placement_host *h;
    size_t n = 0;
    while (n < c->replicas && (h = next_host(c, out, n)) != NULL) {
        out[n++] = h->id;
    }
    return n;
}

size_t placement_choose(const struct placement_host *hosts, size_t count, const char *image_id,
                        const struct space_data *data, uint64_t prefer, size_t replicas,
                        uint64_t *out)
{
    const struct choice c = {hosts, count, image_id, data, prefer, replicas, .stable = false};
    return choose(&c, out);
}

size_t placement_choose_stable(const struct placement_host *hosts, size_t count,
                               const char *image_id, const struct space_data *data, uint64_t prefer,
                               size_t replicas, uint64_t *out)
{
    const struct choice c = {hosts, count, image_id, data, prefer, replicas, .stable = true};
    return choose(&c, out);
}

static bool can_take_now(const struct choice *c, const struct placement_host *h)
{
    return can_take(c, h) && !placement_is_last_choice(h);
}

/* Whether the host is only away for the moment, so that it can fetch its replica when it
 * returns. */
static bool may_take_later(const struct choice *c, const struct placement_host *h)
{
    return h->image_role && !h->lost && !placement_is_last_choice(h) && placement_fits(h, c->data);
}

static const struct placement_host *next_fetcher(const struct choice *c, const uint64_t *chosen,
                                                 size_t n)
{
    const struct placement_host *h = best(c, chosen, n, can_take_now);
    h = h != NULL ? h : best(c, chosen, n, may_take_later);
    h = h != NULL ? h : roomiest(c, chosen, n);
    return h != NULL && !placement_is_last_choice(h) ? h : NULL;
}

size_t placement_repair(const struct placement_host *hosts, size_t count, const char *image_id,
                        const struct space_data *data, const uint64_t *have, size_t have_count,
                        size_t replicas, uint64_t *out, size_t out_max)
{
    const struct choice c = {
        .hosts = hosts, .count = count, .image_id = image_id, .data = data, .replicas = replicas};
    size_t n = 0, counted = 0;
    for (size_t i = 0; i < have_count && n < out_max; i++) {
        const struct placement_host *h = find(hosts, count, have[i]);
        if (h != NULL && h->image_role) { /* removed hosts are not in @hosts */
            out[n++] = have[i];
            counted += !h->lost;
        }
    }
    const struct placement_host *h;
    for (; counted < replicas && n < out_max && (h = next_fetcher(&c, out, n)) != NULL; counted++) {
        out[n++] = h->id;
    }
    return n;
}
