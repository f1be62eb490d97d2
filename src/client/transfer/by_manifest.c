#include "tessera/client/by_manifest.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/model/reason.h"
#include "tessera/base/sparse.h"
#include "tessera/client/retry.h"

enum { PATH_ROOM = 256, STALL_MS = 60000 };

/* Explains a @status that brought no data, and frees @reply. @why has the reason of a negative
 * one. */
static int refusal(const struct by_manifest *from, int status, struct http_client_reply *reply,
                   const struct err *why, struct err *err)
{
    const char *name = from->link->site->name;
    struct err said = {0};
    if (status == TSR_ECONNECT && from->link->site->socket != NULL) {
        return err_set(err, status, "tesserad does not answer at %.200s", from->link->site->socket);
    }
    if (status < 0) {
        return err_set(err, status, "%s: %s", name,
                       why->msg[0] != '\0' ? why->msg : err_text(status));
    }
    json_auto_t *answer =
        reply->body.size > 0 ? json_parse(reply->body.data, reply->body.size) : NULL;
    site_refusal(from->link->site, reply, &said);
    http_client_reply_free(reply);
    if (status == 204) {
        return err_set(err, TSR_ENOENT, "%s: the image has no data", name);
    }
    if (reason_of_reply(status, answer) == REASON_UNKNOWN_REQUEST) {
        return err_set(err, TSR_ENOTSUP,
                       "%s: the host gives no manifests, because it runs an older version of "
                       "tesserad: upgrade it",
                       name);
    }
    return err_set(err, status == 404 ? TSR_ENOENT : said.code, "%s", said.msg);
}

static int decode(const struct http_client_reply *reply, struct manifest *out,
                  struct chunk_id *id_out)
{
    char etag[2 * sizeof(id_out->bytes) + 3];
    struct chunk_id named;
    digest_of(DIGEST_SHA256, reply->body.data, reply->body.size, id_out->bytes);
    if (!http_client_header(reply, "ETag", etag, sizeof(etag)) ||
        strlen(etag) != sizeof(etag) - 1 ||
        hex_decode(etag + 1, sizeof(etag) - 3, named.bytes, sizeof(named.bytes)) != 0 ||
        !chunk_id_equal(&named, id_out)) {
        return TSR_ECORRUPT;
    }
    return manifest_decode(reply->body.data, reply->body.size, out);
}

int by_manifest_fetch(const struct by_manifest *from, struct manifest *out, struct chunk_id *id_out,
                      struct err *err)
{
    char path[PATH_ROOM];
    struct http_client_request request = {
        .read_size = -1, .stall_timeout_ms = STALL_MS, .reply_max = MANIFEST_BYTES_MAX};
    struct http_client_reply reply = {0};
    struct err why = {0};
    const char *query = from->query != NULL ? from->query : "";
    (void)snprintf(path, sizeof(path), "/v1%s/images/%.64s/manifest%s",
                   from->for_backup ? "/backup" : "", from->image, query);
    int status = site_transfer(from->link, path, &request, &reply, &why);
    if (status != 200) {
        return refusal(from, status, &reply, &why, err);
    }
    int rv = decode(&reply, out, id_out);
    http_client_reply_free(&reply);
    return rv == 0 ? 0
                   : err_set(err, rv, "%s: the manifest that arrived cannot be used: %s",
                             from->link->site->name, err_text(rv));
}

bool by_manifest_is_chunk(const struct manifest *m, uint32_t n, const void *data)
{
    struct chunk_id is;
    size_t size = manifest_chunk_size(m, n);
    if (chunk_id_is_zero(&m->chunks[n])) {
        return sparse_is_zero(data, size);
    }
    digest_batch_of_few(data, size, is.bytes);
    return chunk_id_equal(&is, &m->chunks[n]);
}

struct run {
    char *out;
    uint64_t offset; /* of @out in the image */
    size_t size, got;
    bool asks_plain; /* over the local socket, and after a failure */
    bool encoded;    /* the present reply is */
    struct chunk_stream stream;
};

static int take_data(void *arg, const void *data, size_t size)
{
    struct run *run = arg;
    if (size > run->size - run->got) {
        return TSR_ETOOBIG;
    }
    memcpy(run->out + run->got, data, size);
    run->got += size;
    return 0;
}

static void take_head(void *arg, const struct http_client_reply *reply)
{
    struct run *run = arg;
    run->encoded = chunk_stream_is_in(reply);
    chunk_stream_free(&run->stream);
    run->stream = (struct chunk_stream){.write = take_data, .arg = run};
}

static int take_body(void *arg, const void *data, size_t size)
{
    struct run *run = arg;
    return run->encoded ? chunk_stream_feed(&run->stream, data, size) : take_data(run, data, size);
}

/* Asks once for the rest of the run. */
static int read_rest(const struct by_manifest *from, struct run *run, struct err *err)
{
    char path[PATH_ROOM], range[80];
    const char *headers[] = {range, CHUNK_STREAM_REQUEST};
    struct http_client_request request = {.headers = headers,
                                          .header_count = run->asks_plain ? 1 : 2,
                                          .read_size = -1,
                                          .head = take_head,
                                          .write_body = take_body,
                                          .arg = run,
                                          .stall_timeout_ms = STALL_MS};
    struct http_client_reply reply = {0};
    struct err why = {0};
    (void)snprintf(path, sizeof(path),
                   from->for_backup ? "/v1/backup/images/%.64s/data" : "/v2/images/%.64s/file",
                   from->image);
    (void)snprintf(range, sizeof(range), "Range: bytes=%llu-%llu",
                   (unsigned long long)run->offset + run->got,
                   (unsigned long long)run->offset + run->size - 1);
    int status = site_transfer(from->link, path, &request, &reply, &why);
    chunk_stream_free(&run->stream);
    if (status != 200 && status != 206 && status != 416 && status != TSR_ETOOBIG) {
        return refusal(from, status, &reply, &why, err);
    }
    http_client_reply_free(&reply);
    if (status == TSR_ETOOBIG || run->got != run->size) {
        return err_set(err, TSR_ECORRUPT, "%s: the host sent another range than was asked for",
                       from->link->site->name);
    }
    return 0;
}

/* A host also cuts the connection when it cannot read a chunk. The next request begins with that
 * one, and gets the reason. */
static int read_run(const struct by_manifest *from, struct run *run, struct err *err)
{
    struct retry retry = retry_begin(RETRY_BROKEN_DATA);
    for (;;) {
        size_t before = run->got;
        int rv = read_rest(from, run, err);
        if (run->got == run->size && rv != TSR_ECORRUPT) {
            return 0;
        }
        /* A link that always breaks within a frame still lets plain bytes through. */
        run->asks_plain = run->asks_plain || (run->encoded && run->got == before);
        if (run->got > before && (rv == TSR_EEOF || rv == TSR_EIO)) {
            retry = retry_begin(RETRY_BROKEN_DATA);
        } else if (!retry_again(&retry, rv)) {
            return rv;
        }
    }
}

/* As by_manifest_count_good, for at most DIGEST_BATCH chunks. */
static uint32_t count_good_in_batch(const struct manifest *m, uint32_t first, uint32_t count,
                                    const char *data)
{
    struct chunk_id ids[DIGEST_BATCH] = {0}; /* a chunk of zeros keeps this id */
    struct digest_input inputs[DIGEST_BATCH];
    uint32_t input_count = 0, good = 0;
    for (uint32_t i = 0; i < count; i++) {
        const char *chunk = data + (size_t)i * m->chunk_bytes;
        size_t size = manifest_chunk_size(m, first + i);
        if (!chunk_id_is_zero(&m->chunks[first + i]) || !sparse_is_zero(chunk, size)) {
            inputs[input_count++] = (struct digest_input){chunk, size, ids[i].bytes};
        }
    }
    digest_batch_queue(inputs, input_count);
    while (good < count && chunk_id_equal(&ids[good], &m->chunks[first + good])) {
        good++;
    }
    return good;
}

uint32_t by_manifest_count_good(const struct manifest *m, uint32_t first, uint32_t count,
                                const char *data)
{
    uint32_t good = 0;
    for (uint32_t at = 0; at < count && good == at; at += DIGEST_BATCH) {
        uint32_t batch = count - at < DIGEST_BATCH ? count - at : DIGEST_BATCH;
        good += count_good_in_batch(m, first + at, batch, data + (size_t)at * m->chunk_bytes);
    }
    return good;
}

int by_manifest_read(const struct by_manifest *from, const struct manifest *m, uint32_t first,
                     uint32_t count, void *out, uint32_t *good_out, struct err *err)
{
    tsr_assert(count > 0 && first < m->count && count <= m->count - first);
    struct err why = {0};
    struct run run = {.out = out,
                      .asks_plain = from->link->site->socket != NULL,
                      .offset = (uint64_t)first * m->chunk_bytes,
                      .size = (size_t)(count - 1) * m->chunk_bytes +
                              manifest_chunk_size(m, first + count - 1)};
    int rv = read_run(from, &run, &why);
    uint32_t arrived = run.got == run.size ? count : (uint32_t)(run.got / m->chunk_bytes);
    uint32_t good = by_manifest_count_good(m, first, arrived, run.out);
    if (good_out != NULL) {
        *good_out = good;
    }
    if (rv != 0) {
        return err_set(err, rv, "%s", why.msg);
    }
    return good == count
               ? 0
               : err_set(err, TSR_ECORRUPT, "%s: chunk %u arrived with the wrong checksum",
                         from->link->site->name, first + good);
}
