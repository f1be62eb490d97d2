/* Makes one host a holder: it seals, and gets the chunks that it lacks. */
#ifndef REPLICA_SEALING_H
#define REPLICA_SEALING_H

#include "replica/fetch.h"

struct sealing;
struct sealing_options {
    struct replica_ctx *ctx;
    const uint8_t *session;
    uint64_t host;                /* a peer, or this host */
    const uint64_t *from;         /* hosts that may have chunks that this host lacks; */
    size_t from_count;            /* the array is not needed after the call */
    const struct manifest *image; /* this and the fields below must live until the callback */
    const struct chunk_id *id;
    struct peer_bytes encoded;
    void (*cb)(void *arg, int status); /* once, never inside the call */
    void *arg;
};
/* NULL: out of memory, and no callback. If no source delivers a chunk, the status is
 * TSR_EUNAVAILABLE, so that replica_disk_failed is about the host that seals. */
struct sealing *sealing_start(const struct sealing_options *options);
/* The callback runs soon, with TSR_ECANCELED unless everything was done. It waits for a step on
 * this host's own disk. */
void sealing_cancel(struct sealing *s);
/* When its last step began. */
uint64_t sealing_moved_ms(const struct sealing *s);
/* When a chunk that was sent again last arrived there; 0: none has. */
uint64_t sealing_sent_ms(const struct sealing *s);
/* When a chunk on its way there, or the seal itself, last made progress; 0: none has. */
uint64_t sealing_progress_ms(const struct sealing *s);
/* A host that has no room because the disks for its chunks have failed is not full. Returns the
 * @status of a put into @chunks, or TSR_EIO in that case. */
int sealing_put_status(struct chunks *chunks, int status);

#endif
