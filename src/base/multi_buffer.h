/* SHA-256 with Intel's multi-buffer library (intel-ipsec-mb), for digest_batch.c. The library is
 * loaded at run time, so the programs also run without it. Thread: any. */
#ifndef BASE_MULTI_BUFFER_H
#define BASE_MULTI_BUFFER_H

#include "tessera/base/digest_batch.h"

/* Loads the library at the first call. NULL if it works, and otherwise why not. */
const char *multi_buffer_problem(void);
/* How many messages it hashes at once: 8 with AVX2, and 16 with AVX-512. */
size_t multi_buffer_width(void);
/* Hashes at most that many messages. False: there was no memory, and no result is valid. */
bool multi_buffer_hash(const struct digest_input *inputs, size_t count);

#endif
