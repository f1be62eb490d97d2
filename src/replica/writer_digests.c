/* The digests of all data of an upload: MD5 and SHA-512, or one SHA-256 for a piece. Each needs the
 * chunks in order, so each is a chain of works on the cpu pool.
 *
 * The chain of a piece also names its chunks, because both digests come from one pass. That
 * needs SHA instructions. Without them, a client can agree to a digest that is made of the chunks'
 * names, and such a piece has no chain.
 *
 * Most pieces of a sparse disk are nothing but zeros, and have the same digest. So the chain of a
 * piece only counts leading zeros until data follows. If none does, the loop's context may know the
 * result from the last such piece. */
#include "replica/writer.h"

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/replica.h"

static void chain_kick(struct writer_chain *chain);

bool writer_digests_name(const struct replica_writer *w)
{
    return w->chain_count == 1;
}

static void chain_run(struct work *work)
{
    struct writer_chain *chain = container_of(work, struct writer_chain, work);
    struct writer_slot *slot = chain->slot;
    chain->zeros += slot->zero ? slot->size : 0;
    chain->has_data = chain->has_data || !slot->zero;
    if (chain->has_data || chain->w->chain_count > 1) {
        digest_add_zeros(chain->digest, chain->zeros);
        chain->zeros = 0;
    }
    if (slot->zero) {
        return;
    }
    if (writer_digests_name(chain->w)) {
        digest_update_part(chain->digest, slot->data, slot->size, slot->id.bytes);
    } else {
        digest_update(chain->digest, slot->data, slot->size);
    }
}

static void chain_done(struct work *work)
{
    struct writer_chain *chain = container_of(work, struct writer_chain, work);
    struct writer_slot *slot = chain->slot;
    chain->slot = NULL;
    chain->next++;
    if (writer_digests_name(chain->w)) {
        writer_named(slot);
    }
    chain_kick(chain);
    writer_slot_done(slot);
}

/* Adds the next chunk in order, if it is there and no other is being added. */
static void chain_kick(struct writer_chain *chain)
{
    struct replica_writer *w = chain->w;
    if (chain->slot != NULL) {
        return;
    }
    list_each(node, &w->slots)
    {
        struct writer_slot *slot = container_of(node, struct writer_slot, node);
        if (slot->n == chain->next) {
            chain->slot = slot;
            chain->work = (struct work){.loop = w->ctx->loop, .run = chain_run, .done = chain_done};
            pool_submit(w->cpu_pool, &chain->work);
            return;
        }
    }
}

void writer_digests_more(struct replica_writer *w)
{
    for (unsigned i = 0; i < w->chain_count; i++) {
        chain_kick(&w->chains[i]);
    }
}

uint32_t writer_digests_backlog(const struct replica_writer *w)
{
    uint32_t slowest = w->manifest.count;
    for (unsigned i = 0; i < w->chain_count; i++) {
        slowest = w->chains[i].next < slowest ? w->chains[i].next : slowest;
    }
    return w->manifest.count - slowest;
}

/* --- the end of a piece --------------------------------------------------------------------- */

static void zeros_run(struct work *work)
{
    struct writer_chain *chain = container_of(work, struct writer_chain, work);
    digest_add_zeros(chain->digest, chain->zeros);
    digest_final(chain->digest, chain->w->one_digest);
}

static void zeros_done(struct work *work)
{
    struct writer_chain *chain = container_of(work, struct writer_chain, work);
    struct replica_writer *w = chain->w;
    w->ctx->zero_piece.size = chain->zeros;
    memcpy(w->ctx->zero_piece.sha256, w->one_digest, sizeof(w->one_digest));
    w->busy--;
    writer_advance(w);
}

bool writer_digests_end(struct replica_writer *w)
{
    struct writer_chain *chain = &w->chains[0];
    if (w->chain_count > 1 || w->digests_ended) {
        return false;
    }
    w->digests_ended = true;
    if (w->chain_count == 0) {
        digest_of(DIGEST_SHA256, w->manifest.chunks, w->manifest.count * sizeof(struct chunk_id),
                  w->one_digest);
        return false;
    }
    if (chain->zeros == 0) {
        digest_final(chain->digest, w->one_digest);
        return false;
    }
    if (chain->zeros == w->ctx->zero_piece.size) {
        memcpy(w->one_digest, w->ctx->zero_piece.sha256, sizeof(w->one_digest));
        return false;
    }
    w->busy++;
    chain->work = (struct work){.loop = w->ctx->loop, .run = zeros_run, .done = zeros_done};
    pool_submit(w->cpu_pool, &chain->work);
    return true;
}

/* --- life ----------------------------------------------------------------------------------- */

int writer_digests_init(struct replica_writer *w)
{
    static const enum digest_kind kinds[] = {DIGEST_MD5, DIGEST_SHA512};
    w->chain_count = 2;
    for (unsigned i = 0; i < 2; i++) {
        w->chains[i] = (struct writer_chain){.w = w, .digest = digest_new(kinds[i])};
    }
    if (w->chains[0].digest == NULL || w->chains[1].digest == NULL) {
        writer_digests_free(w);
        return TSR_ENOMEM;
    }
    return 0;
}

void writer_digests_free(struct replica_writer *w)
{
    for (unsigned i = 0; i < w->chain_count; i++) {
        digest_free(w->chains[i].digest);
    }
}

void replica_writer_hash_on(struct replica_writer *w, struct pool *pool)
{
    w->cpu_pool = pool;
}

int replica_writer_one_digest(struct replica_writer *w)
{
    struct digest *one = digest_new_for_parts();
    tsr_assert(w->received == 0);
    if (one == NULL) {
        return TSR_ENOMEM;
    }
    writer_digests_free(w);
    w->chain_count = 1;
    w->chains[0].digest = one;
    return 0;
}

void replica_writer_digest_by_chunks(struct replica_writer *w)
{
    tsr_assert(w->received == 0);
    writer_digests_free(w);
    w->chain_count = 0;
}

void replica_writer_digest(struct replica_writer *w, uint8_t out[32])
{
    tsr_assert(w->digests_ended);
    memcpy(out, w->one_digest, sizeof(w->one_digest));
}
