/* An approved stop costs no quorum, and leaves a host that clients reach. The operator asks
 * `ok-to-stop` for one host after the other, and really stops the first one that gets a yes. */
#include "disks.h"
#include "lasting.h"
#include "strikes.h"
#include "visits.h"

enum {
    LOOK_MS = 50,
    AGAIN_MS = 1000,
    STOP_MS = 330000,   /* drain_timeout_ms, and the handover */
    QUORUM_MS = 20000,  /* as long as uploads may wait after a crash */
    ADDRESS_MS = 30000, /* the longest wait for a login in the outage table */
};

bool check_accepts_changes(struct world *w)
{
    struct visit *visits[SIM_HOSTS_MAX + 1] = {0};
    for (unsigned n = 1; n <= w->host_count; n++) {
        visits[n] =
            host_runs(&w->hosts[n]) ? visit_start(w, &w->hosts[n], VISIT_CHANGE, NULL) : NULL;
    }
    for (bool open = true; open; world_for(w, LOOK_MS)) {
        open = false;
        for (unsigned n = 1; n <= w->host_count; n++) {
            if (visits[n] != NULL && visits[n]->state == VISIT_SERVED) {
                return true;
            }
            open = open || (visits[n] != NULL && visits[n]->state == VISIT_OPEN);
        }
    }
    return false;
}

static bool serves_at_address(struct world *w)
{
    return visit_await(w, visit_start(w, NULL, VISIT_CHANGE, NULL));
}

static bool may_stop(struct sim_host *h)
{
    struct sim_host *via = host_leader(h->w);
    if (via == NULL || !host_runs(h)) {
        return false;
    }
    json_auto_t *answer = operator_ask(via, "host.stop_check", json_pack("{s:s}", "host", h->name));
    return json_bool(answer, "ok", false);
}

static void stop_and_start(struct sim_host *h, bool served)
{
    struct world *w = h->w;
    w->approved_stops++;
    pair_stop(h);
    for (uint64_t end_ms = world_ms(w) + STOP_MS; h->up; world_for(w, LOOK_MS)) {
        if (world_ms(w) > end_ms) {
            host_crash(h, SIM_FS_KILL); /* as the service manager does; its disk may hang */
        }
    }
    if (served && !world_wait(w, serves_at_address, AGAIN_MS, ADDRESS_MS)) {
        world_fail(w, "an approved stop ends the service at the virtual IP: host %u was needed",
                   h->n);
    }
    if (!world_wait(w, check_accepts_changes, AGAIN_MS, QUORUM_MS)) {
        world_fail(w, "an approved stop costs the quorum: no host accepts changes without host %u",
                   h->n);
    }
    mend_process(h);
}

void check_approved_stop(struct world *w, const struct sim_host *victim)
{
    bool served = address_in_use(w) && serves_at_address(w);
    /* The victim's stop is the least risky one, so it is usually asked for last. */
    bool last = victim != NULL && world_below(w, 4) > 0;
    unsigned first = last ? victim->n : (unsigned)world_below(w, w->host_count);
    for (unsigned i = 0; i < w->host_count; i++) {
        struct sim_host *h = &w->hosts[1 + (first + i) % w->host_count];
        /* The simulator cannot start a host on a disk that is still bad. */
        if (!h->disk_hangs && !h->read_only && !sim_disks_away(h) && may_stop(h)) {
            stop_and_start(h, served);
            return;
        }
    }
}
