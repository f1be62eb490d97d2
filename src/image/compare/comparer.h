/* The stage of the pipeline that compares a snapshot with its base. It takes the image's bytes in
 * the writer's place, and gives the writer the stored form (ADR 0030).
 *
 * Trouble with the base never fails it. It then stores the rest, or all, as it is. Private to
 * image/. Thread: the loop of the image_ctx. Only comparer_close may call back inside the call. */
#ifndef IMAGE_COMPARE_COMPARER_H
#define IMAGE_COMPARE_COMPARER_H

#include "image/compare/base.h"

#define COMPARER_FAILED_CHECK \
    "The image was not stored, because the list of its blocks failed a check. Send it again."

/* What the writer cannot know of an image whose stored form it has got. */
struct comparer_result {
    bool compared; /* false: the writer has got the image itself, and the rest is unset */
    bool mapped;
    struct chunk_id manifest; /* that the writer must seal */
    char checksum[33], sha512[129];
    uint64_t all_bytes, new_bytes; /* as in struct map_builder */
};

struct comparer;
struct comparer_options {
    const struct base *base; /* these three must stay until the stage is closed */
    const char *image, *project;
    struct replica_writer *writer; /* it has got nothing yet */
    struct pool *pool;
    void (*on_drain)(void *arg); /* a write has returned false, and the source may continue */
    /* After comparer_finish, when the writer has everything. An error may also come before that:
     * TSR_EUNAVAILABLE if the map has failed its check or a silent source has blocked other
     * uploads, TSR_EIO if a temporary file cannot be read, or TSR_ENOMEM. */
    void (*on_end)(void *arg, int status, const struct comparer_result *result,
                   const struct err *err);
    void *arg;
};
/* NULL: out of memory. */
struct comparer *comparer_new(struct image_ctx *ctx, const struct comparer_options *options);
/* As replica_writer_write and replica_writer_next_is. */
bool comparer_write(struct comparer *s, const void *data, size_t size);
void comparer_next_is(struct comparer *s, const struct chunk_id *chunk);
void comparer_hash_on(struct comparer *s, struct pool *pool);
/* The owner passes the writer's on_drain on. */
void comparer_writer_drained(struct comparer *s);
void comparer_finish(struct comparer *s);
/* From now on it uses neither the writer nor the callbacks. @cb runs when it is freed, which
 * is after the writer has stored or dropped its chunks. */
void comparer_close(struct comparer *s, void (*cb)(void *arg));

#endif
