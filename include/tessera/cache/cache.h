/* The data path of a cache: downloads for the clients on this machine, chunks for other caches, and
 * the limits of the disk.
 *
 * Each download asks an image host for a grant. Its chunks come from the disk, or from the swarm
 * (swarm.h), and all downloads of an image share one fetch. Nothing on the disk is precious: it is
 * never synced, it is verified when it is read, and a download succeeds without it.
 *
 * Thread: one loop, which also runs the HTTP server, the peer server and the swarm. */
#ifndef TESSERA_CACHE_CACHE_H
#define TESSERA_CACHE_CACHE_H

#include "tessera/base/json.h"
#include "tessera/chunk.h"
#include "tessera/http.h"
#include "tessera/peer.h"

struct cache;
struct swarm;

/* 50 GiB but at most 5 % of the disk for bytes_max, and 10 % of the disk for free_min. */
enum { CACHE_LIMIT_BY_DISK = -1 };

struct cache_settings {
    int64_t bytes_max; /* 0: no limit */
    int64_t free_min;
    uint64_t wait_ms;      /* how long a new download waits for an image host */
    uint64_t body_wait_ms; /* how long a running one waits for a chunk */
    uint64_t offline_ms;   /* how long a public image is served without one; 0: never */
};

struct cache_options {
    struct loop *loop;
    struct peer_net *peers;
    struct swarm *swarm;
    struct fs *fs;
    const char *dir; /* for the cache alone; it is created, and emptied if it is another's */
    const char *cluster_id;
    struct pool *disk_pool, *cpu_pool;
    struct cache_settings settings;
    /* Writes the ids of up to @max image hosts, the best first, and returns their number. */
    size_t (*hosts)(void *arg, uint64_t *out, size_t max);
    /* Whether the cache that sent this CACHE_CHUNK may have the chunk: 0 and which one it wants, or
     * the code for the reply. */
    int (*admit)(void *arg, const struct peer_request *req, struct chunk_id *manifest_out,
                 uint32_t *n_out);
    /* Takes over an unanswered download, and passes it to an image host like any other request. So
     * refusals are always in an image host's own words. */
    void (*pass)(void *arg, struct http_req *req);
    /* An image's warming or a download has ended, or a host says that this cache was removed. May
     * be NULL. */
    void (*report_soon)(void *arg);
    void *arg;
};

/* Reads the directory, and so blocks. An unusable disk is no error. Thread: the loop's, or any
 * before the loop runs. */
int cache_open(const struct cache_options *options, struct cache **out, struct err *err);
/* Call it when the HTTP server and the peer server are closed, and close the swarm after @cb. */
void cache_close(struct cache *c, void (*cb)(void *arg), void *arg);
void cache_configure(struct cache *c, const struct cache_settings *settings);

/* Takes the request if it is GET /v2/images/{id}/file. False: it is untouched. */
bool cache_download(struct cache *c, struct http_req *req);
/* For a request that was passed on, when the wait for an image host is over. Takes it if it is a
 * download that cache_offline_allows. */
bool cache_download_offline(struct cache *c, struct http_req *req);
/* Serves CACHE_CHUNK to other caches. */
void cache_serve(struct cache *c, struct peer_service *service);

/* Whether the holder of @token (NULL: none) gets @image while no image host answers. *age_ms_out is
 * the time since the grant that allows it. */
bool cache_offline_allows(struct cache *c, const char *image, const char *token,
                          uint64_t *age_ms_out);

/* --- what reports say, and what their replies order ------------------------------------------ */

struct cache_usage {
    int64_t bytes, limit_bytes;
    enum chunk_disk disk;
    bool full; /* less than free_min is free, or the disk has refused a write for lack of room */
    size_t downloads;
};
void cache_usage(struct cache *c, struct cache_usage *out);

struct cache_holding {
    const char *image;
    const struct chunk_id *manifest; /* NULL: not known yet */
    int64_t bytes, bytes_here;       /* without chunks of zeros */
    bool complete;
    bool warm;           /* it is ordered; that is done when it is complete */
    const char *rights;  /* under which the tokens that it remembers were granted, or NULL */
    const char *failure; /* why the last attempt to warm it failed, or NULL */
};
/* Calls @cb for each image that is here, even in part, or is ordered. */
void cache_each_image(struct cache *c, void (*cb)(void *arg, const struct cache_holding *image),
                      void *arg);
/* The image was deleted. Its data goes when the running downloads have ended. */
void cache_drop(struct cache *c, const char *image);
/* The image is no longer both public and active. */
void cache_restrict(struct cache *c, const char *image);
/* Those who were granted the image may have lost that right. */
void cache_revoke(struct cache *c, const char *image);
/* Replaces the list of images that are fetched without a download, and are evicted last. */
void cache_warm(struct cache *c, const char *const *images, size_t count);

/* The `sent` of a report, or NULL. It is borrowed, and stays the same until a host has stored it.
 */
json_t *cache_sent_batch(struct cache *c, int64_t hosts_now_us);
/* Takes the report's reply. False: the batch was not stored. */
bool cache_sent_answered(struct cache *c, const json_t *reply);
size_t cache_sent_waiting(const struct cache *c);

#endif
