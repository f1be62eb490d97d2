/* For a writer that gets the chunks which the cluster has lost. Thread: the writer's loop. */
#ifndef TESSERA_REPLICA_WRITER_REFILL_H
#define TESSERA_REPLICA_WRITER_REFILL_H

struct replica_writer;

/* The writer gets all missing chunks of an image in one stream, so it works on as many at once as
 * for an upload. The hosts have just said that they lack them, so it does not ask again, until one
 * reports that a chunk was there. Call it before the first write. */
void replica_writer_refills(struct replica_writer *w);

#endif
