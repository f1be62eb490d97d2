#include "replica/writer_lent.h"

#include "replica/writer.h"
#include "tessera/base/assert.h"

void writer_lent_begin(struct replica_writer *w, void (*on_return)(void *arg, void *buffer),
                       void *arg)
{
    tsr_assert(w->received == 0);
    w->lender.on_return = on_return;
    w->lender.arg = arg;
}

void writer_lent_add(struct replica_writer *w, void *buffer, size_t size)
{
    tsr_assert(w->phase == WRITER_OPEN && w->received % w->cutter.chunk_bytes == 0);
    w->received += size;
    w->cutter.buffer = buffer;
    if (w->status == 0) {
        w->cutter.fill = size;
        writer_dispatch(w);
    }
    if (w->cutter.buffer != NULL) { /* the writer has failed, and on_fail reports that */
        w->cutter.buffer = NULL;
        w->lender.on_return(w->lender.arg, buffer);
    }
}

void writer_lent_await(struct replica_writer *w, bool awaited)
{
    if (w->lender.waits != awaited) {
        w->lender.waits = awaited;
        writer_pace_tick(w);
    }
}
