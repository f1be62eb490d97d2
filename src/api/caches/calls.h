/* The peer calls of caches (cache/protocol.h), as an image host answers them. They are part of
 * api/ because a grant is judged exactly like a download. Thread: the loop of the call. */
#ifndef API_CACHES_CALLS_H
#define API_CACHES_CALLS_H

#include "api/request.h"
#include "tessera/cache/protocol.h"
#include "tessera/cluster/caches.h"

/* A call with a JSON head, from a cache that is in the records. */
struct cache_call {
    struct peer_request *req;
    struct api *api;
    const struct cache_signer *signer;
    json_t *head, *cache;
    bool current;   /* a majority has answered this host since the call arrived */
    json_t *answer; /* the head of a successful reply */
    /* private */
    struct meta_barrier barrier;
    struct cluster_call cluster;
    struct meta_submit submit;
};
/* Replies, and frees the call. @err may be NULL. */
void cache_call_end(struct cache_call *call, int status, struct peer_bytes body,
                    const struct err *err);

/* grant.c */
void cache_call_grant(struct cache_call *call);

/* sent.c: the `subject` of a user's grant. NULL: this host reports no downloads. */
json_t *cache_call_subject(const struct cache_call *call, const struct caller *caller,
                           const json_t *record);
/* Stores the `sent` of a report whose answer is complete otherwise, and replies. */
void cache_call_store_sent(struct cache_call *call);

/* chunk_sender.c: sends chunks under grants that were checked. All loops share it. */
struct chunk_sender;
struct chunk_sender *chunk_sender_new(struct chunks *chunks);
void chunk_sender_free(struct chunk_sender *sender);
/* Answers @req. @rate: bytes a second for all caches together; 0: no limit. */
void chunk_sender_send(struct chunk_sender *sender, struct replica_ctx *ctx,
                       struct peer_request *req, const struct chunk_id *manifest, uint32_t number,
                       int64_t rate);

#endif
