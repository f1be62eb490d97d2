/* Answers other hosts' calls about pieces on this host. A host of the first release does not know
 * these calls. It answers TSR_ENOTSUP, and gets no pieces. */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/need.h"
#include "tessera/base/buf.h"

struct pieces_serve {
    struct chunks *chunks;
    struct pieces_host *host;
};

struct keep {
    struct peer_request *req;
    struct chunk_piece_keep chunk;
    struct chunk_piece piece;
};

static void reply(struct peer_request *req, int code)
{
    peer_reply(req, code, (struct peer_bytes){0}, (struct peer_bytes){0});
}

void piece_encode(const struct chunk_piece *piece, uint8_t out[PIECE_ROW])
{
    uint64_t at = (uint64_t)piece->at_us;
    for (unsigned i = 0; i < 4; i++) {
        out[i] = (uint8_t)(piece->number >> (8 * i));
        out[4 + i] = (uint8_t)(piece->size >> (8 * i));
    }
    for (unsigned i = 0; i < 8; i++) {
        out[8 + i] = (uint8_t)(at >> (8 * i));
    }
    memcpy(out + 16, piece->manifest.bytes, 32);
    memcpy(out + 48, piece->sha256, 32);
}

void piece_decode(const uint8_t in[PIECE_ROW], struct chunk_piece *out)
{
    struct reader r = reader_of(in, PIECE_ROW);
    out->number = read_u32(&r);
    out->size = read_u32(&r);
    out->at_us = (int64_t)read_u64(&r);
    memcpy(out->manifest.bytes, read_bytes(&r, 32), 32);
    memcpy(out->sha256, read_bytes(&r, 32), 32);
}

static void kept_cb(struct chunk_piece_keep *req, int status)
{
    struct keep *k = req->arg;
    reply(k->req, status);
    free(k);
}

static void serve_keep(void *arg, struct peer_request *req)
{
    const struct pieces_serve *serve = arg;
    const uint8_t *head = req->head.data;
    struct keep *k = req->head.size == PIECE_KEEP_HEAD ? calloc(1, sizeof(*k)) : NULL;
    if (k == NULL || serve->chunks == NULL) {
        free(k);
        reply(req, req->head.size != PIECE_KEEP_HEAD ? TSR_EPROTO
                   : serve->chunks == NULL           ? TSR_ENOTSUP
                                                     : TSR_ENOMEM);
        return;
    }
    k->req = req;
    k->chunk = (struct chunk_piece_keep){.loop = req->loop, .cb = kept_cb, .arg = k};
    memcpy(k->chunk.upload, head, SESSION_ID_SIZE);
    piece_decode(head + SESSION_ID_SIZE, &k->piece);
    k->chunk.piece = &k->piece;
    chunk_piece_keep(serve->chunks, &k->chunk);
}

static void serve_list(void *arg, struct peer_request *req)
{
    const struct pieces_serve *serve = arg;
    const uint8_t *head = req->head.data;
    struct chunk_piece *pieces = NULL;
    size_t count = 0;
    uint8_t checked[8];
    if (req->head.size != PIECE_LIST_HEAD) {
        reply(req, TSR_EPROTO);
        return;
    }
    int rv = serve->chunks != NULL && head[SESSION_ID_SIZE] != 0
                 ? chunk_pieces(serve->chunks, head, &pieces, &count)
                 : 0;
    uint8_t *rows = count > 0 ? malloc(count * PIECE_ROW) : NULL;
    rv = rv == 0 && count > 0 && rows == NULL ? TSR_ENOMEM : rv;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        piece_encode(&pieces[i], rows + i * PIECE_ROW);
    }
    uint64_t bytes = checks_get(serve->host, head);
    for (unsigned i = 0; i < 8; i++) {
        checked[i] = (uint8_t)(bytes >> (8 * i));
    }
    peer_reply(req, rv, (struct peer_bytes){checked, rv == 0 ? sizeof(checked) : 0},
               (struct peer_bytes){rows, rv == 0 ? count * PIECE_ROW : 0});
    free(rows);
    free(pieces);
}

void image_pieces_serve(struct peer_service *service, struct chunks *chunks,
                        struct pieces_host *host)
{
    struct pieces_serve *serve = tsr_need(calloc(1, sizeof(*serve)));
    *serve = (struct pieces_serve){.chunks = chunks, .host = host};
    peer_serve(service, PEER_PIECE_KEEP, serve_keep, serve);
    peer_serve(service, PEER_PIECE_LIST, serve_list, serve);
}

void image_pieces_serve_end(struct peer_service *service)
{
    free(service->handlers[PEER_PIECE_KEEP].arg);
    memset(&service->handlers[PEER_PIECE_KEEP], 0, sizeof(service->handlers[0]));
    memset(&service->handlers[PEER_PIECE_LIST], 0, sizeof(service->handlers[0]));
}
