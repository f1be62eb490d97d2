/* An older release sees only plain files, and would take all packed chunks for lost. So two marks
 * are durable before the first packed file: that of data_dir, at which such a release exits, and
 * that in the identity of the disk, which may be moved to another host (file_store.c). */
#include "tessera/chunk/packing.h"

#include "chunk/chunks.h"
#include "chunk/file_store.h"
#include "tessera/base/log.h"
#include "tessera/base/sparse.h"
#include "tessera/chunk/disks.h"
#include "tessera/sys/chunk_codec.h"
#include "tessera/sys/compress.h"

void chunks_set_packing(struct chunks *c, bool on)
{
    c->packing = on;
}

bool chunks_packing(const struct chunks *c)
{
    return c != NULL && c->packing;
}

bool chunks_have_packed(const struct chunks *c)
{
    return c->marked;
}

size_t chunk_room(size_t plain_room, size_t frame_size)
{
    size_t blocks = (frame_size + CHUNK_FILE_TRAILER + SPARSE_BLOCK - 1) / SPARSE_BLOCK;
    return frame_size > 0 && blocks * SPARSE_BLOCK < plain_room ? blocks * SPARSE_BLOCK
                                                                : plain_room;
}

bool chunk_packing_saves(size_t plain_room, size_t frame_size)
{
    return frame_size + CHUNK_FILE_TRAILER < plain_room;
}

static bool mark_data_dir(struct chunks *c)
{
    const struct chunks_options *o = &c->options;
    if (!c->marked && (o->mark_packed == NULL || o->mark_packed(o->arg) == 0)) {
        c->marked = true;
    }
    return c->marked;
}

void packing_follow_disks(struct chunks *c)
{
    struct chunk_store *stores[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, stores); i > 0; i--) {
        if (file_store_is_marked(stores[i - 1])) {
            (void)mark_data_dir(c); /* the next look at the disks tries again */
            return;
        }
    }
}

static bool file_is_good(const struct chunk_put *put, const void *file, size_t frame_size)
{
    int rv = 0;
    if (put->frame == NULL || put->check == FRAME_CHECK_HERE) {
        rv = compress_check(file, frame_size, put->data, put->size);
    } else if (put->has_frame_crc && !chunk_file_continues(file, frame_size, put->frame_crc)) {
        rv = TSR_ECORRUPT;
    }
    if (rv == TSR_ECORRUPT) {
        log_error("chunk", "compressing a chunk changed its bytes, so %s: check this host's memory",
                  put->data != NULL ? "it is stored uncompressed" : "it must be sent again");
    }
    return rv == 0;
}

bool packing_make_file(struct chunks *c, const struct chunk_put *put, size_t plain_room,
                       struct chunk_frame *file_out)
{
    if (!c->packing) {
        return false;
    }
    frame_auto_t own = {0};
    const void *frame = put->frame;
    size_t frame_size = put->frame_size;
    if (frame == NULL) {
        own = chunk_codec_pack_frame(put->data, put->size);
        frame = own.data;
        frame_size = own.size;
    }
    if (frame == NULL || !chunk_packing_saves(plain_room, frame_size) || !mark_data_dir(c)) {
        return false;
    }
    void *file = chunk_file_make(frame, frame_size, put->size);
    *file_out = (struct chunk_frame){file, frame_size + CHUNK_FILE_TRAILER};
    frame_memory_put(&own); /* the check needs as much again */
    return file != NULL && file_is_good(put, file, frame_size);
}
