/* Makes an active image of local data. Large files and the disks of exports are sent in pieces, if
 * the service supports that, so that the same command can continue after an interruption.
 * Pipes and data that is unpacked on its way go as a stream of pieces. Small data, and data for a
 * service that takes no pieces, goes in one request. */
#ifndef CLI_IMAGE_SEND_H
#define CLI_IMAGE_SEND_H

#include "cli/image/source.h"

#define SEND_INTERRUPTED "tessera: interrupted, so the new image is being deleted\n"
#define SEND_GOES_ON "tessera: interrupted. Run the same command again within a day to continue\n"

/* @body creates the image, and @fields are the part of it that the user has asked for. If they have
 * a mark (unfinished.h), the image may be that of an earlier run. Returns an exit code, prints why
 * it failed, and notes the outcome in o->run. */
int send_image(struct cli *cli, const struct upload_options *o, struct source *s,
               const json_t *body, const json_t *fields, char id_out[CLI_IMAGE_ID]);

/* @minutes: the value of --wait, or NULL. Without it, the command waits for a day on a terminal.
 * Scripts keep what they know: five minutes for hosts, and none for room. Returns false, with the
 * reason printed, if @minutes is no number. */
bool send_choose_wait(struct stall *stall, const char *minutes);

#endif
