/* SHA-256 of several chunks at once. On processors without SHA instructions, Intel's multi-buffer
 * library hashes eight chunks in about the time that OpenSSL needs for two. While batches are off,
 * all functions here give the same results through OpenSSL. Thread: any. */
#ifndef TESSERA_BASE_DIGEST_BATCH_H
#define TESSERA_BASE_DIGEST_BATCH_H

#include <stdbool.h>

#include "tessera/base/digest.h"

enum {
    DIGEST_BATCH_MIN = 3, /* OpenSSL is as fast for fewer */
    DIGEST_BATCH = 8,     /* how many chunks a caller should have ready */
    DIGEST_BATCH_WIDEST = 16,
    DIGEST_METHOD_TEXT = 256,
};

/* Turns batches on if the library works, the processor has no SHA instructions, and OpenSSL is not
 * in FIPS mode. Unit tests and the simulator do not call it, so that their course does not depend
 * on the processor. */
void digest_batch_setup(void);
/* For tests: turns batches on even where they are slower, or off. Returns whether they are on. */
bool digest_batch_force(bool on);
bool digest_batch_is_on(void);
/* Says for people how this process hashes chunks, and why. Returns @out. */
const char *digest_batch_describe(char out[DIGEST_METHOD_TEXT]);
/* How many bytes the library has hashed so far. */
uint64_t digest_batch_bytes(void);
/* Whether digest_update_part (tessera/base/digest.h) needs only one pass for its two digests. */
bool digest_parts_are_cheap(void);

/* --- one thread with several chunks --------------------------------------------------------- */

struct digest_input {
    const void *data;
    size_t size;
    uint8_t *out; /* 32 bytes */
};
/* As digest_of(DIGEST_SHA256) for each of the inputs. */
void digest_batch_of_all(const struct digest_input *inputs, size_t count);

/* --- several threads: digest_queue.c -------------------------------------------------------- */

/* As digest_batch_of_all for at most DIGEST_BATCH chunks, but they share a batch with those that
 * other threads bring at the same time. It never waits for more to come. Loops get here through
 * tessera/sys/digest_work.h. */
void digest_batch_queue(const struct digest_input *inputs, size_t count);
/* The same for a thread with one chunk of a transfer that has only a few under way, such as a
 * download. A batch takes twice as long as one chunk alone, so the chunk joins none if the machine
 * has cores for all of them. */
void digest_batch_of_few(const void *data, size_t size, uint8_t out[32]);

#endif
