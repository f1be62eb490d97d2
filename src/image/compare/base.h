/* Chooses the snapshot with which an upload is compared, and the hosts that have it (ADR 0030).
 * Private to image/. Thread: the loop of the image_ctx. */
#ifndef IMAGE_COMPARE_BASE_H
#define IMAGE_COMPARE_BASE_H

#include "image/upload/hosts.h"
#include "tessera/base/id.h"

struct base {
    bool found;
    bool compares; /* false: the image is a mirror's copy or a user's, and only goes to these hosts
                    */
    bool mapped;
    char id[UUID_TEXT + 1], series[UUID_TEXT + 1];
    struct chunk_id manifest;
    uint64_t holders[REPLICA_HOSTS_MAX]; /* from which it is read, the best first */
    size_t holder_count;
    uint64_t homes[REPLICA_HOSTS_MAX]; /* those that have it and keep it */
    size_t home_count;
    int64_t added; /* the room that it has added, which the next one will probably need, too */
};

/* Whether share_snapshot_blocks is on, and all hosts can follow it. */
bool base_sharing_is_on(struct image_ctx *ctx);
/* Finds the base of the image @id: the newest active one of the same project and server. It finds
 * none while sharing is off, and after any error. The base of a copy (import/copy.c) is its
 * original, whether sharing is on or not. */
void base_find(struct image_ctx *ctx, const char *id, struct base *out);
/* Puts the base's hosts that have room in the place of @chosen ones, which become spares. */
void base_prefer_hosts(struct image_ctx *ctx, const struct base *base, struct upload_hosts *chosen);

#endif
