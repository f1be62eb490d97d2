/* The files of a directory of backups. An input is tried as format.json, as a chunk's file, and as
 * the data of a chunk, which must survive its compression and be refused under another name. */
#include "agents/backup/backup_objects.h"
#include "fuzz.h"
#include "tessera/base/digest.h"
#include "tessera/sys/compress.h"

enum { ROOM = 65536 };

static void try_as_format(const char *text, size_t size)
{
    char id[64];
    int rv = backup_dir_parse_format(text, size, id);
    fuzz_check(rv == 0 || rv == TSR_ECORRUPT || rv == TSR_ENOTSUP);
    fuzz_check((rv == 0) == (id[0] != '\0'));
}

static void try_as_data(const char *data, size_t size, char *out)
{
    struct chunk_id id;
    char *frame = NULL;
    size_t frame_size = 0;
    digest_of(DIGEST_SHA256, data, size, id.bytes);
    fuzz_check(compress_frame(data, size, &frame, &frame_size) == 0);
    fuzz_check(backup_objects_unpack(&id, frame, frame_size, out, ROOM) == (long)size);
    fuzz_check(memcmp(out, data, size) == 0);
    fuzz_check(backup_objects_unpack(&id, frame, frame_size - 1, out, ROOM) == TSR_ECORRUPT);
    fuzz_check(backup_objects_unpack(&id, frame, frame_size, out, size - 1) == TSR_ECORRUPT);
    id.bytes[size % sizeof(id.bytes)] ^= 1;
    fuzz_check(backup_objects_unpack(&id, frame, frame_size, out, ROOM) == TSR_ECORRUPT);
    free(frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct chunk_id nothing;
    static char out[ROOM];
    char *copy = fuzz_bytes((struct fuzz_in){data, size});
    try_as_format(copy, size);
    fuzz_check(backup_objects_unpack(&nothing, copy, size, out, ROOM) == TSR_ECORRUPT);
    if (size > 0 && size <= ROOM) {
        try_as_data(copy, size, out);
    }
    free(copy);
    return 0;
}
