#include "tessera/chunk/scratch.h"

#include <string.h>

#include "chunk/file_store.h"

/* Objects are named by their content, so all scratch stores may have the same identity. */
static const uint8_t identity[16] = "scratch-store-1";

struct chunk_store *scratch_store_new(struct fs *fs, const char *dir)
{
    struct chunk_store *s = file_store_new(fs, dir, identity);
    if (s != NULL) {
        file_store_never_sync(s);
    }
    return s;
}

int scratch_store_prepare(struct chunk_store *s, struct fs *fs, const char *dir)
{
    struct chunk_owner owner;
    int rv = chunk_owner_read(fs, dir, &owner);
    if (rv == 0 && memcmp(owner.uuid, identity, sizeof identity) != 0) {
        return TSR_ECONFLICT;
    }
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT) {
        rv = fs_mkdirs(fs, dir);
        if (rv != 0) {
            return rv;
        }
        rv = file_store_write_identity(s, "scratch", 1);
    }
    if (rv != 0) {
        return rv;
    }
    return file_store_prepare(s);
}
