/* Uploads that fill all disks together.
 *
 * If each of them failed as soon as no host has room, all would fail, although some would fit. So
 * the owner of the writer may let it wait (on_full). Its puts are then repeated once a second,
 * until others have ended and their data is gone. A host that the upload does not need is not
 * waited for: it is dropped, and a spare stands in. The last host that has all chunks is replaced
 * only if the owner sees no reason to wait, because the spares may be filling up too. */
#include "replica/writer.h"

#include "tessera/base/assert.h"

bool writer_waits(struct writer_host *host, int status)
{
    const struct replica_writer *w = host->w;
    if (status == TSR_ENOSPC) {
        host->moved_ms = loop_now_ms(w->ctx->loop); /* it is full, but does not hang */
    }
    return status == TSR_ENOSPC && w->options.on_full != NULL && w->status == 0 && !w->aborted &&
           host->failed == 0 && writer_host_needed(host) && w->options.on_full(w->options.arg);
}

static void slot_tick(struct writer_slot *slot, bool over)
{
    const struct replica_writer *w = slot->w;
    if (slot->put_waits) {
        slot->put_waits = false;
        if (over) {
            writer_slot_done(slot);
        } else {
            writer_put_here(slot);
        }
    }
    for (size_t i = 0; i < w->host_count; i++) {
        struct writer_send *send = &slot->sends[i];
        if (!send->waits) {
            continue;
        }
        send->waits = false;
        if (over || send->host->failed != 0) {
            writer_slot_done(slot);
        } else {
            writer_send_put(send);
        }
    }
}

void writer_waits_tick(struct replica_writer *w)
{
    bool over = w->status != 0 || w->aborted;
    w->busy++; /* nothing is freed meanwhile */
    list_each(node, &w->slots)
    {
        struct writer_slot *slot = container_of(node, struct writer_slot, node);
        slot->uses++;
        w->busy++;
        slot_tick(slot, over);
        writer_slot_done(slot);
    }
    w->busy--;
}
