/* An operator who knows nothing of the fault. The status of each host that runs is read, and
 * the step that each warning advises is taken at the host that it names. That must bring the
 * service back. So a status that misses the cause, or whose advice makes matters worse, fails the
 * run. */
#include <string.h>

#include "fault.h"
#include "lasting.h"
#include "strikes.h"
#include "tessera/model/warning_codes.h"

enum { START_MS = 10, AGAIN_MS = 2000, ADVICE_MS = 90000 };

/* "Start the host. If it runs, check the network to the other hosts." */
static void start_or_reconnect(struct sim_host *h)
{
    bool waits_to_rejoin = h->process != NULL && !h->up;
    if (host_runs(h) || waits_to_rejoin) {
        mend_network(h);
    } else {
        mend_process(h);
    }
}

static void end_maintenance(struct sim_host *h)
{
    struct sim_host *via = host_any(h->w);
    if (via != NULL) {
        (void)fault_order(via, "host.maintenance",
                          json_pack("{s:s,s:b}", "host", h->name, "maintenance", 0));
    }
}

/* A warning that names no host is about all of them. */
static const struct step {
    const char *code;
    void (*take)(struct sim_host *h);
} steps[] = {
    {WARNING_HOST_DOWN, start_or_reconnect},
    {WARNING_NO_QUORUM, start_or_reconnect},
    {WARNING_NEW_GENERATION, mend_process},
    {WARNING_PORT_BLOCKED, mend_ports},
    {WARNING_API_UNREACHABLE, mend_way_to_clients},
    {WARNING_LINK_FAILS, mend_network},
    {WARNING_DISK_FULL, mend_room},
    {WARNING_DISK_NEARFULL, mend_room},
    {WARNING_DISK_GONE, mend_disks},
    {WARNING_DISK_ERRORS, mend_disks},
    {WARNING_NO_HOST_IN_SERVICE, end_maintenance},
};

static bool mentions(const json_t *warning, const char *words)
{
    return strstr(json_str_or(warning, "text", ""), words) != NULL ||
           strstr(json_str_or(warning, "remedy", ""), words) != NULL;
}

/* If the other host is off and the status names a takeover, users cannot wait for its repair. */
static bool take_over(struct sim_host *h, const json_t *warning)
{
    struct world *w = h->w;
    struct sim_host *other = w->pair ? &w->hosts[3 - h->n] : NULL;
    if (other == NULL || !strike_is_off(other) || !mentions(warning, "`tessera cluster takeover")) {
        return false;
    }
    bool loss = mentions(warning, "--accept-loss");
    json_auto_t *done = operator_ask(h, "takeover", json_pack("{s:b}", "accept_loss", loss));
    world_for(w, AGAIN_MS);
    /* A fence_hook may have come first. The host then refuses, because it is taking over already.
     */
    if (done == NULL && h->lineage.count <= other->lineage.count) {
        world_fail(w, "host %u refuses the takeover that its status advises", h->n);
    }
    other->outlived = loss;
    w->pair_events[PAIR_advised_takeover]++;
    return true;
}

static void take_step(struct sim_host *asked, const json_t *warning)
{
    struct world *w = asked->w;
    const char *code = json_str_or(warning, "code", ""), *name = json_str(warning, "host");
    for (const struct step *s = steps; s < steps + array_len(steps); s++) {
        for (unsigned n = 1; strcmp(s->code, code) == 0 && n <= w->host_count; n++) {
            if (!w->hosts[n].gone && (name == NULL || strcmp(name, w->hosts[n].name) == 0)) {
                world_note(w, "host %u advises %s for host %u", asked->n, code, n);
                s->take(&w->hosts[n]);
            }
        }
    }
}

static void read_status(struct sim_host *h)
{
    json_auto_t *status = operator_ask(h, "status", NULL);
    const json_t *warnings = json_arr(status, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (take_over(h, json_array_get(warnings, i))) {
            return;
        }
    }
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        take_step(h, json_array_get(warnings, i));
    }
}

void advice_follow(struct world *w)
{
    uint64_t end_ms = world_ms(w) + ADVICE_MS;
    do {
        if (world_ms(w) >= end_ms) {
            world_fail(w, "the advice of the status does not bring the service back after %s",
                       sim_lasting_names[w->lasted]);
        }
        for (unsigned n = 1; n <= w->host_count; n++) {
            read_status(&w->hosts[n]);
            world_for(w, START_MS); /* or a host that was just started would seem to be off */
        }
        world_for(w, AGAIN_MS);
    } while (!check_status_agrees_once(w));
}
