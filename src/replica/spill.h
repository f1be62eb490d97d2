/* Keeps the beginning of a chunk on disk instead of in memory, for sources that take long to send
 * the rest. The file has no name, so nothing is left of it, whatever happens. */
#ifndef REPLICA_SPILL_H
#define REPLICA_SPILL_H

#include "tessera/replica.h"

/* What the client hears if spill_take fails. */
#define SPILL_LOST_TEXT "The upload was aborted: this host cannot read the part that it had stored."

/* One call at a time. Each calls @cb once, later, on the loop. A zero-initialised one is empty. */
struct spill {
    struct fs_file *file;
    size_t size; /* bytes kept */
    /* private */
    const struct replica_spill *place;
    const char *dir;
    char name[64];
    struct work work;
    void *data;
    size_t data_size;
    uint32_t crc; /* of the bytes kept */
    int status;
    void (*cb)(void *arg, int status);
    void *arg;
};
/* Appends @data, which belongs to the caller again in @cb. After a failure nothing has changed. */
void spill_add(struct spill *s, struct replica_ctx *ctx, const void *data, size_t size,
               void (*cb)(void *arg, int status), void *arg);
/* Copies everything into @buffer, unless that is NULL. Afterwards it is empty, even after a
 * failure. */
void spill_take(struct spill *s, struct replica_ctx *ctx, void *buffer,
                void (*cb)(void *arg, int status), void *arg);

/* Whether the host has such files, and room for one. */
bool spill_is_possible(const struct replica_ctx *ctx);
/* The directory for such files. */
const char *spill_dir(const struct replica_ctx *ctx);
/* Blocking. Makes an empty file that has @name only for a moment. */
int spill_make_file(struct fs *fs, const char *dir, const char *name, struct fs_file **out);
/* Blocking. Reads such a file. TSR_EIO: it does not have @size bytes with this CRC-32C. */
int spill_read_file(struct fs *fs, struct fs_file *file, void *buffer, size_t size, uint32_t crc);

#endif
