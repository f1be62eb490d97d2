/* An operator relies on the cluster's guards: whether a host may stop, whether its drain is over,
 * and whether it can be removed without --lose-images. The disks must bear out each yes. */
#include <stdlib.h>

#include "copies.h"
#include "fault.h"

struct question {
    struct cluster_call call;
    struct sim_host *h;
    const char *field; /* of the answer; true if the host may be switched off */
    bool for_good;
    uint64_t asked_ms;
    json_t *sole;
};

static void answered(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct question *q = call->arg;
    bool yes = status == 0 && json_bool(result, q->field, false);
    world_note(q->h->w, "%s of host %u: %s", call->method, q->h->n,
               status != 0 ? err->msg
               : yes       ? "it may stop"
                           : "it is needed");
    check_verdicts(q->h->w); /* reads the hosts' states from the records */
    /* A host that is known to serve nothing may always stop. One that is only silent may not. */
    if (yes && (q->for_good || q->h->out_ms < q->asked_ms)) {
        check_dispensable(q->h, q->sole, q->for_good, call->method);
    } else {
        json_decref(q->sole);
    }
    free(q);
}

static void ask(struct sim_host *via, struct sim_host *h, const char *method, const char *field,
                bool for_good)
{
    struct question *q = malloc(sizeof(*q)); /* left behind if the host dies */
    tsr_assert(q != NULL);
    *q = (struct question){
        .h = h, .field = field, .for_good = for_good, .sole = check_sole_images(h, for_good)};
    q->asked_ms = world_ms(h->w);
    q->call = (struct cluster_call){.loop = via->worker,
                                    .method = method,
                                    .args = json_pack("{s:s}", "host", h->name),
                                    .cb = answered,
                                    .arg = q};
    cluster_call(via->cluster, &q->call);
}

bool fault_may_stop(struct sim_host *h)
{
    struct sim_host *via = host_any(h->w);
    if (via == NULL || h->gone) {
        return false;
    }
    ask(via, h, "host.stop_check", "ok", false);
    ask(via, h, "host.drain.show", "may_stop", true);
    return true;
}

/* Only the guard protects the image data here. The logs of the others must be good. */
bool fault_retire(struct sim_host *h)
{
    struct world *w = h->w;
    if (w->retiring || w->host_count == SIM_HOSTS_MAX || hosts_live(w) < 3 || !fault_all_run(w) ||
        !check_formed(w)) {
        return false;
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (w->hosts[n].rotten || w->hosts[n].fragile) {
            return false;
        }
    }
    world_note(w, "host %u is stopped in order to be removed", h->n);
    host_retire(h);
    return true;
}
