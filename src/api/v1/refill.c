/* PUT /v1/images/{}/data: an administrator gives an image its lost data back. */
#include "api/v1/refill.h"

#include "api/v1/form.h"
#include "tessera/image/refill.h"
#include "tessera/image/undelete.h"
#include "tessera/sys/transfers.h"

static struct image_refill *forget(struct api_req *r)
{
    struct image_refill *f = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    return f;
}

static void on_dead(struct api_req *r)
{
    image_refill_abort(forget(r));
}

static void on_end(void *arg, int status, const struct err *err)
{
    struct api_req *r = arg;
    (void)forget(r);
    if (status != 0) {
        api_error(r, status, err);
    } else {
        api_empty(r, 204);
    }
}

static void on_drain(void *arg)
{
    struct api_req *r = arg;
    http_body_resume(r->http);
}

static void on_body(struct http_req *http, int status, const char *data, size_t size)
{
    struct api_req *r = http_data(http);
    if (status == TSR_EEOF) {
        return; /* on_dead follows */
    }
    if (status != 0) {
        on_dead(r);
        api_errorf(r, TSR_EINVAL, "The request body could not be read.");
    } else if (size == 0) {
        image_refill_finish(r->state);
    } else if (!image_refill_write(r->state, data, size)) {
        http_body_pause(http);
    }
}

json_t *api_refill_record(struct api_req *r)
{
    struct err err = {0};
    json_auto_t *record = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return NULL;
    }
    int rv = undelete_find_any(view, &r->caller, r->args[0], ACT_SHOW, &record, &err);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return NULL;
    }
    return json_incref(record);
}

void api_refill_put(struct api_req *r)
{
    struct err err = {0};
    struct image_refill *f = NULL;
    http_body_hear_out(r->http);
    if (form_stored_is_asked(r)) {
        api_errorf(r, TSR_EINVAL,
                   "This call does not take form=stored. If a mirror has sent it, upgrade that.");
        return;
    }
    json_auto_t *record = api_refill_record(r);
    if (record == NULL) {
        return;
    }
    const struct image_refill_options o = {.record = record,
                                           .request = r->caller.request_id,
                                           .on_drain = on_drain,
                                           .on_end = on_end,
                                           .arg = r};
    int rv = image_refill_start(r->o->image, &o, http_content_length(r->http), &f, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    r->state = f;
    r->on_dead = on_dead;
    transfers_begin(http_conn(r->http), true, r->args[0]);
    http_body_stream(r->http, on_body);
}
