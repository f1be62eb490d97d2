/* Changes and linearizable reads, from any loop.
 *
 * The caller's loop makes the text, and the control loop passes it to consensus. The outcome
 * arrives there and returns to the caller's loop, which parses it. Errors that can be found at
 * once, such as an unknown operation or a command that is too large, are reported from the caller's
 * own loop, later, like every answer. When consensus closes, its requests get TSR_ECANCELED; later
 * requests find no consensus and get the same. */
#include <stdlib.h>
#include <string.h>

#include "meta/amend.h"
#include "meta/apply/apply.h"
#include "meta/internal.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/consensus.h"

/* --- back on the caller's loop -------------------------------------------------------------- */

static void refusal_text(struct meta_submit *req)
{
    const char *msg = json_str(req->result, "msg");
    if (req->status != 0 && req->err.code == 0) {
        err_set(&req->err, req->status, "%s", msg != NULL ? msg : err_text(req->status));
    }
}

/* Requests with the same id share one proposal, and the first of them is applied. A request with
 * another fingerprint did not get what it asked for. */
static void fingerprint_check(struct meta_submit *req)
{
    struct meta_view *view = NULL;
    if (!req->has_fp || meta_view_open(req->meta, &view) != 0) {
        return;
    }
    if (result_of_another(view, req->id, req->fp)) {
        req->status = TSR_EUNPROCESSABLE;
        free(req->text);
        req->text = NULL;
    }
    meta_view_close(view);
}

static void submit_answer(struct task *task)
{
    struct meta_submit *req = container_of(task, struct meta_submit, task);
    if (req->text != NULL) { /* now the text of the outcome */
        fingerprint_check(req);
    }
    if (req->text != NULL) {
        req->result = json_parse(req->text, strlen(req->text));
        free(req->text);
        req->text = NULL;
    }
    if (!json_is_object(req->result)) {
        json_decref(req->result);
        req->result = tsr_need(json_object());
    }
    refusal_text(req);
    json_t *result = req->result;
    struct err err = req->err;
    req->result = NULL;
    req->cb(req, req->status, result, &err); /* may free or reuse the request */
    json_decref(result);
}

static void submit_finish(struct meta_submit *req, int status)
{
    req->status = status;
    req->task.run = submit_answer;
    loop_post(req->loop, &req->task);
}

/* --- on the control loop -------------------------------------------------------------------- */

/* There is no outcome. Explains whether the change may still be made. */
static void explain(struct meta_submit *req, int status)
{
    req->unsettled = consensus_unsettled(&req->submit);
    if (req->unsettled) {
        err_set(&req->err, status,
                "The outcome of the change is not known yet (%s). Check it before you repeat the "
                "change, or repeat it with the same Idempotency-Key.",
                err_text(status));
    } else if (status == TSR_EBUSY) {
        err_set(&req->err, status, "%s",
                "The cluster accepts no changes at present, or too many are waiting; `tessera "
                "status` says why. Nothing was changed: try again.");
    } else if (status == TSR_EUNAVAILABLE) {
        err_set(&req->err, status, "%s",
                "The disk of this host is full or cannot be written to. The host accepts no "
                "changes until that is fixed.");
    }
}

static void submit_done(struct consensus_submit *submit, int status, int code, const char *result,
                        size_t result_size)
{
    struct meta_submit *req = submit->arg;
    free(req->text);
    req->text = NULL;
    if (status == 0 && result != NULL) {
        req->text = strndup(result, result_size);
        if (req->text == NULL) { /* the change was made, but its answer is unknown */
            submit_finish(req, TSR_EUNKNOWN);
            return;
        }
    }
    if (status != 0) {
        explain(req, status);
    }
    submit_finish(req, status != 0 ? status : code);
}

static void submit_propose(struct task *task)
{
    struct meta_submit *req = container_of(task, struct meta_submit, task);
    struct consensus *consensus = req->meta->consensus;
    if (consensus == NULL) {
        free(req->text);
        req->text = NULL;
        submit_finish(req, TSR_ECANCELED);
        return;
    }
    req->submit = (struct consensus_submit){.data = req->text,
                                            .size = strlen(req->text),
                                            .timeout_ms = req->timeout_ms,
                                            .term = req->term,
                                            .cb = submit_done,
                                            .arg = req};
    memcpy(req->submit.id, req->id, COMMAND_ID_SIZE);
    consensus_submit(consensus, &req->submit);
}

/* --- on the caller's loop ------------------------------------------------------------------- */

static bool is_create(const json_t *command)
{
    return strcmp(json_str_or(command, "op", ""), "image.create") == 0;
}

/* With a webhook, an image is created in a batch, together with the notice
 * (image/webhook/notice.c). */
static bool creates_image(const json_t *command)
{
    const json_t *batch = json_arr(command, "commands");
    bool creates = is_create(command);
    for (size_t i = 0; i < json_array_size(batch); i++) {
        creates = creates || is_create(json_array_get(batch, i));
    }
    return creates;
}

/* A command that apply cannot read must never enter the log, because it would stop every host. */
static int submit_encode(struct meta_submit *req, json_t *command)
{
    uint64_t born = atomic_load(&req->meta->applied);
    struct result_record mark;
    result_fingerprint(json_str(command, "fp"), &mark);
    req->has_fp = mark.has_fp;
    memcpy(req->fp, mark.fp, sizeof(req->fp));
    if (!json_is_object(command) ||
        json_set_int(command, "v", json_int(command, "v", META_COMMAND_VERSION)) != 0 ||
        json_set_int(command, "born", (int64_t)born) != 0) {
        return err_set(&req->err, TSR_EINVAL, "%s", "A command is a JSON object.");
    }
    if (!apply_knows(command)) {
        return err_set(&req->err, TSR_EINVAL, "Unknown command %s.",
                       json_str_or(command, "op", ""));
    }
    if (atomic_load(&req->meta->no_creates) && creates_image(command)) {
        return err_set(&req->err, TSR_EUNAVAILABLE, "%s",
                       "The metadata store is nearly full: no new images until there is room.");
    }
    size_t size;
    req->text = json_text(command, &size);
    if (req->text == NULL) {
        return TSR_ENOMEM;
    }
    if (size > COMMAND_BYTES_MAX) {
        return err_set(&req->err, TSR_ETOOBIG, "A change is limited to %d bytes.",
                       COMMAND_BYTES_MAX);
    }
    return json_can_return(command)
               ? 0
               : err_set(&req->err, TSR_EINVAL, "%s", "The command is nested too deeply.");
}

void meta_refuse_creates(struct meta *m, bool refuse)
{
    atomic_store(&m->no_creates, refuse);
}

void meta_amend_with(struct meta *m, meta_amend_fn amend)
{
    atomic_store(&m->amend, amend);
}

/* Outcomes are stored by id, so ids should roughly follow the order of the log. */
static void fresh_id(struct meta *m, struct meta_submit *req)
{
    loop_random(req->loop, req->id, sizeof(req->id));
    id_place(req->id, atomic_load(&m->applied));
}

void submit_unchanged(struct meta *m, struct meta_submit *req)
{
    json_t *command = req->command;
    struct loop *control = atomic_load(&m->control);
    req->command = NULL;
    req->meta = m;
    req->unsettled = false;
    req->text = NULL;
    req->result = NULL;
    req->err = (struct err){0};
    int rv = control == NULL ? TSR_ECANCELED : submit_encode(req, command);
    json_decref(command);
    if (rv != 0) {
        free(req->text);
        req->text = NULL;
        submit_finish(req, rv);
        return;
    }
    req->task.run = submit_propose;
    loop_post(control, &req->task);
}

void meta_submit(struct meta *m, struct meta_submit *req)
{
    static const uint8_t none[COMMAND_ID_SIZE];
    meta_amend_fn amend = atomic_load(&m->amend);
    if (memcmp(req->id, none, sizeof(none)) == 0) {
        fresh_id(m, req);
    }
    if (amend != NULL && req->command != NULL && atomic_load(&m->control) != NULL) {
        amend_submit(m, req, amend);
    } else {
        submit_unchanged(m, req);
    }
}

/* --- barriers ------------------------------------------------------------------------------- */

static void barrier_answer(struct task *task)
{
    struct meta_barrier *req = container_of(task, struct meta_barrier, task);
    req->cb(req, req->status);
}

static void barrier_finish(struct meta_barrier *req, int status)
{
    req->status = status;
    req->task.run = barrier_answer;
    loop_post(req->loop, &req->task);
}

static void barrier_done(struct consensus_read *read, int status)
{
    struct meta_barrier *req = read->arg;
    if (req->meta->on_barrier != NULL) {
        req->meta->on_barrier(req->meta->on_barrier_arg, status);
    }
    barrier_finish(req, status);
}

static void barrier_ask(struct task *task)
{
    struct meta_barrier *req = container_of(task, struct meta_barrier, task);
    struct consensus *consensus = req->meta->consensus;
    if (consensus == NULL) {
        barrier_finish(req, TSR_ECANCELED);
        return;
    }
    req->read =
        (struct consensus_read){.timeout_ms = req->timeout_ms, .cb = barrier_done, .arg = req};
    consensus_read_index(consensus, &req->read);
}

void meta_barrier(struct meta *m, struct meta_barrier *req)
{
    struct loop *control = atomic_load(&m->control);
    req->meta = m;
    if (control == NULL) {
        barrier_finish(req, TSR_ECANCELED);
        return;
    }
    req->task.run = barrier_ask;
    loop_post(control, &req->task);
}
