/* The source for a request body, as in PUT file and PUT stage. It checks the request, begins a
 * session, and passes the body to the session's pipeline.
 *
 * After a failure the client gets its answer when the image is `queued` again, or at least after
 * the first attempt at that. A client that repeats requests sends its whole body before it reads
 * the answer, so the rest of its body is first read and dropped (ADR 0009).
 *
 * If the client leaves before the end of the body, the upload is aborted. If it leaves later, the
 * upload continues to its end. */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/upload/ledger.h"
#include "image/upload/pipeline.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/identity/asker.h"

struct image_upload {
    struct image_ctx *ctx;
    struct image_upload_options o; /* its pointers are not used after the start */
    struct pipeline *pipeline;     /* NULL: its session was closed */
    bool ready;                    /* on_ready was called without an error */
    bool dropping;                 /* the data was refused, and the rest of the body is dropped */
    bool ended;                    /* no more of the body will come */
    bool left;                     /* the client is gone */
    uint8_t key[COMMAND_ID_SIZE];
    image_cb finish_cb; /* not NULL: the whole body has arrived */
    void *finish_arg;
    struct err err; /* code 0: nothing has failed */
};

/* Gives the outcome to the callback that waits for it, and frees the upload. */
static void answer(void *arg)
{
    struct image_upload *u = arg;
    int status = u->err.code;
    metric_add(METRIC_uploads_failed_total, status != 0);
    if (!u->left && u->finish_cb != NULL) {
        u->finish_cb(u->finish_arg, status, NULL, status != 0 ? &u->err : NULL);
    } else if (!u->left && u->ready) {
        u->o.on_fail(u->o.arg, status, &u->err);
    } else if (!u->left) {
        u->o.on_ready(u->o.arg, status, NULL, &u->err);
    }
    free(u);
}

static void close_session(struct image_upload *u, void (*cb)(void *arg))
{
    struct pipeline *p = u->pipeline;
    enum session_outcome failure = u->left ? SESSION_CUT : SESSION_FAILED;
    u->pipeline = NULL;
    u->dropping = false;
    upload_session_close(p, u->err.code == 0 ? SESSION_ACTIVATED : failure, cb);
}

/* Could the client send the rest of the body again, as an upload of its own, without anybody
 * noticing? */
static bool rest_harms(const struct image_upload *u)
{
    return u->o.repeats && u->ready && !u->ended &&
           !inspection_knows_rest(&pipeline_result(u->pipeline)->inspection);
}

static void on_drain(void *arg)
{
    struct image_upload *u = arg;
    if (u->o.on_drain != NULL) {
        u->o.on_drain(u->o.arg);
    }
}

static void on_fail(void *arg, int status, const struct err *err)
{
    struct image_upload *u = arg;
    u->err = *err;
    if (rest_harms(u)) {
        u->dropping = true;
        upload_session_linger(u->pipeline);
        on_drain(u);
    } else if (u->finish_cb != NULL && change_undecided(status)) {
        close_session(u, NULL); /* the outcome of the abort will not be known soon either */
        answer(u);
    } else {
        close_session(u, answer);
    }
}

static void on_active(void *arg)
{
    close_session(arg, answer);
}

static int on_begun(void *arg, const struct pipeline_image *image, struct err *err)
{
    struct image_upload *u = arg;
    int rv = pipeline_open(u->pipeline, image, NULL);
    (void)err;
    if (rv == 0) {
        u->ready = true;
        u->o.on_ready(u->o.arg, 0, NULL, NULL);
    }
    return rv;
}

static int start_checks(struct image_upload *u, int64_t size, struct err *err)
{
    struct pipeline_image image;
    json_auto_t *record = NULL;
    int rv = change_find(u->ctx, u->o.caller, u->o.id, ACT_UPLOAD, &record, err);
    if (rv != 0) {
        return rv;
    }
    struct image_upload_options judged = u->o;
    if (u->o.stored_form != NULL) { /* limits apply to the image, whatever form it has */
        judged.content_length = u->o.stored_form->size;
    }
    rv = upload_check(u->ctx, record, &judged, err);
    if (rv != 0) {
        return rv;
    }
    rv = pipeline_image_of(u->ctx, record, &image, u->o.stage ? NULL : err);
    rv = u->o.stage ? 0 : rv; /* the import verifies the signature */
    if (rv != 0) {
        return rv;
    }
    return pipeline_place(u->pipeline, &image, size, err);
}

void image_upload_start(struct image_ctx *ctx, const struct image_upload_options *options,
                        struct image_upload **out)
{
    struct image_upload *u = tsr_need(calloc(1, sizeof(*u)));
    struct err err = {0};
    int64_t size = options->content_length >= 0 ? options->content_length : options->size_header;
    const struct pipeline_options o = {.data = options->stage ? PIPELINE_STAGED : PIPELINE_IMAGE,
                                       .stored_form = options->stored_form,
                                       .image_id = options->id,
                                       .on_drain = on_drain,
                                       .on_begun = on_begun,
                                       .on_active = on_active,
                                       .on_fail = on_fail,
                                       .arg = u};
    *u = (struct image_upload){.ctx = ctx, .o = *options};
    u->o.repeats = options->repeats && !options->caller->keyed; /* a key makes a repeat safe */
    *out = u;
    memcpy(u->key, options->caller->key_id, sizeof(u->key));
    struct activation how = {.asker = asker_of(options->caller),
                             .key = options->caller->keyed ? u->key : NULL,
                             .attempt = options->key_attempt};
    u->pipeline = upload_session_new(ctx, o, how);
    int rv = start_checks(u, size, &err);
    if (rv != 0) {
        pipeline_fail(u->pipeline, rv, &err);
        return;
    }
    size = options->stored_form != NULL ? options->stored_form->size : size;
    upload_session_begin(u->pipeline, size > 0 ? size : 0, options->content_length, u->o.repeats);
}

bool image_upload_write(struct image_upload *u, const void *data, size_t size)
{
    struct err err = {0};
    int64_t announced = u->o.size_header;
    if (u->err.code != 0) {
        return u->dropping;
    }
    if (announced >= 0 && pipeline_result(u->pipeline)->size + size > (uint64_t)announced) {
        (void)err_set(&err, TSR_EINVAL,
                      "The data is longer than x-openstack-image-size says (%lld bytes).",
                      (long long)announced);
        pipeline_fail(u->pipeline, err.code, &err);
    }
    return pipeline_write(u->pipeline, data, size);
}

void image_upload_next_is(struct image_upload *u, const struct chunk_id *chunk)
{
    if (u->err.code == 0) {
        pipeline_next_is(u->pipeline, chunk, NULL, 0);
    }
}

static int check_length(const struct image_upload_options *o, uint64_t total, struct err *err)
{
    if (o->size_header >= 0 && total != (uint64_t)o->size_header) {
        return err_set(err, TSR_EINVAL,
                       "The data is shorter than x-openstack-image-size says (%lld bytes).",
                       (long long)o->size_header);
    }
    if (o->rest_only && total == 0 && o->content_length < 0 && o->size_header < 0) {
        return err_set(
            err, TSR_ECONFLICT,
            "The request has no data. A host failed a moment ago, so this may be the empty rest of "
            "a body that was sent before. To store an empty image, send Content-Length: 0.");
    }
    return 0;
}

/* No more of the body will come. @status: what is wrong with it, unless something failed before. */
static void body_ended(struct image_upload *u, int status, const struct err *err)
{
    u->ended = true;
    if (u->dropping) {
        close_session(u, answer);
    } else if (u->err.code == 0) {
        pipeline_fail(u->pipeline, status, err);
        pipeline_finish(u->pipeline);
    }
}

void image_upload_finish(struct image_upload *u, image_cb cb, void *arg)
{
    struct err err = {0};
    u->finish_cb = cb;
    u->finish_arg = arg;
    bool good = u->err.code == 0;
    body_ended(u, good ? check_length(&u->o, pipeline_result(u->pipeline)->size, &err) : 0, &err);
}

void image_upload_fail(struct image_upload *u, int status, const struct err *err)
{
    if (!u->ended) {
        body_ended(u, status, err);
    }
}

void image_upload_abort(struct image_upload *u)
{
    u->left = true;
    if (!u->ended && u->pipeline != NULL) {
        (void)err_set(&u->err, TSR_EEOF, "%s", err_text(TSR_EEOF));
        close_session(u, answer);
    }
}
