/* Builds the stored form of an image from its plain chunks, and checks each part of the map.
 *
 * For each plain chunk: map_builder_begin; then map_builder_add_whole, or map_builder_add_old for
 * each old chunk and map_builder_add_rest; then map_builder_end and map_builder_flush. At last
 * map_builder_finish. As long as every chunk was added whole, the stored form is the plain image,
 * and if that is still so at the end, it gets no map.
 *
 * Each call may give one chunk of the stored form, which must be stored in this order, and is valid
 * until the next call. TSR_EAGAIN: store it, and repeat the call. TSR_ECORRUPT: the map has failed
 * its check. TSR_ENOMEM. After these two the builder can only be freed.
 *
 * Pure. Thread: one owner, which may not be a loop, because it hashes chunks. */
#ifndef IMAGE_COMPARE_MAP_BUILDER_H
#define IMAGE_COMPARE_MAP_BUILDER_H

#include "tessera/base/map.h"
#include "tessera/model/image_map.h"

/* A chunk and its name. With size 0 there is none. */
struct named_chunk {
    const uint8_t *data;
    size_t size;
    struct chunk_id id;
};

struct map_builder {
    uint32_t chunk_bytes;
    bool is_plain;                 /* so far */
    uint64_t size, stored_size;    /* of the two forms so far */
    uint64_t all_bytes, new_bytes; /* of the stored form, without zeros; those not in old chunks */
    struct buf plain, stored;      /* of struct chunk_id */
    struct buf places, sources;    /* of struct map_place and struct map_source */
    struct buf page_crcs;          /* of each page as it was checked */
    struct buf source_ids;         /* of the chunk with which each source's extents were checked */
    struct map indexes;            /* a chunk's name -> its uint32_t index in `sources` */

    struct named_chunk chunk; /* the plain one that is being added */
    struct buf page;
    struct buf pages;    /* those that are in no stored chunk yet */
    uint32_t first_page; /* the plain chunk at which these begin */

    /* The chunk that new bytes fill. The owner provides its memory for map_builder_add_rest, and
     * while `fresh_size` is not 0. It may move it between two calls. */
    uint8_t *fresh;
    uint32_t fresh_size, fresh_source, fresh_crc;

    struct buf tail; /* the base's short chunk, which can only come last */
    uint32_t tail_source;

    struct buf out;    /* chunks of the map */
    bool has_head;     /* `out` has the last of them, and `stored` is complete */
    size_t head_given; /* bytes of `out` */
    uint32_t head_chunk;
};

/* Comparisons and holes have this size. Small chunks, as in tests, still get several of them. */
static inline uint32_t map_builder_block(uint32_t chunk_bytes)
{
    return chunk_bytes / 16 < 4096 ? chunk_bytes / 16 : 4096;
}

/* So many extents of old chunks keep a page within a chunk, with the new ones between them. */
static inline size_t map_builder_extents_max(uint32_t chunk_bytes)
{
    return chunk_bytes / 64;
}

void map_builder_init(struct map_builder *b, uint32_t chunk_bytes);
void map_builder_free(struct map_builder *b);

/* @chunk must stay until map_builder_end. Its name is all zeros if its bytes are. */
int map_builder_begin(struct map_builder *b, const struct named_chunk *chunk);
/* Whether the plain chunk can be stored as it is. A short one can only if the image stays plain. */
bool map_builder_takes_whole(const struct map_builder *b);
int map_builder_add_whole(struct map_builder *b, struct named_chunk *out);
/* The same for a short one that zeros follow in its memory, and that is stored with those. */
int map_builder_add_padded(struct map_builder *b, struct named_chunk *out);
/* Whether the stored form has this chunk already. */
bool map_builder_has(const struct map_builder *b, const struct chunk_id *id);
/* Whether a manifest will have room for another old chunk. */
bool map_builder_has_room(const struct map_builder *b);
int map_builder_add_old(struct map_builder *b, const struct named_chunk *old,
                        const struct map_extent *extents, size_t count, struct named_chunk *out);
/* Copies all that is neither added nor zeros into new chunks. */
int map_builder_add_rest(struct map_builder *b, struct named_chunk *out);
int map_builder_end(struct map_builder *b);
int map_builder_flush(struct map_builder *b, struct named_chunk *out);
/* Between two plain chunks: gives the chunk of new bytes, if one has begun. */
int map_builder_end_fresh(struct map_builder *b, struct named_chunk *out);

int map_builder_finish(struct map_builder *b, const uint8_t md5[16], const uint8_t sha512[64],
                       struct named_chunk *out);
/* Afterwards: the name of the manifest that the stored chunks must have. */
int map_builder_manifest(const struct map_builder *b, struct chunk_id *out);

#endif
