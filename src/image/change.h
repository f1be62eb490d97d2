/* Sends one change of a service to the log, and gets its answer. Also reports refusals that are
 * known at once. */
#ifndef IMAGE_CHANGE_H
#define IMAGE_CHANGE_H

#include "tessera/image.h"

/* What becomes of the answer's result. */
enum change_result {
    RESULT_NONE,
    RESULT_IMAGE,
    RESULT_MEMBER,
    RESULT_RECORD, /* of the image, as it is stored; NULL if it is too long for a result */
};

/* Takes @command (NULL: out of memory). @id: command id or NULL. */
void change_submit(struct image_ctx *ctx, json_t *command, const uint8_t *id,
                   enum change_result result, image_cb cb, void *arg);
/* The same under the caller's Idempotency-Key, if there is one. */
void change_submit_keyed(struct image_ctx *ctx, const struct caller *caller, json_t *command,
                         enum change_result result, image_cb cb, void *arg);
/* Puts the id of the caller's command and its fingerprint into @command. False: the request has no
 * key. */
bool change_key(const struct caller *caller, unsigned attempt, json_t *command,
                uint8_t id[COMMAND_ID_SIZE]);
/* Takes @command and @more, and returns a batch of both, in which @more has the place @at, or the
 * last one. @command may be a batch already. The caller's marks move to the batch. NULL: out of
 * memory, also if one of the two is NULL. */
json_t *change_batch(json_t *command, size_t at, json_t *more);
/* Answers later, from the loop. @result (taken, may be NULL) belongs to status 0. */
void change_answer(struct image_ctx *ctx, int status, json_t *result, const struct err *err,
                   image_cb cb, void *arg);
/* Whether it is unknown if the command was applied. If so, it may be sent again with the same
 * id. */
bool change_undecided(int status);
/* Whether to repeat a command that must get through. A host whose log has no room refuses it
 * or cannot learn its outcome, and says nothing of earlier attempts. This is not for commands that
 * the store itself may refuse with TSR_EUNAVAILABLE. */
bool change_still_due(int status);
/* Reads the record of @id in a new view, without checking rights. *image_out: a new reference. */
int change_read(struct image_ctx *ctx, const char *id, json_t **image_out);
/* Finds @id in a new view and checks @action. *image_out (may be NULL): a new reference. */
int change_find(struct image_ctx *ctx, const struct caller *caller, const char *id,
                enum image_action action, json_t **image_out, struct err *err);

#endif
