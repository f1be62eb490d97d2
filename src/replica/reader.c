/* The reader: fetches a window of chunks ahead of what the client takes, and returns them in order.
 *
 * The manifest comes from this host or from a peer. Then `fill` opens slots for the next chunks. A
 * zero chunk is ready at once. For the others the store here is asked first, and a plain file may
 * become a file range. The rest is loaded as reader_memory.c allows. `next` returns the first slot
 * when it is ready, and releases it at the following call. The time between the two is the caller's
 * pace.
 *
 * The chunks of a mapped image are in no store, so they are always loaded, by map_chunk.c. Each
 * must be hashed, and a fast reader opens its slots in groups, so that they are hashed together.
 * Stored chunks that were not verified lately must be hashed too. While memory is plentiful, a fast
 * reader opens a whole run of them, early enough that its caller has chunks to send meanwhile.
 *
 * A slot that failed ends the reading there: everything before it was good, and nothing follows.
 * The reader can be closed at any time. Operations under way end by themselves and free it. */
#include <stdlib.h>
#include <string.h>

#include "replica/reader_private.h"
#include "tessera/base/digest_batch.h"
#include "tessera/replica/mapped.h"

enum {
    WINDOW = 5,
    WINDOW_SLOW = 2,
    GROUP_LEFT = 2, /* of the slots of one group, when the next is opened */
    RUN_LEFT = 7,   /* likewise for a run */
    FAILURE_STALE_MS = 2000,
};

/* These pages are never written, so the system backs them all with its single page of zeros. */
static uint8_t zeros[CHUNK_BYTES_MAX];

/* --- slots ---------------------------------------------------------------------------------- */

/* The offset in its chunk of the part that was not taken yet. */
static size_t slot_rest(const struct read_slot *slot, size_t *size_out)
{
    const struct replica_reader *r = slot->r;
    uint64_t start = (uint64_t)slot->n * r->manifest.chunk_bytes;
    uint64_t stop = start + slot_chunk_size(slot);
    uint64_t from = (start > r->offset ? start : r->offset) + slot->taken;
    uint64_t to = stop < r->end ? stop : r->end;
    *size_out = (size_t)(to - from);
    return (size_t)(from - start);
}

bool reader_slot_is_whole(const struct read_slot *slot)
{
    size_t size;
    (void)slot_rest(slot, &size);
    return size == slot_chunk_size(slot);
}

static void end_hold(struct replica_reader *r)
{
    if (r->ctx->chunks != NULL && !r->stored.guest) {
        chunk_manifest_release(r->ctx->chunks, &r->id);
    }
}

static void maybe_free(struct replica_reader *r)
{
    if (!r->closed || r->busy > 0 || r->task_posted) {
        return;
    }
    end_hold(r);
    free(r);
}

/* A slot for which a callback is still to come stays until then. */
static void slot_free(struct read_slot *slot)
{
    struct replica_reader *r = slot->r;
    if (!reader_memory_release(slot)) {
        return;
    }
    if (slot->file) {
        chunk_release(r->ctx->chunks, &slot->open.place);
    }
    list_remove(&slot->node);
    r->slot_count--;
    free(slot);
}

bool reader_called_back(struct replica_reader *r, struct read_slot *slot)
{
    r->busy--;
    if (!r->closed) {
        return true;
    }
    if (slot != NULL) {
        slot_free(slot);
    }
    maybe_free(r);
    return false;
}

static void opened_cb(struct chunk_open *req, int status)
{
    struct read_slot *slot = req->arg;
    struct replica_reader *r = slot->r;
    slot->file = status == 0;
    slot->state = SLOT_EMPTY;
    if (!reader_called_back(r, slot)) {
        return;
    }
    if (slot->file && req->place.size == slot_chunk_size(slot)) {
        slot->state = SLOT_READY;
    } else if (slot->file) {
        chunk_release(r->ctx->chunks, &req->place);
        slot->file = false;
    }
    r->hash_due = req->hash_due;
    slot->here = status == TSR_ENOTSUP;
    slot->sendable = slot->here && req->place.fd >= 0;
    slot->blocked = search_is_blocked(status);
    reader_step_soon(r);
}

void reader_slot_open(struct read_slot *slot)
{
    struct replica_reader *r = slot->r;
    slot->state = SLOT_OPENING;
    slot->open = (struct chunk_open){.loop = r->ctx->loop,
                                     .cb = opened_cb,
                                     .arg = slot,
                                     .id = r->manifest.chunks[slot->n],
                                     .only_looks = !reader_memory_prefers_file(slot)};
    r->busy++;
    chunk_open(r->ctx->chunks, &slot->open);
}

/* --- the window ----------------------------------------------------------------------------- */

static bool opens_groups(const struct replica_reader *r)
{
    return r->stored.mapped && (r->pace == PACE_FAST || r->in_memory) && digest_batch_is_on();
}

static bool opens_run(const struct replica_reader *r)
{
    return r->hash_due && r->pace == PACE_FAST && !r->with_frames && digest_batch_is_on() &&
           r->slot_count <= RUN_LEFT && reader_memory_fits_run(r);
}

static unsigned usual_window(const struct replica_reader *r)
{
    if ((r->in_memory && digest_batch_is_on()) || opens_groups(r)) {
        return DIGEST_BATCH;
    }
    return r->pace == PACE_SLOW ? WINDOW_SLOW : WINDOW;
}

unsigned reader_window(const struct replica_reader *r)
{
    return r->pace == PACE_FAST ? RUN_LEFT + DIGEST_BATCH : usual_window(r);
}

static void slot_start(struct read_slot *slot)
{
    struct replica_reader *r = slot->r;
    slot->state = slot->zero ? SLOT_READY : SLOT_EMPTY;
    if (!slot->zero && !r->in_memory && !r->stored.mapped && r->ctx->chunks != NULL) {
        reader_slot_open(slot);
    }
}

static void fill(struct replica_reader *r)
{
    bool run = opens_run(r);
    unsigned window = run ? r->slot_count + DIGEST_BATCH : usual_window(r);
    if (opens_groups(r) && r->slot_count > GROUP_LEFT) {
        window = 0;
    }
    while (r->slot_count < window && r->next_n < r->end_n) {
        struct read_slot *slot = calloc(1, sizeof *slot);
        if (slot == NULL) {
            /* read fewer chunks ahead; if there are none at all, the next piece reports it */
            break;
        }
        slot->r = r;
        slot->in_run = run;
        slot->n = r->next_n++;
        slot->zero = chunk_id_is_zero(&r->manifest.chunks[slot->n]);
        list_push(&r->slots, &slot->node);
        r->slot_count++;
        slot_start(slot);
    }
    reader_memory_load(r);
}

/* --- pieces --------------------------------------------------------------------------------- */

static struct replica_piece piece_of(const struct read_slot *slot)
{
    struct replica_piece piece = {.fd = -1, .zeros = slot->zero};
    size_t at = slot_rest(slot, &piece.size);
    const uint8_t *memory = slot->buffer != NULL ? slot->buffer : slot->use.data;
    piece.frame_size = slot_has_frame(slot) ? slot->size : 0;
    if (slot->zero) {
        piece.data = zeros;
    } else if (memory == NULL) {
        piece.file = true;
        piece.fd = slot->file ? slot->open.place.fd : slot->use.fd;
        piece.offset = (slot->file ? slot->open.place.offset : 0) + (int64_t)at;
    } else if (piece.frame_size > 0) {
        piece.frame = memory;
    } else {
        piece.data = memory + at;
        piece.chunk = reader_slot_is_whole(slot) ? &slot->r->manifest.chunks[slot->n] : NULL;
        piece.frame = slot->frame.data;
        piece.frame_size = slot->frame.data != NULL ? slot->frame.size : 0;
    }
    return piece;
}

/* A host that was away when the reader looked ahead may be back by now. */
static void forget_failures(struct replica_reader *r)
{
    list_each(node, &r->slots)
    {
        if (slot_at(node)->status != 0) {
            (void)reader_memory_release(slot_at(node));
        }
    }
}

/* The caller no longer needs the piece that it got. */
static void take_given(struct replica_reader *r)
{
    struct read_slot *slot = first_slot(r);
    uint64_t took = loop_now_ms(r->ctx->loop) - r->given_ms;
    size_t left;
    r->given = false;
    slot->taken += r->given_size;
    slot->caller_ms += took;
    (void)slot_rest(slot, &left);
    if (!r->in_memory && slot->caller_ms >= READER_SLOW_MS) {
        r->pace = PACE_SLOW;
    } else if (!r->in_memory && slot->taken == r->manifest.chunk_bytes) {
        r->pace = PACE_FAST;
    }
    if (left == 0) {
        slot_free(slot);
    }
    if (took >= FAILURE_STALE_MS) {
        forget_failures(r);
    }
}

static void deliver(struct replica_reader *r, struct read_slot *slot)
{
    struct replica_piece piece = {.fd = -1};
    int status = slot != NULL ? slot->status : r->next_n < r->end_n ? TSR_ENOMEM : 0;
    r->given = slot != NULL && status == 0;
    r->given_ms = loop_now_ms(r->ctx->loop);
    if (r->given) {
        piece = piece_of(slot);
        r->given_size = piece.size;
    }
    replica_piece_cb cb = r->piece_cb;
    r->piece_cb = NULL;
    reader_memory_watch(r);
    r->busy++;
    cb(r->piece_arg, status, status == 0 ? &piece : NULL);
    if (reader_called_back(r, NULL) && r->in_memory && r->given) {
        take_given(r);
        fill(r);
    }
}

static void step(struct task *task)
{
    struct replica_reader *r = container_of(task, struct replica_reader, task);
    r->task_posted = false;
    if (r->closed) {
        maybe_free(r);
        return;
    }
    reader_memory_load(r);
    struct read_slot *slot = first_slot(r);
    if (r->piece_cb != NULL && (slot == NULL || slot->state == SLOT_READY)) {
        deliver(r, slot);
    }
}

void reader_step_soon(struct replica_reader *r)
{
    if (!r->task_posted) {
        r->task_posted = true;
        r->task.run = step;
        loop_post(r->ctx->loop, &r->task);
    }
}

void replica_reader_next(struct replica_reader *r, replica_piece_cb cb, void *arg)
{
    tsr_assert(r->have_manifest && r->piece_cb == NULL && !r->closed);
    if (r->given) {
        take_given(r);
    }
    r->parked = false;
    r->piece_cb = cb;
    r->piece_arg = arg;
    fill(r);
    if (list_empty(&r->slots) || first_slot(r)->state == SLOT_READY) {
        reader_step_soon(r);
    }
}

void **replica_reader_buffer(struct replica_reader *r)
{
    tsr_assert(r->given && r->in_memory);
    return &first_slot(r)->buffer;
}

void replica_reader_on_wanted(struct replica_reader *r, replica_give_up_fn give_up, void *arg)
{
    r->give_up = give_up;
    r->give_up_arg = arg;
}

/* --- open ----------------------------------------------------------------------------------- */

static void begin(struct replica_reader *r)
{
    const struct manifest *m = &r->manifest;
    if (r->offset > m->size) {
        r->offset = m->size;
    }
    r->end = r->length < m->size - r->offset ? r->offset + r->length : m->size;
    if (r->end > r->offset) {
        r->next_n = (uint32_t)(r->offset / m->chunk_bytes);
        r->end_n = (uint32_t)((r->end - 1) / m->chunk_bytes) + 1;
    }
    r->stored.ranged = r->end - r->offset < m->size && !r->in_memory;
    r->have_manifest = true;
    r->given_ms = loop_now_ms(r->ctx->loop);
    reader_memory_begin(r);
    fill(r); /* read ahead while the head of the reply is made */
}

static void stored_opened(struct stored_image *stored, int status)
{
    struct replica_reader *r = container_of(stored, struct replica_reader, stored);
    if (status == 0) {
        r->manifest = stored->mapped ? stored->map->plain : *stored->manifest;
        begin(r);
    }
    r->open_cb(r->open_arg, status, status == 0 ? r->manifest.size : 0);
}

static struct replica_reader *reader_new(struct replica_ctx *ctx, uint64_t offset, uint64_t length)
{
    struct replica_reader *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->ctx = ctx;
    r->offset = offset;
    r->length = length;
    reader_memory_init(r);
    list_init(&r->slots);
    return r;
}

struct replica_reader *replica_reader_supplied(struct replica_ctx *ctx,
                                               const struct manifest *manifest, uint64_t offset,
                                               uint64_t length, struct replica_supplier *supplier)
{
    struct replica_reader *r = reader_new(ctx, offset, length);
    if (r != NULL) {
        r->supplier = supplier;
        r->manifest = *manifest;
        uintptr_t name = (uintptr_t)manifest; /* the readers of one image get the same one */
        memcpy(r->id.bytes, &name, sizeof name);
        begin(r);
    }
    return r;
}

struct replica_reader *
replica_reader_supplied_map(struct replica_ctx *ctx, const struct chunk_id *id,
                            const struct manifest *manifest, uint64_t offset, uint64_t length,
                            struct replica_supplier *supplier, replica_open_cb cb, void *arg)
{
    struct replica_reader *r = reader_new(ctx, offset, length);
    if (r == NULL) {
        return NULL;
    }
    r->id = *id;
    r->open_cb = cb;
    r->open_arg = arg;
    r->stored = (struct stored_image){.ctx = ctx,
                                      .id = *id,
                                      .mapped = true,
                                      .supplier = supplier,
                                      .manifest = manifest,
                                      .on_open = stored_opened};
    if (stored_image_open(&r->stored) != 0) {
        replica_reader_close(r);
        return NULL;
    }
    return r;
}

int replica_reader_open(struct replica_ctx *ctx, const struct chunk_id *manifest, uint64_t offset,
                        uint64_t length, const uint64_t *hosts, size_t host_count, bool want_files,
                        replica_open_cb cb, void *arg, struct replica_reader **out)
{
    struct replica_reader *r = reader_new(ctx, offset, length);
    if (r == NULL) {
        return TSR_ENOMEM;
    }
    r->want_files = want_files;
    r->open_cb = cb;
    r->open_arg = arg;
    sources_init(&r->sources, ctx->self, hosts, host_count);
    r->stored = (struct stored_image){
        .ctx = ctx, .id = *manifest, .sources = &r->sources, .on_open = stored_opened};
    if (stored_image_open(&r->stored) != 0) {
        stored_image_close(&r->stored);
        free(r);
        return TSR_ENOMEM;
    }
    r->id = *manifest;
    if (ctx->chunks != NULL) {
        chunk_manifest_hold(ctx->chunks, manifest);
    }
    *out = r;
    return 0;
}

void replica_reader_through_map(struct replica_reader *r)
{
    tsr_assert(!r->have_manifest);
    r->stored.mapped = true;
}

uint64_t replica_reader_stored_size(const struct replica_reader *r)
{
    return r->stored.manifest->size;
}

const struct image_map *replica_reader_map(const struct replica_reader *r)
{
    return r->stored.map;
}

void replica_reader_no_files(struct replica_reader *r)
{
    r->no_files = true;
}

void replica_reader_in_memory(struct replica_reader *r)
{
    r->no_files = r->in_memory = r->stored.checked = true;
}

void replica_reader_with_frames(struct replica_reader *r)
{
    r->with_frames = true;
}

void replica_reader_counts_for(struct replica_reader *r, const uint8_t *session)
{
    r->counts_for = session;
}

void replica_reader_as_guest(struct replica_reader *r)
{
    end_hold(r);
    r->stored.guest = true;
}

bool replica_reader_add_sources(struct replica_reader *r, const uint64_t *hosts, size_t count)
{
    bool added = sources_add(&r->sources, r->ctx->self, hosts, count);
    if (added) {
        forget_failures(r);
    }
    return added;
}

void replica_reader_trace(struct replica_reader *r, const char *image, const char *request)
{
    trace_set(&r->sources.trace, image, request);
}

void replica_reader_close(struct replica_reader *r)
{
    if (r == NULL) {
        return;
    }
    tsr_assert(!r->closed);
    r->closed = true;
    r->piece_cb = NULL;
    list_each(node, &r->slots)
    {
        slot_free(slot_at(node));
    }
    reader_memory_end(r);
    stored_image_close(&r->stored);
    maybe_free(r);
}
