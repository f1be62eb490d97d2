/* Pieces leave one at a time. After the head was sent, only cutting the connection can show a
 * failure, so a body is either complete or visibly too short.
 *
 * If the download is encoded, each piece becomes one record. The sender has no memory of its own.
 * When the reader takes back a piece, the rest of its record comes with the next one. */
#include "api/image/sender.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/http/chunked.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/sys/net.h"

struct sender {
    struct api_req *r;
    struct image_download *download;
    bool encodes;
    bool writing; /* `piece` is leaving */
    struct replica_piece piece;
    size_t owed; /* bytes at the end of the piece or its frame, which were given back */
    uint8_t head[CHUNK_STREAM_HEAD];
};

bool sender_client_decodes(const struct api_req *r)
{
    const char *value = http_header(r->http, CHUNK_STREAM_HEADER);
    return value != NULL && strcmp(value, CHUNK_STREAM_VALUE) == 0;
}

/* A cache that passes a request on needs the length of the reply. Caches of all releases add an id
 * to the request, and the commands send none. */
bool sender_encodes(const struct api_req *r)
{
    return sender_client_decodes(r) && !http_is_1_0(r->http) && r->link == NULL &&
           http_header(r->http, "X-OpenStack-Request-ID") == NULL;
}

static void stop(struct api_req *r)
{
    struct sender *s = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    image_download_close(s->download);
    free(s);
}

static void take_piece(void *arg, int status, const struct replica_piece *piece);

static void written(struct http_req *http, int status)
{
    struct api_req *r = http_data(http);
    struct sender *s = r->state;
    if (status == 0 && s != NULL) { /* otherwise the abort callback follows */
        s->writing = false;
        image_download_next(s->download, take_piece, s);
    }
}

static size_t encoded_size(const struct replica_piece *piece)
{
    return piece->frame_size > 0 ? piece->frame_size : piece->size;
}

/* Writes the last @size bytes of the piece, or of its frame. */
static void write_end(const struct sender *s, size_t size)
{
    const struct replica_piece *piece = &s->piece;
    const uint8_t *memory = piece->frame_size > 0 ? piece->frame : piece->data;
    tsr_assert(size <= encoded_size(piece));
    size_t at = encoded_size(piece) - size;
    if (piece->file) {
        http_write_file(s->r->http, piece->fd, piece->offset + (int64_t)at, size, written);
    } else {
        http_write(s->r->http, memory + at, size, written);
    }
}

static void write_record(struct sender *s)
{
    struct http_req *http = s->r->http;
    size_t size = s->piece.zeros ? 0 : encoded_size(&s->piece);
    chunk_stream_head(s->piece.size, size, s->head);
    if (size == 0) {
        http_begin_part(http, "", 0, sizeof(s->head));
        http_write(http, s->head, sizeof(s->head), written);
    } else {
        http_begin_part(http, s->head, sizeof(s->head), size);
        write_end(s, size);
    }
}

static void finish(struct api_req *r, int status)
{
    char cause[ERR_MSG_SIZE];
    stop(r);
    if (status == 0) {
        http_end(r->http);
    } else {
        (void)snprintf(cause, sizeof(cause), "No host could supply the next chunk: %s.",
                       err_text(status));
        http_note_cause(r->http, cause);
        http_cut(r->http);
    }
    api_replied(r);
}

static void take_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct sender *s = arg;
    if (status != 0 || piece->size == 0) {
        finish(s->r, status);
        return;
    }
    s->piece = *piece;
    s->writing = true;
    size_t owed = s->owed;
    s->owed = 0;
    if (owed > 0) {
        write_end(s, owed);
    } else if (s->encodes) {
        write_record(s);
    } else {
        write_end(s, piece->size);
    }
}

/* The memory of the piece is needed, and this client does not read it fast enough. */
static bool give_up(void *arg, size_t *again_out)
{
    struct sender *s = arg;
    if (!s->writing || http_write_shorten(s->r->http, &s->owed) != 0) {
        return false;
    }
    *again_out = s->piece.frame_size > 0 && s->owed > 0 ? s->piece.size : s->owed;
    return true;
}

void sender_start(struct api_req *r, struct image_download *download, int status, int64_t length)
{
    struct sender *s = tsr_need(malloc(sizeof(*s)));
    *s = (struct sender){.r = r, .download = download, .encodes = sender_encodes(r)};
    r->state = s;
    r->on_dead = stop;
    if (s->encodes) {
        http_set_header(r->http, "Vary", CHUNK_STREAM_HEADER);
        http_begin_chunked(r->http, status, CHUNK_STREAM_TYPE);
    } else {
        http_begin(r->http, status, "application/octet-stream", length);
    }
    conn_limit_unsent(http_conn(r->http), REPLICA_UNSENT_BYTES);
    image_download_on_wanted(download, give_up, s);
    image_download_next(download, take_piece, s);
}
