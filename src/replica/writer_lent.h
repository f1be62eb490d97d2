/* For a source that has whole chunks in buffers of its own, and lends them to the writer. Such a
 * writer takes no buffer, and so never waits for memory. Thread: the writer's loop. */
#ifndef REPLICA_WRITER_LENT_H
#define REPLICA_WRITER_LENT_H

#include "tessera/replica.h"

/* What the client hears if its upload is ended for the sake of others. */
#define WRITER_SILENT_TEXT                                                                       \
    "The upload was aborted: it sent no data for 30 seconds while other uploads waited for its " \
    "memory."
/* How long other uploads wait for the buffers of a silent source. */
enum { WRITER_SILENT_MS = 30 * 1000 };

/* Call it before the first chunk. @on_return gets each buffer back, also after a failure or an
 * abort. It may run inside any call of the writer, which it must not use. */
void writer_lent_begin(struct replica_writer *w, void (*on_return)(void *arg, void *buffer),
                       void *arg);
/* Takes the place of replica_writer_write. Only the last chunk may be short. */
void writer_lent_add(struct replica_writer *w, void *buffer, size_t size);
/* Says whether the source can do nothing until a buffer returns, so that the writer can leave a
 * slow host behind. */
void writer_lent_await(struct replica_writer *w, bool awaited);

#endif
