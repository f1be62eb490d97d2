#include "image/missing/body_decoder.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/model/chunk_stream.h"

struct body_decoder {
    struct replica_ctx *ctx;
    struct buf input, plain;
    size_t record_size; /* of the one that is being decoded; 0: none is */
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

static void decode(struct work *work)
{
    struct body_decoder *d = container_of(work, struct body_decoder, work);
    d->plain.size = 0;
    d->status =
        d->input.failed ? TSR_ENOMEM : chunk_stream_feed(&d->stream, d->input.data, d->record_size);
    if (d->status == 0) {
        buf_consume(&d->input, d->record_size);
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
    return d->input.size > 0;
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
