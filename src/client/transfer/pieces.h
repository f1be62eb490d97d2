/* tessera image upload, in pieces (docs/uploads.md): sends several at a time through several hosts,
 * and continues where an earlier run was interrupted. The file is hashed first, and only pieces
 * with those digests are sent, kept from an earlier run, or accepted as the image's data.
 *
 * A function that returns an error code has told the observer its cause. */
#ifndef CLIENT_TRANSFER_PIECES_H
#define CLIENT_TRANSFER_PIECES_H

#include <stdatomic.h>

#include "client/transfer/pieces_sums.h"
#include "client/transfer/send_limit.h"
#include "client/transfer/stall.h"
#include "tessera/client/connection.h"

enum { PIECES_FROM = 32 * 1024 * 1024 };  /* smaller files are not worth continuing */
enum { PIECES_USUAL = 32 * 1024 * 1024 }; /* the size of the pieces in a fingerprint */
enum { PIECES_FINGERPRINT_HALF = 32, PIECES_FINGERPRINT = 2 * PIECES_FINGERPRINT_HALF + 1 };

/* An upload into one image. */
struct pieces {
    struct connection *conn;
    struct file_view file;
    const char *path;
    int64_t size;
    char id[64], image[64];
    char options[PIECES_FINGERPRINT_HALF + 1]; /* a digest of the new image's fields, or "" */
    json_t *upload; /* as the service last told it; NULL: that is still to be asked */
    bool sealed;    /* by this run */
    bool keeps;     /* the image stays if nobody continues the upload */
    bool undone;    /* what ends early is not continued: the caller deletes the image, also after a
                       signal (interrupt_catch) */
    unsigned looks; /* at its check */
    struct send_limit limit;
    atomic_bool records_passed; /* a compressed piece was stored */
    unsigned records_cuts;      /* rounds in which one was cut off */
    struct stall stall;
    struct piece_sums sums;
    bool verified; /* the caller has brought the sums, of bytes that have passed its checks */
    bool exported; /* it is a disk of an export, whose command names its leftovers itself */
    bool joins;    /* an earlier run has made the image, and perhaps begun its upload */
    int64_t
        offered_chunk_bytes; /* with which the service offers digests by chunks; 0: it does not */
    int64_t confirmed;       /* bytes of pieces whose digest a host has confirmed to this run */
    bool resumed;            /* another run began the upload */
    bool anonymous;          /* that run did not say for which file */
    bool hash_failed;
    bool read_twice; /* the file was compared with its sums */
    bool changed;    /* the file did */
    bool foreign;    /* the upload or its image has data of another client, and is left to it */
};

enum pieces_found { PIECES_FOUND, PIECES_NONE, PIECES_NOT_TAKEN, PIECES_NO_ANSWER };
/* Looks for an unfinished upload of this file. Its image must be exactly as the fields @image would
 * make a new one, or have begun so, or else be p->image if that is set.
 * PIECES_FOUND: the ids of upload and image are
 * set; PIECES_NOT_TAKEN: the service does not accept pieces; PIECES_NO_ANSWER: nobody can tell, and
 * the observer knows why. */
enum pieces_found pieces_find(struct pieces *p, const json_t *image);
/* Asks for the unfinished uploads of the project @owner, or with NULL of the caller's. Returns as
 * connection_try. */
int pieces_list_uploads(struct connection *conn, const char *owner, json_t **answer_out);
/* Asks with which size the service offers digests by chunks. 0: it does not. */
int64_t pieces_offered_chunk_bytes(struct connection *conn);
/* Makes p->sums those of pieces of this size, by chunks unless @chunk_bytes is 0. Tells the reason
 * for a failure, once. */
int pieces_hash(struct pieces *p, int64_t piece_bytes, int64_t chunk_bytes);
/* The pass for a checksum, as piece_sums_read_along. If the file will go in pieces, @sums gets
 * their sums for p->sums, so that the bytes which were checked are the ones that are sent. The
 * caller sets only its chunk_bytes. It may be NULL. */
int pieces_read_for_checksum(const struct file_view *file, int64_t size, piece_sums_take_fn take,
                             void *arg, struct piece_sums *sums);
/* A new one, into p->image. With p->joins, it may be the one that the image has already.
 * @fields: those of that image, to free what a killed stream holds (abandoned.h), or NULL. */
int pieces_begin(struct pieces *p, const json_t *fields);
/* Sends what is missing, and waits until the image is active. 0: the image has exactly the
 * file.  *useless_out: nobody can use the image. */
int pieces_send(struct pieces *p, bool *useless_out);
void pieces_free(struct pieces *p);

/* --- between the parts ---------------------------------------------------------------------- */
/* Makes a call about the upload, to the same host as before or to another one that answers. Returns
 * the HTTP status, or a negative code. */
int pieces_ask(struct pieces *p, const char *method, const char *more, const json_t *body,
               json_t **out);
/* The fingerprint for a new upload, once p->sums is made. Returns @out. */
const char *pieces_fingerprint(const struct pieces *p, char out[PIECES_FINGERPRINT]);
/* Continues the upload @id if it is of this file, and otherwise fails with p->foreign. */
int pieces_join(struct pieces *p, const char *id);
/* Sends everything that is missing once. 0: ask again. *moved_out: some pieces arrived. */
int pieces_round(struct pieces *p, bool *moved_out, bool *useless_out);
/* Reports a refusal, and what helps. Returns the error code. */
int pieces_refused(const struct pieces *p, int status, const json_t *answer);

/* --- pieces_compare.c ------------------------------------------------------------------------- */
/* Reports that the file has changed. */
int pieces_changed(struct pieces *p);
/* Reports the @code of range_digest. */
int pieces_unreadable(struct pieces *p, int code);
/* A quick look: whether the file has another size or time of modification than at the start. */
bool pieces_file_changed(const struct pieces *p);
/* 0: the file still has p->sums. It is read again if it may have been written to. */
int pieces_compare_file(struct pieces *p);
/* 0: no host lists a piece with other data. The seal and the result are compared as well. */
int pieces_compare_sent(struct pieces *p);
/* 0: a complete upload with this @digest has exactly the file. */
int pieces_compare_digest(struct pieces *p, const char *digest);
/* The same for its active @image, for when the upload shows no digest. */
int pieces_compare_image(struct pieces *p, const json_t *image);
/* Borrowed; NULL: the image has none. */
const char *image_sha512(const json_t *image);

#endif
