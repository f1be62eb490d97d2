/* Finds the chunks of a manifest that no host has. The others are verified, and reserved under a
 * session where they were found. Private to image/. Thread: the loop of the image_ctx. */
#ifndef IMAGE_MISSING_CHUNK_SEARCH_H
#define IMAGE_MISSING_CHUNK_SEARCH_H

#include "image/upload/hosts.h"

struct chunk_search_result {
    bool *missing; /* for each chunk of the manifest */
    uint32_t missing_count;
    uint64_t holders[REPLICA_HOSTS_MAX]; /* the hosts on which chunks were found */
    size_t holder_count;
};

struct chunk_search;
/* The result is valid until chunk_search_end. */
typedef void (*chunk_search_cb)(void *arg, const struct chunk_search_result *result);
/* Asks the hosts of @first, and then all others that are up. @session and @m must live until the
 * end. @cb never runs inside this call. */
struct chunk_search *chunk_search_start(struct image_ctx *ctx, const uint8_t *session,
                                        const struct manifest *m, const struct upload_hosts *first,
                                        chunk_search_cb cb, void *arg);
/* The callback runs soon, with a result that is incomplete. */
void chunk_search_cancel(struct chunk_search *s);
/* In or after the callback: ends the session on all those hosts, and frees @s, which may be NULL.
 */
void chunk_search_end(struct chunk_search *s);

#endif
