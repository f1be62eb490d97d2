/* Reads a chunk. It is hashed unless the unchanged file was verified lately. */
#include "cache/data/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/digest_batch.h"
#include "tessera/base/log.h"

enum { HASHED_TRUST_MS = 24 * 3600 * 1000 };

struct disk_read {
    struct work work;
    struct list node;
    struct cache *cache;
    struct blob blob; /* as it was at the start, because it may be evicted meanwhile */
    uint64_t begun_ms;
    void *buffer;
    int status;
    disk_read_cb cb;
    void *arg;
};

static int verify(struct disk_read *r, const struct chunk_place *place)
{
    struct verified *v = &r->blob.verified;
    struct chunk_id actual;
    uint32_t crc = crc32c(0, r->buffer, r->blob.size);
    if (r->begun_ms < v->until_ms && crc == v->crc &&
        memcmp(v->stamp, place->stamp, sizeof v->stamp) == 0) {
        return 0;
    }
    digest_batch_of_few(r->buffer, r->blob.size, actual.bytes);
    memcpy(v->stamp, place->stamp, sizeof v->stamp);
    v->crc = crc;
    v->until_ms = r->begun_ms + HASHED_TRUST_MS;
    return chunk_id_equal(&actual, &r->blob.id) ? 0 : TSR_ECORRUPT;
}

static void read_run(struct work *work)
{
    struct disk_read *r = container_of(work, struct disk_read, work);
    struct chunk_store *s = r->cache->disk.store;
    struct chunk_place place;
    r->status = s->ops->open(s, CHUNK_DATA, &r->blob.id, &place);
    if (r->status == 0) {
        long size = s->ops->read(s, &place, r->buffer, r->blob.size, 0);
        r->status = size == (long)r->blob.size ? verify(r, &place) : TSR_ECORRUPT;
        s->ops->close(s, &place);
    }
}

static void read_done(struct work *work)
{
    struct disk_read *r = container_of(work, struct disk_read, work);
    struct cache *c = r->cache;
    struct blob *blob = blob_find(c, &r->blob.id);
    bool same = blob != NULL && blob->state == BLOB_HERE && blob->file == r->blob.file;
    list_remove(&r->node);
    c->busy--;
    if (same && r->status == 0) {
        blob->verified = r->blob.verified;
    } else if (same) {
        char hex[65];
        hex_encode(blob->id.bytes, sizeof blob->id.bytes, hex);
        log_warn("cache", "a chunk is unusable and will be fetched again chunk=%s error=%s", hex,
                 err_name(r->status));
        metric_add(METRIC_chunks_bad_total, 1);
        blob_discard(c, blob);
    }
    r->cb(r->arg, r->status == 0);
    free(r);
}

bool cache_disk_read(struct cache *c, const struct chunk_id *id, void *buffer, disk_read_cb cb,
                     void *arg)
{
    const struct blob *blob = blob_find(c, id);
    if (blob == NULL || blob->state != BLOB_HERE || cache_disk_state(c) == CHUNK_DISK_GONE) {
        return false;
    }
    struct disk_read *r = malloc(sizeof *r);
    if (r == NULL) {
        return false;
    }
    *r = (struct disk_read){.work = {.loop = c->o.loop, .run = read_run, .done = read_done},
                            .cache = c,
                            .blob = *blob,
                            .begun_ms = cache_now(c),
                            .buffer = buffer,
                            .cb = cb,
                            .arg = arg};
    list_push(&c->disk.reads, &r->node);
    c->busy++;
    pool_submit(c->o.disk_pool, &r->work);
    return true;
}

bool cache_disk_read_hangs(const struct cache *c)
{
    const struct list *reads = &c->disk.reads;
    return !list_empty(reads) &&
           cache_now(c) - container_of(reads->next, struct disk_read, node)->begun_ms >=
               DISK_HANGS_MS;
}
