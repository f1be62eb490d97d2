/* The tracker keeps a crowd for each manifest: the caches that have asked about it.
 *
 * Members come in groups of 64, so that one word tells which of a group have a chunk. For each
 * wanted chunk the answer names a few random holders, of the caller's zone if there are any.
 *
 * A chunk with too few copies is seeded from the image hosts. Each host has only a few seats for
 * that. If all caches could ask at once, they would share the hosts' links, and none would have a
 * whole chunk to pass on until very late. A cache keeps its seat for as long as its calls mention
 * the chunk, so the tracker needs no guess at the speed of the links. */
#include "tessera/cache/tracker.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "cache/swarm/sources.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/list.h"
#include "tessera/base/map.h"

enum {
    GROUP_SIZE = 64,
    GROUPS_MAX = 128,
    MEMORY_MAX = 64 * 1024 * 1024,
    COPIES = 3,        /* that the image hosts give, if there are as many hosts */
    COPY_COST = 2,     /* a further copy is worth as much as a first one so many chunks later */
    CALLS_PER_MS = 10, /* that a crowd should make */
    SEATS_PER_HOST = 3,
    SEATS_MIN = 6,
    SEATS_MAX = 32,
    ACTIVE_MS = 3000,   /* a member that is silent for longer loses its seats */
    LONG_SEAT_MS = 250, /* after a shorter seed, waiting for another caller costs too much */
    SWEEP_MS = 250,
    HOLDERS_MS = 10 * 1000,
    STRIKES = 3,
    SHUN_MS = 60 * 1000,
    SHUN_MAX_MS = 3600 * 1000,
    FORGET_MS = 7 * 24 * 3600 * 1000,
};

struct member {
    uint64_t id;
    struct group *group;
    uint64_t bit;             /* in the words of its group */
    uint64_t active_until_ms; /* it is fetching */
    uint64_t accuser;         /* the last one */
    unsigned strikes;
    uint64_t shunned_until_ms, shun_ms;
    uint32_t zone; /* a checksum of the name */
    uint8_t place; /* in the last answer that named it */
    char address[SOURCES_ADDRESS_SIZE];
};

struct group {
    struct member members[GROUP_SIZE];
    uint64_t active, usable; /* who is fetching; who may be named */
    uint64_t holders[];      /* for each chunk */
};

/* The count is the caller's word. As a part of the key, a wrong one misleads nobody else. */
struct crowd_key {
    struct chunk_id manifest;
    uint32_t chunks;
};

struct crowd {
    struct crowd_key key;
    struct list node;
    uint64_t asked_ms, swept_ms, holders_due_ms;
    struct map members; /* by id */
    struct group *groups[GROUPS_MAX];
    unsigned group_count;
    struct seat {
        struct member *member; /* NULL: free */
        uint32_t number;
        uint64_t since_ms;
    } seats[SEATS_MAX];
};

struct tracker {
    pthread_mutex_t lock;
    struct map crowds;
    struct list by_age; /* the crowd that was asked about longest ago comes first */
    size_t bytes;
    uint64_t random;
};

/* One call. */
struct visit {
    struct tracker *tracker;
    struct crowd *crowd;
    struct member *caller;
    uint64_t now_ms;
    bool left_seat;
    uint64_t near[GROUPS_MAX];     /* the members in the caller's zone */
    unsigned copies[SWARM_WINDOW]; /* of each wanted chunk, with those that are being seeded */
    struct sources_query query;
    struct sources_answer answer;
};

static unsigned count_bits(uint64_t word)
{
    return (unsigned)__builtin_popcountll(word);
}

static void set_bit(uint64_t *word, uint64_t bit, bool on)
{
    *word = on ? *word | bit : *word & ~bit;
}

/* --- crowds and members --------------------------------------------------------------------- */

static size_t group_bytes(const struct crowd *crowd)
{
    return sizeof(struct group) + crowd->key.chunks * sizeof(uint64_t);
}

static struct member *member_at(const struct crowd *crowd, size_t index)
{
    return &crowd->groups[index / GROUP_SIZE]->members[index % GROUP_SIZE];
}

static void crowd_free(struct tracker *tracker, struct crowd *crowd)
{
    for (unsigned i = 0; i < crowd->group_count; i++) {
        free(crowd->groups[i]);
    }
    tracker->bytes -= crowd->group_count * group_bytes(crowd);
    map_del(&tracker->crowds, &crowd->key, sizeof crowd->key);
    list_remove(&crowd->node);
    map_free(&crowd->members);
    free(crowd);
}

/* Forgets very old crowds, and as many idle ones as it takes to have room for @bytes. */
static bool make_room(struct tracker *tracker, size_t bytes, uint64_t now_ms)
{
    list_each(node, &tracker->by_age)
    {
        struct crowd *crowd = container_of(node, struct crowd, node);
        bool full = tracker->bytes + bytes > MEMORY_MAX;
        if (now_ms < crowd->asked_ms + (full ? ACTIVE_MS : FORGET_MS)) {
            break;
        }
        crowd_free(tracker, crowd);
    }
    return tracker->bytes + bytes <= MEMORY_MAX;
}

static struct crowd *crowd_get(struct visit *v, const struct chunk_id *manifest)
{
    struct crowd_key key = {*manifest, v->query.chunks};
    struct crowd *crowd = map_get(&v->tracker->crowds, &key, sizeof key);
    if (crowd == NULL) {
        crowd = calloc(1, sizeof *crowd);
        if (crowd == NULL || map_put(&v->tracker->crowds, &key, sizeof key, crowd) != 0) {
            free(crowd);
            return NULL;
        }
        crowd->key = key;
        list_init(&crowd->node);
        map_init(&crowd->members);
    }
    crowd->asked_ms = v->now_ms;
    list_remove(&crowd->node);
    list_push(&v->tracker->by_age, &crowd->node);
    return crowd;
}

static struct member *member_add(struct visit *v, uint64_t id)
{
    struct crowd *crowd = v->crowd;
    size_t index = crowd->members.count, bytes = group_bytes(crowd);
    if (index / GROUP_SIZE == crowd->group_count) {
        bool fits = crowd->group_count < GROUPS_MAX && make_room(v->tracker, bytes, v->now_ms);
        struct group *group = fits ? calloc(1, bytes) : NULL;
        if (group == NULL) {
            return NULL;
        }
        crowd->groups[crowd->group_count++] = group;
        v->tracker->bytes += bytes;
    }
    struct member *m = member_at(crowd, index);
    m->id = id;
    m->group = crowd->groups[index / GROUP_SIZE];
    m->bit = UINT64_C(1) << index % GROUP_SIZE;
    return map_put(&crowd->members, &id, sizeof id, m) == 0 ? m : NULL;
}

static void member_judge(struct member *m, uint64_t now_ms)
{
    set_bit(&m->group->active, m->bit, now_ms < m->active_until_ms);
    set_bit(&m->group->usable, m->bit, now_ms >= m->shunned_until_ms && m->address[0] != '\0');
}

static bool member_usable(const struct member *m)
{
    return (m->group->usable & m->bit) != 0;
}

static void acquit(struct member *m)
{
    m->accuser = m->shunned_until_ms = m->shun_ms = 0;
    m->strikes = 0;
}

/* On a crowded link TCP starves some connections, so even sound caches fail now and then. A cache
 * is shunned only after several failures without a success. One accuser is never enough, because it
 * may have a bad link itself, or lie. */
static void take_verdict(struct visit *v, const struct sources_verdict *verdict)
{
    struct member *m = map_get(&v->crowd->members, &verdict->cache, sizeof verdict->cache);
    if (m == NULL || m == v->caller) {
        return;
    }
    if (verdict->good) {
        acquit(m);
    } else if (member_usable(m) && m->accuser != v->caller->id) {
        m->accuser = v->caller->id;
        if (++m->strikes >= STRIKES) {
            m->shunned_until_ms = v->now_ms + backoff_next(&m->shun_ms, SHUN_MS, SHUN_MAX_MS);
        }
    }
    member_judge(m, v->now_ms);
}

static void member_place(struct member *m, const char *address, const char *zone)
{
    address = strlen(address) < sizeof m->address ? address : "";
    memcpy(m->address, address, strlen(address) + 1);
    m->zone = crc32c(0, zone, strlen(zone));
}

/* A cache that is fetching has told us something newer than its report. */
static void take_holder(struct visit *v, const json_t *holder)
{
    uint64_t id = (uint64_t)json_int(holder, "id", 0);
    if (id == v->caller->id || strcmp(json_str_or(holder, "state", ""), "up") != 0) {
        return;
    }
    struct member *m = map_get(&v->crowd->members, &id, sizeof id);
    m = m != NULL ? m : member_add(v, id);
    if (m == NULL || v->now_ms < m->active_until_ms) {
        return;
    }
    member_place(m, json_str_or(holder, "address", ""), json_str_or(holder, "zone", ""));
    member_judge(m, v->now_ms);
    for (uint32_t n = 0; n < v->query.chunks; n++) {
        m->group->holders[n] |= m->bit;
    }
}

/* Records what the caller says about itself and others. */
static void take_news(struct visit *v, const struct tracker_caller *caller)
{
    const struct sources_query *q = &v->query;
    struct member *m = v->caller;
    member_place(m, caller->address, caller->zone);
    m->active_until_ms = q->want_count + q->seeding_count > 0 ? v->now_ms + ACTIVE_MS : 0;
    if (q->fresh) {
        acquit(m);
        for (uint32_t n = 0; n < q->chunks; n++) {
            m->group->holders[n] &= ~m->bit;
        }
    }
    member_judge(m, v->now_ms);
    for (unsigned i = 0; i < q->have_count; i++) {
        for (uint32_t n = 0; n < q->have[i].count; n++) {
            m->group->holders[q->have[i].first + n] |= m->bit;
        }
    }
    for (unsigned i = 0; i < q->verdict_count; i++) {
        take_verdict(v, &q->verdicts[i]);
    }
}

static void survey(struct visit *v)
{
    bool sweep = v->now_ms >= v->crowd->swept_ms + SWEEP_MS;
    for (size_t i = 0; i < v->crowd->members.count; i++) {
        struct member *m = member_at(v->crowd, i);
        v->near[i / GROUP_SIZE] |= m->zone == v->caller->zone ? m->bit : 0;
        if (sweep) {
            member_judge(m, v->now_ms);
        }
    }
    if (sweep) {
        v->crowd->swept_ms = v->now_ms;
    }
}

/* --- naming caches -------------------------------------------------------------------------- */

/* Members to draw from. */
struct urn {
    uint64_t words[GROUPS_MAX];
    uint8_t counts[GROUPS_MAX];
    unsigned total;
};

static void urn_fill(struct urn *urn, const struct visit *v, uint32_t number, bool near)
{
    urn->total = 0;
    for (unsigned i = 0; i < v->crowd->group_count; i++) {
        const struct group *group = v->crowd->groups[i];
        uint64_t word = group->holders[number] & group->usable & (near ? v->near[i] : ~v->near[i]);
        urn->words[i] = word;
        urn->counts[i] = (uint8_t)(word != 0 ? count_bits(word) : 0);
        urn->total += urn->counts[i];
    }
}

static struct member *urn_draw(struct urn *urn, struct visit *v)
{
    unsigned skip = sources_random(&v->tracker->random, urn->total--), i = 0;
    for (; i + 1 < v->crowd->group_count && skip >= urn->counts[i]; i++) {
        skip -= urn->counts[i];
    }
    uint64_t word = urn->words[i];
    for (; skip > 0; skip--) {
        word &= word - 1; /* clears the lowest bit */
    }
    struct member *m = &v->crowd->groups[i]->members[__builtin_ctzll(word)];
    urn->words[i] &= ~m->bit;
    urn->counts[i]--;
    return m;
}

static uint8_t place_in_answer(struct sources_answer *answer, struct member *m)
{
    if (m->place >= answer->peer_count || answer->peers[m->place].id != m->id) {
        m->place = answer->peer_count++;
        answer->peers[m->place] = (struct sources_peer){m->id, {m->address, strlen(m->address)}};
    }
    return m->place;
}

static void name_caches(struct visit *v)
{
    struct urn urn = {0};
    v->answer.offer_count = v->query.want_count;
    for (unsigned i = 0; i < v->query.want_count; i++) {
        struct sources_offer *offer = &v->answer.offers[i];
        offer->number = v->query.want[i].number;
        offer->host = SOURCES_NONE;
        memset(offer->names, SOURCES_NONE, sizeof offer->names);
        v->caller->group->holders[offer->number] &= ~v->caller->bit; /* it may have lost it */
        unsigned named = 0;
        for (unsigned pass = 0; pass < 2 && v->copies[i] < SOURCES_NAMES; pass++) {
            urn_fill(&urn, v, offer->number, pass == 0);
            v->copies[i] += urn.total;
            unsigned most = named > 0 ? 0 : SOURCES_NAMES; /* other zones only if it must be */
            while (urn.total > 0 && named < most && v->answer.peer_count < SOURCES_PEERS_MAX) {
                offer->names[named++] = place_in_answer(&v->answer, urn_draw(&urn, v));
            }
        }
    }
}

/* --- seats at the image hosts --------------------------------------------------------------- */

static bool still_seeding(const struct visit *v, const struct seat *seat)
{
    if (seat->member != v->caller) {
        return v->now_ms < seat->member->active_until_ms;
    }
    for (unsigned i = 0; i < v->query.seeding_count; i++) {
        if (v->query.seeding[i] == seat->number) {
            return true;
        }
    }
    return false;
}

/* Frees the seats that are no longer used, and counts the others as copies. */
static void review_seats(struct visit *v)
{
    for (struct seat *seat = v->crowd->seats; seat < v->crowd->seats + SEATS_MAX; seat++) {
        if (seat->member == NULL || !still_seeding(v, seat)) {
            v->left_seat = v->left_seat ||
                           (seat->member == v->caller && v->now_ms > seat->since_ms + LONG_SEAT_MS);
            seat->member = NULL;
        } else if (member_usable(seat->member)) {
            for (unsigned i = 0; i < v->query.want_count; i++) {
                v->copies[i] += v->query.want[i].number == seat->number;
            }
        }
    }
}

/* Returns the index of the wanted chunk that the caller should seed next, or -1. */
static int next_to_seed(const struct visit *v, bool others_can)
{
    unsigned enough = v->query.hosts < COPIES ? v->query.hosts : COPIES;
    bool dead_end = others_can && !member_usable(v->caller); /* its copy would help nobody else */
    int best = -1;
    unsigned best_cost = UINT32_MAX;
    for (int i = 0; i < v->query.want_count; i++) {
        bool scarce = dead_end ? i == 0 && v->copies[i] == 0 : v->copies[i] < enough;
        bool stranded = v->query.want[i].stranded;
        unsigned cost = (unsigned)i + (stranded ? 0 : COPY_COST * v->copies[i]);
        if (v->answer.offers[i].host == SOURCES_NONE && (scarce || stranded) && cost < best_cost) {
            best = i;
            best_cost = cost;
        }
    }
    return best;
}

static void give_seats(struct visit *v)
{
    const struct sources_query *q = &v->query;
    unsigned seats = q->hosts * (unsigned)SEATS_PER_HOST, active = 0;
    seats = seats < SEATS_MIN ? SEATS_MIN : seats > SEATS_MAX ? SEATS_MAX : seats;
    bool others_can = false;
    for (unsigned i = 0; i < v->crowd->group_count; i++) {
        const struct group *group = v->crowd->groups[i];
        active += count_bits(group->active);
        others_can = others_can || (group->active & group->usable) != 0;
    }
    v->answer.pause_ms = (uint16_t)(active / CALLS_PER_MS);
    if (v->left_seat && active > 2 * seats) {
        return; /* seats go round, or all new chunks would have to leave through the same few links
                 */
    }
    unsigned share = active > 0 ? (seats + active - 1) / active : 0, given = 0;
    unsigned first = sources_random(&v->tracker->random, seats);
    for (unsigned i = 0; i < seats && given < q->room && q->seeding_count + given < share; i++) {
        unsigned at = (first + i) % seats;
        int want = v->crowd->seats[at].member == NULL ? next_to_seed(v, others_can) : -1;
        if (want >= 0) {
            v->crowd->seats[at] = (struct seat){v->caller, q->want[want].number, v->now_ms};
            v->answer.offers[want].host = (uint8_t)(at % q->hosts);
            given++;
        }
    }
}

/* --- the call ------------------------------------------------------------------------------- */

static int answer(struct visit *v, uint64_t id, const struct tracker_caller *caller,
                  struct buf *out)
{
    v->crowd = crowd_get(v, &caller->manifest);
    if (v->crowd == NULL) {
        return TSR_ENOMEM;
    }
    v->caller = map_get(&v->crowd->members, &id, sizeof id);
    if (v->caller == NULL) {
        v->answer.tell_again = !v->query.fresh;
        v->caller = member_add(v, id);
    }
    if (v->caller == NULL) {
        if (v->crowd->members.count == 0) {
            crowd_free(v->tracker, v->crowd);
        }
        return TSR_EBUSY;
    }
    for (size_t i = 0; i < json_array_size(caller->holders); i++) {
        take_holder(v, json_array_get(caller->holders, i));
    }
    take_news(v, caller);
    survey(v);
    name_caches(v);
    review_seats(v);
    give_seats(v);
    return sources_answer_encode(&v->answer, out);
}

bool tracker_asks_for_holders(struct tracker *tracker, const struct chunk_id *manifest,
                              const struct peer_request *req)
{
    struct visit v = {.tracker = tracker, .now_ms = loop_now_ms(req->loop)};
    if (sources_query_decode(req->body, &v.query) != 0 || v.query.want_count == 0) {
        return false;
    }
    pthread_mutex_lock(&tracker->lock);
    struct crowd *crowd = crowd_get(&v, manifest);
    bool due = crowd != NULL && v.now_ms >= crowd->holders_due_ms;
    if (due) {
        crowd->holders_due_ms = v.now_ms + HOLDERS_MS;
    }
    pthread_mutex_unlock(&tracker->lock);
    return due;
}

void tracker_serve(struct tracker *tracker, const struct tracker_caller *caller,
                   struct peer_request *req)
{
    struct visit v = {.tracker = tracker, .now_ms = loop_now_ms(req->loop)};
    struct buf out = {0};
    int rv = sources_query_decode(req->body, &v.query);
    if (rv == 0) {
        pthread_mutex_lock(&tracker->lock);
        rv = answer(&v, req->from_host, caller, &out);
        pthread_mutex_unlock(&tracker->lock);
    }
    peer_reply(req, rv, (struct peer_bytes){0},
               (struct peer_bytes){out.data, rv == 0 ? out.size : 0});
    buf_free(&out);
}

struct tracker *tracker_new(uint64_t seed)
{
    struct tracker *tracker = calloc(1, sizeof *tracker);
    if (tracker != NULL) {
        pthread_mutex_init(&tracker->lock, NULL);
        map_init(&tracker->crowds);
        list_init(&tracker->by_age);
        tracker->random = seed;
    }
    return tracker;
}

void tracker_free(struct tracker *tracker)
{
    if (tracker == NULL) {
        return;
    }
    list_each(node, &tracker->by_age)
    {
        crowd_free(tracker, container_of(node, struct crowd, node));
    }
    map_free(&tracker->crowds);
    pthread_mutex_destroy(&tracker->lock);
    free(tracker);
}
