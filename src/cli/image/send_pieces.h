/* Sends a file in pieces, so that the same command can continue after an interruption. */
#ifndef CLI_IMAGE_SEND_PIECES_H
#define CLI_IMAGE_SEND_PIECES_H

#include "cli/image/upload_run.h"
#include "client/transfer/pieces.h"

/* Continues the upload of @p if it is @known, and otherwise makes an image of @body. Returns an
 * exit code, prints why it failed, and notes the outcome in @run. */
int send_pieces(struct cli *cli, struct pieces *p, struct upload_run *run, const json_t *body,
                bool known);

#endif
