/* Gives chunks to other caches. A chunk is named by its number in the granted manifest, so a grant
 * opens nothing else. Only what is on the disk is given, and nothing is fetched for others. */
#include "cache/data/private.h"

#include <stdlib.h>

#include "tessera/peer/chunk_reply.h"

struct gift {
    struct cache *cache;
    struct chunk_reply reply;
};

static const struct peer_bytes nothing;

static void gift_end(void *arg)
{
    struct gift *g = arg;
    if (g->reply.data != NULL) {
        bufpool_put(g->cache->send_buffers, g->reply.data);
    }
    swarm_send_end(g->cache->o.swarm);
    g->cache->busy--;
    free(g);
}

static void prepared(struct chunk_reply *reply, struct peer_bytes body)
{
    peer_reply_owned(reply->req, 0, nothing, body, gift_end,
                     container_of(reply, struct gift, reply));
}

static void was_read(void *arg, bool good)
{
    struct gift *g = arg;
    if (good) {
        chunk_reply_prepare(&g->reply, g->cache->o.disk_pool);
    } else {
        peer_reply(g->reply.req, TSR_ENOENT, nothing, nothing);
        gift_end(g);
    }
}

static int give(struct cache *c, struct peer_request *req, const struct chunk_id *manifest,
                uint32_t n)
{
    const struct copy *copy = copy_find(c, manifest);
    if (copy == NULL || n >= copy->manifest.count) {
        return TSR_ENOENT;
    }
    const struct blob *blob = blob_find(c, &copy->manifest.chunks[n]);
    if (blob == NULL || blob->state == BLOB_ABSENT || cache_disk_state(c) == CHUNK_DISK_GONE) {
        return TSR_ENOENT;
    }
    struct gift *g = malloc(sizeof *g);
    if (g == NULL || blob->state == BLOB_WRITING || !swarm_send_begin(c->o.swarm, blob->size)) {
        free(g);
        return TSR_EBUSY;
    }
    *g = (struct gift){
        c,
        {.req = req, .data = bufpool_get(c->send_buffers), .size = blob->size, .done = prepared}};
    c->busy++;
    if (g->reply.data == NULL || !cache_disk_read(c, &blob->id, g->reply.data, was_read, g)) {
        gift_end(g);
        return TSR_EBUSY;
    }
    return 0;
}

static void on_request(void *arg, struct peer_request *req)
{
    struct cache *c = arg;
    struct chunk_id manifest;
    uint32_t n;
    int rv = c->o.admit(c->o.arg, req, &manifest, &n);
    rv = rv == 0 ? give(c, req, &manifest, n) : rv;
    if (rv != 0) {
        peer_reply(req, rv, nothing, nothing);
    }
}

void cache_serve(struct cache *c, struct peer_service *service)
{
    peer_serve(service, PEER_CACHE_CHUNK, on_request, c);
}
