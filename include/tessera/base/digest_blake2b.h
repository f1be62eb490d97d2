/* BLAKE2b with 512 bits, as b2sum computes it. Thread: as in digest.h. */
#ifndef TESSERA_BASE_DIGEST_BLAKE2B_H
#define TESSERA_BASE_DIGEST_BLAKE2B_H

#include "tessera/base/digest.h"

/* As digest_new. It is also NULL if the system's OpenSSL lacks the algorithm. */
struct digest *digest_new_blake2b(void);

#endif
