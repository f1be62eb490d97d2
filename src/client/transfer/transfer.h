/* Moves a file to or from a host in one request. Each function returns 0, TSR_ECANCELED after a
 * signal (interrupt.h), or another code whose cause the observer was told. Only the caller can say
 * what an interruption leaves behind. */
#ifndef CLIENT_TRANSFER_TRANSFER_H
#define CLIENT_TRANSFER_TRANSFER_H

#include "tessera/client/connection.h"

/* Writes the reply to GET @url to @fd, which is of the file @name. */
int transfer_receive(struct connection *conn, const char *url, int fd, const char *name,
                     int64_t *size_out);
/* @size bytes of @fd are the body of a request. *answer_out: a new reference, or NULL. */
int transfer_send(struct connection *conn, const char *method, const char *url, int fd,
                  const char *name, int64_t size, json_t **answer_out);
/* The same as a PUT of an image's data. If the data does not match @sum, the request stays
 * incomplete. */
struct checksum_state;
int transfer_send_checked(struct connection *conn, const char *url, int fd, const char *name,
                          struct checksum_state *sum);

#endif
