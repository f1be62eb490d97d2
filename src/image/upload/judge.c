#include "image/upload/judge.h"
#include "image/verdict.h"

#include <string.h>

#include "image/upload/hosts.h"

/* Nova makes images without data, as qcow2, for snapshots of servers that boot from volumes. Their
 * properties name the snapshots of the volumes. */
static bool describes_volumes(const json_t *image)
{
    const json_t *props = json_obj(image, "props");
    return json_object_get(props, "block_device_mapping") != NULL ||
           strcmp(json_str_or(props, "image_type", ""), "snapshot") == 0;
}

int judge_begin(struct judge *j, struct image_ctx *ctx, const struct image_upload_options *o,
                const json_t *image, struct err *err)
{
    j->ctx = ctx;
    j->o = o;
    if (o->stage) {
        return 0;
    }
    judge_end(j);
    j->told = verdict_marked(image);
    j->inspect = upload_inspect_new(ctx, json_str(image, "disk_format"),
                                    json_str(image, "container_format"));
    if (j->inspect != NULL && describes_volumes(image)) {
        inspect_may_be_empty(j->inspect);
    }
    return j->inspect != NULL ? signed_data_new(ctx, image, &j->signature, err) : TSR_ENOMEM;
}

int judge_again(struct judge *j, const char *id, struct err *err)
{
    struct meta_view *view = NULL;
    json_t *image = NULL;
    int rv = meta_view_open(j->ctx->meta, &view);
    if (rv == 0) {
        rv = meta_image_get(view, id, &image);
        meta_view_close(view);
    }
    rv = rv == 0 ? judge_begin(j, j->ctx, j->o, image, err) : rv == TSR_ENOENT ? TSR_EGONE : rv;
    json_decref(image);
    return rv;
}

int judge_write(struct judge *j, uint64_t total, const void *data, size_t size, struct err *err)
{
    int64_t cap = j->ctx->limits->image_size_cap, announced = j->o->size_header;
    if (total > (uint64_t)cap) {
        return err_set(err, TSR_ETOOBIG, "The image is larger than the limit of %lld bytes.",
                       (long long)cap);
    }
    if (announced >= 0 && total > (uint64_t)announced) {
        return err_set(err, TSR_EINVAL,
                       "The data is longer than x-openstack-image-size says (%lld bytes).",
                       (long long)announced);
    }
    int rv = j->inspect != NULL ? inspect_write(j->inspect, data, size, err) : 0;
    if (rv == 0 && j->signature != NULL) {
        signed_data_write(j->signature, data, size);
    }
    return rv;
}

int judge_finish(struct judge *j, uint64_t total, int64_t *virtual_size_out, struct err *err)
{
    const struct image_upload_options *o = j->o;
    if (o->size_header >= 0 && total != (uint64_t)o->size_header) {
        return err_set(err, TSR_EINVAL,
                       "The data is shorter than x-openstack-image-size says (%lld bytes).",
                       (long long)o->size_header);
    }
    if (o->rest_only && total == 0 && o->content_length < 0 && o->size_header < 0) {
        return err_set(
            err, TSR_ECONFLICT,
            "The request has no data. A host failed a moment ago, so this may be the empty rest of "
            "a body that was sent before. To store an empty image, send Content-Length: 0.");
    }
    return j->inspect != NULL ? inspect_finish(j->inspect, total, virtual_size_out, err) : 0;
}

bool judge_knows_rest(const struct judge *j)
{
    return j->inspect != NULL && inspect_knows_rest(j->inspect);
}

void judge_end(struct judge *j)
{
    inspect_free(j->inspect);
    signed_data_free(j->signature);
    j->inspect = NULL;
    j->signature = NULL;
}
