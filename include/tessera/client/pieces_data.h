/* The parts of a piece that are more than zeros: only these are sent (X-Tessera-Data in
 * docs/uploads.md). */
#ifndef TESSERA_CLIENT_PIECES_DATA_H
#define TESSERA_CLIENT_PIECES_DATA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/sys/file_view.h"

enum { PIECE_DATA_PARTS = 128, PIECE_DATA_HEADER = 32 + PIECE_DATA_PARTS * 22 };

struct piece_data_part {
    int64_t from, to; /* in the file; to: the byte after the last one */
};
struct piece_data {
    struct piece_data_part parts[PIECE_DATA_PARTS];
    size_t count;
    int64_t bytes; /* in all of them */
};
/* Of the bytes from @from to before @to of a file. */
void piece_data_find(const struct file_view *file, int64_t from, int64_t to,
                     struct piece_data *out);
/* Whether a small sample of the parts can be compressed. */
bool piece_data_shrinks(const struct file_view *file, const struct piece_data *d);
/* Adds a part behind the others. Parts that touch become one. */
void piece_data_add(struct piece_data *d, int64_t from, int64_t to);
/* As if there were no zeros. */
void piece_data_all(int64_t from, int64_t to, struct piece_data *out);
/* @from: where the piece begins. */
void piece_data_header(const struct piece_data *d, int64_t from, char out[PIECE_DATA_HEADER]);

#endif
