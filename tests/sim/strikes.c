#include "strikes.h"

#include <stdio.h>

#include "fault.h"
#include "ports.h"

enum { FOREVER_MS = 3600 * 1000 };

/* --- processes and the network -------------------------------------------------------------- */

void strike_hang(struct sim_host *h)
{
    host_pause(h, FOREVER_MS);
}

void strike_cut_off(struct sim_host *h)
{
    for (unsigned n = 1; n <= h->w->host_count; n++) {
        if (n != h->n && h->w->hosts[n].life > 0) {
            net_cut_silently(h->w, h->n, n);
            net_cut_silently(h->w, n, h->n);
        }
    }
}

/* Its process only stands still, because calls to one that has ended are refused at once. */
void strike_unplug(struct sim_host *h)
{
    strike_hang(h);
    strike_cut_off(h);
    h->has_power = false;
    h->ip_until_ms = 0;
    visits_reset(h);
}

void strike_power_off(struct sim_host *h)
{
    h->off_until_ms = UINT64_MAX;
    host_crash(h, SIM_FS_RANDOM);
}

void strike_cut_from_clients(struct sim_host *h)
{
    h->link_down = true;
}

void strike_lose_vlan(struct sim_host *h)
{
    h->vlan_lost = true;
}

void strike_close_api(struct sim_host *h)
{
    h->api_closed = true;
    net_firewall(h->w, SIM_PORT_API, h->n, BLOCK_IN);
}

unsigned firewall_directions(unsigned rules, enum sim_port port)
{
    return rules >> 2 * port & BLOCK_BOTH;
}

const char *firewall_describe(unsigned rules, char text[FIREWALL_TEXT])
{
    static const char *const ways[] = {"open", "in", "out", "both"};
    (void)snprintf(text, FIREWALL_TEXT, "api-%s/data-%s/consensus-%s",
                   ways[firewall_directions(rules, SIM_PORT_API)],
                   ways[firewall_directions(rules, SIM_PORT_DATA)],
                   ways[firewall_directions(rules, SIM_PORT_CONSENSUS)]);
    return text;
}

bool firewall_is_noticed(const struct sim_host *h, enum sim_port port)
{
    return (firewall_directions(h->own_rules, port) & BLOCK_OUT) != 0;
}

void strike_firewall(struct sim_host *h, unsigned rules)
{
    char text[FIREWALL_TEXT];
    bool in_network = h->w->story == NULL && choice_draw(h->w->seed, "firewall's place", 3) == 0;
    h->own_rules = in_network || !address_in_use(h->w) ? 0 : rules;
    world_note(h->w, "host %u gets a firewall: %s", h->n, firewall_describe(rules, text));
    h->api_closed = (firewall_directions(rules, SIM_PORT_API) & BLOCK_IN) != 0;
    for (enum sim_port port = 0; port < SIM_PORTS; port++) {
        net_firewall(h->w, port, h->n, firewall_directions(rules, port));
    }
}

void strike_stateful_firewall(struct sim_host *h, unsigned rules)
{
    char text[FIREWALL_TEXT];
    world_note(h->w, "host %u gets a stateful firewall: %s", h->n, firewall_describe(rules, text));
    h->own_rules = ports_obstacles(h)->stateful_rules = rules;
}

void strike_close_api_to_new(struct sim_host *h)
{
    strike_stateful_firewall(h, BLOCK_IN << 2 * SIM_PORT_API);
}

bool strike_is_off(const struct sim_host *h)
{
    return !h->has_power || (h->process == NULL && h->off_until_ms == UINT64_MAX);
}

void mend_process(struct sim_host *h)
{
    h->off_until_ms = 0;
    if (h->up && !host_runs(h)) {
        host_crash(h, h->has_power ? SIM_FS_KILL : SIM_FS_RANDOM);
    }
    host_restart_after(h, 1);
}

void mend_ports(struct sim_host *h)
{
    h->api_closed = false;
    h->own_rules = 0;
    *ports_obstacles(h) = (struct port_obstacles){0};
    for (enum sim_port port = 0; port < SIM_PORTS; port++) {
        net_firewall(h->w, port, h->n, 0);
    }
    for (unsigned n = 1; n <= h->w->host_count; n++) { /* such a rule is another host's */
        net_block(h->w, SIM_PORT_API, h->n, n, h->w->hosts[n].api_closed);
    }
}

void mend_way_to_clients(struct sim_host *h)
{
    mend_ports(h);
    h->link_down = h->vlan_lost = false;
}

void mend_network(struct sim_host *h)
{
    mend_way_to_clients(h);
    for (unsigned n = 1; n <= h->w->host_count; n++) {
        net_cut(h->w, h->n, n, false);
        net_cut(h->w, n, h->n, false);
    }
}

/* --- disks ---------------------------------------------------------------------------------- */

void strike_fill_system_disk(struct sim_host *h)
{
    h->log_full = true;
    sim_fs_limit(h->raft_fs, (int64_t)sim_fs_used(h->raft_fs));
}

void strike_fill_image_disks(struct sim_host *h)
{
    h->blob_full = true;
    each_disk(d, h)
    {
        sim_fs_limit(d->fs, (int64_t)sim_fs_used(d->fs));
    }
}

void mend_room(struct sim_host *h)
{
    fault_room_again(h);
    fault_log_room_again(h);
}

void strike_unmount_image_disks(struct sim_host *h)
{
    h->io_error = true;
    each_disk(d, h)
    {
        sim_disk_away(d, true);
    }
}

void strike_fail_image_disks(struct sim_host *h)
{
    h->io_error = true;
    each_disk(d, h)
    {
        sim_fs_fail(d->fs, SIM_FS_ANY, 0, TSR_EIO, SIM_FS_FOREVER);
    }
}

void strike_fail_system_disk(struct sim_host *h)
{
    enum { WRITES = SIM_FS_WRITE | SIM_FS_SYNC | SIM_FS_RESIZE | SIM_FS_NAME | SIM_FS_SYNC_DIR };
    h->failing = h->read_only = true;
    sim_fs_fail(h->raft_fs, WRITES, 0, TSR_EIO, SIM_FS_FOREVER);
}

void strike_hang_image_disks(struct sim_host *h)
{
    h->disk_hangs = true;
    sim_pool_freeze(h->disk_pool, world_ms(h->w) + FOREVER_MS);
}

void strike_freeze_writes(struct sim_host *h, uint64_t ms)
{
    struct pool *pools[] = {h->log_pool, h->apply_pool, h->index_pool, h->files_pool,
                            h->probe_pool};
    for (size_t i = 0; i < array_len(pools); i++) {
        sim_pool_freeze(pools[i], world_ms(h->w) + ms);
    }
}

void strike_hang_system_disk(struct sim_host *h)
{
    h->disk_hangs = true;
    strike_freeze_writes(h, FOREVER_MS);
}

/* A disk that hangs takes a power cycle. */
void mend_disks(struct sim_host *h)
{
    if (h->disk_hangs) {
        host_crash(h, SIM_FS_RANDOM);
        host_restart_after(h, 1);
    }
    h->read_only = false;
    sim_fs_fail(h->raft_fs, 0, 0, 0, 0);
    fault_unseen_heal(h);
    each_disk(d, h)
    {
        sim_fs_fail(d->fs, 0, 0, 0, 0);
    }
}
