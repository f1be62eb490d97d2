/* When each host really ran and could be reached, whatever the leader believed. */
#include <string.h>

#include "delays.h"
#include "world.h"

enum {
    SLOW_US = 100000,    /* a report may be late if messages take longer */
    DISK_KNOWN_MS = 3000 /* others learn from reports that a disk works again */
};

void reach_note(struct world *w)
{
    uint64_t now = world_ms(w);
    for (unsigned a = 1; a <= w->host_count; a++) {
        struct sim_host *h = &w->hosts[a];
        /* Its pause may have ended since the last step. */
        bool runs = host_runs(h) && !h->leaving && h->paused_until_ms <= w->last_check_ms;
        bool heard = runs && w->delay_max_us < SLOW_US;
        for (unsigned b = 1; b <= w->host_count; b++) {
            if (a != b && (w->cut[a][b] || w->cut[b][a] || w->loss_per_mille > 0 ||
                           w->size_max[a] != 0 || w->size_max[b] != 0 || net_blocked(w, a, b) ||
                           pair_apart(w, a, b) || delays_between(a, b) * 1000 >= SLOW_US)) {
                w->cut_ms[a][b] = now;
                heard = false;
            }
        }
        if (h->io_error || h->blob_full || h->stopping) {
            h->absent_ms = h->out_ms = now + DISK_KNOWN_MS;
        } else if (!runs && h->absent_ms < now) {
            h->absent_ms = now;
        }
        h->silence_ms += heard || !w->formed ? 0 : now - w->last_check_ms;
    }
}

bool reach_since(const struct sim_host *from, const struct sim_host *to, uint64_t since_ms)
{
    return host_runs(to) && to->absent_ms < since_ms && to->started_ms < since_ms &&
           from->w->cut_ms[from->n][to->n] < since_ms;
}

/* A verdict may reach the log long after it was right. So this only looks at hosts that have never
 * given a cause: all their troubles together are far shorter than the silence that it takes. */
void check_verdicts(struct world *w)
{
    json_t *hosts = w->formed ? records_hosts(host_ahead(w)) : NULL, *host;
    size_t i;
    json_array_foreach(hosts, i, host)
    {
        struct sim_host *h = &w->hosts[json_int(host, "id", 0)];
        bool down = strcmp(json_str_or(host, "state", ""), "down") == 0;
        if (down && h->recorded_up && h->silence_ms < SIM_SUSPECT_MS) {
            world_fail(w, "host %u is recorded as down, although it ran and could be reached",
                       h->n);
        }
        if (down || !h->recorded_up) {
            h->out_ms = h->out_ms > world_ms(w) ? h->out_ms : world_ms(w);
        }
        h->recorded_up = !down;
    }
    json_decref(hosts);
}
