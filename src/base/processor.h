/* Which instructions the code for SHA-256 may use. What the operator hides from OpenSSL with the
 * variable OPENSSL_ia32cap is hidden here, too, so that one switch holds for all digests. Thread:
 * any. */
#ifndef BASE_PROCESSOR_H
#define BASE_PROCESSOR_H

#include <stdbool.h>

enum processor_feature { PROCESSOR_SHA, PROCESSOR_AVX2, PROCESSOR_AVX512, PROCESSOR_FEATURES };

/* Always false on other architectures than x86-64. */
bool processor_has(enum processor_feature feature);

#endif
