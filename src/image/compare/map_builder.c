/* A wrong map would damage all replicas at once, so nothing in it is believed because this file
 * wrote it. The check uses the readers' decoder, and has four steps:
 *
 *   a group    is decoded, and its source must have the plain chunk's bytes at each extent
 *   a page     is decoded, and the plain chunk must have zeros wherever it has no extent
 *   a chunk    of pages or of new bytes must still have the CRCs of what was checked
 *   the head   is read from the finished chunks, and must name just what the other steps saw
 *
 * So the check needs only one source at a time. The caller makes the last link: the sealed manifest
 * must be that of map_builder_manifest. */
#include "image/compare/map_builder.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/digest.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/err.h"
#include "tessera/base/scoped.h"
#include "tessera/base/sparse.h"

enum { PAGES_PART = 4 }; /* pages wait until they fill this part of a chunk */
#define UNPLACED UINT32_MAX

#define ITEMS(type, list) ((type *)(void *)(list).data)
#define COUNT(type, list) ((uint32_t)((list).size / sizeof(type)))

void map_builder_init(struct map_builder *b, uint32_t chunk_bytes)
{
    *b = (struct map_builder){.chunk_bytes = chunk_bytes, .is_plain = true};
    map_init(&b->indexes);
}

void map_builder_free(struct map_builder *b)
{
    struct buf *lists[] = {&b->plain,      &b->stored, &b->places, &b->sources, &b->page_crcs,
                           &b->source_ids, &b->page,   &b->pages,  &b->tail,    &b->out};
    const void *key;
    size_t size;
    void *index;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        buf_free(lists[i]);
    }
    for (size_t at = 0; map_next(&b->indexes, &at, &key, &size, &index);) {
        free(index);
    }
    map_free(&b->indexes);
}

/* --- the stored chunks ---------------------------------------------------------------------- */

static uint32_t stored_count(const struct map_builder *b)
{
    return COUNT(struct chunk_id, b->stored);
}

static struct manifest stored_manifest(const struct map_builder *b)
{
    return (struct manifest){b->chunk_bytes, b->stored_size, stored_count(b),
                             ITEMS(struct chunk_id, b->stored)};
}

static struct named_chunk name_chunk(const void *data, size_t size)
{
    struct named_chunk chunk = {.data = data, .size = size};
    if (!sparse_is_zero(data, size)) {
        digest_batch_of_few(data, size, chunk.id.bytes);
    }
    return chunk;
}

static int list_chunk(struct map_builder *b, const struct named_chunk *chunk, bool is_new)
{
    size_t bytes = sparse_bytes(chunk->data, chunk->size);
    b->stored_size += chunk->size;
    b->all_bytes += bytes;
    b->new_bytes += is_new ? bytes : 0;
    return buf_append(&b->stored, &chunk->id, sizeof(chunk->id));
}

static struct map_source *source_at(const struct map_builder *b, uint32_t index)
{
    return &ITEMS(struct map_source, b->sources)[index];
}

static int add_source(struct map_builder *b, const struct chunk_id *id, size_t filled,
                      uint32_t *index_out)
{
    struct map_source source = {.chunk = UNPLACED, .filled = (uint32_t)filled};
    *index_out = COUNT(struct map_source, b->sources);
    int rv = buf_append(&b->sources, &source, sizeof(source));
    return rv != 0 ? rv : buf_append(&b->source_ids, id, sizeof(*id));
}

static int place_source(struct map_builder *b, uint32_t index, const struct named_chunk *chunk,
                        bool is_new)
{
    source_at(b, index)->chunk = stored_count(b);
    return list_chunk(b, chunk, is_new);
}

/* Finds the source that has the chunk's name, or adds it without a place. */
static int find_source(struct map_builder *b, const struct named_chunk *chunk, uint32_t *index_out)
{
    uint32_t *index = map_get(&b->indexes, &chunk->id, sizeof(chunk->id));
    if (index != NULL) {
        *index_out = *index;
        return 0;
    }
    index = malloc(sizeof(*index));
    if (index == NULL ||
        add_source(b, &chunk->id, sparse_bytes(chunk->data, chunk->size), index) != 0 ||
        map_put(&b->indexes, &chunk->id, sizeof(chunk->id), index) != 0) {
        free(index);
        return TSR_ENOMEM;
    }
    *index_out = *index;
    return 0;
}

bool map_builder_has(const struct map_builder *b, const struct chunk_id *id)
{
    return map_get(&b->indexes, id, sizeof(*id)) != NULL;
}

bool map_builder_has_room(const struct map_builder *b)
{
    return b->stored_size < b->size + (uint64_t)manifest_size_max(b->chunk_bytes) / 16;
}

/* --- a page --------------------------------------------------------------------------------- */

static int check_group(const struct map_builder *b, size_t begin, uint32_t source,
                       const uint8_t *data, size_t size)
{
    struct map_page page;
    int rv = image_map_parse_page(b->page.data + begin, b->page.size - begin, b->chunk.size, &page);
    if (rv != 0) {
        return rv;
    }
    bool good =
        page.group_count == 1 && page.groups[0].source == source && page.groups[0].end <= size;
    for (uint32_t i = 0; good && i < page.extent_count; i++) {
        const struct map_extent *e = &page.extents[i];
        good = memcmp(b->chunk.data + e->at, data + e->from, e->length) == 0;
    }
    image_map_page_free(&page);
    return good ? 0 : TSR_ECORRUPT;
}

/* @data: the @size bytes that the source has. */
static int add_group(struct map_builder *b, uint32_t index, const uint8_t *data, size_t size,
                     const struct map_extent *extents, size_t count)
{
    struct map_source *source = source_at(b, index);
    size_t begin = b->page.size;
    for (size_t i = 0; i < count; i++) {
        uint32_t used = source->used + extents[i].length;
        source->used = used < source->filled ? used : source->filled;
    }
    image_map_put_group(&b->page, index, extents, count);
    return b->page.failed ? TSR_ENOMEM : check_group(b, begin, index, data, size);
}

int map_builder_begin(struct map_builder *b, const struct named_chunk *chunk)
{
    b->chunk = *chunk;
    b->size += chunk->size;
    buf_clear(&b->page);
    return buf_append(&b->plain, &chunk->id, sizeof(chunk->id));
}

bool map_builder_takes_whole(const struct map_builder *b)
{
    return b->is_plain || b->chunk.size == b->chunk_bytes;
}

/* @source begins with the plain chunk. */
static int add_all(struct map_builder *b, const struct named_chunk *source, struct named_chunk *out)
{
    const struct map_extent all = {.length = (uint32_t)b->chunk.size};
    uint32_t index = 0;
    if (chunk_id_is_zero(&b->chunk.id)) {
        *out = b->is_plain ? b->chunk : *out;
        return b->is_plain ? list_chunk(b, out, true) : 0;
    }
    int rv = find_source(b, source, &index);
    if (rv == 0 && (b->is_plain || source_at(b, index)->chunk == UNPLACED)) {
        *out = *source;
        rv = place_source(b, index, out, true);
    }
    return rv != 0 ? rv : add_group(b, index, source->data, source->size, &all, 1);
}

int map_builder_add_whole(struct map_builder *b, struct named_chunk *out)
{
    return add_all(b, &b->chunk, out);
}

int map_builder_add_padded(struct map_builder *b, struct named_chunk *out)
{
    struct named_chunk padded = name_chunk(b->chunk.data, b->chunk_bytes);
    return add_all(b, &padded, out);
}

int map_builder_add_old(struct map_builder *b, const struct named_chunk *old,
                        const struct map_extent *extents, size_t count, struct named_chunk *out)
{
    bool known = map_builder_has(b, &old->id);
    uint32_t index = 0;
    int rv = find_source(b, old, &index);
    b->is_plain = false;
    if (rv == 0 && !known && old->size < b->chunk_bytes) {
        b->tail_source = index;
        rv = b->tail.size == 0 ? buf_append(&b->tail, old->data, old->size) : TSR_ECORRUPT;
    } else if (rv == 0 && !known) {
        *out = *old;
        rv = place_source(b, index, old, false);
    }
    return rv != 0 ? rv : add_group(b, index, old->data, old->size, extents, count);
}

static int by_place(const void *a, const void *b)
{
    const struct map_extent *x = a, *y = b;
    return (x->at > y->at) - (x->at < y->at);
}

/* Lists the parts of the plain chunk that its page does not cover, as extents without a source. */
static int find_gaps(const struct map_builder *b, struct buf *gaps)
{
    struct map_page page;
    uint32_t at = 0;
    int rv = image_map_parse_page(b->page.data, b->page.size, b->chunk.size, &page);
    if (rv != 0) {
        return rv;
    }
    qsort(page.extents, page.extent_count, sizeof(*page.extents), by_place);
    for (uint32_t i = 0; i <= page.extent_count && rv == 0; i++) {
        struct map_extent next = i < page.extent_count
                                     ? page.extents[i]
                                     : (struct map_extent){.at = (uint32_t)b->chunk.size};
        struct map_extent gap = {.at = at, .length = next.at - at};
        rv = next.at < at ? TSR_ECORRUPT : next.at > at ? buf_append(gaps, &gap, sizeof(gap)) : 0;
        at = next.at + next.length;
    }
    image_map_page_free(&page);
    return rv;
}

/* --- new bytes ------------------------------------------------------------------------------ */

static int begin_fresh(struct map_builder *b)
{
    static const struct chunk_id unknown;
    b->fresh_crc = 0;
    return add_source(b, &unknown, 0, &b->fresh_source);
}

int map_builder_end_fresh(struct map_builder *b, struct named_chunk *out)
{
    if (b->fresh_size == 0) {
        return 0;
    }
    memset(b->fresh + b->fresh_size, 0, b->chunk_bytes - b->fresh_size);
    *out = name_chunk(b->fresh, b->chunk_bytes);
    if (crc32c(0, b->fresh, b->fresh_size) != b->fresh_crc) {
        return TSR_ECORRUPT;
    }
    b->fresh_size = 0;
    ITEMS(struct chunk_id, b->source_ids)[b->fresh_source] = out->id;
    return place_source(b, b->fresh_source, out, true);
}

/* Lists the blocks of @gap that have data, as far as the new chunk has room behind *@fill. */
static void plan_gap(const struct map_builder *b, const struct map_extent *gap, uint32_t *fill,
                     struct buf *extents)
{
    uint32_t block = map_builder_block(b->chunk_bytes), end = gap->at + gap->length;
    for (uint32_t at = gap->at, length; at < end && *fill < b->chunk_bytes; at += length) {
        length = block - at % block < end - at ? block - at % block : end - at;
        if (sparse_is_zero(b->chunk.data + at, length)) {
            continue;
        }
        length = length < b->chunk_bytes - *fill ? length : b->chunk_bytes - *fill;
        struct map_extent next = {at, *fill, length};
        uint32_t count = COUNT(struct map_extent, *extents);
        struct map_extent *last = count > 0 ? &ITEMS(struct map_extent, *extents)[count - 1] : NULL;
        if (last != NULL && last->at + last->length == at) {
            last->length += length;
        } else {
            (void)buf_append(extents, &next, sizeof(next));
        }
        *fill += length;
    }
}

int map_builder_add_rest(struct map_builder *b, struct named_chunk *out)
{
    buf_auto_t gaps = {0}, planned = {0};
    uint32_t begin = b->fresh_size, fill = begin;
    int rv = find_gaps(b, &gaps);
    b->is_plain = false;
    for (uint32_t i = 0; rv == 0 && i < COUNT(struct map_extent, gaps); i++) {
        plan_gap(b, &ITEMS(struct map_extent, gaps)[i], &fill, &planned);
    }
    if (rv != 0 || planned.failed || fill == begin) {
        return planned.failed ? TSR_ENOMEM : rv;
    }
    if (begin == 0 && (rv = begin_fresh(b)) != 0) {
        return rv;
    }
    const struct map_extent *extents = ITEMS(struct map_extent, planned);
    uint32_t count = COUNT(struct map_extent, planned);
    for (uint32_t i = 0; i < count; i++) {
        memcpy(b->fresh + extents[i].from, b->chunk.data + extents[i].at, extents[i].length);
    }
    b->fresh_crc = crc32c(b->fresh_crc, b->fresh + begin, fill - begin);
    source_at(b, b->fresh_source)->filled = b->fresh_size = fill;
    rv = add_group(b, b->fresh_source, b->fresh, fill, extents, count);
    if (rv != 0 || fill < b->chunk_bytes) {
        return rv;
    }
    rv = map_builder_end_fresh(b, out);
    return rv != 0 ? rv : TSR_EAGAIN;
}

/* --- pages ---------------------------------------------------------------------------------- */

int map_builder_end(struct map_builder *b)
{
    buf_auto_t gaps = {0};
    struct map_place place = {.size = (uint32_t)b->page.size};
    int rv = b->page.size <= b->chunk_bytes ? find_gaps(b, &gaps) : TSR_ECORRUPT;
    for (uint32_t i = 0; rv == 0 && i < COUNT(struct map_extent, gaps); i++) {
        const struct map_extent *gap = &ITEMS(struct map_extent, gaps)[i];
        rv = sparse_is_zero(b->chunk.data + gap->at, gap->length) ? 0 : TSR_ECORRUPT;
    }
    uint32_t crc = place.size > 0 ? crc32c(0, b->page.data, b->page.size) : 0;
    if (rv != 0 || (rv = buf_append(&b->page_crcs, &crc, sizeof(crc))) != 0 ||
        (rv = buf_append(&b->places, &place, sizeof(place))) != 0) {
        return rv;
    }
    return place.size > 0 ? buf_append(&b->pages, b->page.data, b->page.size) : 0;
}

static int pad(struct buf *out, size_t size)
{
    size_t more = size - out->size;
    int rv = buf_reserve(out, more + 1);
    if (rv == 0) {
        memset(out->data + out->size, 0, more + 1);
        out->size = size;
    }
    return rv;
}

/* Makes `out` the waiting pages that fit into the next stored chunk, followed by zeros to @size. */
static int place_pages(struct map_builder *b, size_t size)
{
    struct map_place *places = ITEMS(struct map_place, b->places);
    uint32_t first = b->first_page, fill = 0;
    for (; b->first_page < COUNT(struct map_place, b->places); b->first_page++) {
        struct map_place *place = &places[b->first_page];
        if (place->size > b->chunk_bytes - fill) {
            break;
        }
        if (place->size > 0) {
            *place = (struct map_place){stored_count(b), fill, place->size};
        }
        fill += place->size;
    }
    buf_clear(&b->out);
    if ((fill > 0 && buf_append(&b->out, b->pages.data, fill) != 0) || pad(&b->out, size) != 0) {
        return TSR_ENOMEM;
    }
    if (fill > 0) {
        buf_consume(&b->pages, fill);
    }
    for (uint32_t n = first; n < b->first_page; n++) {
        if (places[n].size > 0 && crc32c(0, b->out.data + places[n].offset, places[n].size) !=
                                      ITEMS(uint32_t, b->page_crcs)[n]) {
            return TSR_ECORRUPT;
        }
    }
    return 0;
}

static int store_pages(struct map_builder *b, struct named_chunk *out)
{
    int rv = place_pages(b, b->chunk_bytes);
    if (rv != 0) {
        return rv;
    }
    *out = name_chunk(b->out.data, b->chunk_bytes);
    rv = list_chunk(b, out, true);
    return rv != 0 ? rv : TSR_EAGAIN;
}

int map_builder_flush(struct map_builder *b, struct named_chunk *out)
{
    buf_free(&b->out);
    return !b->is_plain && b->pages.size >= b->chunk_bytes / PAGES_PART ? store_pages(b, out) : 0;
}

/* --- the head ------------------------------------------------------------------------------- */

static int get_head_chunk(void *arg, uint32_t n, const void **data_out)
{
    const struct map_builder *b = arg;
    if (n < b->head_chunk || (size_t)(n - b->head_chunk) * b->chunk_bytes >= b->out.size) {
        return TSR_ECORRUPT;
    }
    *data_out = b->out.data + (size_t)(n - b->head_chunk) * b->chunk_bytes;
    return 0;
}

static int check_head(struct map_builder *b, const struct image_map *meant)
{
    struct manifest stored = stored_manifest(b);
    struct map_store store = {.stored = &stored, .get = get_head_chunk, .arg = b};
    struct image_map is = {0};
    int rv = image_map_read(&store, &is);
    if (rv != 0) {
        return rv == TSR_ENOMEM ? rv : TSR_ECORRUPT;
    }
    bool good = is.plain.size == b->size && is.source_count == meant->source_count &&
                memcmp(is.plain.chunks, b->plain.data, b->plain.size) == 0 &&
                memcmp(is.places, b->places.data, b->places.size) == 0 &&
                memcmp(is.md5, meant->md5, sizeof(is.md5)) == 0 &&
                memcmp(is.sha512, meant->sha512, sizeof(is.sha512)) == 0 && b->pages.size == 0;
    for (uint32_t i = 0; good && i < is.source_count; i++) {
        good = chunk_id_equal(&stored.chunks[is.sources[i].chunk],
                              &ITEMS(struct chunk_id, b->source_ids)[i]);
    }
    image_map_free(&is);
    return good ? 0 : TSR_ECORRUPT;
}

static int list_head(struct map_builder *b)
{
    int rv = 0;
    for (size_t at = 0; at < b->out.size && rv == 0; at += b->chunk_bytes) {
        struct named_chunk chunk = name_chunk(b->out.data + at, b->chunk_bytes);
        rv = list_chunk(b, &chunk, true);
    }
    if (rv != 0 || b->tail.size == 0) {
        return rv;
    }
    struct named_chunk tail = name_chunk(b->tail.data, b->tail.size);
    return list_chunk(b, &tail, false);
}

/* The last pages and the head share their chunks, with zeros between them. Released hosts refuse
 * data whose manifest has another size than its record, so the two sizes must differ. */
static int make_head(struct map_builder *b, const uint8_t md5[16], const uint8_t sha512[64])
{
    struct image_map map = {
        .plain = {b->chunk_bytes, b->size, COUNT(struct chunk_id, b->plain),
                  ITEMS(struct chunk_id, b->plain)},
        .places = ITEMS(struct map_place, b->places),
        .sources = ITEMS(struct map_source, b->sources),
        .source_count = COUNT(struct map_source, b->sources),
    };
    size_t head = image_map_head_size(map.plain.count, map.source_count);
    size_t size = (b->pages.size + head + b->chunk_bytes - 1) / b->chunk_bytes * b->chunk_bytes;
    size += b->stored_size + size + b->tail.size == b->size ? b->chunk_bytes : 0;
    memcpy(map.md5, md5, sizeof(map.md5));
    memcpy(map.sha512, sha512, sizeof(map.sha512));
    b->head_chunk = stored_count(b);
    b->has_head = true;
    if (b->tail.size > 0) {
        source_at(b, b->tail_source)->chunk = b->head_chunk + (uint32_t)(size / b->chunk_bytes);
    }
    int rv = place_pages(b, size - head);
    if (rv != 0 || (rv = image_map_put_head(&map, &b->out)) != 0 || (rv = list_head(b)) != 0) {
        return rv;
    }
    return check_head(b, &map);
}

int map_builder_finish(struct map_builder *b, const uint8_t md5[16], const uint8_t sha512[64],
                       struct named_chunk *out)
{
    int rv = 0;
    if (b->is_plain) {
        return 0;
    }
    if (b->fresh_size > 0) {
        rv = map_builder_end_fresh(b, out);
        return rv != 0 ? rv : TSR_EAGAIN;
    }
    if (b->pages.size > b->chunk_bytes) {
        return store_pages(b, out);
    }
    if (!b->has_head && (rv = make_head(b, md5, sha512)) != 0) {
        return rv;
    }
    const struct chunk_id *id =
        &ITEMS(struct chunk_id, b->stored)[b->head_chunk + b->head_given / b->chunk_bytes];
    if (b->head_given < b->out.size) {
        *out = (struct named_chunk){(uint8_t *)b->out.data + b->head_given, b->chunk_bytes, *id};
        b->head_given += b->chunk_bytes;
        return TSR_EAGAIN;
    }
    if (b->tail.size > 0) {
        *out = (struct named_chunk){(uint8_t *)b->tail.data, b->tail.size, *id};
    }
    return 0;
}

int map_builder_manifest(const struct map_builder *b, struct chunk_id *out)
{
    struct manifest m = stored_manifest(b);
    char_auto_t *data = NULL;
    size_t size = 0;
    if (b->is_plain) {
        m = (struct manifest){b->chunk_bytes, b->size, COUNT(struct chunk_id, b->plain),
                              ITEMS(struct chunk_id, b->plain)};
    }
    return manifest_encode(&m, &data, &size, out);
}
