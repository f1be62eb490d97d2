#include "agents/copy/mirror/gather.h"

#include <stdlib.h>
#include <string.h>

#include "agents/batch/batch.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

enum { HELD_MAX = 1 << 30 /* bytes that wait in the spool for their next use */ };

/* The neighbours of a chunk among those with its digest. They are the chunk itself at the ends. */
struct repeat {
    uint32_t before, after;
    bool held; /* the spool keeps it for this use */
};

static int compare_chunks(const void *a, const void *b)
{
    const struct chunk_id *x = *(const struct chunk_id *const *)a;
    const struct chunk_id *y = *(const struct chunk_id *const *)b;
    int order = memcmp(x, y, sizeof(*x));
    return order != 0 ? order : (x > y) - (x < y);
}

static void find_repeats(struct gather *g)
{
    const struct manifest *m = &g->manifest;
    const void **sorted = tsr_need(calloc(m->count + 1, sizeof(*sorted)));
    g->repeats = tsr_need(calloc(m->count + 1, sizeof(*g->repeats)));
    for (uint32_t n = 0; n < m->count; n++) {
        sorted[n] = &m->chunks[n];
        g->repeats[n] = (struct repeat){.before = n, .after = n};
    }
    qsort(sorted, m->count, sizeof(*sorted), compare_chunks);
    for (uint32_t i = 1; i < m->count; i++) {
        const struct chunk_id *first = sorted[i - 1], *second = sorted[i];
        if (memcmp(first, second, sizeof(*first)) == 0) {
            g->repeats[first - m->chunks].after = (uint32_t)(second - m->chunks);
            g->repeats[second - m->chunks].before = (uint32_t)(first - m->chunks);
        }
    }
    free(sorted);
}

int gather_open(struct gather *g, struct chunks *chunks, const char *image, const char *query,
                struct err *err)
{
    *g = (struct gather){.chunks = chunks, .image = image, .query = query};
    struct chunk_id name;
    int rv = chunks_get_manifest(chunks, image, query, &g->manifest, &name, err);
    if (rv == 0) {
        hex_encode(name.bytes, sizeof(name.bytes), g->name);
        find_repeats(g);
        turn_take(&g->turn, &chunks->turns, g->manifest.chunks, g->manifest.count);
    }
    return rv;
}

bool gather_is_refused(int status)
{
    return status == TSR_EINVAL || status == TSR_EFORBIDDEN || status == TSR_EUNAUTHORIZED;
}

void gather_close(struct gather *g)
{
    turn_end(&g->turn);
    manifest_free(&g->manifest);
    free(g->repeats);
    *g = (struct gather){0};
}

/* --- a part --------------------------------------------------------------------------------- */

struct part {
    struct gather *g;
    uint64_t offset;
    size_t size;
    uint32_t first, end; /* the chunks that it touches */
    const struct chunk_choice *choice;
    char *out;
    bool repeated; /* this round takes the chunks that came up earlier in the part */
    atomic_bool failed;
    int status; /* of the first failure */
    struct err err;
};

static struct part part_of(const struct gather *g, uint64_t offset, size_t size)
{
    const struct manifest *m = &g->manifest;
    tsr_assert(size > 0 && offset + size <= m->size);
    return (struct part){.offset = offset,
                         .size = size,
                         .first = (uint32_t)(offset / m->chunk_bytes),
                         .end = (uint32_t)((offset + size - 1) / m->chunk_bytes) + 1};
}

bool gather_is_zero(const struct gather *g, uint64_t offset, size_t size)
{
    struct part p = part_of(g, offset, size);
    for (uint32_t n = p.first; n < p.end; n++) {
        if (!chunk_id_is_zero(&g->manifest.chunks[n])) {
            return false;
        }
    }
    return true;
}

/* A part need not begin or end with a chunk. */
static void place(const struct part *p, uint32_t n, const char *chunk)
{
    const struct manifest *m = &p->g->manifest;
    uint64_t begin = (uint64_t)n * m->chunk_bytes, end = begin + manifest_chunk_size(m, n);
    uint64_t from = begin > p->offset ? begin : p->offset;
    uint64_t to = end < p->offset + p->size ? end : p->offset + p->size;
    memcpy(p->out + (from - p->offset), chunk + (from - begin), to - from);
}

static enum batch_result read_chunk(void *arg, struct batch_item item)
{
    struct part *p = arg;
    const struct gather *g = p->g;
    struct err err = {0};
    uint32_t n = p->first + (uint32_t)item.number;
    bool repeated = g->repeats[n].before != n && g->repeats[n].before >= p->first;
    bool chosen = p->choice == NULL || missing_chunks_is_chosen(p->choice, n);
    if (!chosen || chunk_id_is_zero(&g->manifest.chunks[n]) || repeated != p->repeated) {
        return BATCH_DONE;
    }
    char_auto_t *chunk = tsr_need(malloc(g->manifest.chunk_bytes));
    int rv = chunks_get(g->chunks, g->image, g->query, &g->manifest, n, chunk, &err);
    if (rv == 0) {
        place(p, n, chunk);
        return BATCH_DONE;
    }
    if (!atomic_exchange(&p->failed, true)) {
        p->status = rv;
        p->err = err;
    }
    return BATCH_STOP;
}

static int run_round(struct part *p, unsigned threads, struct err *err)
{
    batch_run(&(struct batch){.name = "gather",
                              .count = p->end - p->first,
                              .threads = threads,
                              .work = read_chunk,
                              .arg = p});
    if (p->status != 0) {
        *err = p->err;
    }
    return p->status;
}

int gather_read(struct gather *g, const struct chunk_choice *choice, uint64_t offset, size_t size,
                char *out, struct err *err)
{
    struct part p = part_of(g, offset, size);
    p.g = g;
    p.choice = choice;
    p.out = memset(out, 0, size);
    int rv = run_round(&p, g->chunks->worker_count, err);
    p.repeated = true;
    return rv == 0 ? run_round(&p, 1, err) : rv;
}

void gather_release(struct gather *g, uint64_t offset, size_t size)
{
    const struct manifest *m = &g->manifest;
    struct part p = part_of(g, offset, size);
    for (uint32_t n = p.first; n < p.end; n++) {
        struct repeat *r = &g->repeats[n];
        size_t bytes = manifest_chunk_size(m, n);
        if (chunk_id_is_zero(&m->chunks[n]) ||
            (uint64_t)n * m->chunk_bytes + bytes > offset + size) {
            continue;
        }
        g->held_bytes -= r->held ? (int64_t)bytes : 0;
        r->held = false;
        if (r->after == n || g->held_bytes >= HELD_MAX) {
            spool_drop(&g->chunks->spool, &m->chunks[n]);
        } else if (!g->repeats[r->after].held) {
            g->repeats[r->after].held = true;
            g->held_bytes += (int64_t)bytes;
        }
    }
}
