/* A change that loses a race is planned and sent again. Under an Idempotency-Key each attempt has a
 * command id of its own (image_key_attempt), so a repeated request can find what became of them.
 * Thread: any. */
#ifndef TESSERA_IMAGE_ATTEMPTS_H
#define TESSERA_IMAGE_ATTEMPTS_H

#include "tessera/image.h"

/* The refusals that say that another change came first. Each kind includes those before it. */
enum attempts_races {
    ATTEMPTS_IF_CHANGED, /* TSR_EVERSION */
    ATTEMPTS_IF_GONE,    /* TSR_ENOENT */
    ATTEMPTS_IF_PRESENT, /* TSR_EEXIST */
};

/* Reads the outcome of the first attempt under the caller's key that has lost no race.
 * TSR_ENOENT: there is none yet. TSR_EUNPROCESSABLE: another request has used the key.
 *
 * A change may look once more after its success, and then correct it. *@last_out is the result of
 * the last such correction, and stays NULL without one. It may be left out. Both results are new
 * references. */
int attempts_recorded(struct meta_view *view, const struct caller *caller,
                      enum attempts_races races, int *code_out, json_t **result_out,
                      json_t **last_out);

#endif
