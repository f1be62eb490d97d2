/* Files to and from a host, with progress on a terminal. */
#ifndef CLIENT_TRANSFER_TRANSFER_H
#define CLIENT_TRANSFER_TRANSFER_H

#include "cli/cli.h"

#define CLI_INTERRUPTED "tessera: interrupted, and the new image is deleted\n"

/* Writes the reply to GET @url to @fd, which is of the file @name. Prints the reason for a failure,
 * and returns an exit code. */
int cli_receive(struct cli *cli, const char *url, int fd, const char *name, int64_t *size_out);
/* @size bytes of @fd, which is of the file @name, are the body of a request. @interrupted: what the
 * user reads if a signal ends it. *answer_out: a new reference, or NULL. */
int cli_send(struct cli *cli, const char *method, const char *url, int fd, const char *name,
             int64_t size, const char *interrupted, json_t **answer_out);
/* The same as a PUT of an image's data. If the data does not match @sum, the request stays
 * incomplete. */
struct checksum_state;
int cli_send_checked(struct cli *cli, const char *url, int fd, const char *name,
                     struct checksum_state *sum, const char *interrupted);

#endif
