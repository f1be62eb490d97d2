/* The map of an image that shares blocks with an earlier snapshot (ADR 0030, docs/formats.md).
 *
 * Such an image has two manifests. The *stored* one lists the chunks that hosts keep. The *plain*
 * one is what the image would have without a map, and its chunks need not exist. For each plain
 * chunk the map has a *page*, which says where the bytes are. The *head* has the plain manifest,
 * the places of the pages, and the list of their sources. Pages and head are in stored chunks, too.
 *
 * Only an image's record says that it is mapped, and never its bytes. Thread: any; the functions
 * are pure, and trust nothing that they read. */
#ifndef TESSERA_MODEL_IMAGE_MAP_H
#define TESSERA_MODEL_IMAGE_MAP_H

#include "tessera/base/buf.h"
#include "tessera/model/manifest.h"

#define SHARING_SETTING "share_snapshot_blocks"

enum {
    MAP_OLD_SOURCES_MAX = 8,                  /* of one page */
    MAP_GROUPS_MAX = MAP_OLD_SOURCES_MAX + 2, /* its new bytes may fill one chunk and begin one */
};

/* A stored chunk with bytes of the image. */
struct map_source {
    uint32_t chunk;  /* its number in the stored manifest */
    uint32_t filled; /* its bytes, without blocks of zeros */
    uint32_t used;   /* those of them that the image has */
};

/* Where a page is. A plain chunk of zeros has none, and then all three are 0. */
struct map_place {
    uint32_t chunk, offset, size;
};

struct image_map {
    struct manifest plain;
    struct map_place *places; /* one for each plain chunk */
    struct map_source *sources;
    uint32_t source_count;
    uint8_t md5[16], sha512[64]; /* of the image, for data that has lost its record */
};
void image_map_free(struct image_map *map);
/* The memory that it takes. */
size_t image_map_bytes(const struct image_map *map);

/* --- pages ---------------------------------------------------------------------------------- */

/* The plain chunk has at @at the @length bytes that a source has at @from. */
struct map_extent {
    uint32_t at, from, length;
};

/* What no extent covers is zeros. */
struct map_page {
    struct map_group {
        uint32_t source; /* index in the map's sources */
        uint32_t first, count;
        uint32_t bytes; /* of its extents */
        uint32_t end;   /* the source must have so many bytes */
    } groups[MAP_GROUPS_MAX];
    uint32_t group_count;
    struct map_extent *extents;
    uint32_t extent_count;
    uint32_t bytes; /* of all extents */
};

/* Appends one group to the encoded @page. The extents are in the order of `at`, and do not
 * overlap. Failures stay in page->failed. */
void image_map_put_group(struct buf *page, uint32_t source, const struct map_extent *extents,
                         size_t count);
/* Decodes the page of a plain chunk of @plain_size bytes, without knowing the sources. Returns
 * TSR_ECORRUPT or TSR_ENOMEM, and then leaves nothing to free. */
int image_map_parse_page(const void *data, size_t size, size_t plain_size, struct map_page *out);
/* The same for page @n, which is in the stored @chunk that its place names. It also checks that
 * each extent lies within its source. */
int image_map_page(const struct image_map *map, const struct manifest *stored, uint32_t n,
                   const void *chunk, struct map_page *out);
void image_map_page_free(struct map_page *page);
/* Prepares @out, which has @plain_size bytes, for the copies of all groups. */
void image_map_clear(const struct map_page *page, void *out, size_t plain_size);
void image_map_copy(const struct map_page *page, uint32_t group, const void *source, void *out);

/* --- the head ------------------------------------------------------------------------------- */

/* Appends the head to @out. In the stored form, it must end with the last whole chunk. */
int image_map_put_head(const struct image_map *map, struct buf *out);
size_t image_map_head_size(uint32_t plain_count, uint32_t source_count);

/* A head that is being read, from its end. A zeroed one may be freed. */
struct map_head {
    uint32_t next; /* the stored chunk that is needed */
    uint8_t *data;
    size_t size, missing;
};
/* TSR_ECORRUPT: @stored cannot have a map. */
int image_map_head_begin(struct map_head *head, const struct manifest *stored);
/* Takes the chunk `next`. TSR_EAGAIN: another one is needed. 0: @out is the map, which the caller
 * frees. TSR_ENOTSUP: it is of a newer version. TSR_ECORRUPT, TSR_ENOMEM. */
int image_map_head_add(struct map_head *head, const struct manifest *stored, const void *chunk,
                       struct image_map *out);
void image_map_head_free(struct map_head *head);

/* --- for callers that may block ------------------------------------------------------------- */

struct map_store {
    const struct manifest *stored;
    /* Gives the verified chunk @n, which must stay until the next call, or returns an error. */
    int (*get)(void *arg, uint32_t n, const void **data_out);
    void *arg;
};
int image_map_read(const struct map_store *store, struct image_map *out);
/* Puts plain chunk @n together. TSR_ECORRUPT: it does not have its name in the plain manifest. */
int image_map_assemble(const struct map_store *store, const struct image_map *map, uint32_t n,
                       void *out);

#endif
