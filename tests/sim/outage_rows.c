/* What happens in each row of the outage table. */
#include <string.h>

#include "delays.h"
#include "fault.h"
#include "guarantees.h"
#include "outage.h"
#include "strikes.h"

enum { HOUR_S = 3600, LOOK_MS = 100, STEP_MS = 60000 };

#define each_host(h, w) \
    for (struct sim_host *h = (w)->hosts + 1; h <= (w)->hosts + (w)->host_count; h++)

static struct sim_host *other_of(const struct sim_host *h)
{
    return &h->w->hosts[3 - h->n];
}

/* --- faults that stay ----------------------------------------------------------------------- */

static void data_port_dropped(struct sim_host *h)
{
    net_firewall(h->w, SIM_PORT_DATA, h->n, BLOCK_IN);
}

static void consensus_port_in(struct sim_host *h)
{
    net_firewall(h->w, SIM_PORT_CONSENSUS, h->n, BLOCK_IN);
}

static void consensus_port_out(struct sim_host *h)
{
    net_firewall(h->w, SIM_PORT_CONSENSUS, h->n, BLOCK_OUT);
}

static void consensus_port_both(struct sim_host *h)
{
    net_firewall(h->w, SIM_PORT_CONSENSUS, h->n, BLOCK_BOTH);
}

/* A frozen disk still reads, but the simulator can only stop reads and writes of images together.
 * Two hosts have no quorum for uploads then, so for them the reads matter. */
static void hung_only_disk(struct sim_host *h)
{
    strike_hang_system_disk(h);
    if (!h->w->pair) {
        strike_hang_image_disks(h);
    }
}

static void failed_only_disk(struct sim_host *h)
{
    strike_fail_system_disk(h);
    each_disk(d, h)
    {
        sim_fs_fail(d->fs, SIM_FS_WRITE | SIM_FS_RESIZE | SIM_FS_NAME, 0, TSR_EIO, SIM_FS_FOREVER);
    }
    h->io_error = true;
}

/* --- a second fault after a crash ----------------------------------------------------------- */

static struct sim_host *survivor_of(struct sim_host *h)
{
    strike_unplug(h);
    world_for(h->w, 11000);
    return other_of(h);
}

static void paused_survivor(struct sim_host *h)
{
    host_pause(survivor_of(h), 5000);
    world_for(h->w, 5000);
}

static void stop(struct sim_host *h)
{
    pair_stop(h);
    for (uint64_t end_ms = world_ms(h->w) + 6 * STEP_MS; h->up; world_for(h->w, LOOK_MS)) {
        story_expect(h->w, world_ms(h->w) < end_ms);
    }
}

static void restarted_survivor(struct sim_host *h)
{
    struct sim_host *survivor = survivor_of(h);
    visits_reset(survivor); /* or the stop would wait for them */
    stop(survivor);
    host_start(survivor);
}

static void rebooted_survivor(struct sim_host *h)
{
    struct sim_host *survivor = survivor_of(h);
    host_crash(survivor, SIM_FS_KEEP);
    host_start(survivor);
}

/* --- an inbound firewall -------------------------------------------------------------------- */

static void firewall(struct sim_host *h)
{
    strike_firewall(h, FIREWALL_INBOUND);
}

static void reboot_into_firewall(struct sim_host *h)
{
    visits_reset(h); /* or the stop would wait for them */
    stop(h);
    firewall(h);
    host_start(h);
}

/* --- events that pass ----------------------------------------------------------------------- */

static void cut_peers(struct sim_host *h, bool cut)
{
    each_host(other, h->w)
    {
        net_cut(h->w, h->n, other->n, cut);
        net_cut(h->w, other->n, h->n, cut);
    }
}

static void blink(struct sim_host *h, unsigned times, uint64_t up_ms)
{
    for (unsigned i = 0; i < times; i++) {
        cut_peers(h, h->link_down = true);
        world_for(h->w, 3000);
        cut_peers(h, h->link_down = false);
        world_for(h->w, up_ms);
    }
}

static void links_blink(struct sim_host *h)
{
    blink(h, 1, 0);
}

static void links_blink_again(struct sim_host *h)
{
    blink(h, 3, 1500);
}

static void links_keep_blinking(struct sim_host *h)
{
    struct sim_host *last = &h->w->hosts[h->w->hosts[3].witness ? 2 : 3];
    story_order(h, "leader.transfer", json_pack("{s:s}", "host", last->name));
    blink(h, 10, 700);
}

static void blink_while_apart(struct sim_host *h)
{
    cut_peers(h, true);
    world_for(h->w, 7000);
    h->link_down = true;
    world_for(h->w, 3000);
    h->link_down = false;
    world_for(h->w, 5500);
    cut_peers(h, false);
}

static void live_migration(struct sim_host *h)
{
    host_pause(h, 3000);
    cut_peers(h, h->vlan_lost = true);
    world_for(h->w, 3000);
    cut_peers(h, h->vlan_lost = false);
}

static void slow_network(struct sim_host *h)
{
    delays_grow(h->w, NULL, 300);
}

static void backup_on_san(struct sim_host *h)
{
    fault_freeze(h, 6000);
    world_for(h->w, 6000);
}

static void paused_san(struct sim_host *h)
{
    each_host(one, h->w)
    {
        strike_freeze_writes(one, one->witness ? 0 : 30000);
    }
    world_for(h->w, 30000);
}

static void slow_san(struct sim_host *h)
{
    for (unsigned i = 0; i < 30; i++) {
        each_host(one, h->w)
        {
            fault_freeze(one, one->witness ? 0 : 800);
        }
        world_for(h->w, 950);
    }
}

static void holder_on_busy_san(struct sim_host *h)
{
    static const uint64_t syncs_ms[] = {1000, 3000, 2000, 3000};
    for (size_t i = 0; i < 5 * array_len(syncs_ms); i++) {
        fault_freeze(h, syncs_ms[i % array_len(syncs_ms)]);
        world_for(h->w, syncs_ms[i % array_len(syncs_ms)] + 120);
    }
}

static void hosts_switch_reboots(struct sim_host *h)
{
    each_host(one, h->w)
    {
        cut_peers(one, true);
    }
    world_for(h->w, 40000);
    net_heal(h->w);
}

static void set_client_ports(struct world *w, bool link_down, bool vlan_lost)
{
    each_host(h, w)
    {
        h->link_down = link_down;
        h->vlan_lost = vlan_lost;
    }
}

/* The ports get their links back before they forward. */
static void clients_switch_reboots(struct sim_host *h)
{
    set_client_ports(h->w, true, true);
    world_for(h->w, 7000);
    set_client_ports(h->w, false, true);
    world_for(h->w, 8000);
    set_client_ports(h->w, false, false);
}

/* The links of the holder return last. */
static void only_switch_reboots(struct sim_host *h)
{
    struct world *w = h->w;
    each_host(one, w)
    {
        cut_peers(one, one->link_down = true);
    }
    world_for(w, 13000);
    set_client_ports(w, false, false);
    h->link_down = true;
    net_cut(w, 2, w->host_count, false);
    net_cut(w, w->host_count, 2, false);
    world_for(w, 2000);
    cut_peers(h, h->link_down = false);
}

static void set_clock(struct sim_host *h, int64_t ahead_s)
{
    sim_loop_wall(h->control, ahead_s * 1000000);
    sim_loop_wall(h->worker, ahead_s * 1000000);
}

static bool first_holds_again(struct world *w)
{
    return check_formed(w) && address_reached(w) != NULL;
}

static void boot_two_hours_ahead(struct sim_host *h)
{
    struct world *w = h->w;
    each_host(one, w)
    {
        host_crash(one, SIM_FS_KEEP);
        set_clock(one, 2 * HOUR_S);
        host_start(one);
    }
    story_expect(w, world_wait(w, first_holds_again, LOOK_MS, STEP_MS));
    story_settle(w);
    if (address_reached(w) != h) {
        story_order(h, "endpoint.move", json_pack("{s:s}", "host", h->name));
    }
    world_for(w, 3000);
}

static void stop_other_host(struct sim_host *h)
{
    stop(other_of(h));
    world_for(h->w, 1000);
}

static void one_corrected_clock(struct sim_host *h)
{
    set_clock(h, 0);
    world_for(h->w, 6000);
    stop_other_host(h);
}

static void suspended_clock(struct sim_host *h)
{
    host_pause(h, 3000);
    set_clock(h, 10 * HOUR_S);
    world_for(h->w, 3000);
}

/* --- rows in which the status must find the cause by itself --------------------------------- */

static void crash_in_maintenance(struct sim_host *h)
{
    story_order(h, "host.maintenance", json_pack("{s:s,s:b}", "host", "host2", "maintenance", 1));
    world_for(h->w, 3000);
    strike_unplug(h);
    world_for(h->w, 10000);
}

static void witness_dies_too(struct sim_host *h)
{
    strike_unplug(&h->w->hosts[3]);
    strike_unplug(h);
    world_for(h->w, 10000);
}

/* An image is uploaded while the other image host is down. */
static void only_replica(struct sim_host *h)
{
    strike_power_off(other_of(h));
    world_for(h->w, 2 * SIM_DOWN_MS);
    story_upload(h, 1);
    strike_unplug(h);
    mend_process(other_of(h));
}

static void data_port_both_ways(struct sim_host *h)
{
    net_block(h->w, SIM_PORT_DATA, 1, 2, true);
    net_block(h->w, SIM_PORT_DATA, 2, 1, true);
}

static void api_ports_both_ways(struct sim_host *h)
{
    net_block(h->w, SIM_PORT_API, 1, 2, true);
    strike_close_api(h);
}

/* --- the table ------------------------------------------------------------------------------ */

#define FAULT(name, strike, row)                                         \
    {                                                                    \
        name, OUTAGE_FAULT, OUTAGE_ALL, OUTAGE_EITHER, strike, row, NULL \
    }
#define SECOND(strike, row)                                                        \
    {                                                                              \
#strike, OUTAGE_SECOND_FAULT, OUTAGE_TWO, OUTAGE_EITHER, strike, row, NULL \
    }
#define EVENT(strike, layouts, victims, row)                       \
    {                                                              \
#strike, OUTAGE_EVENT, layouts, victims, strike, row, NULL \
    }
#define UNLISTED(name, strike, layouts, victims)                    \
    {                                                               \
        name, OUTAGE_UNLISTED, layouts, victims, strike, NULL, NULL \
    }

enum { PAIRS = OUTAGE_TWO | OUTAGE_HOOK, TRIPLES = OUTAGE_WITNESS | OUTAGE_THREE };

const struct outage outages[] = {
    FAULT("crash", strike_unplug, "crashes"),
    FAULT("hang", strike_hang, "hangs"),
    FAULT("cut_from_hosts", strike_cut_off, "is cut off from the other hosts"),
    FAULT("cut_from_clients", strike_cut_from_clients, "loses its link to the clients"),
    FAULT("full_system_disk", strike_fill_system_disk, "has a full system disk"),
    FAULT("full_image_disk", strike_fill_image_disks, "has a full image disk"),
    FAULT("failed_image_disk", strike_fail_image_disks, "has a failed image disk"),
    FAULT("failed_only_disk", failed_only_disk, "has only one disk, which fails"),
    FAULT("hung_image_disk", strike_hang_image_disks, "has an image disk that hangs"),
    FAULT("hung_only_disk", hung_only_disk, "has only one disk, which hangs"),
    {"hung_system_disk", OUTAGE_FAULT, TRIPLES, OUTAGE_EITHER, strike_hang_system_disk,
     "has only one disk, which hangs", NULL},
    FAULT("data_port_dropped", data_port_dropped, "has its data port dropped by a firewall"),
    FAULT("consensus_port_in", consensus_port_in, "has its consensus port dropped by a firewall"),
    FAULT("consensus_port_out", consensus_port_out, "has its consensus port dropped by a firewall"),
    FAULT("consensus_port_both", consensus_port_both,
          "has its consensus port dropped by a firewall"),
    FAULT("client_vlan_lost", strike_lose_vlan, "loses the clients' VLAN, and keeps its link"),
    FAULT("api_port_dropped", strike_close_api, "has its API port dropped by a firewall"),
    FAULT("api_closed_to_new", strike_close_api_to_new,
          "has its API port closed to new connections only"),
    FAULT("reboot_into_firewall", reboot_into_firewall, "reboots into an inbound firewall"),
    FAULT("firewall", firewall,
          "has all its ports closed by a firewall, or its IP address changed, while it runs"),
    {"links_keep_blinking", OUTAGE_REPEATED, TRIPLES, OUTAGE_HOLDER, links_keep_blinking,
     "has links that keep flapping", NULL},
    SECOND(paused_survivor, "crashes, and then the other one is paused"),
    SECOND(restarted_survivor, "crashes, and then the other one's service restarts"),
    SECOND(rebooted_survivor, "crashes, and then the other one reboots"),

    {"leader_crashes", OUTAGE_EVENT, TRIPLES, OUTAGE_OTHER, strike_unplug,
     "The leader, which does not have the virtual IP, crashes.", NULL},
    EVENT(links_blink, OUTAGE_ALL, OUTAGE_EITHER, "A host's links go down for three seconds."),
    EVENT(links_blink_again, OUTAGE_TWO, OUTAGE_EITHER,
          "The links of one of two hosts flap three times in a row."),
    EVENT(blink_while_apart, OUTAGE_TWO, OUTAGE_HOLDER,
          "Two hosts have lost each other, and the link with the virtual IP flaps."),
    EVENT(live_migration, OUTAGE_ALL, OUTAGE_EITHER,
          "A host stalls for three seconds, as in a live migration."),
    EVENT(slow_network, OUTAGE_ALL, OUTAGE_EITHER,
          "Round trips between the hosts take 0.3 seconds."),
    EVENT(backup_on_san, OUTAGE_ALL, OUTAGE_EITHER,
          "A backup freezes a host's disk for six seconds."),
    EVENT(paused_san, OUTAGE_ALL, OUTAGE_HOLDER, "The disks of all hosts stall for 30 seconds."),
    EVENT(slow_san, OUTAGE_ALL, OUTAGE_HOLDER, "The disks of all hosts are slow."),
    EVENT(holder_on_busy_san, OUTAGE_ALL, OUTAGE_HOLDER,
          "Another program makes syncs take one to three seconds on the host with the virtual IP."),
    EVENT(hosts_switch_reboots, OUTAGE_TWO | TRIPLES, OUTAGE_HOLDER,
          "The switch between the hosts reboots for 40 seconds."),
    EVENT(clients_switch_reboots, OUTAGE_ALL, OUTAGE_HOLDER,
          "The clients' switch reboots for 15 seconds."),
    EVENT(only_switch_reboots, OUTAGE_TWO | TRIPLES, OUTAGE_HOLDER,
          "One switch has all links, and reboots for 15 seconds."),
    {"one_corrected_clock", OUTAGE_EVENT, PAIRS, OUTAGE_HOLDER, one_corrected_clock,
     "Two hosts have booted two hours ahead. The one with the virtual IP gets its clock corrected, "
     "and the other is stopped.",
     boot_two_hours_ahead},
    {"suspended_clock", OUTAGE_EVENT, PAIRS, OUTAGE_HOLDER, suspended_clock,
     "The only voter wakes from a suspension, and its clock jumps by ten hours.", stop_other_host},

    UNLISTED("crash_in_maintenance", crash_in_maintenance, OUTAGE_TWO, OUTAGE_HOLDER),
    UNLISTED("witness_dies_too", witness_dies_too, OUTAGE_WITNESS, OUTAGE_HOLDER),
    UNLISTED("only_replica", only_replica, OUTAGE_WITNESS, OUTAGE_OTHER),
    UNLISTED("data_port_both_ways", data_port_both_ways, OUTAGE_WITNESS, OUTAGE_OTHER),
    UNLISTED("api_ports_both_ways", api_ports_both_ways, OUTAGE_TWO, OUTAGE_HOLDER),
    UNLISTED("idle_failed_only_disk", failed_only_disk, OUTAGE_TWO, OUTAGE_OTHER),
    UNLISTED("idle_failed_image_disk", strike_fail_image_disks, OUTAGE_TWO, OUTAGE_OTHER),
    UNLISTED("idle_hung_only_disk", hung_only_disk, OUTAGE_TWO, OUTAGE_OTHER),
};
const size_t outage_count = array_len(outages);

/* Only test_outages.py has these. */
static const char *const not_simulated[] = {
    /* A host tells a busy disk from a hung one by the real time of its calls (sys/fs_guard.h). */
    "Forty first downloads keep the serving host's disk busy for about 40 seconds.",
    /* This is about the MTU, and the simulated network has no packets. */
    "loses large packets to and from the other hosts",
    /* Only the daemon talks to Keystone. */
    "cannot use Keystone",
    /* Simulated hosts resolve no names. */
    "The hosts are advertised by name, and the first of two name servers is down.",
};

static bool is_known(const char *row)
{
    bool known = false;
    for (size_t i = 0; i < outage_count; i++) {
        known = known || (outages[i].row != NULL && strcmp(outages[i].row, row) == 0);
    }
    for (size_t i = 0; i < array_len(not_simulated); i++) {
        known = known || strcmp(not_simulated[i], row) == 0;
    }
    return known;
}

void outage_rows_are_complete(struct world *w)
{
    static const char *const tables[] = {"downloads wait, if a host", "uploads wait, if a host",
                                         "event"};
    for (size_t i = 0; i < array_len(tables); i++) {
        const char *row;
        json_t *cells;
        json_object_foreach(guarantees_table(w, tables[i]), row, cells)
        {
            if (!is_known(row)) {
                world_fail(w, "outage_rows.c lacks a row of guarantees.md: %s", row);
            }
        }
    }
}
