#include "image/upload/reclaim.h"

#include "image/change.h"
#include "tessera/base/hosts.h"
#include "tessera/base/log.h"
#include "tessera/meta.h"
#include "tessera/model/image_status.h"

/* This host knows that it runs, whatever its record says. */
static bool is_down(struct image_ctx *ctx, uint64_t id)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *host = NULL;
    return id != ctx->self && meta_view_open(ctx->meta, &view) == 0 &&
           meta_host_get(view, id, &host) == 0 && hosts_down_or_left(host);
}

bool reclaim_image(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                   void *arg)
{
    json_auto_t *image = NULL;
    struct err unused = {0}; /* the request's own checks will tell the client */
    int rv = caller != NULL ? change_find(ctx, caller, id, ACT_UPLOAD, &image, &unused)
                            : change_read(ctx, id, &image);
    const json_t *session = json_obj(image, "session");
    if (rv != 0 || session == NULL || !image_status_in(image, IMAGE_SAVING | IMAGE_UPLOADING) ||
        !is_down(ctx, (uint64_t)json_int(session, "host", 0))) {
        return false;
    }
    log_info("image", "upload of image %s ended: its host is down, and the data comes again", id);
    json_t *command = json_pack("{s:s,s:s,s:s,s:b}", "op", "image.abort", "id", id, "session",
                                json_str_or(session, "id", ""), "cut", 1);
    change_submit(ctx, command, NULL, RESULT_NONE, cb, arg);
    return true;
}
