/* Asks a cluster which chunks of a manifest it lacks, and sends only those. Restores and mirrors
 * both do that, and differ in where they get a chunk. Calls block and print nothing. */
#ifndef TESSERA_CLIENT_MISSING_CHUNKS_H
#define TESSERA_CLIENT_MISSING_CHUNKS_H

#include "tessera/client.h"
#include "tessera/model/manifest.h"

/* The chunks that one request sends, among the @count from @first on. */
struct chunk_choice {
    uint32_t first, count;
    bool *chosen; /* `count` flags; NULL: all, also zeros and repeats */
};
bool missing_chunks_is_chosen(const struct chunk_choice *choice, uint32_t n);

/* The caller sets the members above "out", and zeroes the others. */
struct missing_chunks {
    struct site_link *link; /* requests are repeated as its policy says */
    const struct manifest *manifest;
    /* Sees each choice before it is sent, and may refuse it or clear some of its flags. */
    int (*approve)(void *arg, struct chunk_choice *choice, struct err *err);
    /* Gives chunk @n, which must stay until the next call. The first one of a choice is read before
     * its request begins, and the others follow in their order. */
    int (*read)(void *arg, const struct chunk_choice *choice, uint32_t n, const void **data_out,
                struct err *err);
    /* NULL, or where `read` also leaves the chunk's zstd frame, which is sent if it is shorter. */
    const struct buf *frame;
    void *arg;
    /* out */
    int64_t had_bytes;  /* what the cluster had at the last call's first request, without zeros */
    int64_t sent_bytes; /* plain bytes, in all calls */
    bool source_failed; /* the last call's error is that of `approve` or `read` */
};

/* These fail with a sentence in @err, and with TSR_ENOSPC, TSR_ECONFLICT, a code of site_refusal,
 * or that of the connection or the source. */

/* Gives @image, whose record names the manifest, its replicas again. A cluster that does not say
 * what it lacks gets all the data. */
int missing_chunks_refill(struct missing_chunks *t, const char *image, struct err *err);
/* Sends all the data as the body of one PUT, which is never repeated. */
int missing_chunks_put_all(struct missing_chunks *t, const char *path, struct err *err);

/* One piece of an upload that was begun by this manifest. */
struct manifest_piece {
    const char *upload;
    int64_t number, piece_bytes;
};
/* Only makes the cluster keep what it has of the piece. */
int missing_chunks_reserve_piece(struct missing_chunks *t, const struct manifest_piece *piece,
                                 struct err *err);
int missing_chunks_send_piece(struct missing_chunks *t, const struct manifest_piece *piece,
                              struct err *err);

/* Whether this HTTP status of a first request means that only the released routes can be used. */
bool missing_chunks_is_declined(int status);
/* Pure. Sets one flag in @chosen for each distinct chunk of @m that a cluster's @answer lists, and
 * returns the bytes of those that it does not list, without zeros. TSR_EPROTO. */
int64_t missing_chunks_choose(const struct manifest *m, const json_t *answer, bool *chosen);

#endif
