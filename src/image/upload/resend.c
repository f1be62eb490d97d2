#include "image/upload/resend.h"

#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/need.h"

struct resend {
    struct image_ctx *ctx;
    struct resend **handle; /* NULL: canceled while an attempt is under way */
    json_t *command;
    resend_cb cb;
    void *arg;
    struct meta_submit submit;
    struct timer timer;
    uint64_t pause_ms;
};

static void resend_free(struct resend *r)
{
    json_decref(r->command);
    free(r);
}

static void answered(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct resend *r = req->arg;
    /* A full log settles only a first attempt that has not left this host. */
    bool unknown =
        change_still_due(status) && (r->pause_ms > 0 || req->unsettled || change_undecided(status));
    if (r->handle != NULL) {
        *r->handle = NULL;
    }
    if (r->handle == NULL || !r->cb(r->arg, &(struct attempt){status, result, err, unknown})) {
        resend_free(r);
        return;
    }
    *r->handle = r;
    timer_start(&r->timer, backoff_next(&r->pause_ms, RESEND_FIRST_MS, RESEND_MAX_MS));
}

static void attempt(struct timer *timer)
{
    struct resend *r = container_of(timer, struct resend, timer);
    tsr_assert(r->handle != NULL); /* no attempt follows resend_cancel */
    r->submit.command = tsr_need(json_copy(r->command));
    meta_submit(r->ctx->meta, &r->submit);
}

void resend_start(struct image_ctx *ctx, const uint8_t *id, json_t *command, resend_cb cb,
                  void *arg, struct resend **handle)
{
    struct resend *r = tsr_need(calloc(1, sizeof(*r)));
    *r = (struct resend){
        .ctx = ctx, .handle = handle, .command = tsr_need(command), .cb = cb, .arg = arg};
    *handle = r;
    r->submit = (struct meta_submit){.loop = ctx->loop, .cb = answered, .arg = r};
    if (id != NULL) { /* otherwise the first attempt makes one */
        memcpy(r->submit.id, id, COMMAND_ID_SIZE);
    }
    timer_init(&r->timer, ctx->loop, attempt);
    attempt(&r->timer);
}

bool resend_pausing(const struct resend *r)
{
    return r != NULL && timer_running(&r->timer);
}

void resend_cancel(struct resend **handle)
{
    struct resend *r = *handle;
    *handle = NULL;
    if (resend_pausing(r)) {
        timer_stop(&r->timer);
        resend_free(r);
    } else if (r != NULL) {
        r->handle = NULL;
    }
}
