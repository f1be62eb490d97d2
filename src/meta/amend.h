/* Proposes commands that a higher layer adds to (tessera/meta/amend.h). */
#ifndef META_AMEND_H
#define META_AMEND_H

#include "meta/internal.h"

/* The last byte of an id counts the attempts of the command's maker. */
enum { ATTEMPT_BYTE = COMMAND_ID_SIZE - 2 };

/* As meta_submit, for a request that has its id. */
void amend_submit(struct meta *m, struct meta_submit *req, meta_amend_fn amend);
/* The same without amending. submit.c */
void submit_unchanged(struct meta *m, struct meta_submit *req);

/* For the @id of a refused command. If a later attempt has a recorded outcome, this changes @id to
 * that of the next attempt and returns true. apply/results.c */
bool amend_follow(struct meta_view *v, uint8_t id[COMMAND_ID_SIZE]);

#endif
