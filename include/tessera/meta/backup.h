/* A backup: what the cluster knew at one moment, in one file (docs/formats.md), without image data.
 * All calls block, so use them on pool threads and at the start. */
#ifndef TESSERA_META_BACKUP_H
#define TESSERA_META_BACKUP_H

#include "tessera/meta.h"
#include "tessera/sys/fs.h"

/* Writes the whole file. @header is added to the head (borrowed; NULL: nothing). Without @secrets
 * it has only what meta/kinds.h allows of the directory, and no credentials in the URLs from which
 * images came. *size_out: the number of bytes written. TSR_ENOSPC, TSR_EIO, TSR_ECORRUPT (a record
 * of the store is damaged), ... */
int meta_backup_write(struct meta *m, const json_t *header, bool secrets, struct fs *fs,
                      struct fs_file *file, int64_t *size_out);

struct meta_backup {
    json_t *header;         /* {cluster_id, name, chunk_bytes, made_at, ...} and what was added */
    struct fsm_point point; /* of the store at that moment */
    int64_t stream_offset, stream_bytes; /* where the snapshot stream is in the file */
    uint8_t stream_sha256[32];
};
/* Reads and checks the whole file. TSR_EINVAL: it is no backup; TSR_ENOTSUP: a newer version wrote
 * it; TSR_ECORRUPT: it is damaged or incomplete. @err explains it in a sentence. */
int meta_backup_open(struct fs *fs, const char *path, struct meta_backup *out, struct err *err);
void meta_backup_close(struct meta_backup *b);
/* Calls @cb with each record of an open backup: the name of its database
 * (docs/internals/metadata.md), the kind of a directory entry (else ""), and the JSON text. False
 * ends the walk. */
typedef bool (*meta_backup_cb)(void *arg, const char *database, const char *kind,
                               const struct meta_text *record);
int meta_backup_scan(struct fs *fs, const char *path, const struct meta_backup *b,
                     meta_backup_cb cb, void *arg);

#endif
