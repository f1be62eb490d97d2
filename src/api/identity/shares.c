/* Before projects are deleted, their shares end. A mirror would otherwise go on sharing those
 * images with the projects' partners.
 *
 * Each slice is a change of its own, outside the request's Idempotency-Key. After each one the
 * request is handled again from its start, so the deletion follows a view without any share. */
#include <stdlib.h>

#include "api/identity/face.h"
#include "api/request.h"
#include "tessera/base/need.h"
#include "tessera/identity/asker.h"
#include "tessera/meta/shares.h"

/* A slice that is out of date shows that somebody else has removed a share, so this ends. */
static void slice_ended(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct api_req *r = req->arg;
    bool gone = api_release(r);
    (void)result;
    if (!gone && status != 0 && status != TSR_ENOENT && status != TSR_EVERSION) {
        api_error(r, status, err);
    } else if (!gone && api_token_again(r)) {
        api_run_handler(r);
    }
    free(req);
}

bool ident_shares_ended(struct api_req *r, const json_t *projects)
{
    json_auto_t *ids = tsr_need(json_object()), *commands = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(projects); i++) {
        (void)json_set_bool(ids, json_str_or(json_array_get(projects, i), "id", ""), true);
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return false;
    }
    int rv = shares_plan_end(view, ids, commands);
    meta_view_close(view);
    if (rv == 0 && json_array_size(commands) == 0) {
        return true;
    }
    struct meta_submit *req = rv == 0 ? calloc(1, sizeof(*req)) : NULL;
    if (req == NULL) {
        api_error(r, rv != 0 ? rv : TSR_ENOMEM, NULL);
        return false;
    }
    *req = (struct meta_submit){.loop = r->o->loop,
                                .command = tsr_need(ident_batch(json_incref(commands))),
                                .cb = slice_ended,
                                .arg = r};
    asker_sign(&r->caller, req->command);
    api_hold(r);
    meta_submit(r->o->meta, req);
    return false;
}
