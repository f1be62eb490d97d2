/* Maps: an accepted head has one encoding, and no accepted page reaches beyond its chunk or its
 * source. The input is the end of a stored form, behind one chunk of data. */
#include "fuzz.h"
#include "tessera/base/err.h"
#include "tessera/model/image_map.h"

enum { CHUNK = CHUNK_BYTES_MIN, CHUNKS = 4, TAIL = 100 };

static uint8_t form[(CHUNKS + 1) * CHUNK];
static struct chunk_id names[CHUNKS + 1];
static void *given;

/* Each chunk has memory of its own, so that a sanitizer sees a read beyond it. */
static int get(void *arg, uint32_t n, const void **data_out)
{
    const struct manifest *stored = arg;
    fuzz_check(n < stored->count);
    free(given);
    *data_out = given =
        fuzz_bytes((struct fuzz_in){form + (size_t)n * CHUNK, manifest_chunk_size(stored, n)});
    return 0;
}

static void check_page(const uint8_t *data, size_t size)
{
    struct map_page page;
    struct buf again = {0};
    void *copy = fuzz_bytes((struct fuzz_in){data, size});
    if (image_map_parse_page(copy, size, CHUNK, &page) == 0) {
        fuzz_check(page.group_count <= MAP_GROUPS_MAX && page.bytes <= CHUNK);
        for (const struct map_group *g = page.groups; g < page.groups + page.group_count; g++) {
            for (uint32_t i = g->first; i < g->first + g->count; i++) {
                const struct map_extent *e = &page.extents[i];
                fuzz_check(e->length > 0 && (uint64_t)e->at + e->length <= CHUNK);
                fuzz_check((uint64_t)e->from + e->length <= g->end);
            }
            image_map_put_group(&again, g->source, page.extents + g->first, g->count);
        }
        struct map_page same;
        fuzz_check(image_map_parse_page(again.data, again.size, CHUNK, &same) == 0);
        fuzz_check(same.extent_count == page.extent_count &&
                   memcmp(same.extents, page.extents, page.extent_count * sizeof(*page.extents)) ==
                       0);
        image_map_page_free(&same);
        image_map_page_free(&page);
    }
    buf_free(&again);
    free(copy);
}

static void check_map(const struct map_store *store, const struct image_map *map)
{
    struct buf head = {0};
    fuzz_check(map->plain.size != store->stored->size);
    fuzz_check(image_map_put_head(map, &head) == 0 && head.size <= (size_t)CHUNKS * CHUNK);
    fuzz_check(memcmp(head.data, form + (size_t)CHUNKS * CHUNK - head.size, head.size) == 0);
    buf_free(&head);
    for (uint32_t n = 0; n < map->plain.count; n++) {
        void *out = malloc(manifest_chunk_size(&map->plain, n));
        int rv = image_map_assemble(store, map, n, out);
        fuzz_check(rv == 0 || rv == TSR_ECORRUPT);
        free(out);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    size_t tail = fuzz_u8(&in) % 2 == 0 ? 0 : TAIL;
    struct manifest stored = {CHUNK, (size_t)CHUNKS * CHUNK + tail, CHUNKS + (tail > 0), names};
    const struct map_store store = {&stored, get, &stored};
    struct image_map map;
    in.size = in.size < (size_t)(CHUNKS - 1) * CHUNK ? in.size : (size_t)(CHUNKS - 1) * CHUNK;
    memset(form, 'd', sizeof(form));
    if (in.size > 0) {
        memcpy(form + (size_t)CHUNKS * CHUNK - in.size, in.data, in.size);
    }
    check_page(in.data, in.size);
    int rv = image_map_read(&store, &map);
    fuzz_check(rv == 0 || rv == TSR_ECORRUPT || rv == TSR_ENOTSUP);
    if (rv == 0) {
        check_map(&store, &map);
        image_map_free(&map);
    }
    free(given);
    given = NULL;
    return 0;
}
