/* Where the data of a download goes. One thread hashes it and another one writes it, while the
 * caller receives more. Life: open -> add and flush -> close, all on one thread. */
#ifndef TESSERA_CLIENT_SINK_H
#define TESSERA_CLIENT_SINK_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/client/checksum.h"

enum { SINK_STREAM = -1 };

struct sink;

/* @offset: where the data goes in a file that ends there. Zeros then stay holes, so the file may
 * end before the data does. With SINK_STREAM every byte is written at the position of @fd. Do not
 * use the digest of @sum until the sink is closed. NULL: out of memory. */
struct sink *sink_open(int fd, int64_t offset, struct checksum_state *sum);
/* Copies the data. Returns 0, or the errno of an earlier write. */
int sink_add(struct sink *s, const void *data, size_t size);
/* Passes data on that has waited for a while, because the source is slow or silent. */
void sink_flush_old(struct sink *s);
/* Waits until everything is hashed and written. Returns 0 or the errno of the first write that
 * failed. */
int sink_close(struct sink *s);

/* Writes to a file or a pipe on the calling thread. Returns 0 or the errno. */
int sink_write_all(int fd, const void *data, size_t size);

#endif
