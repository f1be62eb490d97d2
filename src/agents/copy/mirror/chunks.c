#include "agents/copy/mirror/chunks.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/by_manifest.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/retry.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/compress.h"

/* --- opening -------------------------------------------------------------------------------- */

int chunks_open(struct chunks *s, struct migration *m, const char *spool, int64_t rate,
                struct err *err)
{
    tsr_assert(m->jobs > 0 && m->jobs <= CHUNKS_WORKERS_MAX);
    *s = (struct chunks){.turns = TURNS_INIT,
                         .worker_count = m->jobs,
                         .rate = rate,
                         .lock = PTHREAD_MUTEX_INITIALIZER,
                         .worker_returned = PTHREAD_COND_INITIALIZER,
                         .places_lock = PTHREAD_MUTEX_INITIALIZER};
    for (unsigned n = 0; n < s->worker_count; n++) {
        s->workers[n] = migration_worker(m);
    }
    return spool_open(&s->spool, spool, err);
}

void chunks_close(struct chunks *s, bool clear)
{
    spool_close(&s->spool, clear);
    places_free(&s->places);
    for (unsigned n = 0; n < s->worker_count; n++) {
        migration_worker_free(&s->workers[n]);
    }
}

/* --- the connections ------------------------------------------------------------------------ */

static struct worker *borrow_worker(struct chunks *s)
{
    unsigned n = 0;
    (void)pthread_mutex_lock(&s->lock);
    while (s->busy[n]) {
        n = (n + 1) % s->worker_count;
        if (n == 0) {
            (void)pthread_cond_wait(&s->worker_returned, &s->lock);
        }
    }
    s->busy[n] = true;
    (void)pthread_mutex_unlock(&s->lock);
    return &s->workers[n];
}

static void return_worker(struct chunks *s, const struct worker *w)
{
    (void)pthread_mutex_lock(&s->lock);
    s->busy[w - s->workers] = false;
    (void)pthread_cond_signal(&s->worker_returned);
    (void)pthread_mutex_unlock(&s->lock);
}

int chunks_get_manifest(struct chunks *s, const char *image, const char *query,
                        struct manifest *out, struct chunk_id *name_out, struct err *err)
{
    struct worker *w = borrow_worker(s);
    const struct by_manifest from = {.link = &w->source, .image = image, .query = query};
    int rv = by_manifest_fetch(&from, out, name_out, err);
    return_worker(s, w);
    return rv;
}

/* --- the chunks of this cluster ------------------------------------------------------------- */

struct search {
    struct places *places;
    struct site_link *here;
};

/* The chunks of an image whose manifest cannot be read are taken from the source. */
static int note_image(void *arg, const json_t *image)
{
    const struct search *search = arg;
    struct site_link link = *search->here;
    struct by_manifest from = {
        .link = &link, .image = json_str_or(image, "id", ""), .for_backup = true};
    struct manifest m;
    struct chunk_id id;
    link.impatient = true;
    if (metadata_has_data(image) && json_int(image, "size", 0) > 0 &&
        by_manifest_fetch(&from, &m, &id, NULL) == 0) {
        places_add(search->places, from.image, &m);
        manifest_free(&m);
    }
    return 0;
}

int chunks_find_places(struct chunks *s, struct err *err)
{
    int rv = 0;
    struct worker *w = borrow_worker(s);
    (void)pthread_mutex_lock(&s->places_lock);
    if (!s->has_places) {
        rv = site_each_image(&w->target, note_image, &(struct search){&s->places, &w->target}, err);
        s->has_places = rv == 0;
    }
    (void)pthread_mutex_unlock(&s->places_lock);
    return_worker(s, w);
    return rv;
}

void chunks_add_places(struct chunks *s, const char *image, const struct manifest *m)
{
    (void)pthread_mutex_lock(&s->places_lock);
    if (s->has_places) {
        places_add(&s->places, image, m);
    }
    (void)pthread_mutex_unlock(&s->places_lock);
}

static bool find_place(struct chunks *s, const struct chunk_id *chunk, char image_out[ITEM_ID],
                       uint64_t *offset_out)
{
    (void)pthread_mutex_lock(&s->places_lock);
    const char *image = places_find(&s->places, chunk, offset_out);
    bool found = image != NULL && str_copy(image_out, ITEM_ID, image);
    (void)pthread_mutex_unlock(&s->places_lock);
    return found;
}

/* --- a range of an image -------------------------------------------------------------------- */

struct arrival {
    struct chunks *paid_by; /* NULL: it does not cross the link */
    struct buf *body;
    size_t size_max;
};

/* A reader that pauses slows the sender down. */
static void pay(struct chunks *s, size_t bytes)
{
    enum { NAP_MS = 200 };
    (void)atomic_fetch_add(&s->link_bytes, (long long)bytes);
    if (s->rate == 0) {
        return;
    }
    uint64_t now = clock_now_ms() * 1000;
    (void)pthread_mutex_lock(&s->lock);
    s->paid_us = (s->paid_us > now ? s->paid_us : now) + bytes * 1000000 / (uint64_t)s->rate;
    uint64_t wait_us = s->paid_us - now;
    (void)pthread_mutex_unlock(&s->lock);
    /* Shorter pauses are not exact. It naps, because a signal wakes only one of the threads. */
    for (int64_t ms = wait_us >= 20000 ? (int64_t)(wait_us / 1000) - 10 : 0;
         ms > 0 && !interrupt_came(); ms -= NAP_MS) {
        retry_pause(ms < NAP_MS ? ms : NAP_MS);
    }
}

static int take_body(void *arg, const void *data, size_t size)
{
    struct arrival *a = arg;
    if (size > a->size_max - a->body->size) {
        return TSR_ETOOBIG;
    }
    if (a->paid_by != NULL) {
        pay(a->paid_by, size);
    }
    return interrupt_came() ? TSR_ECANCELED : buf_append(a->body, data, size);
}

static int get_range(struct site_link *link, const char *path, uint64_t offset, size_t size,
                     struct arrival *a, struct err *err)
{
    char range[80];
    const char *headers[] = {range, CHUNK_STREAM_REQUEST};
    struct http_client_request request = {.headers = headers,
                                          .header_count = a->paid_by != NULL ? 2 : 1,
                                          .read_size = -1,
                                          .write_body = take_body,
                                          .arg = a,
                                          .stall_timeout_ms = CHUNKS_STALL_MS};
    struct http_client_reply reply = {0};
    struct err why = {0};
    (void)snprintf(range, sizeof(range), "Range: bytes=%llu-%llu", (unsigned long long)offset,
                   (unsigned long long)offset + size - 1);
    int status = site_transfer(link, path, &request, &reply, &why);
    if (status < 0) {
        return err_set(err, status, "%s does not send the data: %s", link->site->name,
                       why.msg[0] != '\0' ? why.msg : err_text(status));
    }
    if (status >= 300) {
        site_refusal(link->site, &reply, err);
    }
    http_client_reply_free(&reply);
    return migration_code(status);
}

/* --- the three places ----------------------------------------------------------------------- */

/* A source sends a chunk plain or as a frame, and the spool keeps it as it came. An older source's
 * frame may have any size, so only the chunk's name proves that these are its plain bytes. */
static bool unpacks(const struct buf *frame, const struct manifest *m, uint32_t n, char *out)
{
    if (frame->size == manifest_chunk_size(m, n) && by_manifest_is_chunk(m, n, frame->data)) {
        memcpy(out, frame->data, frame->size);
        return true;
    }
    return compress_unpack(frame->data, frame->size, out, manifest_chunk_size(m, n)) == 0 &&
           by_manifest_is_chunk(m, n, out);
}

static bool from_spool(const struct chunks *s, const struct manifest *m, uint32_t n, char *out)
{
    buf_auto_t frame = {0};
    return spool_get(&s->spool, &m->chunks[n], compress_bound(manifest_chunk_size(m, n)), &frame) &&
           unpacks(&frame, m, n, out);
}

static bool from_here(struct chunks *s, struct site_link here, const struct manifest *m, uint32_t n,
                      char *out)
{
    char path[128], image[ITEM_ID];
    uint64_t offset = 0;
    size_t size = manifest_chunk_size(m, n);
    buf_auto_t body = {0};
    struct arrival a = {.body = &body, .size_max = size};
    if (!find_place(s, &m->chunks[n], image, &offset)) {
        return false;
    }
    here.impatient = true;
    (void)snprintf(path, sizeof(path), "/v1/backup/images/%.64s/data", image);
    if (get_range(&here, path, offset, size, &a, NULL) != 0 || body.size != size ||
        !by_manifest_is_chunk(m, n, body.data)) {
        return false;
    }
    memcpy(out, body.data, size);
    (void)atomic_fetch_add(&s->reused_bytes, (long long)size);
    return true;
}

static int from_source(struct chunks *s, struct site_link *source, const char *path,
                       const struct manifest *m, uint32_t n, char *out, struct err *err)
{
    size_t size = manifest_chunk_size(m, n);
    buf_auto_t frame = {0};
    struct arrival a = {.paid_by = s, .body = &frame, .size_max = compress_bound(size)};
    int rv = get_range(source, path, (uint64_t)n * m->chunk_bytes, size, &a, err);
    if (rv != 0) {
        return rv;
    }
    if (!unpacks(&frame, m, n, out)) {
        return err_set(err, TSR_ECORRUPT, "chunk %u arrived with the wrong checksum", n);
    }
    return spool_put(&s->spool, &m->chunks[n], &frame, err);
}

static int get_chunk(struct chunks *s, struct worker *w, const char *image, const char *query,
                     const struct manifest *m, uint32_t n, char *out, struct err *err)
{
    char path[256];
    if (from_spool(s, m, n, out) || from_here(s, w->target, m, n, out)) {
        return 0;
    }
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/compressed%s", image, query);
    int rv = from_source(s, &w->source, path, m, n, out, err);
    for (struct retry retry = retry_begin(RETRY_BROKEN_DATA); retry_again(&retry, rv);) {
        rv = from_source(s, &w->source, path, m, n, out, err);
    }
    return rv;
}

int chunks_get(struct chunks *s, const char *image, const char *query, const struct manifest *m,
               uint32_t n, char *out, struct err *err)
{
    struct worker *w = borrow_worker(s);
    int rv = get_chunk(s, w, image, query, m, n, out, err);
    return_worker(s, w);
    return rv;
}
