/* Asks all other hosts at once for their list of hosts, which every release answers. One host that
 * knows of the removal is enough, because the others may be as far behind as this one. */
#include "cluster/status/removal_check.h"

#include <stdlib.h>

#include "cluster/members/hosts.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum { ASK_MS = 2000 };

struct inquiry {
    struct cluster_op *op;
    unsigned waiting;
    bool removed;
};

/* Whether these records say that this host has left, or was replaced by a later incarnation. */
static bool is_gone(const struct cluster *c, const json_t *hosts)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *h = json_array_get(hosts, i);
        if ((uint64_t)json_int(h, "id", 0) == c->o.self) {
            return hosts_left(h) || (uint64_t)json_int(h, "raft_id", 0) > c->o.raft_id;
        }
    }
    return false;
}

static void count_down(struct inquiry *q)
{
    if (--q->waiting == 0) {
        op_done(q->op, 0, json_pack("{s:b}", "removed", q->removed), NULL);
        free(q);
    }
}

static void answered(struct cluster *c, void *arg, int status, json_t *result)
{
    struct inquiry *q = arg;
    q->removed = q->removed || status == TSR_EFORBIDDEN ||
                 (status == 0 && is_gone(c, json_arr(result, "hosts")));
    count_down(q);
}

void removal_check_op(struct cluster_op *op)
{
    struct cluster *c = op->c;
    json_t *hosts = hosts_read(c);
    struct inquiry *q = tsr_need(malloc(sizeof(*q)));
    *q = (struct inquiry){.op = op, .waiting = 1, .removed = c->watch.removed || is_gone(c, hosts)};
    for (size_t i = 0; i < json_array_size(hosts) && !q->removed; i++) {
        const json_t *h = json_array_get(hosts, i);
        uint64_t id = (uint64_t)json_int(h, "id", 0);
        if (id != c->o.self && !hosts_left(h)) {
            q->waiting++;
            cluster_peer(c, id, PEER_CONTROL, json_pack("{s:s}", "method", "host.list"), ASK_MS,
                         answered, q);
        }
    }
    json_decref(hosts);
    count_down(q);
}
