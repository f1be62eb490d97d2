#include "image/missing/body_decoder.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/model/manifest.h"

struct body_decoder {
    struct replica_ctx *ctx;
    struct buf input, plain;
    size_t record_size; /* of the one that is being decoded; 0: none is */
    size_t used;        /* of `input`, by the last record; it stays for the callback */
    bool keeps_frames;
    struct body_frame frame;
    struct chunk_stream stream;
    struct work work;
    int status;
    body_decoder_cb cb; /* NULL: it is freed when its work is done */
    void *arg;
};

static int keep_plain(void *arg, const void *data, size_t size)
{
    return buf_append(arg, data, size);
}

/* The writer hashes and packs a shorter chunk in any case, and stores no chunk of zeros. */
static void keep_frame(struct body_decoder *d)
{
    size_t size = d->record_size - CHUNK_STREAM_HEAD;
    if (d->plain.size == d->ctx->chunk_bytes && size < d->plain.size &&
        !chunk_data_is_zero(d->plain.data, d->plain.size)) {
        d->frame = (struct body_frame){.data = d->input.data + CHUNK_STREAM_HEAD, .size = size};
        digest_of(DIGEST_SHA256, d->plain.data, d->plain.size, d->frame.chunk.bytes);
    }
}

static void decode(struct work *work)
{
    struct body_decoder *d = container_of(work, struct body_decoder, work);
    d->plain.size = 0;
    d->frame.data = NULL;
    d->status =
        d->input.failed ? TSR_ENOMEM : chunk_stream_feed(&d->stream, d->input.data, d->record_size);
    d->used = d->status == 0 ? d->record_size : 0;
    if (d->status == 0 && d->keeps_frames) {
        keep_frame(d);
    }
}

static void decoded(struct work *work)
{
    struct body_decoder *d = container_of(work, struct body_decoder, work);
    d->record_size = 0;
    if (d->cb != NULL) {
        d->cb(d->arg, d->status, d->plain.data, d->plain.size);
    } else {
        body_decoder_free(d);
        metric_add(METRIC_uploads_active, -1);
    }
}

struct body_decoder *body_decoder_new(struct replica_ctx *ctx, body_decoder_cb cb, void *arg)
{
    struct body_decoder *d = tsr_need(malloc(sizeof(*d)));
    *d = (struct body_decoder){
        .ctx = ctx, .stream = {.write = keep_plain, .arg = &d->plain}, .cb = cb, .arg = arg};
    return d;
}

void body_decoder_keep_frames(struct body_decoder *d)
{
    d->keeps_frames = true;
}

const struct body_frame *body_decoder_frame(const struct body_decoder *d)
{
    return d->frame.data != NULL ? &d->frame : NULL;
}

/* A head with an impossible size counts as a whole record, which the decoder then refuses. */
static size_t size_of_record(const struct buf *input)
{
    struct chunk_record record;
    bool valid =
        input->size >= CHUNK_STREAM_HEAD && chunk_stream_read_head(input->data, &record) == 0;
    return CHUNK_STREAM_HEAD + (valid ? record.encoded_size : 0);
}

bool body_decoder_feed(struct body_decoder *d, const void *data, size_t size)
{
    tsr_assert(d->record_size == 0);
    if (d->used > 0) {
        buf_consume(&d->input, d->used);
        d->used = 0;
    }
    if (size > 0) {
        (void)buf_append(&d->input, data, size);
    }
    if (!d->input.failed && d->input.size < size_of_record(&d->input)) {
        return true;
    }
    d->record_size = size_of_record(&d->input);
    d->work = (struct work){.loop = d->ctx->loop, .run = decode, .done = decoded};
    pool_submit(d->ctx->cpu_pool, &d->work);
    return false;
}

bool body_decoder_is_within_record(const struct body_decoder *d)
{
    return d->input.size > d->used;
}

void body_decoder_free(struct body_decoder *d)
{
    if (d == NULL) {
        return;
    }
    if (d->record_size > 0) { /* a worker that stops waits for active uploads, and so for this */
        d->cb = NULL;
        metric_add(METRIC_uploads_active, 1);
        return;
    }
    chunk_stream_free(&d->stream);
    buf_free(&d->input);
    buf_free(&d->plain);
    free(d);
}
