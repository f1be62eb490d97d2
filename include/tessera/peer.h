/* Talk between hosts: framed calls over mutual TLS (port 9293), and the consensus links (port
 * 9294).
 *
 * A call is one request frame and one reply frame, matched by number. Many calls may be open on one
 * connection. Each loop has its own `peer_client`, which connects when it is first needed. The code
 * above sees only struct peer_net, which the simulator implements with messages.
 *
 * A frame (docs/internals/protocol.md) has: version u8, type u8, flags u16, call u32, length u32,
 * and then `length` bytes. These are a u32 with the length of the head, the head (JSON or binary,
 * up to 64 KiB, or 2 MiB for forwarded commands), and the body (up to 16 MiB: a chunk, or the
 * manifest of a 2 TiB image). Thread: the loop's. */
#ifndef TESSERA_PEER_H
#define TESSERA_PEER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/sys/loop.h"

/* X(name, number) */
#define PEER_CALLS(X)                                                                 \
    X(PING, 1)          /* nothing; the connection's end shows the host's */          \
    X(CHUNK_HAVE, 2)    /* which of these chunks (under this session) do you lack? */ \
    X(CHUNK_PUT, 3)     /* one chunk under a session */                               \
    X(CHUNK_GET, 4)     /* one chunk */                                               \
    X(MANIFEST_GET, 5)  /* one manifest */                                            \
    X(SEAL, 6)          /* are all chunks here? then be a replica */                  \
    X(SESSION_END, 7)   /* end a session's reservations */                            \
    X(REPORT, 8)        /* host -> leader: its state, twice a second */               \
    X(LEASE, 9)         /* admin endpoint -> leader: renew the lease */               \
    X(JOIN, 10)         /* a joining host's request, passed on to the leader */       \
    X(CONTROL, 11)      /* a JSON call of another host's cluster service */           \
    X(HELLO, 12)        /* what the two ends of a connection understand */            \
    X(PIECE_KEEP, 13)   /* this sealed manifest is that piece of an upload */         \
    X(PIECE_LIST, 14)   /* which pieces of an upload do you keep? */                  \
    X(TRACE, 15)        /* the request for which image data moves between us */       \
    X(CHECK, 16)        /* read and hash a slice of your replica */                   \
    X(GRANT, 17)        /* cache -> host: may I read this image? */                   \
    X(SOURCES, 18)      /* cache -> host: who has these chunks? */                    \
    X(CACHE_REPORT, 19) /* cache -> host: its state and its images */                 \
    X(RENEW, 20)        /* cache -> host: a new certificate */                        \
    X(CACHE_CHUNK, 21)  /* cache -> host or cache: one chunk under a grant */         \
    X(NEED, 22)         /* does anything on your host need what my trash has? */      \
    X(SEAL_STEPS, 23)   /* how far has the seal of this session got? */               \
    X(CHUNK_PULL, 24)   /* fetch this chunk from that host, under a session */

enum peer_call_type {
#define X(name, number) PEER_##name = number,
    PEER_CALLS(X)
#undef X
        PEER_CALL_MAX = 32
};

enum { PEER_HEAD_MAX = 2 * 1024 * 1024, PEER_BODY_MAX = 16 * 1024 * 1024 };

/* The id of a cache (cache/protocol.h) has this bit, and no higher one, so that every reader of
 * JSON keeps it exact. A server refuses a cache all calls but PING, HELLO and those marked above,
 * with TSR_EFORBIDDEN. */
#define PEER_CACHE_BIT (UINT64_C(1) << 52)
static inline bool peer_is_cache(uint64_t id)
{
    return id >> 52 == 1;
}

struct peer_bytes {
    const void *data;
    size_t size;
};

struct peer_call;
/* @status 0: the reply has code 0. Otherwise it is the peer's error code, or TSR_ECONNECT,
 * TSR_ETIMEOUT or TSR_EPROTO. @head and @body are valid during the callback. */
typedef void (*peer_call_cb)(struct peer_call *call, int status, struct peer_bytes head,
                             struct peer_bytes body);
/* A request. The caller owns it and its memory, and may not touch them until the callback. */
struct peer_call {
    uint64_t host_id;
    enum peer_call_type type;
    struct peer_bytes head, body;
    /* How long the call may go without progress; 0 = 10 s. Bulk data makes progress while its own
     * bytes travel, or those ahead of it on the connection, so its size needs no allowance. */
    uint64_t timeout_ms;
    bool more; /* another call of this type to this host follows at once (see peer_request) */
    /* A chunk can travel as a zstd frame (sys/chunk_codec.h), if the peer's release knows that. */
    struct peer_bytes zstd_body; /* is then sent instead of `body`, unless it is empty */
    bool sent_zstd;              /* for the callback: the frame was sent */
    bool takes_zstd;    /* the reply's body may then be a frame; only for a call without a body */
    bool reply_is_zstd; /* for the callback: it is one */
    /* The caller hashes the chunk that it asks for, so the peer need not. After a mismatch it must
     * ask again without this, so that the peer finds its damaged copy. */
    bool caller_hashes;
    /* Memory of the caller, or NULL. A reply's body of exactly `reply_size` bytes, or a shorter
     * frame, may be received there. After a failure its content is undefined. */
    void *reply_memory;
    size_t reply_size;
    peer_call_cb cb;
    void *arg;
    size_t received; /* bytes of the reply so far, as they travel; the caller may read it */
    /* When it began, and when it last made progress. The caller may read both, and may advance
     * `moved_ms` if it learns in another way that the peer is working on the call. */
    uint64_t began_ms, moved_ms;
    uint64_t turn_ms; /* private: when it last waited for an earlier call */
    void *state[8];   /* private */
};

/* How the layers above call other hosts. */
struct peer_net;
struct peer_net_ops {
    void (*call)(struct peer_net *net, struct peer_call *call);
    void (*cancel)(struct peer_net *net, struct peer_call *call);
};
struct peer_net {
    const struct peer_net_ops *ops;
    struct loop *loop;
};
/* Starts a call. The callback runs exactly once, later, on the net's loop. A call that is made
 * while the connection is being opened waits for it. If the connection fails, all calls that waited
 * for it or used it get TSR_ECONNECT, and they are not sent again. TSR_ETOOBIG: head or body exceed
 * their limit. */
void peer_call_start(struct peer_net *net, struct peer_call *call);
/* The callback runs soon with TSR_ECANCELED, unless it has run already. Canceling a CACHE_CHUNK
 * that was sent closes its connection, which is the only way to stop the sender. */
void peer_call_cancel(struct peer_net *net, struct peer_call *call);

/* For implementations of peer_net. Bulk data has just moved on the connection of @call. It belongs
 * to a call that began at @began_ms, which may be @call itself. */
void peer_call_note_traffic(struct peer_call *call, uint64_t began_ms, uint64_t now_ms);
/* For the same: how long @call may still wait. 0: it has timed out. */
uint64_t peer_call_time_left(const struct peer_call *call, uint64_t now_ms);

/* A request from another host. The handler answers exactly once with peer_reply, now or later, on
 * the same loop. The data is valid until then. */
struct peer_request {
    uint64_t from_host; /* as its certificate says */
    enum peer_call_type type;
    struct peer_bytes head, body;
    /* The caller has announced another such request, and the server has memory for it. So the
     * handler may work on both together. This is only a hint: the other one may never come. */
    bool more;
    bool is_zstd;       /* `body` is a zstd frame */
    bool takes_zstd;    /* the reply's body may be one (peer/chunk_reply.h) */
    bool reply_is_zstd; /* the handler sets this if it is */
    bool caller_hashes; /* as in peer_call */
    struct loop *loop;
    void (*reply)(struct peer_request *req, int code, struct peer_bytes head,
                  struct peer_bytes body);
    /* May be NULL: then `reply` copies the body, which is released at once. */
    void (*reply_owned)(struct peer_request *req, int code, struct peer_bytes head,
                        struct peer_bytes body, void (*release)(void *arg), void *arg);
    /* May be NULL. Returns memory for a body of up to @size bytes that `reply` need not copy, or
     * NULL. It belongs to the request, and is aligned to pages if it is large. Call it once. */
    void *(*reply_memory)(struct peer_request *req, size_t size);
};
/* Sends the reply, and copies head and body. @req is gone afterwards. @code: 0 or a TSR_ code. */
void peer_reply(struct peer_request *req, int code, struct peer_bytes head, struct peer_bytes body);
/* The same without copying @body, for replies as large as a chunk. @body must stay unchanged until
 * @release(@arg) has run. That happens exactly once, on the request's loop, even if the connection
 * is gone. @head is copied. @body must not be in the request's own memory, which is freed by this
 * call. */
void peer_reply_owned(struct peer_request *req, int code, struct peer_bytes head,
                      struct peer_bytes body, void (*release)(void *arg), void *arg);

typedef void (*peer_handler_fn)(void *arg, struct peer_request *req);
/* Which handler serves which call. The table is filled before the servers start, and all loops
 * share it. */
struct peer_service {
    struct {
        peer_handler_fn fn;
        void *arg;
    } handlers[PEER_CALL_MAX];
};
void peer_serve(struct peer_service *service, enum peer_call_type type, peer_handler_fn fn,
                void *arg);

/* --- the real network ----------------------------------------------------------------------- */
struct tls;

/* Tells the peer address of a host. It is called for each connection; false means unknown. Thread:
 * the loop's. */
typedef bool (*peer_address_fn)(void *arg, uint64_t host_id, char *out, size_t size);

/* The common name of a certificate: "host-<decimal id>.<cluster id>", or "cache-..." for the id of
 * a cache. */
void peer_cert_name(uint64_t host_id, const char *cluster_id, char out[128]);
/* Accepts hosts only. */
bool peer_cert_parse(const char *name, const char *cluster_id, uint64_t *host_id_out);
/* Accepts hosts and caches. */
bool peer_cert_parse_any(const char *name, const char *cluster_id, uint64_t *id_out);

struct peer_client;
/* @tls: a client context with ALPN "tessera-peer/1". There are up to 2 connections to each host. */
int peer_client_new(struct loop *loop, struct tls *tls, const char *cluster_id,
                    peer_address_fn address, void *arg, struct peer_client **out);
struct peer_net *peer_client_net(struct peer_client *client);
/* Calls @cb with the client's @arg when another host closes a connection, which means that its
 * process ended. Thread: the loop's. */
void peer_client_on_ended(struct peer_client *client, void (*cb)(void *arg));
void peer_client_set_tls(struct peer_client *client, struct tls *tls);
/* Closes all connections. Calls that were sent get TSR_ECONNECT, and later ones connect again. */
void peer_client_disconnect(struct peer_client *client);
/* Frees memory that was not needed since the last call (bufpool_shrink), and closes idle
 * connections to caches. Thread: the loop's. */
void peer_client_shrink(struct peer_client *client);
/* Pending calls and all later ones get TSR_ECANCELED. The client exists until it is closed. */
void peer_client_stop(struct peer_client *client);
/* Stops the client, frees it when its calls have ended, and then runs @cb. */
void peer_client_close(struct peer_client *client, void (*cb)(void *arg), void *arg);

struct peer_server;
/* @tls: a server context that demands a certificate. @buffer_bytes limits the bodies that this loop
 * holds at once, of requests and replies. A connection that would exceed it is not read until
 * others have been answered. This never deadlocks, because each connection may always have one
 * body, and small calls never wait for it. */
int peer_server_new(struct loop *loop, struct tls *tls, const char *cluster_id, const char *address,
                    const struct peer_service *service, size_t buffer_bytes,
                    struct peer_server **out, struct err *err);
unsigned peer_server_port(const struct peer_server *server);
/* New connections use another certificate from now on. */
void peer_server_set_tls(struct peer_server *server, struct tls *tls);
void peer_server_shrink(struct peer_server *server); /* as peer_client_shrink */
/* @cb runs after the connections are closed and handlers have answered all their requests; these
 * replies are not sent. */
void peer_server_close(struct peer_server *server, void (*cb)(void *arg), void *arg);

/* --- consensus links (control loop) --------------------------------------------------------- */
struct consensus_net;
struct consensus;
struct raft_links; /* implements struct consensus_net's ops; see src/peer/raft_link.c */

/* Identifies one run of a host's process, so that two processes under one raft id can be told
 * apart. @starts increases with every start on the same disk. @mark is random; 0 means that the
 * process tells nothing. @log_end is the last index in its log when it began. */
struct peer_life {
    uint64_t starts, mark, log_end;
};

/* The links between the consensus modules. Each pair of hosts has one ordered connection in each
 * direction, with ALPN "tessera-raft/1". The first frame has the raft id, the life, the cluster id
 * and the host's own address. The daemon passes consensus_receive and consensus_disconnected as
 * @receive and @disconnected, because peer/ is below consensus/. */
struct raft_link_options {
    struct loop *loop;
    struct tls *server_tls, *client_tls;
    const char *cluster_id;
    const char *listen;
    uint64_t self; /* raft id */
    const char *address;
    int (*receive)(void *arg, uint64_t from, const void *data, size_t size);
    void (*disconnected)(void *arg, uint64_t from);
    /* Decides whether a process with this life may speak as @from: 0, or the error code that it
     * gets. @live: another process was heard under that id within the last two seconds. NULL: every
     * process may. */
    int (*admit)(void *arg, uint64_t from, const struct peer_life *life, bool live);
    /* The host of @to refused this process. TSR_ECONNECT: its process has ended, because its
     * connections have closed and its port refuses new ones. The link tries again. May be NULL. */
    void (*refused)(void *arg, uint64_t to, int code);
    void *arg;
};
int raft_links_new(const struct raft_link_options *options, struct raft_links **out,
                   struct err *err);
/* Changes what this process tells about itself. */
void raft_links_set_life(struct raft_links *links, const struct peer_life *life);
unsigned raft_links_port(const struct raft_links *links);
void raft_links_send(struct raft_links *links, uint64_t to, const char *address, const void *data,
                     size_t size);
/* The address that @to reports for itself. The link tries it in turn with the address that comes
 * with each message. */
void raft_links_note_address(struct raft_links *links, uint64_t to, const char *address);
size_t raft_links_queued(const struct raft_links *links, uint64_t to);
/* Whether this host reaches no other host, and at least one has shown certificates of an authority
 * that this host does not trust, for a while. */
bool raft_links_distrusted(const struct raft_links *links);
void raft_links_set_tls(struct raft_links *links, struct tls *server_tls, struct tls *client_tls);
/* `receive` and `disconnected` are not called any more. @cb runs when all connections are
 * closed. */
void raft_links_close(struct raft_links *links, void (*cb)(void *arg), void *arg);

/* --- counters of the process (rows of base/metric.h) --------------------------------- */
struct peer_counters {
    uint64_t bad_frames; /* connections closed because of garbage, size or version */
    /* connections closed because the certificate is of another host or cluster */
    uint64_t bad_names;
    uint64_t stalled; /* connections closed because no data moved */
    /* consensus messages dropped, because the queue was full or there was no connection */
    uint64_t raft_dropped;
};
/* Thread: any. */
void peer_counters(struct peer_counters *out);

#endif
