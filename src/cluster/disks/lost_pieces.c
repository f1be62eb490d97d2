/* A piece of size 0 counts as missing, in every release. So each piece that lacks a chunk is
 * replaced by such a one. What is left of its data stays until the upload ends. */
#include "cluster/disks/lost_pieces.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/need.h"
#include "tessera/chunk/pieces.h"

struct search {
    struct cluster *c;
    lost_pieces_cb cb;
    void *arg;
    struct timer timer;
    struct chunk_manifest_has has;
    struct chunk_piece_keep keep; /* its `upload` is the one that `pieces` belong to */
    struct chunk_piece *pieces;
    size_t count, at;
};

static void end(struct search *s, int status)
{
    s->cb(s->arg, status);
    free(s->pieces);
    free(s);
}

static void look_on(struct search *s);

static void replaced(struct chunk_piece_keep *req, int status)
{
    struct search *s = req->arg;
    if (status != 0 && status != TSR_ENOENT) { /* TSR_ENOENT: the upload has ended */
        end(s, status);
        return;
    }
    s->at++;
    look_on(s);
}

/* TSR_EIO means that no disk works. */
static void looked(struct chunk_manifest_has *req, int status)
{
    struct search *s = req->arg;
    struct chunk_piece *piece = &s->pieces[s->at];
    if (status == 0) {
        s->at++;
        look_on(s);
    } else if (status == TSR_ENOENT || status == TSR_EIO) {
        piece->size = 0;
        piece->at_us++;
        s->keep.piece = piece;
        chunk_piece_keep(s->c->o.chunks, &s->keep);
    } else {
        end(s, status);
    }
}

static void look_on(struct search *s)
{
    struct chunks *chunks = s->c->o.chunks;
    while (s->at == s->count) {
        free(s->pieces);
        s->pieces = NULL;
        s->at = s->count = 0;
        int rv = chunk_piece_next(chunks, s->keep.upload);
        if (rv != 0 || (rv = chunk_pieces(chunks, s->keep.upload, &s->pieces, &s->count)) != 0) {
            end(s, rv == TSR_ENOENT ? 0 : rv);
            return;
        }
    }
    s->has = (struct chunk_manifest_has){
        .loop = s->c->o.loop, .cb = looked, .arg = s, .id = s->pieces[s->at].manifest};
    chunk_manifest_has(chunks, &s->has);
}

static void on_start(struct timer *timer)
{
    look_on(container_of(timer, struct search, timer));
}

void lost_pieces_forget(struct cluster *c, lost_pieces_cb cb, void *arg)
{
    struct search *s = tsr_need(malloc(sizeof(*s)));
    *s = (struct search){.c = c, .cb = cb, .arg = arg};
    s->keep = (struct chunk_piece_keep){.loop = c->o.loop, .cb = replaced, .arg = s};
    timer_init(&s->timer, c->o.loop, on_start);
    timer_start(&s->timer, 0);
}
