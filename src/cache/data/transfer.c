#include "cache/data/transfer.h"

#include <stdlib.h>
#include <string.h>

#include "cache/data/private.h"
#include "tessera/replica/mapped.h"

enum {
    ASK_AGAIN_MS = 250,
    /* Before the first byte there is another way, the API of the image hosts. It may work although
     * their peer port does not, so a transfer gives up early. */
    OTHER_WAY_MS = 2000,
    LOOK_MS = 1000,
    HOPELESS_MS = 10 * 1000,
};

struct cache_transfer {
    struct cache *cache;
    struct transfer_options o;
    struct transfer_head head;
    struct demand demand;
    struct ask *ask;
    struct replica_reader *reader;
    struct timer timer;
    uint64_t since_ms; /* of the present wait */
    uint64_t given;
    uint64_t sent;   /* of what was given */
    json_t *subject; /* or NULL */
    bool counts;     /* the reply has begun here, and not at an image host */
    bool mapped;     /* the copy is the image's stored form */
    bool begun, reopened;
};

static uint64_t waited_ms(const struct cache_transfer *t)
{
    return cache_now(t->cache) - t->since_ms;
}

static void deliver(void *arg, int status, const struct replica_piece *piece)
{
    struct cache_transfer *t = arg;
    timer_stop(&t->timer);
    metric_add(METRIC_cache_wait_seconds_total, (int64_t)waited_ms(t));
    t->begun = true;
    t->counts = t->counts || status == 0;
    t->reopened = false;
    t->given += status == 0 ? piece->size : 0;
    t->o.piece(t->o.arg, status, piece);
}

static bool give_up(void *arg, size_t *again_out)
{
    struct cache_transfer *t = arg;
    bool done = t->o.give_up(t->o.arg, again_out);
    t->given -= done ? *again_out : 0;
    return done;
}

void transfer_next(struct cache_transfer *t)
{
    t->sent = t->given;
    t->since_ms = cache_now(t->cache);
    timer_start(&t->timer, LOOK_MS);
    replica_reader_next(t->reader, deliver, t);
}

static void map_read(void *arg, int status, uint64_t size)
{
    struct cache_transfer *t = arg;
    if (status != 0 || size != (uint64_t)t->head.size) {
        deliver(t, status != 0 ? status : TSR_ECORRUPT, NULL);
    } else {
        transfer_next(t);
    }
}

static void read_rest(struct cache_transfer *t)
{
    struct replica_ctx *ctx = &t->cache->readers;
    const struct copy *copy = t->demand.copy;
    uint64_t offset = (uint64_t)t->head.offset + t->given;
    uint64_t length = (uint64_t)t->head.length - t->given;
    replica_reader_close(t->reader);
    t->reader = t->mapped ? replica_reader_supplied_map(ctx, &copy->id, &copy->manifest, offset,
                                                        length, &t->demand.supplier, map_read, t)
                          : replica_reader_supplied(ctx, &copy->manifest, offset, length,
                                                    &t->demand.supplier);
    if (t->reader == NULL) {
        deliver(t, TSR_ENOMEM, NULL);
        return;
    }
    replica_reader_on_wanted(t->reader, give_up, t);
    if (t->mapped) {
        t->since_ms = cache_now(t->cache);
        timer_start(&t->timer, LOOK_MS);
    } else {
        transfer_next(t);
    }
}

/* A part of a mapped image may need any of its stored chunks, so these are fetched as the reader
 * asks for them. */
static void demand(struct cache_transfer *t, struct copy *copy)
{
    const struct transfer_head *h = &t->head;
    if (t->mapped) {
        demand_begin(&t->demand, copy, 0, h->length == h->size ? copy->manifest.size : 0);
    } else {
        demand_begin(&t->demand, copy, (uint64_t)h->offset, (uint64_t)h->length);
    }
}

static void begin(struct cache_transfer *t, struct image *image)
{
    struct transfer_head *h = &t->head;
    bool changed =
        t->o.if_range != NULL && image->etag[0] != '\0' && strcmp(t->o.if_range, image->etag) != 0;
    memcpy(h->checksum, image->checksum, sizeof h->checksum);
    memcpy(h->etag, image->etag, sizeof h->etag);
    t->mapped = image->mapped_size != 0;
    h->size = h->length = t->mapped ? image->mapped_size : (int64_t)image->copy->manifest.size;
    enum http_range range =
        http_range_parse(changed ? NULL : t->o.range, h->size, &h->offset, &h->length);
    if (range != HTTP_RANGE_NONE && range != HTTP_RANGE_ONE) {
        deliver(t, TSR_ERANGE, NULL);
        return;
    }
    const struct image_token *known = images_token(image, t->o.token);
    if (known != NULL) {
        t->subject = json_incref(known->subject);
        h->caller = json_incref(known->caller);
    }
    h->partial = range == HTTP_RANGE_ONE;
    demand(t, image->copy);
    read_rest(t);
}

static void granted(void *arg, const struct answer *answer)
{
    struct cache_transfer *t = arg;
    struct cache *c = t->cache;
    t->ask = NULL;
    if (answer->status == 0) {
        struct image *image = images_granted(c, t->o.image, t->o.token, answer);
        t->head.stale_s = json_bool(answer->head, "stale", false) ? 0 : -1;
        if (image == NULL) {
            deliver(t, TSR_ENOMEM, NULL);
        } else if (json_bool(answer->head, "incomplete", false) &&
                   copy_bytes_here(image->copy) < image->copy->bytes) {
            deliver(t, TSR_EUNAVAILABLE, NULL); /* an image host can tell before the reply begins */
        } else {
            begin(t, image);
        }
    } else if (answer->status != TSR_EUNAVAILABLE) {
        images_refused(c, t->o.image, t->o.token, answer->status);
        deliver(t, answer->status, NULL);
    } else if (waited_ms(t) < OTHER_WAY_MS && waited_ms(t) < c->o.settings.wait_ms) {
        timer_start(&t->timer, ASK_AGAIN_MS);
    } else {
        deliver(t, TSR_EUNAVAILABLE, NULL);
    }
}

static void get_permission(struct cache_transfer *t)
{
    struct image *image = images_find(t->cache, t->o.image);
    uint64_t age_ms;
    if (!t->o.offline) {
        t->ask = cache_ask_start(t->cache, t->demand.request, image != NULL ? image->copy : NULL,
                                 granted, t);
        if (t->ask == NULL) {
            deliver(t, TSR_EUNAVAILABLE, NULL);
        }
    } else if (image != NULL && cache_offline_allows(t->cache, t->o.image, t->o.token, &age_ms)) {
        t->head.stale_s = (int64_t)(age_ms / 1000);
        begin(t, image);
    } else {
        deliver(t, TSR_EUNAVAILABLE, NULL);
    }
}

/* Hosts that are merely busy are no reason to give up, or the other way would undo their cap. */
static bool waits_in_vain(const struct cache_transfer *t)
{
    const struct copy *copy = t->demand.copy;
    uint64_t waited = waited_ms(t);
    if (waited >= t->cache->o.settings.body_wait_ms) {
        return true;
    }
    if (!t->begun && t->o.offline) {
        return waited >= HOPELESS_MS && (copy->fetch == NULL || !swarm_fetch_moves(copy->fetch));
    }
    return supply_trouble(copy) != 0 &&
           (t->begun ? renew_refused(copy) && waited >= HOPELESS_MS : waited >= OTHER_WAY_MS);
}

static void on_timer(struct timer *timer)
{
    struct cache_transfer *t = container_of(timer, struct cache_transfer, timer);
    if (t->reader == NULL) {
        get_permission(t);
    } else if (cache_disk_read_hangs(t->cache) && !t->reopened) {
        t->reopened = true; /* the disk keeps our buffers, and a new reader avoids it */
        read_rest(t);
    } else if (waits_in_vain(t)) {
        deliver(t, TSR_ETIMEOUT, NULL);
    } else {
        timer_start(timer, LOOK_MS);
    }
}

struct cache_transfer *transfer_open(struct cache *c, const struct transfer_options *options)
{
    struct cache_transfer *t = malloc(sizeof *t);
    json_t *request =
        json_pack("{ss ss* ss* ss*}", "image", options->image, "token", options->token,
                  "service_token", options->service_token, "request_id", options->request_id);
    if (t == NULL || request == NULL) {
        json_decref(request);
        free(t);
        return NULL;
    }
    *t = (struct cache_transfer){
        .cache = c, .o = *options, .demand.request = request, .since_ms = cache_now(c)};
    c->downloads++;
    metric_add(METRIC_downloads_active, 1);
    timer_init(&t->timer, c->o.loop, on_timer);
    timer_start(&t->timer, 0);
    return t;
}

const struct transfer_head *transfer_head(const struct cache_transfer *t)
{
    return &t->head;
}

void transfer_close(struct cache_transfer *t)
{
    timer_stop(&t->timer);
    if (t->counts) {
        sent_note(t->cache, t->o.image, t->subject, (int64_t)t->sent,
                  (int64_t)t->sent == t->head.length);
    }
    json_decref(t->subject);
    json_decref(t->head.caller);
    cache_ask_cancel(t->ask);
    replica_reader_close(t->reader);
    demand_end(&t->demand);
    json_decref(t->demand.request);
    t->cache->downloads--;
    metric_add(METRIC_downloads_active, -1);
    free(t);
}
