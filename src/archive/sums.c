#include "archive/sums.h"

#include <string.h>

#include "tessera/base/digest_names.h"
#include "tessera/base/err.h"

enum { SMALL = 64 << 20 };

static const enum digest_kind kinds[SUM_ALGOS] = {DIGEST_MD5,    DIGEST_SHA1,   DIGEST_SHA256,
                                                  DIGEST_SHA512, DIGEST_SHA384, DIGEST_BLAKE2B};

enum sum_algo sums_algo(const char *name)
{
    unsigned n = 0;
    while (n < SUM_ALGOS && strcmp(digest_names[kinds[n]].name, name) != 0) {
        n++;
    }
    return (enum sum_algo)n;
}

size_t sums_digits(enum sum_algo algo)
{
    return 2 * digest_size(kinds[algo]);
}

enum sum_algo sums_algo_of_digits(size_t digits)
{
    unsigned n = 0;
    while (n < SUM_ALGOS && sums_digits((enum sum_algo)n) != digits) {
        n++;
    }
    return (enum sum_algo)n;
}

int sums_begin(struct summing *s, unsigned lasting)
{
    *s = (struct summing){.lasting = lasting};
    s->digests[SUM_BLAKE2B] = digest_new(DIGEST_BLAKE2B); /* the system may lack it */
    for (unsigned n = 0; n < SUM_BLAKE2B; n++) {
        if ((s->digests[n] = digest_new(kinds[n])) == NULL) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

void sums_write(struct summing *s, const void *data, size_t size)
{
    s->size += size;
    for (unsigned n = 0; n < SUM_ALGOS; n++) {
        if (s->digests[n] != NULL && s->size > SMALL && (s->lasting & 1u << n) == 0) {
            digest_free(s->digests[n]);
            s->digests[n] = NULL;
        } else if (s->digests[n] != NULL) {
            digest_update(s->digests[n], data, size);
        }
    }
}

struct sums sums_end(struct summing *s)
{
    struct sums sums = {0};
    for (unsigned n = 0; n < SUM_ALGOS; n++) {
        if (s->digests[n] != NULL) {
            digest_final(s->digests[n], sums.values[n]);
            digest_free(s->digests[n]);
            s->digests[n] = NULL;
            sums.known |= 1u << n;
        }
    }
    return sums;
}
