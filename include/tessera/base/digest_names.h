/* What people and other programs call the kinds of digests. Thread: any. */
#ifndef TESSERA_BASE_DIGEST_NAMES_H
#define TESSERA_BASE_DIGEST_NAMES_H

#include <stdbool.h>

#include "tessera/base/digest.h"

struct digest_name {
    const char *name; /* as in os_hash_algo */
    enum digest_kind kind;
    bool is_checksum;         /* users may give it as the checksum of an upload or an import */
    const char *spellings[2]; /* which they may use instead of the name; NULL: no more */
};

/* Indexed by the kind. A row without a name ends it. */
extern const struct digest_name digest_names[];

/* Finds a row by its name in any case. NULL: there is none. */
const struct digest_name *digest_names_find(const char *name);

#endif
