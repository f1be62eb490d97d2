/* Who may get the outcome that is recorded for an Idempotency-Key.
 *
 * The key belongs to a project, and the users of the project have different rights. So a command
 * carries a mark of who asked for it and with which roles, and `apply` stores the mark with the
 * outcome. Only the same caller gets the recorded outcome at once. For anybody else the request is
 * checked as if it were new. If it is allowed, the log finds the command's id again and changes
 * nothing. Thread: any. */
#ifndef TESSERA_IDENTITY_REPEAT_H
#define TESSERA_IDENTITY_REPEAT_H

#include "tessera/identity.h"

/* Sets "fp" and "by" of a command that carries out @caller's request with an Idempotency-Key. 0 or
 * TSR_ENOMEM. */
int repeat_mark(const struct caller *caller, json_t *command);

enum repeat_who { REPEAT_OWN, REPEAT_OTHER, REPEAT_UNTOLD };
/* Tells whose outcome @result is, and removes the mark from it. REPEAT_UNTOLD: there is no mark, as
 * in the outcomes that 0.1.0 stored. */
enum repeat_who repeat_whose(const struct caller *caller, json_t *result);

#endif
