/* Hosts that leave the cluster for good. A new host joins for each of them. */
#include <stdlib.h>
#include <string.h>

#include "copies.h"
#include "fault.h"

enum {
    REMOVE_RETRY_MS = 1000,
    RETIRE_LOOK_MS = 100,
    UNDECIDED_MS = 20000, /* after that, no request for a removal is under way any more */
};

static bool is_removed(const struct sim_host *h)
{
    json_t *hosts = records_hosts(host_ahead(h->w)), *host;
    size_t i;
    bool left = false;
    json_array_foreach(hosts, i, host)
    {
        left = left || (json_int(host, "id", 0) == (int64_t)h->n &&
                        strcmp(json_str_or(host, "state", ""), "left") == 0);
    }
    json_decref(hosts);
    return left;
}

/* --- a host that is gone -------------------------------------------------------------------- */

/* Asked again, of any host, until the records say so. */
static void remove_try(void *arg)
{
    struct sim_host *h = arg, *via = host_any(h->w);
    if (is_removed(h)) {
        world_note(h->w, "host %u is removed", h->n);
        host_join_first(&h->w->hosts[h->replaced_by]);
        return;
    }
    if (via != NULL) {
        (void)fault_order(via, "host.remove",
                          json_pack("{s:s,s:b,s:b}", "host", h->name, "force", 1, "lose_images",
                                    h->w->written_off));
    }
    sim_after(h->w->sim, 0, REMOVE_RETRY_MS * 1000, remove_try, NULL, h);
}

void host_replace(struct sim_host *h)
{
    struct world *w = h->w;
    tsr_assert(w->host_count < SIM_HOSTS_MAX);
    host_crash(h, SIM_FS_KILL);
    copies_spoiled(h);
    h->gone = true;
    h->has_power = false;
    h->formed = false;
    h->raft_id = 0;
    h->replaced_by = ++w->host_count;
    w->hosts[h->replaced_by].witness = h->witness;
    host_make(w, h->replaced_by);
    fault_hurt(&w->hosts[h->replaced_by]);
    sim_after(w->sim, 0, REMOVE_RETRY_MS * 1000, remove_try, NULL, h);
}

/* --- a host that may still be needed -------------------------------------------------------- */

struct retiring {
    struct cluster_call call;
    struct sim_host *h;
    json_t *sole;
    uint64_t until_ms;
};

static void retire_look(void *arg)
{
    struct retiring *r = arg;
    struct sim_host *h = r->h;
    struct world *w = h->w;
    if (is_removed(h)) {
        check_dispensable(h, r->sole, true, "host.remove");
        if (w->kind == RUN_BLIND_SPOTS) {
            operator_destroy_host(h, "host.remove");
        }
        w->retiring = false;
        host_replace(h);
    } else if (world_ms(w) >= r->until_ms) {
        json_decref(r->sole);
        w->retiring = false;
        host_restart_after(h, 0);
    } else {
        sim_after(w->sim, 0, RETIRE_LOOK_MS * 1000, retire_look, NULL, r);
    }
}

static void retire_answered(struct cluster_call *call, int status, json_t *result,
                            const struct err *err)
{
    struct retiring *r = call->arg;
    (void)result;
    world_note(r->h->w, "removal of host %u: %s", r->h->n, status == 0 ? "done" : err->msg);
    if (status == TSR_ECONFLICT || status == TSR_EAGAIN) {
        r->until_ms = 0;
    } else if (status != 0) {
        host_restart_after(r->h, 0);
    }
}

static void retire_ask(void *arg)
{
    struct retiring *r = arg;
    struct sim_host *h = r->h, *via = host_leader(h->w);
    if (via != NULL) {
        r->until_ms = world_ms(h->w) + UNDECIDED_MS;
        r->sole = check_sole_images(h, true);
        r->call = (struct cluster_call){.loop = via->worker,
                                        .method = "host.remove",
                                        .args = json_pack("{s:s,s:b}", "host", h->name, "force", 1),
                                        .cb = retire_answered,
                                        .arg = r};
        cluster_call(via->cluster, &r->call);
    }
    retire_look(r);
}

void host_retire(struct sim_host *h)
{
    struct retiring *r = calloc(1, sizeof(*r)); /* an answer may come at any time, so it stays */
    tsr_assert(r != NULL);
    r->h = h;
    h->w->retiring = true;
    host_crash(h, SIM_FS_KILL);
    fault_later(h->w, 0, 1500, retire_ask, r);
}
