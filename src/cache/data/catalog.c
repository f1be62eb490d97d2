/* images.json names the images in the store (docs/formats.md). If it is lost or damaged, or is of
 * another cluster or version, the cache starts empty. It has no tokens and no grants.
 *
 * A cache before 0.8.0 would serve the stored form of a mapped image as the image. So a catalog
 * with such an image has a version of its own. */
#include "cache/data/private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { CATALOG_VERSION = 1, CATALOG_VERSION_MAPS = 2 };
enum { CATALOG_MAX = 16 * 1024 * 1024, PATH_SIZE = SCRATCH_DIR_MAX + 16 };

static const char *path_of(const struct cache *c, char out[PATH_SIZE])
{
    (void)snprintf(out, PATH_SIZE, "%s/images.json", c->dir);
    return out;
}

static json_t *row_of(const struct cache *c, const struct image *image)
{
    char hex[65];
    int64_t age_ms = (int64_t)cache_now(c) - image->granted_ms;
    hex_encode(image->copy->id.bytes, sizeof image->copy->id.bytes, hex);
    return json_pack("{ss ss ss ss sb sb sI sI so*}", "id", image->id, "manifest", hex, "checksum",
                     image->checksum, "etag", image->etag, "public", image->is_public, "warm",
                     image->warm, "granted_us",
                     (json_int_t)(loop_wall_us(c->o.loop) - age_ms * 1000), "used_us",
                     (json_int_t)image->copy->rank.used_us, "mapped_size",
                     image->mapped_size != 0 ? tsr_need(json_integer(image->mapped_size)) : NULL);
}

char *catalog_text(struct cache *c)
{
    json_t *rows = json_array();
    int version = CATALOG_VERSION;
    size_t size;
    list_each(node, &c->images)
    {
        const struct image *image = container_of(node, struct image, node);
        if (image->copy != NULL && image->copy->kept) {
            (void)json_array_append_new(rows, row_of(c, image));
            version = image->mapped_size != 0 ? CATALOG_VERSION_MAPS : version;
        }
    }
    json_t *all =
        json_pack("{si ss so}", "version", version, "cluster_id", c->cluster_id, "images", rows);
    char *text = json_text(all, &size);
    json_decref(all);
    return text;
}

int catalog_save(const struct cache *c, const char *text)
{
    char path[PATH_SIZE];
    int rv = fs_write_file(c->o.fs, path_of(c, path), text, strlen(text));
    if (rv != 0) {
        (void)fs_unlink(c->o.fs, path); /* the old one may call an image public that no longer is */
    }
    return rv;
}

static int load_copy(struct cache *c, const char *hex, struct copy **out)
{
    struct chunk_store *s = c->disk.store;
    struct chunk_id id;
    if (hex_decode(hex, strlen(hex), id.bytes, sizeof id.bytes) != 0) {
        return TSR_ECORRUPT;
    }
    void *data = malloc(PEER_BODY_MAX);
    long size =
        data != NULL ? s->ops->get(s, CHUNK_MANIFEST, &id, data, PEER_BODY_MAX) : TSR_ENOMEM;
    int rv = size < 0 ? (int)size : copy_open(c, &id, (struct peer_bytes){data, (size_t)size}, out);
    free(data);
    return rv;
}

static void load_row(struct cache *c, const json_t *row)
{
    struct answer answer = {.head = row};
    if (load_copy(c, json_str_or(row, "manifest", ""), &answer.copy) != 0) {
        return;
    }
    struct image *image = images_granted(c, json_str_or(row, "id", ""), NULL, &answer);
    if (image != NULL && copy_keep(answer.copy) == 0) {
        int64_t now_us = loop_wall_us(c->o.loop);
        int64_t granted_us = json_int(row, "granted_us", 0), used_us = json_int(row, "used_us", 0);
        if (granted_us > 0 && granted_us <= now_us) {
            image->granted_ms -= (now_us - granted_us) / 1000;
        } else {
            image->is_public = false; /* the clock was set back, so the grant's age is unknown */
        }
        image->warm = json_bool(row, "warm", false);
        answer.copy->rank.used_us = used_us < now_us ? used_us : now_us;
        answer.copy->manifest_stored = true;
    }
    copy_release(answer.copy);
}

static int found_object(void *arg, enum chunk_kind kind, const struct chunk_id *id, size_t size)
{
    struct cache *c = arg;
    struct blob *blob = kind == CHUNK_DATA ? blob_find(c, id) : NULL;
    (void)size;
    if (blob != NULL && blob->state == BLOB_ABSENT) {
        blob->state = BLOB_HERE;
        c->bytes += blob->size;
    } else if (blob == NULL && (kind == CHUNK_DATA || copy_find(c, id) == NULL)) {
        cache_disk_remove(c, kind, id, 0);
    }
    return 0;
}

void catalog_load(struct cache *c)
{
    char path[PATH_SIZE], *text;
    size_t size;
    json_t *all = NULL;
    if (fs_read_file(c->o.fs, path_of(c, path), CATALOG_MAX, &text, &size) == 0) {
        all = json_parse(text, size);
        free(text);
    }
    int64_t version = json_int(all, "version", 0);
    if ((version == CATALOG_VERSION || version == CATALOG_VERSION_MAPS) &&
        strcmp(json_str_or(all, "cluster_id", ""), c->cluster_id) == 0) {
        const json_t *rows = json_arr(all, "images");
        for (size_t i = 0; i < json_array_size(rows); i++) {
            load_row(c, json_array_get(rows, i));
        }
    }
    json_decref(all);
    c->catalog_changed = false;
    (void)c->disk.store->ops->each(c->disk.store, found_object, c);
}
