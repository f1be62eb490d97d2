/* The last step of an upload: the hosts have sealed the data, and image.activate (or image.stage)
 * makes it the image's. If too few hosts have it, others get it first (add_replicas.h). */
#include <string.h>

#include "image/change.h"
#include "image/upload/private.h"
#include "image/verdict.h"
#include "image/webhook/notice.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric.h"

enum {
    ACTIVATE_DEADLINE_MS = 60000, /* if the majority is slow */
    QUORUM_DEADLINE_MS = 12000,   /* if there is no majority */
    WAITS_MS_MAX = 2000,          /* between attempts whose outcome is unknown */
};

static void activate_new(struct image_upload *u);
static void activate_send(struct image_upload *u);

static void activate_retry(struct timer *timer)
{
    activate_send(container_of(timer, struct image_upload, timer));
}

static void activated(struct image_upload *u)
{
    replica_session_end(u->ctx->replica, u->session, u->hosts.ids, u->hosts.count);
    metric_add(METRIC_uploads_total, 1);
    verdict_log(u->id, u->judge.inspect);
    if (!u->silent) {
        u->finish_cb(u->finish_arg, 0, NULL, NULL);
    }
    upload_free(u);
}

/* One more host has the data, or all were tried, so the next attempt need not wait. */
static void activate_soon(void *arg)
{
    struct image_upload *u = arg;
    if (timer_running(&u->timer)) {
        timer_stop(&u->timer);
        u->retry_ms = UPLOAD_RETRY_MS;
        activate_send(u);
    }
}

/* The outcome is unknown, so the same command is repeated for a while. */
static bool activate_again(const struct image_upload *u, int status)
{
    uint64_t deadline = status == TSR_ENOQUORUM ? QUORUM_DEADLINE_MS : ACTIVATE_DEADLINE_MS;
    return change_undecided(status) && status != TSR_ECANCELED &&
           loop_now_ms(u->ctx->loop) < u->asked_ms + deadline;
}

static void activate_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct image_upload *u = req->arg;
    (void)result;
    if (status == 0) {
        activated(u);
        return;
    }
    /* It was refused because too few of the hosts that count as up have a replica. That outcome is
     * known, so the next attempt needs a new command id. */
    bool too_few = status == TSR_EUNAVAILABLE && enough_wanted(&u->enough);
    if (too_few) {
        u->asked_ms = loop_now_ms(u->ctx->loop);
        activate_new(u);
    }
    if (too_few || activate_again(u, status)) {
        upload_retry_later(u, activate_retry, too_few ? UPLOAD_RETRY_MS_MAX : WAITS_MS_MAX);
        return;
    }
    struct err why = *err;
    if (status == TSR_EUNAVAILABLE) {
        status = enough_explain(&u->enough, status, &why);
    }
    if (change_undecided(status)) {
        status =
            err_set(&why, status,
                    "The data was stored, but the service could not confirm the image in time. "
                    "Look at its status before you send it again.");
    } else if (status == TSR_ENOENT) {
        status = err_set(&why, TSR_EGONE, "Image %s was deleted during the upload.", u->id);
    } else if (status == TSR_ECONFLICT) {
        /* the leader ended the session; the client did nothing wrong */
        status = err_set(
            &why, TSR_EUNAVAILABLE,
            "The upload was aborted because its host was declared down. Please send it again.");
    }
    upload_fail(u, status, &why);
    if (change_undecided(status)) {
        upload_tell(u); /* the outcome of the abort will not be known soon either */
    }
}

/* Each new attempt needs a new command id. With an Idempotency-Key, it is one that later requests
 * with that key will look for. */
static void activate_new(struct image_upload *u)
{
    if (u->keyed && u->attempt < IMAGE_UPLOAD_ATTEMPTS) {
        image_upload_attempt(u->key, u->attempt++, u->command);
    } else {
        u->keyed = false;
        loop_random(u->ctx->loop, u->command, sizeof(u->command));
    }
}

static void activate_send(struct image_upload *u)
{
    if (enough_trying(&u->enough)) {
        upload_retry_later(u, activate_retry, UPLOAD_RETRY_MS_MAX);
        return;
    }
    if (u->state != UP_ACTIVATING) {
        u->asked_ms = loop_now_ms(u->ctx->loop);
    }
    json_t *command =
        upload_seal_command(u->ctx, u->o.stage ? "image.stage" : "image.activate", u->id,
                            u->session_hex, &u->hosts, &u->sealed, u->virtual_size);
    u->state = UP_ACTIVATING;
    if (!u->o.stage) {
        command =
            notice_with(u->ctx, verdict_command(command, u->judge.inspect, u->judge.told, NULL));
    }
    if (u->keyed) { /* the key is valid only for this data */
        (void)json_set_str(command, "fp", u->sealed.sha512);
    }
    upload_submit(u, command, activate_cb);
}

void upload_sealed(void *arg, int status, const struct replica_result *result,
                   const struct err *err)
{
    struct image_upload *u = arg;
    u->writer = NULL;
    if (status != 0) {
        struct err why;
        status = upload_reason(u, status, err, &why);
        upload_fail(u, status, &why);
        return;
    }
    u->sealed = *result;
    enough_init(&u->enough, u->ctx, u->id, u->session, &u->hosts, &u->sealed, activate_soon, u);
    u->retry_ms = UPLOAD_RETRY_MS;
    activate_new(u);
    activate_send(u);
}
