#include "delays.h"

#include "fault.h"
#include "promise.h"

enum {
    LOOK_MS = 10,
    GROWTH_MS = 50, /* of the delay, in twice that time */
    RUNS_MS = 10,
    WATCH_MS = 15000,
    /* as in guarantees.md */
    PROMISE_MS = 60000,
    PAIR_BEARS_MS = 400,
};

static uint64_t one_way_ms[SIM_HOSTS_MAX + 1], pauses_ms[SIM_HOSTS_MAX + 1];

uint64_t delays_between(unsigned from, unsigned to)
{
    return from != to ? one_way_ms[from] + one_way_ms[to] : 0;
}

void delays_set(struct sim_host *h, uint64_t ms)
{
    one_way_ms[h->n] = ms / 2;
    sim_peers_delay_host(h->w->peers, h->n, ms / 2);
}

void delays_grow(struct world *w, struct sim_host *h, uint64_t ms)
{
    for (uint64_t reached_ms = ms % GROWTH_MS; reached_ms <= ms; reached_ms += GROWTH_MS) {
        for (struct sim_host *one = w->hosts + 1; one <= w->hosts + w->host_count; one++) {
            if (h == NULL || one == h) {
                delays_set(one, h == NULL ? reached_ms / 2 : reached_ms);
            }
        }
        world_for(w, UINT64_C(2) * GROWTH_MS);
    }
}

static void pause_again(void *arg)
{
    struct sim_host *h = arg;
    host_pause(h, pauses_ms[h->n]);
    sim_after(h->w->sim, 0, (pauses_ms[h->n] + RUNS_MS) * 1000, pause_again, NULL, h);
}

void delays_starve(struct sim_host *h, uint64_t pause_ms)
{
    pauses_ms[h->n] = pause_ms;
    pause_again(h);
}

void delays_check_address(struct world *w, uint64_t ms)
{
    for (uint64_t end_ms = world_ms(w) + ms; world_ms(w) < end_ms; world_for(w, LOOK_MS)) {
        if (address_reached(w) == NULL) {
            world_fail(w, "a delay leaves no host with the virtual IP");
        }
    }
}

void delays_strike_and_check(struct sim_host *h)
{
    struct world *w = h->w;
    struct promise promise = {.limit_ms = PROMISE_MS};
    uint64_t ms = fault_between(w, 200, world_below(w, 2) == 0 ? 1000 : 3000);
    world_note(w, "round trips of host %u take %llu ms longer", h->n, (unsigned long long)ms);
    promise_prepare(w, &promise);
    if (world_below(w, 3) == 0) {
        delays_set(h, ms);
    } else {
        delays_grow(w, h, ms);
    }
    world_for(w, PROMISE_MS);
    delays_check_address(w, WATCH_MS);
    if (!w->pair || ms <= PAIR_BEARS_MS) {
        promise_check(w, &promise);
        (void)check_status_agrees(w);
    }
    delays_set(h, 0);
}
