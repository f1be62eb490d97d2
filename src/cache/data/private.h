/* The parts of the data path.
 *
 *   image --> copy --> blobs       An image is a name with rights. A copy is what is here of one
 *              ^                   manifest, and a blob is one chunk, which copies may share.
 *           demand <-- fills       A download or a warm order demands a range of a copy. A fill
 *                                  brings one chunk into a buffer of a download's reader.
 *
 * The loop's memory says what is on the disk. A read that finds otherwise corrects it. */
#ifndef CACHE_DATA_PRIVATE_H
#define CACHE_DATA_PRIVATE_H

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/map.h"
#include "tessera/base/metric.h"
#include "tessera/base/readings.h"
#include "tessera/cache/cache.h"
#include "tessera/cache/protocol.h"
#include "tessera/cache/swarm.h"
#include "tessera/chunk/scratch.h"
#include "tessera/replica/evict.h"
#include "tessera/replica.h"

enum { DISK_HANGS_MS = 5000, IMAGE_TOKENS = 16 };

/* The file needs no hash before until_ms, as long as it has this stamp. */
struct verified {
    uint64_t stamp[4];
    uint64_t until_ms;
    uint32_t crc; /* shows rot below the file system, which leaves the stamp as it was */
};

enum blob_state { BLOB_ABSENT, BLOB_WRITING, BLOB_HERE };
struct blob {
    struct chunk_id id;
    uint32_t size;
    uint32_t refs; /* places in kept copies */
    enum blob_state state;
    uint64_t file; /* numbers the writes, so that a late read does not condemn a newer file */
    uint64_t walk; /* the last walk that has met it */
    struct verified verified;
};

struct grant {
    struct cache_grant signed_terms;
    uint64_t holders[SWARM_HOSTS_MAX];
    size_t holder_count;
    uint64_t renew_ms; /* 0: there is no grant */
};

struct copy {
    struct list node;
    struct cache *cache;
    struct chunk_id id;
    struct manifest manifest;
    int64_t bytes; /* without chunks of zeros */
    struct evict_rank rank;
    unsigned names;      /* images that have this data */
    unsigned users;      /* while it has any, it is not evicted */
    bool kept;           /* it has blobs */
    bool filling;        /* chunks that arrive are stored */
    const char *why_not; /* ... or why they are not */
    bool manifest_stored;

    struct list demands;
    struct swarm_fetch *fetch;
    uint64_t progress_ms; /* when the last chunk arrived */
    struct grant grant;
    struct ask *renewal;
    uint64_t asked_ms;
    unsigned refusals; /* of renewals, in a row */
};

struct demand {
    struct list node;
    struct copy *copy;   /* NULL: it has not begun */
    uint32_t first, end; /* chunks */
    json_t *request;     /* borrowed: gets a new grant if the old one cannot be extended */
    struct replica_supplier supplier;
};

struct image {
    struct list node;
    char id[UUID_TEXT + 1];
    struct copy *copy;   /* only an image that is ordered may have none */
    int64_t mapped_size; /* not 0: the copy is its stored form, and this is its own size */
    char checksum[40], etag[132], rights[40];
    bool is_public;
    int64_t granted_ms; /* on the loop's clock, so it may be negative after a restart */
    struct image_token {
        uint8_t hash[32];
        uint64_t until_ms;
        json_t *subject, *caller; /* of its last grant, or NULL */
    } tokens[IMAGE_TOKENS];
    bool warm;
    uint64_t warm_after_ms;
    char failure[ERR_MSG_SIZE];
};

struct disk {
    struct chunk_store *store;
    struct chunk_store_stats stats;
    int prepare_status; /* each turn tries again until it is 0 */
    struct list writes, reads;
    struct buf removals;
    int64_t removing_bytes; /* will be free soon */
    struct turn *turn;
    uint64_t files;
    uint64_t no_room_until_ms;
};

struct warming {
    struct image *image; /* NULL: none runs */
    json_t *request;
    struct ask *ask;
    struct demand demand;
    struct timer timer;
};

struct sent {
    struct readings readings;
    json_t *batch; /* which reports repeat, or NULL */
    bool news;     /* a report should follow soon */
    bool unwanted; /* the host that answered last reports no downloads */
};

struct cache {
    struct cache_options o;
    char dir[SCRATCH_DIR_MAX], cluster_id[128];
    struct disk disk;
    struct map blobs;
    struct list copies, images;
    size_t image_count;
    int64_t bytes;
    uint64_t walks;
    bool catalog_changed;
    struct replica_ctx readers;
    struct bufpool *send_buffers;
    struct list waiting; /* fills, the oldest first; each has one of the readers' few buffers */
    size_t downloads;
    uint64_t granting_host;  /* the last one that answered */
    uint32_t granting_order; /* a checksum of the list of hosts at that time */
    struct warming warming;
    struct sent sent;
    struct timer tick;
    unsigned ticks;
    unsigned busy; /* callbacks that are still to come */
    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
};

static inline uint64_t cache_now(const struct cache *c)
{
    return loop_now_ms(c->o.loop);
}

/* --- copies.c ------------------------------------------------------------------------------- */
struct blob *blob_find(const struct cache *c, const struct chunk_id *id);
/* Its file is removed soon. */
void blob_discard(struct cache *c, struct blob *blob);
struct copy *copy_find(struct cache *c, const struct chunk_id *id);
/* Finds the copy, or makes it of the encoded @manifest. The caller is one of its users. */
int copy_open(struct cache *c, const struct chunk_id *id, struct peer_bytes manifest,
              struct copy **out);
void copy_release(struct copy *copy);
int copy_keep(struct copy *copy);
int64_t copy_bytes_here(const struct copy *copy);
/* Frees a copy without users, with its files and names, and counts the bytes under @why. */
void copy_evict(struct copy *copy, enum metric why);
/* Frees the memory of all copies, and leaves the files. */
void copies_free(struct cache *c);

/* --- room.c --------------------------------------------------------------------------------- */
struct replica_pin_limits room_limits(const struct cache *c);
/* Why @copy cannot be kept whatever is evicted for it, or NULL. */
const char *room_refuses(struct copy *copy);
/* Evicts until @size more bytes of @copy (NULL: of none) fit. Returns why they do not, or NULL. */
const char *room_make(struct cache *c, struct copy *copy, int64_t size);

/* --- disk_write.c, disk_read.c -------------------------------------------------------------- */
/* Stores and releases @chunk. NULL stands for the manifest. */
void cache_disk_write(struct copy *copy, struct swarm_chunk *chunk);
void cache_disk_remove(struct cache *c, enum chunk_kind kind, const struct chunk_id *id,
                       int64_t size);
/* Starts the pending work, which always includes a check of the free space. */
void cache_disk_work(struct cache *c);
/* CHUNK_DISK_GONE also stands for a disk that hangs. */
enum chunk_disk cache_disk_state(const struct cache *c);

typedef void (*disk_read_cb)(void *arg, bool good);
/* Reads and verifies a chunk. False: it is not here. */
bool cache_disk_read(struct cache *c, const struct chunk_id *id, void *buffer, disk_read_cb cb,
                     void *arg);
bool cache_disk_read_hangs(const struct cache *c);

/* --- ask.c ---------------------------------------------------------------------------------- */
struct answer {
    int status; /* 0, a refusal, or TSR_EUNAVAILABLE if no image host could decide */
    const json_t *head;
    struct copy *copy; /* with status 0; it has the new grant */
};
typedef void (*ask_cb)(void *arg, const struct answer *answer);
/* Sends GRANT to one image host after the other, until one decides. The manifest of @known (or
 * NULL) is not sent again. NULL: there is no host or no memory. */
struct ask *cache_ask_start(struct cache *c, json_t *request, const struct copy *known, ask_cb cb,
                            void *arg);
void cache_ask_cancel(struct ask *ask); /* NULL is fine */

/* --- supply.c, renew.c ---------------------------------------------------------------------- */
/* The caller has set `request`. */
void demand_begin(struct demand *demand, struct copy *copy, uint64_t offset, uint64_t length);
void demand_end(struct demand *demand);
/* Tells the swarm what the demands need now. */
void supply_plan(struct copy *copy);
/* Gives a chunk to the fills that wait for it. */
void supply_offer(struct copy *copy, const struct swarm_chunk *chunk);
/* Tries the waiting fills again, because the disk may have come back or begun to hang. */
void supply_retry(struct cache *c);
void supply_stop_filling(struct copy *copy, const char *why);
void supply_use_grant(struct copy *copy);
/* Why no image host gives chunks of @copy, or 0. */
int supply_trouble(const struct copy *copy);
void renew_if_due(struct copy *copy);
/* Whether the image hosts have refused every way to a new grant. */
bool renew_refused(const struct copy *copy);

/* --- sent.c --------------------------------------------------------------------------------- */
/* Counts a download that has ended. @subject is from its grant, or NULL. */
void sent_note(struct cache *c, const char *image, const json_t *subject, int64_t bytes,
               bool complete);
void sent_tick(struct cache *c);

/* --- images.c, catalog.c, warm.c ------------------------------------------------------------ */
struct image *images_find(struct cache *c, const char *id);
/* Finds or adds it. NULL: @id is no id, or there is no memory. */
struct image *images_add(struct cache *c, const char *id);
/* Records a grant for the holder of @token (or NULL). NULL: as images_add. */
struct image *images_granted(struct cache *c, const char *id, const char *token,
                             const struct answer *answer);
void images_refused(struct cache *c, const char *id, const char *token, int status);
/* What the last grant for @token has said, or NULL. */
const struct image_token *images_token(struct image *image, const char *token);
void images_forget_tokens(struct image *image);
/* The image has no data here any more. It is freed unless it is ordered. */
void images_forget(struct cache *c, struct image *image);

/* Blocking. Finds what an earlier process has left, and schedules the removal of the rest. */
void catalog_load(struct cache *c);
char *catalog_text(struct cache *c);
/* Blocking; any thread. */
int catalog_save(const struct cache *c, const char *text);

void warm_init(struct cache *c);
/* Checks soon whether the running order has ended, and starts the next. */
void warm_look(struct cache *c);
void warm_stop(struct cache *c);

#endif
