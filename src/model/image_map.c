/* Encodes and decodes maps. A page is a series of groups, one for each source, so that a reader
 * needs one source at a time. Its numbers are differences, which are mostly one or two bytes. */
#include "tessera/model/image_map.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/digest.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/err.h"
#include "tessera/base/scoped.h"

enum {
    MAP_VERSION = 1,
    TRAILER = 104,
    ROW = 12, /* a place or a source */
    MANIFEST_HEAD = 32,
    COUNT_MAX = (MANIFEST_BYTES_MAX - MANIFEST_HEAD) / sizeof(struct chunk_id),
    EXTENT_MIN = 3, /* encoded bytes */
};
static const char magic[8] = {'T', 'S', 'R', 'M', 'A', 'P', '0', '1'};

void image_map_free(struct image_map *map)
{
    manifest_free(&map->plain);
    free(map->places);
    free(map->sources);
    *map = (struct image_map){0};
}

size_t image_map_bytes(const struct image_map *map)
{
    size_t place = map->places != NULL ? sizeof(*map->places) : 0;
    return map->plain.count * (sizeof(struct chunk_id) + place) +
           map->source_count * sizeof(*map->sources);
}

/* --- pages ---------------------------------------------------------------------------------- */

static void put_number(struct buf *b, uint32_t number)
{
    for (; number >= 0x80; number >>= 7) {
        (void)buf_put_u8(b, (uint8_t)(number | 0x80));
    }
    (void)buf_put_u8(b, (uint8_t)number);
}

/* No number of a page needs more than four bytes, so sums of a few cannot overflow. */
static uint32_t read_number(struct reader *r)
{
    uint32_t number = 0;
    for (unsigned shift = 0; shift < 28; shift += 7) {
        uint8_t byte = read_u8(r);
        number |= (uint32_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return number;
        }
    }
    r->failed = true;
    return 0;
}

void image_map_put_group(struct buf *page, uint32_t source, const struct map_extent *extents,
                         size_t count)
{
    uint32_t at = 0, from = 0;
    put_number(page, source);
    put_number(page, (uint32_t)count);
    for (const struct map_extent *e = extents; e < extents + count; e++) {
        put_number(page, e->at - at);
        put_number(page, e->from >= from ? (e->from - from) * 2 : (from - e->from) * 2 - 1);
        put_number(page, e->length);
        at = e->at + e->length;
        from = e->from + e->length;
    }
}

static bool read_extents(struct reader *r, size_t plain_size, struct map_group *g,
                         struct map_extent *extents)
{
    uint32_t at = 0, from = 0;
    for (struct map_extent *e = extents; e < extents + g->count; e++) {
        e->at = at + read_number(r);
        uint32_t step = read_number(r), back = step / 2 + 1;
        if (step % 2 != 0 && back > from) {
            return false;
        }
        e->from = step % 2 == 0 ? from + step / 2 : from - back;
        e->length = read_number(r);
        at = e->at + e->length;
        from = e->from + e->length;
        if (r->failed || e->length == 0 || at > plain_size || from > CHUNK_BYTES_MAX) {
            return false;
        }
        g->bytes += e->length;
        g->end = from > g->end ? from : g->end;
    }
    return true;
}

static bool read_group(struct reader *r, size_t plain_size, struct map_page *page)
{
    if (page->group_count == MAP_GROUPS_MAX) {
        return false;
    }
    struct map_group *g = &page->groups[page->group_count++];
    g->source = read_number(r);
    g->first = page->extent_count;
    g->count = read_number(r);
    if (g->count == 0 || g->count > reader_left(r) / EXTENT_MIN ||
        !read_extents(r, plain_size, g, page->extents + g->first)) {
        return false;
    }
    page->extent_count += g->count;
    page->bytes += g->bytes;
    return page->bytes <= plain_size;
}

int image_map_parse_page(const void *data, size_t size, size_t plain_size, struct map_page *out)
{
    struct reader r = reader_of(data, size);
    *out = (struct map_page){.extents = malloc((size / EXTENT_MIN + 1) * sizeof(*out->extents))};
    if (out->extents == NULL) {
        return TSR_ENOMEM;
    }
    while (reader_left(&r) > 0) {
        if (!read_group(&r, plain_size, out)) {
            image_map_page_free(out);
            return TSR_ECORRUPT;
        }
    }
    return 0;
}

int image_map_page(const struct image_map *map, const struct manifest *stored, uint32_t n,
                   const void *chunk, struct map_page *out)
{
    const struct map_place *place = &map->places[n];
    int rv = image_map_parse_page((const uint8_t *)chunk + place->offset, place->size,
                                  manifest_chunk_size(&map->plain, n), out);
    for (uint32_t i = 0; rv == 0 && i < out->group_count; i++) {
        const struct map_group *g = &out->groups[i];
        if (g->source >= map->source_count ||
            g->end > manifest_chunk_size(stored, map->sources[g->source].chunk)) {
            image_map_page_free(out);
            rv = TSR_ECORRUPT;
        }
    }
    return rv;
}

void image_map_page_free(struct map_page *page)
{
    free(page->extents);
    *page = (struct map_page){0};
}

/* Extents that overlap leave other bytes unset, and the chunk then fails its check. */
void image_map_clear(const struct map_page *page, void *out, size_t plain_size)
{
    if (page->bytes < plain_size) {
        memset(out, 0, plain_size);
    }
}

void image_map_copy(const struct map_page *page, uint32_t group, const void *source, void *out)
{
    const struct map_group *g = &page->groups[group];
    for (uint32_t i = g->first; i < g->first + g->count; i++) {
        const struct map_extent *e = &page->extents[i];
        memcpy((uint8_t *)out + e->at, (const uint8_t *)source + e->from, e->length);
    }
}

/* --- the head ------------------------------------------------------------------------------- */

static size_t plain_bytes(uint32_t plain_count)
{
    return MANIFEST_HEAD + plain_count * sizeof(struct chunk_id);
}

size_t image_map_head_size(uint32_t plain_count, uint32_t source_count)
{
    return plain_bytes(plain_count) + ((size_t)plain_count + source_count) * ROW + TRAILER;
}

static void put_row(struct buf *out, uint32_t a, uint32_t b, uint32_t c)
{
    (void)buf_put_u32(out, a);
    (void)buf_put_u32(out, b);
    (void)buf_put_u32(out, c);
}

int image_map_put_head(const struct image_map *map, struct buf *out)
{
    char_auto_t *plain = NULL;
    struct chunk_id id;
    size_t size = 0;
    int rv = manifest_encode(&map->plain, &plain, &size, &id);
    if (rv != 0) {
        return rv;
    }
    (void)buf_append(out, plain, size);
    for (uint32_t n = 0; n < map->plain.count; n++) {
        put_row(out, map->places[n].chunk, map->places[n].offset, map->places[n].size);
    }
    for (uint32_t i = 0; i < map->source_count; i++) {
        put_row(out, map->sources[i].chunk, map->sources[i].filled, map->sources[i].used);
    }
    (void)buf_append(out, map->md5, sizeof(map->md5));
    (void)buf_append(out, map->sha512, sizeof(map->sha512));
    put_row(out, map->plain.count, map->source_count, 0);
    (void)buf_put_u32(out, MAP_VERSION);
    (void)buf_append(out, magic, sizeof(magic));
    return out->failed ? TSR_ENOMEM : 0;
}

static int read_trailer(const uint8_t *trailer, struct image_map *out)
{
    struct reader r = reader_of(trailer, TRAILER);
    memcpy(out->md5, read_bytes(&r, sizeof(out->md5)), sizeof(out->md5));
    memcpy(out->sha512, read_bytes(&r, sizeof(out->sha512)), sizeof(out->sha512));
    out->plain.count = read_u32(&r);
    out->source_count = read_u32(&r);
    uint32_t unused = read_u32(&r), version = read_u32(&r);
    if (memcmp(read_bytes(&r, sizeof(magic)), magic, sizeof(magic)) != 0 || version == 0) {
        return TSR_ECORRUPT;
    }
    if (version > MAP_VERSION) {
        return TSR_ENOTSUP;
    }
    bool fits = out->plain.count > 0 && out->plain.count <= COUNT_MAX;
    return unused == 0 && fits && out->source_count <= COUNT_MAX ? 0 : TSR_ECORRUPT;
}

static bool place_is_valid(const struct map_place *p, const struct manifest *stored, bool zeros)
{
    if (zeros) {
        return p->chunk == 0 && p->offset == 0 && p->size == 0;
    }
    return p->size > 0 && p->chunk < stored->count &&
           (uint64_t)p->offset + p->size <= manifest_chunk_size(stored, p->chunk);
}

static int read_rows(struct reader *r, const struct manifest *stored, struct image_map *map)
{
    map->places = calloc(map->plain.count, sizeof(*map->places));
    map->sources = calloc(map->source_count + 1, sizeof(*map->sources));
    if (map->places == NULL || map->sources == NULL) {
        return TSR_ENOMEM;
    }
    for (uint32_t n = 0; n < map->plain.count; n++) {
        struct map_place *p = &map->places[n];
        p->chunk = read_u32(r);
        p->offset = read_u32(r);
        p->size = read_u32(r);
        if (!place_is_valid(p, stored, chunk_id_is_zero(&map->plain.chunks[n]))) {
            return TSR_ECORRUPT;
        }
    }
    for (struct map_source *s = map->sources; s < map->sources + map->source_count; s++) {
        s->chunk = read_u32(r);
        s->filled = read_u32(r);
        s->used = read_u32(r);
        if (s->chunk >= stored->count || s->filled > manifest_chunk_size(stored, s->chunk) ||
            s->used > s->filled) {
            return TSR_ECORRUPT;
        }
    }
    return 0;
}

static int decode_head(const struct map_head *head, const struct manifest *stored,
                       struct image_map *out)
{
    struct image_map map = {0};
    (void)read_trailer(head->data + head->size - TRAILER, &map);
    size_t size = plain_bytes(map.plain.count);
    struct reader r = reader_of(head->data + size, head->size - size);
    int rv = manifest_decode(head->data, size, &map.plain);
    if (rv == 0 &&
        (map.plain.chunk_bytes != stored->chunk_bytes || map.plain.size == stored->size)) {
        rv = TSR_ECORRUPT;
    }
    if (rv != 0 || (rv = read_rows(&r, stored, &map)) != 0) {
        image_map_free(&map);
        return rv;
    }
    *out = map;
    return 0;
}

int image_map_head_begin(struct map_head *head, const struct manifest *stored)
{
    uint32_t whole = (uint32_t)(stored->size / stored->chunk_bytes);
    *head = (struct map_head){.next = whole > 0 ? whole - 1 : 0};
    return whole > 0 ? 0 : TSR_ECORRUPT;
}

static int measure_head(struct map_head *head, const struct manifest *stored, const uint8_t *chunk)
{
    struct image_map counts = {0};
    int rv = read_trailer(chunk + stored->chunk_bytes - TRAILER, &counts);
    if (rv != 0) {
        return rv;
    }
    size_t size = image_map_head_size(counts.plain.count, counts.source_count);
    if (size > ((uint64_t)head->next + 1) * stored->chunk_bytes) {
        return TSR_ECORRUPT;
    }
    head->size = head->missing = size;
    head->data = malloc(size);
    return head->data != NULL ? 0 : TSR_ENOMEM;
}

int image_map_head_add(struct map_head *head, const struct manifest *stored, const void *chunk,
                       struct image_map *out)
{
    int rv = head->data == NULL ? measure_head(head, stored, chunk) : 0;
    if (rv != 0) {
        return rv;
    }
    size_t part = head->missing < stored->chunk_bytes ? head->missing : stored->chunk_bytes;
    head->missing -= part;
    memcpy(head->data + head->missing, (const uint8_t *)chunk + stored->chunk_bytes - part, part);
    if (head->missing > 0) {
        head->next--;
        return TSR_EAGAIN;
    }
    return decode_head(head, stored, out);
}

void image_map_head_free(struct map_head *head)
{
    free(head->data);
    head->data = NULL;
}

/* --- for callers that may block ------------------------------------------------------------- */

int image_map_read(const struct map_store *store, struct image_map *out)
{
    struct map_head head;
    int rv = image_map_head_begin(&head, store->stored);
    for (bool more = rv == 0; more;) {
        const void *chunk = NULL;
        rv = store->get(store->arg, head.next, &chunk);
        more = rv == 0 && (rv = image_map_head_add(&head, store->stored, chunk, out)) == TSR_EAGAIN;
    }
    image_map_head_free(&head);
    return rv;
}

int image_map_assemble(const struct map_store *store, const struct image_map *map, uint32_t n,
                       void *out)
{
    size_t size = manifest_chunk_size(&map->plain, n);
    const void *chunk = NULL;
    struct map_page page;
    struct chunk_id is;
    if (chunk_id_is_zero(&map->plain.chunks[n])) {
        memset(out, 0, size);
        return 0;
    }
    int rv = store->get(store->arg, map->places[n].chunk, &chunk);
    if (rv != 0 || (rv = image_map_page(map, store->stored, n, chunk, &page)) != 0) {
        return rv;
    }
    image_map_clear(&page, out, size);
    for (uint32_t i = 0; i < page.group_count && rv == 0; i++) {
        rv = store->get(store->arg, map->sources[page.groups[i].source].chunk, &chunk);
        if (rv == 0) {
            image_map_copy(&page, i, chunk, out);
        }
    }
    image_map_page_free(&page);
    if (rv != 0) {
        return rv;
    }
    digest_batch_of_few(out, size, is.bytes);
    return chunk_id_equal(&is, &map->plain.chunks[n]) ? 0 : TSR_ECORRUPT;
}
