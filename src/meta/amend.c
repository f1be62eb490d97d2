/* Proposes an amended command, and amends it again whenever one of its guards has refused it.
 * Such a command first waits for its turn at the guard's image.
 *
 * A refusal is recorded under the command's id, so each further attempt needs another one. These
 * ids follow from the first, and so a request that is repeated after a lost reply passes through
 * the same recorded refusals and ends at the same outcome. */
#include "meta/amend.h"

#include <stdlib.h>
#include <string.h>

#include "meta/view.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/meta/amend.h"
#include "tessera/meta/turn.h"

/* Each refusal means that another change of the image has succeeded. A distant host can lose every
 * time, and its last attempt goes without guards, so that the request itself does not fail. */
enum { GUARDED_ATTEMPTS = 250 };

struct amended {
    struct meta_submit attempt;
    struct meta_submit *req;
    meta_amend_fn amend;
    json_t *command; /* as its maker gave it */
    json_t *sent;    /* as the present attempt has it */
    unsigned refusals;
    struct meta_turn turn;
};

json_t *meta_guard(const char *image_id, int64_t version)
{
    return json_pack("{s:s, s:s, s:I, s:b}", "op", "image.update", "id", image_id, "version",
                     (json_int_t)version, "guard", true);
}

/* No command raises the version alone. The number of replicas can be changed and set back without
 * any other effect, not even on updated_at. */
void meta_guard_raise(const json_t *image, json_t *commands)
{
    json_t *wanted = json_object_get(image, "replicas_wanted");
    json_auto_t *other = json_integer(json_integer_value(wanted) == 1 ? 2 : 1);
    json_t *const counts[] = {other, wanted};
    for (size_t i = 0; i < array_len(counts); i++) {
        json_t *command = json_pack("{s:s, s:s, s:O?, s:b}", "op", "image.replicas", "id",
                                    json_str(image, "id"), "count", counts[i], "guard", true);
        (void)json_array_append_new(commands, tsr_need(command));
    }
}

/* The guard at the position of @refusal in the present attempt, or NULL. */
static const json_t *guard_at(const struct amended *a, const json_t *refusal)
{
    int64_t position = json_int(refusal, "failed", -1);
    const json_t *part =
        position >= 0 ? json_array_get(json_arr(a->sent, "commands"), (size_t)position) : NULL;
    return meta_is_guard(part) ? part : NULL;
}

/* The outcome of a repeated request may be that of a batch with other commands than the present
 * one, so its position does not always lead to a guard. */
static bool guard_refused(const struct amended *a, const json_t *refusal)
{
    meta_view_auto_t *view = NULL;
    uint8_t id[COMMAND_ID_SIZE];
    if (json_int(refusal, "failed", -1) < 0) {
        return false;
    }
    memcpy(id, a->attempt.id, sizeof(id));
    return guard_at(a, refusal) != NULL ||
           (meta_view_open(a->req->meta, &view) == 0 && amend_follow(view, id));
}

static void remove_guards(json_t *batch)
{
    json_t *commands = json_arr(batch, "commands");
    for (size_t i = json_array_size(commands); i > 0; i--) {
        if (meta_is_guard(json_array_get(commands, i - 1))) {
            (void)json_array_remove(commands, i - 1);
        }
    }
}

static void propose(struct amended *a);

static void on_turn(struct meta_turn *turn)
{
    propose(container_of(turn, struct amended, turn));
}

/* A refusal that names no image was only recorded earlier, or is that of a failed preview. */
static void try_again(struct amended *a, const json_t *refusal)
{
    const char *image_id = json_str_or(guard_at(a, refusal), "id", "");
    a->refusals++;
    if (image_id[0] != '\0') {
        meta_turn_wait(&a->turn, image_id);
    } else {
        propose(a);
    }
}

static void answered(struct meta_submit *attempt, int status, json_t *result, const struct err *err)
{
    struct amended *a = attempt->arg;
    struct meta_submit *req = a->req;
    if (status != 0 && a->refusals < GUARDED_ATTEMPTS && guard_refused(a, result)) {
        try_again(a, result);
        return;
    }
    meta_turn_end(&a->turn);
    json_decref(a->sent);
    req->unsettled = attempt->unsettled;
    json_decref(a->command);
    free(a);
    req->cb(req, status, result, err);
}

static void propose(struct amended *a)
{
    struct meta_submit *req = a->req;
    json_decref(a->sent);
    a->sent = tsr_need(a->amend(req->meta, req->loop, json_incref(a->command)));
    if (a->refusals == GUARDED_ATTEMPTS) {
        remove_guards(a->sent);
    }
    a->attempt = (struct meta_submit){.loop = req->loop,
                                      .command = json_incref(a->sent),
                                      .timeout_ms = req->timeout_ms,
                                      .term = req->term,
                                      .cb = answered,
                                      .arg = a};
    memcpy(a->attempt.id, req->id, COMMAND_ID_SIZE);
    a->attempt.id[ATTEMPT_BYTE] += (uint8_t)a->refusals;
    submit_unchanged(req->meta, &a->attempt);
}

void amend_submit(struct meta *m, struct meta_submit *req, meta_amend_fn amend)
{
    struct amended *a = tsr_need(calloc(1, sizeof(*a)));
    *a = (struct amended){.req = req, .amend = amend, .command = req->command};
    a->turn = (struct meta_turn){.meta = m, .loop = req->loop, .cb = on_turn};
    req->command = NULL;
    req->meta = m;
    propose(a);
}
