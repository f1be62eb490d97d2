/* Compares an image with its base, one plain chunk after the other, and gives its stored form.
 *
 * It does no I/O. comparison_run works until it needs a chunk of the base, has a chunk to store, or
 * is done. So its owner never has more than one chunk of the base. Pure. Thread: one owner at a
 * time, which may not be a loop during comparison_run. */
#ifndef IMAGE_COMPARE_COMPARISON_H
#define IMAGE_COMPARE_COMPARISON_H

#include "image/compare/base_view.h"
#include "image/compare/map_builder.h"

enum comparison_phase {
    COMPARISON_IDLE,
    COMPARISON_NAMING,
    COMPARISON_LOCATING,
    COMPARISON_MATCHING,
    COMPARISON_FILLING,
    COMPARISON_FLUSHING,
    COMPARISON_STOPPING,
    COMPARISON_FINISHING,
};

struct comparison {
    struct map_builder builder;
    struct base_view base;
    struct qcow2_hints tables;
    enum comparison_phase phase;
    uint8_t md5[16], sha512[64];
    unsigned poor;  /* for so many chunks in a row, little has matched */
    bool suspended; /* it keeps the base, but does not use it */
    bool stopped;   /* comparison_stop was called */

    /* of the present plain chunk */
    struct named_chunk chunk;
    bool named;
    struct buf hints, candidates;
    size_t hint;
    uint32_t hint_done; /* bytes */
    unsigned lookups;
    uint32_t chosen[MAP_OLD_SOURCES_MAX]; /* stored chunks of the base */
    size_t weights[MAP_OLD_SOURCES_MAX];  /* how many bytes of each are compared */
    unsigned chosen_count, chosen_done;
    size_t compared, matched; /* bytes */
    bool whole;
};

struct comparison_step {
    /* 0: what was begun is done. TSR_EAGAIN: run again. Otherwise as in map_builder.h. */
    int status;
    struct named_chunk store; /* to be stored first, if there is one; valid until the next run */
    bool needs;               /* the next run needs the base's stored chunk `number` */
    uint32_t number;
    size_t compares; /* so many bytes of that; 0: it only looks something up */
};

/* Borrows the base's manifest, and its map if it has one, until comparison_drop_base. */
void comparison_init(struct comparison *c, const struct manifest *stored,
                     const struct image_map *map);
void comparison_free(struct comparison *c);
/* Between two runs: goes on without the base. */
void comparison_drop_base(struct comparison *c);
/* Between two runs: the same, until comparison_resume. */
void comparison_suspend(struct comparison *c);
/* Between two plain chunks. This also undoes comparison_stop. */
void comparison_resume(struct comparison *c);
/* Between two runs: the needed chunk cannot be read. False: give the base up. */
bool comparison_chunk_failed(struct comparison *c);

/* Begins the next plain chunk, which must stay until it is done. Only the last may be short. @id is
 * its name, or NULL. */
void comparison_add(struct comparison *c, const void *data, size_t size, const struct chunk_id *id);
/* Whether that chunk is still needed, other than as the last run's `store`. */
bool comparison_needs_chunk(const struct comparison *c);
/* Without the base: begins to store the unfinished chunk of new bytes. All further plain
 * chunks are stored as they are, so builder.fresh is not needed any more. A short one must then be
 * followed by zeros, up to the size of a chunk. */
void comparison_stop(struct comparison *c);
/* Begins the end, with the digests of the whole image. */
void comparison_finish(struct comparison *c, const uint8_t md5[16], const uint8_t sha512[64]);
/* @lent: the chunk that the last step needed, or NULL. It must stay until `store` was stored. */
struct comparison_step comparison_run(struct comparison *c, const void *lent);

#endif
