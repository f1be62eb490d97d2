/* The backup file, which the daemon and the command both read (docs/formats.md):
 *
 *   "TSRBACK1" | u32 version | u32 size of the head | head: JSON text
 *   a stream of the store (model/stream.h)
 *   SHA-256 of everything before
 *
 * All calls block. */
#ifndef TESSERA_MODEL_BACKUP_FILE_H
#define TESSERA_MODEL_BACKUP_FILE_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"
#include "tessera/model/stream.h"

/* Puts up to @size further bytes of the stream into @out. Returns their number, 0 at the end, or an
 * error. */
typedef long (*backup_source_fn)(void *arg, void *out, size_t size);
/* Writes the whole file, without syncing it. */
int backup_file_write(struct fs *fs, struct fs_file *file, const json_t *head,
                      backup_source_fn source, void *arg, int64_t *size_out);

struct backup_file {
    json_t *header;
    struct stream_point point;
    int64_t stream_offset, stream_bytes;
    uint8_t stream_sha256[32];
    uint8_t sha256[32]; /* the one at the file's end */
};
/* Reads and checks the whole file. TSR_EINVAL: it is no backup; TSR_ENOTSUP: a newer version wrote
 * it; TSR_ECORRUPT: it is damaged or incomplete. @err explains it in a sentence. The caller
 * releases out->header in any case: after a failure it is NULL, or a head that was not verified. */
int backup_file_open(struct fs *fs, const char *path, struct backup_file *out, struct err *err);

struct backup_record {
    unsigned db;      /* STREAM_DB_... */
    const char *kind; /* of a directory entry, else "" */
    const char *text; /* JSON */
    size_t size;
};
/* Calls @cb with each record of a file that was opened, until it returns false. */
typedef bool (*backup_record_cb)(void *arg, const struct backup_record *record);
int backup_file_scan(struct fs *fs, const char *path, const struct backup_file *b,
                     backup_record_cb cb, void *arg);

#endif
