/* Finds out whether the caller is a cache of this cluster, and passes its call on.
 *
 * GRANT, CACHE_REPORT and RENEW wait for a read barrier, so they see every removal and every change
 * of rights. CACHE_CHUNK and SOURCES come by the thousand and bring a grant, so they are judged by
 * what this host has applied. */
#include "api/caches/calls.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/cache/tracker.h"
#include "tessera/meta.h"

struct cache_service {
    struct api_caches_options o;
    struct cache_signer signer;
    struct tracker *tracker;
    struct chunk_sender *sender;
};

static const struct peer_bytes nothing;

/* A host that is behind may not know a new cache yet, and must not tell it that it was removed. */
static int find_caller(const struct api *api, uint64_t id, bool current, json_t **out)
{
    meta_view_auto_t *view = NULL;
    int rv = peer_is_cache(id) ? meta_view_open(api->o.meta, &view) : TSR_EFORBIDDEN;
    if (rv != 0) {
        return rv != TSR_ENOENT ? rv : current ? TSR_EGONE : TSR_EUNAVAILABLE;
    }
    rv = caches_find(view, id, out);
    return rv != TSR_ENOENT ? rv : current ? TSR_EGONE : TSR_EUNAVAILABLE;
}

/* --- calls with a JSON head ----------------------------------------------------------------- */

void cache_call_end(struct cache_call *call, int status, struct peer_bytes body,
                    const struct err *err)
{
    const char *why = err != NULL && err->msg[0] != '\0' ? err->msg : err_text(status);
    json_auto_t *head = status == 0 ? json_incref(call->answer) : json_pack("{s:s}", "error", why);
    size_t size = 0;
    char_auto_t *text = head != NULL ? json_text(head, &size) : NULL;
    if (size > PEER_HEAD_MAX || body.size > PEER_BODY_MAX) {
        peer_reply(call->req, TSR_ETOOBIG, nothing, nothing);
    } else {
        peer_reply(call->req, status, (struct peer_bytes){text, size}, body);
    }
    json_decref(call->answer);
    json_decref(call->cache);
    json_decref(call->head);
    free(call);
}

static void cluster_answered(struct cluster_call *cluster, int status, json_t *result,
                             const struct err *err)
{
    struct cache_call *call = cluster->arg;
    (void)json_object_update(call->answer, result);
    if (status == 0 && call->req->type == PEER_CACHE_REPORT) {
        cache_call_store_sent(call);
    } else {
        cache_call_end(call, status, nothing, err);
    }
}

/* Adds the method's result to the answer, and replies. */
static void ask_cluster(struct cache_call *call, const char *method, json_t *args)
{
    call->cluster = (struct cluster_call){.loop = call->req->loop,
                                          .method = method,
                                          .args = args,
                                          .cb = cluster_answered,
                                          .arg = call};
    cluster_call(call->api->o.cluster, &call->cluster);
}

static void report(struct cache_call *call)
{
    struct meta_view *view = NULL;
    json_t *summary = NULL;
    int rv = meta_view_open(call->api->o.meta, &view);
    if (rv == 0) {
        rv = caches_answer(view, call->current, call->req->loop, call->cache, call->head,
                           &call->answer, &summary);
        meta_view_close(view);
    }
    if (rv != 0) {
        cache_call_end(call, rv, nothing, NULL);
    } else {
        ask_cluster(call, "cache.report", summary);
    }
}

static void renew(struct cache_call *call)
{
    if (!call->current) {
        cache_call_end(call, TSR_ENOQUORUM, nothing, NULL);
        return;
    }
    call->answer = json_object();
    ask_cluster(call, "cache.renew",
                json_pack("{s:I,s:s}", "id", (json_int_t)call->req->from_host, "csr",
                          json_str_or(call->head, "csr", "")));
}

static void barrier_passed(struct meta_barrier *barrier, int status)
{
    struct cache_call *call = barrier->arg;
    struct cluster_health health;
    cluster_health(call->api->o.cluster, &health);
    call->current = status == 0;
    /* A cache that no host answers looks for the cluster's newer generation. */
    int rv = health.removed || health.superseded
                 ? TSR_ENOQUORUM
                 : find_caller(call->api, call->req->from_host, call->current, &call->cache);
    if (rv == 0) {
        call->head = json_parse(call->req->head.data, call->req->head.size);
        rv = json_is_object(call->head) ? 0 : TSR_EPROTO;
    }
    if (rv != 0) {
        cache_call_end(call, rv, nothing, NULL);
    } else if (call->req->type == PEER_GRANT) {
        cache_call_grant(call);
    } else if (call->req->type == PEER_RENEW) {
        renew(call);
    } else {
        report(call);
    }
}

static void serve_json(void *arg, struct peer_request *req)
{
    struct cache_service *s = arg;
    struct cache_call *call = tsr_need(calloc(1, sizeof(*call)));
    call->req = req;
    call->api = s->o.api_of(s->o.arg, req->loop);
    call->signer = &s->signer;
    call->barrier = (struct meta_barrier){.loop = req->loop, .cb = barrier_passed, .arg = call};
    meta_barrier(call->api->o.meta, &call->barrier);
}

/* --- calls under a grant -------------------------------------------------------------------- */

static int read_grant(const struct peer_request *req, struct cache_grant *out, uint32_t *number_out)
{
    if (req->type == PEER_CACHE_CHUNK) {
        return cache_chunk_decode(req->head, out, number_out);
    }
    if (req->head.size != CACHE_GRANT_SIZE) {
        return TSR_EPROTO;
    }
    memcpy(out->bytes, req->head.data, CACHE_GRANT_SIZE);
    return 0;
}

struct sources_call {
    struct cache_service *service;
    struct peer_request *req;
    struct chunk_id manifest;
    json_t *cache;
    struct cluster_call cluster;
};

static void name_sources(const struct sources_call *call, const json_t *holders)
{
    const struct tracker_caller caller = {.manifest = call->manifest,
                                          .address = json_str_or(call->cache, "address", ""),
                                          .zone = json_str_or(call->cache, "zone", ""),
                                          .holders = holders};
    metric_add(METRIC_sources_total, 1);
    tracker_serve(call->service->tracker, &caller, call->req);
}

static void holders_listed(struct cluster_call *cluster, int status, json_t *result,
                           const struct err *err)
{
    struct sources_call *call = cluster->arg;
    (void)err;
    name_sources(call, status == 0 ? json_arr(result, "caches") : NULL);
    json_decref(call->cache);
    free(call);
}

/* A cache that has the whole image makes no such calls, so a host that has restarted, or that
 * stands in as the tracker, knows it only from its reports. */
static void serve_sources(struct sources_call now, const struct api *api, const char *image)
{
    if (!tracker_asks_for_holders(now.service->tracker, &now.manifest, now.req)) {
        name_sources(&now, NULL);
        return;
    }
    struct sources_call *call = tsr_need(malloc(sizeof(*call)));
    *call = now;
    json_incref(call->cache);
    call->cluster = (struct cluster_call){.loop = call->req->loop,
                                          .method = "cache.list",
                                          .args = json_pack("{s:[{s:s}]}", "holding", "id", image),
                                          .cb = holders_listed,
                                          .arg = call};
    cluster_call(api->o.cluster, &call->cluster);
}

static int read_terms(const struct cache_service *s, struct peer_request *req,
                      struct cache_terms *terms, uint32_t *number)
{
    struct cache_grant grant;
    int rv = read_grant(req, &grant, number);
    if (rv != 0) {
        return rv;
    }
    return cache_grant_check(s->signer.key, &grant, req->from_host, loop_wall_us(req->loop), terms);
}

static void serve_granted(void *arg, struct peer_request *req)
{
    struct cache_service *s = arg;
    const struct api *api = s->o.api_of(s->o.arg, req->loop);
    struct cache_terms terms;
    uint32_t number = 0;
    json_auto_t *cache = NULL;
    int rv = find_caller(api, req->from_host, false, &cache);
    if (rv == 0) {
        rv = read_terms(s, req, &terms, &number);
    }
    if (rv != 0) {
        peer_reply(req, rv, nothing, nothing);
    } else if (req->type == PEER_CACHE_CHUNK) {
        chunk_sender_send(s->sender, api->o.image->replica, req, &terms.manifest, number,
                          api->o.cache_serve_rate);
    } else {
        serve_sources(
            (struct sources_call){
                .service = s, .req = req, .manifest = terms.manifest, .cache = cache},
            api, terms.image);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

void api_caches_serve(struct peer_service *service, const struct api_caches_options *options)
{
    struct cache_service *s = tsr_need(calloc(1, sizeof(*s)));
    if (cache_signer_init(&s->signer, options->cluster_key) != 0) {
        free(s); /* OpenSSL has no Ed25519, so caches get TSR_ENOTSUP */
        return;
    }
    s->o = *options;
    s->tracker = tsr_need(tracker_new(options->seed));
    s->sender = chunk_sender_new(options->chunks);
    peer_serve(service, PEER_GRANT, serve_json, s);
    peer_serve(service, PEER_CACHE_REPORT, serve_json, s);
    peer_serve(service, PEER_RENEW, serve_json, s);
    peer_serve(service, PEER_CACHE_CHUNK, serve_granted, s);
    peer_serve(service, PEER_SOURCES, serve_granted, s);
}

void api_caches_serve_end(struct peer_service *service)
{
    struct cache_service *s = service->handlers[PEER_GRANT].arg;
    if (s != NULL) {
        tracker_free(s->tracker);
        chunk_sender_free(s->sender);
        explicit_bzero(&s->signer, sizeof(s->signer));
        free(s);
    }
}
