/* The one way in for image data (ADR 0013): it is verified, inspected, cut and hashed, sent to the
 * hosts, sealed there, and activated. A source owns the pipeline and brings the bytes.
 *
 *   state       what happens                                   leaves by           to
 *   NEW         the source checks its request, picks hosts     pipeline_open       OPEN
 *   OPEN        bytes arrive                                   pipeline_finish     VERIFYING
 *   VERIFYING   verdict, checksums and signature               (all are good)      SEALING
 *   SEALING     the hosts make the data durable                on_sealed           SEALED
 *   SEALED      the source does what it must do first          pipeline_activate   ACTIVATING
 *   ACTIVATING  more replicas if needed; the log's command     on_active           STOPPED
 *   FAILING     the failure waits for the loop                 on_fail             STOPPED
 *   STOPPED     nothing; the hosts still keep the data         pipeline_close
 *
 * On its way, a snapshot may be compared with an earlier one (image/compare/comparer.h).
 *
 * A failure leads from each of the first six states to FAILING, and pipeline_stop from any state to
 * STOPPED. A pipeline without hosts only verifies and inspects. That is for data that is stored
 * already, or that will be converted.
 *
 * Private to image/. Thread: the loop of the image_ctx. Callbacks never run inside a call. */
#ifndef IMAGE_UPLOAD_PIPELINE_H
#define IMAGE_UPLOAD_PIPELINE_H

#include "image/upload/hosts.h"
#include "image/upload/inspection.h"
#include "image/upload/verifier.h"
#include "tessera/base/id.h"

/* What the pipeline needs of an image's record. */
struct pipeline_image {
    char owner[IDENTITY_ID_MAX + 1];
    struct declared declared;
    struct signature signature;
};
/* Returns TSR_EINVAL if the properties of a signature make no sense. The rest is set even then. */
int pipeline_image_of(const struct image_ctx *ctx, const json_t *record, struct pipeline_image *out,
                      struct err *err);
/* The same for the image @id as the store knows it now. TSR_EGONE: it was deleted. */
int pipeline_image_read(struct image_ctx *ctx, const char *id, struct pipeline_image *out,
                        struct err *err);
/* Whether the same data gets the same verdict for both. */
bool pipeline_image_equal(const struct pipeline_image *a, const struct pipeline_image *b);
/* Makes the id of a new session of this process. */
void pipeline_session_id(struct image_ctx *ctx, uint8_t out[SESSION_ID_SIZE]);

enum pipeline_data {
    PIPELINE_IMAGE,  /* all data of an image */
    PIPELINE_STAGED, /* data that its import will verify and inspect */
    PIPELINE_PIECE,  /* a part, which gets one SHA-256 and no final verdict */
};

struct pipeline;
struct pipeline_options {
    enum pipeline_data data;
    bool chunk_digests; /* the SHA-256 of a piece is that of the names of its chunks */
    bool without_runs;  /* as in replica_writer_options */
    bool refills;       /* see replica_writer_refills */
    bool admitted;      /* the image had this data before, so image_size_cap does not apply */
    /* Not NULL: the bytes are the stored form of this image, which is checked after the seal. */
    const struct image_stored_form *stored_form;
    const char *image_id, *request; /* @request is for logs, and may be NULL */
    const char *project; /* whose shares it uses; NULL: the owner of the image that it is given */
    const uint8_t *session; /* NULL: a new one */
    /* The upload's session owns the image, whose formats cannot change any more. @image is NULL for
     * staged data. An error fails the pipeline. */
    int (*on_begun)(void *arg, const struct pipeline_image *image, struct err *err);
    void (*on_drain)(void *arg); /* a write has asked for a pause, and the source may continue */
    /* Whether to wait although the disks are full. NULL: the ledger decides. */
    bool (*on_full)(void *arg);
    void (*on_sealed)(void *arg); /* NULL: the upload's session activates the data at once */
    void (*on_active)(void *arg);
    void (*on_fail)(void *arg, int status, const struct err *err);
    void *arg;
};
/* Copies what @options point to. NULL: out of memory. */
struct pipeline *pipeline_new(struct image_ctx *ctx, const struct pipeline_options *options);

/* Chooses the hosts, before the first byte is stored. The session has reserved @size bytes of
 * quota, or -1: the pipeline reserves it as the data arrives. Returns TSR_ENOSPC or
 * TSR_EUNAVAILABLE. */
int pipeline_place(struct pipeline *p, const struct pipeline_image *image, int64_t size,
                   struct err *err);
/* Uses hosts that the source has chosen. */
void pipeline_place_on(struct pipeline *p, const struct upload_hosts *hosts);
/* @image NULL: nothing is inspected. Copies @expected, which may be NULL. */
int pipeline_open(struct pipeline *p, const struct pipeline_image *image,
                  const struct expected_digests *expected);

/* Takes the next bytes. False: pause until on_drain, or on_fail. */
bool pipeline_write(struct pipeline *p, const void *data, size_t size);
/* The two halves of pipeline_write, for a source that unpacks between them: the bytes as they
 * arrived, which are verified, and the bytes of the image. */
bool pipeline_receive(struct pipeline *p, const void *data, size_t size);
bool pipeline_store(struct pipeline *p, const void *data, size_t size);
/* See replica_writer_hash_on. It has no effect before the pipeline is open and has its hosts. */
void pipeline_hash_on(struct pipeline *p, struct pool *pool);
/* The source will bring nothing for a while, so the pipeline frees what it can do without. */
void pipeline_rest(struct pipeline *p);
/* See replica_writer_next_is and replica_writer_next_frame. */
void pipeline_next_is(struct pipeline *p, const struct chunk_id *chunk, const void *frame,
                      size_t frame_size);
/* As pipeline_write, but see replica_writer_trade. */
bool pipeline_trade(struct pipeline *p, void **buffer, size_t size);
/* Whether it takes bytes without a pause. */
bool pipeline_ready(const struct pipeline *p);
void pipeline_finish(struct pipeline *p);

/* In SEALED: only these of the hosts still have the data. If they are fewer than write_replicas,
 * every other host that answers is tried. Then on_sealed runs again. */
void pipeline_seal_again(struct pipeline *p, const uint64_t *hosts, size_t count);

/* The command that makes the data the image's. Its session must have begun. */
struct activation {
    const char *op;
    json_t *asker;      /* for events; may be NULL. The pipeline takes a reference. */
    const uint8_t *key; /* an Idempotency-Key, from which the command ids are derived, or NULL */
    unsigned attempt;   /* how many of these ids are used up */
    json_t
        *properties; /* to set, or to remove if empty; may be NULL. It must outlive the pipeline. */
    const char *copy_of; /* for events: the id of the original, or NULL. It must outlive it, too. */
    bool patient; /* no client waits, so the command is repeated until its outcome is known */
};
void pipeline_activate(struct pipeline *p, const struct activation *activation);

/* What the pipeline has found. The digest of a piece and `sealed` are valid from on_sealed on. */
struct pipeline_result {
    uint64_t size;
    struct inspection inspection;
    struct replica_result sealed;
    uint8_t sha256[32];
};
const struct pipeline_result *pipeline_result(const struct pipeline *p);

/* The source has found an error, which on_fail reports, unless @status is 0 or the pipeline has
 * failed before. @err may be NULL. */
void pipeline_fail(struct pipeline *p, int status, const struct err *err);
/* No callback comes afterwards. @p may be NULL. */
void pipeline_stop(struct pipeline *p);
/* Stops and frees it, and lets the hosts release the session's data. So if an activation was sent,
 * call this only when the session's outcome is known. @cb may be NULL. */
void pipeline_close(struct pipeline *p, void (*cb)(void *arg), void *arg);

/* The session of an upload (session.c) owns the image in the log from image.saving on, until its
 * pipeline activates the image or image.abort returns it to `queued`. Imports have their own
 * commands for this (import/job.c).
 *
 * Makes a pipeline whose session has not begun. Takes the asker of @activation, and sets its op.
 * Its key must live until the close. */
struct pipeline *upload_session_new(struct image_ctx *ctx, struct pipeline_options options,
                                    struct activation activation);
/* Sends image.saving, which reserves @size bytes of quota. @length: the Content-Length, or -1.
 * @repeats: as in image_upload_options. on_begun or on_fail follows. */
void upload_session_begin(struct pipeline *p, int64_t size, int64_t length, bool repeats);

/* The pipeline has failed, but its owner will not close the session yet. If that takes long, the
 * session gives back the quota that it has reserved. */
void upload_session_linger(struct pipeline *p);

enum session_outcome {
    SESSION_ACTIVATED,
    SESSION_FAILED,
    SESSION_CUT, /* the client left without an answer, and may send the rest of its body again */
};
/* Stops the pipeline, and releases the image unless it was activated. The pipeline is closed when
 * that is certain. @cb may be NULL. It runs after the first attempt at image.abort, or inside this
 * call if the session is not known to own the image. */
void upload_session_close(struct pipeline *p, enum session_outcome outcome, void (*cb)(void *arg));

#endif
