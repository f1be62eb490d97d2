#include "tessera/base/digest_names.h"

#include "tessera/base/str.h"

const struct digest_name digest_names[] = {
    [DIGEST_MD5] = {"md5", DIGEST_MD5, true, {NULL}},
    [DIGEST_SHA1] = {"sha1", DIGEST_SHA1, true, {"sha-1"}},
    [DIGEST_SHA256] = {"sha256", DIGEST_SHA256, true, {"sha-256", "sha2-256"}},
    [DIGEST_SHA512] = {"sha512", DIGEST_SHA512, true, {"sha-512", "sha2-512"}},
    [DIGEST_SHA224] = {"sha224", DIGEST_SHA224, false, {NULL}},
    [DIGEST_SHA384] = {"sha384", DIGEST_SHA384, false, {NULL}},
    [DIGEST_BLAKE2B] = {"blake2b", DIGEST_BLAKE2B, false, {NULL}},
    {0},
};

const struct digest_name *digest_names_find(const char *name)
{
    for (const struct digest_name *row = digest_names; row->name != NULL; row++) {
        if (str_ieq(row->name, name)) {
            return row;
        }
    }
    return NULL;
}
