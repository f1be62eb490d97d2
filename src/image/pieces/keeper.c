/* What each host does for uploads in pieces, four times a second, according to its store. Each step
 * is a command that is valid only for the version of the entry from which it was made. So an old
 * view, or two hosts that act at once, do no harm.
 *
 * The lowest host that is up acts for all. It ends uploads that have expired or whose image is
 * gone, and takes over checks whose host is down. A host drops pieces without an upload only after
 * a read barrier, so that it knows of every upload that began before.
 *
 * The command that deletes an image has no version. So an upload whose image goes with it is first
 * marked as expired. From then on nobody can continue it, and its image gets no data. */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"

enum {
    LOOK_MS = 250,
    PAUSE_US = 5 * 1000 * 1000,       /* between two rounds: the host was paused */
    GRACE_US = 15 * 60 * 1000 * 1000, /* the most that clients get to come back after that */
    ROUND =
        500, /* how many uploads a round looks at, so that other work on the loop need not wait */
};

static void look_soon(struct pieces_keeper *k)
{
    if (!k->closing) {
        timer_start(&k->timer, LOOK_MS);
    }
}

void pieces_keeper_maybe_closed(struct pieces_keeper *k)
{
    if (k->closing && k->close_cb != NULL && !k->submitting && !k->dropping &&
        k->check_count == 0) {
        void (*cb)(void *arg) = k->close_cb;
        k->close_cb = NULL;
        cb(k->close_arg);
    }
}

/* --- pieces of nobody ----------------------------------------------------------------------- */

static void drop_over(struct pieces_keeper *k)
{
    k->dropping = false;
    pieces_keeper_maybe_closed(k);
}

static void dropped_cb(struct chunk_pieces_drop *req, int status)
{
    struct pieces_keeper *k = req->arg;
    if (status != 0) {
        log_warn("image", "pieces of an upload that is over could not be dropped yet: %s",
                 err_text(status));
    }
    drop_over(k);
}

/* After a restore or a recovery, an upload without an entry may be newer than the records. */
static bool unknown_are_kept(struct meta_view *view)
{
    json_t *keep = NULL;
    int rv = meta_dir_get(view, "orphans", "keep", &keep);
    json_decref(keep);
    return rv != TSR_ENOENT;
}

/* Whether the pieces of the upload are no longer needed, because it is over (@entry NULL) or
 * complete, or has given its room to others. */
static bool is_orphan(struct meta_view *view, const json_t *entry)
{
    struct pieces_upload u;
    if (entry == NULL) {
        return !unknown_are_kept(view);
    }
    return pieces_read(entry, &u) == 0 && (u.state == PIECES_COMPLETE || u.dropped_at != 0);
}

/* The same, as the store knows it now. */
static bool is_orphan_now(struct meta_view *view, const uint8_t *key)
{
    char id[UUID_TEXT + 1];
    json_t *entry = NULL;
    uuid_format(key, id); /* from which it was made */
    int rv = meta_dir_get(view, "upload", id, &entry);
    bool orphan = (rv == 0 || rv == TSR_ENOENT) && is_orphan(view, entry);
    json_decref(entry);
    return orphan;
}

static void barrier_cb(struct meta_barrier *barrier, int status)
{
    struct pieces_keeper *k = barrier->arg;
    struct meta_view *view = NULL;
    bool orphan = false;
    if (status == 0 && !k->closing && meta_view_open(k->ctx->meta, &view) == 0) {
        orphan = is_orphan_now(view, k->orphan);
        meta_view_close(view);
    }
    if (!orphan) {
        drop_over(k);
        return;
    }
    k->drop = (struct chunk_pieces_drop){.loop = k->ctx->loop, .cb = dropped_cb, .arg = k};
    memcpy(k->drop.upload, k->orphan, SESSION_ID_SIZE);
    chunk_pieces_drop(k->ctx->replica->chunks, &k->drop);
}

static void look_for_orphans(struct pieces_keeper *k, struct meta_view *view)
{
    uint8_t key[SESSION_ID_SIZE] = {0};
    char id[UUID_TEXT + 1];
    struct chunks *chunks = k->ctx->replica->chunks;
    if (chunks == NULL || k->dropping) {
        return;
    }
    while (chunk_piece_next(chunks, key) == 0) {
        uuid_format(key, id);
        if (is_orphan(view, pieces_entry(k->entries, id))) {
            memcpy(k->orphan, key, SESSION_ID_SIZE);
            k->dropping = true;
            k->barrier = (struct meta_barrier){
                .loop = k->ctx->loop, .timeout_ms = 5000, .cb = barrier_cb, .arg = k};
            meta_barrier(k->ctx->meta, &k->barrier);
            return;
        }
    }
}

/* --- expiry --------------------------------------------------------------------------------- */

/* Clients could not send pieces for @away_us, as far as this host knows. That time does not count
 * against them. */
static void came_back(struct pieces_keeper *k, int64_t away_us)
{
    int64_t life_us = k->ctx->pieces->life_ms * 1000;
    int64_t most = life_us < GRACE_US ? life_us : GRACE_US;
    k->back_us = loop_wall_us(k->ctx->loop);
    int64_t until = k->back_us + (away_us < most ? away_us : most);
    k->grace_us = until > k->grace_us ? until : k->grace_us;
}

/* A clock that jumps ahead looks like a pause, too. */
static void begin_round(struct pieces_keeper *k)
{
    int64_t now = loop_wall_us(k->ctx->loop);
    if (now - k->looked_us > PAUSE_US) {
        came_back(k, now - k->looked_us);
    }
    k->looked_us = now;
}

static bool is_overdue(const struct pieces_keeper *k, const struct pieces_upload *u)
{
    bool spared =
        u->state != PIECES_COMPLETE && u->created_at < k->back_us && k->looked_us < k->grace_us;
    return u->expired || (u->expires_at != 0 && k->looked_us >= u->expires_at && !spared);
}

/* --- entries -------------------------------------------------------------------------------- */

static void submitted(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct pieces_keeper *k = req->arg;
    (void)result; /* after a refusal, the next round looks at the entry again */
    (void)err;
    if (status == TSR_ENOQUORUM) {
        came_back(k, GRACE_US);
    }
    k->submitting = false;
    pieces_keeper_maybe_closed(k);
}

static void submit(struct pieces_keeper *k, json_t *command)
{
    if (command == NULL) {
        return;
    }
    k->submitting = true;
    k->submit =
        (struct meta_submit){.loop = k->ctx->loop, .command = command, .cb = submitted, .arg = k};
    meta_submit(k->ctx->meta, &k->submit);
}

static bool acts_for_all(struct pieces_keeper *k)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(k->ctx->load, hosts);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].up && hosts[i].id < k->ctx->self) {
            return false;
        }
    }
    return true;
}

static bool host_down(struct meta_view *view, uint64_t id)
{
    json_t *host = NULL;
    int rv = meta_host_get(view, id, &host);
    const char *state = json_str_or(host, "state", "");
    bool down =
        rv == TSR_ENOENT || (rv == 0 && (strcmp(state, "down") == 0 || strcmp(state, "left") == 0));
    json_decref(host);
    return down;
}

/* The command that gives the upload to the project that owns its image now: the upload counts there
 * and is listed there. NULL: it belongs there already. */
static json_t *owner_change(const struct meta_text *image, const json_t *entry)
{
    static const char *const members[] = {"owner", NULL};
    json_t *fields = json_parse_members(image->text, image->size, members);
    const char *owner = json_str_or(fields, "owner", "");
    bool same = fields == NULL || strcmp(owner, json_str_or(entry, "project_id", "")) == 0;
    json_t *command = same ? NULL : pieces_give(entry, owner);
    json_decref(fields);
    return command;
}

/* Whether the image was made for this upload alone, and has no data from elsewhere. */
static bool image_unwanted(struct meta_view *view, const json_t *entry)
{
    json_t *image = NULL;
    bool unwanted = !json_bool(entry, "keep_image", true) &&
                    meta_image_get(view, json_str_or(entry, "name", ""), &image) == 0 &&
                    strcmp(json_str_or(image, "status", ""), "queued") == 0 &&
                    !json_bool(image, "protected", false);
    json_decref(image);
    return unwanted;
}

/* What one host does for all. @rv: whether the entry could be read. */
static void care_for(struct pieces_keeper *k, struct meta_view *view, const json_t *entry,
                     const struct pieces_upload *u, int rv)
{
    struct meta_text image;
    bool damaged = rv != 0 && rv != TSR_ENOTSUP;
    bool old = !damaged && is_overdue(k, u);
    int found = damaged ? 0 : meta_image_text(view, u->image, &image);
    bool with_image = old && rv == 0 && u->state != PIECES_COMPLETE && image_unwanted(view, entry);
    if (with_image && !u->expired) {
        submit(k, pieces_expire(entry));
    } else if (with_image) {
        log_info("image",
                 "upload in pieces id=%s ends with its image id=%s: nothing came for too "
                 "long",
                 u->id, u->image);
        submit(k, json_pack("{s:s, s:s}", "op", "image.delete", "id", u->image));
    } else if (damaged || old || found == TSR_ENOENT) {
        log_info("image", "upload in pieces id=%s ends: %s", json_str_or(entry, "id", ""),
                 damaged ? "its record is damaged"
                 : old   ? "nothing came for too long"
                         : "its image is gone");
        submit(k, pieces_delete(entry));
    } else if (rv == 0 && u->state == PIECES_CHECKING) {
        if (u->host != k->ctx->self && host_down(view, u->host)) {
            log_info("image", "taking over the check of upload id=%s", u->id);
            submit(k, pieces_change(k->ctx, entry, PIECES_CHECKING, k->ctx->self, NULL));
        }
    } else if (rv == 0 && found == 0 && u->state != PIECES_COMPLETE) {
        submit(k, owner_change(&image, entry));
    }
}

static void look_at(struct pieces_keeper *k, struct meta_view *view, const json_t *entry, bool all)
{
    struct pieces_upload u;
    int rv = pieces_read(entry, &u);
    bool mine = rv == 0 && u.state == PIECES_CHECKING && u.host == k->ctx->self;
    bool ahead = rv == 0 && u.state == PIECES_COMING && u.count > 1;
    if ((mine || ahead) && !u.expired && piece_check_find(k, u.key) == NULL &&
        (mine || pieces_checker(k->ctx, &u, NULL) == k->ctx->self)) {
        piece_check_start(k, entry);
    }
    if (all && !k->submitting) {
        care_for(k, view, entry, &u, rv);
    }
}

/* Reads the entries again if the directory has changed. False: they cannot be read now. */
static bool entries_read(struct pieces_keeper *k, struct meta_view *view)
{
    json_t *entries = NULL;
    uint64_t directory = meta_view_directory(view);
    if (k->entries == NULL || k->directory != directory) {
        if (pieces_entries(view, k->entries, &entries) != 0) {
            return false;
        }
        json_decref(k->entries);
        k->entries = entries;
        k->directory = directory;
    }
    return true;
}

static void look_at_some(struct pieces_keeper *k, struct meta_view *view)
{
    bool all = acts_for_all(k);
    size_t count = json_array_size(k->entries);
    for (size_t i = 0; i < count && i < ROUND; i++) {
        k->next = k->next < count ? k->next : 0;
        look_at(k, view, json_array_get(k->entries, k->next++), all);
    }
}

static void on_timer(struct timer *timer)
{
    struct pieces_keeper *k = container_of(timer, struct pieces_keeper, timer);
    struct meta_view *view = NULL;
    begin_round(k);
    if (meta_view_open(k->ctx->meta, &view) == 0) {
        if (entries_read(k, view)) {
            piece_checks_review(k, k->entries);
            look_at_some(k, view);
            look_for_orphans(k, view);
        }
        meta_view_close(view);
    }
    look_soon(k);
}

/* --- life ----------------------------------------------------------------------------------- */

int pieces_keeper_new(struct image_ctx *ctx, struct pieces_keeper **out)
{
    struct pieces_keeper *k = calloc(1, sizeof(*k));
    if (k == NULL) {
        return TSR_ENOMEM;
    }
    k->ctx = ctx;
    k->looked_us = loop_wall_us(ctx->loop);
    came_back(k, GRACE_US);
    list_init(&k->checks);
    map_init(&k->by_key);
    timer_init(&k->timer, ctx->loop, on_timer);
    look_soon(k);
    *out = k;
    return 0;
}

void pieces_keeper_close(struct pieces_keeper *k, void (*cb)(void *arg), void *arg)
{
    k->closing = true;
    timer_stop(&k->timer);
    piece_checks_end(k);
    k->close_cb = cb;
    k->close_arg = arg;
    pieces_keeper_maybe_closed(k);
}

void pieces_keeper_free(struct pieces_keeper *k)
{
    if (k != NULL) {
        map_free(&k->by_key);
        json_decref(k->entries);
    }
    free(k);
}
