/* A recovery reads the orphan twice.
 *
 *   CONFIRMING -> INSPECTING -> CREATING -> UPLOADING -> FINISHING
 *
 * The first pass proves that all chunks can be read, and finds the format, so that no image is made
 * of data that cannot become one. The second pass is the body of an ordinary upload, which hashes
 * the data, places its replicas, and activates the image.
 *
 * No record says whether an orphan is mapped. So the first pass tries to read it through a map,
 * which carries the image's size and checksum. If there is none, or they prove wrong, the pass
 * begins again with the bytes as they are. A mapped orphan stays mapped while share_snapshot_blocks
 * is on, and is stored plain otherwise.
 *
 * The image's id is derived from the manifest. So a recovery that was killed leaves at most one
 * `queued` image, which the next one uses. If that image was deleted, nobody knows whether it ever
 * had the data, so the next recovery derives another id. */
#include "tessera/image/recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/compare/base.h"
#include "image/upload/inspection.h"
#include "image/upload/verifier.h"
#include "tessera/model/image_map.h"
#include "tessera/replica/mapped.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/meta.h"
#include "tessera/repair/reason.h"
#include "tessera/base/hosts.h"

enum { CONFIRM_MS = 5000 };

enum step { CONFIRMING, INSPECTING, CREATING, UPLOADING, FINISHING };

struct image_recovery {
    struct image_ctx *ctx;
    struct image_recovery_options o;
    enum step step;
    bool stopped;
    bool paused, reading; /* the upload takes no data; a piece was asked for */
    char manifest[65], id[UUID_TEXT + 1];
    bool exists; /* the image */
    bool through_map;
    uint64_t size, stored_size;
    struct image_stored_form form;
    struct verifier *verifier; /* of the map's checksum */
    struct meta_barrier barrier;
    struct task task;
    struct inspection inspection;
    struct replica_reader *reader;
    struct image_upload *upload;
};

static void read_open(struct image_recovery *r);

/* --- the end -------------------------------------------------------------------------------- */

static void stop_moving(struct image_recovery *r)
{
    verifier_free(r->verifier);
    r->verifier = NULL;
    if (r->reader != NULL) {
        replica_reader_close(r->reader);
        r->reader = NULL;
    }
    if (r->upload != NULL) {
        image_upload_abort(r->upload);
        r->upload = NULL;
    }
}

/* Takes the reference to @result. */
static void finish(struct image_recovery *r, int status, json_t *result, const struct err *err)
{
    struct err why = err != NULL ? *err : (struct err){.code = status};
    stop_moving(r);
    r->o.cb(r->o.arg, status, result, &why);
    json_decref(result);
    inspection_end(&r->inspection);
    free(r);
}

static void succeed(struct image_recovery *r, const char *outcome, const json_t *image)
{
    finish(r, 0,
           json_pack("{s:s,s:s,s:s?,s:O?,s:s?}", "outcome", outcome, "image_id",
                     json_str_or(image, "id", r->id), "name", json_str(image, "name"), "size",
                     json_object_get(image, "size"), "disk_format", json_str(image, "disk_format")),
           NULL);
}

static void fail(struct image_recovery *r, int status, const char *text)
{
    struct err err = {0};
    finish(r, err_set(&err, status, "%s", text), NULL, &err);
}

static void unreadable(struct image_recovery *r, int status)
{
    if (status == TSR_ENOENT || status == TSR_EIO || status == TSR_ECORRUPT) {
        fail(r, TSR_EGONE, "A part of the data is missing or damaged on every host.");
    } else {
        fail(r, TSR_EUNAVAILABLE,
             "A part of the data is on no host that answers. "
             "Start the hosts that are down, and mount the disks that are missing.");
    }
}

static void stopped_run(struct task *task)
{
    finish(container_of(task, struct image_recovery, task), TSR_ECANCELED, NULL, NULL);
}

void image_recover_stop(struct image_recovery *r)
{
    r->stopped = true;
    if (r->step != CONFIRMING && r->step != CREATING) { /* these wait for the log's answer */
        stop_moving(r);
        r->task.run = stopped_run;
        loop_post(r->ctx->loop, &r->task);
    }
}

/* --- the upload ----------------------------------------------------------------------------- */

static void upload_failed(void *arg, int status, const struct err *err)
{
    struct image_recovery *r = arg;
    r->upload = NULL;
    finish(r, status == TSR_ECONFLICT ? TSR_EBUSY : status, NULL, err);
}

static void uploaded(void *arg, int status, json_t *result, const struct err *err)
{
    struct image_recovery *r = arg;
    json_auto_t *image = NULL;
    (void)result;
    if (status != 0) {
        upload_failed(r, status, err);
        return;
    }
    r->upload = NULL;
    (void)change_read(r->ctx, r->id, &image);
    succeed(r, "recovered", image);
}

static void piece_cb(void *arg, int status, const struct replica_piece *piece);

static void read_more(struct image_recovery *r)
{
    if (r->reader != NULL && !r->paused && !r->reading) {
        r->reading = true;
        replica_reader_next(r->reader, piece_cb, r);
    }
}

static void upload_drained(void *arg)
{
    struct image_recovery *r = arg;
    r->paused = false;
    read_more(r);
}

static void upload_ready(void *arg, int status, json_t *result, const struct err *err)
{
    (void)result;
    if (status != 0) {
        upload_failed(arg, status, err);
    } else {
        read_open(arg);
    }
}

static void upload_begin(struct image_recovery *r)
{
    struct caller caller = *r->o.caller;
    caller.keyed = false;
    bool stays_mapped = r->through_map && base_sharing_is_on(r->ctx);
    int64_t length = (int64_t)(stays_mapped ? r->stored_size : r->size);
    r->through_map = r->through_map && !stays_mapped;
    struct image_upload_options o = {.caller = &caller,
                                     .id = r->id,
                                     .content_length = length,
                                     .size_header = stays_mapped ? -1 : length,
                                     .stored_form = stays_mapped ? &r->form : NULL,
                                     .on_ready = upload_ready,
                                     .on_drain = upload_drained,
                                     .on_fail = upload_failed,
                                     .arg = r};
    r->step = UPLOADING;
    image_upload_start(r->ctx, &o, &r->upload);
}

static void created(void *arg, int status, json_t *result, const struct err *err)
{
    struct image_recovery *r = arg;
    (void)result;
    if (r->stopped) {
        finish(r, TSR_ECANCELED, NULL, NULL);
    } else if (status != 0) {
        finish(r, status == TSR_EEXIST ? TSR_EBUSY : status, NULL, err);
    } else {
        upload_begin(r);
    }
}

static void inspected(struct image_recovery *r)
{
    struct err err = {0};
    char name[32];
    int rv = inspection_finish(&r->inspection, r->size, &err);
    if (rv != 0) {
        finish(r, rv, NULL, &err);
        return;
    }
    if (r->exists) {
        upload_begin(r);
        return;
    }
    struct caller caller = *r->o.caller;
    caller.keyed = false;
    (void)snprintf(name, sizeof(name), "recovered-%.12s", r->manifest);
    json_auto_t *body = tsr_need(json_pack(
        "{s:s,s:s,s:s,s:s,s:s}", "id", r->id, "name", name, "visibility", "private", "disk_format",
        inspect_disk_format(r->inspection.inspect), "container_format", "bare"));
    r->step = CREATING;
    image_create_again(r->ctx, &caller, body, NULL, created, r);
}

/* --- reading, in both passes ---------------------------------------------------------------- */

static void inspect(struct image_recovery *r, bool through_map)
{
    static const struct declared any_disk = {.container_format = "bare"};
    stop_moving(r);
    inspection_end(&r->inspection);
    r->inspection = (struct inspection){0};
    r->step = INSPECTING;
    r->through_map = through_map;
    r->paused = r->reading = false;
    if (inspection_begin(&r->inspection, r->ctx, &any_disk) != 0) {
        finish(r, TSR_ENOMEM, NULL, NULL);
    } else {
        read_open(r);
    }
}

static void read_failed(struct image_recovery *r, int status)
{
    bool tries_map = r->step == INSPECTING && r->through_map;
    if (tries_map && status == TSR_ECORRUPT) {
        inspect(r, false);
    } else if (tries_map && status == TSR_ENOTSUP) {
        fail(r, TSR_ECONFLICT, "A newer version of Tessera has stored this data.");
    } else {
        unreadable(r, status);
    }
}

static void map_verified(void *arg, int status, const struct err *err)
{
    struct image_recovery *r = arg;
    (void)err;
    stop_moving(r);
    if (status == 0) {
        inspected(r);
    } else {
        inspect(r, false);
    }
}

static void verifier_drained(void *arg)
{
    struct image_recovery *r = arg;
    r->paused = verifier_full(r->verifier);
    read_more(r);
}

static int believe_map(struct image_recovery *r)
{
    const struct image_map *map = replica_reader_map(r->reader);
    struct expected_digests expected = {0};
    char md5[2 * sizeof(map->md5) + 1];
    r->stored_size = replica_reader_stored_size(r->reader);
    r->form = (struct image_stored_form){.size = (int64_t)map->plain.size, .added = -1};
    hex_encode(map->sha512, sizeof(map->sha512), r->form.sha512);
    hex_encode(map->md5, sizeof(map->md5), md5);
    int rv = verifier_digests_parse("sha512", r->form.sha512, md5, &expected, NULL);
    return rv != 0 ? rv : verifier_new(r->ctx, NULL, &expected, verifier_drained, r, &r->verifier);
}

static int inspect_piece(struct image_recovery *r, const struct replica_piece *piece,
                         struct err *err)
{
    int rv = r->verifier != NULL ? verifier_write(r->verifier, piece->data, piece->size) : 0;
    r->paused = verifier_full(r->verifier);
    return rv != 0 ? rv : inspection_write(&r->inspection, piece->data, piece->size, err);
}

static void read_ended(struct image_recovery *r)
{
    replica_reader_close(r->reader);
    r->reader = NULL;
    if (r->verifier != NULL) {
        verifier_finish(r->verifier, map_verified);
    } else if (r->step == INSPECTING) {
        inspected(r);
    } else {
        r->step = FINISHING;
        image_upload_finish(r->upload, uploaded, r);
    }
}

static void piece_cb(void *arg, int status, const struct replica_piece *piece)
{
    struct image_recovery *r = arg;
    struct err err = {0};
    r->reading = false;
    if (status != 0) {
        read_failed(r, status);
        return;
    }
    if (piece->size == 0) {
        read_ended(r);
        return;
    }
    if (r->step == UPLOADING) {
        if (piece->chunk != NULL) {
            image_upload_next_is(r->upload, piece->chunk);
        }
        r->paused = !image_upload_write(r->upload, piece->data, piece->size);
    } else if ((status = inspect_piece(r, piece, &err)) != 0) {
        finish(r, status, NULL, &err);
        return;
    }
    read_more(r);
}

static void opened(void *arg, int status, uint64_t size)
{
    struct image_recovery *r = arg;
    r->reading = false;
    if (status == 0 && r->step == INSPECTING && r->through_map) {
        status = believe_map(r);
    }
    if (status != 0) {
        read_failed(r, status);
        return;
    }
    r->size = size;
    read_more(r);
}

static void read_open(struct image_recovery *r)
{
    int rv = replica_reader_open(r->ctx->replica, &r->o.manifest, 0, UINT64_MAX, r->o.hosts,
                                 r->o.host_count, false, opened, r, &r->reader);
    if (rv != 0) {
        unreadable(r, rv);
        return;
    }
    r->reading = true;
    replica_reader_in_memory(r->reader);
    if (r->through_map) {
        replica_reader_through_map(r->reader);
    }
}

/* --- what the cluster knows ----------------------------------------------------------------- */

static bool take_image(void *arg, const struct meta_text *record)
{
    *(json_t **)arg = json_parse(record->text, record->size);
    return false;
}

/* A host may have chunks of the orphan without its manifest, because other images share them. */
static int add_other_hosts(struct image_recovery *r, struct meta_view *view)
{
    json_auto_t *hosts = NULL;
    int rv = meta_host_list(view, &hosts);
    for (size_t i = 0; i < json_array_size(hosts) && r->o.host_count < REPLICA_HOSTS_MAX; i++) {
        const json_t *host = json_array_get(hosts, i);
        const char *role = json_string_value(json_array_get(json_arr(host, "roles"), 0));
        uint64_t id = (uint64_t)json_int(host, "id", 0);
        bool skip = hosts_left(host) || role == NULL || strcmp(role, "image") != 0;
        for (size_t k = 0; k < r->o.host_count; k++) {
            skip = skip || r->o.hosts[k] == id;
        }
        if (!skip) {
            r->o.hosts[r->o.host_count++] = id;
        }
    }
    return rv;
}

static void decide(struct image_recovery *r, const json_t *user, const json_t *own)
{
    const char *name = json_str_or(own, "status", image_status_name(IMAGE_QUEUED));
    enum image_status status = image_status_find(name);
    if (user != NULL) {
        succeed(r, "in_use", user);
    } else if (status == IMAGE_SAVING) {
        fail(r, TSR_EBUSY, "Another recovery of this data is running.");
    } else if (status != IMAGE_QUEUED) {
        fail(r, TSR_ECONFLICT, "The image that was made for this data has different data now.");
    } else {
        r->exists = own != NULL;
        inspect(r, true);
    }
}

/* *@user_out: an image that has the data. *@own_out: the image with the id of the recovered one. */
static int read_images(struct image_recovery *r, json_t **user_out, json_t **own_out)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(r->ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_manifest_scan(view, r->manifest, take_image, (void *)user_out);
    if (rv != 0) {
        return rv;
    }
    rv = add_other_hosts(r, view);
    if (rv != 0) {
        return rv;
    }
    reason_recovered_id(view, &r->o.manifest, r->id);
    rv = meta_image_get(view, r->id, own_out);
    return rv == TSR_ENOENT ? 0 : rv;
}

static void confirmed(struct meta_barrier *barrier, int status)
{
    struct image_recovery *r = barrier->arg;
    json_auto_t *user = NULL, *own = NULL;
    int rv = r->stopped ? TSR_ECANCELED : status;
    if (rv == 0) {
        rv = read_images(r, &user, &own);
    }
    if (rv != 0) {
        finish(r, rv, NULL, NULL);
    } else {
        decide(r, user, own);
    }
}

struct image_recovery *image_recover(struct image_ctx *ctx,
                                     const struct image_recovery_options *options)
{
    struct image_recovery *r = tsr_need(calloc(1, sizeof(*r)));
    r->ctx = ctx;
    r->o = *options;
    hex_encode(r->o.manifest.bytes, sizeof(r->o.manifest.bytes), r->manifest);
    r->barrier = (struct meta_barrier){
        .loop = ctx->loop, .timeout_ms = CONFIRM_MS, .cb = confirmed, .arg = r};
    meta_barrier(ctx->meta, &r->barrier);
    return r;
}
