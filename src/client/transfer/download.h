/* Downloads the data of an image, and checks it against the image's record. When a connection
 * breaks or falls silent, the download continues at the same address or at another host. Both
 * functions return 0, or a code whose cause the observer was told. */
#ifndef CLIENT_TRANSFER_DOWNLOAD_H
#define CLIENT_TRANSFER_DOWNLOAD_H

#include "tessera/client/connection.h"

/* Writes to @fd, which may be a pipe, and which messages call @name. */
int download_to_stream(struct connection *conn, const json_t *image, int fd, const char *name);
/* Writes to the file @path. What an interrupted call left there is kept, and the next call
 * continues behind it. The checksum decides whether it belongs to the image. */
int download_to_part(struct connection *conn, const json_t *image, const char *path);

#endif
