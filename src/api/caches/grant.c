/* GRANT. A cache has one of three reasons to read an image: a user's token, an order to warm it, or
 * a grant whose download is still running. When the reason holds, the host gets the manifest, from
 * another host if necessary, and signs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/caches/calls.h"
#include "api/stale.h"
#include "image/download.h"
#include "image/upload/hosts.h"
#include "replica/manifest_fetch.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/pending.h"

struct granting {
    struct cache_call *call;
    const struct api_options *o;
    struct cache_terms terms;
    char path[64];               /* of the download, for access rules */
    struct keystone_check check; /* its caller is also used with our own tokens */
    json_t *record;
    bool certain; /* the refusal holds even without a quorum */
    struct source_set sources;
    struct err err;
};

/* A renewal only lets a download go on, which has its line already. */
static void log_grant(const struct granting *g)
{
    const struct cache_call *call = g->call;
    const struct caller *caller = &g->check.caller;
    struct http_notes notes = {.transfer = true};
    if (json_str(call->head, "grant") != NULL) {
        return;
    }
    (void)str_copy(notes.image, sizeof(notes.image), g->terms.image);
    (void)str_copy(notes.cache, sizeof(notes.cache), json_str_or(call->cache, "name", "?"));
    (void)str_copy(notes.user, sizeof(notes.user), caller->user_id);
    (void)str_copy(notes.user_name, sizeof(notes.user_name), caller->user_name);
    (void)str_copy(notes.project, sizeof(notes.project), caller->project_id);
    access_write_grant(&call->api->grants, &notes, json_str_or(call->head, "request_id", ""));
}

static void end_with(struct granting *g, int status, struct peer_bytes manifest)
{
    if (!g->call->current && !g->certain && (status == TSR_ENOENT || status == TSR_ECONFLICT)) {
        status =
            err_set(&g->err, TSR_ENOQUORUM, "This host may not know the image's present state.");
    }
    metric_add(status == 0                     ? METRIC_grants_granted
               : err_http_status(status) < 500 ? METRIC_grants_refused
                                               : METRIC_grants_failed,
               1);
    if (status == 0) {
        log_grant(g);
    }
    cache_call_end(g->call, status, manifest, &g->err);
    json_decref(g->record);
    free(g->check.other_roles);
    free(g);
}

static void end(struct granting *g, int status)
{
    end_with(g, status, (struct peer_bytes){0});
}

/* --- the answer ----------------------------------------------------------------------------- */

static int manifest_of(const json_t *record, struct chunk_id *out)
{
    const char *hex = json_str_or(record, "manifest", "");
    return hex_decode(hex, strlen(hex), out->bytes, sizeof(out->bytes)) == 0 ? 0 : TSR_ECONFLICT;
}

/* Whether a cache that reaches no host may give the image to anybody. The operator's own rules may
 * keep some users from a public image. */
static bool open_to_all(const struct granting *g)
{
    const struct caller stranger = {.scope = SCOPE_PROJECT,
                                    .roles = ROLE_MEMBER | ROLE_READER,
                                    .project_id = "-",
                                    .project_domain_id = "-",
                                    .rules = g->o->rules,
                                    .properties = g->o->properties,
                                    .public_in_domain = g->o->public_in_domain};
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    return meta_view_open(g->o->meta, &view) == 0 &&
           image_find(view, &stranger, g->terms.image, ACT_DOWNLOAD, &record, NULL) == 0 &&
           strcmp(json_str_or(record, "visibility", ""), "public") == 0 &&
           image_status_in(record, IMAGE_ACTIVE);
}

static int add_rights(const struct granting *g)
{
    meta_view_auto_t *view = NULL;
    char rights[CACHES_RIGHTS_TEXT];
    int rv = meta_view_open(g->o->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = caches_rights(view, g->record, rights);
    return rv == 0 ? json_set_str(g->call->answer, "rights", rights) : rv;
}

/* For the cache's access log. */
static json_t *describe(const struct caller *caller)
{
    return json_pack("{s:s,s:s,s:s}", "user", caller->user_id, "user_name", caller->user_name,
                     "project", caller->project_id);
}

static int sign(struct granting *g, const struct image_download_info *info)
{
    struct cache_grant grant;
    uint64_t hosts[REPLICA_HOSTS_MAX];
    int64_t now = loop_wall_us(g->o->loop), ends = now + g->o->cache_grant_ms * 1000;
    int64_t last = g->terms.judged_us + CACHE_GRANT_EXTEND_S * INT64_C(1000000);
    g->terms.ends_us = ends < last ? ends : last;
    int rv = manifest_of(g->record, &g->terms.manifest);
    if (rv != 0) {
        return rv;
    }
    rv = cache_grant_sign(g->call->signer, &g->terms, &grant);
    if (rv != 0) {
        return rv;
    }
    json_t *holders = json_array();
    size_t count = upload_hosts_holding(g->o->image, g->record, hosts);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(holders, json_integer((json_int_t)hosts[i]));
    }
    sources_init(&g->sources, g->o->self, hosts, count);
    g->call->answer =
        json_pack("{s:I,s:I,s:s,s:s,s:b,s:b,s:o}", "now_us", (json_int_t)now, "size",
                  (json_int_t)info->size, "checksum", info->checksum, "etag", info->etag, "public",
                  open_to_all(g), "stale", !g->call->current, "holders", holders);
    if (image_form_is_mapped(g->record) &&
        (rv = json_set_int(g->call->answer, "mapped_size", info->size)) != 0) {
        return rv;
    }
    if (!download_has_replica(g->record)) {
        json_set_bool(g->call->answer, "incomplete", true);
    }
    if (g->check.token != NULL) {
        (void)json_object_set_new(g->call->answer, "caller", describe(&g->check.caller));
        (void)json_object_set_new(g->call->answer, "subject",
                                  cache_call_subject(g->call, &g->check.caller, g->record));
    }
    cache_grant_put(g->call->answer, &grant);
    return add_rights(g);
}

static void manifest_fetched(void *arg, int status, struct manifest *manifest, bool here)
{
    struct granting *g = arg;
    struct chunk_id id;
    char_auto_t *data = NULL;
    size_t size = 0;
    (void)here;
    if (status == 0) {
        status = manifest_encode(manifest, &data, &size, &id);
        manifest_free(manifest);
    } else if (status == TSR_EIO) {
        status = err_set(&g->err, TSR_ENOENT, "No host has the data of this image.");
    }
    end_with(g, status, (struct peer_bytes){data, size});
}

/* @status 0: the reason holds for g->record. */
static void judged(struct granting *g, int status)
{
    struct image_download_info info = {0};
    if (status == 0) {
        status = image_download_plan(&g->check.caller, g->record, NULL, &info, &g->err);
    }
    if (status == 0 && image_form_is_mapped(g->record) &&
        !json_bool(g->call->head, "maps", false)) {
        g->certain = true; /* so the cache passes the request to a host at once */
        status = err_set(&g->err, TSR_ECONFLICT, "This cache is too old to read the image.");
    }
    if (status == 0) {
        status =
            info.empty ? err_set(&g->err, TSR_ECONFLICT, "The image has no data.") : sign(g, &info);
    }
    if (status != 0 || json_equal(json_object_get(g->call->head, "have"),
                                  json_object_get(g->record, "manifest"))) {
        end(g, status);
    } else if (manifest_fetch_start(g->o->image->replica, &g->terms.manifest, &g->sources,
                                    manifest_fetched, g) == NULL) {
        end(g, TSR_ENOMEM);
    }
}

/* --- the three reasons ---------------------------------------------------------------------- */

/* A cache concludes from a refusal whom it may still serve while the hosts are away: after 401 it
 * forgets this token, after 404 also that the image is public, and after any other status all
 * rights. So a refusal that concerns only this caller must not look like one of the image. The
 * client gets its exact status from the API, to which the cache passes the request. */
static int refusal_for_cache(const struct granting *g, int status)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    if (status != TSR_EFORBIDDEN && status != TSR_ENOENT) {
        return status;
    }
    if (open_to_all(g)) {
        return TSR_EUNAUTHORIZED;
    }
    bool active = meta_view_open(g->o->meta, &view) == 0 &&
                  meta_image_get(view, g->terms.image, &record) == 0 &&
                  image_status_in(record, IMAGE_ACTIVE);
    return active && g->call->current ? TSR_ENOENT : status;
}

static void user_known(struct keystone_check *check, int status)
{
    struct granting *g = check->arg;
    struct meta_view *view = NULL;
    api_caller_policy(g->o, &check->caller);
    if (!g->call->current) {
        (void)api_stale_caller(g->o, &check->caller);
    }
    status = status == 0 ? meta_view_open(g->o->meta, &view) : status;
    if (status == 0) {
        status =
            image_find(view, &check->caller, g->terms.image, ACT_DOWNLOAD, &g->record, &g->err);
        g->certain = status == TSR_ENOENT && api_stale_knows_image(g->o, view, g->terms.image);
        meta_view_close(view);
    }
    judged(g, refusal_for_cache(g, status));
}

/* No HTTP parser has seen this token, and it may go to Keystone in a header. */
static bool fits_header(const char *token)
{
    for (size_t i = 0; token != NULL && token[i] != '\0'; i++) {
        if (i == TOKEN_TEXT_MAX || token[i] <= ' ' || token[i] > '~') {
            return false;
        }
    }
    return true;
}

static void by_token(struct granting *g)
{
    (void)snprintf(g->path, sizeof(g->path), "/v2/images/%s/file", g->terms.image);
    const struct api_credentials given = {.token = json_str_or(g->call->head, "token", ""),
                                          .service_token = json_str(g->call->head, "service_token"),
                                          .method = "GET",
                                          .path = g->path};
    g->check = (struct keystone_check){.loop = g->o->loop,
                                       .token = given.token,
                                       .service_token = given.service_token,
                                       .method = given.method,
                                       .path = given.path,
                                       .cb = user_known,
                                       .arg = g};
    int rv = TSR_EUNAUTHORIZED;
    if (given.token[0] != '\0' && fits_header(given.token) && fits_header(given.service_token)) {
        rv = g->o->keystone != NULL ? keystone_check(g->o->keystone, &g->check)
                                    : api_credentials_check(g->o, &given, &g->check.caller);
    }
    if (rv != TSR_EAGAIN) {
        user_known(&g->check, rv);
    }
}

/* Reads the image for a cache that asks without a user. */
static int read_record(struct granting *g, struct meta_view *view)
{
    int rv = meta_image_get(view, g->terms.image, &g->record);
    if (rv != 0 || !pending_names_image(view, g->terms.image)) {
        return rv;
    }
    json_auto_t *outcomes = pending_image_outcomes(view, g->record, false);
    for (size_t i = 0; i < json_array_size(outcomes); i++) {
        if (image_status_in(json_array_get(outcomes, i), IMAGE_DEACTIVATED)) {
            return TSR_EFORBIDDEN;
        }
    }
    return outcomes != NULL ? 0 : TSR_EFORBIDDEN;
}

static int by_order(struct granting *g)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *warm = NULL;
    bool knows_orders = g->call->current || api_stale_survives(g->o);
    int rv = knows_orders ? meta_view_open(g->o->meta, &view) : TSR_ENOQUORUM;
    if (rv != 0) {
        return rv;
    }
    rv = caches_warm(view, g->call->cache, &warm);
    if (rv != 0) {
        return rv;
    }
    if (json_obj(warm, g->terms.image) == NULL) {
        return err_set(&g->err, TSR_EFORBIDDEN, "No order asks this cache to keep the image.");
    }
    return read_record(g, view);
}

/* There is no user, so this ends when the image is deactivated. */
static int by_grant(struct granting *g)
{
    meta_view_auto_t *view = NULL;
    struct cache_grant grant;
    struct chunk_id manifest;
    int rv = cache_grant_get(g->call->head, &grant);
    if (rv != 0) {
        return rv;
    }
    rv = cache_grant_check(g->call->signer->key, &grant, g->call->req->from_host,
                           loop_wall_us(g->o->loop), &g->terms);
    if (rv != 0) {
        return rv;
    }
    rv = meta_view_open(g->o->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = read_record(g, view);
    if (rv != 0) {
        return rv;
    }
    if (g->terms.judged_us < json_int(g->record, "undeleted_at", 0)) {
        return TSR_ENOENT; /* the grant ended when the image was deleted */
    }
    rv = manifest_of(g->record, &manifest);
    if (rv != 0) {
        return rv;
    }
    return chunk_id_equal(&manifest, &g->terms.manifest) ? 0 : TSR_ENOENT;
}

void cache_call_grant(struct cache_call *call)
{
    const char *image = json_str_or(call->head, "image", "");
    struct granting *g = tsr_need(calloc(1, sizeof(*g)));
    g->call = call;
    g->o = &call->api->o;
    g->terms.cache = call->req->from_host;
    g->terms.judged_us = loop_wall_us(g->o->loop);
    (void)str_copy(g->terms.image, sizeof(g->terms.image), image);
    if (!call->current && !api_stale_reads(g->o)) {
        end(g, TSR_ENOQUORUM);
    } else if (json_str(call->head, "grant") != NULL) {
        judged(g, by_grant(g));
    } else if (!uuid_valid(image)) {
        end(g, TSR_ENOENT);
    } else if (json_bool(call->head, "warm", false)) {
        judged(g, by_order(g));
    } else {
        by_token(g);
    }
}
