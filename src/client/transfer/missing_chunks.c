/* Each request has the manifest, and the chunks that the last answer has listed. The first one has
 * none, and neither has one that follows a failure, because the cluster may have kept a part. */
#include "tessera/client/missing_chunks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/transfer/refusal.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/model/space.h"
#include "tessera/sys/clock.h"

enum { PATH_ROOM = 160, SEAL_MS = 3600 * 1000 /* the hosts sync everything before they answer */ };
enum { SENDS_MAX = 3 }; /* chunks may get lost between two requests, but not again and again */

bool missing_chunks_is_chosen(const struct chunk_choice *choice, uint32_t n)
{
    return n >= choice->first && n - choice->first < choice->count &&
           (choice->chosen == NULL || choice->chosen[n - choice->first]);
}

/* A cluster with another chunk_bytes answers 409. A proxy, or the access rules of a credential, may
 * not allow the route. */
bool missing_chunks_is_declined(int status)
{
    return status == 401 || status == 403 || status == 404 || status == 405 || status == 409;
}

int64_t missing_chunks_choose(const struct manifest *m, const json_t *answer, bool *chosen)
{
    const json_t *ranges = json_arr(answer, "missing");
    json_int_t next = 0;
    memset(chosen, 0, m->count * sizeof(*chosen));
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        const json_t *range = json_array_get(ranges, i);
        const json_t *from = json_array_get(range, 0), *to = json_array_get(range, 1);
        json_int_t first = json_integer_value(from), last = json_integer_value(to);
        if (!json_is_integer(from) || !json_is_integer(to) || first < next || last < first ||
            last >= m->count) {
            return TSR_EPROTO;
        }
        for (next = first; next <= last; next++) {
            if (chunk_id_is_zero(&m->chunks[next])) {
                return TSR_EPROTO;
            }
            chosen[next] = true;
        }
    }
    struct space_seen seen = {0};
    int64_t had = 0;
    for (uint32_t n = 0; n < m->count; n++) {
        if (chosen[n]) {
            chosen[n] = space_seen_add(&seen, m, n);
        } else if (!chunk_id_is_zero(&m->chunks[n])) {
            had += (int64_t)manifest_chunk_size(m, n);
        }
    }
    space_seen_free(&seen);
    return ranges != NULL ? had : TSR_EPROTO;
}

/* --- one request ---------------------------------------------------------------------------- */

struct span {
    const void *data;
    size_t size;
};

struct exchange {
    struct missing_chunks *t;
    const char *method, *path;
    char *encoded; /* the manifest with which each body begins, or NULL */
    size_t encoded_size;
    struct chunk_choice choice;
    bool only_asks;
    int status; /* of the last request: an HTTP status or a code */
    struct err *err;
    /* what the body has next, and the chunk that follows */
    struct span manifest, head, chunk;
    uint8_t head_bytes[CHUNK_STREAM_HEAD];
    uint32_t next;
};

static int64_t chosen_bytes(const struct exchange *x)
{
    int64_t bytes = 0;
    for (uint32_t n = x->choice.first; n < x->choice.first + x->choice.count; n++) {
        if (missing_chunks_is_chosen(&x->choice, n)) {
            bytes += (int64_t)manifest_chunk_size(x->t->manifest, n);
        }
    }
    return bytes;
}

/* The released routes take only plain bytes. */
static bool sends_records(const struct exchange *x)
{
    return x->t->frame != NULL && x->encoded != NULL;
}

static void queue_chunk(struct exchange *x, const void *data, size_t size)
{
    const struct buf *frame = x->t->frame;
    x->t->sent_bytes += (int64_t)size;
    x->chunk = (struct span){data, size};
    if (!sends_records(x)) {
        return;
    }
    if (frame->size > 0 && frame->size < size) {
        x->chunk = (struct span){frame->data, frame->size};
    }
    chunk_stream_head(size, x->chunk.size, x->head_bytes);
    x->head = (struct span){x->head_bytes, sizeof(x->head_bytes)};
}

/* After the last one, `chunk` stays empty. */
static int read_next_chunk(struct exchange *x)
{
    struct missing_chunks *t = x->t;
    for (; x->chunk.size == 0 && x->next < x->choice.first + x->choice.count; x->next++) {
        const void *data = NULL;
        if (!missing_chunks_is_chosen(&x->choice, x->next)) {
            continue;
        }
        int rv = t->read(t->arg, &x->choice, x->next, &data, x->err);
        if (rv != 0) {
            t->source_failed = true;
            return rv;
        }
        queue_chunk(x, data, manifest_chunk_size(t->manifest, x->next));
    }
    return 0;
}

static long read_body(void *arg, void *out, size_t room)
{
    struct exchange *x = arg;
    int rv = read_next_chunk(x);
    struct span *of_chunk = x->head.size > 0 ? &x->head : &x->chunk;
    struct span *from = x->manifest.size > 0 ? &x->manifest : of_chunk;
    if (rv != 0 || from->size == 0) {
        return rv;
    }
    size_t size = from->size < room ? from->size : room;
    memcpy(out, from->data, size);
    *from = (struct span){(const char *)from->data + size, from->size - size};
    return (long)size;
}

static int begin_body(struct exchange *x)
{
    int rv = chosen_bytes(x) > 0 ? x->t->approve(x->t->arg, &x->choice, x->err) : 0;
    x->t->source_failed = rv != 0;
    x->manifest = (struct span){x->encoded, x->encoded_size};
    x->head = x->chunk = (struct span){0};
    x->next = x->choice.first;
    return rv != 0 ? rv : read_next_chunk(x);
}

static int explain_refusal(const struct exchange *x, const struct http_client_reply *reply,
                           const json_t *answer)
{
    site_refusal(x->t->link->site, reply, x->err);
    if (upload_lacks_room(reply->status, answer)) {
        x->err->code = TSR_ENOSPC;
    } else if (reply->status == 409) {
        x->err->code = TSR_ECONFLICT;
    }
    return x->err->code;
}

static int request(struct exchange *x, json_t **answer_out)
{
    struct site_link link = *x->t->link;
    struct http_client_reply reply = {0};
    struct err why = {0};
    int rv = begin_body(x);
    if (rv != 0) {
        return rv;
    }
    struct http_client_request r = {.method = x->method,
                                    .content_type = "application/octet-stream",
                                    .read_size = (int64_t)x->encoded_size + chosen_bytes(x),
                                    .stall_timeout_ms = SEAL_MS,
                                    .arg = x};
    if (x->chunk.size == 0 &&
        x->encoded != NULL) { /* so that it is sent again with a renewed token */
        r.body = x->encoded;
        r.body_size = x->encoded_size;
    } else {
        r.read_body = read_body;
    }
    const char *header = CHUNK_STREAM_REQUEST;
    if (sends_records(x)) {
        r.headers = &header;
        r.header_count = 1;
        r.read_size = -1;
    }
    link.impatient = true;
    x->status = site_transfer(&link, x->path, &r, &reply, &why);
    if (x->status < 0) {
        return x->t->source_failed
                   ? x->status
                   : err_set(x->err, x->status, "%s does not answer: %s", link.site->name, why.msg);
    }
    *answer_out = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    rv = x->status < 300 ? 0 : explain_refusal(x, &reply, *answer_out);
    http_client_reply_free(&reply);
    return rv;
}

int missing_chunks_put_all(struct missing_chunks *t, const char *path, struct err *err)
{
    json_auto_t *answer = NULL;
    struct exchange x = {
        .t = t, .method = "PUT", .path = path, .choice.count = t->manifest->count, .err = err};
    t->had_bytes = 0;
    return request(&x, &answer);
}

/* --- until nothing is missing --------------------------------------------------------------- */

/* Hosts may hash a large image for minutes before they answer, and a proxy ends so silent a
 * request. They remember what they have verified, so the next one gets further. */
static int ask(struct exchange *x, json_t **answer_out)
{
    enum { SILENT_MS = 10000, TIMEOUTS_MAX = 30 };
    for (unsigned timeouts = 0;; timeouts++) {
        json_auto_t *answer = NULL;
        uint64_t began_ms = clock_now_ms();
        int rv = request(x, &answer);
        bool was_cut = retry_is_timeout(x->status) || x->status == TSR_EEOF;
        if (!was_cut || clock_now_ms() - began_ms < SILENT_MS || timeouts == TIMEOUTS_MAX) {
            *answer_out = json_incref(answer);
            return rv;
        }
    }
}

static int run_requests(struct exchange *x, const struct manifest *part)
{
    struct missing_chunks *t = x->t;
    struct retry retry = retry_begin(t->link->impatient ? RETRY_NEVER : t->link->retry);
    bool answered = false;
    for (unsigned sends = 0; sends < SENDS_MAX;) {
        json_auto_t *answer = NULL;
        bool has_chunks = chosen_bytes(x) > 0;
        int rv = has_chunks ? request(x, &answer) : ask(x, &answer);
        bool token_renewed = has_chunks && x->status == 401;
        if (rv != 0 && (t->source_failed || !(token_renewed || retry_again(&retry, x->status)))) {
            return rv;
        }
        if (rv != 0) {
            sends += token_renewed;
            memset(x->choice.chosen, 0, part->count * sizeof(bool));
            continue;
        }
        int64_t had = missing_chunks_choose(part, answer, x->choice.chosen);
        if (had < 0) {
            return err_set(x->err, TSR_EPROTO, "%s does not say which chunks it lacks",
                           t->link->site->name);
        }
        t->had_bytes = answered ? t->had_bytes : had;
        answered = true;
        sends += has_chunks;
        if (x->only_asks || chosen_bytes(x) == 0) {
            return 0;
        }
    }
    return err_set(x->err, TSR_EUNAVAILABLE, "%s does not keep the chunks that it gets",
                   t->link->site->name);
}

/* Completes the @size bytes at @offset, which begin and end with a chunk. */
static int complete(struct exchange *x, uint64_t offset, uint64_t size)
{
    struct manifest part = *x->t->manifest;
    struct chunk_id name;
    x->method = "POST";
    x->choice.first = (uint32_t)(offset / part.chunk_bytes);
    x->choice.count = part.count = (uint32_t)((size + part.chunk_bytes - 1) / part.chunk_bytes);
    part.size = size;
    if (offset > 0) {
        part.chunks += x->choice.first;
    }
    int rv = manifest_encode(&part, &x->encoded, &x->encoded_size, &name);
    if (rv != 0) {
        return err_set(x->err, rv, "%s", err_text(rv));
    }
    x->choice.chosen = tsr_need(calloc(part.count + 1, sizeof(bool)));
    rv = run_requests(x, &part);
    free(x->choice.chosen);
    free(x->encoded);
    return rv;
}

int missing_chunks_refill(struct missing_chunks *t, const char *image, struct err *err)
{
    char path[PATH_ROOM];
    struct exchange x = {.t = t, .path = path, .err = err};
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/chunks", image);
    int rv = complete(&x, 0, t->manifest->size);
    if (!missing_chunks_is_declined(x.status)) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/data", image);
    return missing_chunks_put_all(t, path, err);
}

static int complete_piece(struct missing_chunks *t, const struct manifest_piece *piece,
                          bool only_asks, struct err *err)
{
    char path[PATH_ROOM];
    struct exchange x = {.t = t, .path = path, .only_asks = only_asks, .err = err};
    uint64_t size = (uint64_t)piece->piece_bytes, offset = (uint64_t)piece->number * size;
    if (size % t->manifest->chunk_bytes != 0 || offset >= t->manifest->size) {
        return err_set(err, TSR_EPROTO, "%s has pieces that do not fit the manifest",
                       t->link->site->name);
    }
    uint64_t rest = t->manifest->size - offset;
    (void)snprintf(path, sizeof(path), "/v1/uploads/%.64s/chunks?piece=%lld", piece->upload,
                   (long long)piece->number);
    return complete(&x, offset, rest < size ? rest : size);
}

int missing_chunks_reserve_piece(struct missing_chunks *t, const struct manifest_piece *piece,
                                 struct err *err)
{
    return complete_piece(t, piece, true, err);
}

int missing_chunks_send_piece(struct missing_chunks *t, const struct manifest_piece *piece,
                              struct err *err)
{
    return complete_piece(t, piece, false, err);
}
