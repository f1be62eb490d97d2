/* The rule for one image: which replicas stay, which hosts get one, and which replicas may be
 * deleted. */
#include <string.h>

#include "cluster/placement/plan.h"

/* A host that matters for the image. */
struct spot {
    int host;
    bool placed, present;
    bool stays;
    bool kept; /* until a move away from it is complete */
};

struct look {
    struct plan *p;
    int64_t size;
    unsigned want, stay, count;
    bool ordered; /* the order of the placement decides who stays */
    struct spot spots[PLAN_COPIES_MAX + 2 * REPLICA_HOSTS_MAX];
};

/* Whether the replica is recorded as missing, but may be on a failed disk. */
static bool is_unseen(const struct look *l, const struct spot *s)
{
    return s->placed && !s->present && l->p->hosts[s->host].blind;
}

/* --- who stays ------------------------------------------------------------------------------ */

/* Whether the replica counts for the future. One that waits for room on a full host does not,
 * because there may be room elsewhere. */
static bool can_stay(const struct look *l, const struct spot *s)
{
    const struct plan_host *h = &l->p->hosts[s->host];
    bool stuck = !s->present && h->full && h->room >= 0 && h->room < l->size;
    return !h->lost && !h->leaving && !stuck;
}

/* Existing replicas come before those that must be fetched. During a move, however, the order
 * of the placement counts, because a move puts the new host in front of the one that has the
 * replica. */
static unsigned rank_of(const struct look *l, const struct spot *s)
{
    return l->ordered ? !s->placed : s->present ? !s->placed : 2;
}

/* How many zones are in use if @without (a spot, or -1) leaves and host @with (or -1) is added. */
static unsigned zones_used(const struct look *l, int without, int with)
{
    unsigned zones[REPLICA_HOSTS_MAX + 1], n = 0;
    for (unsigned i = 0; i <= l->count; i++) {
        int host = i == l->count                            ? with
                   : l->spots[i].stays && (int)i != without ? l->spots[i].host
                                                            : -1;
        bool known = host < 0;
        for (unsigned k = 0; k < n && !known; k++) {
            known = zones[k] == l->p->loads[host].zone;
        }
        if (!known) {
            zones[n++] = l->p->loads[host].zone;
        }
    }
    return n;
}

/* Whether the replicas could be in more zones. */
static bool lacks_zones(const struct look *l)
{
    unsigned most = l->want < l->p->zones ? l->want : l->p->zones;
    return most > 1 && zones_used(l, -1, -1) < most;
}

static void pick_holders(struct look *l, bool ordered)
{
    l->ordered = ordered;
    l->stay = 0;
    for (unsigned i = 0; i < l->count; i++) {
        l->spots[i].stays = false;
    }
    for (unsigned rank = 0; rank < 3 && l->stay < l->want; rank++) {
        for (unsigned i = 0; i < l->count && l->stay < l->want; i++) {
            struct spot *s = &l->spots[i];
            if (!s->stays && rank_of(l, s) == rank && can_stay(l, s)) {
                s->stays = true;
                l->stay++;
            }
        }
    }
}

unsigned plan_wanted(const struct plan *p, const struct plan_image *image)
{
    unsigned want = image->replicas != 0 ? image->replicas : p->replicas;
    want = want < p->most ? want : p->most;
    return want < REPLICA_HOSTS_MAX ? want : REPLICA_HOSTS_MAX;
}

static void look_begin(struct look *l, struct plan *p, const struct plan_image *image)
{
    l->p = p;
    l->size = image->size > 0 ? image->size : 0;
    l->stay = l->count = 0;
    l->want = plan_wanted(p, image);
    for (size_t i = 0; i < image->count; i++) {
        int host = plan_find(p, image->copies[i].host);
        if (host >= 0) { /* otherwise the host left, or does not store images any more */
            l->spots[l->count++] = (struct spot){
                .host = host, .placed = i < image->placed, .present = image->copies[i].present};
        }
    }
    pick_holders(l, p->balance);
    if (!p->balance && l->count > l->stay && lacks_zones(l)) {
        /* A replica moves into another zone without a rebalance, and may be on its way. */
        unsigned zones = zones_used(l, -1, -1);
        pick_holders(l, true);
        pick_holders(l, zones_used(l, -1, -1) > zones);
    }
}

/* Whether as many replicas as wanted certainly exist. */
static bool is_solid(const struct look *l)
{
    for (unsigned i = 0; i < l->count; i++) {
        const struct spot *s = &l->spots[i];
        if (s->stays && (!s->present || !l->p->hosts[s->host].sure)) {
            return false;
        }
    }
    return l->want > 0 && l->stay == l->want;
}

/* --- hosts that get a replica ---------------------------------------------------------------- */

static bool is_spot(const struct look *l, int host)
{
    for (unsigned i = 0; i < l->count; i++) {
        if (l->spots[i].host == host) {
            return true;
        }
    }
    return false;
}

static bool has_room(const struct look *l, int host)
{
    const struct plan_host *h = &l->p->hosts[host];
    return h->room < 0 || h->room - l->p->loads[host].coming >= l->size;
}

static double fullness(const struct look *l, int host)
{
    return (double)(l->p->loads[host].used + l->size) / l->p->loads[host].share;
}

/* The best host that has nothing of the image. A host in an unused zone comes first, and then the
 * emptiest one. @up: only a host that can begin at once. */
static int best_new(const struct look *l, bool up)
{
    int best = -1;
    unsigned best_zones = 0;
    for (int i = 0; i < (int)l->p->count; i++) {
        const struct plan_host *h = &l->p->hosts[i];
        if (h->lost || h->leaving || h->closed || (up && !h->up) || !has_room(l, i) ||
            is_spot(l, i)) {
            continue;
        }
        unsigned zones = zones_used(l, -1, i);
        if (best < 0 || zones > best_zones ||
            (zones == best_zones && fullness(l, i) < fullness(l, best))) {
            best = i;
            best_zones = zones;
        }
    }
    return best;
}

static void load_add(struct look *l, int host, bool present)
{
    l->p->loads[host].used += l->size;
    l->p->loads[host].coming += present ? 0 : l->size;
}

/* No host can take a replica. Returns whether that is for lack of room. If a host has room, but is
 * away or closed, a drain waits for that host instead. */
static bool blame_room(const struct look *l)
{
    bool roomless = false, awaited = false, drained = false;
    for (unsigned i = 0; i < l->count; i++) {
        const struct plan_host *h = &l->p->hosts[l->spots[i].host];
        drained = drained || (h->leaving && (l->spots[i].present || is_unseen(l, &l->spots[i])));
        roomless = roomless || (!l->spots[i].stays && !h->lost && !h->leaving);
    }
    for (int i = 0; i < (int)l->p->count; i++) {
        const struct plan_host *h = &l->p->hosts[i];
        if (h->leaving || (is_spot(l, i) && !h->lost)) {
            continue;
        }
        bool fits = h->lost || has_room(l, i);
        roomless = roomless || !fits;
        awaited = awaited || fits;
        l->p->loads[i].awaited = l->p->loads[i].awaited || (fits && drained && !h->steady);
    }
    return roomless && !awaited;
}

static void add_hosts(struct look *l, struct plan_change *out)
{
    while (l->stay < l->want) {
        int host = best_new(l, true);
        host = host >= 0 ? host : best_new(l, false); /* it fetches its replica when it is back */
        if (host < 0) {
            break;
        }
        l->spots[l->count++] = (struct spot){.host = host, .stays = true};
        l->stay++;
        load_add(l, host, false);
        out->copies++;
    }
    out->short_of = l->stay < l->want;
    out->roomless = out->short_of && blame_room(l);
    for (unsigned i = 0; i < l->count && l->stay < l->want; i++) {
        /* there is no room anywhere, so the replica may wait where it is */
        struct spot *s = &l->spots[i];
        const struct plan_host *h = &l->p->hosts[s->host];
        if (!s->stays && s->placed && !s->present && !h->lost && !h->leaving) {
            s->stays = true;
            l->stay++;
        }
    }
}

/* --- evening out ---------------------------------------------------------------------------- */

/* Whether the host exceeds its share by more than half the image. Then a move brings both hosts
 * nearer to their shares. So moves come to an end, and hardly a byte is moved in vain. */
static bool is_over(const struct look *l, int host)
{
    const struct plan_load *load = &l->p->loads[host];
    return load->shares && (double)load->used - load->target > (double)l->size / 2;
}

static bool is_under(const struct look *l, int host)
{
    const struct plan_load *load = &l->p->loads[host];
    return load->shares && load->target - (double)load->used > (double)l->size / 2;
}

/* Whether host @to is better than the one at spot @at, because of the zones, or (@even) to fill the
 * hosts alike. @lacks: the result of lacks_zones. */
static bool is_better(const struct look *l, int at, int to, bool lacks, bool even)
{
    even = even && is_under(l, to) && is_over(l, l->spots[at].host);
    if (!l->p->loads[to].shares || (!even && !lacks)) {
        return false;
    }
    unsigned now = l->p->zones > 1 ? zones_used(l, -1, -1) : 1;
    unsigned then = l->p->zones > 1 ? zones_used(l, at, to) : 1;
    return then > now || (then == now && even);
}

static void load_move(struct look *l, int from, int to)
{
    l->p->loads[from].used -= l->size;
    l->p->loads[to].used += l->size;
}

/* There are more replicas than are wanted, so it costs nothing to choose which ones stay. */
static void choose_surplus(struct look *l)
{
    for (unsigned i = 0; i < l->count; i++) {
        struct spot *spare = &l->spots[i];
        if (spare->stays || !spare->placed || !spare->present || !can_stay(l, spare) ||
            !l->p->hosts[spare->host].sure) {
            continue;
        }
        bool lacks = lacks_zones(l);
        for (unsigned k = 0; k < l->count; k++) {
            if (l->spots[k].stays && is_better(l, (int)k, spare->host, lacks, true)) {
                load_move(l, l->spots[k].host, spare->host);
                l->spots[k].stays = false;
                spare->stays = true;
                break;
            }
        }
    }
}

/* The best host to replace the one at spot @at, or -1. This costs a copy, so it is only done for
 * zones, or if the hosts differ by too much. */
static int best_move(const struct look *l, int at)
{
    int best = -1;
    bool lacks = lacks_zones(l),
         even = l->p->balance && l->p->uneven && is_over(l, l->spots[at].host);
    for (int i = 0; (lacks || even) && i < (int)l->p->count; i++) {
        bool evens = even && !l->p->hosts[i].left_out;
        if (l->p->hosts[i].sure && is_better(l, at, i, lacks, evens) && has_room(l, i) &&
            !is_spot(l, i) && (best < 0 || fullness(l, i) < fullness(l, best))) {
            best = i;
        }
    }
    return best;
}

/* Puts the new host in the old one's place. The old one waits at the end of the list. */
static void move_replicas(struct look *l, struct plan_change *out)
{
    unsigned count = l->count;
    for (unsigned i = 0; i < count; i++) {
        int to = l->spots[i].stays ? best_move(l, (int)i) : -1;
        if (to < 0) {
            continue;
        }
        load_move(l, l->spots[i].host, to);
        l->p->loads[to].coming += l->size;
        l->spots[l->count] = l->spots[i];
        l->spots[l->count].stays = false;
        l->spots[l->count++].kept = true;
        l->spots[i] = (struct spot){.host = to, .stays = true};
        out->copies++;
    }
}

/* --- the placement that comes of it ---------------------------------------------------------- */

/* Whether the host may have chunks that exist nowhere else, although its replica is missing. It
 * stays in the placement, so that it keeps them and the others fetch them from there. */
static bool may_have_remains(const struct look *l, const struct spot *s)
{
    for (unsigned i = 0; i < l->count; i++) {
        if (l->spots[i].present && l->p->hosts[l->spots[i].host].up) {
            return false;
        }
    }
    return s->placed && !s->present && !l->p->hosts[s->host].lost;
}

/* @solid: replicas that are not needed may be deleted. If replicas are missing, every existing one
 * counts, and so does one on a failed disk, because the others may have rotted. */
static bool is_placed(const struct look *l, const struct spot *s, bool solid)
{
    const struct plan_host *h = &l->p->hosts[s->host];
    bool needed = solid ? h->lost && !h->leaving : true;
    return s->stays || s->kept || (s->present && needed && (s->placed || l->stay < l->want)) ||
           (!solid && (may_have_remains(l, s) || is_unseen(l, s)));
}

static void write_placement(const struct look *l, bool solid, struct plan_change *out)
{
    unsigned others = REPLICA_HOSTS_MAX - l->stay;
    out->count = 0;
    for (unsigned i = 0; i < l->count; i++) {
        const struct spot *s = &l->spots[i];
        if (is_placed(l, s, solid) && (s->stays || others > 0)) {
            others -= !s->stays;
            out->placement[out->count++] = l->p->hosts[s->host].id;
        }
    }
}

static bool is_changed(const struct plan_image *image, const struct plan_change *out)
{
    bool same = out->count == image->placed;
    for (size_t i = 0; i < out->count && same; i++) {
        same = out->placement[i] == image->copies[i].host;
    }
    return !same;
}

/* Whether a leaving host must keep its replica for now. If only one other host has the data, that
 * host reads all of it before this one gives its replica up (repair/keeper.c). */
static bool is_held(const struct look *l, const struct spot *s, bool solid)
{
    const struct plan_host *h = &l->p->hosts[s->host];
    if (is_unseen(l, s)) {
        return h->leaving && !solid;
    }
    return h->leaving && s->present && (!solid || (l->want == 1 && h->up));
}

/* A leaving host keeps the image until all others are there. While there is something to copy and
 * somebody to copy it from, nobody waits. Returns whether the image waits for a host, or for the
 * upgrade of one. */
static bool note_awaited(const struct look *l)
{
    bool readable = false, fetched = l->stay < l->want, unsure = false, waits = false;
    for (unsigned i = 0; i < l->count; i++) {
        const struct spot *s = &l->spots[i];
        bool there = l->p->hosts[s->host].readable;
        readable = readable || (s->present && there);
        fetched = fetched || (s->stays && !s->present && there);
        unsure = unsure || (s->stays && !l->p->hosts[s->host].sure);
    }
    for (unsigned i = 0; i < l->count && !(readable && fetched); i++) {
        const struct spot *s = &l->spots[i];
        if (readable ? s->stays && !l->p->hosts[s->host].steady : s->present) {
            l->p->loads[s->host].awaited = waits = true;
        }
    }
    return waits || (unsure && !fetched);
}

bool plan_count(struct plan *p, const struct plan_image *image)
{
    struct look l;
    struct plan_change out;
    look_begin(&l, p, image);
    bool solid = is_solid(&l);
    p->image_count++;
    p->image_bytes += l.size;
    p->lacking_bytes += l.size * (l.want - l.stay);
    bool moving = false;
    for (unsigned i = 0; i < l.count; i++) {
        struct plan_load *load = &p->loads[l.spots[i].host];
        if (l.spots[i].stays) {
            moving = moving || !l.spots[i].present;
            load_add(&l, l.spots[i].host, l.spots[i].present);
        } else if (is_held(&l, &l.spots[i], solid)) {
            load->held++;
            load->held_bytes += l.size;
            load->waiting += note_awaited(&l);
        }
    }
    p->moving += moving;
    write_placement(&l, solid, &out);
    return l.stay < l.want || is_changed(image, &out) || lacks_zones(&l);
}

void plan_next(struct plan *p, const struct plan_image *image, struct plan_change *out)
{
    struct look l;
    look_begin(&l, p, image);
    out->copies = 0;
    out->short_of = out->roomless = false;
    out->solid = is_solid(&l);
    if (!out->solid) {
        add_hosts(&l, out);
    } else {
        choose_surplus(&l);
        move_replicas(&l, out);
    }
    write_placement(&l, out->solid, out);
    out->changed = is_changed(image, out);
}
