/* Reading an image by its manifest. A manifest tells which data an image has, so it needs exactly
 * the rights of a download. The routes below /v1/backup are for administrators: they also give
 * staged data and that of images which can be undeleted, and nobody is billed for them. They give
 * a mapped image in its stored form, and the others in its plain one (form.h). */
#include "api/v1/manifest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "api/v1/form.h"
#include "image/upload/hosts.h"
#include "replica/manifest_fetch.h"
#include "replica/stored_image.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/image/undelete.h"

struct search_state {
    struct source_set sources;
    struct manifest_fetch *fetch;
    struct stored_image mapped; /* instead, because its plain manifest is in its map */
    struct api_req *r;
    bool host_unasked; /* it may have the manifest */
};

/* Returns the record of an image that the caller may download, or NULL after a refusal. For a
 * backup, staged data counts as complete. */
static json_t *find_record(struct api_req *r)
{
    struct err err = {0};
    json_auto_t *record = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return NULL;
    }
    bool backup = (r->route->flags & API_ADMIN) != 0;
    int rv = backup ? undelete_find(view, &r->caller, r->args[0], ACT_DOWNLOAD, &record, &err)
                    : TSR_ENOENT;
    if (rv == TSR_ENOENT) {
        rv = image_read(r, view, r->args[0], ACT_DOWNLOAD, &record, &err);
    }
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return NULL;
    }
    if (!backup) {
        return form_asked_record(r, record);
    }
    json_t *stored = form_stored_record(record);
    if (json_obj(record, "staged") != NULL) {
        (void)json_set_str(stored, "status", image_status_name(IMAGE_ACTIVE));
    }
    return stored;
}

static void search_dead(struct api_req *r)
{
    struct search_state *s = r->state;
    if (s->fetch != NULL) {
        manifest_fetch_cancel(s->fetch);
    }
    stored_image_close(&s->mapped);
    free(s);
    r->state = NULL;
    r->on_dead = NULL;
}

static void send_manifest(struct api_req *r, const struct manifest *manifest)
{
    struct chunk_id id;
    char hex[2 * sizeof(id.bytes) + 1], etag[sizeof(hex) + 2];
    char_auto_t *data = NULL;
    size_t size = 0;
    int rv = manifest_encode(manifest, &data, &size, &id);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    hex_encode(id.bytes, sizeof(id.bytes), hex);
    (void)snprintf(etag, sizeof(etag), "\"%s\"", hex);
    http_set_header(r->http, "ETag", etag);
    api_set_stale(r);
    http_reply(r->http, 200, "application/octet-stream", data, size);
    api_replied(r);
}

static void answer(struct api_req *r, int status, const struct manifest *manifest)
{
    struct search_state *s = r->state;
    bool lost = status == TSR_EIO && !s->host_unasked && !r->stale;
    r->state = NULL;
    r->on_dead = NULL;
    if (status == 0) {
        send_manifest(r, manifest);
    } else if (lost) {
        api_errorf(r, TSR_ENOENT, "No host has the data of this image.");
    } else if (status == TSR_EIO || status == TSR_EUNAVAILABLE) {
        api_errorf(r, TSR_EUNAVAILABLE,
                   "The data of this image is unavailable: a host or a disk that may hold it "
                   "cannot be read at present.");
    } else {
        api_error(r, status, NULL);
    }
    stored_image_close(&s->mapped);
    free(s);
}

static void search_done(void *arg, int status, struct manifest *manifest, bool here)
{
    (void)here;
    answer(arg, status, manifest);
    if (status == 0) {
        manifest_free(manifest);
    }
}

static void map_opened(struct stored_image *image, int status)
{
    const struct search_state *s = container_of(image, struct search_state, mapped);
    answer(s->r, status, status == 0 ? &image->map->plain : NULL);
}

/* The record does not name a host that lost sight of its replica, so the others are asked last. */
static void choose_sources(struct image_ctx *ctx, const json_t *record, struct search_state *s)
{
    struct placement_host all[CLUSTER_HOSTS_MAX];
    uint64_t hosts[REPLICA_HOSTS_MAX];
    size_t count = upload_hosts_holding(ctx, record, hosts),
           known = cluster_load_get(ctx->load, all);
    for (size_t i = 0; i < known; i++) {
        if (all[i].image_role && !(all[i].up && upload_hosts_add(hosts, &count, all[i].id))) {
            s->host_unasked = true;
        }
    }
    sources_init(&s->sources, ctx->self, hosts, count);
}

static void search_begin(struct api_req *r, const json_t *record)
{
    struct chunk_id id;
    const char *hex = json_str_or(record, "manifest", "");
    if (hex_decode(hex, strlen(hex), id.bytes, sizeof(id.bytes)) != 0) {
        api_error(r, TSR_ECORRUPT, NULL);
        return;
    }
    struct search_state *s = tsr_need(calloc(1, sizeof(*s)));
    choose_sources(r->o->image, record, s);
    r->state = s;
    r->on_dead = search_dead;
    if (!image_form_is_mapped(record)) {
        s->fetch =
            tsr_need(manifest_fetch_start(r->o->image->replica, &id, &s->sources, search_done, r));
        return;
    }
    s->r = r;
    s->mapped = (struct stored_image){.ctx = r->o->image->replica,
                                      .id = id,
                                      .mapped = true,
                                      .sources = &s->sources,
                                      .on_open = map_opened};
    if (stored_image_open(&s->mapped) != 0) {
        answer(r, TSR_ENOMEM, NULL);
    }
}

static void get_manifest(struct api_req *r)
{
    struct image_download_info info;
    struct err err = {0};
    json_auto_t *record = find_record(r);
    if (record == NULL) {
        return;
    }
    int rv = image_download_plan(&r->caller, record, NULL, &info, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
    } else if (info.empty && r->stale) {
        api_errorf(r, TSR_ENOQUORUM,
                   "This host cannot tell at present whether the image has data.");
    } else if (info.empty) {
        api_empty(r, 204);
    } else {
        /* A mirror or a backup that has the chunks already needs nothing else. */
        api_image_note_given(r, record);
        search_begin(r, record);
    }
}

static void get_data(struct api_req *r)
{
    json_auto_t *record = find_record(r);
    if (record != NULL) {
        api_image_send(r, record);
    }
}

const struct api_route api_manifest_routes[] = {
    {HTTP_METHOD_GET, "/v1/images/{}/manifest", get_manifest, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/backup/images/{}/manifest", get_manifest,
     API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/backup/images/{}/data", get_data, API_ADMIN | API_READ | API_NO_BODY},
    {0},
};
