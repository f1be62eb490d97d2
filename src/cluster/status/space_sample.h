/* A sample of distinct chunks, in bounded memory. Pure.
 *
 * Names are digests, so the chunks with the smallest names are a random choice, in which a chunk
 * that many images use is no more likely than any other. The sample has all chunks at first.
 * Whenever it is full, it halves the range of names that it admits.
 *
 * Lifetime: set `count_max` of a zeroed one -> add -> exclude -> sort -> estimate -> free. */
#ifndef CLUSTER_STATUS_SPACE_SAMPLE_H
#define CLUSTER_STATUS_SPACE_SAMPLE_H

#include "tessera/model/manifest.h"

struct sampled_chunk {
    struct chunk_id id;
    uint32_t image; /* the caller's number for the first image that had it */
    bool excluded;
};

struct space_sample {
    size_t count_max;
    struct sampled_chunk *chunks;
    size_t count;
    unsigned halvings; /* 0: it has every chunk */
    /* private */
    size_t capacity;
    uint32_t *slots; /* a hash table of twice the capacity: positions in `chunks`, plus 1 */
};

/* 0 or TSR_ENOMEM. */
int space_sample_add(struct space_sample *s, const struct manifest *m, uint32_t image);
/* The chunks of @m no longer count. */
void space_sample_exclude(struct space_sample *s, const struct manifest *m);
/* Leaves at most @count_max of the chunks that count, in the order of their names. */
void space_sample_sort(struct space_sample *s, size_t count_max);
/* Whether the first chunks, which take @bytes, are enough for an estimate. */
bool space_sample_suffices(int64_t bytes, uint32_t chunk_bytes);
/* The room of all chunks, if the first @measured of the sorted sample take @bytes. */
int64_t space_sample_estimate(const struct space_sample *s, size_t measured, int64_t bytes);
void space_sample_free(struct space_sample *s);

#endif
