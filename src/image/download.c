/* A download plans (pure), opens the replica reader, and passes on pieces. The API decides what is
 * sent and when. Closing stops everything, even an answer that is on its way.
 *
 * It is open when the first piece is here. So a client whose image has no data gets an error with
 * the reason, and not a reply that breaks off.
 *
 * The record does not name a host that lost sight of its replica and was replaced. So all other
 * hosts are asked before the data is called lost. If no replica is recorded as complete, a later
 * chunk is probably away, and a short trial reads ahead so that the client learns that in time.
 *
 * Replicas can move during a download. So before it breaks off, it reads the record again. */
#include "image/download.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/upload/hosts.h"
#include "image/webhook/download_meter.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"
#include "tessera/base/metric.h"
#include "tessera/base/str.h"
#include "tessera/http.h"
#include "tessera/replica/mapped.h"

enum { TRIAL_MS = 2000 };

struct image_download {
    struct image_ctx *ctx;
    struct image_download_info info;
    struct replica_reader *reader; /* NULL: no bytes to read */
    struct chunk_id manifest;
    uint64_t hosts[REPLICA_HOSTS_MAX];
    size_t host_count;
    char image[UUID_TEXT + 1], request[128];
    bool want_files, no_files, with_frames, mapped;
    bool recorded;         /* a host is recorded to have a complete replica */
    bool guest;            /* it does not keep a replica on this host from being dropped */
    bool all_asked;        /* `hosts` includes those that the record does not name */
    bool host_unasked;     /* one of those may have the data, and is not among them */
    uint64_t trial_end_ms; /* 0: the pieces are for the client */
    image_download_cb cb;
    replica_piece_cb piece_cb;
    void *arg;
    struct replica_piece first;
    bool have_first; /* nobody has asked for it yet */
    bool closed, posted, done;
    int status;
    struct err err;
    struct task task;
    replica_give_up_fn give_up;
    void *give_up_arg;
    struct download_meter *meter; /* NULL: the download is not reported */
    json_t *subject;              /* for the meter */
    /* Bytes that the caller was given, and those that it has passed on, as it asked for more. */
    int64_t given, sent;
    bool begun;
    uint64_t asked_ms; /* for the present piece */
};

static bool has_data(const json_t *record)
{
    return image_status_in(record, IMAGE_COMPLETE) && json_str(record, "manifest") != NULL;
}

static void set_names(const json_t *record, struct image_download_info *info)
{
    const char *hash = json_str(record, "os_hash_value");
    (void)str_copy(info->checksum, sizeof(info->checksum), json_str_or(record, "checksum", ""));
    if (hash != NULL && strlen(hash) + 3 <= sizeof(info->etag)) {
        (void)snprintf(info->etag, sizeof(info->etag), "\"%s\"", hash);
    }
}

int image_download_plan(const struct caller *caller, const json_t *record, const char *range,
                        struct image_download_info *out, struct err *err)
{
    *out = (struct image_download_info){0};
    if (!has_data(record)) {
        out->empty = true;
        return 0;
    }
    if (image_status_in(record, IMAGE_DEACTIVATED) && !caller_is_admin(caller)) {
        return err_set(err, TSR_EFORBIDDEN,
                       "The requested image has been deactivated. "
                       "Image data download is forbidden.");
    }
    set_names(record, out);
    out->size = json_int(record, "size", 0);
    out->length = out->size;
    switch (http_range_parse(range, out->size, &out->offset, &out->length)) {
    case HTTP_RANGE_ONE:
        out->partial = true;
        return 0;
    case HTTP_RANGE_MANY:
        return err_set(err, TSR_EINVAL, "Requests with several ranges are not supported.");
    case HTTP_RANGE_BAD:
        return err_set(err, TSR_ERANGE, "The requested range cannot be satisfied.");
    default:
        return 0;
    }
}

/* --- opening -------------------------------------------------------------------------------- */

static void answer(struct image_download *d, int status)
{
    image_download_cb cb = d->cb;
    d->cb = NULL;
    if (cb != NULL) {
        cb(d->arg, status, &d->info, &d->err); /* may close d */
    }
}

static void answer_task(struct task *task)
{
    struct image_download *d = container_of(task, struct image_download, task);
    d->posted = false;
    if (d->closed) {
        free(d);
        return;
    }
    if (d->piece_cb != NULL) { /* the first piece, or the end of an empty image */
        replica_piece_cb cb = d->piece_cb;
        struct replica_piece piece = d->first;
        d->piece_cb = NULL;
        d->given += (int64_t)piece.size;
        cb(d->arg, 0, &piece);
        return;
    }
    answer(d, d->status);
}

static void post(struct image_download *d)
{
    d->posted = true;
    d->task.run = answer_task;
    loop_post(d->ctx->loop, &d->task);
}

static void opened_cb(void *arg, int status, uint64_t image_size);

/* Replaces the reader, if there is one. */
static int reader_open(struct image_download *d)
{
    replica_reader_close(d->reader);
    d->reader = NULL;
    int rv = replica_reader_open(d->ctx->replica, &d->manifest, (uint64_t)d->info.offset,
                                 (uint64_t)d->info.length, d->hosts, d->host_count, d->want_files,
                                 opened_cb, d, &d->reader);
    if (rv == 0) {
        replica_reader_trace(d->reader, d->image, d->request);
    }
    if (rv == 0 && d->guest) {
        replica_reader_as_guest(d->reader);
    }
    if (rv == 0 && d->mapped) {
        replica_reader_through_map(d->reader);
    }
    if (rv == 0 && d->no_files) {
        replica_reader_no_files(d->reader);
    }
    if (rv == 0 && d->with_frames) {
        replica_reader_with_frames(d->reader);
    }
    return rv;
}

/* Returns whether there are any. */
static bool add_other_hosts(struct image_download *d)
{
    struct placement_host all[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(d->ctx->load, all), before = d->host_count;
    for (size_t i = 0; i < count; i++) {
        if (all[i].image_role && all[i].id != d->ctx->self &&
            !hosts_contain(d->hosts, d->host_count, all[i].id) &&
            !(all[i].up && upload_hosts_add(d->hosts, &d->host_count, all[i].id))) {
            d->host_unasked = d->host_unasked || !d->recorded;
        }
    }
    d->all_asked = true;
    return d->host_count > before;
}

/* Stock clients try again after 503 and report 404 at once. */
static void fail(struct image_download *d, int status)
{
    if (status == TSR_EIO && !d->all_asked && add_other_hosts(d) &&
        (status = reader_open(d)) == 0) {
        return;
    }
    metric_add(METRIC_downloads_failed_total, 1);
    if (status == TSR_EIO && !d->host_unasked) {
        status = err_set(&d->err, TSR_ENOENT,
                         "No host has the data of this image. An administrator finds the reason "
                         "with the command: tessera status");
    } else if (status == TSR_EUNAVAILABLE || status == TSR_EIO) {
        status = err_set(&d->err, TSR_EUNAVAILABLE,
                         "The data of this image is unavailable: a host or a disk that may hold it "
                         "cannot be read at present.");
    } else {
        (void)err_set(&d->err, status, "%s", err_text(status));
    }
    answer(d, status);
}

static void first_cb(void *arg, int status, const struct replica_piece *piece)
{
    struct image_download *d = arg;
    if (status == 0 && d->trial_end_ms == 0) {
        d->first = *piece;
        d->have_first = true;
        answer(d, 0);
        return;
    }
    if (status == 0 && piece->size > 0 && loop_now_ms(d->ctx->loop) < d->trial_end_ms) {
        replica_reader_next(d->reader, first_cb, d);
        return;
    }
    if (status == 0) {
        d->trial_end_ms = 0;
        status = reader_open(d);
    }
    if (status != 0) {
        fail(d, status);
    }
}

static void opened_cb(void *arg, int status, uint64_t image_size)
{
    struct image_download *d = arg;
    if (status == 0 && image_size != (uint64_t)d->info.size) {
        status = TSR_ECORRUPT; /* the record contradicts its manifest */
    }
    if (status != 0) {
        fail(d, status);
    } else {
        replica_reader_next(d->reader, first_cb, d);
    }
}

bool download_has_replica(const json_t *record)
{
    const char *host;
    json_t *replicas = json_obj(record, "replicas"), *state;
    json_object_foreach(replicas, host, state)
    {
        if (strcmp(json_str_or(replicas, host, ""), "present") == 0) {
            return true;
        }
    }
    return false;
}

/* The downloads of a popular image overlap without end. If each of them kept a replica that has
 * moved elsewhere, a drain would never finish. */
static bool is_placed_elsewhere(const struct image_download *d, const json_t *record)
{
    const json_t *placement = json_arr(record, "placement");
    for (size_t i = 0; i < json_array_size(placement); i++) {
        if ((uint64_t)json_integer_value(json_array_get(placement, i)) == d->ctx->self) {
            return false;
        }
    }
    return json_array_size(placement) > 0;
}

/* A pinned copy stays in any case. But while the record names it, a drain may be waiting. */
static bool is_only_pinned(const struct image_download *d)
{
    struct chunks *chunks = d->ctx->replica->chunks;
    return chunks != NULL && chunk_pin_exists(chunks, d->image) &&
           !hosts_contain(d->hosts, d->host_count, d->ctx->self);
}

static int begin_reading(struct image_download *d, const json_t *record, const char *request)
{
    const char *hex = json_str_or(record, "manifest", "");
    if (hex_decode(hex, strlen(hex), d->manifest.bytes, sizeof(d->manifest.bytes)) != 0) {
        return TSR_ECORRUPT;
    }
    (void)str_copy(d->image, sizeof(d->image), json_str_or(record, "id", ""));
    (void)str_copy(d->request, sizeof(d->request), request != NULL ? request : "");
    d->host_count = upload_hosts_holding(d->ctx, record, d->hosts);
    d->mapped = image_form_is_mapped(record);
    d->recorded = download_has_replica(record);
    d->guest = is_placed_elsewhere(d, record) && !is_only_pinned(d);
    if (!d->recorded) {
        (void)add_other_hosts(d);
        d->trial_end_ms = loop_now_ms(d->ctx->loop) + TRIAL_MS;
    }
    return reader_open(d);
}

/* Notes that an image was used that this host keeps on request. */
static void note_use(struct image_ctx *ctx, const json_t *record)
{
    struct chunks *chunks = ctx->replica->chunks;
    const char *id = json_str_or(record, "id", "");
    struct chunk_id manifest;
    const char *hex = json_str_or(record, "manifest", "");
    if (chunks != NULL && chunk_pin_exists(chunks, id) &&
        hex_decode(hex, strlen(hex), manifest.bytes, sizeof(manifest.bytes)) == 0 &&
        chunk_manifest_here(chunks, &manifest)) {
        chunk_pin_note(chunks, id, CHUNK_PIN_READ);
    }
}

int image_download_open(struct image_ctx *ctx, const struct caller *caller, const json_t *record,
                        const char *range, bool want_files, image_download_cb cb, void *arg,
                        struct image_download **out)
{
    struct image_download *d = calloc(1, sizeof(*d));
    if (d == NULL) {
        return TSR_ENOMEM;
    }
    d->ctx = ctx;
    d->cb = cb;
    d->arg = arg;
    d->want_files = want_files;
    d->status = image_download_plan(caller, record, range, &d->info, &d->err);
    if (d->status == 0 && !d->info.empty && d->info.length > 0) {
        int rv = begin_reading(d, record, caller->request_id);
        if (rv != 0) {
            free(d);
            return rv;
        }
        note_use(ctx, record);
    } else {
        post(d);
    }
    d->meter = ctx->limits->meter;
    d->subject = d->meter != NULL ? download_meter_subject(caller, record) : NULL;
    metric_add(METRIC_downloads_active, 1);
    *out = d;
    return 0;
}

void download_leave_uncounted(struct image_download *d)
{
    d->meter = NULL;
    d->done = true;
}

void download_no_files(struct image_download *d)
{
    d->no_files = true;
    if (d->reader != NULL) {
        replica_reader_no_files(d->reader);
    }
}

void download_with_frames(struct image_download *d)
{
    d->with_frames = true;
    if (d->reader != NULL) {
        replica_reader_with_frames(d->reader);
    }
}

/* --- reading -------------------------------------------------------------------------------- */

/* Returns whether the record names a host by now that the reader did not know. */
static bool follow_replicas(struct image_download *d)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    uint64_t hosts[REPLICA_HOSTS_MAX];
    if (meta_view_open(d->ctx->meta, &view) != 0 || meta_image_get(view, d->image, &record) != 0) {
        return false;
    }
    size_t count = upload_hosts_holding(d->ctx, record, hosts);
    return replica_reader_add_sources(d->reader, hosts, count);
}

static void piece_cb(void *arg, int status, const struct replica_piece *piece)
{
    struct image_download *d = arg;
    if (status != 0 && follow_replicas(d)) {
        replica_reader_next(d->reader, piece_cb, d);
        return;
    }
    metric_add(METRIC_download_wait_seconds_total,
               (int64_t)(loop_now_ms(d->ctx->loop) - d->asked_ms));
    replica_piece_cb cb = d->piece_cb;
    d->piece_cb = NULL;
    if (status != 0) {
        metric_add(METRIC_downloads_failed_total, 1);
    } else if (piece->size == 0 && !d->done) {
        d->done = true;
        metric_add(METRIC_downloads_total, 1);
    }
    d->given += status == 0 ? (int64_t)piece->size : 0;
    cb(d->arg, status, piece); /* may close d */
}

void image_download_next(struct image_download *d, replica_piece_cb cb, void *arg)
{
    d->arg = arg;
    d->piece_cb = cb;
    d->begun = true;
    d->sent = d->given;
    d->asked_ms = loop_now_ms(d->ctx->loop);
    if (d->reader != NULL && !d->have_first) {
        replica_reader_next(d->reader, piece_cb, d);
    } else {
        d->have_first = false;
        post(d);
    }
}

/* Bytes that the caller gives back will be given again, and must count once. */
static bool give_back(void *arg, size_t *again_out)
{
    struct image_download *d = arg;
    bool gave = d->give_up(d->give_up_arg, again_out);
    d->given -= gave ? (int64_t)*again_out : 0;
    return gave;
}

void image_download_on_wanted(struct image_download *d, replica_give_up_fn give_up, void *arg)
{
    if (d->reader != NULL) {
        d->give_up = give_up;
        d->give_up_arg = arg;
        replica_reader_on_wanted(d->reader, give_back, d);
    }
}

void image_download_close(struct image_download *d)
{
    metric_add(METRIC_downloads_active, -1);
    if (d->meter != NULL && d->begun) {
        download_meter_add(d->meter, d->subject, d->sent, d->sent == d->info.length);
    }
    json_decref(d->subject);
    if (d->reader != NULL) {
        replica_reader_close(d->reader);
        d->reader = NULL;
    }
    d->closed = true;
    if (!d->posted) {
        free(d);
    }
}
