/* Says whether uploads would be refused, before their images exist. It reserves nothing. */
#include "tessera/image/forecast.h"

#include "image/create.h"
#include "image/upload/ledger.h"
#include "tessera/meta/usage.h"

/* The images are uploaded one after another, so each must fit beside those before it. */
static int check_quota(struct meta_view *view, const char *owner, const json_t *sizes,
                       struct err *err)
{
    struct meta_quota quota;
    struct meta_usage used;
    int rv;
    if ((rv = meta_quota_get(view, owner, &quota)) != 0 ||
        (rv = meta_usage_get(view, owner, &used)) != 0 ||
        (rv = meta_usage_add_reserved(view, owner, &used)) != 0) {
        return rv;
    }
    for (size_t n = 0; n < json_array_size(sizes); n++) {
        /* Other uploads may have ended by then, so the number that may run at once is left out. */
        const struct meta_usage wanted = {.size = json_integer_value(json_array_get(sizes, n)),
                                          .count = 1};
        for (enum meta_limit limit = 0; limit < LIMIT_NUMBER; limit++) {
            int64_t most = meta_limit_counted(limit, quota.limit[limit]);
            int64_t needs = meta_usage_counter(&wanted, limit),
                    others = meta_usage_counter(&used, limit);
            if (most >= 0 && needs > 0 && others > most - needs) {
                return meta_limit_exceeded(err, limit, quota.limit[limit], others, needs);
            }
        }
        used.size = used.size > INT64_MAX - wanted.size ? INT64_MAX : used.size + wanted.size;
        used.count++;
    }
    return 0;
}

static int check_sizes(const struct image_ctx *ctx, const json_t *sizes, struct err *err)
{
    for (size_t n = 0; n < json_array_size(sizes); n++) {
        const json_t *size = json_array_get(sizes, n);
        if (!json_is_integer(size) || json_integer_value(size) < 0) {
            return err_set(err, TSR_EINVAL, "Each of 'sizes' must be a number of bytes.");
        }
        int rv = upload_check_cap(ctx, (uint64_t)json_integer_value(size), err);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

int image_forecast(const struct image_ctx *ctx, struct meta_view *view, const struct caller *caller,
                   const json_t *body, const json_t *sizes, struct err *err)
{
    json_auto_t *given = NULL;
    int rv = create_evaluate(body, caller, ctx->limits, "", &given, err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *image = create_as_stored(given);
    if (image == NULL) {
        return TSR_ENOMEM;
    }
    if ((rv = policy_image(caller, ACT_UPLOAD, image, false, err)) != 0 ||
        (rv = check_sizes(ctx, sizes, err)) != 0) {
        return rv;
    }
    const char *owner = json_str(image, "owner");
    return owner != NULL ? check_quota(view, owner, sizes, err) : 0;
}
