/* Gives the pieces of this host their second copy. A piece has only one if it arrived while other
 * hosts were away or full, or if its other holder has gone since or is about to go.
 *
 * No record names the hosts of a piece. So a pass lists each upload on all hosts, and copies one
 * piece at a time. A pass begins whenever the hosts have changed, and is repeated less and less
 * often. It deletes nothing, because all pieces go when their upload ends. */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "image/upload/pipeline.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/chunk/claims.h"

enum { LOOK_MS = 250, AGAIN_MS = 2000, AGAIN_MAX_MS = 60000 };
enum { FAILURES_MAX = 8 }; /* then an upload waits for the next pass */

struct piece_copier {
    struct image_ctx *ctx;
    struct timer timer;
    uint32_t hosts_stamp;
    uint64_t due_ms, pause_ms;
    /* while this host stops */
    void (*left_cb)(void *arg);
    void *left_arg;
    uint64_t leave_by_ms;
    /* the pass */
    bool passing;
    uint8_t key[SESSION_ID_SIZE];
    struct pieces_upload upload;
    struct piece_set set;
    struct piece_fanout *call;
    uint32_t number;
    uint64_t failed; /* bits of set.hosts that have not taken that piece */
    unsigned failures;
    /* the piece that is being copied */
    uint64_t target; /* 0: none is */
    uint8_t session[SESSION_ID_SIZE];
    struct replica_spread *spread;
};

/* --- which piece goes where ------------------------------------------------------------------ */

/* 0 for a host that has not answered. */
static uint64_t bit_of(const struct piece_set *set, uint64_t id)
{
    for (size_t i = 0; i < set->host_count; i++) {
        if (set->hosts[i] == id) {
            return UINT64_C(1) << i;
        }
    }
    return 0;
}

/* The host that shall get @found from this one, or 0. A host that stops only saves last copies,
 * because their new holders do the rest. */
static uint64_t choose_target(const struct piece_copier *c, const struct piece_found *found)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(c->ctx->load, hosts), others = 0, staying = 0;
    bool here = false;
    for (size_t i = 0; i < count; i++) {
        const struct placement_host *h = &hosts[i];
        bool holds = (found->hosts & bit_of(&c->set, h->id)) != 0 && !h->cannot.serve;
        here = here || (holds && h->id == c->ctx->self);
        others += holds && h->id != c->ctx->self;
        staying += holds && (h->flaws & FLAWS_GOING_AWAY) == 0;
    }
    bool enough = c->left_cb != NULL ? others > 0 : staying >= PIECE_COPIES;
    if (!here || enough) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        bool lacks = (bit_of(&c->set, hosts[i].id) & ~found->hosts & ~c->failed) != 0;
        hosts[i].up = lacks && (others == 0 || !placement_is_last_choice(&hosts[i]));
    }
    uint64_t target = 0;
    const struct space_data data = space_of_length((struct plain_bytes){found->piece.size});
    (void)placement_choose_stable(hosts, count, c->upload.image, &data, 0, 1, &target);
    return target;
}

/* Changes with everything that choose_target asks of the hosts, except their exact room. */
static uint32_t stamp_hosts(struct image_ctx *ctx)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts);
    uint32_t stamp = 0;
    for (size_t i = 0; i < count; i++) {
        const struct placement_host *h = &hosts[i];
        const uint64_t facts[] = {h->id, h->up, fitness_rank(DUTY_STORE, h->flaws), h->cannot.store,
                                  h->cannot.serve};
        stamp = crc32c(stamp, facts, sizeof(facts));
    }
    return stamp;
}

/* --- one piece ------------------------------------------------------------------------------- */

static void next_piece(struct piece_copier *c);

static void end_copy(struct piece_copier *c)
{
    pieces_list_cancel(&c->call);
    if (c->spread != NULL) {
        replica_spread_cancel(c->spread);
        c->spread = NULL;
    }
    if (c->target != 0) {
        replica_session_end(c->ctx->replica, c->session, &c->target, 1);
        c->target = 0;
    }
}

static void copied(struct piece_copier *c, int status)
{
    if (status == 0) {
        c->set.found[c->number].hosts |= bit_of(&c->set, c->target);
    } else {
        log_warn("image", "piece %u of upload id=%s was not copied to host=%llu: %s", c->number,
                 c->upload.id, (unsigned long long)c->target, err_text(status));
        c->failures++;
        c->failed |= bit_of(&c->set, c->target);
    }
    end_copy(c);
    next_piece(c);
}

static void on_kept(void *arg, int status, struct piece_set *keepers)
{
    struct piece_copier *c = arg;
    c->call = NULL;
    copied(c, status == 0 && keepers->host_count == 0 ? TSR_EUNAVAILABLE : status);
}

static void on_sealed(void *arg, int status)
{
    struct piece_copier *c = arg;
    c->spread = NULL;
    if (status != 0) {
        copied(c, status);
        return;
    }
    const struct replica_result sealed = {.sealed = {c->target}, .sealed_count = 1};
    c->call = pieces_keep(c->ctx, &c->upload, &c->set.found[c->number].piece, &sealed, on_kept, c);
}

/* False: the piece needs no copy, or cannot get one now. */
static bool begin_copy(struct piece_copier *c, const struct piece_found *found)
{
    uint64_t target = choose_target(c, found);
    if (target == 0) {
        return false;
    }
    const struct replica_result source = {
        .manifest = found->piece.manifest, .sealed = {c->ctx->self}, .sealed_count = 1};
    pipeline_session_id(c->ctx, c->session);
    claims_mark_piece_session(c->session); /* or a copy that ends after its seal is an orphan */
    if (replica_spread_start(c->ctx->replica, c->session, &source, target, on_sealed, c,
                             &c->spread) != 0) {
        return false;
    }
    c->target = target;
    return true;
}

/* --- a pass ---------------------------------------------------------------------------------- */

static void end_upload(struct piece_copier *c)
{
    end_copy(c);
    piece_set_free(&c->set);
    pieces_release(&c->upload);
    c->upload = (struct pieces_upload){0};
}

static void end_pass(struct piece_copier *c)
{
    end_upload(c);
    c->passing = false;
    c->due_ms = loop_now_ms(c->ctx->loop) + backoff_next(&c->pause_ms, AGAIN_MS, AGAIN_MAX_MS);
    if (c->left_cb != NULL) {
        timer_stop(&c->timer);
        c->left_cb(c->left_arg);
    }
}

static void on_listed(void *arg, int status, struct piece_set *set)
{
    struct piece_copier *c = arg;
    c->call = NULL;
    c->set = *set;
    set->found = NULL;
    c->number = status == 0 ? 0 : set->count;
    c->failed = 0;
    c->failures = 0;
    next_piece(c);
}

/* Reads the upload c->key. False: nobody will ask for its pieces. */
static bool read_upload(struct piece_copier *c)
{
    meta_view_auto_t *view = NULL;
    const struct pieces_upload *u = &c->upload;
    char id[UUID_TEXT + 1];
    uuid_format(c->key, id);
    end_upload(c);
    if (meta_view_open(c->ctx->meta, &view) != 0 || pieces_get(view, id, &c->upload) != 0) {
        return false;
    }
    return u->state < PIECES_UNKNOWN && u->state != PIECES_COMPLETE && u->dropped_at == 0 &&
           !u->expired;
}

static void next_upload(struct piece_copier *c)
{
    struct chunks *chunks = c->ctx->replica->chunks;
    while (chunks != NULL && chunk_piece_next(chunks, c->key) == 0) {
        if (read_upload(c)) {
            c->call = pieces_list_own(c->ctx, &c->upload, on_listed, c);
            return;
        }
    }
    end_pass(c);
}

static void next_piece(struct piece_copier *c)
{
    for (; c->number < c->set.count && c->failures < FAILURES_MAX; c->number++) {
        if (begin_copy(c, &c->set.found[c->number])) {
            return;
        }
        c->failed = 0;
    }
    next_upload(c);
}

static void begin_pass(struct piece_copier *c)
{
    end_upload(c);
    c->passing = true;
    memset(c->key, 0, sizeof(c->key));
    next_upload(c);
}

static void on_look(struct timer *timer)
{
    struct piece_copier *c = container_of(timer, struct piece_copier, timer);
    uint64_t now = loop_now_ms(c->ctx->loop);
    uint32_t stamp = stamp_hosts(c->ctx);
    timer_start(timer, LOOK_MS);
    if (c->left_cb != NULL && now >= c->leave_by_ms) {
        log_warn("image",
                 "this host stops, though it may have the only copy of pieces of upload id=%s",
                 c->upload.id);
        end_pass(c);
    } else if (stamp != c->hosts_stamp) { /* a running copy may wait for a host that has gone */
        c->hosts_stamp = stamp;
        c->pause_ms = 0;
        begin_pass(c);
    } else if (!c->passing && now >= c->due_ms) {
        begin_pass(c);
    }
}

/* --- life ------------------------------------------------------------------------------------ */

struct piece_copier *piece_copier_new(struct image_ctx *ctx)
{
    struct piece_copier *c = calloc(1, sizeof(*c));
    if (c != NULL) {
        c->ctx = ctx;
        timer_init(&c->timer, ctx->loop, on_look);
        timer_start(&c->timer, LOOK_MS);
    }
    return c;
}

void piece_copier_leave(struct piece_copier *c, uint64_t timeout_ms, void (*cb)(void *arg),
                        void *arg)
{
    c->left_cb = cb;
    c->left_arg = arg;
    c->leave_by_ms = loop_now_ms(c->ctx->loop) + timeout_ms;
    begin_pass(c);
}

void piece_copier_free(struct piece_copier *c)
{
    timer_stop(&c->timer);
    end_upload(c);
    free(c);
}
