/* The TLS contexts of a cache. As between hosts, the dates in certificates do not count, so a
 * hypervisor with a wrong clock, or one that was off for months, still reaches its cluster. */
#include <stdio.h>

#include "daemon/cache/role.h"
#include "daemon/certs/cert_use.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

static int open_api(struct cache_role *r, const struct config *cfg, const struct tls_options *own,
                    struct tls **out, struct err *err)
{
    if ((cfg != NULL ? cfg : r->cfg)->api_cert_file[0] == '\0') {
        struct tls_options options = {
            .role = TLS_SERVER, .cert_pem = own->cert_pem, .key_pem = own->key_pem};
        return tls_new(&options, out, err);
    }
    if (cfg != NULL) {
        return settings_api_tls(r->d, cfg, out, err);
    }
    tls_ref(r->api_tls);
    *out = r->api_tls;
    return 0;
}

/* An image host's API may show the operator's certificate, which the cluster then names. */
static int open_proxy(const json_t *hosts, const struct tls_options *own, struct tls **out,
                      struct err *err)
{
    buf_auto_t known = {0};
    (void)buf_printf(&known, "%s\n", own->known_pem);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        (void)buf_printf(&known, "%s\n", json_str_or(json_array_get(hosts, i), "api_cert", ""));
    }
    struct tls_options options = {
        .role = TLS_CLIENT, .ca_pem = own->ca_pem, .known_pem = known.data, .any_time = true};
    return known.failed ? TSR_ENOMEM : tls_new(&options, out, err);
}

static void note_api_file(struct cache_role *r, const char *path)
{
    char_auto_t *chain = NULL;
    if (path[0] == '\0' || cert_use_read_pem(path, &chain, NULL) != 0 ||
        cert_chain_outline(chain, &r->api_file, NULL) != 0) {
        r->api_file = (struct cert_facts){0};
    }
}

static void replace(struct tls **used, struct tls *next, bool take)
{
    tls_unref(take ? *used : next);
    *used = take ? next : *used;
}

struct contexts {
    struct tls *api, *proxy, *server, *client;
};

/* After a failure, @out has those that were made until then. */
static int open_contexts(struct cache_role *r, const json_t *identity, const struct config *cfg,
                         struct contexts *out, struct err *err)
{
    const json_t *authority = json_obj(identity, "authority");
    const char *generation = json_str_or(identity, "generation", "");
    buf_auto_t chain = {0};
    char alpn[64];
    (void)snprintf(alpn, sizeof(alpn), "tessera-peer/1%s%.40s", generation[0] != '\0' ? "/" : "",
                   generation);
    int rv = buf_printf(&chain, "%s\n%s", json_str(identity, "cert"),
                        json_str_or(authority, "link", ""));
    if (rv != 0) {
        return rv;
    }
    struct tls_options own = {.role = TLS_SERVER,
                              .cert_pem = chain.data,
                              .key_pem = json_str(identity, "key"),
                              .ca_pem = json_str(authority, "trusted"),
                              .known_pem = json_str_or(authority, "known", ""),
                              .verify_peer = true,
                              .any_time = true,
                              .alpn = alpn};
    rv = tls_new(&own, &out->server, err);
    if (rv != 0) {
        return rv;
    }
    own.role = TLS_CLIENT;
    rv = tls_new(&own, &out->client, err);
    if (rv != 0) {
        return rv;
    }
    rv = open_proxy(json_arr(identity, "hosts"), &own, &out->proxy, err);
    return rv != 0 ? rv : open_api(r, cfg, &own, &out->api, err);
}

int role_tls_open(struct cache_role *r, const json_t *identity, const struct config *cfg,
                  struct err *err)
{
    struct contexts next = {0};
    int rv = open_contexts(r, identity, cfg, &next, err);
    if (rv == 0 && r->front != NULL && !r->stopping) {
        http_server_set_tls(r->front, next.api);
        http_proxy_set_tls(r->proxy, next.proxy);
        peer_server_set_tls(r->peer_server, next.server);
        peer_client_set_tls(r->peers, next.client);
    }
    if (rv == 0 && cfg != NULL) {
        note_api_file(r, cfg->api_cert_file);
    }
    replace(&r->api_tls, next.api, rv == 0);
    replace(&r->proxy_tls, next.proxy, rv == 0);
    replace(&r->server_tls, next.server, rv == 0);
    replace(&r->client_tls, next.client, rv == 0);
    return rv;
}

void role_tls_close(struct cache_role *r)
{
    tls_unref(r->api_tls);
    tls_unref(r->proxy_tls);
    tls_unref(r->server_tls);
    tls_unref(r->client_tls);
}
