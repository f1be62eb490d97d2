/* The replicator makes sure that this host has the replicas that the placement names, and no
 * others. The scrubber (repair/scrubber.h) reads them from time to time. Both stand on replica.h
 * for the data and on meta.h for what is wanted. Thread: the loop of the given context. */
#ifndef TESSERA_REPAIR_H
#define TESSERA_REPAIR_H

#include "tessera/meta.h"
#include "tessera/replica.h"

struct replicator;
struct replicator_stats {
    uint64_t wanted, present, missing, fetching, fetched_bytes, failed;
    uint64_t partial_bytes; /* of the images that are being fetched, how much is here */
    uint64_t no_room;       /* how many of the missing ones do not fit on the disk */
    uint64_t moving;        /* how many of them only move, so that their images lack none */
    uint64_t orphans;       /* manifests that the log does not explain */
    /* The drops of surplus replicas count as making progress until then, on the loops' clock. */
    uint64_t dropping_until_ms;
};
/* Runs on ctx->loop and watches the store. It fetches every image whose placement names this host
 * and that is not `present` here. It fetches only missing chunks, from several hosts, within
 * limits. Then it seals the image and reports it with image.replica. If a replica is recorded as
 * `present` but is not on the disk, the replicator reports it as `missing`, wanted or not. It drops
 * manifests that are surplus or have ended (repair/reason.h), and empties the trash.
 *
 * The replicator checks everything after a start, and then reacts to changes. It retries after
 * growing pauses. It also fetches and keeps pinned images (chunk.h), within ctx->pin_limits and
 * without recording them. */
int replicator_new(struct replica_ctx *ctx, struct meta *meta, struct replicator **out);
/* Repairs ask a host last if @is_good says no. Without a judge, all hosts are equal. */
struct source_judge {
    bool (*is_good)(void *arg, uint64_t host);
    void *arg;
};
void replicator_set_judge(struct replicator *r, struct source_judge judge);
/* How many bytes a second repairs may use on this host; 0 = no limit, which is the default. Applies
 * to repairs that begin later. Any thread. */
void replicator_set_rate(struct replicator *r, uint64_t bytes_per_second);
/* While @yielding, drains and rebalances work only part of the time, unless a rate is set. Images
 * with fewer than @replicas replicas, or than their own number, never wait. Any thread. */
void replicator_set_yielding(struct replicator *r, bool yielding, unsigned replicas);
/* Names the running hosts that cannot read their disks. The records still list their replicas,
 * but those are no good copies. Any thread. */
void replicator_set_unreadable(struct replicator *r, const uint64_t *hosts, size_t count);
/* The state at most a second ago. Any thread, until the replicator is closed. */
void replicator_stats(const struct replicator *r, struct replicator_stats *out);
void replicator_close(struct replicator *r, void (*cb)(void *arg), void *arg);

/* Lists pins to remove: those whose images are gone, and the least used ones, until the data that
 * is here only for pins is within the limits. *out is malloc'ed, also when *count_out is 0. */
int replica_pins_void(struct chunks *chunks, struct meta_view *view, struct chunk_pin **out,
                      size_t *count_out);
int replica_pins_excess(struct replica_ctx *ctx, struct meta_view *view, struct chunk_pin **out,
                        size_t *count_out, int64_t *bytes_out);

#endif
