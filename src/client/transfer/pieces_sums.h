/* The SHA-256 of each piece of a file, and the digest over all of them (docs/uploads.md). */
#ifndef CLIENT_TRANSFER_PIECES_SUMS_H
#define CLIENT_TRANSFER_PIECES_SUMS_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/digest.h"
#include "tessera/base/json.h"
#include "tessera/client/meter.h"
#include "tessera/sys/file_view.h"

enum { SUM_BYTES = 32, SUM_TEXT = 2 * SUM_BYTES + 1, DIGEST_TEXT = 2 * DIGEST_MAX + 1 };

/* A zeroed one has no sums. */
struct piece_sums {
    int64_t piece_bytes;
    int64_t chunk_bytes; /* of digests by chunks; 0: a piece has the SHA-256 of its bytes */
    size_t count;
    uint8_t (*sha256)[SUM_BYTES];
    char digest[SUM_TEXT];
    int64_t data_bytes; /* at least so many are not in runs of zeros; piece_sums_add counts them */
};

/* The digest of the bytes from @from to before @to, in hexadecimal. Returns 0, TSR_EEOF if the file
 * is shorter, TSR_ECANCELED after a signal (interrupt.h), or why it cannot be read. @meter may be
 * NULL. */
int range_digest(const struct file_view *file, int64_t from, int64_t to, enum digest_kind kind,
                 struct meter *meter, char out[DIGEST_TEXT]);
/* Reads the first @size bytes of a file on several threads, and skips pieces that are holes.
 * Returns as range_digest. After 0, free @out with piece_sums_free. */
int piece_sums_read(const struct file_view *file, int64_t size, int64_t piece_bytes,
                    int64_t chunk_bytes, struct meter *meter, struct piece_sums *out);
/* Reads the piece from @from to before @to again, and writes its sum as @sums would have it. */
int piece_sums_read_one(const struct piece_sums *sums, const struct file_view *file, int64_t from,
                        int64_t to, char out[DIGEST_TEXT]);
/* For data that streams by: adds the sum of the next piece to @sums, which begin with only their
 * two sizes. The @last piece completes the digest. */
int piece_sums_add(struct piece_sums *sums, const void *piece, size_t size, bool last);
/* The pass for a checksum: gives the first @size bytes of a file to @take, in order, while another
 * thread adds the same bytes to @sums as piece_sums_add does. @sums may be NULL, and are empty
 * after a failure. Returns as range_digest. */
typedef void (*piece_sums_take_fn)(void *arg, const void *data, size_t size);
int piece_sums_read_along(struct piece_sums *sums, const struct file_view *file, int64_t size,
                          struct meter *meter, piece_sums_take_fn take, void *arg);
void piece_sums_free(struct piece_sums *sums);
void piece_sums_text(const struct piece_sums *sums, size_t number, char out[SUM_TEXT]);
/* Whether each of @pieces, [{"piece", "sha256"}], is that piece of the file. */
bool piece_sums_match(const struct piece_sums *sums, const json_t *pieces);

#endif
