/* A pipeline, as pipeline.c and activate.c share it. */
#ifndef IMAGE_UPLOAD_PIPELINE_PRIVATE_H
#define IMAGE_UPLOAD_PIPELINE_PRIVATE_H

#include "image/upload/add_replicas.h"
#include "image/upload/pipeline.h"

enum pipeline_state {
    PIPELINE_NEW,
    PIPELINE_OPEN,
    PIPELINE_VERIFYING,
    PIPELINE_SEALING,
    PIPELINE_SEALED,
    PIPELINE_ACTIVATING,
    PIPELINE_FAILING,
    PIPELINE_STOPPED,
};

struct pipeline {
    struct image_ctx *ctx;
    struct pipeline_options o;
    enum pipeline_state state;
    char id[UUID_TEXT + 1], request[80], owner[IDENTITY_ID_MAX + 1];
    uint8_t session[SESSION_ID_SIZE];
    char session_hex[2 * SESSION_ID_SIZE + 1];
    struct pipeline_result result;
    struct err err; /* of the failure */

    int64_t announced; /* the size, or -1 */
    uint64_t received;
    struct reservation reservation;
    struct room_claim claim;
    struct room_wait room_wait;
    struct verifier *verifier; /* NULL: there is nothing to verify */
    struct upload_hosts hosts; /* none: the data is not stored */
    struct replica_writer *writer;
    bool opened_writer, writer_full, sealing;
    bool paused; /* the source waits for on_drain */

    struct activation activation;
    struct more_replicas more;
    uint8_t key[COMMAND_ID_SIZE], command[COMMAND_ID_SIZE];
    uint64_t sealed_ms, asked_ms; /* asked_ms: since when the command's outcome is unknown */
    uint64_t pause_ms;
    struct timer timer;
    struct meta_submit submit;

    unsigned holds; /* the owner, and each callback that is still to come */
    struct task task;
    bool posted;
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* Asserts that the table of states allows the move. */
void pipeline_enter(struct pipeline *p, enum pipeline_state state);
/* Ends one of the holds. The pipeline stays valid until the loop runs again. */
void pipeline_release(struct pipeline *p);

#endif
