/* The images that are here, and what their last grants allow while no image host answers. */
#include "cache/data/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/str.h"

enum { TOKEN_MS = 5 * 60 * 1000 };

struct image *images_find(struct cache *c, const char *id)
{
    list_each(node, &c->images)
    {
        struct image *image = container_of(node, struct image, node);
        if (strcmp(image->id, id) == 0) {
            return image;
        }
    }
    return NULL;
}

struct image *images_add(struct cache *c, const char *id)
{
    struct image *image = images_find(c, id);
    if (image == NULL && uuid_valid(id) && (image = calloc(1, sizeof *image)) != NULL) {
        (void)str_copy(image->id, sizeof image->id, id);
        list_push(&c->images, &image->node);
        c->image_count++;
    }
    return image;
}

void images_forget_tokens(struct image *image)
{
    for (size_t i = 0; i < IMAGE_TOKENS; i++) {
        json_decref(image->tokens[i].subject);
        json_decref(image->tokens[i].caller);
    }
    memset(image->tokens, 0, sizeof image->tokens);
}

static void revoke_all(struct cache *c, struct image *image)
{
    image->is_public = false;
    images_forget_tokens(image);
    c->catalog_changed = true;
}

static void detach(struct cache *c, struct image *image)
{
    struct copy *copy = image->copy;
    revoke_all(c, image);
    image->copy = NULL;
    if (copy != NULL && --copy->names == 0 && copy->users == 0) {
        copy_evict(copy, METRIC_cache_evicted_bytes_gone);
    }
}

void images_forget(struct cache *c, struct image *image)
{
    detach(c, image);
    if (!image->warm) {
        list_remove(&image->node);
        c->image_count--;
        free(image);
    }
}

/* With @add, an unknown token replaces the oldest one. */
static struct image_token *token_of(struct image *image, const char *token, bool add)
{
    struct image_token *oldest = &image->tokens[0];
    uint8_t hash[32];
    if (token == NULL) {
        return NULL;
    }
    digest_of(DIGEST_SHA256, token, strlen(token), hash);
    for (size_t i = 0; i < IMAGE_TOKENS; i++) {
        struct image_token *t = &image->tokens[i];
        if (digest_compare(t->hash, hash, sizeof hash) == 0) {
            return t;
        }
        oldest = t->until_ms < oldest->until_ms ? t : oldest;
    }
    if (!add) {
        return NULL;
    }
    memcpy(oldest->hash, hash, sizeof hash);
    return oldest;
}

struct image *images_granted(struct cache *c, const char *id, const char *token,
                             const struct answer *answer)
{
    struct image *image = images_add(c, id);
    if (image == NULL) {
        return NULL;
    }
    if (image->copy != answer->copy) {
        detach(c, image);
        image->copy = answer->copy;
        image->copy->names++;
    }
    image->mapped_size = json_int(answer->head, "mapped_size", 0);
    (void)str_copy(image->checksum, sizeof image->checksum,
                   json_str_or(answer->head, "checksum", ""));
    (void)str_copy(image->etag, sizeof image->etag, json_str_or(answer->head, "etag", ""));
    const char *rights = json_str(answer->head, "rights");
    if (rights != NULL && strcmp(rights, image->rights) != 0) {
        images_forget_tokens(image);
        (void)str_copy(image->rights, sizeof image->rights, rights);
    }
    image->is_public = json_bool(answer->head, "public", false);
    image->granted_ms = (int64_t)cache_now(c);
    if (token != NULL) {
        struct image_token *granted = token_of(image, token, true);
        granted->until_ms = cache_now(c) + TOKEN_MS;
        json_decref(granted->subject);
        granted->subject = json_incref(json_obj(answer->head, "subject"));
        json_decref(granted->caller);
        granted->caller = json_incref(json_obj(answer->head, "caller"));
    }
    c->catalog_changed = true;
    return image;
}

const struct image_token *images_token(struct image *image, const char *token)
{
    return token_of(image, token, false);
}

void images_refused(struct cache *c, const char *id, const char *token, int status)
{
    struct image *image = images_find(c, id);
    if (image == NULL) {
        return;
    }
    struct image_token *known = token_of(image, token, false);
    if (known != NULL) {
        known->until_ms = 0;
    }
    /* A bad token, or a stranger who asks for a private image, tells nothing about the image. */
    if (status != TSR_EUNAUTHORIZED &&
        (known != NULL || image->is_public || status != TSR_ENOENT)) {
        revoke_all(c, image);
        cache_disk_work(c);
    }
}

bool cache_offline_allows(struct cache *c, const char *id, const char *token, uint64_t *age_ms_out)
{
    struct image *image = images_find(c, id);
    if (image == NULL || image->copy == NULL) {
        return false;
    }
    const struct image_token *known = token_of(image, token, false);
    *age_ms_out = (uint64_t)((int64_t)cache_now(c) - image->granted_ms);
    return (known != NULL && cache_now(c) < known->until_ms) ||
           (image->is_public && *age_ms_out < c->o.settings.offline_ms &&
            copy_bytes_here(image->copy) == image->copy->bytes);
}

void cache_restrict(struct cache *c, const char *id)
{
    struct image *image = images_find(c, id);
    if (image != NULL && image->is_public) {
        revoke_all(c, image);
        cache_disk_work(c);
    }
}

void cache_revoke(struct cache *c, const char *id)
{
    struct image *image = images_find(c, id);
    if (image != NULL) {
        images_forget_tokens(image);
    }
}

static bool has_tokens(const struct cache *c, const struct image *image)
{
    for (size_t i = 0; i < IMAGE_TOKENS; i++) {
        if (cache_now(c) < image->tokens[i].until_ms) {
            return true;
        }
    }
    return false;
}

void cache_drop(struct cache *c, const char *id)
{
    struct image *image = images_find(c, id);
    if (image == NULL) {
        return;
    }
    if (c->warming.image == image) {
        warm_stop(c);
    }
    image->warm = false;
    images_forget(c, image);
    cache_disk_work(c);
}

void cache_each_image(struct cache *c, void (*cb)(void *arg, const struct cache_holding *image),
                      void *arg)
{
    list_each(node, &c->images)
    {
        const struct image *image = container_of(node, struct image, node);
        struct cache_holding h = {.image = image->id, .warm = image->warm};
        if (image->copy != NULL) {
            h.manifest = &image->copy->id;
            h.bytes = image->copy->bytes;
            h.bytes_here = copy_bytes_here(image->copy);
            h.complete = image->copy->manifest_stored && h.bytes_here == h.bytes &&
                         cache_disk_state(c) != CHUNK_DISK_GONE;
        }
        h.rights = image->rights[0] != '\0' && has_tokens(c, image) ? image->rights : NULL;
        h.failure = h.warm && !h.complete && image->failure[0] != '\0' ? image->failure : NULL;
        cb(arg, &h);
    }
}
