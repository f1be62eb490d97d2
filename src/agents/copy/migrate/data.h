/* Transfers the data of an image from Glance to Tessera, through a pipe and never through a
 * file. */
#ifndef AGENTS_COPY_MIGRATE_DATA_H
#define AGENTS_COPY_MIGRATE_DATA_H

#include <stdatomic.h>

#include "tessera/client.h"
#include "tessera/client/checksum.h"

/* Sends the data of @image (as Glance shows it) to the image with the same id in Tessera, which
 * then becomes active. If the data does not have the size and digest that Glance reports, Tessera
 * never gets all of it, and the image stays without data. @bytes counts what was sent. Returns 0,
 * or a code with @err. *again_out: another attempt may succeed. */
int data_copy(struct site_link *source, struct site_link *target, const json_t *image,
              atomic_llong *bytes, bool *again_out, struct err *err);

/* Downloads the data of image @id from the first of Glance's servers that has it. Returns the HTTP
 * status or a negative code. @err says why if that is neither 200 nor 206; its code is TSR_ENOENT
 * if no server has the data. */
int data_get(struct site_link *source, const char *id, struct http_client_request *request,
             struct err *err);
/* Checks that the data in @sum is the whole image. @framed: the reply said where it ends. */
int data_check(struct checksum_state *sum, bool framed, struct err *err);

/* Measures for a moment how many bytes a second Glance sends of @image. 0: it sends none. */
int64_t data_rate(struct site_link *source, const char *image);

#endif
