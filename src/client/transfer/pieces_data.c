/* Finds out which parts of a piece have data. Holes of the file are skipped unread. Elsewhere the
 * first bytes of a block nearly always show that it has data, so little is read twice. */
#include <stdio.h>
#include <string.h>

#include "tessera/base/sparse.h"
#include "tessera/client/pieces_data.h"
#include "tessera/sys/chunk_codec.h"

enum { FIRST = 4096, BLOCK_MIN = 64 * 1024 };
enum { SLICES = 32, SLICE_BYTES = 1024 };

/* Returns false also if the file cannot be read. The sender then meets the same error, and tells
 * the user. */
static bool reads_zero(const struct file_view *file, int64_t from, int64_t to)
{
    char data[1 << 16];
    size_t most = FIRST;
    while (from < to) {
        size_t want = to - from < (int64_t)most ? (size_t)(to - from) : most;
        long n = file_view_read(file, data, want, from);
        if (n <= 0 || !sparse_is_zero(data, (size_t)n)) {
            return false;
        }
        from += n;
        most = sizeof(data);
    }
    return true;
}

void piece_data_add(struct piece_data *d, int64_t from, int64_t to)
{
    if (d->count > 0 && d->parts[d->count - 1].to == from) {
        d->parts[d->count - 1].to = to;
    } else {
        d->parts[d->count++] = (struct piece_data_part){from, to};
    }
    d->bytes += to - from;
}

void piece_data_find(const struct file_view *file, int64_t from, int64_t to, struct piece_data *out)
{
    /* so large that there are never too many parts */
    int64_t block = (to - from + 2 * PIECE_DATA_PARTS - 1) / (2 * PIECE_DATA_PARTS);
    block = block < BLOCK_MIN ? BLOCK_MIN : block;
    *out = (struct piece_data){0};
    if (file_view_is_hole(file, from, to)) {
        return;
    }
    for (int64_t at = from; at < to; at += block) {
        int64_t end = at + block < to ? at + block : to;
        if (!file_view_is_hole(file, at, end) && !reads_zero(file, at, end)) {
            piece_data_add(out, at, end);
        }
    }
}

/* Where in the file the byte @at of all parts together is. */
static int64_t offset_of(const struct piece_data *d, int64_t at)
{
    const struct piece_data_part *part = d->parts;
    for (; at >= part->to - part->from; part++) {
        at -= part->to - part->from;
    }
    return part->from + at;
}

/* The slices have varying distances, or they would all meet the same place of a disk's clusters. */
bool piece_data_shrinks(const struct file_view *file, const struct piece_data *d)
{
    char sample[SLICES * SLICE_BYTES], frame[sizeof(sample)];
    int64_t stride = d->bytes / SLICES;
    size_t size = 0;
    for (int64_t i = 0; i < SLICES && stride >= SLICE_BYTES; i++) {
        int64_t at = offset_of(d, i * stride + i * 2654435761 % stride);
        long n = file_view_read(file, sample + size, SLICE_BYTES, at);
        size += n > 0 ? (size_t)n : 0;
    }
    return size > 0 && chunk_codec_pack(sample, size, frame) > 0;
}

void piece_data_all(int64_t from, int64_t to, struct piece_data *out)
{
    *out = (struct piece_data){0};
    piece_data_add(out, from, to);
}

void piece_data_header(const struct piece_data *d, int64_t from, char out[PIECE_DATA_HEADER])
{
    int at = snprintf(out, PIECE_DATA_HEADER, "X-Tessera-Data: %s", d->count == 0 ? "none" : "");
    for (size_t i = 0; i < d->count; i++) {
        at +=
            snprintf(out + at, PIECE_DATA_HEADER - (size_t)at, "%s%lld-%lld", i > 0 ? "," : "",
                     (long long)(d->parts[i].from - from), (long long)(d->parts[i].to - from - 1));
    }
}
