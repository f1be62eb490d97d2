/* The HTTP APIs: Image API v2, Identity API v3, cluster API /v1, health. The code is thin: it
 * parses a request, calls one service, and renders the result. There is one `struct api` for each
 * worker loop. The daemon makes it and passes api_handle to http_server. Thread: that loop. */
#ifndef TESSERA_API_H
#define TESSERA_API_H

#include "tessera/cluster.h"
#include "tessera/http.h"
#include "tessera/identity.h"
#include "tessera/identity/keystone.h"
#include "tessera/image.h"

struct api;
struct config_list;
/* Everything that the APIs use. Borrowed; it must outlive the api. */
struct api_options {
    const struct config *config; /* the settings in use, which backups record; may be NULL */
    struct loop *loop;
    struct meta *meta; /* NULL: this host is not part of a cluster yet (only /v1/init, /v1/join) */
    /* the error message in that case; NULL or "": the host is in no cluster */
    const char *unformed;
    const unsigned *unformed_reason; /* the enum reason of that message, or NULL */
    struct identity *identity;
    struct keystone *keystone; /* for the tokens of an external Keystone; NULL: embedded identity */
    const char *keystone_uri;  /* the URL in replies to clients without a valid token */
    struct cluster *cluster;
    struct image_ctx *image;
    const char *public_endpoint, *internal_endpoint; /* "" = not set */
    const char *virtual_url; /* of the virtual IP, which the admin endpoint has; NULL or "": none */
    const char *region;
    const struct config_list *cors_origins; /* may be NULL */
    bool ui;                                /* the web UI is served */
    const char *redirect;                   /* virtual_ip_redirect; NULL: no */
    bool own_authority; /* clients need the certificate of the cluster's authority */
    const struct config_list *trusted_proxies; /* may be NULL */
    const struct policy_rules *rules;          /* the operator's own rules; NULL: none */
    const struct property_rules *properties;
    bool public_in_domain; /* public_scope = domain */
    const char *store_id;
    const char *host_name;
    uint64_t self;
    size_t json_body_max;
    size_t limit_default, limit_max;
    struct stale_limits stale;
    int64_t cache_serve_rate, cache_grant_ms;
    bool read_local; /* read_consistency = local */
    /* Brings this host into a cluster, and calls @cb on the loop. Only used on the local socket. */
    void (*form)(void *arg, const char *verb, const json_t *args, struct loop *loop,
                 void (*cb)(void *cb_arg, int status, json_t *result, const struct err *err),
                 void *cb_arg);
    /* Handles a joining host's request, which has a one-time secret instead of a user's token. */
    void (*admit)(void *arg, const json_t *args, struct loop *loop,
                  void (*cb)(void *cb_arg, int status, json_t *result, const struct err *err),
                  void *cb_arg);
    /* Says whether a reset of this host is needed, and with @start begins it. May be NULL. */
    int (*reset)(bool start, json_t **out, struct err *err);
    void *arg;
    const char *data_dir;        /* used with `form`: where an uploaded backup is stored */
    const atomic_bool *draining; /* /health/ready fails while set */
};
int api_new(const struct api_options *options, struct api **out);
/* Applies the settings that can change while running (endpoints, region, limits, consistency) from
 * @options, and keeps the rest. Texts are borrowed for the api's life. */
void api_reconfigure(struct api *api, const struct api_options *options);
/* Whether a part of a request will still call back on this loop. */
bool api_busy(const struct api *api);
void api_free(struct api *api); /* after its http_server is closed */
/* http_handler_fn: for TCP listeners, and for the local socket, where root and the group need no
 * token. */
void api_handle(void *api, struct http_req *req);
/* http_handler_fn: answers with the metrics, and checks neither the path nor a token. */
void api_scrape(void *api, struct http_req *req);

/* Serves the peer calls of caches (cache/protocol.h), on the loops of all APIs. */
struct api_caches_options {
    const uint8_t *cluster_key;
    struct chunks *chunks; /* NULL on a witness */
    uint64_t seed;         /* random */
    struct api *(*api_of)(void *arg, const struct loop *loop);
    void *arg;
};
void api_caches_serve(struct peer_service *service, const struct api_caches_options *options);
/* Call it when all peer servers are closed. */
void api_caches_serve_end(struct peer_service *service);

#endif
