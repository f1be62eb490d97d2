/* What an operator does to placements: hosts are drained or rest for a while, fewer replicas are
 * wanted, hosts are evened out. All of it is called off when the world is calm, so that each image
 * is where it is without. */
#include <string.h>

#include "fault.h"
#include "tessera/base/hosts.h"

static void end_flag(struct sim_host *h, const char *method, const char *flag)
{
    struct sim_host *via = host_ahead(h->w);
    if (via != NULL) {
        (void)fault_order(via, method, json_pack("{s:s,s:b}", "host", h->name, flag, 0));
    }
}

static void end_drain(void *arg)
{
    end_flag(arg, "host.drain", "drain");
}

static void end_rest(void *arg)
{
    end_flag(arg, "host.maintenance", "maintenance");
}

/* Many are refused: too few hosts are left, or their leader died. */
bool fault_drain(struct sim_host *h)
{
    struct sim_host *via = host_ahead(h->w);
    fault_later(h->w, 500, 9000, end_drain, h);
    return via != NULL &&
           fault_order(via, "host.drain", json_pack("{s:s,s:b}", "host", h->name, "drain", 1));
}

bool fault_rest(struct sim_host *h)
{
    struct sim_host *via = host_ahead(h->w);
    fault_later(h->w, 500, 6000, end_rest, h);
    return via != NULL && fault_order(via, "host.maintenance",
                                      json_pack("{s:s,s:b}", "host", h->name, "maintenance", 1));
}

static void want_replicas(struct world *w, json_t *count)
{
    struct sim_host *via = host_ahead(w);
    if (via == NULL) {
        json_decref(count);
        return;
    }
    (void)fault_order(via, "setting.put",
                      json_pack("{s:s,s:o}", "name", "replicas", "value", count));
}

static void end_fewer(void *arg)
{
    want_replicas(arg, json_null());
}

bool fault_fewer(struct world *w)
{
    want_replicas(w, json_integer(2 + (json_int_t)world_below(w, 2)));
    fault_later(w, 500, 6000, end_fewer, w);
    return host_ahead(w) != NULL;
}

bool fault_place_healed(struct world *w)
{
    struct meta_view *view = NULL;
    struct sim_host *leader = host_leader(w);
    json_t *hosts = NULL, *host, *setting = NULL;
    size_t i;
    bool flagged = leader == NULL; /* not known */
    if (leader != NULL && meta_view_open(leader->meta, &view) == 0) {
        (void)meta_host_list(view, &hosts);
        flagged = meta_setting_get(view, "replicas", &setting) == 0;
        meta_view_close(view);
    }
    json_array_foreach(hosts, i, host)
    {
        /* An order can reach the log behind the host's removal, and then means nothing. */
        bool ordered = json_bool(host, "drain", false) || json_bool(host, "maintenance", false);
        flagged = flagged || (ordered && !hosts_left(host));
    }
    json_decref(setting);
    json_decref(hosts);
    return !flagged;
}

/* Repeats, as the host that is asked may not be able to yet, and an order from before that nobody
 * has answered may still be carried out. */
void fault_place_heal(void *arg)
{
    struct world *w = arg;
    if (w->lasting) {
        return;
    }
    if (fault_place_healed(w)) {
        fault_later(w, 5000, 5000, fault_place_heal, w);
        return;
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (!w->hosts[n].gone) {
            end_drain(&w->hosts[n]);
            end_rest(&w->hosts[n]);
        }
    }
    end_fewer(w);
    fault_later(w, 500, 1000, fault_place_heal, w);
}
