/* The view keeps the last few pages of the base's map, and the last few slices of its qcow2 tables.
 * One lookup needs two slices and a page at most, so a repeated call finds what it has read. */
#include "image/compare/base_view.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/err.h"

enum { SLICE_BYTES = 64 * 1024 };

void base_view_init(struct base_view *v, const struct manifest *stored, const struct image_map *map)
{
    *v = (struct base_view){.stored = stored, .map = map};
}

void base_view_free(struct base_view *v)
{
    for (size_t i = 0; i < BASE_PAGES; i++) {
        free(v->pages[i].runs);
    }
    for (size_t i = 0; i < BASE_SLICES; i++) {
        free(v->slices[i].data);
    }
    *v = (struct base_view){0};
}

bool base_view_fail(struct base_view *v)
{
    if (v->failures < BASE_FAILURES_MAX) {
        v->failed[v->failures++] = v->needs;
    }
    return v->failures < BASE_FAILURES_MAX;
}

int base_view_chunk(struct base_view *v, uint32_t n, const uint8_t **data_out)
{
    for (unsigned i = 0; i < v->failures; i++) {
        if (v->failed[i] == n) {
            return TSR_EIO;
        }
    }
    if (v->lent == NULL || v->needs != n) {
        v->lent = NULL;
        v->needs = n;
        return TSR_EAGAIN;
    }
    *data_out = v->lent;
    return 0;
}

static const struct manifest *plain_of(const struct base_view *v)
{
    return v->map != NULL ? &v->map->plain : v->stored;
}

/* --- runs ----------------------------------------------------------------------------------- */

static int by_place(const void *a, const void *b)
{
    const struct base_run *x = a, *y = b;
    return (x->at > y->at) - (x->at < y->at);
}

static struct base_run *runs_of(const struct image_map *map, const struct map_page *page)
{
    struct base_run *runs = calloc(page->extent_count + 1, sizeof(*runs));
    if (runs == NULL) {
        return NULL;
    }
    for (const struct map_group *g = page->groups; g < page->groups + page->group_count; g++) {
        const struct map_source *source = &map->sources[g->source];
        for (uint32_t i = g->first; i < g->first + g->count; i++) {
            runs[i] = (struct base_run){.at = page->extents[i].at,
                                        .length = page->extents[i].length,
                                        .chunk = source->chunk,
                                        .from = page->extents[i].from,
                                        .reusable = source->used * 2 >= source->filled};
        }
    }
    qsort(runs, page->extent_count, sizeof(*runs), by_place);
    return runs;
}

static int get_page(struct base_view *v, uint32_t n, const struct base_page **out)
{
    struct base_page *oldest = v->pages;
    const uint8_t *chunk = NULL;
    struct map_page page;
    for (struct base_page *p = v->pages; p < v->pages + BASE_PAGES; p++) {
        if (p->runs != NULL && p->n == n) {
            p->used = ++v->uses;
            *out = p;
            return 0;
        }
        oldest = p->used < oldest->used ? p : oldest;
    }
    int rv = base_view_chunk(v, v->map->places[n].chunk, &chunk);
    if (rv != 0 || (rv = image_map_page(v->map, v->stored, n, chunk, &page)) != 0) {
        return rv;
    }
    free(oldest->runs);
    *oldest = (struct base_page){n, page.extent_count, runs_of(v->map, &page), ++v->uses};
    image_map_page_free(&page);
    *out = oldest;
    return oldest->runs != NULL ? 0 : TSR_ENOMEM;
}

/* @out is the rest of the plain chunk, as zeros. */
static void find_in_page(const struct base_page *page, struct base_run *out)
{
    uint32_t low = 0, high = page->count, at = out->at;
    while (low < high) { /* finds the first run that begins after the byte */
        uint32_t middle = low + (high - low) / 2;
        if (page->runs[middle].at <= at) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low > 0 && at - page->runs[low - 1].at < page->runs[low - 1].length) {
        *out = page->runs[low - 1];
        out->from += at - out->at;
        out->length -= at - out->at;
        out->at = at;
    } else if (low < page->count) {
        out->length = page->runs[low].at - at;
    }
}

int base_view_find(struct base_view *v, uint64_t offset, struct base_run *out)
{
    const struct manifest *plain = plain_of(v);
    const struct base_page *page = NULL;
    if (offset >= plain->size) {
        return TSR_ENOENT;
    }
    uint32_t n = (uint32_t)(offset / plain->chunk_bytes);
    uint32_t at = (uint32_t)(offset % plain->chunk_bytes);
    uint32_t length = (uint32_t)manifest_chunk_size(plain, n) - at;
    *out = (struct base_run){.at = at, .length = length, .zeros = true};
    if (chunk_id_is_zero(&plain->chunks[n])) {
        return 0;
    }
    if (v->map == NULL) {
        *out = (struct base_run){at, length, n, at, .reusable = true};
        return 0;
    }
    int rv = get_page(v, n, &page);
    if (rv == 0) {
        find_in_page(page, out);
    }
    return rv;
}

/* --- the tables of a qcow2 ------------------------------------------------------------------ */

static int fill_slice(struct base_view *v, struct base_slice *s)
{
    while (s->filled < s->size) {
        const uint8_t *chunk = NULL;
        struct base_run run;
        int rv = base_view_find(v, s->offset + s->filled, &run);
        if (rv != 0 || (!run.zeros && (rv = base_view_chunk(v, run.chunk, &chunk)) != 0)) {
            return rv;
        }
        uint32_t length = run.length < s->size - s->filled ? run.length : s->size - s->filled;
        if (chunk == NULL) {
            memset(s->data + s->filled, 0, length);
        } else {
            memcpy(s->data + s->filled, chunk + run.from, length);
        }
        s->filled += length;
    }
    return 0;
}

/* Gives @size bytes of the base, which are valid until the next call. */
static int peek(struct base_view *v, uint64_t offset, size_t size, const uint8_t **out)
{
    const struct manifest *plain = plain_of(v);
    uint32_t most = plain->chunk_bytes < SLICE_BYTES ? plain->chunk_bytes : SLICE_BYTES;
    uint64_t begin = offset - offset % most;
    struct base_slice *s = v->slices;
    if (offset + size > plain->size || offset + size > begin + most) {
        return TSR_ENOENT;
    }
    for (struct base_slice *other = v->slices; other < v->slices + BASE_SLICES; other++) {
        if (other->data != NULL && other->offset == begin) {
            s = other;
            break;
        }
        s = other->used < s->used ? other : s;
    }
    if (s->data == NULL || s->offset != begin) {
        *s = (struct base_slice){
            .offset = begin,
            .size = plain->size - begin < most ? (uint32_t)(plain->size - begin) : most,
            .data = s->data != NULL ? s->data : malloc(most)};
    }
    if (s->data == NULL) {
        return TSR_ENOMEM;
    }
    s->used = ++v->uses;
    *out = s->data + (offset - begin);
    return fill_slice(v, s);
}

static int find_cluster(struct base_view *v, uint32_t guest, struct qcow2_cluster *out)
{
    const struct qcow2_layout *l = &v->layout;
    uint64_t index = guest / qcow2_hints_per_table(l), entry = guest % qcow2_hints_per_table(l);
    const uint8_t *bytes = NULL;
    int rv = index < l->l1_count ? peek(v, l->l1_offset + index * 8, 8, &bytes) : TSR_ENOENT;
    if (rv != 0) {
        return rv;
    }
    uint64_t table = qcow2_hints_table(bytes);
    rv = table != 0 ? peek(v, table + entry * l->entry_bytes, 8, &bytes) : TSR_ENOENT;
    if (rv != 0) {
        return rv;
    }
    *out = qcow2_hints_cluster(l, bytes);
    return out->offset != 0 ? 0 : TSR_ENOENT;
}

int base_view_locate(struct base_view *v, const struct qcow2_layout *layout,
                     const struct hint *hint, uint64_t offset, uint64_t *out)
{
    struct qcow2_cluster cluster;
    const uint8_t *head = NULL;
    int rv = 0;
    if (hint->in_cluster && !v->has_layout) {
        if ((rv = peek(v, 0, QCOW2_HEAD_BYTES, &head)) == TSR_EAGAIN) {
            return rv;
        }
        v->layout = rv == 0 ? qcow2_hints_layout(head) : v->layout;
        v->has_layout = true;
    }
    if (!hint->in_cluster || v->layout.cluster_bits != layout->cluster_bits) {
        *out = offset;
        return 0;
    }
    if ((rv = find_cluster(v, hint->guest, &cluster)) != 0) {
        return rv;
    }
    *out = cluster.offset + hint->within;
    return cluster.compressed == hint->compressed ? 0 : TSR_ENOENT;
}
