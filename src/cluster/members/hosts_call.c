/* Apart from hosts.c, which the API links without the calls of the cluster. */
#include "cluster/internal.h"
#include "cluster/members/hosts.h"
#include "cluster/members/private.h"
#include "tessera/meta.h"

const char hosts_unreadable[] = "the records of the hosts cannot be read";

int hosts_read(struct cluster *c, struct hosts **out)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *list = NULL;
    int rv = meta_view_open(c->o.meta, &view);
    if (rv == 0) {
        rv = host_memo_read(&c->members->records, view, &list);
    }
    *out = rv == 0 ? hosts_decode(list) : NULL;
    return rv;
}

struct hosts *hosts_read_names(struct cluster *c)
{
    struct hosts *hosts = NULL;
    return hosts_read(c, &hosts) == 0 ? hosts : NULL;
}

void hosts_fail(struct cluster_op *op)
{
    op_fail(op, TSR_EUNAVAILABLE, "%s", hosts_unreadable);
}

struct hosts *hosts_read_for(struct cluster_op *op)
{
    struct hosts *hosts = NULL;
    if (hosts_read(op->c, &hosts) != 0) {
        hosts_fail(op);
    }
    return hosts;
}

int hosts_read_one(struct cluster *c, uint64_t id, json_t **out)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(c->o.meta, &view);
    return rv != 0 ? rv : meta_host_get(view, id, out);
}
