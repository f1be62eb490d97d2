/* What precedes each change of an image: a read barrier, then the token and the Idempotency-Key
 * once more. */
#include "api/image/face.h"
#include "api/impossible.h"

static void change_barrier_cb(struct meta_barrier *barrier, int status)
{
    struct api_req *r = barrier->arg;
    if (api_release(r)) {
        return;
    }
    if (status != 0 && !impossible_path(r)) { /* otherwise the step refuses it for good */
        bool slow = status == TSR_ETIMEOUT || status == TSR_EBUSY;
        api_errorf(r, slow ? TSR_EBUSY : TSR_ENOQUORUM, "%s Nothing was changed.",
                   slow ? "The hosts are overloaded." : "The service has no quorum at present.");
        return;
    }
    const struct image_step *step = r->state;
    r->state = NULL;
    if (api_token_again(r) && !api_replay(r)) {
        step->run(r);
    }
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
