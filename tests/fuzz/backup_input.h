/* Makes a backup file of a fuzzer's input: a mode, then the file as it is; or a head and a stream
 * around which a file with right checksums is made. */
#ifndef FUZZ_BACKUP_INPUT_H
#define FUZZ_BACKUP_INPUT_H

#include "fuzz.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/sys/fs.h"

static inline void make_file(struct fuzz_in in, struct buf *out)
{
    uint8_t sum[DIGEST_MAX];
    struct fuzz_in head = fuzz_take(&in, fuzz_uint(&in, 2));
    buf_append(out, "TSRBACK1", 8);
    buf_put_u32(out, 1);
    buf_put_u32(out, (uint32_t)head.size);
    buf_append(out, head.data, head.size);
    size_t from = out->size;
    buf_append(out, in.data, in.size);
    digest_of(DIGEST_SHA256, out->data + from, out->size - from, sum);
    buf_append(out, sum, 32); /* the stream's own */
    digest_of(DIGEST_SHA256, out->data, out->size, sum);
    buf_append(out, sum, 32);
    fuzz_check(!out->failed);
}

static inline void backup_input_write(struct fuzz_in in, struct fs *fs, const char *path)
{
    struct buf file = {0};
    if (fuzz_u8(&in) % 2 == 0) {
        buf_append(&file, in.data, in.size);
    } else {
        make_file(in, &file);
    }
    fuzz_check(fs_write_file(fs, path, file.data, file.size) == 0);
    buf_free(&file);
}

#endif
