/* What a host does when its connections to other hosts have news for it. */
#include <stdio.h>

#include "host/parts.h"
#include "tessera/base/log.h"
#include "tessera/base/raft_id.h"
#include "tessera/host/arrive.h"

/* --- consensus ------------------------------------------------------------------------------ */

int host_link_receive(void *arg, uint64_t from, const void *data, size_t size)
{
    struct local_host *h = arg;
    return h->consensus != NULL ? consensus_receive(h->consensus, from, data, size) : 0;
}

void host_link_disconnected(void *arg, uint64_t from)
{
    struct local_host *h = arg;
    if (h->consensus != NULL) {
        consensus_disconnected(h->consensus, from);
    }
    if (h->cluster != NULL) {
        cluster_disconnected(h->cluster, from);
    }
}

int host_link_admit(void *arg, uint64_t from, const struct peer_life *life, bool live)
{
    struct local_host *h = arg;
    return h->cluster != NULL ? cluster_admit(h->cluster, from, life, live) : 0;
}

void host_link_refused(void *arg, uint64_t to, int code)
{
    struct local_host *h = arg;
    if (code == TSR_ECONNECT) {
        if (h->consensus != NULL) {
            consensus_peer_ended(h->consensus, to);
        }
        return;
    }
    log_warn("daemon", "host=%llu refuses this process: %s", (unsigned long long)raft_id_host(to),
             code == TSR_EEXIST ? "another one of this host is alive"
                                : "its disk is a copy or old");
    if (h->cluster != NULL) {
        cluster_life_refused(h->cluster, code);
    }
}

/* --- calls ---------------------------------------------------------------------------------- */

bool host_peer_address(void *arg, uint64_t host_id, char *out, size_t size)
{
    struct local_host *h = arg;
    struct meta_view *view = NULL;
    json_auto_t *host = NULL;
    if (h->rejoin != NULL) {
        return rejoin_address(h->rejoin, host_id, out, size);
    }
    if (h->meta == NULL || meta_view_open(h->meta, &view) != 0) {
        return false;
    }
    int rv = meta_host_get(view, host_id, &host);
    meta_view_close(view);
    const char *address = rv == 0 ? json_str(host, "peer_address") : NULL;
    if (address != NULL) {
        (void)snprintf(out, size, "%s", address);
    }
    return address != NULL || arrive_address(h, host_id, out, size);
}

void host_peer_ended(void *arg)
{
    struct local_host *h = arg;
    if (h->cluster != NULL) {
        cluster_parted(h->cluster);
    }
}
