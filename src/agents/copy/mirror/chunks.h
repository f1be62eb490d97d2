/* Gets chunks from the nearest place that has them: the spool, an image of this cluster, or the
 * source. Only the last crosses the link, compressed and under the rate limit. Every chunk is
 * compared with its digest. Thread: any, between opening and closing. */
#ifndef AGENTS_COPY_MIRROR_CHUNKS_H
#define AGENTS_COPY_MIRROR_CHUNKS_H

#include "agents/batch/turn.h"
#include "agents/copy/migrate/migration.h"
#include "agents/copy/mirror/places.h"
#include "agents/copy/mirror/spool.h"

enum { CHUNKS_WORKERS_MAX = 8, CHUNKS_STALL_MS = 30000 /* then the link counts as broken */ };

struct chunks {
    struct spool spool;
    struct turns turns;    /* an image has its chunks while it is copied */
    unsigned worker_count; /* so many requests at a time, for all images together */
    int64_t rate;          /* bytes a second; 0: no limit */
    atomic_llong link_bytes, reused_bytes;
    /* private */
    struct worker workers[CHUNKS_WORKERS_MAX];
    pthread_mutex_t lock; /* for the next three */
    pthread_cond_t worker_returned;
    bool busy[CHUNKS_WORKERS_MAX];
    uint64_t paid_us; /* when the rate has paid for all that has arrived */
    pthread_mutex_t places_lock;
    struct places places;
    bool has_places; /* chunks_find_places has filled them */
};

/* Opens the spool. Call chunks_close in either case. */
int chunks_open(struct chunks *s, struct migration *m, const char *spool, int64_t rate,
                struct err *err);
/* Finds the chunks of this cluster's images, unless that was done before. Only a cluster that
 * cannot be asked for its missing chunks needs this. */
int chunks_find_places(struct chunks *s, struct err *err);
/* This cluster now has the chunks of @m in @image. */
void chunks_add_places(struct chunks *s, const char *image, const struct manifest *m);
/* Reads the manifest of the source's @image, as by_manifest_fetch does. */
int chunks_get_manifest(struct chunks *s, const char *image, const char *query,
                        struct manifest *out, struct chunk_id *name_out, struct err *err);
/* Writes chunk @n of the source's @image, which is not all zeros, to @out. @query: that with which
 * @m was fetched. Calls at the same time must be for different digests. */
int chunks_get(struct chunks *s, const char *image, const char *query, const struct manifest *m,
               uint32_t n, char *out, struct err *err);
/* @clear: no unfinished image needs what the spool has. */
void chunks_close(struct chunks *s, bool clear);

#endif
