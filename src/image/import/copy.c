/* A copy of an image of this cluster is the web-download of its location, tessera://CLUSTER/ID.
 * staged.c reads the bytes that a download would give, and they take the ordinary pipeline. So the
 * copy of a mapped image gets none of the chunks that belong to other nights (ADR 0030).
 *
 * The caller's rights are checked here, once, and only this process knows that they were. So only
 * import_copy_prepare makes a job a copy, and never a task's input. */
#include <stdio.h>
#include <string.h>

#include "image/change.h"
#include "image/import/job.h"
#include "image/webhook/download_meter.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"
#include "tessera/model/import_task.h"

/* --- the request ---------------------------------------------------------------------------- */

/* The cluster's id may be left out. */
static int parse_location(const struct image_ctx *ctx, const char *url, const char **id_out,
                          struct err *err)
{
    const char *cluster = url + strlen(IMPORT_TASK_OWN_SCHEME);
    const char *slash = strchr(cluster, '/'), *own = ctx->limits->shown.cluster_id;
    if (slash == NULL || !uuid_valid(slash + 1)) {
        return err_set(err, TSR_EINVAL,
                       "An image of this cluster has the URL " IMPORT_TASK_OWN_SCHEME "/ID.");
    }
    size_t size = (size_t)(slash - cluster);
    if (size > 0 && (own == NULL || strlen(own) != size || strncmp(cluster, own, size) != 0)) {
        return err_set(err, TSR_EINVAL, "The URL is that of an image in another cluster.");
    }
    *id_out = slash + 1;
    return 0;
}

static int check_options(const json_t *method, struct err *err)
{
    static const char *const others[] = {"checksum", "checksum_url", "unpack", "disk",
                                         "detect_format"};
    for (size_t n = 0; n < array_len(others); n++) {
        const json_t *value = json_object_get(method, others[n]);
        if (value != NULL && !json_is_false(value)) {
            return err_set(err, TSR_EINVAL,
                           "'%s' is not for a copy, which gets its original's bytes and formats.",
                           others[n]);
        }
    }
    return 0;
}

/* Access rules name paths, and that of an import says nothing about the image that it reads. The
 * rules of an external Keystone's credential are not at hand here, so it is refused if it has any.
 */
static int check_access_rules(struct image_ctx *ctx, const struct caller *caller, const char *id,
                              struct err *err)
{
    char path[64];
    meta_view_auto_t *view = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%s/file", id);
    int rv = meta_view_open(ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = identity_access_check(view, caller, "image", "GET", path);
    return rv != TSR_EUNAUTHORIZED
               ? rv
               : err_set(err, TSR_EFORBIDDEN,
                         "The access rules of the credential are not known to allow GET %s, which "
                         "a copy needs.",
                         path);
}

/* An administrator may download a deactivated image, but its copy would be an active one. */
static int check_data(const json_t *original, struct err *err)
{
    if (!image_status_in(original, IMAGE_ACTIVE)) {
        return err_set(err, TSR_ECONFLICT,
                       "The original is %s, and only an active image can be copied.",
                       json_str_or(original, "status", ""));
    }
    if (json_int(original, "size", 0) > 0 && json_str(original, "manifest") != NULL) {
        return 0;
    }
    bool of_volumes = json_str(json_obj(original, "props"), "block_device_mapping") != NULL;
    return err_set(err, TSR_ECONFLICT, "The original has no data to copy.%s",
                   of_volumes ? " It is a snapshot of volumes, whose data is in Cinder." : "");
}

static int check_formats(const json_t *original, const struct declared *copy, struct err *err)
{
    const char *disk = json_str_or(original, "disk_format", "");
    const char *container = json_str_or(original, "container_format", "");
    if (strcmp(disk, copy->disk_format) != 0 || strcmp(container, copy->container_format) != 0) {
        return err_set(err, TSR_ECONFLICT,
                       "A copy needs the formats of its original, which are %s and %s.", disk,
                       container);
    }
    return 0;
}

int import_copy_check(struct image_ctx *ctx, const struct image_import_options *o, const char *url,
                      const json_t *image, json_t **original_out, struct err *err)
{
    const char *id = NULL;
    json_auto_t *original = NULL;
    struct declared declared = {0};
    inspection_declared_of(image, &declared);
    int rv;
    if ((rv = parse_location(ctx, url, &id, err)) != 0 ||
        (rv = check_options(json_obj(o->body, "method"), err)) != 0 ||
        (rv = check_access_rules(ctx, o->caller, id, err)) != 0 ||
        (rv = change_find(ctx, o->caller, id, ACT_DOWNLOAD, &original, err)) != 0 ||
        (rv = check_data(original, err)) != 0 ||
        (rv = check_formats(original, &declared, err)) != 0) {
        return rv;
    }
    int64_t size = json_int(original, "size", 0);
    if ((rv = upload_check_cap(ctx, (uint64_t)size, err)) != 0 ||
        (rv = quota_check(ctx, o->id, size, err)) != 0) {
        return rv;
    }
    *original_out = json_incref(original);
    return 0;
}

/* --- the job -------------------------------------------------------------------------------- */

int import_copy_prepare(struct import_job *job, const struct caller *caller, const json_t *original)
{
    struct err err = {0};
    job->kind = IMPORT_DIRECT;
    job->unpack.forbidden = true;
    (void)str_copy(job->staged.image, sizeof(job->staged.image), json_str_or(original, "id", ""));
    job->copy_notice = download_meter_subject(caller, original);
    if (job->copy_notice == NULL) {
        return TSR_ENOMEM;
    }
    int rv = verifier_digests_parse(json_str_or(original, "os_hash_algo", ""),
                                    json_str_or(original, "os_hash_value", ""), NULL, &job->digests,
                                    &err);
    return rv == 0 ? 0 : TSR_ECORRUPT;
}

bool import_is_copy(const struct import_job *job)
{
    return job->copy_notice != NULL;
}

static int read_original(struct import_job *job, json_t **out, struct err *err)
{
    int rv = change_read(job->ctx, job->staged.image, out);
    return rv == TSR_ENOENT ? err_set(err, rv, "The original was deleted before it was copied.")
                            : rv;
}

int import_copy_original(struct import_job *job, json_t **original_out, struct err *err)
{
    struct declared *declared = &job->image.declared, judged = {0};
    int rv;
    if ((rv = read_original(job, original_out, err)) != 0 ||
        (rv = check_data(*original_out, err)) != 0 ||
        (rv = check_formats(*original_out, declared, err)) != 0) {
        return rv;
    }
    /* The inspection spares the copy what it has spared the original. */
    inspection_declared_of(*original_out, &judged);
    declared->copied = judged.copied;
    declared->stored_before = judged.copied || json_int(*original_out, "virtual_size", -1) < 0;
    return 0;
}

void import_copy_explain(struct import_job *job, int status, struct err *err)
{
    json_auto_t *original = NULL;
    if (read_original(job, &original, err) != TSR_ENOENT) {
        (void)err_set(err, status, "The original could not be read: %s.", err_text(status));
    }
}

void import_copy_free(struct import_job *job)
{
    struct download_meter *meter = job->ctx->limits->meter;
    if (import_is_copy(job) && meter != NULL && job->received > 0) {
        download_meter_add(meter, job->copy_notice, (int64_t)job->received,
                           (int64_t)job->received == job->total);
    }
    json_decref(job->copy_notice);
}
