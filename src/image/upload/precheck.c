/* What is refused before any data is sent, whatever its route. */
#include <string.h>

#include "image/upload/ledger.h"
#include "tessera/model/image_status.h"
#include "tessera/base/json.h"
#include "tessera/image/ceph.h"
#include "tessera/image/pieces.h"
#include "tessera/meta.h"

int upload_check_record(const json_t *image, bool stage, struct err *err)
{
    const char *status = json_str_or(image, "status", "");
    bool disk = json_str(image, "disk_format") != NULL;
    bool container = json_str(image, "container_format") != NULL;
    if (!stage && !disk && !container) {
        return err_set(
            err, TSR_EINVAL,
            "Properties disk_format, container_format must be set prior to saving data.");
    }
    if (!stage && (!disk || !container)) {
        return err_set(err, TSR_EINVAL, "Property %s must be set prior to saving data.",
                       disk ? "container_format" : "disk_format");
    }
    if (!image_status_in(image, IMAGE_QUEUED)) {
        return err_set(err, TSR_ECONFLICT, "Image status transition from %s to %s is not allowed",
                       status, image_status_name(stage ? IMAGE_UPLOADING : IMAGE_SAVING));
    }
    return 0;
}

int upload_check_free(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      struct err *err)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = ceph_check_upload(&ctx->limits->shown, view, caller, id, err);
    return rv != 0 ? rv : image_pieces_free(view, id, err);
}

int64_t upload_cap_as_set(const struct image_ctx *ctx)
{
    return ctx->limits->cap_as_set != 0 ? ctx->limits->cap_as_set : ctx->limits->image_size_cap;
}

int upload_check_cap_as_set(const struct image_ctx *ctx, uint64_t size, struct err *err)
{
    int64_t cap = upload_cap_as_set(ctx);
    if (size <= (uint64_t)cap) {
        return 0;
    }
    int rv = err_set(err, TSR_ETOOBIG, "The image is larger than the limit of %lld bytes.",
                     (long long)cap);
    return err_blame(err, "image_size_cap", rv);
}

int upload_check_cap(const struct image_ctx *ctx, uint64_t size, struct err *err)
{
    int64_t cap = ctx->limits->image_size_cap;
    if (ctx->limits->cap_as_set != 0 && size > (uint64_t)cap) {
        return err_set(err, TSR_ETOOBIG,
                       "The image is larger than the limit of %lld bytes. No image in this cluster "
                       "can be larger, but a mostly empty disk may fit as qcow2.",
                       (long long)cap);
    }
    return upload_check_cap_as_set(ctx, size, err);
}

int upload_check_size(const struct image_ctx *ctx, const struct image_upload_options *o,
                      struct err *err)
{
    int64_t most = o->content_length > o->size_header ? o->content_length : o->size_header;
    if (most > 0 && upload_check_cap(ctx, (uint64_t)most, err) != 0) {
        return err->code;
    }
    if (o->content_length >= 0 && o->size_header >= 0 && o->content_length != o->size_header) {
        return err_set(err, TSR_EINVAL,
                       "The body of %lld bytes is not the %lld that x-openstack-image-size says.",
                       (long long)o->content_length, (long long)o->size_header);
    }
    return 0;
}

int upload_check(struct image_ctx *ctx, const json_t *record, const struct image_upload_options *o,
                 struct err *err)
{
    const char *id = json_str_or(record, "id", "");
    int64_t size = o->content_length >= 0 ? o->content_length : o->size_header;
    int rv = upload_check_record(record, o->stage, err);
    if (rv != 0) {
        return rv;
    }
    rv = upload_check_free(ctx, o->caller, id, err);
    if (rv != 0) {
        return rv;
    }
    rv = upload_check_size(ctx, o, err);
    if (rv != 0) {
        return rv;
    }
    return quota_check(ctx, id, size > 0 && !o->stage ? size : 0, err);
}
