/* Answers a request with one call of the cluster service. See cluster.h. */
#include <stdlib.h>

#include "api/v1/cluster.h"
#include "tessera/base/id.h"
#include "tessera/model/reason.h"
#include "tessera/identity/asker.h"

struct v1_call {
    struct cluster_call call;
    struct api_req *r;
    api_cluster_reply_fn *reply; /* NULL: the result is sent as it is */
    int status;                  /* on success */
    bool names_images;
};

void api_cluster_error(struct api_req *r, int status, const struct err *err)
{
    if (status == TSR_ENOTSUP && err->msg[0] != '\0') {
        api_error_status(r, err_http_status(status), err->msg);
    } else {
        api_error(r, status, err);
    }
}

static void reply_seen(struct api_req *r, int http, const json_t *result)
{
    json_t *out = NULL;
    int rv = api_hide_images(r, result, &out);
    if (rv != 0) {
        api_error(r, rv, NULL);
    } else {
        api_json(r, http, out);
    }
}

static void refuse_seen(struct api_req *r, int status, const struct err *err)
{
    struct err seen = {0};
    json_auto_t *said = json_pack("{s:s}", "text", err->msg), *out = NULL;
    if (api_hide_images(r, said, &out) == 0) {
        (void)reason_set(&seen, status, reason_of(status, err), "%s", json_str_or(out, "text", ""));
    }
    api_cluster_error(r, status, &seen);
}

static void call_done(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct v1_call *c = call->arg;
    struct api_req *r = c->r;
    api_cluster_reply_fn *reply = c->reply;
    int http = c->status;
    bool names_images = c->names_images;
    free(c);
    if (api_release(r)) {
        return;
    }
    if (status != 0 && names_images) {
        refuse_seen(r, status, err);
    } else if (status != 0) {
        api_cluster_error(r, status, err);
    } else if (reply != NULL) {
        reply(r, result);
    } else if (http == 204) {
        api_empty(r, 204);
    } else if (names_images) {
        reply_seen(r, http, result);
    } else {
        api_json(r, http, json_incref(result));
    }
}

static void start_call(struct api_req *r, const char *method, json_t *args, struct v1_call how)
{
    struct v1_call *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        json_decref(args);
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    if (r->caller.keyed) {
        char id[2 * COMMAND_ID_SIZE + 1];
        hex_encode(r->caller.key_id, COMMAND_ID_SIZE, id);
        args = args != NULL ? args : json_object();
        (void)json_object_set_new(args, "key",
                                  json_pack("{s:s,s:s}", "id", id, "fp", r->caller.key_fp));
    }
    if (http_method(r->http) != HTTP_METHOD_GET) {
        args = args != NULL ? args : json_object();
        asker_sign(&r->caller, args);
    }
    *c = how;
    c->r = r;
    c->call = (struct cluster_call){
        .loop = r->o->loop, .method = method, .args = args, .cb = call_done, .arg = c};
    api_hold(r);
    cluster_call(r->o->cluster, &c->call);
}

void api_cluster_call(struct api_req *r, const char *method, json_t *args, int status)
{
    start_call(r, method, args, (struct v1_call){.status = status});
}

void api_cluster_call_seen(struct api_req *r, const char *method, json_t *args, int status)
{
    start_call(r, method, args, (struct v1_call){.status = status, .names_images = true});
}

void api_cluster_ask(struct api_req *r, const char *method, json_t *args,
                     api_cluster_reply_fn *reply)
{
    start_call(r, method, args, (struct v1_call){.status = 200, .reply = reply});
}
