/* Passes a whole chunk from a reader to a writer without copying it: the two trade buffers.
 * Thread: the loop of both. */
#ifndef TESSERA_REPLICA_TRADE_H
#define TESSERA_REPLICA_TRADE_H

#include "tessera/replica.h"

/* Where the reader keeps the buffer of the piece that it has just given. It does not read that
 * buffer again, if the piece is a whole chunk and there is no replica_reader_on_wanted. */
void **replica_reader_buffer(struct replica_reader *r);
/* As replica_writer_write, for data that begins at *@buffer, which is a relay buffer of the
 * writer's context. The writer may keep it, and put one of its own there. */
bool replica_writer_trade(struct replica_writer *w, void **buffer, size_t size);

#endif
