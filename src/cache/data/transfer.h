/* One download, without HTTP: its grant, its reader, and how long it waits. */
#ifndef CACHE_DATA_TRANSFER_H
#define CACHE_DATA_TRANSFER_H

#include "tessera/cache/cache.h"
#include "tessera/replica.h"

struct cache_transfer;
struct transfer_head {
    int64_t size, offset, length;
    bool partial;
    char checksum[40], etag[132];
    json_t *caller;  /* whose token it is, if an image host has said so; else NULL */
    int64_t stale_s; /* negative: an image host with a quorum has just decided */
};
struct transfer_options {
    /* All but `image` may be NULL. They must stay until the transfer is closed. */
    const char *image, *token, *service_token, *request_id, *range, *if_range;
    bool offline; /* goes by cache_offline_allows, and asks nobody */
    /* Gets the first piece unasked, and the others after transfer_next; the last one has size 0. An
     * error ends the transfer. */
    replica_piece_cb piece;
    replica_give_up_fn give_up;
    void *arg;
};
/* NULL: out of memory, or a text is not UTF-8. */
struct cache_transfer *transfer_open(struct cache *c, const struct transfer_options *options);
/* Valid from the first piece on. */
const struct transfer_head *transfer_head(const struct cache_transfer *t);
void transfer_next(struct cache_transfer *t);
/* At any time; no callback runs any more. */
void transfer_close(struct cache_transfer *t);

#endif
