/* The host's TLS connections to other hosts: for consensus, and for calls. */
#include "daemon/env.h"
#include "tessera/base/assert.h"

/* --- consensus ------------------------------------------------------------------------------ */

static void net_send(struct consensus_net *net, uint64_t to, const char *address, const void *data,
                     size_t size)
{
    struct daemon *d = container_of(net, struct daemon, net);
    raft_links_send(d->links, to, address, data, size);
}

static size_t net_queued(struct consensus_net *net, uint64_t to)
{
    struct daemon *d = container_of(net, struct daemon, net);
    return raft_links_queued(d->links, to);
}

static const struct consensus_net_ops net_ops = {.send = net_send, .queued = net_queued};

int links_listen(struct local_host *h, struct err *err)
{
    struct daemon *d = daemon_of(h);
    struct raft_link_options options = {
        .loop = d->control,
        .server_tls = d->link_tls.raft_server,
        .client_tls = d->link_tls.raft_client,
        .cluster_id = d->host.files.me.cluster_id,
        .listen = d->cfg.raft_listen,
        .self = d->host.files.me.raft_id,
        .address = d->host.addresses.raft_address,
        .receive = host_link_receive,
        .disconnected = host_link_disconnected,
        .admit = host_link_admit,
        .refused = host_link_refused,
        .arg = h,
    };
    d->net.ops = &net_ops;
    return raft_links_new(&options, &d->links, err);
}

void links_note_address(struct local_host *h, uint64_t raft_id, const char *address)
{
    raft_links_note_address(daemon_of(h)->links, raft_id, address);
}

/* --- calls ---------------------------------------------------------------------------------- */

int links_peer_client(struct daemon *d, struct loop *loop, struct peer_client **out)
{
    int rv = peer_client_new(loop, d->link_tls.peer_client, d->host.files.me.cluster_id,
                             host_peer_address, &d->host, out);
    if (rv == 0) {
        peer_client_on_ended(*out, host_peer_ended);
    }
    return rv;
}

int links_open_peers(struct local_host *h, struct peer_net **out)
{
    struct daemon *d = daemon_of(h);
    int rv = links_peer_client(d, d->control, &d->peers);
    *out = rv == 0 ? peer_client_net(d->peers) : NULL;
    return rv;
}

void links_close_peers(struct local_host *h, void (*cb)(void *arg), void *arg)
{
    peer_client_close(daemon_of(h)->peers, cb, arg);
}

/* The names of the protocols end with the generation's id (certs/host_tls.c). */
int links_enter_generation(struct local_host *h, struct err *err)
{
    struct daemon *d = daemon_of(h);
    host_tls_close(d);
    int rv = host_tls_open(d, err);
    if (rv == 0 && d->peers != NULL) {
        peer_client_set_tls(d->peers, d->link_tls.peer_client);
        peer_client_disconnect(d->peers); /* from hosts of the earlier generation */
    }
    return rv;
}
