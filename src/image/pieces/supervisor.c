/* What each host does for uploads in pieces, four times a second, according to its store. Each step
 * is a command that is valid only for the version of the upload from which it was made. So an old
 * view, or two hosts that act at once, do no harm.
 *
 * The lowest host that can commit and is not isolated is the coordinator. It ends uploads that have
 * expired or whose image is gone, and takes over checks whose host is down, isolated or cannot
 * commit.
 *
 * A host drops pieces without an upload only
 * after a read barrier, so that it knows of every upload that began before. If the log has no
 * ending for it either, the upload belongs to another history, and its pieces stay as orphans.
 *
 * The command that deletes an image has no version. So an upload whose image goes with it is first
 * marked as expired. From then on nobody can continue it, and its image gets no data. */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/endings.h"
#include "tessera/meta/uploads.h"
#include "tessera/base/hosts.h"
#include "tessera/model/image_status.h"
#include "tessera/sys/expiry.h"

enum {
    ROUND_MS = 250,
    ROUND_UPLOADS = 500,              /* so that other work on the loop need not wait */
    LOOK_UPLOADS_PER_MS = 20,         /* a look at the records then takes a few % of the loop */
    PAUSE_US = 5 * 1000 * 1000,       /* between two rounds: the host was paused */
    GRACE_US = 15 * 60 * 1000 * 1000, /* the most that clients get to come back after that */
};

static void maybe_closed(struct pieces_supervisor *s)
{
    if (s->close_cb != NULL && !s->dropping && !s->waking) {
        s->close_cb(s->close_arg);
    }
}

/* --- the uploads in the store ---------------------------------------------------------------- */

/* Parsing is most of the work, so a record is only parsed if its version is new. */
static bool track(void *arg, const struct meta_text *record)
{
    struct pieces_supervisor *s = arg;
    char id[META_DIR_ID] = "";
    int64_t version = 0;
    struct json_member m;
    for (size_t at = 0; json_member_next(record->text, record->size, &at, &m);) {
        if (json_member_is(&m, "id", 2)) {
            (void)json_member_plain(&m, id, sizeof(id));
        } else if (json_member_is(&m, "version", 7)) {
            (void)json_member_int(&m, &version);
        }
    }
    struct tracked_upload *t = map_get(&s->uploads, id, strlen(id));
    if (t == NULL || version == 0 || t->upload.version != version) {
        json_t *parsed = json_parse(record->text, record->size);
        struct tracked_upload *added = t == NULL ? calloc(1, sizeof(*t)) : NULL;
        t = t != NULL ? t : added;
        if (parsed == NULL || t == NULL || map_put(&s->uploads, id, strlen(id), t) != 0) {
            json_decref(parsed);
            free(added);
            s->directory = 0;
            return false;
        }
        pieces_release(&t->upload);
        t->upload = pieces_parse(parsed);
        if (t->assembly != NULL) {
            assembly_update(t->assembly, &t->upload);
        }
    }
    t->directory = s->directory;
    return true;
}

/* Forgets the uploads that were not seen in the state @directory; 0: all. */
static void sweep(struct pieces_supervisor *s, uint64_t directory)
{
    const void *id;
    void *value;
    for (size_t at = 0, size; map_next(&s->uploads, &at, &id, &size, &value);) {
        struct tracked_upload *t = value;
        if (t->directory != directory) {
            assembly_stop(t->assembly);
            pieces_release(&t->upload);
            free(map_del(&s->uploads, id, size));
        }
    }
}

/* Reads the uploads again if the directory has changed. False: they cannot be read now. */
static bool refresh(struct pieces_supervisor *s, struct meta_view *view)
{
    if (s->directory != meta_view_directory(view)) {
        s->directory = meta_view_directory(view);
        if (meta_upload_scan(view, NULL, track, s) != 0) {
            s->directory = 0;
        } else if (s->directory != 0) {
            sweep(s, s->directory);
        }
    }
    return s->directory != 0;
}

/* --- pieces that are no longer needed -------------------------------------------------------- */

/* Whether an upload needs no pieces, because it has no record (@u NULL), is complete, or has given
 * its room to others. */
static bool needs_no_pieces(const struct pieces_upload *u)
{
    return u == NULL || u->state == PIECES_COMPLETE ||
           (u->state < PIECES_UNKNOWN && u->dropped_at != 0);
}

static void on_dropped(struct chunk_pieces_drop *req, int status)
{
    struct pieces_supervisor *s = req->arg;
    if (status != 0) {
        log_warn("image", "pieces of an upload that is over could not be dropped yet: %s",
                 err_text(status));
    }
    s->dropping = false;
    maybe_closed(s);
}

static void on_barrier(struct meta_barrier *barrier, int status)
{
    struct pieces_supervisor *s = barrier->arg;
    struct meta_view *view = NULL;
    s->dropping = false;
    if (status == 0 && s->close_cb == NULL && meta_view_open(s->ctx->meta, &view) == 0) {
        struct pieces_upload u;
        int rv = pieces_get(view, s->orphan, &u);
        int ended = rv == TSR_ENOENT ? endings_of_upload(view, s->orphan) : rv;
        s->dropping = (ended == 0 || ended == TSR_ENOENT) && needs_no_pieces(rv == 0 ? &u : NULL);
        s->drop.stray = ended == TSR_ENOENT;
        s->drop.assembled = rv == 0 && u.state == PIECES_COMPLETE && !u.stages;
        pieces_release(&u);
    }
    meta_view_close(view);
    if (s->dropping) {
        chunk_pieces_drop(s->ctx->replica->chunks, &s->drop);
    }
    maybe_closed(s);
}

static void drop_unneeded(struct pieces_supervisor *s)
{
    uint8_t key[SESSION_ID_SIZE] = {0};
    struct chunks *chunks = s->ctx->replica->chunks;
    while (chunks != NULL && !s->dropping && chunk_piece_next(chunks, key) == 0) {
        uuid_format(key, s->orphan);
        const struct tracked_upload *t = map_get(&s->uploads, s->orphan, UUID_TEXT);
        if (needs_no_pieces(t != NULL ? &t->upload : NULL)) {
            s->dropping = true;
            s->drop = (struct chunk_pieces_drop){.loop = s->ctx->loop, .cb = on_dropped, .arg = s};
            memcpy(s->drop.upload, key, SESSION_ID_SIZE);
            s->barrier = (struct meta_barrier){
                .loop = s->ctx->loop, .timeout_ms = 5000, .cb = on_barrier, .arg = s};
            meta_barrier(s->ctx->meta, &s->barrier);
        }
    }
}

/* --- the coordinator ------------------------------------------------------------------------- */

/* Clients could not send pieces for @away_us, as far as this host knows. That time does not count
 * against them. */
static void grant_grace(struct pieces_supervisor *s, int64_t away_us)
{
    int64_t life_us = s->ctx->pieces->life_ms * 1000;
    int64_t most = life_us < GRACE_US ? life_us : GRACE_US;
    s->back_us = loop_wall_us(s->ctx->loop);
    int64_t until = s->back_us + (away_us < most ? away_us : most);
    s->grace_us = until > s->grace_us ? until : s->grace_us;
}

static bool is_overdue(const struct pieces_supervisor *s, const struct pieces_upload *u)
{
    bool spared =
        u->state != PIECES_COMPLETE && u->created_at < s->back_us && s->round_us < s->grace_us;
    struct loop *loop = s->ctx->loop;
    int64_t life_us = s->ctx->pieces->life_ms * 1000;
    /* An end far ahead may also come from a longer stage_life_ms, so the start must be wrong too.
     */
    bool misdated = life_us != 0 && expiry_is_future(u->created_at, s->round_us);
    bool ended = u->expires_at != 0 && (u->expires_at <= s->round_us || misdated) &&
                 expiry_is_over(loop, u->expires_at, life_us);
    return u->expired || (ended && !spared);
}

/* A witness can coordinate, and a host that is only suspect keeps its checks. */
static bool is_unable(const struct placement_host *h)
{
    return !fitness_allows(DUTY_RUN_WORK, fitness_flaws(h) & ~(unsigned)(FLAW_WITNESS | FLAW_DOWN));
}

static bool is_coordinator(struct pieces_supervisor *s)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(s->ctx->load, hosts);
    for (size_t i = 0; i < count; i++) {
        bool able = hosts[i].up && !is_unable(&hosts[i]);
        bool isolated = (hosts[i].flaws & FLAW_ISOLATED) != 0;
        if (hosts[i].id == s->ctx->self ? isolated : able && hosts[i].id < s->ctx->self) {
            return false;
        }
    }
    return true;
}

static bool cannot_check(struct pieces_supervisor *s, struct meta_view *view, uint64_t id)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(s->ctx->load, hosts);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].id == id && is_unable(&hosts[i])) {
            return true;
        }
    }
    json_t *host = NULL;
    int rv = meta_host_get(view, id, &host);
    bool down = rv == TSR_ENOENT || (rv == 0 && hosts_down_or_left(host));
    json_decref(host);
    return down;
}

/* The command that gives the upload to the project that owns its image now: the upload counts there
 * and is listed there. NULL: it belongs there already. */
static json_t *owner_change(const struct meta_text *image, const struct pieces_upload *u)
{
    static const char *const members[] = {"owner", NULL};
    json_t *fields = json_parse_members(image->text, image->size, members);
    const char *owner = json_str_or(fields, "owner", "");
    bool same = fields == NULL || strcmp(owner, u->project) == 0;
    json_t *command = same ? NULL : pieces_set_project(u, owner);
    json_decref(fields);
    return command;
}

/* Whether the image was made for this upload alone, and has no data from elsewhere. */
static bool image_unwanted(struct meta_view *view, const struct pieces_upload *u)
{
    json_t *image = NULL;
    bool unwanted = !u->keep_image && meta_image_get(view, u->image, &image) == 0 &&
                    image_status_in(image, IMAGE_QUEUED) && !json_bool(image, "protected", false);
    json_decref(image);
    return unwanted;
}

/* Returns the command that the upload needs next, or NULL. */
static json_t *next_command(struct pieces_supervisor *s, struct meta_view *view,
                            const struct pieces_upload *u)
{
    struct meta_text image;
    bool damaged = u->state == PIECES_DAMAGED, overdue = is_overdue(s, u);
    bool unfinished = u->state < PIECES_UNKNOWN && u->state != PIECES_COMPLETE;
    int found = damaged ? 0 : meta_image_text(view, u->image, &image);
    if (overdue && unfinished && image_unwanted(view, u)) {
        if (!u->expired) {
            return pieces_expire(u);
        }
        log_info("image",
                 "upload in pieces id=%s ends with its image id=%s: no data arrived for too long",
                 u->id, u->image);
        return json_pack("{s:s, s:s}", "op", "image.delete", "id", u->image);
    }
    if (damaged || overdue || found == TSR_ENOENT) {
        log_info("image", "upload in pieces id=%s ends: %s", u->id,
                 damaged   ? "its record is damaged"
                 : overdue ? "no data arrived for too long"
                           : "its image is gone");
        return pieces_delete(u);
    }
    if (u->state == PIECES_CHECKING && u->host != s->ctx->self && cannot_check(s, view, u->host)) {
        struct pieces_transition to = {
            .state = u->state, .host = s->ctx->self, .digest = u->digest};
        log_info("image", "taking over the check of upload id=%s", u->id);
        return pieces_change(s->ctx, u, to);
    }
    return unfinished && u->state != PIECES_CHECKING && found == 0 ? owner_change(&image, u) : NULL;
}

static bool on_submitted(void *arg, const struct attempt *attempt)
{
    if (attempt->status == TSR_ENOQUORUM) {
        grant_grace(arg, GRACE_US);
    }
    return false;
}

/* --- rounds ---------------------------------------------------------------------------------- */

static bool checks_here(struct image_ctx *ctx, const struct pieces_upload *u)
{
    if (u->state == PIECES_CHECKING) {
        return u->host == ctx->self;
    }
    /* A stored form can only be checked through its map, which comes last. */
    return u->state == PIECES_UPLOADING && u->count > 1 && !u->mapped &&
           pieces_checker(ctx, u, NULL) == ctx->self;
}

static void begin_check(struct pieces_supervisor *s, struct tracked_upload *t)
{
    if (t->assembly == NULL && !t->upload.expired && checks_here(s->ctx, &t->upload)) {
        (void)assembly_start(s->ctx, s->slots, &t->upload, &t->assembly);
    }
}

/* What fails or is refused here is tried again in a later round. */
static void visit_uploads(struct pieces_supervisor *s, struct meta_view *view)
{
    bool coordinator = is_coordinator(s);
    for (size_t i = 0, size; i < s->uploads.count && i < ROUND_UPLOADS; i++) {
        const void *id;
        void *value;
        while (!map_next(&s->uploads, &s->cursor, &id, &size, &value)) {
            s->cursor = 0;
        }
        struct tracked_upload *t = value;
        begin_check(s, t);
        json_t *command =
            coordinator && s->command == NULL ? next_command(s, view, &t->upload) : NULL;
        if (command != NULL) {
            resend_start(s->ctx, NULL, meta_mark_routine(command), on_submitted, s, &s->command);
        }
    }
}

static void on_round(struct timer *timer)
{
    struct pieces_supervisor *s = container_of(timer, struct pieces_supervisor, timer);
    struct meta_view *view = NULL;
    int64_t now = loop_wall_us(s->ctx->loop);
    if (now - s->round_us > PAUSE_US) { /* a clock that jumps ahead looks like a pause, too */
        grant_grace(s, now - s->round_us);
    }
    s->round_us = now;
    if (meta_view_open(s->ctx->meta, &view) == 0 && refresh(s, view)) {
        visit_uploads(s, view);
        drop_unneeded(s);
    }
    meta_view_close(view);
    timer_start(&s->timer, ROUND_MS);
}

/* The part of a round that clients wait for, which costs much less than the rest. */
static void look_for_seals(struct pieces_supervisor *s)
{
    meta_view_auto_t *view = NULL;
    const void *id;
    void *value;
    if (meta_view_open(s->ctx->meta, &view) != 0 || !refresh(s, view)) {
        return;
    }
    for (size_t at = 0, size; map_next(&s->uploads, &at, &id, &size, &value);) {
        struct tracked_upload *t = value;
        if (t->upload.state == PIECES_CHECKING) {
            begin_check(s, t);
        }
    }
}

/* A client waits for the check to begin, and to notice the seal. So a change of the directory
 * begins a round at once, but not so often that many changes would keep the loop busy. A small
 * upload is sealed before the next one may begin, so seals are looked for in between. */
static void on_change(struct meta_watch *watch, unsigned kinds)
{
    struct pieces_supervisor *s = watch->arg;
    uint64_t now = loop_now_ms(s->ctx->loop);
    if ((kinds & META_DIRECTORY) == 0) {
        return;
    }
    if (now - s->early_ms >= ROUND_MS) {
        s->early_ms = s->looked_ms = now;
        timer_start(&s->timer, 0);
    } else if (now - s->looked_ms >= s->uploads.count / LOOK_UPLOADS_PER_MS) {
        s->looked_ms = now;
        look_for_seals(s);
    }
}

/* Whoever takes the supervisor out of `to_wake` may post its task. It is put back before the
 * assemblies look, so a piece that finds it missing is seen by that look. */
void pieces_supervisor_wake(struct pieces_host *host)
{
    struct pieces_supervisor *s = atomic_exchange(&host->to_wake, NULL);
    if (s != NULL) {
        loop_post(s->ctx->loop, &s->wake);
    }
}

static void on_woken(struct task *task)
{
    struct pieces_supervisor *s = container_of(task, struct pieces_supervisor, wake);
    const void *id;
    void *value;
    if (s->waking) {
        s->waking = false;
        maybe_closed(s);
        return;
    }
    atomic_store(&s->ctx->pieces->to_wake, s);
    for (size_t at = 0, size; map_next(&s->uploads, &at, &id, &size, &value);) {
        struct tracked_upload *t = value;
        if (t->assembly != NULL) {
            assembly_wake(t->assembly);
        }
    }
}

int pieces_supervisor_new(struct image_ctx *ctx, struct pieces_supervisor **out)
{
    struct pieces_supervisor *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return TSR_ENOMEM;
    }
    s->slots = check_slots_new(ctx->pieces);
    s->copier = s->slots != NULL ? piece_copier_new(ctx) : NULL;
    if (s->copier == NULL) {
        check_slots_free(s->slots);
        free(s);
        return TSR_ENOMEM;
    }
    s->ctx = ctx;
    s->round_us = loop_wall_us(ctx->loop);
    grant_grace(s, GRACE_US);
    map_init(&s->uploads);
    timer_init(&s->timer, ctx->loop, on_round);
    timer_start(&s->timer, ROUND_MS);
    s->watch = (struct meta_watch){.loop = ctx->loop, .cb = on_change, .arg = s};
    meta_watch_add(ctx->meta, &s->watch);
    s->wake.run = on_woken;
    atomic_store(&ctx->pieces->to_wake, s);
    *out = s;
    return 0;
}

void pieces_supervisor_leave(struct pieces_supervisor *s, uint64_t timeout_ms,
                             void (*cb)(void *arg), void *arg)
{
    piece_copier_leave(s->copier, timeout_ms, cb, arg);
}

void pieces_supervisor_close(struct pieces_supervisor *s, void (*cb)(void *arg), void *arg)
{
    s->waking = atomic_exchange(&s->ctx->pieces->to_wake, NULL) == NULL;
    timer_stop(&s->timer);
    meta_watch_remove(s->ctx->meta, &s->watch);
    piece_copier_free(s->copier);
    resend_cancel(&s->command);
    sweep(s, 0);
    map_free(&s->uploads);
    check_slots_free(s->slots);
    s->close_cb = cb;
    s->close_arg = arg;
    maybe_closed(s);
}

void pieces_supervisor_free(struct pieces_supervisor *s)
{
    free(s);
}
