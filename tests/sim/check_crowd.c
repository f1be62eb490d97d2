/* Among faults any request may fail, and a restart ends a deadlock before anybody sees it. So a
 * whole cluster gets a crowd, as at midnight: several servers send their snapshots through one host
 * at once, and then read them. All must be served, however small the budgets are. */
#include "fault.h"
#include "lasting.h"
#include "visits.h"

enum { SERVERS = SIM_OWNERS_MAX, NIGHTS = 2 };

static void await_all(struct world *w, struct visit *visits[SERVERS], const char *what)
{
    for (unsigned i = 0; i < SERVERS; i++) {
        if (!visit_await(w, visits[i])) {
            world_fail(w, "a crowd is not served, although nothing is broken: %s: %s", what,
                       visits[i]->why);
        }
    }
}

void check_crowd(struct world *w)
{
    struct sim_host *h = host_any(w);
    struct visit *visits[SERVERS];
    uint32_t disks[SERVERS];
    while (h->witness) {
        h = host_any(w);
    }
    world_note(w, "a crowd comes to host %u", h->n);
    for (unsigned night = 0; night < NIGHTS; night++) {
        for (unsigned i = 0; i < SERVERS; i++) {
            disks[i] = night == 0 ? content_fresh(w, (unsigned)fault_between(w, 4, SIM_CHUNKS_MAX))
                                  : content_next_night(w, disks[i]);
            visits[i] = visit_start_snapshot(h, i, disks[i]);
        }
        await_all(w, visits, "a snapshot");
    }
    for (unsigned i = 0; i < SERVERS; i++) {
        visits[i] = visit_start(w, h, VISIT_DOWNLOAD, visits[i]->image);
    }
    await_all(w, visits, "a download");
}
