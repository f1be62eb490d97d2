/* Reads several chunks and hashes them as one batch, for the checks of verify.c.
 *
 * This only ever finds chunks good. Whatever goes wrong with one, from a missing file to another
 * digest, it is left to the check of a single chunk, which repeats reads and judges the cause. So
 * are all chunks if the budget has no memory for them. */
#include "chunk/verify_batch.h"

#include "chunk/chunk_file.h"
#include "tessera/base/bufpool.h"
#include "tessera/chunk/verify.h"
#include "tessera/sys/file_cache.h"

struct member {
    struct chunk_place place;
    struct chunk_id actual; /* the digest of what was read */
    long size;              /* of the plain bytes; not positive if they could not be read */
    bool is_open;
};

static void member_read(struct chunks *c, const struct chunk_id *id, struct member *m, void *buffer)
{
    const struct chunk_store_ops *ops = c->store->ops;
    *m = (struct member){0};
    m->is_open = ops->open(c->store, CHUNK_DATA, id, &m->place) == 0;
    if (!m->is_open || m->place.doubtful || m->place.size > c->options.chunk_bytes) {
        return;
    }
    if (m->place.fd >= 0) {
        file_cache_forget(m->place.fd); /* the bytes must come from the disk */
    }
    m->place.uncached = true;
    size_t size = m->place.size;
    frame_auto_t packed = m->place.packed ? frame_memory_get(size) : (struct chunk_frame){0};
    void *file = m->place.packed ? packed.data : buffer;
    if (file != NULL && ops->read(c->store, &m->place, file, size, 0) == (long)size) {
        m->size = m->place.packed ? chunk_file_unpack(file, size, buffer, c->options.chunk_bytes)
                                  : (long)size;
        m->place.crc = m->place.packed ? 0 : crc32c(0, file, size);
    }
}

/* Returns the size of a good chunk, and otherwise 0. */
static size_t member_close(struct chunks *c, const struct chunk_id *id, struct member *m)
{
    if (!m->is_open) {
        return 0;
    }
    size_t size = m->size > 0 && chunk_id_equal(&m->actual, id) ? (size_t)m->size : 0;
    if (size > 0) {
        verified_note(c, id, &m->place);
    }
    if (m->place.fd >= 0 && !warm_is(c, id, &m->place)) {
        file_cache_forget(m->place.fd); /* not all file systems have direct I/O */
    }
    c->store->ops->close(c->store, &m->place);
    return size;
}

static size_t memory_bytes(const struct chunks *c)
{
    return (size_t)DIGEST_BATCH * c->options.chunk_bytes;
}

void chunk_check_release(struct chunks *c, void **batch_memory)
{
    if (*batch_memory != NULL) {
        buf_budget_unmap(c->options.check_budget, *batch_memory, memory_bytes(c));
        *batch_memory = NULL;
    }
}

bool verify_batch(struct chunks *c, const struct chunk_id *ids, size_t count, void **memory,
                  size_t *sizes_out)
{
    struct member members[DIGEST_BATCH];
    struct digest_input inputs[DIGEST_BATCH];
    size_t chunk_bytes = c->options.chunk_bytes, input_count = 0;
    tsr_assert(count > 0 && count <= DIGEST_BATCH);
    if (*memory == NULL) {
        *memory = buf_budget_map(c->options.check_budget, memory_bytes(c));
    }
    if (*memory == NULL) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        struct member *m = &members[i];
        uint8_t *buffer = (uint8_t *)*memory + i * chunk_bytes;
        member_read(c, &ids[i], m, buffer);
        if (m->size > 0) {
            inputs[input_count++] = (struct digest_input){buffer, (size_t)m->size, m->actual.bytes};
        }
    }
    digest_batch_of_all(inputs, input_count);
    for (size_t i = 0; i < count; i++) {
        sizes_out[i] = member_close(c, &ids[i], &members[i]);
    }
    return true;
}
