/* Pieces leave one at a time. After the head was sent, only cutting the connection can show a
 * failure, so a body is either complete or visibly too short.
 *
 * If the download is encoded, each piece becomes one record. The cpu pool packs it, or copies the
 * frame that it was stored as. A
 * client that stops reading must not keep memory from others. It loses the buffer of its piece as
 * in a plain download, and the rest of its record then comes as a new piece. A frame cannot be
 * fetched again in that way, so all frames together have a limit, beyond which pieces stay plain.
 */
#include "api/image/sender.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/sparse.h"
#include "tessera/http/chunked.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/sys/chunk_codec.h"

enum { FRAMES_BYTES_MAX = 64 * 1024 * 1024 };

static atomic_size_t frames_bytes; /* of all downloads of this process */

struct sender {
    struct api_req *r; /* NULL: the client has gone while the pool had the piece */
    struct image_download *download;
    bool encodes, packing;
    struct work work;
    /* the present record */
    struct replica_piece piece;
    bool zeros;
    void *frame;
    size_t frame_size;
    size_t owed; /* plain bytes that were given back, and that the next piece brings again */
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

static void drop_frame(struct sender *s)
{
    atomic_fetch_sub(&frames_bytes, s->frame_size);
    free(s->frame);
    s->frame = NULL;
    s->frame_size = 0;
}

static void sender_free(struct sender *s)
{
    drop_frame(s);
    image_download_close(s->download);
    free(s);
}

static void stop(struct api_req *r)
{
    struct sender *s = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    s->r = NULL;
    if (!s->packing) {
        sender_free(s);
    }
}

static void take_piece(void *arg, int status, const struct replica_piece *piece);

static void written(struct http_req *http, int status)
{
    struct api_req *r = http_data(http);
    struct sender *s = r->state;
    if (status == 0 && s != NULL) { /* otherwise the abort callback follows */
        drop_frame(s);
        s->zeros = false;
        image_download_next(s->download, take_piece, s);
    }
}

static void write_piece(const struct sender *s)
{
    const struct replica_piece *piece = &s->piece;
    if (piece->file) {
        http_write_file(s->r->http, piece->fd, piece->offset, piece->size, written);
    } else {
        http_write(s->r->http, piece->data, piece->size, written);
    }
}

static void write_record(struct sender *s)
{
    struct http_req *http = s->r->http;
    if (s->zeros) {
        chunk_stream_head(s->piece.size, 0, s->head);
        http_begin_part(http, "", 0, sizeof(s->head));
        http_write(http, s->head, sizeof(s->head), written);
    } else if (s->frame != NULL) {
        chunk_stream_head(s->piece.size, s->frame_size, s->head);
        http_begin_part(http, s->head, sizeof(s->head), s->frame_size);
        http_write(http, s->frame, s->frame_size, written);
    } else {
        chunk_stream_head(s->piece.size, s->piece.size, s->head);
        http_begin_part(http, s->head, sizeof(s->head), s->piece.size);
        write_piece(s);
    }
}

static void pack(struct work *work)
{
    struct sender *s = container_of(work, struct sender, work);
    s->zeros = sparse_is_zero(s->piece.data, s->piece.size);
    if (s->zeros || atomic_load(&frames_bytes) >= FRAMES_BYTES_MAX) {
        return;
    }
    if (s->piece.frame == NULL) {
        s->frame = chunk_codec_pack_new(s->piece.data, s->piece.size, &s->frame_size);
    } else if ((s->frame = malloc(s->piece.frame_size)) != NULL) {
        s->frame_size = s->piece.frame_size;
        memcpy(s->frame, s->piece.frame, s->frame_size);
    }
    atomic_fetch_add(&frames_bytes, s->frame_size);
}

static void packed(struct work *work)
{
    struct sender *s = container_of(work, struct sender, work);
    s->packing = false;
    if (s->r != NULL) {
        write_record(s);
    } else {
        sender_free(s);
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
    if (!s->encodes || s->owed > 0) {
        tsr_assert(s->owed == 0 || s->owed == piece->size);
        s->owed = 0;
        write_piece(s);
    } else if (piece->file) { /* the host has no buffer to spare */
        write_record(s);
    } else {
        s->packing = true;
        s->work = (struct work){.loop = s->r->o->loop, .run = pack, .done = packed};
        pool_submit(s->r->o->image->replica->cpu_pool, &s->work);
    }
}

/* Others wait for memory that this client occupies because it does not read. */
static bool give_up(void *arg, size_t *again_out)
{
    struct sender *s = arg;
    *again_out = 0;
    if (s->packing) {
        return false;
    }
    if (s->zeros || s->frame != NULL) {
        return true; /* the record does not need the piece any more */
    }
    bool given_up = http_write_shorten(s->r->http, again_out) == 0;
    s->owed += *again_out;
    return given_up;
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
    image_download_on_wanted(download, give_up, s);
    image_download_next(download, take_piece, s);
}
