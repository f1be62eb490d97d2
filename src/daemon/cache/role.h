/* The state of tesserad with role = cache. Everything runs on the control loop, and only files and
 * digests go to pools. Of struct daemon, a cache uses the settings and the addresses. */
#ifndef DAEMON_CACHE_ROLE_H
#define DAEMON_CACHE_ROLE_H

#include "daemon/daemon.h"
#include "daemon/metrics_port.h"
#include "tessera/base/list.h"
#include "tessera/cache/cache.h"
#include "tessera/cache/protocol.h"
#include "tessera/cache/swarm.h"
#include "tessera/http/proxy.h"

struct cache_role;

/* The calls to the image hosts, one at a time, and what they have shown. */
struct reporter {
    struct timer timer;
    struct peer_call call;
    char *head;    /* of the running call; NULL: there is none */
    char *new_key; /* for which a certificate is being requested */
    size_t host, tried;
    bool again;    /* something has changed during the call */
    bool heard;    /* a report was answered since the start */
    bool removed;  /* the cluster does not know this cache */
    bool disowned; /* a host of this round says so */
    int failure;   /* why no host answered in the last round, or 0 */
    uint64_t began_ms, heard_ms, renew_after_ms;
    int64_t hosts_us; /* the hosts' time at heard_ms */
    size_t asked;     /* questions about the generation so far */
    uint64_t ask_after_ms;
    bool hinted; /* the TLS contexts try a later generation */
    void (*finished)(struct cache_role *r);
    uint64_t finish_by_ms;
};

/* Replies that a boot needs while no image host answers, the oldest first. */
struct records {
    struct list list;
    size_t bytes;
};

/* upload.c */
struct uploads {
    struct list list;
    struct timer timer;
    void (*closed)(void *role); /* not NULL: the cache waits for their end */
    json_t *notes;              /* upload_notes.c: {grant: image} */
    bool writing;
    unsigned borrowed; /* pieces, of the budget of sender.h */
};

struct cache_role {
    struct daemon *d;
    struct loop *loop;
    struct config reloaded;
    const struct config *cfg; /* the newest settings */
    struct pool *disk_pool, *cpu_pool, *identity_pool;
    struct pool *encoder_pool; /* one thread for all uploads, as the other cores are the guests' */

    json_t *identity; /* certs/cache.json (docs/formats.md); NULL: it has not joined */
    json_t *stored;   /* what is on the disk */
    bool storing;
    int store_failure;
    char cluster_id[UUID_TEXT + 1];
    struct tls *api_tls, *proxy_tls, *server_tls, *client_tls;
    struct cert_facts api_file; /* of api_cert_file; until_s is 0 without one */

    struct http_server *local, *front;
    struct metrics_port metrics;
    struct http_proxy *proxy;
    struct records records;
    struct uploads uploads;
    struct peer_client *peers;
    struct peer_service service;
    struct peer_server *peer_server;
    struct swarm *swarm;
    struct cache *cache;
    char images_dir[PATH_BYTES];
    struct reporter reporter;
    struct timer rest_timer;
    json_t *logged; /* the codes of the troubles that the log has */
    bool joining, stopping, restart;
};

/* identity.c. TSR_ENOENT: this cache has not joined. TSR_ECORRUPT, TSR_ENOTSUP. */
int role_identity_load(struct cache_role *r, struct err *err);
/* A copy of @identity (may be NULL) with what an image host's @reply says, and with @key_pem unless
 * that is NULL. NULL: the result would be incomplete. Any thread. */
json_t *role_identity_merge(const json_t *identity, const json_t *reply, const char *key_pem);
/* Blocks. Any thread. */
int role_identity_write(const char *data_dir, const json_t *identity);
/* Takes the result of role_identity_merge into use, and stores it in the background. */
int role_identity_update(struct cache_role *r, const json_t *reply, const char *key_pem);

/* tls.c: replaces all TLS contexts, or none. With @cfg NULL, api_cert_file is not read again. */
int role_tls_open(struct cache_role *r, const json_t *identity, const struct config *cfg,
                  struct err *err);
void role_tls_close(struct cache_role *r);

/* hosts.c. @role is a struct cache_role. */
size_t role_hosts(void *role, uint64_t *out, size_t max);
size_t role_hosts_working(void *role); /* how many of these have no known fault; they come first */
bool role_peer_address(void *role, uint64_t id, char *out, size_t size);
size_t role_api_address(void *role, size_t n, char out[HTTP_PROXY_ADDRESS]);
/* The image hosts' time, or this machine's before the first report. */
int64_t role_now_us(const struct cache_role *r);
int role_grant_key(const struct cache_role *r, uint8_t out[CACHE_KEY_SIZE]);
int role_admit(void *role, const struct peer_request *req, struct chunk_id *manifest_out,
               uint32_t *number_out);

/* report.c */
void role_report_start(struct cache_role *r);
void role_report_soon(void *role);
bool role_is_ready(const struct cache_role *r);
/* After the last request: tells a host of the remaining downloads. @cb may run within this call. */
void role_report_finish(struct cache_role *r, void (*cb)(struct cache_role *r));
/* generation.c: no host has answered a report. */
void role_generation_ask(struct cache_role *r);

/* troubles.c: [{code, message}]. @for_hosts leaves out what the image hosts see themselves. */
json_t *role_troubles(const struct cache_role *r, bool for_hosts);
/* Logs and reports those that have begun or ended. */
void role_troubles_log(struct cache_role *r);

/* front.c: the port for the clients on this machine. */
int role_front_open(struct cache_role *r, struct err *err);
/* Whether a server may see this machine's requests. */
bool role_accepts(void *role, const struct conn *conn);
void role_pass(void *role, struct http_req *req);
/* Takes the reference to @body. */
void role_reply_json(struct http_req *req, int status, json_t *body);
void role_reply_error(struct http_req *req, int code, const char *message);

/* records.c */
void records_note(struct records *records, const struct http_req *req, int status, const char *body,
                  size_t size);
/* False: the request is untouched, because there is no reply that its sender may have. */
bool records_answer(struct records *records, struct cache *cache, struct http_req *req);
void records_free(struct records *records);

/* local.c: the local socket. */
int role_local_open(struct cache_role *r, struct err *err);
/* metrics.c: metrics_listen. */
int role_metrics_open(struct cache_role *r, struct err *err);
/* join.c: POST /v1/join-cluster. */
void role_join(struct cache_role *r, struct http_req *req);
/* run.c: lets requests finish, and then ends the process or starts it again. */
void role_stop(struct cache_role *r, bool restart);

#endif
