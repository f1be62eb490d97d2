/* Apart from hosts.c, which the API links without the calls of the cluster. */
#include "cluster/internal.h"
#include "cluster/members/hosts.h"

json_t *hosts_read_for(struct cluster_op *op)
{
    json_t *hosts = hosts_read(op->c);
    if (hosts == NULL) {
        op_fail(op, TSR_EUNAVAILABLE, "The hosts' records cannot be read.");
    }
    return hosts;
}
