/* Sends data that is read once, from its beginning to its end: as a stream of pieces, or in one
 * request. An interruption or a failure deletes the new image. */
#ifndef CLI_IMAGE_SEND_ONCE_H
#define CLI_IMAGE_SEND_ONCE_H

#include "cli/image/source.h"
#include "client/transfer/pieces.h"

/* Makes an image of @body, whose id goes into @p, and compares what it has got with the source.
 * Returns an exit code, and prints why it failed. */
int send_once(struct cli *cli, struct pieces *p, const json_t *body, struct source *s);

#endif
