/* The checksums of a file, computed before it is known which of them a manifest will ask for. */
#ifndef ARCHIVE_SUMS_H
#define ARCHIVE_SUMS_H

#include <stdbool.h>

#include "tessera/base/digest.h"

/* A set of algorithms has the bit 1 << algorithm for each. */
enum sum_algo { SUM_MD5, SUM_SHA1, SUM_SHA256, SUM_SHA512, SUM_SHA384, SUM_BLAKE2B, SUM_ALGOS };
enum { SUMS_ALL = (1 << SUM_ALGOS) - 1, SUMS_COMMON = (1 << SUM_SHA384) - 1 };

struct sums {
    unsigned known;
    uint8_t values[SUM_ALGOS][DIGEST_MAX];
};

/* It begins as zeros. */
struct summing {
    struct digest *digests[SUM_ALGOS];
    unsigned lasting;
    uint64_t size;
};

/* SUM_ALGOS: none has this name. */
enum sum_algo sums_algo(const char *name);
/* The first whose checksums have so many hexadecimal digits, or SUM_ALGOS. */
enum sum_algo sums_algo_of_digits(size_t digits);
size_t sums_digits(enum sum_algo algo);
/* A small file gets all checksums, and one of more than 64 MiB only @lasting. TSR_ENOMEM. */
int sums_begin(struct summing *s, unsigned lasting);
void sums_write(struct summing *s, const void *data, size_t size);
/* Also frees @s, which may be begun again. */
struct sums sums_end(struct summing *s);

#endif
