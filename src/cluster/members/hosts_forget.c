/* Several parts keep a table with room for CLUSTER_HOSTS_MAX hosts. Over the years more hosts than
 * that may join and leave, so those that have left must give their places up. */
#include "cluster/health.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/hosts.h"
#include "cluster/probes/reach.h"

static void forget(struct cluster *c, uint64_t id)
{
    health_forget(c, id);
    reach_forget(c, id);
    duplicate_process_forget(c, id);
}

void hosts_forget(struct cluster *c, const struct hosts *hosts)
{
    hosts_each_record(h, hosts) {
        if (h->state == HOST_LEFT) {
            forget(c, h->id);
        }
    }
}
