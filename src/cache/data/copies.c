/* Copies, and the blobs that they share. A blob's file goes with its last reference. */
#include "cache/data/private.h"

#include <stdlib.h>

struct blob *blob_find(const struct cache *c, const struct chunk_id *id)
{
    return map_get(&c->blobs, id, sizeof *id);
}

void blob_discard(struct cache *c, struct blob *blob)
{
    tsr_assert(blob->state == BLOB_HERE);
    blob->state = BLOB_ABSENT;
    c->bytes -= blob->size;
    cache_disk_remove(c, CHUNK_DATA, &blob->id, blob->size);
}

static int blob_ref(struct cache *c, const struct chunk_id *id, size_t size)
{
    struct blob *blob = blob_find(c, id);
    if (blob == NULL) {
        blob = malloc(sizeof *blob);
        if (blob == NULL) {
            return TSR_ENOMEM;
        }
        *blob = (struct blob){.id = *id, .size = (uint32_t)size};
        if (map_put(&c->blobs, id, sizeof *id, blob) != 0) {
            free(blob);
            return TSR_ENOMEM;
        }
    }
    blob->refs++;
    return 0;
}

static void unref_first(struct copy *copy, uint32_t count)
{
    struct cache *c = copy->cache;
    for (uint32_t n = 0; n < count; n++) {
        struct blob *blob = blob_find(c, &copy->manifest.chunks[n]);
        if (blob == NULL || --blob->refs > 0) {
            continue;
        }
        if (blob->state != BLOB_ABSENT) {
            blob_discard(c, blob);
        }
        free(map_del(&c->blobs, &blob->id, sizeof blob->id));
    }
}

int copy_keep(struct copy *copy)
{
    const struct manifest *m = &copy->manifest;
    for (uint32_t n = 0; !copy->kept && n < m->count; n++) {
        if (!chunk_id_is_zero(&m->chunks[n]) &&
            blob_ref(copy->cache, &m->chunks[n], manifest_chunk_size(m, n)) != 0) {
            unref_first(copy, n);
            return TSR_ENOMEM;
        }
    }
    copy->kept = true;
    return 0;
}

int64_t copy_bytes_here(const struct copy *copy)
{
    int64_t bytes = 0;
    for (uint32_t n = 0; n < copy->manifest.count; n++) {
        const struct blob *blob = blob_find(copy->cache, &copy->manifest.chunks[n]);
        bytes += blob != NULL && blob->state == BLOB_HERE ? blob->size : 0;
    }
    return bytes;
}

struct copy *copy_find(struct cache *c, const struct chunk_id *id)
{
    list_each(node, &c->copies)
    {
        struct copy *copy = container_of(node, struct copy, node);
        if (chunk_id_equal(&copy->id, id)) {
            return copy;
        }
    }
    return NULL;
}

int copy_open(struct cache *c, const struct chunk_id *id, struct peer_bytes manifest,
              struct copy **out)
{
    struct chunk_id actual;
    struct manifest m;
    *out = copy_find(c, id);
    if (*out != NULL) {
        (*out)->users++;
        return 0;
    }
    digest_of(DIGEST_SHA256, manifest.data, manifest.size, actual.bytes);
    int rv = chunk_id_equal(id, &actual) ? manifest_decode(manifest.data, manifest.size, &m)
                                         : TSR_ECORRUPT;
    if (rv != 0) {
        return rv;
    }
    struct copy *copy = malloc(sizeof *copy);
    if (copy == NULL) {
        manifest_free(&m);
        return TSR_ENOMEM;
    }
    *copy = (struct copy){.cache = c, .id = *id, .manifest = m, .users = 1};
    for (uint32_t n = 0; n < m.count; n++) {
        copy->bytes += chunk_id_is_zero(&m.chunks[n]) ? 0 : (int64_t)manifest_chunk_size(&m, n);
    }
    list_init(&copy->demands);
    list_push(&c->copies, &copy->node);
    *out = copy;
    return 0;
}

static void copy_free(struct copy *copy)
{
    tsr_assert(copy->users == 0);
    list_remove(&copy->node);
    manifest_free(&copy->manifest);
    free(copy);
}

void copy_evict(struct copy *copy, enum metric why)
{
    struct cache *c = copy->cache;
    int64_t before = c->bytes;
    list_each(node, &c->images)
    {
        struct image *image = container_of(node, struct image, node);
        if (image->copy == copy) {
            image->copy = NULL;
            images_forget(c, image);
        }
    }
    if (copy->kept) {
        unref_first(copy, copy->manifest.count);
        cache_disk_remove(c, CHUNK_MANIFEST, &copy->id, 0);
    }
    metric_add(why, before - c->bytes);
    copy_free(copy);
}

void copy_release(struct copy *copy)
{
    if (--copy->users > 0) {
        return;
    }
    if (copy->fetch != NULL) {
        swarm_fetch_close(copy->fetch);
        copy->fetch = NULL;
    }
    cache_ask_cancel(copy->renewal);
    copy->renewal = NULL;
    copy->filling = false;
    if (!copy->kept || copy->names == 0) {
        copy_evict(copy, METRIC_cache_evicted_bytes_gone);
    }
}

void copies_free(struct cache *c)
{
    const void *key;
    void *blob;
    size_t at = 0, size;
    list_each(node, &c->copies)
    {
        copy_free(container_of(node, struct copy, node));
    }
    while (map_next(&c->blobs, &at, &key, &size, &blob)) {
        free(blob);
    }
    map_free(&c->blobs);
}
