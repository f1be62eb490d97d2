/* The ledger's room. If every upload failed as soon as the disks are full, all would stop before
 * their end, although some would fit. So there is one order for all routes: failed uploads in
 * pieces give way first, and then the uploads that began last. An upload waits while others are
 * behind it in this order, and until their data is gone.
 *
 * A session notices the full disks itself, and ends. An upload in pieces may be idle, so the one
 * that needs its room marks it as failed, and the hosts drop its pieces. Its record does not say
 * whether it holds any room, so the hosts are asked first, and one without pieces is skipped.
 */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "image/upload/ledger.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/uploads.h"

enum {
    ASK_EVERY_MS = 500,
    CALM_MS = 5000,                /* without a question for so long, the next shortage is new */
    GATHER_MS = 1000,              /* within this time the other sessions notice the full disks */
    RETURN_MS = 7000,              /* until the data of an upload that ended is gone */
    DROPPED_US = 10 * 1000 * 1000, /* the same for dropped pieces and deleted images */
    WAIT_MAX_MS = 60 * 1000,       /* then the others will not end soon */
    PART = 8,                      /* one session in so many gives way at a time */
};

/* A place in the order. */
struct rank {
    const char *image; /* NULL: the log does not know the upload, so it is the last one */
    bool failed, dropped;
    int64_t began_us;
    int64_t index; /* of the command that began a session; 0: an upload in pieces */
};

/* Two sessions are compared by the log, because their records have no time of their beginning. */
static bool is_behind(const struct rank *a, const struct rank *b)
{
    if (a->failed != b->failed) {
        return a->failed;
    }
    if (a->index != 0 && b->index != 0 && a->index != b->index) {
        return a->index > b->index;
    }
    return a->began_us != b->began_us ? a->began_us > b->began_us : strcmp(a->image, b->image) > 0;
}

static struct rank rank_of_pieces(const struct pieces_upload *u)
{
    return (struct rank){.image = u->image,
                         .failed = u->state == PIECES_FAILED,
                         .dropped = u->dropped_at != 0,
                         .began_us = u->created_at};
}

/* An upload in pieces keeps its rank when it gets a session. */
static struct rank rank_of(struct meta_view *view, const char *image_id)
{
    struct rank rank = {0};
    struct pieces_upload u;
    json_auto_t *image = NULL;
    if (pieces_of_image(view, image_id, &u) == 0 && u.state < PIECES_UNKNOWN &&
        u.state != PIECES_COMPLETE) {
        rank = rank_of_pieces(&u);
        rank.image = image_id;
        rank.failed = false; /* it is being continued */
    } else if (meta_image_get(view, image_id, &image) == 0) {
        rank.began_us = json_int(image, "updated_at", 0);
        rank.index = json_int(json_obj(image, "session"), "started_index", 0);
        rank.image = rank.index != 0 ? image_id : NULL;
    }
    pieces_release(&u);
    return rank;
}

bool ledger_is_behind(struct meta_view *view, const char *image_id, const char *other_id)
{
    struct rank own = rank_of(view, image_id), other = rank_of(view, other_id);
    return own.image == NULL || (other.image != NULL && is_behind(&own, &other));
}

json_t *ledger_sessions(struct meta_view *view)
{
    static const enum image_status statuses[] = {IMAGE_SAVING, IMAGE_UPLOADING, IMAGE_IMPORTING};
    json_t *images = json_array();
    for (size_t i = 0; images != NULL && i < array_len(statuses); i++) {
        (void)meta_images_by_status(view, image_status_name(statuses[i]), images);
    }
    return images;
}

/* Whether enough sessions are behind @own. *others_out: there are other sessions at all. */
static bool sessions_give_way(struct meta_view *view, const struct rank *own, bool *others_out)
{
    json_auto_t *images = ledger_sessions(view);
    size_t others = 0, behind = 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        struct rank other = rank_of(view, json_str_or(json_array_get(images, i), "id", ""));
        if (other.image != NULL && strcmp(other.image, own->image) != 0) {
            others++;
            behind += is_behind(&other, own);
        }
    }
    *others_out = others > 0;
    return behind > (others + 1) / PART;
}

struct eviction {
    const char *image; /* that needs the room */
    struct pieces_upload victim;
    struct rank last;         /* of the victim, or else of the image */
    int64_t dropped_at;       /* of the latest eviction */
    const struct rank *empty; /* NULL, or the uploads from this one on hold no room */
};

static int consider_victim(void *arg, const struct pieces_upload *u)
{
    struct eviction *e = arg;
    struct rank other = rank_of_pieces(u);
    if (u->state >= PIECES_UNKNOWN || strcmp(u->image, e->image) == 0) {
        return 0;
    }
    e->dropped_at = u->dropped_at > e->dropped_at ? u->dropped_at : e->dropped_at;
    if (!other.dropped && (u->state == PIECES_UPLOADING || other.failed) &&
        is_behind(&other, &e->last) && (e->empty == NULL || is_behind(e->empty, &other))) {
        pieces_release(&e->victim);
        e->victim = pieces_retain(u);
        e->last = other;
    }
    return 0;
}

static bool is_returning(const struct image_ctx *ctx, const struct eviction *e)
{
    return e->dropped_at != 0 && loop_wall_us(ctx->loop) - e->dropped_at < DROPPED_US;
}

/* Goes through the uploads in pieces from the last one on, until one of them holds room. */
struct room_search {
    struct room_wait *wait;
    struct image_ctx *ctx;
    char image[64]; /* that needs the room */
    struct pieces_upload candidate;
    bool asks_for_partial;
    struct piece_fanout *list;
};

void room_wait_end(struct room_wait *r)
{
    if (r->search != NULL) {
        pieces_list_cancel(&r->search->list);
        pieces_release(&r->search->candidate);
        free(r->search);
        r->search = NULL;
    }
}

static void on_listed(void *arg, int status, struct piece_set *set);

/* Takes @candidate. */
static void ask_hosts(struct room_search *s, struct pieces_upload candidate)
{
    pieces_release(&s->candidate);
    s->candidate = candidate;
    s->asks_for_partial = false;
    s->list = pieces_list(s->ctx, &s->candidate, on_listed, s);
}

/* False: no candidate is left, or another upload has given way meanwhile. */
static bool ask_about_next(struct room_search *s)
{
    meta_view_auto_t *view = NULL;
    if (meta_view_open(s->ctx->meta, &view) != 0) {
        return false;
    }
    struct rank empty = rank_of_pieces(&s->candidate);
    struct eviction e = {.image = s->image, .last = rank_of(view, s->image), .empty = &empty};
    if (e.last.image != NULL && !e.last.dropped &&
        pieces_each(view, NULL, consider_victim, &e) == 0 && e.victim.id != NULL &&
        !is_returning(s->ctx, &e)) {
        ask_hosts(s, e.victim);
        return true;
    }
    pieces_release(&e.victim);
    return false;
}

static bool has_pieces(const struct piece_set *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->found[i].hosts != 0) {
            return true;
        }
    }
    return false;
}

static void on_listed(void *arg, int status, struct piece_set *set)
{
    struct room_search *s = arg;
    s->list = NULL;
    if (status == 0 && has_pieces(set)) {
        log_info("image", "upload in pieces id=%s gives up its room, as the hosts are full",
                 s->candidate.id);
        pieces_submit(s->ctx, pieces_evict(s->ctx, &s->candidate));
        s->wait->holder_ms = loop_now_ms(s->ctx->loop) + 1;
        room_wait_end(s->wait);
    } else if (s->candidate.by_manifest && !s->asks_for_partial) {
        s->asks_for_partial = true;
        s->list = pieces_list_own(s->ctx, &s->candidate, on_listed, s);
    } else if (!ask_about_next(s)) {
        room_wait_end(s->wait);
    }
}

/* Whether to wait for the uploads in pieces behind @own. The last one that holds room is made to
 * give way, unless the room of another one is still coming back. Those that seem to hold none get
 * a moment, because the first piece of one may be under way. */
static bool pieces_give_way(struct room_wait *r, struct image_ctx *ctx, struct meta_view *view,
                            const struct rank *own)
{
    struct eviction e = {.image = own->image, .last = *own};
    bool found = pieces_each(view, NULL, consider_victim, &e) == 0 && e.victim.id != NULL;
    bool returning = is_returning(ctx, &e);
    if (returning || r->holder_ms == 0) {
        r->holder_ms = r->asked_ms;
    }
    bool hopes = found && r->asked_ms < r->holder_ms + RETURN_MS;
    if (hopes && !returning && r->search == NULL) {
        r->search = tsr_need(malloc(sizeof(*r->search)));
        *r->search = (struct room_search){.wait = r, .ctx = ctx};
        (void)str_copy(r->search->image, sizeof(r->search->image), own->image);
        ask_hosts(r->search, pieces_retain(&e.victim));
    }
    pieces_release(&e.victim);
    return hopes || returning || r->search != NULL;
}

bool room_would_evict(struct image_ctx *ctx, const char *image_id)
{
    meta_view_auto_t *view = NULL;
    if (ctx->pieces == NULL || meta_view_open(ctx->meta, &view) != 0) {
        return false;
    }
    struct eviction e = {.image = image_id, .last = rank_of(view, image_id)};
    bool found = e.last.image != NULL && pieces_each(view, NULL, consider_victim, &e) == 0 &&
                 e.victim.id != NULL;
    pieces_release(&e.victim);
    return found;
}

bool room_returning(const struct image_ctx *ctx, struct meta_view *view)
{
    int64_t deleted_at = meta_last_deletion(view);
    return deleted_at != 0 && loop_wall_us(ctx->loop) - deleted_at < DROPPED_US;
}

static bool decide(struct room_wait *r, struct image_ctx *ctx, struct meta_view *view,
                   const char *image_id)
{
    struct rank own = rank_of(view, image_id);
    bool others = false;
    if (own.image == NULL || own.dropped || r->asked_ms - r->since_ms >= WAIT_MAX_MS) {
        return false;
    }
    bool pieces = ctx->pieces != NULL && pieces_give_way(r, ctx, view, &own);
    if (sessions_give_way(view, &own, &others)) {
        r->behind_ms = r->asked_ms;
    }
    return pieces || room_returning(ctx, view) ||
           (r->behind_ms != 0 && r->asked_ms - r->behind_ms < RETURN_MS) ||
           (others && r->asked_ms - r->since_ms < GATHER_MS);
}

bool room_wait_more(struct room_wait *r, struct image_ctx *ctx, const char *image_id)
{
    uint64_t now = loop_now_ms(ctx->loop) + 1;
    meta_view_auto_t *view = NULL;
    if (r->asked_ms != 0 && now - r->asked_ms < ASK_EVERY_MS) {
        return r->waits;
    }
    if (r->asked_ms == 0 || now - r->asked_ms >= CALM_MS) {
        room_wait_end(r);
        *r = (struct room_wait){.since_ms = now};
    }
    r->asked_ms = now;
    r->waits = meta_view_open(ctx->meta, &view) == 0 && decide(r, ctx, view, image_id);
    return r->waits;
}
