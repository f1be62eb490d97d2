/* Sends a change that names the version of an image's record, and has it planned again whenever
 * another change came first (TSR_EVERSION). Thread: that of the context. */
#ifndef IMAGE_ATTEMPTS_H
#define IMAGE_ATTEMPTS_H

#include "image/change.h"
#include "tessera/meta/turn.h"

/* Set the public members, and leave the others zero. What they point to must outlive it. */
struct attempts {
    struct image_ctx *ctx;
    const struct caller *caller;
    const char *image_id;
    enum change_result result;
    /* Reads the record again, and then calls attempts_submit or attempts_end. */
    void (*plan)(void *arg);
    image_cb cb; /* gets the last outcome; attempts_end has been called then */
    void *arg;
    /* private */
    unsigned count;
    json_t *sent;
    struct meta_turn turn;
};

/* Makes the next attempt with @command (taken), under the caller's Idempotency-Key if there is one.
 */
void attempts_submit(struct attempts *a, json_t *command);
/* No further attempt follows. It may be called more than once. */
void attempts_end(struct attempts *a);

#endif
