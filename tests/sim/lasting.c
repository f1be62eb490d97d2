#include "lasting.h"

#include <string.h>

#include "delays.h"
#include "fault.h"
#include "promise.h"
#include "strikes.h"
#include "tessera/consensus/pair.h"

enum {
    LASTED_MS = 8000,
    HANG_FOUND_MS = 15000, /* the next probe, disk_timeout_ms and a report */
    LOOK_MS = 50,
    STEP_MS = 30000,
};

const char *const sim_lasting_names[LASTING_COUNT] = {
#define X(name, weight) #name,
    SIM_LASTING(X)
#undef X
};

bool lasting_parse(const char *name, enum sim_lasting *out)
{
    for (*out = 0; *out < LASTING_COUNT; (*out)++) {
        if (strcmp(name, sim_lasting_names[*out]) == 0) {
            return true;
        }
    }
    return false;
}

/* --- the faults ----------------------------------------------------------------------------- */

static void block_port(struct sim_host *h, enum sim_port port)
{
    unsigned directions = (unsigned)fault_between(h->w, BLOCK_IN, BLOCK_BOTH);
    world_note(h->w, "port %u is blocked in the directions %u", 9292 + (unsigned)port, directions);
    net_firewall(h->w, port, h->n, directions);
}

/* Without a virtual IP, clients that cannot connect just use another host. */
static void raise_firewall(struct sim_host *h, unsigned rules)
{
    strike_firewall(h, rules);
    h->api_closed = h->api_closed && address_in_use(h->w);
}

static void block_any_ports(struct sim_host *h)
{
    raise_firewall(h, (unsigned)fault_between(h->w, 1, FIREWALL_RULES_MAX));
}

static void block_inbound(struct sim_host *h)
{
    raise_firewall(h, FIREWALL_INBOUND);
}

static bool one_votes_and_both_know(struct world *w)
{
    static struct consensus_status st;
    struct consensus_pair pair = {.other_votes = true};
    struct sim_host *leader = host_leader(w);
    if (leader == NULL || !fault_all_run(w)) {
        return false;
    }
    consensus_pair(leader->consensus, &pair);
    consensus_status(leader->consensus, &st);
    return !pair.other_votes &&
           consensus_applied(w->hosts[3 - leader->n].consensus) == st.last_index;
}

/* The other host is in maintenance, so it has no vote, but it has every change. */
static void lose_only_voter(struct sim_host *h)
{
    struct world *w = h->w;
    json_decref(
        operator_ask(h, "host.maintenance",
                     json_pack("{s:s,s:b}", "host", w->hosts[3 - h->n].name, "maintenance", 1)));
    world_for(w, fault_between(w, 500, 5000));
    if (!world_wait(w, one_votes_and_both_know, LOOK_MS, STEP_MS)) {
        world_fail(w, "a host in maintenance does not hand its vote over");
    }
    strike_power_off(h);
}

static void strike(struct sim_host *h, enum sim_lasting fault)
{
    static void (*const strikes[LASTING_COUNT])(struct sim_host *) = {
        [LASTING_off] = strike_power_off,
        [LASTING_hang] = strike_hang,
        [LASTING_cut_off] = strike_cut_off,
        [LASTING_api_port] = strike_close_api,
        [LASTING_firewall] = block_any_ports,
        [LASTING_inbound] = block_inbound,
        [LASTING_link_down] = strike_cut_from_clients,
        [LASTING_vlan_lost] = strike_lose_vlan,
        [LASTING_images_fail] = strike_fail_image_disks,
        [LASTING_system_full] = strike_fill_system_disk,
        [LASTING_system_fails] = strike_fail_system_disk,
        [LASTING_system_hangs] = strike_hang_system_disk,
        [LASTING_images_full] = strike_fill_image_disks,
        [LASTING_images_away] = strike_unmount_image_disks,
        [LASTING_only_voter] = lose_only_voter,
    };
    if (strikes[fault] != NULL) {
        strikes[fault](h);
    } else {
        block_port(h, fault == LASTING_data_port ? SIM_PORT_DATA : SIM_PORT_CONSENSUS);
    }
}

/* --- the choice ----------------------------------------------------------------------------- */

static bool is_possible(const struct world *w, enum sim_lasting fault)
{
    if (fault == LASTING_only_voter) {
        return w->pair;
    }
    if (fault == LASTING_link_down || fault == LASTING_vlan_lost) {
        return w->two_networks;
    }
    if (fault == LASTING_api_port || fault == LASTING_delay) {
        return address_in_use(w);
    }
    return fault != LASTING_shortage || w->reserve_bytes != 0;
}

static enum sim_lasting choose_fault(struct world *w)
{
    static const unsigned weights[LASTING_COUNT] = {
#define X(name, weight) weight,
        SIM_LASTING(X)
#undef X
    };
    enum sim_lasting chosen = LASTING_off;
    unsigned sum = 0;
    if (w->only_lasting != LASTING_COUNT && is_possible(w, w->only_lasting)) {
        return w->only_lasting;
    }
    for (enum sim_lasting fault = 0; fault < LASTING_COUNT; fault++) {
        sum += is_possible(w, fault) ? weights[fault] : 0;
        chosen = is_possible(w, fault) && world_below(w, sum) < weights[fault] ? fault : chosen;
    }
    return chosen;
}

/* The holder and the leader have most to lose. */
static struct sim_host *choose_victim(struct world *w)
{
    struct sim_host *hosts[] = {&w->hosts[w->holder], host_leader(w), host_any(w), host_any(w)};
    struct sim_host *h = hosts[world_below(w, array_len(hosts))];
    return h != NULL && host_runs(h) ? h : hosts[2];
}

/* --- the run -------------------------------------------------------------------------------- */

static bool are_one_cluster(struct world *w)
{
    return !w->hosts[1].outlived && !w->hosts[2].outlived;
}

static void mend_all(struct world *w)
{
    for (struct sim_host *h = w->hosts + 1; h <= w->hosts + w->host_count; h++) {
        if (!h->gone) {
            mend_network(h);
            mend_room(h);
            mend_disks(h);
            mend_process(h);
        }
    }
    if (!world_wait(w, are_one_cluster, LOOK_MS, STEP_MS)) {
        world_fail(w, "the hosts stay split after a takeover that the status advised, although no "
                      "change of a user was lost");
    }
}

static bool is_firewall(enum sim_lasting fault)
{
    return fault >= LASTING_api_port && fault <= LASTING_inbound;
}

/* The host runs, and other hosts still reach it. */
static bool may_get_firewall_too(enum sim_lasting fault)
{
    return fault >= LASTING_link_down && fault <= LASTING_images_fail;
}

static void strike_and_check(struct sim_host *h, enum sim_lasting fault)
{
    struct world *w = h->w;
    struct promise promise = {.limit_ms =
                                  is_firewall(fault) ? PROMISE_FIREWALL_MS : PROMISE_ANY_FAULT_MS,
                              .outlasts_limit = world_below(w, 6) == 0};
    if (address_in_use(w)) {
        promise_prepare(w, &promise);
    }
    strike(h, fault);
    if (may_get_firewall_too(fault) && world_below(w, 3) == 0) {
        block_any_ports(h);
    }
    world_for(w, fault == LASTING_system_hangs ? HANG_FOUND_MS : LASTED_MS);
    (void)check_status_agrees(w);
    /* Of three voters or more, the others are a quorum. */
    if (address_in_use(w) && (!w->pair || check_accepts_changes(w))) {
        promise_check(w, &promise);
    }
    if (check_accepts_changes(w)) {
        check_replicas_return(w, h);
        check_approved_stop(w, h);
    }
    advice_follow(w);
}

void lasting_run(struct world *w)
{
    enum sim_lasting fault = choose_fault(w);
    struct sim_host *h = choose_victim(w);
    w->lasting = w->promising = true;
    w->lasted = fault;
    world_note(w, "a fault lasts: %s, at host %u", sim_lasting_names[fault], h->n);
    if (fault == LASTING_shortage) {
        check_shortage(w);
        (void)check_status_agrees(w);
        check_approved_stop(w, NULL);
    } else if (fault == LASTING_delay) {
        delays_strike_and_check(h);
    } else {
        strike_and_check(h, fault);
    }
    mend_all(w);
    w->lasting = false;
    fault_place_heal(w);
}
