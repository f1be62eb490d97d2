/* The source that assembles the pieces of an upload, which clients see as its check. It reads the
 * pieces in their order into a pipeline, which sends each host the data that it lacks.
 *
 *   LISTING -> READING -> FINISHING -> RECORDING -> ENDED
 *      ^          |           |
 *      `---- WAITING <--------'   (for what may work later)
 *
 * The pipeline's session begins once the upload is sealed: before the first byte if that is so
 * already, and otherwise after the last one.
 *
 * The check begins ahead of the seal, and follows the pieces as they arrive. So little is left to
 * do after the last one. Until the seal it changes nothing but the hosts' disks, and each failure
 * only means that the check begins again later. If a piece was replaced after it was read, the
 * check begins again as well. A check that waits for a piece for too long frees its memory.
 *
 * The command id of the activation is derived from the id of the upload. So if a host crashes and
 * begins again, it finds out whether the image was already activated. If the reason for a failure
 * is the data or the project, the check ends. The entry then says why, and the pieces stay, so that
 * the client can remove the cause and seal the upload again. Pieces that no host has any more are
 * reported in the same way, and the client sends them again. So are pieces that cannot be read, and
 * pieces without the digest of the seal. */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/pieces/pieces.h"
#include "image/upload/ledger.h"
#include "image/upload/precheck.h"
#include "image/upload/session.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/identity/asker.h"

enum {
    AGAIN_MS = 2000,
    AGAIN_MS_MAX = 30000,
    LOST_AFTER_MS = 60000, /* by then, restarted hosts have answered */
    FOLLOW_MS = 300,
    PATIENCE_MS = 60000, /* for the next piece of an upload that is not sealed */
    AHEAD_MAX = IMAGE_CHECKS_MAX / 2,
};

enum check_state {
    CHECK_LISTING,
    CHECK_READING,
    CHECK_FINISHING,
    CHECK_RECORDING,
    CHECK_WAITING,
    CHECK_ENDED
};

struct piece_check {
    struct list node;
    struct pieces_keeper *keeper;
    struct image_ctx *ctx;
    enum check_state state;
    json_t *entry;
    struct pieces_upload upload;
    int slot;         /* its place among the checks that read; -1: none */
    unsigned asking;  /* questions under way */
    bool ahead;       /* the upload is not sealed yet */
    bool asked_ahead; /* the last look for pieces began before the seal */
    bool followed;    /* pieces were read before the seal */
    uint64_t came_ms; /* when the check was made, or the last awaited piece came */
    struct piece_history history;
    struct piece_set set;
    struct upload_session *session;
    struct pipeline *pipeline;    /* the session's */
    struct pipeline_image *image; /* what the pipeline was opened for */
    bool owns_image;              /* the session has begun */
    struct replica_reader *reader;
    uint32_t next;
    uint32_t looked;  /* `next` when the check last looked for more pieces */
    unsigned attempt; /* of the activation */
    bool paused, piece_waits;
    uint64_t read;
    uint32_t least;      /* how many pieces must be there before the check begins ahead again */
    uint64_t missing_ms; /* since when pieces are missing; 0: none are */
    uint64_t again_ms;
    struct room_wait room;
    struct timer timer;
    struct resend *outcome; /* the change of the entry */
};

static void check_begin(struct piece_check *c);

/* --- places --------------------------------------------------------------------------------- */
/* Few checks read at a time. One that waits has no place, so the uploads that clients have left
 * alone, of which there may be many, keep nobody else's from being checked ahead. Half of the
 * places are left to sealed uploads. */

static bool place_take(struct piece_check *c)
{
    struct pieces_keeper *k = c->keeper;
    if (c->slot >= 0 || (c->ahead && k->ahead_count >= AHEAD_MAX)) {
        return c->slot >= 0;
    }
    bool open = history_open(&c->history, c->upload.count);
    c->slot = open ? checks_begin(c->ctx->pieces, c->upload.key) : -1;
    if (c->slot < 0) {
        history_close(&c->history);
        return false;
    }
    k->ahead_count += c->ahead;
    return true;
}

static void place_leave(struct piece_check *c)
{
    if (c->slot >= 0) {
        checks_end(c->ctx->pieces, c->slot);
        c->keeper->ahead_count -= c->ahead;
        c->slot = -1;
    }
    history_close(&c->history);
}

/* --- life ----------------------------------------------------------------------------------- */

static void maybe_free(struct piece_check *c)
{
    struct pieces_keeper *k = c->keeper;
    if (c->state != CHECK_ENDED || c->asking) {
        return;
    }
    place_leave(c);
    list_remove(&c->node);
    (void)map_del(&k->by_key, c->upload.key, SESSION_ID_SIZE);
    k->check_count--;
    json_decref(c->entry);
    free(c);
    pieces_keeper_maybe_closed(k);
}

/* Stops reading and sending data. */
static void stop_moving(struct piece_check *c)
{
    timer_stop(&c->timer);
    if (c->reader != NULL) {
        replica_reader_close(c->reader);
        c->reader = NULL;
    }
    if (c->session != NULL) {
        upload_session_close(c->session, SESSION_FAILED, NULL);
        c->session = NULL;
    }
    resend_cancel(&c->outcome);
    free(c->image);
    c->image = NULL;
    piece_set_free(&c->set);
}

static void check_stop(struct piece_check *c)
{
    if (c->state != CHECK_ENDED) {
        stop_moving(c);
        c->state = CHECK_ENDED;
    }
    maybe_free(c);
}

static void on_again(struct timer *timer)
{
    check_begin(container_of(timer, struct piece_check, timer));
}

static void wait_for(struct piece_check *c, uint64_t ms)
{
    stop_moving(c);
    place_leave(c);
    c->state = CHECK_WAITING;
    timer_init(&c->timer, c->ctx->loop, on_again);
    timer_start(&c->timer, ms);
}

static void wait_again(struct piece_check *c)
{
    wait_for(c, backoff_next(&c->again_ms, c->ahead ? FOLLOW_MS : AGAIN_MS, AGAIN_MS_MAX));
}

/* --- recording the outcome ------------------------------------------------------------------ */

static bool recorded(void *arg, int status, json_t *result, const struct err *err)
{
    (void)result;
    (void)err;
    if (change_undecided(status) && status != TSR_ECANCELED) {
        return true;
    }
    check_stop(arg); /* it is done, or the upload belongs to another host by now */
    return false;
}

static json_t *outcome_of(struct piece_check *c, enum pieces_state state, const struct err *why)
{
    log_info("image", "upload in pieces id=%s image=%s is %s%s%s", c->upload.id, c->upload.image,
             pieces_state_name(state), why != NULL ? ": " : "", why != NULL ? why->msg : "");
    return tsr_need(pieces_change(c->ctx, c->entry, state, 0, why));
}

/* The check has ended, and the entry gets its outcome. */
static void record(struct piece_check *c, json_t *outcome)
{
    stop_moving(c);
    c->state = CHECK_RECORDING;
    resend_start(c->ctx, outcome, recorded, c, &c->outcome);
}

/* --- failures ------------------------------------------------------------------------------- */

/* Did a process activate this upload before it died? Refused attempts are counted, because each new
 * attempt needs its own command id. */
static bool activated(struct piece_check *c)
{
    struct meta_view *view = NULL;
    int code = -1, rv = meta_view_open(c->ctx->meta, &view);
    c->attempt = 0;
    while (rv == 0 && c->attempt < IMAGE_UPLOAD_ATTEMPTS) {
        uint8_t id[COMMAND_ID_SIZE];
        json_t *result = NULL;
        image_upload_attempt(c->upload.key, c->attempt, id);
        rv = meta_outcome(view, id, &code, &result);
        json_decref(result);
        if (rv != 0 || code == 0) {
            break;
        }
        c->attempt++;
    }
    meta_view_close(view);
    return rv == 0 && code == 0;
}

/* Is the image still refused because of a check whose host died? That state ends soon. */
static bool left_over(const struct piece_check *c)
{
    json_t *image = NULL;
    int rv = change_read(c->ctx, c->upload.image, &image);
    bool saving =
        rv == 0 ? strcmp(json_str_or(image, "status", ""), "saving") == 0 : rv != TSR_ENOENT;
    json_decref(image);
    return saving;
}

/* A check that reads ahead makes nobody give way. */
static bool waits_for_room(void *arg)
{
    struct piece_check *c = arg;
    return !c->ahead && room_wait_more(&c->room, c->ctx, c->upload.image);
}

static void failed(struct piece_check *c, int status, const struct err *err)
{
    struct err why = {0};
    if (status == TSR_ECONFLICT && activated(c)) { /* by a check that was taken for dead */
        record(c, outcome_of(c, PIECES_COMPLETE, NULL));
        return;
    }
    bool later = err_may_retry(status) || status == TSR_EIO || status == TSR_ENOMEM ||
                 (status == TSR_ECONFLICT && left_over(c)) ||
                 (status == TSR_ENOSPC && waits_for_room(c));
    (void)err_set(&why, status, "%s",
                  err != NULL && err->msg[0] != '\0' ? err->msg : err_text(status));
    if (c->ahead) { /* the client hears of it after the seal, if it is still so */
        c->again_ms = AGAIN_MS_MAX;
        wait_again(c);
    } else if (later) {
        log_info("image", "the check of upload id=%s begins again: %s", c->upload.id, why.msg);
        wait_again(c);
    } else {
        record(c, outcome_of(c, PIECES_FAILED, &why));
    }
}

/* --- reading -------------------------------------------------------------------------------- */

static void read_more(struct piece_check *c);
static void follow(struct piece_check *c);

/* Hosts list the next piece, and none of them delivers it. */
static void read_failed(struct piece_check *c, int status)
{
    struct err why = {0};
    bool passing = c->ahead || status == TSR_ENOMEM || status == TSR_EBUSY;
    if (passing || !history_read_failed(&c->history, &c->set.found[c->next].piece)) {
        failed(c, err_may_retry(status) ? status : TSR_EUNAVAILABLE, NULL);
        return;
    }
    (void)err_set(&why, TSR_EUNAVAILABLE,
                  "No host can read piece %u. Send it again, and then seal the upload.", c->next);
    json_t *outcome = outcome_of(c, PIECES_COMING, &why);
    (void)pieces_note_unreadable(outcome, &c->history.failed); /* else the next check finds it */
    record(c, outcome);
}

static void read_cb(void *arg, int status, const struct replica_piece *piece)
{
    struct piece_check *c = arg;
    if (status != 0) {
        read_failed(c, status);
        return;
    }
    if (piece->size == 0) {
        replica_reader_close(c->reader);
        c->reader = NULL;
        c->next++;
        read_more(c);
        return;
    }
    c->read += piece->size;
    checks_set(c->ctx->pieces, c->slot, c->read);
    if (piece->chunk != NULL) {
        pipeline_next_is(c->pipeline, piece->chunk);
    }
    c->paused = !pipeline_write(c->pipeline, piece->data, piece->size);
    read_more(c);
}

static void opened(void *arg, int status, uint64_t size)
{
    struct piece_check *c = arg;
    if (status != 0 || size != c->set.found[c->next].piece.size) {
        read_failed(c, status != 0 ? status : TSR_ECORRUPT);
        return;
    }
    c->piece_waits = false;
    read_more(c);
}

static void open_next(struct piece_check *c)
{
    const struct piece_found *f = &c->set.found[c->next];
    uint64_t hosts[REPLICA_HOSTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < c->set.host_count && count < REPLICA_HOSTS_MAX; i++) {
        if ((f->hosts >> i & 1) != 0) {
            hosts[count++] = c->set.hosts[i];
        }
    }
    cluster_read_order(c->ctx->load, c->ctx->self, c->ctx->zone, hosts, count);
    c->piece_waits = true;
    c->history.read[c->next] = *f;
    c->came_ms = loop_now_ms(c->ctx->loop);
    int rv = replica_reader_open(c->ctx->replica, &f->piece.manifest, 0, UINT64_MAX, hosts, count,
                                 false, opened, c, &c->reader);
    if (rv != 0) {
        failed(c, TSR_EUNAVAILABLE, NULL);
        return;
    }
    replica_reader_in_memory(c->reader);
}

/* --- the session ---------------------------------------------------------------------------- */

/* From now on the image's formats cannot change, but they may have since the pipeline was opened.
 */
static void on_begun(void *arg, int status, const struct err *err)
{
    struct piece_check *c = arg;
    struct pipeline_image now;
    struct err why = *err;
    status = status == 0 ? pipeline_image_read(c->ctx, c->upload.image, &now, &why) : status;
    if (status == 0 && !pipeline_image_equal(&now, c->image)) {
        status =
            err_set(&why, TSR_EUNAVAILABLE, "The image was changed while its data was checked.");
    }
    c->owns_image = status == 0;
    if (status != 0) {
        pipeline_fail(c->pipeline, status, &why);
    } else if (c->state == CHECK_FINISHING) {
        pipeline_finish(c->pipeline);
    } else {
        read_more(c);
    }
}

static void begin_session(struct piece_check *c)
{
    upload_session_begin(c->session, c->upload.size, c->upload.size, false, on_begun);
}

static void on_sealed(void *arg)
{
    struct piece_check *c = arg;
    upload_session_activate(c->session, c->upload.key, c->attempt);
}

static void on_active(void *arg)
{
    struct piece_check *c = arg;
    char digest[PIECES_DIGEST_TEXT];
    json_t *outcome = outcome_of(c, PIECES_COMPLETE, NULL);
    piece_set_digest(c->history.read, c->upload.count, digest);
    /* Without memory for the digest, the client compares the image. */
    (void)json_set_str(json_object_get(outcome, "value"), "digest", digest);
    upload_session_close(c->session, SESSION_ACTIVATED, NULL);
    c->session = NULL;
    record(c, outcome);
}

static void on_fail(void *arg, int status, const struct err *err)
{
    struct piece_check *c = arg;
    struct err why = *err;
    metric_add(METRIC_uploads_failed_total, 1);
    failed(c, upload_session_explain(c->session, status, &why), &why);
}

/* --- following the client ------------------------------------------------------------------- */

/* All pieces were read. One of them may have been replaced after the seal had compared them. */
static void finish(struct piece_check *c)
{
    char digest[PIECES_DIGEST_TEXT];
    piece_set_digest(c->history.read, c->upload.count, digest);
    if (strcmp(digest, json_str_or(c->entry, "seal_digest", digest)) != 0) {
        struct err why = {0};
        (void)err_set(&why, TSR_ECONFLICT,
                      "A piece was replaced, so the pieces do not have the digest of the seal.");
        record(c, outcome_of(c, PIECES_COMING, &why));
        return;
    }
    c->state = CHECK_FINISHING;
    if (c->owns_image) {
        pipeline_finish(c->pipeline);
    } else {
        begin_session(c);
    }
}

/* The next check must read everything again. So it begins when there is more than twice as much, or
 * all, and a slow client does not make this host read the beginning for each piece. */
static void give_up(struct piece_check *c)
{
    uint32_t count = c->set.count;
    c->least = c->next == count ? UINT32_MAX : c->next < count / 2 ? 2 * c->next + 1 : count;
    c->again_ms = AGAIN_MS_MAX;
    wait_again(c);
}

static void followed_cb(void *arg, int status, struct piece_set *set)
{
    struct piece_check *c = arg;
    bool reading = c->state == CHECK_READING;
    c->asking--;
    if (!reading || status != 0) {
        piece_set_free(set);
        if (reading) {
            follow(c);
        } else if (c->state == CHECK_ENDED) {
            maybe_free(c);
        }
        return;
    }
    bool replaced = history_outdated(&c->history, c->next, set);
    piece_set_free(&c->set);
    c->set = *set;
    bool arrived = c->next < c->set.count && c->set.found[c->next].hosts != 0;
    if (replaced) {
        log_info("image", "the check of upload id=%s begins again: a piece was replaced",
                 c->upload.id);
        wait_again(c);
    } else if (arrived) {
        c->piece_waits = false;
        read_more(c);
    } else if (c->asked_ahead && !c->ahead) { /* a piece may have come or changed since */
        follow(c);
    } else if (c->next == c->set.count && !c->ahead) {
        finish(c);
    } else if (!c->ahead) { /* a piece was lost with its hosts */
        wait_again(c);
    } else if (loop_now_ms(c->ctx->loop) - c->came_ms > PATIENCE_MS) {
        give_up(c);
    } else {
        follow(c);
    }
}

static void on_follow(struct timer *timer)
{
    struct piece_check *c = container_of(timer, struct piece_check, timer);
    c->asked_ahead = c->ahead;
    c->asking++;
    piece_ask(c->ctx, &c->upload, followed_cb, c);
}

/* Looks for the next piece, or for the seal: at once if pieces were read since the last look,
 * because others have probably arrived meanwhile, else in a moment. */
static void follow(struct piece_check *c)
{
    bool stale = c->next > c->looked;
    c->looked = c->next;
    c->piece_waits = true;
    timer_init(&c->timer, c->ctx->loop, on_follow);
    timer_start(&c->timer, stale ? 0 : FOLLOW_MS);
}

/* Reads the next bytes, unless the upload must wait. */
static void read_more(struct piece_check *c)
{
    if (c->state != CHECK_READING || c->paused || c->piece_waits) {
        return;
    }
    if (c->reader != NULL) {
        replica_reader_next(c->reader, read_cb, c);
    } else if (c->next < c->set.count && c->set.found[c->next].hosts != 0) {
        open_next(c);
    } else if (c->next < c->set.count || c->ahead || c->followed) {
        follow(c);
    } else {
        finish(c);
    }
}

static void drained(void *arg)
{
    struct piece_check *c = arg;
    c->paused = false;
    read_more(c);
}

/* --- starting ------------------------------------------------------------------------------- */

static int open_pipeline(struct piece_check *c, struct err *err)
{
    json_t *image = NULL;
    c->image = malloc(sizeof(*c->image));
    int rv = c->image != NULL ? change_read(c->ctx, c->upload.image, &image) : TSR_ENOMEM;
    rv = rv == 0 ? upload_check_record(image, false, err) : rv;
    rv = rv == 0 ? upload_check_cap(c->ctx, (uint64_t)c->upload.size, err) : rv;
    rv = rv == 0 ? pipeline_image_of(c->ctx, image, c->image, err) : rv;
    json_decref(image);
    /* The hosts have most of the data already, and the entry has reserved the quota. */
    rv = rv == 0 ? pipeline_place(c->pipeline, c->image, 0, err) : rv;
    return rv == 0 ? pipeline_open(c->pipeline, c->image, NULL) : rv;
}

/* The right to upload was checked when the client sealed the upload. */
static void start_data(struct piece_check *c)
{
    struct err err = {0};
    struct caller caller = {.scope = SCOPE_SYSTEM, .local_admin = true};
    const struct pipeline_options o = {.data = PIPELINE_IMAGE,
                                       .image_id = c->upload.image,
                                       .on_drain = drained,
                                       .on_full = waits_for_room,
                                       .on_sealed = on_sealed,
                                       .on_active = on_active,
                                       .on_fail = on_fail,
                                       .arg = c};
    asker_read(json_obj(c->entry, "who"), &caller);
    c->session = upload_session_new(c->ctx, &o, asker_of(&caller), &c->pipeline);
    c->state = CHECK_READING;
    int rv = open_pipeline(c, &err);
    if (rv != 0) {
        pipeline_fail(c->pipeline, rv, &err);
    } else if (c->ahead) {
        read_more(c);
    } else {
        begin_session(c);
    }
}

static void lost(struct piece_check *c, const char *missing)
{
    struct err why = {0};
    uint64_t now = loop_now_ms(c->ctx->loop);
    c->missing_ms = c->missing_ms != 0 ? c->missing_ms : now;
    if (now - c->missing_ms < LOST_AFTER_MS) {
        wait_again(c);
        return;
    }
    (void)err_set(&why, TSR_EUNAVAILABLE,
                  "Pieces were lost with their hosts: %s. Send them again, and seal then.",
                  missing);
    record(c, outcome_of(c, PIECES_COMING, &why));
}

/* Whether enough pieces can be read to begin ahead of the seal. */
static bool worth_it(struct piece_check *c)
{
    uint32_t ready = 0;
    while (ready < c->set.count && c->set.found[ready].hosts != 0) {
        ready++;
    }
    if (ready < c->least) {
        return false;
    }
    c->least = ready + 1;
    return true;
}

static void asked(void *arg, int status, struct piece_set *set)
{
    struct piece_check *c = arg;
    char missing[160];
    c->asking--;
    if (c->state == CHECK_ENDED) {
        piece_set_free(set);
        maybe_free(c);
        return;
    }
    if (status != 0) {
        wait_again(c);
        return;
    }
    c->set = *set;
    if (!c->ahead && piece_set_missing(&c->set, missing, sizeof(missing)) > 0) {
        lost(c, missing);
        return;
    }
    c->missing_ms = 0;
    if (c->ahead && !(place_take(c) && worth_it(c))) {
        if (loop_now_ms(c->ctx->loop) - c->came_ms < PATIENCE_MS) {
            c->again_ms = 0; /* the client has probably begun to send */
        }
        wait_again(c);
        return;
    }
    if (!place_take(c)) { /* it was sealed a moment ago */
        wait_for(c, FOLLOW_MS);
        return;
    }
    start_data(c);
}

static void check_begin(struct piece_check *c)
{
    c->next = c->looked = 0;
    c->read = 0;
    c->paused = c->piece_waits = c->owns_image = false;
    c->followed = c->ahead;
    if (activated(c)) {
        record(c, outcome_of(c, PIECES_COMPLETE, NULL));
        return;
    }
    /* An answer to an earlier attempt must not be taken for one to this attempt. */
    if (c->asking > 0 || (!c->ahead && !place_take(c))) {
        wait_for(c, FOLLOW_MS);
        return;
    }
    c->state = CHECK_LISTING;
    c->asking++;
    piece_ask(c->ctx, &c->upload, asked, c);
}

struct piece_check *piece_check_find(struct pieces_keeper *k, const uint8_t *key)
{
    return map_get(&k->by_key, key, SESSION_ID_SIZE);
}

void piece_check_start(struct pieces_keeper *k, const json_t *entry)
{
    struct piece_check *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return;
    }
    c->entry = json_incref((json_t *)(uintptr_t)entry);
    if (pieces_read(c->entry, &c->upload) != 0 ||
        map_put(&k->by_key, c->upload.key, SESSION_ID_SIZE, c) != 0) {
        json_decref(c->entry);
        free(c);
        return;
    }
    c->slot = -1;
    c->ahead = c->upload.state != PIECES_CHECKING;
    c->keeper = k;
    c->ctx = k->ctx;
    c->came_ms = loop_now_ms(c->ctx->loop);
    c->least = 1;
    timer_init(&c->timer, c->ctx->loop, on_again);
    list_push(&k->checks, &c->node);
    k->check_count++;
    check_begin(c);
}

/* The upload was sealed while it was checked ahead. */
static void check_sealed(struct piece_check *c, json_t *entry)
{
    json_decref(c->entry);
    c->entry = json_incref(entry);
    (void)pieces_read(c->entry, &c->upload);
    c->keeper->ahead_count -= c->slot >= 0;
    c->ahead = false;
    c->again_ms = 0;
    if (c->state == CHECK_WAITING) {
        timer_stop(&c->timer);
        check_begin(c);
    } else if (c->state == CHECK_READING && c->piece_waits && c->reader == NULL &&
               c->asking == 0) { /* it waits for the next look, which is worth it now */
        timer_stop(&c->timer);
        on_follow(&c->timer);
    }
}

/* Is the entry the same as when the check began, except for its expiry and its seal? */
static bool still_ours(struct piece_check *c, const json_t *entries)
{
    json_t *entry = pieces_entry(entries, c->upload.id);
    struct pieces_upload u;
    if (entry == NULL || pieces_read(entry, &u) != 0 || u.expired) {
        return false;
    }
    bool sealed = u.state == PIECES_CHECKING && u.host == c->ctx->self;
    if (sealed && c->ahead) {
        check_sealed(c, entry);
    }
    return sealed || (c->ahead && u.state == PIECES_COMING);
}

void piece_checks_review(struct pieces_keeper *k, const json_t *entries)
{
    list_each(node, &k->checks)
    {
        struct piece_check *c = container_of(node, struct piece_check, node);
        if (c->state != CHECK_RECORDING && c->state != CHECK_ENDED && !still_ours(c, entries)) {
            log_info("image", "the check of upload id=%s is not this host's any more",
                     c->upload.id);
            check_stop(c);
        }
    }
}

void piece_checks_end(struct pieces_keeper *k)
{
    list_each(node, &k->checks)
    {
        check_stop(container_of(node, struct piece_check, node));
    }
}
