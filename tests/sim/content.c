/* What clients upload: short images of blocks that repeat within and across images, of sizes that
 * do not fit the chunks. Some blocks are zeros, and half of the others are compressible.
 *
 * A content also names the files in which hosts store it. Those of a mapped image depend on its
 * base, so they are learned when a host writes them. Such an image has a content of its own, with
 * the bytes of the plain one and these files. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk/chunk_file.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/map.h"
#include "tessera/base/need.h"
#include "copies.h"
#include "tessera/sys/chunk_codec.h"

enum {
    BLOCK_BYTES = 4096,                 /* in which snapshots are compared */
    FILES_MAX = 2 * SIM_CHUNKS_MAX + 6, /* of a mapped image; the checks have a bit for each */
};

struct content {
    size_t size, chunk_bytes;
    uint8_t *data;
    char md5[33];
    uint32_t md5_head;                   /* its first characters: most comparisons end there */
    struct blob *chunks[SIM_CHUNKS_MAX]; /* NULL: a chunk of zeros, which nobody stores */
    struct blob *blobs[FILES_MAX + 1];   /* the manifest, each stored chunk once, and NULL */
    unsigned mapped_chunks;              /* how many of these a mapped image has; 0: it is plain */
};

static struct content contents[SIM_CONTENTS_MAX];
static uint32_t content_count = 1, mapped_count;
static struct map blobs_by_path;

static void fill_from(uint64_t x, uint8_t *at, size_t size)
{
    uint8_t mask = (x & 2) != 0 ? 0x43 : 0xff;
    for (size_t i = 0; i < size; i++) {
        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
        at[i] = (uint8_t)(x >> 11) & mask;
    }
}

static void fill_block(struct world *w, uint8_t *at, size_t size)
{
    unsigned kind = (unsigned)world_below(w, 10);
    if (kind < 2) {
        memset(at, 0, size);
        return;
    }
    /* One of a few that many images share, or one of its own. */
    fill_from(kind < 6 ? 1000 + world_below(w, 6) : world_below(w, UINT64_MAX) | 1, at, size);
}

struct blob *blob_at(const char *path)
{
    return map_get(&blobs_by_path, path, strlen(path));
}

static void add_file(struct blob *b, const char *path, const char *suffix, const void *data,
                     size_t size)
{
    struct blob_file *f = &b->files[b->file_count++];
    *f = (struct blob_file){.data = data, .size = size};
    (void)snprintf(f->path, sizeof(f->path), "%.88s%.4s", path, suffix);
    tsr_assert(data != NULL && map_put(&blobs_by_path, f->path, strlen(f->path), b) == 0);
}

/* @data must stay for the whole run. */
static struct blob *blob_of(const char *folder, const struct chunk_id *id, const void *data,
                            size_t size)
{
    char hex[65], path[BLOB_PATH];
    hex_encode(id->bytes, sizeof(id->bytes), hex);
    (void)snprintf(path, sizeof(path), "blobs/%s/%.2s/%s", folder, hex, hex);
    struct blob *b = blob_at(path);
    if (b != NULL) {
        return b;
    }
    b = calloc(1, sizeof(*b));
    tsr_assert(b != NULL);
    add_file(b, path, "", data, size);
    b->path = b->files[0].path;
    uint8_t frame[2 * SIM_CHUNK_BYTES];
    tsr_assert(size <= sizeof(frame));
    size_t frame_size = strcmp(folder, "chunks") == 0 ? chunk_codec_pack(data, size, frame) : 0;
    if (frame_size > 0) {
        add_file(b, path, CHUNK_FILE_SUFFIX, chunk_file_make(frame, frame_size, size),
                 frame_size + CHUNK_FILE_TRAILER);
    }
    return b;
}

/* Returns whether the file is new to the content. */
static bool add_to_content(struct blob *b, uint32_t number)
{
    if (b->content == number) {
        return false;
    }
    b->shared = b->content != 0;
    b->content = number;
    return true;
}

static void list_blobs(struct content *c, uint32_t number)
{
    struct chunk_id ids[SIM_CHUNKS_MAX] = {0}, id;
    struct manifest m = {.chunk_bytes = (uint32_t)c->chunk_bytes, .size = c->size, .chunks = ids};
    unsigned stored = 1;
    char *text = NULL;
    size_t size = 0;
    m.count = (uint32_t)((c->size + c->chunk_bytes - 1) / c->chunk_bytes);
    for (uint32_t i = 0; i < m.count; i++) {
        const uint8_t *data = c->data + i * c->chunk_bytes;
        size_t n = manifest_chunk_size(&m, i);
        if (chunk_data_is_zero(data, n)) {
            continue;
        }
        digest_of(DIGEST_SHA256, data, n, ids[i].bytes);
        struct blob *b = c->chunks[i] = blob_of("chunks", &ids[i], data, n);
        if (add_to_content(b, number)) {
            c->blobs[stored++] = b;
        }
    }
    tsr_assert(manifest_encode(&m, &text, &size, &id) == 0);
    c->blobs[0] = blob_of("manifests", &id, text, size);
    c->blobs[0]->content = number;
}

static struct content *content_make(const struct world *w, size_t size)
{
    tsr_assert(content_count < SIM_CONTENTS_MAX);
    struct content *c = &contents[content_count];
    c->size = size;
    c->chunk_bytes = w->chunk_bytes;
    c->data = malloc(size);
    tsr_assert(c->data != NULL);
    return c;
}

static uint32_t content_keep(struct content *c)
{
    uint8_t md5[DIGEST_MAX];
    digest_of(DIGEST_MD5, c->data, c->size, md5);
    hex_encode(md5, 16, c->md5);
    memcpy(&c->md5_head, c->md5, sizeof(c->md5_head));
    uint32_t same = content_of_md5(c->md5); /* short ones may repeat */
    if (same != UINT32_MAX) {
        free(c->data);
        return same;
    }
    list_blobs(c, content_count);
    return content_count++;
}

uint32_t content_new(struct world *w)
{
    size_t chunks = (size_t)world_below(w, SIM_CHUNKS_MAX);
    struct content *c =
        content_make(w, chunks * w->chunk_bytes + (size_t)world_below(w, w->chunk_bytes) + 1);
    for (size_t at = 0; at < c->size; at += w->chunk_bytes) {
        size_t left = c->size - at;
        fill_block(w, c->data + at, left < w->chunk_bytes ? left : w->chunk_bytes);
    }
    return content_keep(c);
}

uint32_t content_fresh(struct world *w, unsigned chunks)
{
    struct content *c = content_make(w, (size_t)chunks * w->chunk_bytes);
    fill_from(world_below(w, UINT64_MAX) | 1, c->data, c->size);
    return content_keep(c);
}

uint32_t content_like(struct world *w, uint32_t old)
{
    const struct content *from = &contents[old];
    struct content *c = content_make(w, from->size);
    size_t blocks = (from->size + w->chunk_bytes - 1) / w->chunk_bytes;
    size_t at = (size_t)world_below(w, blocks) * w->chunk_bytes, left = from->size - at;
    memcpy(c->data, from->data, from->size);
    fill_block(w, c->data + at, left < w->chunk_bytes ? left : w->chunk_bytes);
    return content_keep(c);
}

uint32_t content_next_night(struct world *w, uint32_t last)
{
    const struct content *from = &contents[last];
    struct content *c = content_make(w, from->size);
    memcpy(c->data, from->data, from->size);
    for (uint64_t changes = world_below(w, 5); changes > 0; changes--) {
        size_t at = (size_t)world_below(w, c->size) / BLOCK_BYTES * BLOCK_BYTES;
        fill_block(w, c->data + at, c->size - at < BLOCK_BYTES ? c->size - at : BLOCK_BYTES);
    }
    return content_keep(c);
}

/* --- mapped images -------------------------------------------------------------------------- */

void blob_learn(const char *path, const void *file, size_t file_size)
{
    uint8_t plain[2 * SIM_CHUNK_BYTES];
    struct chunk_id id;
    char hex[65];
    bool is_chunk = strstr(path, "/chunks/") != NULL;
    if (file == NULL || (!is_chunk && strstr(path, "/manifests/") == NULL)) {
        return;
    }
    long size = (long)file_size;
    if (strstr(path, CHUNK_FILE_SUFFIX) != NULL) {
        size = chunk_file_unpack(file, file_size, plain, sizeof(plain));
        file = plain;
    }
    if (size <= 0) {
        return;
    }
    digest_of(DIGEST_SHA256, file, (size_t)size, id.bytes);
    hex_encode(id.bytes, sizeof(id.bytes), hex);
    if (strstr(path, hex) != NULL) {
        void *kept = memcpy(tsr_need(malloc((size_t)size)), file, (size_t)size);
        blob_of(is_chunk ? "chunks" : "manifests", &id, kept, (size_t)size)->of_night = true;
    }
}

static struct blob *blob_named(const char *folder, const char *hex)
{
    char path[BLOB_PATH];
    (void)snprintf(path, sizeof(path), "blobs/%s/%.2s/%s", folder, hex, hex);
    return blob_at(path);
}

uint32_t content_of_manifest(const char *hex)
{
    struct blob *manifest = blob_named("manifests", hex);
    struct manifest m;
    if (manifest == NULL || manifest->content != 0) {
        return manifest != NULL ? manifest->content : 0;
    }
    tsr_assert(content_count < SIM_CONTENTS_MAX);
    tsr_assert(manifest_decode(manifest->files[0].data, manifest->files[0].size, &m) == 0);
    uint32_t number = manifest->content = content_count++;
    struct content *c = &contents[number];
    *c = (struct content){.blobs = {manifest}};
    for (uint32_t i = 0; i < m.count; i++) {
        char name[65];
        hex_encode(m.chunks[i].bytes, sizeof(m.chunks[i].bytes), name);
        struct blob *b = blob_named("chunks", name);
        tsr_assert(b != NULL || chunk_id_is_zero(&m.chunks[i]));
        if (b != NULL && add_to_content(b, number)) {
            tsr_assert(c->mapped_chunks + 1 < FILES_MAX);
            c->blobs[++c->mapped_chunks] = b;
            b->offers++;
        }
    }
    manifest_free(&m);
    return number;
}

uint32_t content_mapped(uint32_t plain, const char *manifest_hex)
{
    uint32_t number = content_of_manifest(manifest_hex);
    struct content *c = &contents[number];
    tsr_assert(c->mapped_chunks > 0 && (c->data == NULL || c->data == contents[plain].data));
    mapped_count += c->data == NULL;
    c->size = contents[plain].size;
    c->data = contents[plain].data;
    return number;
}

uint64_t content_mapped_count(void)
{
    return mapped_count;
}

/* --- looking -------------------------------------------------------------------------------- */

uint32_t content_last(void)
{
    return content_count - 1;
}

size_t content_size(uint32_t content)
{
    return contents[content].size;
}

const uint8_t *content_data(uint32_t content)
{
    return contents[content].data;
}

const char *content_md5(uint32_t content)
{
    return contents[content].md5;
}

struct blob *content_chunk_at(uint32_t content, size_t offset)
{
    const struct content *c = &contents[content];
    return c->mapped_chunks > 0 ? c->blobs[1 + offset * c->mapped_chunks / c->size]
                                : c->chunks[offset / c->chunk_bytes];
}

struct blob *const *content_blobs(uint32_t content)
{
    return contents[content].blobs;
}

int content_find(uint32_t content, const struct blob *b)
{
    for (int i = 0; contents[content].blobs[i] != NULL; i++) {
        if (contents[content].blobs[i] == b) {
            return i;
        }
    }
    return -1;
}

uint32_t content_of_md5(const char *md5)
{
    if (md5 == NULL) {
        return 0;
    }
    uint32_t head = 0;
    memcpy(&head, md5, strnlen(md5, sizeof(head)));
    for (uint32_t i = 1; i < content_count; i++) {
        if (contents[i].md5_head == head && strcmp(contents[i].md5, md5) == 0) {
            return i;
        }
    }
    return UINT32_MAX;
}
