#include "image/attempts.h"

#include "tessera/base/assert.h"

/* Whether the log has an outcome for the next attempt already. The same request under the same key
 * may have reached it while this one waited. */
static bool next_is_decided(const struct attempts *a)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *result = NULL;
    uint8_t id[COMMAND_ID_SIZE];
    int code;
    if (!a->caller->keyed || meta_view_open(a->ctx->meta, &view) != 0) {
        return false;
    }
    image_key_attempt(a->caller, a->count, id);
    return meta_outcome(view, id, &code, &result) == 0;
}

/* A new plan would see the request's own change, and might refuse it for that. The old command
 * gets the recorded outcome instead, and cannot be applied, because its version is outdated. */
static void on_turn(struct meta_turn *turn)
{
    struct attempts *a = container_of(turn, struct attempts, turn);
    if (next_is_decided(a)) {
        attempts_submit(a, json_incref(a->sent));
    } else {
        a->plan(a->arg);
    }
}

static void answered(void *arg, int status, json_t *result, const struct err *err)
{
    struct attempts *a = arg;
    if (status == TSR_EVERSION && a->count < IMAGE_ATTEMPTS) {
        meta_turn_wait(&a->turn, a->image_id);
        return;
    }
    attempts_end(a);
    a->cb(a->arg, status, result, err);
}

void attempts_submit(struct attempts *a, json_t *command)
{
    uint8_t id[COMMAND_ID_SIZE];
    if (a->count == 0) {
        a->turn = (struct meta_turn){.meta = a->ctx->meta, .loop = a->ctx->loop, .cb = on_turn};
    }
    json_decref(a->sent);
    a->sent = json_incref(command);
    bool keyed = change_key(a->caller, a->count++, command, id);
    change_submit(a->ctx, command, keyed ? id : NULL, a->result, answered, a);
}

void attempts_end(struct attempts *a)
{
    meta_turn_end(&a->turn);
    json_decref(a->sent);
    a->sent = NULL;
}
