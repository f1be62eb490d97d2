/* CACHE_CHUNK on an image host.
 *
 * A thousand caches may ask at once, so nothing waits here. A call gets one of a few slots, which
 * it keeps until its reply is written, or the answer TSR_EBUSY. No cache gets all slots. */
#include <pthread.h>
#include <stdlib.h>

#include "api/caches/calls.h"
#include "replica/fetch.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/peer/chunk_reply.h"
#include "tessera/replica/manifests.h"

enum {
    SLOTS = 48,
    SLOTS_OF_ONE = 16,
    BURST_NS = 100 * 1000 * 1000, /* how far sending may be ahead of the rate */
};

struct slot {
    struct chunk_sender *sender;
    uint64_t cache; /* 0: the slot is free */
    struct peer_request *req;
    uint32_t number;
    int64_t rate;
    struct source_set no_sources; /* the cache asks the other hosts itself */
    struct manifests_request *manifest;
    struct chunk_get get;
    struct chunk_reply reply;
    struct pool *cpu_pool;
};

struct chunk_sender {
    struct chunks *chunks; /* NULL on a witness */
    pthread_mutex_t lock;  /* for all below; of a slot only for `cache` */
    struct slot slots[SLOTS];
    uint64_t paid_ns; /* when the rate has paid for all that was sent */
};

struct chunk_sender *chunk_sender_new(struct chunks *chunks)
{
    struct chunk_sender *s = tsr_need(calloc(1, sizeof(*s)));
    s->chunks = chunks;
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

void chunk_sender_free(struct chunk_sender *s)
{
    pthread_mutex_destroy(&s->lock);
    free(s);
}

static struct slot *slot_take(struct chunk_sender *s, uint64_t cache)
{
    struct slot *slot = NULL;
    size_t own = 0;
    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < SLOTS; i++) {
        own += s->slots[i].cache == cache;
        slot = s->slots[i].cache == 0 ? &s->slots[i] : slot;
    }
    slot = own < SLOTS_OF_ONE ? slot : NULL;
    if (slot != NULL) {
        *slot = (struct slot){.sender = s, .cache = cache};
    }
    pthread_mutex_unlock(&s->lock);
    return slot;
}

static void slot_release(void *arg)
{
    struct slot *slot = arg;
    struct chunk_sender *s = slot->sender;
    pthread_mutex_lock(&s->lock);
    slot->cache = 0;
    pthread_mutex_unlock(&s->lock);
}

static void refuse(struct peer_request *req, int status)
{
    /* a damaged copy was quarantined, so the cache should ask another host */
    peer_reply(req, status == TSR_ECORRUPT ? TSR_ENOENT : status, (struct peer_bytes){0},
               (struct peer_bytes){0});
}

/* Finds the chunk, and counts it against the rate. With the lock. */
static int choose(struct slot *slot, const struct manifest *m)
{
    struct chunk_sender *s = slot->sender;
    uint64_t now = loop_now_ns(slot->req->loop);
    if (slot->number >= m->count || chunk_id_is_zero(&m->chunks[slot->number])) {
        return TSR_ENOENT;
    }
    if (slot->rate > 0 && s->paid_ns > now + BURST_NS) {
        return TSR_EBUSY;
    }
    if (slot->rate > 0) {
        s->paid_ns = (s->paid_ns > now ? s->paid_ns : now) + manifest_chunk_size(m, slot->number) *
                                                                 UINT64_C(1000000000) /
                                                                 (uint64_t)slot->rate;
    }
    slot->get.id = m->chunks[slot->number];
    return 0;
}

static void prepared(struct chunk_reply *reply, struct peer_bytes body)
{
    struct slot *slot = container_of(reply, struct slot, reply);
    peer_reply_owned(slot->req, 0, (struct peer_bytes){0}, body, slot_release, slot);
}

static void chunk_arrived(struct chunk_get *get, int status)
{
    struct slot *slot = get->arg;
    if (status != 0) {
        refuse(slot->req, status);
        slot_release(slot);
        return;
    }
    metric_add(METRIC_caches_sent_bytes_total, (int64_t)get->size_out);
    slot->reply = (struct chunk_reply){.req = slot->req,
                                       .data = get->buffer,
                                       .size = get->size_out,
                                       .frame_size = get->frame_size_out,
                                       .done = prepared};
    chunk_reply_prepare(&slot->reply, slot->cpu_pool);
}

static void chosen(struct slot *slot, int status)
{
    struct chunks *chunks = slot->sender->chunks;
    if (status == 0) {
        slot->get.buffer = slot->req->reply_memory(slot->req, chunks_chunk_bytes(chunks));
        status = slot->get.buffer != NULL ? 0 : TSR_ENOMEM;
    }
    if (status == 0) {
        chunk_get(chunks, &slot->get);
    } else {
        chunk_arrived(&slot->get, status);
    }
}

static void manifest_arrived(void *arg, int status, const struct manifest *manifest, bool here)
{
    struct slot *slot = arg;
    (void)here;
    if (status == 0) {
        pthread_mutex_lock(&slot->sender->lock);
        status = choose(slot, manifest);
        pthread_mutex_unlock(&slot->sender->lock);
    }
    manifests_release(slot->manifest);
    chosen(slot, status == TSR_EIO ? TSR_ENOENT : status); /* TSR_EIO: no source has it */
}

void chunk_sender_send(struct chunk_sender *s, struct replica_ctx *ctx, struct peer_request *req,
                       const struct chunk_id *manifest, uint32_t number, int64_t rate)
{
    struct slot *slot = s->chunks != NULL ? slot_take(s, req->from_host) : NULL;
    if (slot == NULL) {
        refuse(req, s->chunks != NULL ? TSR_EBUSY : TSR_ENOENT);
        return;
    }
    slot->req = req;
    slot->number = number;
    slot->rate = rate;
    slot->cpu_pool = ctx->cpu_pool;
    slot->get = (struct chunk_get){.loop = req->loop,
                                   .cb = chunk_arrived,
                                   .arg = slot,
                                   .takes_frame = req->takes_zstd,
                                   .receiver_hashes = req->caller_hashes};
    slot->manifest = manifests_get(ctx, manifest, &slot->no_sources, manifest_arrived, slot);
    if (slot->manifest == NULL) {
        chosen(slot, TSR_ENOMEM);
    }
}
