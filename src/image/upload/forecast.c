/* Says whether uploads would be refused, before their images exist. It reserves nothing. */
#include "tessera/image/forecast.h"

#include "image/create.h"
#include "image/upload/ledger.h"
#include "tessera/meta/usage.h"

static int refuse_several(struct err *err, enum meta_limit limit, int64_t value, int64_t others,
                          const struct meta_usage *wanted)
{
    int64_t unit = limit == LIMIT_SIZE ? 1 << 20 : 1, needs = meta_usage_counter(wanted, limit);
    int64_t used = others / unit + (others % unit != 0),
            needed = needs / unit + (needs % unit != 0);
    return err_set(
        err, TSR_ETOOBIG,
        "The project's limit %s is %lld%s: other images use %lld, and these %lld disks need %lld.",
        meta_limit_names[limit], (long long)value, limit == LIMIT_SIZE ? " MiB" : "",
        (long long)used, (long long)wanted->count, (long long)needed);
}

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
    /* Other uploads may have ended by then, so the number that may run at once is left out. */
    struct meta_usage wanted = {0};
    for (size_t n = 0; n < json_array_size(sizes); n++) {
        int64_t size = json_integer_value(json_array_get(sizes, n));
        wanted.size = wanted.size > INT64_MAX - size ? INT64_MAX : wanted.size + size;
        wanted.count++;
    }
    for (enum meta_limit limit = 0; limit < LIMIT_NUMBER; limit++) {
        int64_t value = quota.limit[limit], most = meta_limit_counted(limit, value);
        int64_t needs = meta_usage_counter(&wanted, limit),
                others = meta_usage_counter(&used, limit);
        if (most >= 0 && needs > 0 && others > most - needs) {
            return wanted.count > 1 ? refuse_several(err, limit, value, others, &wanted)
                                    : meta_limit_exceeded(err, limit, value, others, needs);
        }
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
