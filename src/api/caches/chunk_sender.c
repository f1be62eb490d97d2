/* CACHE_CHUNK on an image host.
 *
 * A thousand caches may ask at once, so nothing waits here. A call gets one of a few slots, which
 * it keeps until its reply is written, or the answer TSR_EBUSY. No cache gets all slots. Caches
 * name chunks by number, so the manifests that were last used stay in memory. */
#include <pthread.h>
#include <stdlib.h>

#include "api/caches/calls.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"

enum {
    SLOTS = 48,
    SLOTS_OF_ONE = 16,
    MANIFESTS = 16,
    BURST_NS = 100 * 1000 * 1000, /* how far sending may be ahead of the rate */
};

struct slot {
    struct chunk_sender *sender;
    uint64_t cache; /* 0: the slot is free */
    struct peer_request *req;
    uint32_t number;
    int64_t rate;
    struct chunk_manifest_get manifest;
    struct chunk_get get;
};

struct kept {
    struct chunk_id id;
    struct manifest manifest;
};

struct chunk_sender {
    struct chunks *chunks; /* NULL on a witness */
    pthread_mutex_t lock;  /* for all below; of a slot only for `cache` */
    struct slot slots[SLOTS];
    struct kept kept[MANIFESTS];
    size_t oldest;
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
    for (size_t i = 0; i < MANIFESTS; i++) {
        manifest_free(&s->kept[i].manifest);
    }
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

/* With the lock. */
static const struct manifest *kept_manifest(const struct chunk_sender *s, const struct chunk_id *id)
{
    for (size_t i = 0; i < MANIFESTS; i++) {
        if (chunk_id_equal(&s->kept[i].id, id)) {
            return &s->kept[i].manifest;
        }
    }
    return NULL;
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

static void chunk_arrived(struct chunk_get *get, int status)
{
    struct slot *slot = get->arg;
    if (status != 0) {
        refuse(slot->req, status);
        slot_release(slot);
        return;
    }
    metric_add(METRIC_caches_sent_bytes_total, (int64_t)get->size_out);
    peer_reply_owned(slot->req, 0, (struct peer_bytes){0},
                     (struct peer_bytes){get->buffer, get->size_out}, slot_release, slot);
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

static void manifest_arrived(struct chunk_manifest_get *get, int status)
{
    struct slot *slot = get->arg;
    struct chunk_sender *s = slot->sender;
    if (status == 0) {
        struct manifest surplus = get->manifest;
        pthread_mutex_lock(&s->lock);
        status = choose(slot, &get->manifest);
        if (kept_manifest(s, &get->id) == NULL) {
            surplus = s->kept[s->oldest].manifest;
            s->kept[s->oldest] = (struct kept){get->id, get->manifest};
            s->oldest = (s->oldest + 1) % MANIFESTS;
        }
        pthread_mutex_unlock(&s->lock);
        manifest_free(&surplus);
    }
    chosen(slot, status);
}

void chunk_sender_send(struct chunk_sender *s, struct peer_request *req,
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
    slot->get = (struct chunk_get){.loop = req->loop, .cb = chunk_arrived, .arg = slot};

    pthread_mutex_lock(&s->lock);
    const struct manifest *m = kept_manifest(s, manifest);
    int status = m != NULL ? choose(slot, m) : TSR_EAGAIN;
    pthread_mutex_unlock(&s->lock);
    if (status != TSR_EAGAIN) {
        chosen(slot, status);
        return;
    }
    slot->manifest = (struct chunk_manifest_get){
        .loop = req->loop, .cb = manifest_arrived, .arg = slot, .id = *manifest};
    chunk_manifest_get(s->chunks, &slot->manifest);
}
