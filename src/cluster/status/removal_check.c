/* Asks all other hosts at once for their list of hosts, which every release answers. One host that
 * knows of the removal is enough, because the others may be as far behind as this one. */
#include "cluster/status/removal_check.h"

#include <stdlib.h>

#include "cluster/members/hosts.h"
#include "cluster/probes/belonging.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum { ASK_MS = 2000 };

struct inquiry {
    struct cluster_op *op;
    unsigned waiting;
    bool removed;
};

/* Whether these records say that this host has left, or was replaced by a later incarnation. */
static bool is_gone(const struct cluster *c, const struct hosts *hosts)
{
    hosts_each_record(h, hosts) {
        if (h->id == c->o.self) {
            return belonging_has_ended(h, c->o.raft_id);
        }
    }
    return false;
}

static void count_down(struct inquiry *q)
{
    tsr_assert(q->waiting > 0);
    if (--q->waiting == 0) {
        op_done(q->op, 0, json_pack("{s:b}", "removed", q->removed), NULL);
        free(q);
    }
}

static void answered(struct cluster *c, void *arg, int status, json_t *result)
{
    struct inquiry *q = arg;
    hosts_auto_t *hosts = hosts_decode(json_arr(result, "hosts"));
    q->removed = q->removed || status == TSR_EFORBIDDEN || (status == 0 && is_gone(c, hosts));
    count_down(q);
}

void removal_check_op(struct cluster_op *op)
{
    struct cluster *c = op->c;
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return;
    }
    struct inquiry *q = tsr_need(malloc(sizeof(*q)));
    *q = (struct inquiry){
        .op = op, .waiting = 1, .removed = belonging_removed(c) || is_gone(c, hosts)};
    hosts_each(h, hosts) {
        if (h->id != c->o.self && !q->removed) {
            q->waiting++;
            cluster_peer(c, h->id, PEER_CONTROL, json_pack("{s:s}", "method", "host.list"), ASK_MS,
                         answered, q);
        }
    }
    count_down(q);
}
