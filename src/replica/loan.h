/* Borrows one verified chunk of a stored image for a moment.
 *
 * A borrower has one loan at a time, and ends it without waiting for a client or for other memory.
 * The chunk then stays among the shared chunks while nobody needs its room, so the next loan often
 * costs nothing. Thread: the loop of the image's context. */
#ifndef REPLICA_LOAN_H
#define REPLICA_LOAN_H

#include "replica/stored_image.h"

enum loan_flags {
    LOAN_HASHED = 1,     /* hash the copy here even if it was verified before */
    LOAN_WITH_FRAME = 2, /* keep the frame, if the chunk is unpacked from one now */
    LOAN_MINOR = 4,      /* little of it is needed now, and more will be soon */
};

/* LOAN_MINOR or 0, for a loan of which so many @bytes are needed. */
static inline unsigned loan_flags_for(const struct stored_image *image, size_t bytes)
{
    return bytes < image->ctx->chunk_bytes / 4 ? LOAN_MINOR : 0;
}

struct loan;
/* Runs once, from the loop. The errors are those of replica_reader_next. */
typedef void (*loan_cb)(void *arg, int status, const void *data);
/* NULL: out of memory. */
struct loan *loan_start(struct stored_image *image, uint32_t n, unsigned flags, loan_cb cb,
                        void *arg);
/* Valid until the loan ends. Its data may be NULL. */
struct chunk_frame loan_frame(const struct loan *loan);
/* After the callback: the borrower will not need this chunk again. */
void loan_mark_used_up(struct loan *loan);
/* Each loan ends with this call: before, in or after its callback. After the callback, that may be
 * later than the close of the image. @loan may be NULL. */
void loan_end(struct loan *loan);

#endif
