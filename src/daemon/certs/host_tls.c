/* The TLS contexts of this host: what it shows to clients and to other hosts, and whom it accepts.
 * They are opened at the start, and again whenever the host's certificate or the authorities
 * change. New connections then use the new ones, and those that are open go on.
 *
 * After a restore or a recovery, the names of the protocols between hosts end with the generation's
 * id. A server refuses every other name in the handshake, and so do the releases that know no
 * generations. This alone keeps generations apart, even if they share their authority. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/certs/cert_store.h"
#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

/* Another host that only trusts an authority of before needs the link to it. */
static char *shown_to_hosts(const struct daemon *d)
{
    struct buf text;
    buf_init(&text);
    tsr_assert(buf_printf(&text, "%s\n%s", d->host.files.cert_pem,
                          d->trust.link != NULL ? d->trust.link : "") == 0);
    char *out = tsr_need(strdup((const char *)text.data));
    buf_free(&text);
    return out;
}

static int open_one(struct daemon *d, const char *cert, enum tls_role role, const char *protocol,
                    struct tls **out, struct err *err)
{
    char alpn[64];
    const char *generation = lineage_id(&d->host.files.lineage);
    (void)snprintf(alpn, sizeof(alpn), "%s%s%s", protocol, generation[0] != '\0' ? "/" : "",
                   generation);
    struct tls_options options = {
        .role = role,
        .cert_pem = cert,
        .key_pem = d->host.files.key_pem,
        .ca_pem = d->host.files.ca_pem,
        .known_pem = d->trust.known,
        .verify_peer = true,
        /* the membership says who belongs to the cluster, whatever this host's clock shows */
        .any_time = true,
        .alpn = alpn,
    };
    return tls_new(&options, out, err);
}

static void links_close(struct link_tls *links)
{
    tls_unref(links->peer_server);
    tls_unref(links->peer_client);
    tls_unref(links->raft_server);
    tls_unref(links->raft_client);
    *links = (struct link_tls){0};
}

static int links_open(struct daemon *d, struct link_tls *out, struct err *err)
{
    char_auto_t *cert = shown_to_hosts(d);
    int rv = 0;
    *out = (struct link_tls){0};
    if ((rv = open_one(d, cert, TLS_SERVER, "tessera-peer/1", &out->peer_server, err)) != 0 ||
        (rv = open_one(d, cert, TLS_CLIENT, "tessera-peer/1", &out->peer_client, err)) != 0 ||
        (rv = open_one(d, cert, TLS_SERVER, "tessera-raft/1", &out->raft_server, err)) != 0 ||
        (rv = open_one(d, cert, TLS_CLIENT, "tessera-raft/1", &out->raft_client, err)) != 0) {
        links_close(out);
    }
    return rv;
}

int host_tls_peer_client(struct daemon *d, struct tls **out, struct err *err)
{
    return open_one(d, d->host.files.cert_pem, TLS_CLIENT, "tessera-peer/1", out, err);
}

int host_tls_open(struct daemon *d, struct err *err)
{
    int rv = cert_uses_load(d, &d->cfg, &d->certs, &d->api_tls, err);
    return rv == 0 ? links_open(d, &d->link_tls, err) : rv;
}

void host_tls_close(struct daemon *d)
{
    tls_unref(d->api_tls);
    d->api_tls = NULL;
    links_close(&d->link_tls);
}

/* The authority's key is in the store, which may need a connection to the others first (rejoin). */
int host_tls_renew(struct daemon *d, struct err *err)
{
    (void)installed_follow(d);
    if (!certificate_renew(d, &d->cfg) && !d->tls_due) {
        return 0;
    }
    (void)cert_store_now(d); /* after a failure it is tried again while the host runs */
    host_tls_close(d);
    d->tls_due = false;
    return host_tls_open(d, err);
}

/* --- while running -------------------------------------------------------------------------- */

struct worker_links {
    struct task task;
    struct worker *w;
    struct tls *server, *client;
};

static void worker_take(struct task *task)
{
    struct worker_links *t = container_of(task, struct worker_links, task);
    peer_server_set_tls(t->w->peer_server, t->server);
    peer_client_set_tls(t->w->peers, t->client);
    tls_unref(t->server);
    tls_unref(t->client);
    free(t);
}

int host_tls_links(struct daemon *d, struct err *err)
{
    struct link_tls next;
    int rv = links_open(d, &next, err);
    if (rv != 0) {
        return rv;
    }
    links_close(&d->link_tls);
    d->link_tls = next;
    raft_links_set_tls(d->links, next.raft_server, next.raft_client);
    peer_client_set_tls(d->peers, next.peer_client);
    for (unsigned i = 0; i < d->worker_count; i++) {
        struct worker_links *t = tsr_need(calloc(1, sizeof(*t)));
        *t = (struct worker_links){.task = {.run = worker_take},
                                   .w = &d->workers[i],
                                   .server = next.peer_server,
                                   .client = next.peer_client};
        tls_ref(t->server);
        tls_ref(t->client);
        loop_post(d->workers[i].loop, &t->task);
    }
    return 0;
}
