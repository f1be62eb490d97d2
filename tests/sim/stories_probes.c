/* Probes of the API fail for many reasons, and the address must move only for some. Each story is
 * told in each layout of the outage table, as "probe/witness/full_link". Host 1 is the holder. */
#include <stdio.h>

#include "cluster/fitness/judge.h"
#include "outage.h"
#include "ports.h"
#include "promise.h"
#include "strikes.h"
#include "visits.h"

enum { LOOK_MS = 250, PROBED_MS = 8000, WATCH_MS = 80000, RARELY_MS = 25000, LAYOUTS = 4 };

static uint64_t first_epoch;

static uint64_t epoch_now(struct world *w)
{
    struct cluster_health health;
    cluster_health(w->hosts[2].cluster, &health);
    return health.endpoint_epoch;
}

static uint64_t moves(struct world *w)
{
    return epoch_now(w) - first_epoch;
}

static void begin(struct world *w)
{
    outage_await_whole(w);
    world_for(w, PROBED_MS + world_below(w, 2000));
    first_epoch = epoch_now(w);
}

static bool serves(struct world *w)
{
    return visit_await(w, visit_start(w, NULL, VISIT_LOGIN, NULL));
}

static bool has_flaw(struct world *w, unsigned n, unsigned flaws)
{
    return (judge_flaws(host_leader(w)->cluster, n) & flaws) != 0;
}

static bool nobody_is_blamed(struct world *w)
{
    enum { BLAME = FLAW_UNREACHABLE | FLAW_UNCONFIRMED | FLAW_NO_ADDRESS };
    return !has_flaw(w, 1, BLAME) && !has_flaw(w, 2, BLAME);
}

static void visit_rarely(struct world *w)
{
    for (unsigned ms = 0; ms < WATCH_MS; ms += RARELY_MS) {
        story_expect(w, serves(w));
        world_for(w, RARELY_MS);
    }
}

/* --- the holder's own address --------------------------------------------------------------- */

static void upload_outlasts(struct world *w, struct port_obstacles obstacles)
{
    begin(w);
    struct visit *upload = visit_start_slowly(w, VISIT_UPLOAD, NULL);
    *ports_obstacles(&w->hosts[1]) = obstacles;
    world_for(w, WATCH_MS);
    story_expect(w, moves(w) == 0 && visit_await(w, upload));
}

static void lossy_link(struct world *w)
{
    upload_outlasts(w, (struct port_obstacles){.lost_percent = 60});
}

static void full_link(struct world *w)
{
    upload_outlasts(w, (struct port_obstacles){.lost_percent = 10, .queued_ms = 2000});
}

static void full_accept_queue(struct world *w)
{
    begin(w);
    ports_obstacles(&w->hosts[1])->accept_queue_full = true;
    world_for(w, WATCH_MS);
    story_expect(w, moves(w) == 0);
}

static void clients_refute_the_probes(struct world *w)
{
    begin(w);
    struct visit *upload = visit_start_slowly(w, VISIT_UPLOAD, NULL);
    net_firewall(w, SIM_PORT_API, 1, BLOCK_IN);
    world_for(w, RARELY_MS);
    story_expect(w, visit_await(w, upload));
    visit_rarely(w);
    story_expect(w, moves(w) == 0);
}

static void upload_hides_a_firewall(struct world *w)
{
    begin(w);
    struct visit *upload = visit_start_slowly(w, VISIT_UPLOAD, NULL);
    strike_close_api_to_new(&w->hosts[1]);
    world_for(w, 35000);
    story_expect(w, upload->state == VISIT_OPEN && !serves(w));
    world_for(w, 10000);
    story_expect(w, has_flaw(w, 1, FLAW_UNREACHABLE));
    story_expect(w, world_wait(w, serves, LOOK_MS, 5000) && moves(w) == 1);
    mend_ports(&w->hosts[1]);
    story_expect(w, world_wait(w, nobody_is_blamed, LOOK_MS, PROBED_MS));
}

/* --- the virtual IP ------------------------------------------------------------------------- */

static void keep_hosts_out(struct world *w, bool out)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        ports_obstacles(&w->hosts[n])->virtual_ip_drops_hosts = out;
    }
}

static void drop_virtual_ip(struct world *w)
{
    struct port_obstacles *o = ports_obstacles(address_reached(w));
    (void)visit_start_slowly(w, VISIT_UPLOAD, NULL);
    o->virtual_ip_drops_hosts = o->virtual_ip_drops_clients = true;
    story_expect(w, !serves(w) && world_wait(w, serves, LOOK_MS, PROMISE_FIREWALL_MS));
}

static void rule_is_tightened(struct world *w)
{
    begin(w);
    keep_hosts_out(w, true);
    visit_rarely(w);
    story_expect(w, moves(w) == 0 && nobody_is_blamed(w));

    world_for(w, 2 * WATCH_MS); /* a night without clients */
    story_expect(w, moves(w) == 1 && has_flaw(w, 2, FLAW_UNCONFIRMED) && serves(w));
    world_for(w, WATCH_MS);
    story_expect(w, moves(w) == 1 && nobody_is_blamed(w));

    keep_hosts_out(w, false);
    world_for(w, PROBED_MS);
    drop_virtual_ip(w);
    story_expect(w, moves(w) == 2);
}

/* --- a new leader --------------------------------------------------------------------------- */

/* Among equals, host 2 would get the address. The seed decides which host is elected. */
static void crash_beside_a_firewall(struct world *w)
{
    begin(w);
    if (host_leader(w) != &w->hosts[1]) {
        story_order(&w->hosts[1], "leader.transfer", json_pack("{s:s}", "host", w->hosts[1].name));
    }
    unsigned api = world_below(w, 2) == 0 ? BLOCK_IN : BLOCK_BOTH;
    unsigned data = world_below(w, 3) == 0 ? 0 : BLOCK_IN;
    strike_firewall(&w->hosts[2], api << 2 * SIM_PORT_API | data << 2 * SIM_PORT_DATA);
    w->hosts[2].own_rules = 0; /* it is in the network */
    world_for(w, 10000 + world_below(w, 10000));
    story_expect(w, has_flaw(w, 2, FLAW_UNREACHABLE));
    strike_unplug(&w->hosts[1]);
    story_expect(w, world_wait(w, serves, LOOK_MS, 10000));
    world_for(w, RARELY_MS);
    story_expect(w, moves(w) == 1 && serves(w) && has_flaw(w, 2, FLAW_UNREACHABLE));
}

const struct story *story_of_probe(size_t at)
{
    static const struct {
        const char *name;
        void (*tell)(struct world *w);
    } rows[] = {
        {"lossy_link", lossy_link},
        {"full_link", full_link},
        {"full_accept_queue", full_accept_queue},
        {"clients_refute_the_probes", clients_refute_the_probes},
        {"upload_hides_a_firewall", upload_hides_a_firewall},
        {"rule_is_tightened", rule_is_tightened},
        {"crash_beside_a_firewall", crash_beside_a_firewall}, /* four times with three hosts */
    };
    static struct story all[array_len(rows) * LAYOUTS];
    static char names[array_len(all)][64];
    if (at >= array_len(all)) {
        return NULL;
    }
    size_t row = at / LAYOUTS;
    unsigned layout = rows[row].tell == crash_beside_a_firewall ? OUTAGE_THREE : 1u << at % LAYOUTS;
    (void)snprintf(names[at], sizeof(names[at]), "probe/%s/%s", outage_layout_name(layout),
                   rows[row].name);
    all[at] = outage_in_layout(layout, names[at], rows[row].tell);
    return &all[at];
}
