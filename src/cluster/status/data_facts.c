#include "cluster/status/data_facts.h"

#include "cluster/fitness/live_tolerance.h"
#include "cluster/fitness/roster.h"
#include "cluster/members/hosts.h"

/* The census spares the callers a walk through their images while each one has a host. */
static bool may_lack_hosts(struct cluster *c, const json_t *hosts)
{
    struct live_tolerance live;
    live_tolerance_of(c, hosts, &live);
    for (size_t i = 0; i < live.t.group_count; i++) {
        if ((tolerance_lacks(&live.t, &live.t.groups[i]) & LACK_HOST) != 0) {
            return true;
        }
    }
    return !live.counted;
}

void data_facts_op(struct cluster_op *op)
{
    json_auto_t *hosts = roster_read(op->c);
    if (hosts == NULL) {
        hosts_fail(op);
        return;
    }
    bool some = may_lack_hosts(op->c, hosts);
    op_done(op, 0, json_pack("{s:O,s:b}", "hosts", hosts, "some_unavailable", some), NULL);
}
