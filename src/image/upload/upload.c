/* An upload checks the image, sends image.saving, writes the data to the chosen hosts while judging
 * it, lets the hosts seal it, and sends image.activate.
 *
 *   CHECKED -> SAVING -> OPEN -> (VERIFYING ->) SEALING -> ACTIVATING -> done
 *      |          |        |          |            |           |
 *      |          `--------+----------+------------+-----------+--> ABORTING -> done
 *      `--> refused: nothing was changed
 *
 * Failures. After image.saving was sent, every failure leads to image.abort, which returns the
 * image to `queued`. The client gets the error after the first attempt to send image.abort. The
 * upload repeats that command until its outcome is known, even without a client.
 *
 * Unknown outcomes. image.saving and image.activate are repeated under the same command id, so they
 * are applied only once. image.abort is never sent before the outcome of image.saving is known. It
 * may be sent when that of image.activate is unknown: the log puts the two in order, and an abort
 * does not change an active image.
 *
 * Refused data. A client that repeats requests sends its whole body before it reads the answer. So
 * the rest of the body is first read and dropped (ADR 0009).
 *
 * A client that leaves. If it leaves before the end of the body, the upload is aborted. If it
 * leaves later, the upload continues to its end.
 *
 * The reservations on the hosts end only when the outcome of the session is known.
 *
 * Data that comes ahead (`ahead`) takes the steps in another order: CHECKED, OPEN, SAVING, SEALING.
 * Until image.saving is applied, only the writer has to be undone. */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/import/job.h"
#include "image/upload/precheck.h"
#include "image/upload/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"
#include "tessera/base/str.h"
#include "tessera/identity/asker.h"

enum { ATTEMPT_MS = 4000 }; /* one attempt at an activation */

static void abort_send(struct image_upload *u);
static void saving_send(struct image_upload *u);

void upload_free(struct image_upload *u)
{
    tsr_assert(u->writer == NULL);
    enough_end(&u->enough);
    reservation_end(&u->reservation);
    promise_end(&u->promise);
    judge_end(&u->judge);
    json_decref(u->asker);
    json_decref(u->judged);
    metric_add(METRIC_uploads_active, -1);
    free(u);
}

void upload_tell(struct image_upload *u)
{
    if (u->silent) {
        return;
    }
    u->silent = true;
    metric_add(METRIC_uploads_failed_total, 1);
    if (u->finished) {
        u->finish_cb(u->finish_arg, u->status, NULL, &u->err);
    } else if (!u->ready) {
        u->o.on_ready(u->o.arg, u->status, NULL, &u->err);
    } else {
        u->o.on_fail(u->o.arg, u->status, &u->err);
    }
}

static void fail_set(struct image_upload *u, int status, const struct err *err)
{
    u->status = status;
    if (err != NULL && err->code != 0) {
        u->err = *err;
    } else {
        (void)err_set(&u->err, status, "%s", err_text(status));
    }
}

void upload_submit(struct image_upload *u, json_t *command, meta_submit_cb cb)
{
    tsr_assert(command != NULL); /* this is a small object of valid texts */
    if (u->asker != NULL) {
        (void)json_object_set(command, "who", u->asker);
    }
    u->submit = (struct meta_submit){.loop = u->ctx->loop,
                                     .command = command,
                                     .timeout_ms = u->state == UP_ACTIVATING ? ATTEMPT_MS : 0,
                                     .cb = cb,
                                     .arg = u};
    memcpy(u->submit.id, u->command, COMMAND_ID_SIZE);
    meta_submit(u->ctx->meta, &u->submit);
}

void upload_retry_later(struct image_upload *u, void (*cb)(struct timer *timer), uint64_t max_ms)
{
    timer_init(&u->timer, u->ctx->loop, cb);
    timer_start(&u->timer, u->retry_ms);
    u->retry_ms = u->retry_ms * 2 < max_ms ? u->retry_ms * 2 : max_ms;
}

/* --- aborting ------------------------------------------------------------------------------- */

static void abort_maybe_done(struct image_upload *u)
{
    if (!u->abort_decided || u->writer_aborting) {
        return;
    }
    replica_session_end(u->ctx->replica, u->session, u->hosts.ids, u->hosts.count);
    upload_free(u);
}

static void writer_aborted(void *arg)
{
    struct image_upload *u = arg;
    u->writer_aborting = false;
    abort_maybe_done(u);
}

/* When this process stops, it need not wait: the leader ends the uploads of a process that is
 * gone. */
static bool stopping(const struct image_upload *u)
{
    return u->ctx->importer != NULL && u->ctx->importer->closing;
}

static void abort_retry(struct timer *timer)
{
    abort_send(container_of(timer, struct image_upload, timer));
}

static void abort_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct image_upload *u = req->arg;
    (void)result;
    (void)err;
    bool decided = !change_still_due(status) || stopping(u);
    upload_tell(u);
    if (!decided) {
        log_warn("image", "upload of image=%s session=%s is not aborted yet: %s", u->id,
                 u->session_hex, err_text(status));
        upload_retry_later(u, abort_retry, UPLOAD_RETRY_MS_MAX);
        return;
    }
    u->abort_decided = true;
    abort_maybe_done(u);
}

/* Could the client send the rest of the body again, as an upload of its own, without anybody
 * noticing? */
static bool rest_harms(const struct image_upload *u)
{
    return u->o.repeats && !u->keyed && !u->finished && !judge_knows_rest(&u->judge);
}

static void unsaved_task(struct task *task)
{
    struct image_upload *u = container_of(task, struct image_upload, task);
    upload_tell(u);
    u->abort_decided = true;
    abort_maybe_done(u);
}

/* cut: the client left before it got an answer, and may send the rest of the body again. */
static void abort_send(struct image_upload *u)
{
    if (u->unsaved) { /* the image was not changed */
        u->task.run = unsaved_task;
        loop_post(u->ctx->loop, &u->task);
        return;
    }
    json_t *command = json_pack("{s:s, s:s, s:s, s:b}", "op", "image.abort", "id", u->id, "session",
                                u->session_hex, "cut", u->unheard);
    upload_submit(u, command, abort_cb);
}

/* The body has ended, so the image is released and the client gets the error. */
static void drop_end(struct image_upload *u)
{
    if (u->dropping) {
        u->dropping = false;
        abort_send(u);
    }
}

static void drop_begin(struct image_upload *u)
{
    u->dropping = true;
    if (u->o.on_drain != NULL) {
        u->o.on_drain(u->o.arg);
    }
}

/* From here on the upload only undoes what it did. */
static void undo_begin(struct image_upload *u, int status, const struct err *err)
{
    u->state = UP_ABORTING;
    enough_end(&u->enough);
    reservation_end(&u->reservation);
    promise_end(&u->promise);
    fail_set(u, status, err);
    u->retry_ms = UPLOAD_RETRY_MS;
    if (u->writer != NULL) {
        struct replica_writer *w = u->writer;
        u->writer = NULL;
        u->writer_aborting = true;
        replica_writer_abort(w, writer_aborted, u);
    }
    loop_random(u->ctx->loop, u->command, sizeof(u->command));
}

void upload_fail(struct image_upload *u, int status, const struct err *err)
{
    if (u->state != UP_ABORTING) {
        undo_begin(u, status, err);
        abort_send(u);
    }
}

/* --- the writer ----------------------------------------------------------------------------- */

/* Lets the client continue when the hosts keep up and the quota has room. */
static void more(struct image_upload *u)
{
    if (u->state == UP_OPEN && !u->silent && !u->writer_full && !u->reservation.waiting &&
        u->o.on_drain != NULL) {
        u->o.on_drain(u->o.arg);
    }
}

static void writer_drain(void *arg)
{
    struct image_upload *u = arg;
    u->writer_full = false;
    more(u);
}

static void room_given(void *arg)
{
    more(arg);
}

static bool disks_full(void *arg)
{
    struct image_upload *u = arg;
    return !u->silent && room_wait_more(&u->room_wait, u->ctx, u->session_hex);
}

/* This is a task because the failure may come from inside replica_writer_write, and we must still
 * end the writer. */
static void fail_task(struct task *task)
{
    struct image_upload *u = container_of(task, struct image_upload, task);
    struct err err = u->err;
    if (u->silent || !rest_harms(u)) {
        upload_fail(u, u->status, &err);
    } else if (u->state != UP_ABORTING) {
        undo_begin(u, u->status, &err);
        drop_begin(u);
    }
}

int upload_reason(const struct image_upload *u, int status, const struct err *err, struct err *why)
{
    *why = err != NULL ? *err : (struct err){0};
    if (status != TSR_ENOSPC || u->o.here ||
        !upload_hosts_elsewhere(u->ctx, u->announced, &u->hosts)) {
        return status;
    }
    return err_set(why, TSR_EUNAVAILABLE,
                   "The disks of the hosts that were chosen for the image filled up. Other hosts "
                   "have room: send the data again.");
}

static void writer_failed(void *arg, int status, const struct err *err)
{
    struct image_upload *u = arg;
    struct err why;
    if (u->state != UP_OPEN || u->status != 0) {
        return; /* finish or abort reports it */
    }
    status = upload_reason(u, status, err, &why);
    fail_set(u, status, &why);
    u->task.run = fail_task;
    loop_post(u->ctx->loop, &u->task);
}

/* Fails from inside image_upload_write: also later, by the task. */
static bool write_fail(struct image_upload *u, int status, const struct err *err)
{
    writer_failed(u, status, err);
    return false;
}

bool image_upload_write(struct image_upload *u, const void *data, size_t size)
{
    struct err err = {0};
    if (u->dropping) {
        return true;
    }
    if (u->state != UP_OPEN || u->status != 0) {
        return false;
    }
    u->size += size;
    promise_arrived(&u->promise, size);
    int rv = judge_write(&u->judge, u->size, data, size, &err);
    if (rv != 0) {
        return write_fail(u, rv, &err);
    }
    u->writer_full = !replica_writer_write(u->writer, data, size);
    bool room = reservation_need(&u->reservation, u->size);
    return !u->writer_full && room && u->status == 0;
}

void image_upload_next_is(struct image_upload *u, const struct chunk_id *chunk)
{
    if (u->state == UP_OPEN && u->status == 0 && !u->dropping) {
        replica_writer_next_is(u->writer, chunk);
    }
}

/* --- starting ------------------------------------------------------------------------------- */

static void refuse_task(struct task *task)
{
    struct image_upload *u = container_of(task, struct image_upload, task);
    upload_tell(u);
    upload_free(u);
}

static void opened(struct image_upload *u)
{
    struct replica_writer_options w = {.hosts = u->hosts.ids,
                                       .host_count = u->hosts.count,
                                       .seals_min = u->hosts.seals_min,
                                       .image = u->id,
                                       .request = json_str(u->asker, "request_id"),
                                       .on_drain = writer_drain,
                                       .on_fail = writer_failed,
                                       .on_full = disks_full,
                                       .arg = u};
    memcpy(w.session, u->session, SESSION_ID_SIZE);
    int rv = replica_writer_open(u->ctx->replica, &w, &u->writer);
    if (rv != 0) {
        upload_fail(u, rv, NULL);
        return;
    }
    u->state = UP_OPEN;
    u->ready = true;
    u->o.on_ready(u->o.arg, 0, NULL, NULL);
}

static void saving_retry(struct timer *timer)
{
    saving_send(container_of(timer, struct image_upload, timer));
}

/* What the judge looked at. A new reference. */
static json_t *judged_of(const json_t *image)
{
    return json_pack("[O?, O?, O?]", json_object_get(image, "disk_format"),
                     json_object_get(image, "container_format"), json_object_get(image, "props"));
}

static void body_end(struct image_upload *u);

/* The data came ahead, and the image is reserved now: from here on, this is an ordinary upload. */
static void saved_late(struct image_upload *u)
{
    struct meta_view *view = NULL;
    json_t *image = NULL, *now = NULL;
    int rv = meta_view_open(u->ctx->meta, &view);
    if (rv == 0) {
        rv = meta_image_get(view, u->id, &image);
        meta_view_close(view);
    }
    now = rv == 0 ? judged_of(image) : NULL;
    bool same = now != NULL && json_equal(now, u->judged) != 0;
    json_decref(now);
    json_decref(image);
    if (!same) {
        struct err why = {0};
        rv = err_set(&why, TSR_EUNAVAILABLE, "The image was changed while its data was checked.");
        upload_fail(u, rv, &why);
        return;
    }
    u->state = UP_OPEN;
    body_end(u);
}

/* The body has not begun yet, or has ended if it came ahead. After a refusal there is nothing to
 * undo but the writer. An unknown outcome must become known before it can be undone. */
static void saving_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct image_upload *u = req->arg;
    (void)result;
    bool repeated = u->status != 0; /* an earlier attempt may have been applied */
    if (change_still_due(status) && (repeated || change_undecided(status))) {
        fail_set(u, status, err);
        upload_tell(u);
        upload_retry_later(u, saving_retry, UPLOAD_RETRY_MS_MAX);
        return;
    }
    if (status != 0 && u->unsaved) {
        upload_fail(u, status, err);
        return;
    }
    if (status != 0) {
        fail_set(u, status, err);
        upload_tell(u);
        upload_free(u);
        return;
    }
    bool late = u->unsaved;
    u->unsaved = false;
    if (u->silent) { /* the client left, or already got an error */
        upload_fail(u, TSR_EEOF, NULL);
        return;
    }
    if (late) {
        saved_late(u);
        return;
    }
    struct err why = {0};
    int rv = judge_again(&u->judge, u->id, &why);
    if (rv != 0) {
        upload_fail(u, rv, &why);
        return;
    }
    opened(u);
}

static void saving_send(struct image_upload *u)
{
    u->state = UP_SAVING;
    json_t *command = json_pack(
        "{s:s, s:s, s:s, s:I, s:s, s:I, s:I, s:b}", "op", "image.saving", "id", u->id, "session",
        u->session_hex, "host", (json_int_t)u->ctx->self, "kind", u->o.stage ? "stage" : "upload",
        "size", (json_int_t)(u->announced > 0 ? u->announced : 0), "length",
        (json_int_t)u->o.content_length, "repeats", u->o.repeats && !u->keyed);
    upload_submit(u, command, saving_cb);
}

static int start_checks(struct image_upload *u, struct err *err)
{
    json_t *image = NULL;
    int rv = change_find(u->ctx, u->o.caller, u->o.id, ACT_UPLOAD, &image, err);
    if (rv == 0) {
        rv = upload_check_record(image, u->o.stage, err);
    }
    if (rv == 0 && !u->o.here) {
        rv = upload_check_pieces(u->ctx, u->o.id, err);
    }
    if (rv == 0) {
        rv = upload_check_size(u->ctx, &u->o, err);
    }
    if (rv == 0 && !u->o.here) {
        int64_t size = u->o.content_length >= 0 ? u->o.content_length : u->o.size_header;
        const struct meta_usage own = {.size = size > 0 && !u->o.stage ? size : 0, .uploading = 1};
        rv = upload_check_reserved(u->ctx, json_str_or(image, "owner", ""), &own, 0, err);
    }
    if (rv == 0) {
        /* it is a valid id, because the image was found */
        (void)str_copy(u->id, sizeof(u->id), u->o.id);
        u->announced = u->o.content_length >= 0 ? u->o.content_length : u->o.size_header;
        u->reservation = (struct reservation){.id = u->id,
                                              .session = u->session_hex,
                                              .on_room = room_given,
                                              .on_refused = writer_failed,
                                              .arg = u};
        reservation_init(&u->reservation, u->ctx, image, u->o.stage, u->announced);
        rv = upload_hosts_choose(u->ctx, u->id, u->o.here ? 0 : u->announced, &u->hosts, err);
        rv = rv != 0 ? rv : enough_chosen(u->ctx, &u->hosts, err);
    }
    rv = rv != 0 ? rv : judge_begin(&u->judge, u->ctx, &u->o, image, err);
    if (rv == 0 && !u->o.here) {
        rv = promise_begin(&u->promise, u->ctx, image, u->announced, err);
    }
    u->unsaved = u->o.ahead;
    u->judged = u->o.ahead ? judged_of(image) : NULL;
    json_decref(image);
    return rv;
}

void image_upload_attempt(const uint8_t key[COMMAND_ID_SIZE], unsigned attempt,
                          uint8_t id[COMMAND_ID_SIZE])
{
    memcpy(id, key, COMMAND_ID_SIZE);
    id[COMMAND_ID_SIZE - 1] ^= (uint8_t)attempt;
}

static void ahead_task(struct task *task)
{
    struct image_upload *u = container_of(task, struct image_upload, task);
    if (u->silent) {
        upload_fail(u, TSR_EEOF, NULL);
    } else {
        opened(u);
    }
}

void image_upload_start(struct image_ctx *ctx, const struct image_upload_options *options,
                        struct image_upload **out)
{
    struct image_upload *u = calloc(1, sizeof(*u));
    struct err err = {0};
    tsr_assert(u != NULL);
    metric_add(METRIC_uploads_active, 1);
    u->ctx = ctx;
    u->o = *options;
    u->retry_ms = UPLOAD_RETRY_MS;
    u->virtual_size = -1;
    *out = u;
    int rv = start_checks(u, &err);
    u->keyed = options->caller->keyed;
    u->attempt = options->key_attempt;
    u->asker = asker_of(options->caller);
    memcpy(u->key, options->caller->key_id, sizeof(u->key));
    u->o.caller = NULL;
    u->o.id = NULL;
    if (rv != 0) {
        fail_set(u, rv, &err);
        u->task.run = refuse_task;
        loop_post(ctx->loop, &u->task);
        return;
    }
    memcpy(u->session, ctx->boot, sizeof(ctx->boot));
    loop_random(ctx->loop, u->session + sizeof(ctx->boot), SESSION_ID_SIZE - sizeof(ctx->boot));
    hex_encode(u->session, SESSION_ID_SIZE, u->session_hex);
    loop_random(ctx->loop, u->command, sizeof(u->command));
    log_info("image", "upload of image=%s session=%s begins request=%s", u->id, u->session_hex,
             json_str_or(u->asker, "request_id", "-"));
    if (u->unsaved) {
        u->task.run = ahead_task;
        loop_post(ctx->loop, &u->task);
    } else {
        saving_send(u);
    }
}

/* --- finishing ------------------------------------------------------------------------------ */

static void seal(struct image_upload *u)
{
    u->state = UP_SEALING;
    replica_writer_finish(u->writer, upload_sealed, u);
}

static void verified_cb(void *arg, int status, const struct err *err)
{
    struct image_upload *u = arg;
    if (status != 0) {
        upload_fail(u, status, err);
    } else {
        seal(u);
    }
}

static void body_end(struct image_upload *u)
{
    struct err err = {0};
    int rv = judge_finish(&u->judge, u->size, &u->virtual_size, &err);
    if (rv != 0) {
        upload_fail(u, rv, &err);
        return;
    }
    if (u->judge.signature != NULL) {
        u->state = UP_VERIFYING;
        signed_data_verify(u->judge.signature, verified_cb, u);
        return;
    }
    seal(u);
}

void image_upload_finish(struct image_upload *u, image_cb cb, void *arg)
{
    u->finished = true;
    u->finish_cb = cb;
    u->finish_arg = arg;
    if (u->state != UP_OPEN || u->status != 0) {
        drop_end(u);
        return; /* it failed before, and @cb gets the reason */
    }
    if (u->unsaved) {
        saving_send(u);
    } else {
        body_end(u);
    }
}

void image_upload_abort(struct image_upload *u)
{
    u->unheard = !u->silent;
    u->silent = true;
    if (u->state == UP_OPEN && u->status == 0) {
        upload_fail(u, TSR_EEOF, NULL);
        metric_add(METRIC_uploads_failed_total, 1);
    }
    drop_end(u);
    /* CHECKED, SAVING: this is noticed when the answer arrives. VERIFYING, SEALING, ACTIVATING and
     * ABORTING continue. */
}

void image_upload_fail(struct image_upload *u, int status, const struct err *err)
{
    if (u->state == UP_OPEN && u->status == 0) {
        upload_fail(u, status, err);
    }
    drop_end(u);
}
