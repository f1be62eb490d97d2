/* A busy host makes clients wait, and never fails them. Clients come to all image hosts, as through
 * a load balancer, and never repeat a request. Each download asks for the image whose upload was
 * acknowledged last, so an outdated answer is a failure too.
 *
 * docs/guarantees.md promises that for one trouble at a time. If a stall meets a slow disk, the
 * next election takes several slow syncs, and the hosts answer as they do without a quorum. Each
 * request must then still end, and all must be served again afterwards. */
#include "stories_busy.h"

#include "fault.h"
#include "outage.h"
#include "visits.h"

enum {
    LOOK_MS = 100,
    ARRIVALS_MS = 1500,
    PATIENCE_MS = 120000,
    VISITS_MAX = 400,
    STALL_MAX_MS = 9000,
    SYNC_MAX_MS = 2000,
};

struct clients {
    struct world *w;
    struct visit *open[VISITS_MAX];
    size_t count;
    const char *newest;
    bool may_fail;
};

static struct visit *arrive(struct clients *c, struct sim_host *h, enum visit_kind kind)
{
    tsr_assert(c->count < VISITS_MAX);
    c->open[c->count] = visit_start(c->w, h, kind, c->newest);
    return c->open[c->count++];
}

static void look(struct clients *c)
{
    static const char *const names[] = {"login", "download", "upload", "change"};
    world_for(c->w, LOOK_MS);
    for (size_t i = c->count; i-- > 0;) {
        struct visit *v = c->open[i];
        uint64_t waited_ms = world_ms(c->w) - v->began_ms;
        if ((v->state == VISIT_FAILED && !c->may_fail) || waited_ms > PATIENCE_MS) {
            world_fail(c->w, "slow work fails: the %s at host %u ends after %llu ms: %s",
                       names[v->kind], v->h->n, (unsigned long long)waited_ms, v->why);
        }
        v->moved_ms = world_ms(c->w); /* these clients wait longer than other visitors */
        if (v->state == VISIT_SERVED && v->kind == VISIT_UPLOAD) {
            c->newest = v->image;
        }
        if (v->state != VISIT_OPEN) {
            c->open[i] = c->open[--c->count];
        }
    }
}

static void serve_for(struct clients *c, uint64_t ms)
{
    struct world *w = c->w;
    for (uint64_t end_ms = world_ms(w) + ms; world_ms(w) < end_ms; look(c)) {
        for (unsigned n = 1; n <= w->host_count; n++) {
            if (!w->hosts[n].witness && world_below(w, ARRIVALS_MS) < LOOK_MS) {
                (void)arrive(c, &w->hosts[n], (enum visit_kind)world_below(w, VISIT_UPLOAD + 1));
            }
        }
    }
}

static void finish(struct clients *c)
{
    for (size_t i = 0; i < c->count; i++) {
        c->open[i]->slow = false;
    }
    while (c->count > 0) {
        look(c);
    }
}

void story_busy_prepare(struct world *w)
{
    bool witness = w->story->hosts == 3 && w->seed % 2 == 0;
    outage_in_layout(witness ? OUTAGE_WITNESS : OUTAGE_TWO, "busy", story_busy).prepare(w);
    /* As on real hosts, because each new segment and each snapshot costs several syncs. */
    w->segment_bytes = w->window_bytes = 1 << 20;
    w->snapshot_entries = 50000;
}

void story_busy(struct world *w)
{
    struct clients c = {.w = w};
    story_settle(w);
    (void)arrive(&c, &w->hosts[1], VISIT_UPLOAD);
    finish(&c);
    for (unsigned n = 1; n <= 2; n++) {
        arrive(&c, &w->hosts[n], VISIT_UPLOAD)->slow = true;
    }
    bool slow_disk = false;
    for (unsigned round = 0; round < 2; round++) {
        serve_for(&c, 3000);
        struct sim_host *h = host_any(w);
        if (world_below(w, 2) == 0) {
            uint64_t ms = fault_between(w, 6000, STALL_MAX_MS);
            world_note(w, "host %u stalls for %llu ms", h->n, (unsigned long long)ms);
            host_pause(h, ms);
            c.may_fail = slow_disk;
        } else {
            uint64_t ms = fault_between(w, 1000, SYNC_MAX_MS);
            world_note(w, "a sync of host %u takes %llu ms", h->n, (unsigned long long)ms);
            fault_sync_takes(h, ms);
            slow_disk = true;
        }
        serve_for(&c, 15000);
    }
    if (c.may_fail) {
        serve_for(&c, 5000);
        finish(&c);
        c.may_fail = false;
        serve_for(&c, 5000);
    }
    finish(&c);
}
