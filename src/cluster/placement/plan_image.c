/* The rule for one image: which replicas stay, which hosts get one, and which replicas may be
 * deleted.
 *
 * The decision is worked out in a draft, which has a "spot" for each host that the record names.
 * First the hosts that stay are chosen, up to the wanted number. If each of them certainly has its
 * replica, the image is "solid". Only then may other replicas leave the placement, or move for the
 * sake of zones and balance. An image that is not solid gets new hosts, and keeps what it has. */
#include <string.h>

#include "cluster/placement/plan.h"
#include "cluster/placement/plan_series.h"
#include "tessera/repair/room.h"

/* A host that matters for the image. */
struct spot {
    int host;
    bool placed, present;
    bool stays;
    bool kept; /* until a move away from it is complete */
};

struct draft {
    struct plan *p;
    const struct plan_image *image;
    int64_t size;
    struct space_cost costs[SPACE_PACKED + 1]; /* by the form of a host */
    unsigned want, stay, count;
    unsigned good;         /* replicas on hosts that are not lost */
    bool replaces, drains; /* a lost host has a replica; a leaving one has, or may have */
    bool ordered;          /* the order of the placement decides who stays */
    struct spot spots[PLAN_COPIES_MAX + 2 * REPLICA_HOSTS_MAX];
};

/* Whether the replica is recorded as missing, but may be on a failed disk. */
static bool is_unseen(const struct draft *d, const struct spot *s)
{
    return s->placed && !s->present && d->p->hosts[s->host].blind;
}

static struct space_cost cost_on(const struct draft *d, int host)
{
    return d->image->series != NULL && series_on(d->image->series, host) == NULL
               ? plan_series_cost(d->p, d->image->series, host)
               : d->costs[d->p->hosts[host].form];
}

static const struct plan_refusal *refusal_of(const struct draft *d, int host)
{
    for (size_t i = 0; i < d->image->refusal_count; i++) {
        if (d->image->refusals[i].host == d->p->hosts[host].id) {
            return &d->image->refusals[i];
        }
    }
    return NULL;
}

/* Whether the host has found no room for the image. Unless @line, what lies behind its near-full
 * line may be used. */
static bool has_refused(const struct draft *d, int host, bool line)
{
    const struct plan_refusal *r = refusal_of(d, host);
#ifdef TSR_BREAK_PLAIN_REPAIR
    r = d->p->hosts[host].room < d->size ? r : NULL;
#endif
    return r != NULL && (line || !r->at_line || d->p->hosts[host].room < r->needs.low.n);
}

/* The most room that a host before 0.8.0 demands. Unless it compresses, it ignores the record. */
static struct stored_bytes demanded_by_older(const struct draft *d, int host)
{
    const struct space_data unmeasured = space_of_length(d->image->data.length);
    return d->p->hosts[host].form == SPACE_PLAIN
               ? space_cost(&unmeasured, (struct space_host){.form = SPACE_PLAIN}).high
               : cost_on(d, host).high;
}

/* Whether a host that has yet to fetch its replica has no room for it. One that does not tell which
 * replicas it has no room for may mean any that does not surely fit. */
static bool is_stuck(const struct draft *d, const struct spot *s, bool line)
{
    const struct plan_host *h = &d->p->hosts[s->host];
    int64_t room = line ? room_before_line(h->room, h->capacity) : h->room;
    bool seems = h->full && !h->tells && room >= 0 && room < demanded_by_older(d, s->host).n;
    return !s->present && (seems || has_refused(d, s->host, line));
}

/* --- who stays ------------------------------------------------------------------------------ */

static bool stops_at_line(const struct draft *d, unsigned copies)
{
    return !d->drains && room_stops_at_line(copies, d->p->least);
}

/* Whether the host was to replace a lost replica, and has reached its near-full line first. */
static bool has_stopped_at_line(const struct draft *d, const struct spot *s)
{
    return d->replaces && stops_at_line(d, d->good) && is_stuck(d, s, true);
}

/* Whether the host can be one of those that keep the image. It cannot if it is lost or being
 * drained. Nor can it if it has yet to fetch the replica and has no room for it, because another
 * host may have room. */
static bool can_stay(const struct draft *d, const struct spot *s)
{
    const struct plan_host *h = &d->p->hosts[s->host];
    return !h->lost && !h->leaving && !is_stuck(d, s, false) && !has_stopped_at_line(d, s);
}

/* The lower the rank, the sooner a host is chosen to stay. Normally placed replicas that exist come
 * first, then other existing ones, and last those that must be fetched. But that would undo every
 * move, whose new host has no replica yet. A move puts the new host early in the placement, so with
 * `ordered` only that order counts. */
static unsigned rank_of(const struct draft *d, const struct spot *s)
{
    return d->ordered ? !s->placed : s->present ? !s->placed : 2;
}

/* How many zones are in use if @without (a spot, or -1) leaves and host @with (or -1) is added. */
static unsigned zones_used(const struct draft *d, int without, int with)
{
    unsigned zones[REPLICA_HOSTS_MAX + 1], n = 0;
    for (unsigned i = 0; i <= d->count; i++) {
        int host = i == d->count                            ? with
                   : d->spots[i].stays && (int)i != without ? d->spots[i].host
                                                            : -1;
        bool known = host < 0;
        for (unsigned k = 0; k < n && !known; k++) {
            known = zones[k] == d->p->loads[host].zone;
        }
        if (!known) {
            zones[n++] = d->p->loads[host].zone;
        }
    }
    return n;
}

/* Whether the replicas could be in more zones. */
static bool lacks_zones(const struct draft *d)
{
    unsigned most = d->want < d->p->zones ? d->want : d->p->zones;
    return most > 1 && zones_used(d, -1, -1) < most;
}

/* Chooses the hosts that stay, by their rank, until there are as many as the image wants. */
static void pick_holders(struct draft *d, bool ordered)
{
    d->ordered = ordered;
    d->stay = 0;
    for (unsigned i = 0; i < d->count; i++) {
        d->spots[i].stays = false;
    }
    for (unsigned rank = 0; rank < 3 && d->stay < d->want; rank++) {
        for (unsigned i = 0; i < d->count && d->stay < d->want; i++) {
            struct spot *s = &d->spots[i];
            if (!s->stays && rank_of(d, s) == rank && can_stay(d, s)) {
                s->stays = true;
                d->stay++;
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

static void count_copies(struct draft *d)
{
    d->good = 0;
    d->replaces = d->drains = false;
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        const struct plan_host *h = &d->p->hosts[s->host];
        d->good += s->present && !h->lost;
        d->replaces = d->replaces || (s->present && h->lost);
        d->drains = d->drains || (h->leaving && (s->present || is_unseen(d, s)));
    }
}

/* Makes the spots, and chooses who stays. If the image has more hosts than it needs and too few
 * zones, a move into another zone may be under way. The order of the placement is then tried, and
 * used if it gives more zones. */
static void draft_begin(struct draft *d, struct plan *p, const struct plan_image *image)
{
    d->p = p;
    d->image = image;
    d->size = image->size > 0 ? image->size : 0;
    for (enum space_form form = SPACE_EITHER; form <= SPACE_PACKED; form++) {
        d->costs[form] = plan_cost(p, image, form);
    }
    d->stay = d->count = 0;
    d->want = plan_wanted(p, image);
    for (size_t i = 0; i < image->count; i++) {
        int host = plan_find(p, image->copies[i].host);
        if (host >= 0) { /* otherwise the host left, or does not store images any more */
            d->spots[d->count++] = (struct spot){
                .host = host, .placed = i < image->placed, .present = image->copies[i].present};
        }
    }
    count_copies(d);
    pick_holders(d, p->balance);
    if (!p->balance && d->count > d->stay && lacks_zones(d)) {
        unsigned zones = zones_used(d, -1, -1);
        pick_holders(d, true);
        pick_holders(d, zones_used(d, -1, -1) > zones);
    }
}

/* Whether as many replicas as wanted certainly exist. */
static bool is_solid(const struct draft *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        if (s->stays && (!s->present || !d->p->hosts[s->host].sure)) {
            return false;
        }
    }
    return d->want > 0 && d->stay == d->want;
}

/* --- hosts that get a replica ---------------------------------------------------------------- */

static bool is_spot(const struct draft *d, int host)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (d->spots[i].host == host) {
            return true;
        }
    }
    return false;
}

/* Many replicas take about as much room as the average says, but a single one may share nothing. */
static bool has_room(const struct draft *d, int host)
{
    const struct plan_host *h = &d->p->hosts[host];
    int64_t left = h->room - plan_on_disk(d->p, d->p->loads[host].coming);
    return (h->room < 0 || left >= cost_on(d, host).high.n) && !has_refused(d, host, false);
}

/* This counts the full sizes. If the replicas turn out smaller, a later walk adds more. */
static bool has_room_before_line(const struct draft *d, int host)
{
    const struct plan_host *h = &d->p->hosts[host];
    int64_t room = room_before_line(h->room, h->capacity);
    bool fits = !d->p->line_unknown && room - d->p->loads[host].coming >= cost_on(d, host).high.n;
    return (room < 0 || fits) && !has_refused(d, host, true);
}

/* A host that has other snapshots of the series comes before all others. */
static double fullness(const struct draft *d, int host)
{
    return series_on(d->image->series, host) != NULL
               ? -1
               : (double)(d->p->loads[host].used + cost_on(d, host).high.n) /
                     d->p->loads[host].share;
}

/* The best host that has nothing of the image, or -1. @up: only a host that can begin at once.
 * @line: only one that has room before its near-full line. */
static int best_new(const struct draft *d, bool up, bool line)
{
    int best = -1;
    unsigned zones = zones_used(d, -1, -1);
    struct room_rank best_rank = {0};
    for (int i = 0; i < (int)d->p->count; i++) {
        const struct plan_host *h = &d->p->hosts[i];
        bool fits = line ? has_room_before_line(d, i) : has_room(d, i);
        if (h->lost || h->leaving || h->closed || (up && !h->up) || !fits || is_spot(d, i)) {
            continue;
        }
        const struct plan_load *load = &d->p->loads[i];
        struct room_rank rank = {
            .new_zone = zones_used(d, -1, i) > zones,
            .fullness = (double)plan_on_host(d->p, (size_t)i, load->used + cost_on(d, i).high.n) /
                        load->share};
        rank.fullness = series_on(d->image->series, i) != NULL ? -1 : rank.fullness;
        if (best < 0 || room_rank_is_better(rank, best_rank)) {
            best = i;
            best_rank = rank;
        }
    }
    return best;
}

/* Whether the image may fit on a host that has no room for the high end. That host may have any of
 * the chunks, and only it can know. So it is asked even without room for the low end, unless the
 * image has enough copies to stop at the @line. A @cautious plan asks it only if the low end is a
 * guess: the record may have been measured plain, and this host may compress. */
static bool may_fit(const struct draft *d, int host, bool line, bool cautious)
{
    const struct plan_host *h = &d->p->hosts[host];
    const struct plan_load *load = &d->p->loads[host];
    int64_t low = plan_on_disk(d->p, cost_on(d, host).low.n);
    if (h->room <= 0 || has_refused(d, host, line)) {
        return false;
    }
    if (line) {
        int64_t left = room_before_line(h->room, h->capacity) - load->coming;
        return !d->p->line_unknown && left > 0 && left >= low;
    }
    bool guessed = h->form != SPACE_PLAIN && d->image->data.measured_as == SPACE_EITHER;
    return (h->tells && (!cautious || guessed)) ||
           h->room - plan_on_disk(d->p, load->coming_low) >= low;
}

/* Of the hosts where the image may fit, the one with the most free bytes, or -1. */
static int best_trial(const struct draft *d, bool line, bool cautious)
{
    int best = -1;
    int64_t most = 0;
    for (int i = 0; i < (int)d->p->count; i++) {
        const struct plan_host *h = &d->p->hosts[i];
        int64_t left = h->room - plan_on_disk(d->p, d->p->loads[i].coming);
        if (h->up && !h->lost && !h->leaving && !h->closed && (best < 0 || left > most) &&
            may_fit(d, i, line, cautious) && !is_spot(d, i)) {
            best = i;
            most = left;
        }
    }
    return best;
}

/* What the replica counts in the load of a host that has it. */
static int64_t weight_on(const struct draft *d, int host)
{
    return (int64_t)((double)d->size * d->p->loads[host].inflation);
}

static void load_add(struct draft *d, int host, bool present)
{
    struct plan_load *load = &d->p->loads[host];
    struct space_cost cost = cost_on(d, host);
    load->used += present ? weight_on(d, host) : cost.high.n;
    load->coming += present ? 0 : cost.high.n;
    load->coming_low += present ? 0 : cost.low.n;
}

static void add_copy(struct draft *d, int host, struct plan_change *out)
{
    out->copies++;
    if (!plan_series_is_paid(d->image->series, host)) {
        load_add(d, host, false);
        out->bytes += cost_on(d, host).high.n;
    }
    plan_series_add(d->image->series, host);
}

/* No host can take another replica of the image. Returns whether only more room would help, so that
 * the operator gets the right advice. That is not so if some host has room but is away or closed.
 * Such a host is marked as one that a drain waits for. */
static bool lacks_only_room(const struct draft *d)
{
    bool roomless = false, awaited = false;
    for (unsigned i = 0; i < d->count; i++) {
        const struct plan_host *h = &d->p->hosts[d->spots[i].host];
        roomless = roomless || (!d->spots[i].stays && !h->lost && !h->leaving);
    }
    for (int i = 0; i < (int)d->p->count; i++) {
        const struct plan_host *h = &d->p->hosts[i];
        if (h->leaving || (is_spot(d, i) && !h->lost)) {
            continue;
        }
        bool fits = h->lost || has_room(d, i);
        roomless = roomless || !fits;
        awaited = awaited || fits;
        d->p->loads[i].awaited = d->p->loads[i].awaited || (fits && d->drains && !h->steady);
    }
    return roomless && !awaited;
}

/* Whether the image has lost no host, but one of its hosts lacks the replica and has no room for
 * it, as after the failure of a disk. */
static bool may_mend_damage(const struct draft *d)
{
    for (unsigned i = 0; i < d->count && !d->replaces; i++) {
        const struct plan_host *h = &d->p->hosts[d->spots[i].host];
        if (!h->lost && !h->leaving && !can_stay(d, &d->spots[i])) {
            return true;
        }
    }
    return false;
}

/* The image fits nowhere. Notes where more room would help soonest: on a host where the replica
 * waits already, or else on the one that lacks the least. */
static void note_wanting(struct draft *d, bool line)
{
    int best = -1;
    int64_t best_missing = 0, best_needs = 0;
    bool placed = false;
    for (int i = 0; i < (int)d->p->count && !placed; i++) {
        const struct plan_host *h = &d->p->hosts[i];
        const struct plan_refusal *refusal = refusal_of(d, i);
        int64_t needs = refusal != NULL ? refusal->needs.high.n : cost_on(d, i).high.n;
        for (const struct spot *s = d->spots; s < d->spots + d->count; s++) {
            placed =
                placed || (s->host == i && !s->stays && !s->present && !h->lost && !h->leaving);
        }
        bool open = !h->lost && !h->closed && h->room >= 0 && !is_spot(d, i);
        if (placed || (open && (best < 0 || needs - h->room < best_missing))) {
            best = i;
            best_needs = needs;
            best_missing = needs - h->room;
        }
    }
    if (best >= 0) {
        struct plan_load *load = &d->p->loads[best];
        load->wanting.bytes += best_needs;
        load->wanting.unplaced += !placed && !d->drains;
        load->wanting.drains = load->wanting.drains || d->drains;
        load->wanting.at_line = load->wanting.at_line || line;
    }
}

/* The refusal of a host before 0.8.0 is only inferred, and may have been about another image. So if
 * no host is left, the replica had better wait there. Returns -1 if there is no such host, or if
 * the replica waits on one already. */
static int best_untold(const struct draft *d)
{
    int best = -1;
    for (const struct spot *s = d->spots; s < d->spots + d->count; s++) {
        if (!d->p->hosts[s->host].tells && is_stuck(d, s, false)) {
            return -1;
        }
    }
    for (int i = 0; i < (int)d->p->count; i++) {
        const struct plan_host *h = &d->p->hosts[i];
        if (!h->tells && h->up && !h->lost && !h->leaving && !h->closed && !is_spot(d, i) &&
            refusal_of(d, i) != NULL && (best < 0 || h->room > d->p->hosts[best].room)) {
            best = i;
        }
    }
    return best;
}

/* Gives an image with too few hosts new ones. If not enough are found, placed hosts that have no
 * room keep their place, and fetch the replica when they get room. */
static void add_hosts(struct draft *d, struct plan_change *out)
{
    bool line = false;
    while (d->stay < d->want) {
        line = stops_at_line(d, d->stay) && !may_mend_damage(d);
        int host = best_new(d, true, line);
        host = host >= 0 ? host : best_new(d, false, line); /* it fetches when it is back */
        host = host >= 0 ? host : best_trial(d, line, d->p->cautious);
        host = host >= 0 || line || d->p->cautious ? host : best_untold(d);
        if (host < 0) {
            out->at_line =
                line && (best_new(d, false, false) >= 0 || best_trial(d, false, true) >= 0);
            break;
        }
        d->spots[d->count++] = (struct spot){.host = host, .stays = true};
        d->stay++;
        add_copy(d, host, out);
    }
    out->short_of = d->stay < d->want;
    out->roomless = out->short_of && lacks_only_room(d);
    if (out->roomless || out->at_line) {
        note_wanting(d, line);
    }
    for (unsigned i = 0; i < d->count && d->stay < d->want; i++) {
        /* there is no room anywhere, so the replica may wait where it is */
        struct spot *s = &d->spots[i];
        const struct plan_host *h = &d->p->hosts[s->host];
        if (!s->stays && s->placed && !s->present && !h->lost && !h->leaving &&
            !has_stopped_at_line(d, s)) {
            s->stays = true;
            d->stay++;
        }
    }
}

/* --- evening out ---------------------------------------------------------------------------- */

/* Whether the host exceeds its share by more than half the image. Then a move brings both hosts
 * nearer to their shares. So moves come to an end, and hardly a byte is moved in vain. */
static bool is_over(const struct draft *d, int host)
{
    const struct plan_load *load = &d->p->loads[host];
    return load->shares && (double)load->used - load->target > (double)cost_on(d, host).high.n / 2;
}

static bool is_under(const struct draft *d, int host)
{
    const struct plan_load *load = &d->p->loads[host];
    return load->shares && load->target - (double)load->used > (double)cost_on(d, host).high.n / 2;
}

/* Whether the replica at spot @at would be better on host @to. It would if the image then uses more
 * zones. With @even it also would if the zones stay the same, and the move is from a host above its
 * share to one below. @lacks is the result of lacks_zones. */
static bool is_better(const struct draft *d, int at, int to, bool lacks, bool even)
{
    even = even && d->image->series == NULL && is_under(d, to) && is_over(d, d->spots[at].host);
    if (!d->p->loads[to].shares || (!even && !lacks)) {
        return false;
    }
    unsigned now = d->p->zones > 1 ? zones_used(d, -1, -1) : 1;
    unsigned then = d->p->zones > 1 ? zones_used(d, at, to) : 1;
    return then > now || (then == now && even);
}

static void load_remove(struct draft *d, int host)
{
    d->p->loads[host].used -= weight_on(d, host);
}

/* There are more replicas than are wanted, so it costs nothing to choose which ones stay. */
static void choose_surplus(struct draft *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        struct spot *spare = &d->spots[i];
        if (spare->stays || !spare->placed || !spare->present || !can_stay(d, spare) ||
            !d->p->hosts[spare->host].sure) {
            continue;
        }
        bool lacks = lacks_zones(d);
        for (unsigned k = 0; k < d->count; k++) {
            if (d->spots[k].stays && is_better(d, (int)k, spare->host, lacks, true)) {
                load_remove(d, d->spots[k].host);
                load_add(d, spare->host, true);
                d->spots[k].stays = false;
                spare->stays = true;
                break;
            }
        }
    }
}

/* The best host to replace the one at spot @at, or -1. This costs a copy, so it is only done for
 * zones, or if the hosts differ by too much. */
static int best_move(const struct draft *d, int at)
{
    int best = -1;
    bool lacks = lacks_zones(d),
         even = d->p->balance && d->p->uneven && is_over(d, d->spots[at].host);
    for (int i = 0; (lacks || even) && i < (int)d->p->count; i++) {
        bool evens = even && !d->p->hosts[i].left_out && !d->p->loads[i].uncertain;
        if (d->p->hosts[i].sure && is_better(d, at, i, lacks, evens) && has_room(d, i) &&
            !is_spot(d, i) && (best < 0 || fullness(d, i) < fullness(d, best))) {
            best = i;
        }
    }
    return best;
}

/* In a rebalance: the host to which the replica at spot @at moves with its series, or -1. */
static int series_move(const struct draft *d, int at, bool leads)
{
    int from = d->spots[at].host, best = -1;
    for (unsigned i = 0; i < d->count; i++) {
        if (!leads && d->spots[i].stays &&
            plan_series_is_fewer(d->image->series, d->spots[i].host, from)) {
            return -1; /* that one goes first */
        }
    }
    for (int i = 0; i < (int)d->p->count; i++) {
        if (d->p->hosts[i].sure && d->p->loads[i].shares && !is_spot(d, i) && has_room(d, i) &&
            zones_used(d, at, i) >= zones_used(d, -1, -1) &&
            plan_series_is_better(d->p, d->image->series, from, i, leads) &&
            (best < 0 || fullness(d, i) < fullness(d, best))) {
            best = i;
        }
    }
    return best;
}

/* Puts the new host in the old one's place. The old one waits at the end of the list. */
static void move_replicas(struct draft *d, struct plan_change *out, bool leads)
{
    struct series *series = d->image->series;
    unsigned count = d->count;
    for (unsigned i = 0; i < count; i++) {
        int to = d->spots[i].stays ? best_move(d, (int)i) : -1;
        bool follows = to < 0 && d->spots[i].stays && series != NULL && d->p->balance;
        to = follows ? series_move(d, (int)i, false) : to;
        bool takes_all = follows && leads && to < 0;
        if ((to = takes_all ? series_move(d, (int)i, true) : to) < 0) {
            continue;
        }
        if (plan_series_remove(series, d->spots[i].host)) {
            load_remove(d, d->spots[i].host);
        }
        add_copy(d, to, out);
        if (takes_all) {
            plan_series_move(d->p, series, d->spots[i].host, to, weight_on(d, d->spots[i].host));
        }
        d->spots[d->count] = d->spots[i];
        d->spots[d->count].stays = false;
        d->spots[d->count++].kept = true;
        d->spots[i] = (struct spot){.host = to, .stays = true};
    }
}

/* --- the placement that comes of it ---------------------------------------------------------- */

/* If no running host has a whole replica, a host whose replica is recorded as missing may still
 * have chunks that exist nowhere else. Such a host stays in the placement, so that it keeps them
 * and the others can fetch them. */
static bool may_have_remains(const struct draft *d, const struct spot *s)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (d->spots[i].present && d->p->hosts[d->spots[i].host].up) {
            return false;
        }
    }
    return s->placed && !s->present && !d->p->hosts[s->host].lost;
}

/* Whether the host belongs in the new placement. Those that stay do, and so does the source of a
 * move. If the image is not @solid, so do all placed hosts that have or may have data of it,
 * because the others may have rotted. If it is, only a lost host keeps its place in addition, since
 * it may come back with its replica. */
static bool is_placed(const struct draft *d, const struct spot *s, bool solid)
{
    const struct plan_host *h = &d->p->hosts[s->host];
    bool needed = solid ? h->lost && !h->leaving : true;
    return s->stays || s->kept || (s->present && needed && (s->placed || d->stay < d->want)) ||
           (!solid && (may_have_remains(d, s) || is_unseen(d, s)));
}

/* A placement has room for REPLICA_HOSTS_MAX hosts. Those that stay always get a place, and the
 * others share what is left. */
static void write_placement(const struct draft *d, bool solid, struct plan_change *out)
{
    unsigned others = REPLICA_HOSTS_MAX - d->stay;
    out->count = 0;
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        if (is_placed(d, s, solid) && (s->stays || others > 0)) {
            others -= !s->stays;
            out->placement[out->count++] = d->p->hosts[s->host].id;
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
static bool is_held(const struct draft *d, const struct spot *s, bool solid)
{
    const struct plan_host *h = &d->p->hosts[s->host];
    if (is_unseen(d, s)) {
        return h->leaving && !solid;
    }
    return h->leaving && s->present && (!solid || (d->want == 1 && h->up));
}

/* A drained host must keep this image until the hosts that stay have it. Operators want to know
 * when that makes no progress. As long as there is a readable source and a host that fetches, all
 * is well. Otherwise the hosts that are in the way are marked as awaited. Returns whether the image
 * waits for a host, or for the upgrade of one. */
static bool note_awaited(const struct draft *d)
{
    bool readable = false, fetched = d->stay < d->want, unsure = false, waits = false;
    for (unsigned i = 0; i < d->count; i++) {
        const struct spot *s = &d->spots[i];
        bool there = d->p->hosts[s->host].readable;
        readable = readable || (s->present && there);
        fetched = fetched || (s->stays && !s->present && there);
        unsure = unsure || (s->stays && !d->p->hosts[s->host].sure);
    }
    for (unsigned i = 0; i < d->count && !(readable && fetched); i++) {
        const struct spot *s = &d->spots[i];
        if (readable ? s->stays && !d->p->hosts[s->host].steady : s->present) {
            d->p->loads[s->host].awaited = waits = true;
        }
    }
    return waits || (unsure && !fetched);
}

/* Before anything moves, the planner must know how full each host will be. So this adds the image
 * to the load of each host that stays, and counts it for each leaving host that must still keep it,
 * which is the progress of a drain. The second round has work if the image lacks hosts or zones, or
 * if its placement has to change. */
bool plan_count(struct plan *p, const struct plan_image *image)
{
    struct draft d;
    struct plan_change out;
    draft_begin(&d, p, image);
    bool solid = is_solid(&d);
    p->image_count++;
    p->image_bytes += d.size;
    p->lacking_bytes += d.size * (d.want - d.stay);
    bool moving = false;
    for (unsigned i = 0; i < d.count; i++) {
        struct plan_load *load = &p->loads[d.spots[i].host];
        load->recorded += d.spots[i].present ? d.size : 0;
        load->recorded_high +=
            d.spots[i].present ? d.costs[p->hosts[d.spots[i].host].form].high.n : 0;
        if (d.spots[i].stays) {
            moving = moving || !d.spots[i].present;
            if (image->series != NULL) {
                (void)series_stays(image->series, d.spots[i].host);
            }
            load_add(&d, d.spots[i].host, d.spots[i].present);
        } else if (is_held(&d, &d.spots[i], solid)) {
            load->held++;
            load->held_bytes += d.size;
            load->waiting += note_awaited(&d);
        }
    }
    p->moving += moving;
    write_placement(&d, solid, &out);
    return d.stay < d.want || is_changed(image, &out) || lacks_zones(&d);
}

/* A host that does not tell is not `full` any more once the replica is placed elsewhere. Returns
 * the refusal that must be remembered for it. */
static struct plan_refusal untold_refusal(const struct draft *d)
{
    enum { MORE_PART = 20 }; /* it is asked again when its room has grown by this part */
    for (const struct spot *s = d->spots; s < d->spots + d->count; s++) {
        bool stuck = is_stuck(d, s, false);
        if ((stuck || has_stopped_at_line(d, s)) && refusal_of(d, s->host) == NULL) {
            const struct plan_host *h = &d->p->hosts[s->host];
            int64_t room = stuck ? h->room : room_before_line(h->room, h->capacity);
            struct space_cost needs = {{room + room / MORE_PART + 1},
                                       demanded_by_older(d, s->host)};
            needs.low = needs.low.n < needs.high.n ? needs.low : needs.high;
            return (struct plan_refusal){
                .host = h->id, .needs = needs, .at_line = !stuck, .form = h->form};
        }
    }
    return (struct plan_refusal){0};
}

void plan_next(struct plan *p, const struct plan_image *image, struct plan_change *out)
{
    struct draft d;
    draft_begin(&d, p, image);
    out->copies = 0;
    out->bytes = 0;
    out->refusal = untold_refusal(&d);
    out->short_of = out->roomless = out->at_line = false;
    out->replaces = d.replaces;
    bool leads = plan_series_meet(image->series);
    out->solid = is_solid(&d);
    if (!out->solid) {
        add_hosts(&d, out);
    } else {
        choose_surplus(&d);
        move_replicas(&d, out, leads);
    }
    write_placement(&d, out->solid, out);
    out->changed = is_changed(image, out);
}
