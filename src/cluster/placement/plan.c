/* What the plan knows about the hosts: who they are, and what they have and should have. */
#include "cluster/placement/plan.h"

#include <string.h>

#include "tessera/repair/room.h"

static size_t slot_of(uint64_t id)
{
    return (size_t)(id * 0x9e3779b97f4a7c15 >> 32) % (2 * PLAN_HOSTS_MAX);
}

int plan_find(const struct plan *p, uint64_t id)
{
    for (size_t at = slot_of(id); p->slots[at] != 0; at = (at + 1) % (2 * PLAN_HOSTS_MAX)) {
        if (p->hosts[p->slots[at] - 1].id == id) {
            return p->slots[at] - 1;
        }
    }
    return -1;
}

/* Zones are compared for every image, so each gets a number: the index of its first host. */
static unsigned zone_of(const struct plan *p, size_t host)
{
    for (size_t i = 0; i < host; i++) {
        if (strcmp(p->hosts[i].zone, p->hosts[host].zone) == 0) {
            return p->loads[i].zone;
        }
    }
    return (unsigned)host;
}

/* A host's share of the data is in proportion to its capacity. A host whose capacity is unknown
 * counts as average. Hosts that are lost, leaving or closed take no part. */
static void shares_set(struct plan *p)
{
    double known = 0;
    unsigned count = 0;
    for (size_t i = 0; i < p->count; i++) {
        known += p->hosts[i].capacity > 0 ? (double)p->hosts[i].capacity : 0;
        count += p->hosts[i].capacity > 0;
    }
    for (size_t i = 0; i < p->count; i++) {
        const struct plan_host *h = &p->hosts[i];
        p->loads[i].share = h->capacity > 0 ? (double)h->capacity : count > 0 ? known / count : 1;
        p->loads[i].shares = !h->lost && !h->leaving && !h->closed;
    }
}

/* Numbers the zones, and counts those that have a host which takes new replicas. */
static void zones_set(struct plan *p)
{
    for (size_t i = 0; i < p->count; i++) {
        bool first = p->loads[i].shares;
        p->loads[i].zone = zone_of(p, i);
        for (size_t k = 0; k < i && first; k++) {
            first = !p->loads[k].shares || p->loads[k].zone != p->loads[i].zone;
        }
        p->zones += first;
    }
}

void plan_begin(struct plan *p, const struct plan_host *hosts, size_t count, unsigned replicas,
                unsigned least, bool balance)
{
    unsigned stay = 0;
    memset(p, 0, sizeof(*p));
    p->balance = balance;
    p->least = least;
    p->density = 1;
    p->measured_as = SPACE_PLAIN;
    p->count = count < PLAN_HOSTS_MAX ? count : PLAN_HOSTS_MAX;
    for (size_t i = 0; i < p->count; i++) {
        size_t at = slot_of(hosts[i].id);
        while (p->slots[at] != 0) {
            at = (at + 1) % (2 * PLAN_HOSTS_MAX);
        }
        p->hosts[i] = hosts[i];
        p->slots[at] = (uint8_t)(i + 1);
        p->loads[i].inflation = 1;
        p->measured_as = hosts[i].has_packed ? SPACE_PACKED : p->measured_as;
        stay += !hosts[i].leaving;
    }
    least = least < p->count ? least : (unsigned)p->count;
    stay = stay > least ? stay : least;
    p->replicas = replicas < stay ? replicas : stay;
    p->most = stay;
    shares_set(p);
    zones_set(p);
}

bool plan_follow(struct plan *p, const struct plan_host *hosts, size_t count)
{
    if (count != p->count) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const struct plan_host *old = &p->hosts[i], *now = &hosts[i];
        if (old->id != now->id || old->lost != now->lost || old->leaving != now->leaving ||
            old->closed != now->closed || old->full != now->full || old->form != now->form ||
            strcmp(old->zone, now->zone) != 0) {
            return false;
        }
    }
    for (size_t i = 0; i < count; i++) {
        p->hosts[i].up = hosts[i].up;
        p->hosts[i].readable = hosts[i].readable;
        p->hosts[i].blind = hosts[i].blind;
        p->hosts[i].steady = hosts[i].steady;
        p->hosts[i].sure = hosts[i].sure;
    }
    return true;
}

/* --- what the disks hold -------------------------------------------------------------------- */

struct space_cost plan_cost(const struct plan *p, const struct plan_image *image,
                            enum space_form form)
{
#ifdef TSR_BREAK_PLAIN_REPAIR
    form = SPACE_PACKED;
#endif
    struct space_data data = image->data;
    data.measured_as = data.measured_as != SPACE_EITHER ? data.measured_as : p->measured_as;
    return space_cost(&data, (struct space_host){.form = form});
}

struct stored_bytes plan_missing(const struct plan *p, size_t host)
{
    const struct plan_host *h = &p->hosts[host];
    const struct plan_load *load = &p->loads[host];
    int64_t behind = load->wanting.at_line ? room_behind_line(h->capacity) : 0;
    int64_t missing =
        load->wanting.bytes + plan_on_disk(p, load->coming) + behind + h->overdrawn - h->room;
    return (struct stored_bytes){load->wanting.bytes > 0 && missing > 0 ? missing : 0};
}

/* On a host that stores plain, a replica may be packed as its record says, or far larger. Only the
 * host's report shows which it is. */
static void inflate(struct plan *p, size_t host)
{
    struct plan_load *load = &p->loads[host];
    int64_t stored = p->hosts[host].stored;
    int64_t taken = stored < load->recorded_high ? stored : load->recorded_high;
    load->uncertain = load->recorded_high > load->recorded && p->hosts[host].fetching;
    if (taken > load->recorded && load->recorded > 0) {
        load->inflation = (double)taken / (double)load->recorded;
        load->used =
            load->coming + (int64_t)((double)(load->used - load->coming) * load->inflation);
        load->recorded = taken;
    }
}

static int64_t stored_on(const struct plan *p, size_t host)
{
    int64_t stored = p->hosts[host].stored, recorded = p->loads[host].recorded;
    return stored > 0 && stored < recorded ? stored : recorded;
}

static void density_set(struct plan *p)
{
    double stored = 0, recorded = 0;
    for (size_t i = 0; i < p->count; i++) {
        if (p->hosts[i].stored > 0) {
            stored += (double)stored_on(p, i);
            recorded += (double)p->loads[i].recorded;
        }
    }
    p->density = recorded > 0 ? stored / recorded : 1;
}

int64_t plan_on_disk(const struct plan *p, int64_t bytes)
{
    return (int64_t)((double)bytes * p->density);
}

int64_t plan_on_host(const struct plan *p, size_t host, int64_t bytes)
{
    int64_t recorded = p->loads[host].recorded;
    if (p->hosts[host].stored <= 0) {
        return plan_on_disk(p, bytes);
    }
    if (bytes >= recorded) {
        return stored_on(p, host) + plan_on_disk(p, bytes - recorded);
    }
    return (int64_t)((double)stored_on(p, host) / (double)recorded * (double)bytes);
}

/* --- shares --------------------------------------------------------------------------------- */

/* Works out how many of @bytes each host should hold, in proportion to its share. A very large host
 * could be due more than one replica of every image, which is impossible. It is capped at that, and
 * the rest is divided again among the others. */
static void targets_set(struct plan *p, double bytes)
{
    bool capped[PLAN_HOSTS_MAX] = {false}, again = true;
    while (again) {
        double shares = 0, left = bytes;
        again = false;
        for (size_t i = 0; i < p->count; i++) {
            shares += p->loads[i].shares && !capped[i] ? p->loads[i].share : 0;
            left -= capped[i] ? (double)p->image_bytes : 0;
        }
        for (size_t i = 0; i < p->count; i++) {
            struct plan_load *load = &p->loads[i];
            if (!load->shares) {
                load->target = (double)load->used;
            } else if (!capped[i]) {
                load->target = left * load->share / shares;
                capped[i] = load->target > (double)p->image_bytes;
                again = again || capped[i];
            }
        }
    }
    for (size_t i = 0; i < p->count; i++) {
        p->loads[i].target = capped[i] ? (double)p->image_bytes : p->loads[i].target;
    }
}

void plan_set_targets(struct plan *p)
{
    double bytes = (double)p->lacking_bytes;
    for (size_t i = 0; i < p->count; i++) {
        bytes += p->loads[i].shares ? (double)p->loads[i].used : 0;
    }
    targets_set(p, bytes);
    p->uneven = false;
    for (size_t i = 0; i < p->count; i++) {
        double away = (double)p->loads[i].used - p->loads[i].target;
        away = away < 0 ? -away : away;
        p->uneven = p->uneven || away * 100 > p->loads[i].target * PLAN_UNEVEN_PERCENT;
    }
}

void plan_counted(struct plan *p)
{
    for (size_t i = 0; i < p->count; i++) {
        inflate(p, i);
        p->loads[i].before = p->loads[i].used;
    }
    density_set(p);
    plan_set_targets(p);
}
