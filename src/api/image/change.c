/* What precedes each change of an image: a read barrier, then the token and the Idempotency-Key
 * once more. New data may also have to wait for the abort of an earlier upload. */
#include <stdlib.h>

#include "api/expectation.h"
#include "api/image/face.h"
#include "api/impossible.h"
#include "image/upload/reclaim.h"
#include "tessera/base/need.h"

static void change_barrier_cb(struct meta_barrier *barrier, int status)
{
    struct api_req *r = barrier->arg;
    if (api_release(r)) {
        return;
    }
    if (status != 0 && !impossible_path(r)) { /* otherwise the step refuses it for good */
        bool slow = status == TSR_ETIMEOUT || status == TSR_EBUSY;
        api_errorf(r, slow ? TSR_EBUSY : TSR_ENOQUORUM, "%s %s",
                   slow ? "The hosts are overloaded." : "The service has no quorum at present.",
                   api_is_repeated(r) ? "Repeat the request later to learn how the first one ended."
                                      : "Nothing was changed.");
        return;
    }
    const struct image_step *step = r->state;
    r->state = NULL;
    if (api_token_again(r) && !api_replay(r) && api_expectation_holds(r)) {
        step->run(r);
    }
}

struct abort_wait {
    struct api_req *r;
    api_fn again;
};

static void aborted(void *arg, int status, json_t *result, const struct err *err)
{
    struct abort_wait wait = *(struct abort_wait *)arg;
    (void)result;
    free(arg);
    if (api_release(wait.r)) {
        return;
    }
    if (status != 0) {
        api_error(wait.r, status, err);
    } else {
        wait.again(wait.r);
    }
}

bool image_awaits_abort(struct api_req *r, const char *id, api_fn again)
{
    struct abort_wait *wait = tsr_need(malloc(sizeof(*wait)));
    *wait = (struct abort_wait){r, again};
    if (!reclaim_image(r->o->image, &r->caller, id, aborted, wait)) {
        free(wait);
        return false;
    }
    api_hold(r);
    return true;
}

void image_change(struct api_req *r, const struct image_step *step)
{
    r->state = (void *)(uintptr_t)step;
    uint64_t timeout_ms = impossible_path(r) ? 1000 : 10000;
    r->barrier = (struct meta_barrier){
        .loop = r->o->loop, .timeout_ms = timeout_ms, .cb = change_barrier_cb, .arg = r};
    api_hold(r);
    meta_barrier(r->o->meta, &r->barrier);
}
