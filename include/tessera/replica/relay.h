/* What a host needs to take part in relayed uploads (docs/adr/0025-chunks-travel-compressed.md). */
#ifndef TESSERA_REPLICA_RELAY_H
#define TESSERA_REPLICA_RELAY_H

#include "tessera/replica.h"

enum { REPLICA_RELAY_NOTES = 16384 }; /* 64 GiB of chunks, in 128 KiB */

/* One for each host, zeroed at first. All its loops share it through replica_ctx.relay. */
struct replica_relay {
    /* Returns the context of @loop, on that loop. NULL: the host is stopping. */
    struct replica_ctx *(*context)(void *arg, struct loop *loop);
    void *arg;
    _Atomic uint64_t sent[REPLICA_RELAY_NOTES]; /* private to writer_relay.c */
};

/* Serves the peer call CHUNK_PULL. @relay must outlive the servers. */
void replica_relay_serve(struct peer_service *service, struct replica_relay *relay);

#endif
