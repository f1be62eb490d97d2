/* Uploads in pieces: an image's data arrives in pieces of 32 MiB, in any order and through any
 * host, and the upload survives interruptions.
 *
 * image_pieces_start writes one directory entry (kind "upload"), which reserves the image for this
 * upload. Before a host answers a piece, two hosts have stored it, if two answer. Each host knows
 * which pieces it has (chunk.h). One host checks the upload: it reads the pieces in order, while
 * they arrive, into the pipeline of all uploads, which hashes, inspects and replicates
 * the data, and activates it after image_pieces_seal. If the host dies, another one begins the
 * check again. docs/uploads.md describes the calls that clients make, and docs/adr/0010 gives the
 * reasons.
 *
 * Thread: the loop of the given image_ctx. Callbacks run there, and never inside the call. */
#ifndef TESSERA_IMAGE_PIECES_H
#define TESSERA_IMAGE_PIECES_H

#include <stdatomic.h>

#include "tessera/image.h"

enum { IMAGE_PIECE_BYTES = 32 * 1024 * 1024, IMAGE_CHECKS_MAX = 16 };

/* The progress of a check on this host. */
struct check_slot {
    atomic_ullong id[2]; /* the id of the upload; 0: unused */
    atomic_ullong bytes;
};

/* How long the last piece that went to a host had to wait, and until when that counts. */
struct piece_delay {
    atomic_ullong ms, until_ms;
};

/* What all loops of a host share. */
struct pieces_host {
    uint32_t piece_bytes;      /* the size of pieces in new uploads: IMAGE_PIECE_BYTES */
    _Atomic int64_t life_ms;   /* an upload expires this long after its last piece; 0 = never */
    struct chunks *chunks;     /* set by image_pieces_serve */
    bool offers_chunk_digests; /* the SHA-256 of a piece would cost this host a second pass */
    struct check_slot slots[IMAGE_CHECKS_MAX];
    atomic_ullong moving_until_ms; /* a check has read data shortly before this time */
    struct piece_delay delays[CLUSTER_HOSTS_MAX]; /* by host id, modulo their number */
    struct pieces_supervisor *_Atomic to_wake;    /* NULL: there is none, or it is being woken */
};

/* --- calls of clients ----------------------------------------------------------------------- */

enum {
    PIECES_KEEP_IMAGE = 1,    /* without it, the image is deleted if the upload expires */
    PIECES_CHUNK_DIGESTS = 2, /* the client accepts digests by chunks (docs/uploads.md) */
    PIECES_STAGE = 4, /* the data is staged for imports, and the image does not become active */
};
/* The size of the chunks if this host would give a new upload digests by chunks, and otherwise 0.
 */
uint32_t image_pieces_digest_chunk_bytes(const struct image_ctx *ctx);

/* Begins an upload of @size bytes into image @image_id. Result: the upload, as image_pieces_show
 * returns it. It is refused for the same reasons as an ordinary upload (rights, state, formats,
 * size, quota, room), and with TSR_ECONFLICT while another upload in pieces uses the image.
 * @fingerprint: 64 hexadecimal digits by which the client recognizes the upload later, or NULL. */
void image_pieces_start(struct image_ctx *ctx, const struct caller *caller, const char *image_id,
                        int64_t size, unsigned flags, const char *fingerprint, image_cb cb,
                        void *arg);
/* The upload with its pieces by host, as far as the hosts answer. With @digests: {"pieces":
 * [{"piece", "sha256"}]}. TSR_ENOENT also if the caller may not read its image, or upload to it. */
void image_pieces_show(struct image_ctx *ctx, const struct caller *caller, const char *id,
                       bool digests, image_cb cb, void *arg);
/* {"uploads": [...]}: the unfinished uploads of the caller's project that image_pieces_show would
 * show, without their pieces. */
int image_pieces_list(struct meta_view *view, const struct caller *caller, json_t **out);
/* All pieces have been sent, so the check begins. @digest: the SHA-256 over the SHA-256 of each
 * piece, in hexadecimal, or NULL. The image only becomes active with pieces that have this digest.
 * Result: the upload. TSR_ECONFLICT: pieces are missing, or they have another digest. */
void image_pieces_seal(struct image_ctx *ctx, const struct caller *caller, const char *id,
                       const char *digest, image_cb cb, void *arg);
/* Cancels the upload, even during the check. */
void image_pieces_end(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      image_cb cb, void *arg);
/* TSR_ECONFLICT while an upload in pieces uses the image. */
int image_pieces_free(struct meta_view *view, const char *image_id, struct err *err);
/* The log keeps an image `queued` while a stream (image/stream.h) stands in for a PUT, but users
 * must see what they would see during that PUT. This sets the status in the caller's copy of the
 * @record, and returns whether it has. */
bool image_pieces_show_saving(struct meta_view *view, json_t *record);
/* Whether a stream stands in for a PUT to the image: 1, 0, or an error of the store. */
int image_pieces_stream_runs(struct meta_view *view, const char *image_id);

/* --- one piece ------------------------------------------------------------------------------ */

struct image_piece;
struct image_piece_options {
    const struct caller *caller;
    const char *id; /* of the upload */
    bool granted;   /* image_stream_extend has allowed it, so the caller needs no rights */
    uint32_t number;
    const char *sha256;     /* 64 hex digits that the piece's digest must have, or NULL */
    const char *data;       /* what the body has (X-Tessera-Data); NULL: the piece as it is */
    int64_t content_length; /* -1: unknown */
    image_cb on_ready;      /* as in image_upload_options */
    void (*on_drain)(void *arg);
    void (*on_fail)(void *arg, int status, const struct err *err);
    void *arg;
};
void image_piece_start(struct image_ctx *ctx, const struct image_piece_options *options,
                       struct image_piece **out);
/* False: pause until on_drain. */
bool image_piece_write(struct image_piece *p, const void *data, size_t size);
/* The end of the body. Result: {"sha256"}; the piece is durable on its hosts. @p is gone
 * afterwards. */
void image_piece_finish(struct image_piece *p, image_cb cb, void *arg);
/* The client is gone. There is no callback. */
void image_piece_abort(struct image_piece *p);

/* --- on each host --------------------------------------------------------------------------- */

/* Serves the calls PIECE_KEEP and PIECE_LIST of other hosts. @chunks NULL: this host keeps no
 * pieces. */
void image_pieces_serve(struct peer_service *service, struct chunks *chunks,
                        struct pieces_host *host);
void image_pieces_serve_end(struct peer_service *service);

/* Runs on one loop of a host. It checks the uploads that are assigned to this host, takes over
 * those of hosts that are down, gives pieces their second copy, ends abandoned uploads, and drops
 * their pieces here. */
struct pieces_supervisor;
int pieces_supervisor_new(struct image_ctx *ctx, struct pieces_supervisor **out);
/* This host is about to stop, and copies the pieces that only it has to others. @cb runs when that
 * is done or impossible, or after @timeout_ms. It may run inside this call. */
void pieces_supervisor_leave(struct pieces_supervisor *s, uint64_t timeout_ms,
                             void (*cb)(void *arg), void *arg);
/* Leaves running checks to another host or to the next process. @cb runs once, when nothing is
 * under way; then call pieces_supervisor_free. */
void pieces_supervisor_close(struct pieces_supervisor *s, void (*cb)(void *arg), void *arg);
void pieces_supervisor_free(struct pieces_supervisor *s);

#endif
