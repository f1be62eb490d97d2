/* Copies a mapped image in its stored form (ADR 0030) to a cluster with hosts of version 0.8, which
 * cannot be asked for its missing chunks.
 *
 * The stored form goes to this cluster in one request, which a later run cannot continue. So the
 * missing chunks are first fetched into the spool, where they stay until the image is complete. */
#include <stdio.h>
#include <stdlib.h>

#include "agents/copy/mirror/mirror.h"
#include "agents/copy/mirror/sender.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

enum { PATH_ROOM = 400, RUN_CHUNKS = 4, SPOOLED_MAX = 1 << 30 };

static bool is_missing(const struct gather *g, uint32_t n)
{
    uint64_t offset;
    return !chunk_id_is_zero(&g->manifest.chunks[n]) &&
           places_find(&g->chunks->places, &g->manifest.chunks[n], &offset) == NULL;
}

static int64_t missing_bytes(const struct gather *g)
{
    int64_t bytes = 0;
    for (uint32_t n = 0; n < g->manifest.count; n++) {
        bytes += is_missing(g, n) ? (int64_t)manifest_chunk_size(&g->manifest, n) : 0;
    }
    return bytes;
}

static int spool_missing(struct gather *g, struct err *err)
{
    const struct manifest *m = &g->manifest;
    char_auto_t *part = tsr_need(malloc((size_t)RUN_CHUNKS * m->chunk_bytes));
    int rv = 0;
    for (uint32_t n = 0; n < m->count && rv == 0;) {
        uint64_t offset = (uint64_t)n * m->chunk_bytes;
        size_t size = 0;
        for (unsigned run = 0; n < m->count && run < RUN_CHUNKS && is_missing(g, n); run++) {
            size += manifest_chunk_size(m, n++);
        }
        rv = size > 0 ? gather_read(g, NULL, offset, size, part, err) : 0;
        n += size == 0;
    }
    return rv;
}

static void path_of(const struct gather *g, const json_t *image, const char *more,
                    char out[PATH_ROOM])
{
    (void)snprintf(out, PATH_ROOM,
                   "/v1/images/%.64s/data?form=stored&chunk_bytes=%u&size=%lld&sha512=%.128s&%s",
                   g->image, g->manifest.chunk_bytes, (long long)json_int(image, "size", 0),
                   json_str_or(image, "os_hash_value", ""), more);
}

/* An older cluster takes this for data that an image has lost, and refuses it, too. */
static int ask_here(struct site_link *here, const struct gather *g, const json_t *image,
                    struct err *err)
{
    char path[PATH_ROOM];
    path_of(g, image, "dry_run=true", path);
    return mirror_put(here, path, &(struct http_client_request){.body = ""}, err);
}

static int send(struct site_link *here, struct gather *g, const json_t *image, bool spools,
                struct err *err)
{
    char path[PATH_ROOM], added[40] = "added=-1";
    long long before = atomic_load(&g->chunks->link_bytes);
    int rv = spools ? spool_missing(g, err) : 0;
    if (rv != 0) {
        return rv;
    }
    if (spools) {
        (void)snprintf(added, sizeof(added), "added=%lld",
                       atomic_load(&g->chunks->link_bytes) - before);
    }
    path_of(g, image, added, path);
    struct sender sender;
    sender_open(&sender, here, g, SENDER_WINDOW);
    sender.keeps_spool = spools;
    rv = sender_close(&sender, missing_chunks_put_all(&sender.transfer, path, err));
    if (rv == 0 && spools) {
        gather_release(g, 0, g->manifest.size);
    }
    return rv;
}

/* These are the codes of a refusal. After any other failure the next run finds the chunks in the
 * spool, while plain bytes would cross the link again, and break off in the same way. */
static bool is_refusal(int status)
{
    return status == TSR_EINVAL || status == TSR_ECONFLICT || status == TSR_ECORRUPT;
}

int mirror_put_stored(struct site_link *here, struct gather *g, const json_t *image,
                      struct err *err)
{
    if (ask_here(here, g, image, err) != 0) {
        return TSR_ENOTSUP;
    }
    int rv = chunks_find_places(g->chunks, err);
    if (rv != 0) {
        return rv;
    }
    bool spools = missing_bytes(g) <= SPOOLED_MAX;
    rv = send(here, g, image, spools, err);
    return rv != 0 && (!spools || is_refusal(rv)) ? TSR_ENOTSUP : rv;
}
