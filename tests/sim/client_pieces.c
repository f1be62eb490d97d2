/* Clients' uploads in pieces, as `tessera image upload` makes them. Each step is one try on any
 * host, and a step without an answer is repeated. The pieces go in any order. A client that gives
 * up cancels its upload, and the operator cancels those whose clients could not. */
#include <stdio.h>
#include <string.h>

#include "client.h"
#include "copies.h"
#include "fault.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/image/pieces.h"

enum { NEXT_US = 2000, LOOK_US = 100000, FINGERPRINT = 64, TIDY_MS = 1000 };

static void next_step(struct client *c, enum pieces_step step)
{
    c->pieces.step = step;
    client_again(c, step == PIECES_WATCH ? LOOK_US : NEXT_US);
}

/* After a seal, the image may have got the data whatever the upload says. */
static void give_up(struct client *c)
{
    if (c->pieces.sealed) {
        client_decided(c, OUTCOME_MAYBE);
    } else {
        client_end(c, err_name(c->status));
    }
}

/* Returns whether the step has worked. Otherwise the client is on its way to the next one. */
static bool has_worked(struct run *r, int status, const struct err *err)
{
    struct client *c = r->c;
    if (!run_end(r)) {
        return false;
    }
    if (status == 0) {
        return true;
    }
    world_note(c->w, "client %u pieces: %s (%s)", c->n, err->msg, err_name(status));
    if (err_may_retry(status) || status == TSR_EIO) {
        client_unclear(c);
    } else if (c->pieces.step == PIECES_START && status == TSR_ENOENT) {
        client_decided(c, OUTCOME_ABSENT);
    } else if (c->pieces.step == PIECES_SEAL && status == TSR_ECONFLICT) {
        next_step(c, PIECES_WATCH);
    } else {
        c->status = c->pieces.step == PIECES_CANCEL ? c->status : status;
        if (c->pieces.step == PIECES_START || c->pieces.step == PIECES_CANCEL) {
            give_up(c);
        } else {
            next_step(c, PIECES_CANCEL);
        }
    }
    return false;
}

/* --- the start ------------------------------------------------------------------------------ */

static void started(void *arg, int status, json_t *upload, const struct err *err)
{
    struct run *r = arg;
    struct client_pieces *p = &r->c->pieces;
    if (has_worked(r, status, err)) {
        (void)str_copy(p->id, sizeof(p->id), json_str_or(upload, "id", ""));
        p->bytes = (size_t)json_int(upload, "piece_bytes", 0);
        p->count = (unsigned)json_int(upload, "piece_count", 0);
        tsr_assert(p->count > 0 && p->count <= SIM_CHUNKS_MAX);
        next_step(r->c, PIECES_SEND);
    }
}

/* NULL: they cannot be read. */
static json_t *unfinished_uploads(struct sim_host *h)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *all = json_array();
    if (meta_view_open(h->meta, &view) != 0) {
        return NULL;
    }
    for (unsigned n = 0; n < h->w->owners; n++) {
        json_auto_t *list = NULL;
        if (image_pieces_list(view, sim_owner(h->w, n), &list) != 0) {
            return NULL;
        }
        json_array_extend(all, json_arr(list, "uploads"));
    }
    return json_incref(all);
}

/* An earlier try may have begun the upload. */
static void start(struct run *r)
{
    struct client *c = r->c;
    char fingerprint[FINGERPRINT + 1];
    json_auto_t *uploads = c->tries > 1 ? unfinished_uploads(r->h) : NULL;
    (void)snprintf(fingerprint, sizeof(fingerprint), "%064llx", (unsigned long long)c->invoked);
    for (size_t i = 0; i < json_array_size(uploads); i++) {
        json_t *upload = json_array_get(uploads, i);
        if (strcmp(json_str_or(upload, "fingerprint", ""), fingerprint) == 0) {
            started(r, 0, upload, NULL);
            return;
        }
    }
    image_pieces_start(r->h->image, client_caller(r->c), client_image(c),
                       (int64_t)content_size(c->content), PIECES_KEEP_IMAGE, fingerprint, started,
                       r);
}

/* --- one piece ------------------------------------------------------------------------------ */

static void piece_stored(void *arg, int status, json_t *result, const struct err *err)
{
    struct run *r = arg;
    struct client *c = r->c;
    (void)result;
    if (!has_worked(r, status, err)) {
        return;
    }
    c->pieces.sent |= 1u << r->piece_number;
    if (c->habit != HABIT_ERRAND && world_below(c->w, 30) == 0) {
        c->status = TSR_ECANCELED;
        next_step(c, PIECES_CANCEL);
    } else {
        next_step(c, c->pieces.sent + 1 == 1u << c->pieces.count ? PIECES_SEAL : PIECES_SEND);
    }
}

static void piece_failed(void *arg, int status, const struct err *err)
{
    piece_stored(arg, status, NULL, err);
}

static void piece_more(void *arg)
{
    struct run *r = arg;
    const struct client *c = r->c;
    size_t end = (r->piece_number + 1) * c->pieces.bytes, from = r->at;
    r->at = end < content_size(c->content) ? end : content_size(c->content);
    if (from == r->at ||
        image_piece_write(r->piece, content_data(c->content) + from, r->at - from)) {
        image_piece_finish(r->piece, piece_stored, r);
    }
}

static void piece_ready(void *arg, int status, json_t *result, const struct err *err)
{
    if (status == 0) {
        piece_more(arg);
    } else {
        piece_stored(arg, status, result, err);
    }
}

/* Most clients send in order, so that the check can follow them. */
static void send_piece(struct run *r)
{
    struct client *c = r->c;
    const struct client_pieces *p = &c->pieces;
    unsigned number = c->value % 4 == 0 ? (unsigned)world_below(c->w, p->count) : 0;
    while ((p->sent >> number & 1) != 0) {
        number = (number + 1) % p->count;
    }
    struct image_piece_options options = {.caller = client_caller(r->c),
                                          .id = p->id,
                                          .number = number,
                                          .content_length = -1,
                                          .on_ready = piece_ready,
                                          .on_drain = piece_more,
                                          .on_fail = piece_failed,
                                          .arg = r};
    r->piece_number = number;
    r->at = number * p->bytes;
    copies_offered(c->content);
    image_piece_start(r->h->image, &options, &r->piece);
}

/* --- the end -------------------------------------------------------------------------------- */

static void shown(void *arg, int status, json_t *upload, const struct err *err)
{
    struct run *r = arg;
    struct client *c = r->c;
    if (!has_worked(r, status, err)) {
        return;
    }
    const char *state = json_str_or(upload, "state", "");
    if (strcmp(state, "complete") == 0) {
        c->w->images[c->image].assembling = 0;
        check_pieces(r->h, client_image(c), c->began_ms);
        client_decided(c, OUTCOME_OK);
    } else if (strcmp(state, "checking") == 0) {
        next_step(c, PIECES_WATCH);
    } else if (strcmp(state, "uploading") == 0 && c->pieces.rounds++ < 3) { /* pieces are lost */
        c->pieces.sent = 0;
        next_step(c, PIECES_SEND);
    } else {
        world_note(c->w, "client %u pieces: %s: %s", c->n, state, json_str_or(upload, "error", ""));
        c->status = json_int(upload, "error_status", 0) == 413 ? TSR_ENOSPC : TSR_ECONFLICT;
        next_step(c, PIECES_CANCEL);
    }
}

static void canceled(void *arg, int status, json_t *result, const struct err *err)
{
    struct run *r = arg;
    (void)result;
    if (has_worked(r, status, err)) {
        give_up(r->c);
    }
}

void client_pieces_step(struct run *r)
{
    struct client *c = r->c;
    switch (c->pieces.step) {
    case PIECES_START:
        start(r);
        break;
    case PIECES_SEND:
        send_piece(r);
        break;
    case PIECES_SEAL:
        c->pieces.sealed = true;
        c->w->images[c->image].assembling = c->content;
        image_pieces_seal(r->h->image, client_caller(r->c), c->pieces.id, NULL, shown, r);
        break;
    case PIECES_WATCH:
        image_pieces_show(r->h->image, client_caller(r->c), c->pieces.id, false, shown, r);
        break;
    case PIECES_CANCEL:
        image_pieces_end(r->h->image, client_caller(r->c), c->pieces.id, canceled, r);
        break;
    }
}

/* --- the operator --------------------------------------------------------------------------- */

static void tidied(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg, (void)status, (void)result, (void)err; /* the next round shows it */
}

bool clients_left_uploads(struct world *w)
{
    json_auto_t *uploads = host_leader(w) != NULL ? unfinished_uploads(host_leader(w)) : NULL;
    return uploads == NULL || json_array_size(uploads) > 0;
}

void clients_cancel_uploads(void *arg)
{
    struct world *w = arg;
    struct sim_host *h = w->busy == 0 ? host_leader(w) : NULL;
    json_auto_t *uploads = h != NULL ? unfinished_uploads(h) : NULL;
    for (size_t i = 0; i < json_array_size(uploads); i++) {
        const char *id = json_str_or(json_array_get(uploads, i), "id", "");
        world_note(w, "the operator cancels upload %s", id);
        image_pieces_end(h->image, sim_caller(), id, tidied, NULL);
    }
    if (!w->lasting) {
        fault_later(w, TIDY_MS, TIDY_MS, clients_cancel_uploads, w);
    }
}
