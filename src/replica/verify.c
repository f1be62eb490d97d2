#include "tessera/replica/verify.h"

#include "tessera/base/assert.h"

enum { SLICE_MS = 1000, BATCH_MAX_MS = 4000, STRICT_AT_ONCE = 2 };

static void verify_end(struct replica_verify *v, int status)
{
    v->count = v->image.count;
    manifest_free(&v->image);
    chunk_check_release(v->chunks, &v->batch_memory);
    v->cb(v, status);
}

/* Counts the result for one chunk. False: the slice ends with it. */
static bool take_result(struct replica_verify *v, const struct replica_verify_slot *slot)
{
    int status = slot->status;
    bool damaged = status == TSR_ECORRUPT || status == TSR_ENOENT;
    v->next = slot->at;
    if (status == TSR_ENOENT && !chunk_manifest_here(v->chunks, &v->manifest)) {
        v->gone++; /* the whole replica was dropped meanwhile */
        v->next = v->image.count;
        return false;
    }
    v->bad += status == TSR_ECORRUPT;
    v->gone += status == TSR_ENOENT;
    v->bytes += slot->req.size_out;
    if (status != 0 && !damaged) {
        v->status = status;
        return false;
    }
    if (damaged && v->strict) {
        v->damaged = slot->req.id;
        return false;
    }
    if (status == 0 && v->good != NULL && v->good->count < REPLICA_VERIFY_GOOD_MAX) {
        (void)id_set_add(v->good, &slot->req.id); /* without memory it is checked again */
    }
    return true;
}

static void verify_more(struct replica_verify *v);

/* Results count in the order of the chunks, so that `next` never passes one that is unchecked. */
static void checked_cb(struct chunk_check *req, int status)
{
    struct replica_verify *v = req->arg;
    struct replica_verify_slot *slot = container_of(req, struct replica_verify_slot, req);
    slot->status = status;
    slot->done = true;
    while (v->taken < v->begun && (slot = &v->slots[v->taken % REPLICA_VERIFY_SLOTS])->done) {
        v->stopped = v->stopped || !take_result(v, slot);
        v->taken++;
    }
    verify_more(v);
}

/* Skips what needs no check. Returns whether another chunk is to be checked in this
 * slice. */
static bool has_more(struct replica_verify *v)
{
    const struct manifest *m = &v->image;
    while (v->ahead < m->count && (chunk_id_is_zero(&m->chunks[v->ahead]) ||
                                   (v->strict && id_set_has(v->good, &m->chunks[v->ahead])))) {
        v->ahead++;
    }
    return !v->stopped && v->ahead < m->count && loop_now_ms(v->loop) < v->until_ms;
}

static struct chunk_check *next_check(struct replica_verify *v)
{
    struct replica_verify_slot *slot = &v->slots[v->begun++ % REPLICA_VERIFY_SLOTS];
    *slot = (struct replica_verify_slot){.at = v->ahead++};
    slot->req = (struct chunk_check){.loop = v->loop,
                                     .cb = checked_cb,
                                     .arg = v,
                                     .id = v->image.chunks[slot->at],
                                     .verify = !v->quick &&
                                               !id_set_has(v->good, &v->image.chunks[slot->at])};
    slot->req.size = manifest_chunk_size(&v->image, slot->at);
    return &slot->req;
}

/* A batch cannot be interrupted, and the caller waits for the slice to end. So a slice begins with
 * single chunks, and goes on with batches only if the disk has shown that it reads one in time. */
static bool wants_batch(const struct replica_verify *v)
{
    uint64_t elapsed_ms = loop_now_ms(v->loop) + SLICE_MS - v->until_ms;
    return digest_batch_is_on() && !v->quick && v->taken > 0 &&
           v->image.count - v->ahead >= DIGEST_BATCH_MIN &&
           elapsed_ms * DIGEST_BATCH <= (uint64_t)v->taken * BATCH_MAX_MS;
}

/* Begins the next batch when all earlier checks have ended. */
static void begin_batch(struct replica_verify *v)
{
    struct chunk_check *batch = NULL;
    if (v->taken < v->begun) {
        return;
    }
    while (has_more(v) && v->begun - v->taken < DIGEST_BATCH) {
        struct chunk_check *check = next_check(v);
        if (!check->verify) {
            chunk_check(v->chunks, check);
            continue;
        }
        check->with = batch;
        check->batch_memory = &v->batch_memory;
        batch = check;
    }
    if (batch != NULL) {
        chunk_check(v->chunks, batch);
    }
}

/* A deletion waits for a strict check, so the disk reads one chunk while another is hashed. */
static void begin_singles(struct replica_verify *v)
{
    uint32_t at_once = v->strict ? STRICT_AT_ONCE : 1;
    while (has_more(v) && v->begun - v->taken < at_once) {
        chunk_check(v->chunks, next_check(v));
    }
}

static void verify_more(struct replica_verify *v)
{
    if (wants_batch(v)) {
        begin_batch(v);
    } else {
        begin_singles(v);
    }
    if (v->taken < v->begun) {
        return;
    }
    if (!v->stopped) {
        v->next = v->ahead;
    }
    verify_end(v, v->status);
}

static void manifest_cb(struct chunk_manifest_get *req, int status)
{
    struct replica_verify *v = req->arg;
    if (status == 0 && !chunk_manifest_here(v->chunks, &v->manifest)) {
        manifest_free(&req->manifest); /* its drop has begun, or its seal has not ended */
        status = TSR_ENOENT;
    }
    if (status == 0) {
        v->until_ms = loop_now_ms(v->loop) + SLICE_MS; /* at least one chunk, however slow */
        v->image = req->manifest;
        v->ahead = v->next < v->image.count ? v->next : v->image.count;
        verify_more(v);
        return;
    }
    v->next = 0;
    v->bad = status == TSR_ECORRUPT;
    v->gone = status == TSR_ENOENT;
    verify_end(v, v->bad + v->gone > 0 ? 0 : status);
}

void replica_verify_start(struct replica_verify *v)
{
    v->bytes = v->bad = v->gone = 0;
    v->begun = v->taken = 0;
    v->batch_memory = NULL;
    v->stopped = false;
    v->status = 0;
    v->damaged = (struct chunk_id){0};
    v->image = (struct manifest){0};
    v->get = (struct chunk_manifest_get){
        .loop = v->loop, .cb = manifest_cb, .arg = v, .id = v->manifest};
    chunk_manifest_get(v->chunks, &v->get);
}
