/* Finds the bytes of the base, which is the snapshot that an upload is compared with. It may be
 * plain or mapped.
 *
 * The view reads nothing itself. Its owner lends it one stored chunk at a time, and a call that
 * needs another one returns TSR_EAGAIN and sets `needs`. The same call then gets further. Any other
 * error says that this part of the base cannot be used. Pure. Thread: one owner. */
#ifndef IMAGE_COMPARE_BASE_VIEW_H
#define IMAGE_COMPARE_BASE_VIEW_H

#include "image/compare/qcow2_hints.h"
#include "tessera/model/image_map.h"

enum { BASE_PAGES = 4, BASE_SLICES = 4, BASE_FAILURES_MAX = 4 };

/* @length bytes of the base that are together in one stored chunk, or are all zeros. */
struct base_run {
    uint32_t at; /* in their plain chunk */
    uint32_t length;
    uint32_t chunk, from;
    bool zeros;
    bool reusable; /* the base uses at least half of that chunk */
};

struct base_view {
    const struct manifest *stored;
    const struct image_map *map; /* NULL: the base is plain */
    uint32_t needs;
    const uint8_t *lent; /* NULL, or the chunk `needs` */
    uint32_t failed[BASE_FAILURES_MAX];
    unsigned failures;

    uint64_t uses;
    struct base_page {
        uint32_t n, count;
        struct base_run *runs; /* in order, and without zeros; NULL: it is unused */
        uint64_t used;
    } pages[BASE_PAGES];
    struct base_slice {
        uint64_t offset, used;
        uint32_t size, filled;
        uint8_t *data;
    } slices[BASE_SLICES];
    struct qcow2_layout layout;
    bool has_layout;
};

/* Borrows @stored and @map until base_view_free. */
void base_view_init(struct base_view *v, const struct manifest *stored,
                    const struct image_map *map);
void base_view_free(struct base_view *v);
/* The chunk `needs` cannot be read. False: too many have failed, so give the base up. */
bool base_view_fail(struct base_view *v);

int base_view_chunk(struct base_view *v, uint32_t n, const uint8_t **data_out);
/* Finds the run that begins at @offset of the base. TSR_ENOENT: the base ends before that. */
int base_view_find(struct base_view *v, uint64_t offset, struct base_run *out);
/* Finds where the base has what @hint describes, in a file with @layout. @offset is where that file
 * has it. TSR_ENOENT: nowhere. */
int base_view_locate(struct base_view *v, const struct qcow2_layout *layout,
                     const struct hint *hint, uint64_t offset, uint64_t *out);

#endif
