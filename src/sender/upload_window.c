/* A stream of unknown size grows with each piece, and hosts refuse a piece that would leave a gap.
 * So a piece leaves only when a host has admitted the one before it. The owner reports that, or the
 * host shows it by storing the piece. The admission is in the cluster's log, so it holds even if
 * that host dies. From then on, pieces may be repeated and stored in any order. */
#include "sender/upload_window.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sender/upload_piece.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/model/piece_records.h"

enum { AHEAD_MAX = 8 }; /* how far later pieces may get ahead of one that is not stored */

/* Sends one piece after the other. */
struct line {
    struct upload_piece *piece; /* NULL: it has no memory. All but the first borrow theirs. */
    bool busy, as_records;
    uint32_t number;
};

struct receipt {
    bool came;
    uint8_t sha256[32];
};

struct upload_window {
    struct upload_window_options o;
    struct upload_piece *filling;
    bool ended;
    int64_t size;
    struct line lines[SENDER_PIECES];
    /* Counts of pieces from the first one on: stored <= admitted <= sent <= admitted + 1. */
    uint32_t stored, admitted, sent;
    struct receipt receipts[AHEAD_MAX]; /* of later pieces, by their number modulo AHEAD_MAX */
    struct digest *digest;              /* over the receipts of the first `stored` pieces */
};

static void advance(void *arg);

/* --- memory --------------------------------------------------------------------------------- */

static struct upload_piece *new_piece(struct upload_window *w)
{
    return upload_piece_new(w->o.loop, w->o.encoder_pool, w->o.piece_bytes, advance, w);
}

static unsigned count_with_memory(const struct upload_window *w)
{
    unsigned count = 0;
    for (size_t i = 0; i < array_len(w->lines); i++) {
        count += w->lines[i].piece != NULL;
    }
    return count;
}

static bool may_borrow(const struct upload_window *w)
{
    return *w->o.borrowed < SENDER_BUDGET;
}

/* NULL: the next piece must wait. The lines that have memory come first in the array. */
static struct line *find_line(struct upload_window *w)
{
    for (size_t i = 0; i < array_len(w->lines); i++) {
        struct line *s = &w->lines[i];
        if (s->piece == NULL && may_borrow(w)) {
            s->piece = new_piece(w);
            ++*w->o.borrowed;
        }
        if (s->piece != NULL && !s->busy) {
            return s;
        }
    }
    return NULL;
}

static void free_borrowed(struct upload_window *w)
{
    for (size_t i = 1; i < array_len(w->lines); i++) {
        *w->o.borrowed -= w->lines[i].piece != NULL;
        upload_piece_free(&w->lines[i].piece);
    }
}

void upload_window_give_back(struct upload_window *w)
{
    tsr_assert(upload_window_is_idle(w));
    free_borrowed(w);
}

/* --- one piece ------------------------------------------------------------------------------ */

static void note_admitted(struct upload_window *w, const struct line *s)
{
    w->admitted = s->number == w->admitted ? s->number + 1 : w->admitted;
}

static bool read_receipt(const json_t *answer, struct receipt *out)
{
    const char *hex = json_str_or(answer, "sha256", "");
    out->came = hex_decode(hex, strlen(hex), out->sha256, sizeof(out->sha256)) == 0;
    return out->came;
}

static void digest_receipts(struct upload_window *w)
{
    for (struct receipt *r; (r = &w->receipts[w->stored % AHEAD_MAX])->came; w->stored++) {
        digest_update(w->digest, r->sha256, sizeof(r->sha256));
        r->came = false;
    }
}

static bool has_more(const struct upload_window *w)
{
    return upload_piece_plain(w->filling)->size > 0;
}

/* Waiting for the admission costs a round trip, which pays only if another piece can follow. */
static bool next_can_follow(const struct upload_window *w)
{
    return (!w->ended || has_more(w)) && (count_with_memory(w) > 1 || may_borrow(w));
}

static void send_piece(struct upload_window *w, struct line *s)
{
    const struct buf *plain = upload_piece_plain(s->piece);
    const struct buf *records = w->o.sends_records ? upload_piece_records(s->piece) : NULL;
    const struct buf *body = records != NULL ? records : plain;
    struct sender_call call = {.kind = SENDER_PIECE,
                               .line = (unsigned)(s - w->lines),
                               .method = "PUT",
                               .body = body->data,
                               .size = body->size,
                               .number = s->number,
                               .plain_size = plain->size,
                               .is_awaited = next_can_follow(w)};
    (void)snprintf(call.headers[call.header_count++], sizeof(call.headers[0]),
                   "X-Tessera-Piece: %u", s->number);
    if (records != NULL) {
        (void)snprintf(call.headers[call.header_count++], sizeof(call.headers[0]),
                       PIECE_RECORDS_HEADER "%zu", plain->size);
    }
    s->as_records = records != NULL;
    w->o.put(w->o.arg, &call);
}

void upload_window_admitted(struct upload_window *w, unsigned line)
{
    note_admitted(w, &w->lines[line]);
    advance(w);
}

/* A proxy may drop the header that announces records. A refusal for another reason will just be
 * repeated. */
bool upload_window_answered(struct upload_window *w, unsigned line, int status,
                            const json_t *answer)
{
    struct line *s = &w->lines[line];
    if (status == 400 && s->as_records) {
        w->o.sends_records = false;
        send_piece(w, s);
        return true;
    }
    if (status != 200 || !read_receipt(answer, &w->receipts[s->number % AHEAD_MAX])) {
        return false;
    }
    note_admitted(w, s);
    digest_receipts(w);
    upload_piece_clear(s->piece);
    s->busy = false;
    advance(w);
    return true;
}

/* --- all pieces ----------------------------------------------------------------------------- */

/* Returns whether the next piece is ready. The first one is compressed on suspicion, and the second
 * waits until that has shown how fast the link is. */
static bool encode_next(struct upload_window *w)
{
    const struct link_meter *link = w->o.sends_records ? w->o.link(w->o.arg) : NULL;
    double allowance = link != NULL ? piece_records_allowance(link, count_with_memory(w)) : 0;
    return (link == NULL || upload_window_is_idle(w) || w->stored > 0 || link_meter_knows(link)) &&
           upload_piece_encode(w->filling, allowance, w->ended);
}

static void advance(void *arg)
{
    struct upload_window *w = arg;
    bool may_leave =
        has_more(w) && encode_next(w) && w->admitted == w->sent && w->sent - w->stored < AHEAD_MAX;
    struct line *s = may_leave ? find_line(w) : NULL;
    if (s != NULL) {
        struct upload_piece *empty = s->piece;
        s->piece = w->filling;
        s->number = w->sent++;
        s->busy = true;
        w->filling = empty;
        upload_piece_pass_surplus(s->piece, w->filling);
        send_piece(w, s);
    }
    w->o.moved(w->o.arg);
}

void upload_window_append(struct upload_window *w, const void *data, size_t size)
{
    w->ended = size == 0;
    w->size += (int64_t)size;
    upload_piece_append(w->filling, data, size);
    advance(w);
}

bool upload_window_is_full(const struct upload_window *w)
{
    return upload_piece_is_full(w->filling);
}

bool upload_window_is_idle(const struct upload_window *w)
{
    return w->stored == w->sent;
}

bool upload_window_is_done(const struct upload_window *w)
{
    return w->ended && !has_more(w) && upload_window_is_idle(w);
}

int64_t upload_window_result(struct upload_window *w, char digest_out[65])
{
    uint8_t sum[DIGEST_MAX];
    tsr_assert(upload_window_is_done(w));
    digest_final(w->digest, sum);
    hex_encode(sum, digest_size(DIGEST_SHA256), digest_out);
    return w->size;
}

struct upload_window *upload_window_new(const struct upload_window_options *options)
{
    struct upload_window *w = tsr_need(calloc(1, sizeof(*w)));
    w->o = *options;
    w->digest = tsr_need(digest_new(DIGEST_SHA256));
    w->filling = new_piece(w);
    w->lines[0].piece = new_piece(w);
    return w;
}

void upload_window_free(struct upload_window **handle)
{
    struct upload_window *w = *handle;
    *handle = NULL;
    if (w == NULL) {
        return;
    }
    free_borrowed(w);
    upload_piece_free(&w->lines[0].piece);
    upload_piece_free(&w->filling);
    digest_free(w->digest);
    free(w);
}
