/* Gets one chunk from one source, verifies it, and judges the source.
 *
 * No fixed time-out fits all links, since a chunk takes 3 ms on one and a minute on another. So we
 * watch the bytes arrive, and compare with the slower of the last chunks. A transfer that we give
 * up counts among them: if our own link is the slow one, we soon stop blaming others. */
#include <inttypes.h>
#include <string.h>

#include "cache/swarm/state.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"
#include "tessera/sys/chunk_codec.h"

enum {
    CALL_TIMEOUT_MS = 10 * 60 * 1000,
    GRACE_MS = 500,          /* no source is judged sooner */
    FIRST_SILENCE_MS = 2000, /* of a host, or while we know nothing about the link */
    SILENCE_MAX_MS = 30 * 1000,
    SLOW_FACTOR = 2,
    FEW_SAMPLES = 4,
    BUSY_REST_MS = 50,
    HOST_REST_MS = 100,
    HOST_REST_MAX_MS = 2000,
    CACHE_REST_MS = 2000,
    CACHE_REST_MAX_MS = 60 * 1000,
    LIAR_REST_MS = 10 * 60 * 1000,
};

/* --- judging -------------------------------------------------------------------------------- */

static void add_sample(struct swarm *swarm, uint64_t ms)
{
    swarm->samples_ms[swarm->sample_count++ % SWARM_SAMPLES] =
        (uint32_t)swarm_clamp(ms, 1, CALL_TIMEOUT_MS);
    size_t count = swarm->sample_count < SWARM_SAMPLES ? swarm->sample_count : SWARM_SAMPLES;
    uint32_t sorted[SWARM_SAMPLES] = {0};
    for (size_t i = 0; i < count; i++) {
        size_t at = i;
        for (; at > 0 && sorted[at - 1] > swarm->samples_ms[i]; at--) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = swarm->samples_ms[i];
    }
    swarm->typical_ms = sorted[count * 3 / 4];
}

/* How long a whole chunk takes at this transfer's speed. Some bytes must have arrived. */
static uint64_t projected_ms(const struct transfer *t, uint64_t now_ms)
{
    return (now_ms - t->began_ms) * t->chunk_bytes / t->call.received;
}

bool swarm_other_host_works(const struct swarm_fetch *fetch, uint64_t id)
{
    for (unsigned i = 0; i < fetch->host_count; i++) {
        if (fetch->hosts[i].id != id && fetch->hosts[i].error == 0) {
            return true;
        }
    }
    return false;
}

/* What a chunk may take, or 0 if unknown. The first chunks to arrive are the quickest ones, so they
 * promise too much. */
static uint64_t expected_ms(const struct swarm *swarm)
{
    return swarm->typical_ms * (swarm->sample_count < FEW_SAMPLES ? 2 : 1);
}

static bool is_silent(const struct transfer *t, uint64_t now_ms)
{
    uint64_t typical = expected_ms(t->fetch->swarm);
    uint64_t least = typical > 0 && t->chunk.from_cache ? GRACE_MS : FIRST_SILENCE_MS;
    /* Its disk may be that slow, and it may be the only source, so each attempt waits longer. */
    least = backoff_after(t->timeouts, least, SILENCE_MAX_MS);
    return now_ms >= t->heard_ms + swarm_clamp(typical, least, SILENCE_MAX_MS);
}

/* Whether starting again elsewhere is clearly faster than waiting for the rest. */
static bool is_slow(const struct transfer *t, uint64_t now_ms)
{
    uint64_t typical = expected_ms(t->fetch->swarm), age = now_ms - t->began_ms;
    if (typical == 0) { /* nothing to compare with, but a cache may trickle on purpose */
        typical = t->chunk.from_cache ? SILENCE_MAX_MS : CALL_TIMEOUT_MS;
    }
    if (t->call.received == 0 || age < GRACE_MS || age < typical) {
        return false;
    }
    return projected_ms(t, now_ms) > age + SLOW_FACTOR * typical &&
           (t->chunk.from_cache || swarm_other_host_works(t->fetch, t->call.host_id));
}

/* The replies of a source come one after the other, so those behind @t are not late. */
static void note_progress(struct transfer *t, uint64_t now_ms)
{
    struct transfer *all = t->fetch->swarm->transfers;
    t->received = t->call.received;
    for (struct transfer *other = all; other < all + SWARM_CHUNKS_MAX; other++) {
        if (other->calling && other->call.host_id == t->call.host_id) {
            other->heard_ms = now_ms;
            other->began_ms = other->call.received == 0 ? now_ms : other->began_ms;
        }
    }
}

void swarm_watch(struct swarm *swarm, uint64_t now_ms, uint64_t late_ms)
{
    struct transfer *end = swarm->transfers + SWARM_CHUNKS_MAX;
    for (struct transfer *t = swarm->transfers; t < end; t++) {
        if (t->calling && t->call.received != t->received) {
            note_progress(t, now_ms);
        }
    }
    for (struct transfer *t = swarm->transfers; t < end; t++) {
        if (!t->calling || t->given_up) {
            continue;
        }
        t->began_ms = swarm_clamp(t->began_ms + late_ms, 0, now_ms);
        t->heard_ms = swarm_clamp(t->heard_ms + late_ms, 0, now_ms);
        if (is_slow(t, now_ms)) {
            add_sample(swarm, (now_ms - t->began_ms) * 5 / 4);
        } else if (!is_silent(t, now_ms)) {
            continue;
        }
        t->given_up = true;
        peer_call_cancel(swarm->o.net, &t->call);
    }
}

/* swarm_watch gives up a transfer that has fallen silent. */
bool swarm_fetch_moves(const struct swarm_fetch *fetch)
{
    const struct transfer *all = fetch->swarm->transfers;
    for (const struct transfer *t = all; t < all + SWARM_CHUNKS_MAX; t++) {
        if (t->fetch == fetch && t->calling && t->call.moved_ms > t->call.began_ms) {
            return true;
        }
    }
    return false;
}

static uint64_t rest_after(const struct transfer *t, const struct source *source, int status,
                           uint64_t now_ms)
{
    uint64_t lost_ms = now_ms - t->began_ms; /* the more an attempt costs, the rarer it is */
    if (t->chunk.from_cache) {
        return status == TSR_ECORRUPT ? LIAR_REST_MS
                                      : backoff_after(source->failures, CACHE_REST_MS + 2 * lost_ms,
                                                      CACHE_REST_MAX_MS);
    }
    uint64_t rest = backoff_after(source->failures, HOST_REST_MS, HOST_REST_MAX_MS);
    return swarm_other_host_works(t->fetch, source->id)
               ? swarm_clamp(8 * lost_ms, rest, SILENCE_MAX_MS)
               : rest;
}

static void add_verdict(const struct transfer *t, bool good)
{
    struct swarm_fetch *fetch = t->fetch;
    if (fetch->verdict_count < SOURCES_VERDICTS_MAX) {
        fetch->verdicts[fetch->verdict_count++] = (struct sources_verdict){t->call.host_id, good};
    }
}

static void blame(struct transfer *t, struct source *source, int status)
{
    struct swarm_fetch *fetch = t->fetch;
    uint64_t now = loop_now_ms(fetch->swarm->loop);
    if (status == TSR_EBUSY || (status == TSR_ENOENT && t->guessed && t->chunk.from_cache)) {
        source->rest_until_ms =
            now + swarm_clamp(swarm_pace_ms(fetch), BUSY_REST_MS, CACHE_REST_MS);
        source->error = 0;
        swarm_mark(fetch, t->chunk.number, status == TSR_ENOENT ? MARK_STRANDED : 0, 0);
        return;
    }
    metric_add(METRIC_cache_source_failed_total, 1);
    if (status == TSR_ECORRUPT) {
        log_warn("cache", "a source sent wrong bytes %s=%" PRIu64,
                 t->chunk.from_cache ? "cache" : "host", source->id);
    } else if (source->error != 0 && now < source->rest_until_ms) {
        return; /* calls that fail together count once */
    }
    log_debug("cache",
              "a source failed source=%" PRIu64 " error=%s received=%zu ms=%" PRIu64
              " typical_ms=%" PRIu64,
              source->id, err_name(status), t->call.received, now - t->began_ms,
              fetch->swarm->typical_ms);
    source->rest_until_ms = now + rest_after(t, source, status, now);
    source->failures++;
    source->error = status;
    if (!t->chunk.from_cache) {
        fetch->trouble = swarm_other_host_works(fetch, source->id) ? 0 : status;
    } else {
        add_verdict(t, false);
    }
}

/* --- one transfer --------------------------------------------------------------------------- */

void swarm_chunk_release(struct swarm_chunk *chunk)
{
    struct transfer *t = container_of(chunk, struct transfer, chunk);
    struct swarm_fetch *fetch = t->fetch;
    fetch->seat_free = fetch->seat_free || (!chunk->from_cache && t->verified);
    fetch->transfers--;
    fetch->swarm->transfer_count--;
    bufpool_put(fetch->swarm->buffers, chunk->data);
    t->fetch = NULL;
    swarm_wake(fetch->swarm);
}

static void ask(struct transfer *t, struct source *source, bool hashes);

/* A host that relies on our hash may send a damaged copy without noticing. When it is asked to
 * check the chunk itself, it finds the damage and repairs it. */
static void fail(struct transfer *t, int status)
{
    struct source *source = swarm_source(t->fetch, t->call.host_id);
    if (source != NULL && !t->fetch->swarm->freed) {
        if (status == TSR_ECORRUPT && t->call.caller_hashes && !t->fetch->closed) {
            ask(t, source, false);
            swarm_wake(t->fetch->swarm);
            return;
        }
        blame(t, source, status);
    }
    swarm_mark(t->fetch, t->chunk.number, 0, MARK_COMING);
    swarm_chunk_release(&t->chunk);
}

static void unpack(struct digest_work *work)
{
    struct transfer *t = container_of(work, struct transfer, digest);
    t->unpack_status = chunk_codec_unpack_in_place(t->chunk.data, t->frame_size, t->chunk.size);
}

static void verify_done(struct digest_work *work)
{
    struct transfer *t = container_of(work, struct transfer, digest);
    struct swarm_fetch *fetch = t->fetch;
    t->verified = t->unpack_status == 0 && chunk_id_equal(&t->actual, &t->id);
    if (!t->verified) {
        fail(t, t->unpack_status != 0 ? t->unpack_status : TSR_ECORRUPT);
        return;
    }
    uint64_t now = loop_now_ms(fetch->swarm->loop);
    struct source *source = swarm_source(fetch, t->call.host_id);
    if (source != NULL && now >= source->rest_until_ms) {
        source->error = 0;
        source->failures = 0;
    }
    if (t->chunk.from_cache &&
        t->heard_ms - t->began_ms <= SLOW_FACTOR * fetch->swarm->typical_ms) {
        add_verdict(t, true);
    }
    fetch->trouble = 0;
    fetch->arrived++;
    if (t->chunk.from_cache || !t->guessed) { /* a fetch that has lost its patience stays so */
        fetch->progress_ms = now;
    }
    bool wanted = (fetch->marks[t->chunk.number] & MARK_WANTED) != 0;
    swarm_unwant(fetch, t->chunk.number);
    swarm_mark(fetch, t->chunk.number, 0, MARK_COMING);
    if (wanted) {
        fetch->o.chunk(fetch->o.arg, &t->chunk);
    } else {
        swarm_chunk_release(&t->chunk);
    }
}

static void replied(struct peer_call *call, int status, struct peer_bytes head,
                    struct peer_bytes body)
{
    struct transfer *t = call->arg;
    struct swarm *swarm = t->fetch->swarm;
    struct source *source = swarm_source(t->fetch, call->host_id);
    uint64_t now = loop_now_ms(swarm->loop);
    (void)head;
    t->calling = false;
    swarm->calls--;
    if (source != NULL && source->open > 0) {
        source->open--;
    }
    bool fits = call->reply_is_zstd ? body.size < t->chunk.size : body.size == t->chunk.size;
    if (status != 0 || !fits || swarm->freed) {
        swarm_charge(swarm, (int64_t)call->received - (int64_t)t->chunk.size);
        /* A source that finds its own copy damaged does not lie. */
        status = status == TSR_ECORRUPT ? TSR_EIO : status;
        fail(t, t->given_up ? TSR_ETIMEOUT : status != 0 ? status : TSR_ECORRUPT);
        return;
    }
    if (call->received > t->chunk_bytes / 4) { /* a small reply says little about the link */
        add_sample(swarm, projected_ms(t, now));
    }
    note_progress(t, now);
    t->heard_ms = now;
    memcpy(t->chunk.data, body.data, body.size);
    t->frame_size = body.size;
    t->digest = (struct digest_work){.loop = swarm->loop,
                                     .input = {t->chunk.data, t->chunk.size, t->actual.bytes},
                                     .prepare = call->reply_is_zstd ? unpack : NULL,
                                     .done = verify_done};
    digest_work_submit(swarm->o.cpu_pool, &t->digest);
    swarm_wake(swarm);
}

static void ask(struct transfer *t, struct source *source, bool hashes)
{
    struct swarm *swarm = t->fetch->swarm;
    t->call = (struct peer_call){.host_id = source->id,
                                 .type = PEER_CACHE_CHUNK,
                                 .head = {t->head, sizeof t->head},
                                 .timeout_ms = CALL_TIMEOUT_MS,
                                 .takes_zstd = true,
                                 .caller_hashes = hashes,
                                 .cb = replied,
                                 .arg = t};
    t->calling = true;
    t->given_up = false;
    t->received = 0;
    t->unpack_status = 0;
    t->began_ms = t->heard_ms = loop_now_ms(swarm->loop);
    swarm_charge(swarm, (int64_t)t->chunk.size);
    source->open++;
    swarm->calls++;
    peer_call_start(swarm->o.net, &t->call);
}

bool swarm_transfer(struct swarm_fetch *fetch, const struct lead *lead, struct source *source)
{
    struct swarm *swarm = fetch->swarm;
    const struct manifest *manifest = fetch->o.manifest;
    void *buffer = bufpool_get(swarm->buffers);
    if (buffer == NULL) {
        return false;
    }
    struct transfer *t = swarm->transfers;
    while (t->fetch != NULL) {
        t++;
    }
    *t = (struct transfer){
        .chunk = {lead->number, buffer, manifest_chunk_size(manifest, lead->number),
                  peer_is_cache(source->id)},
        .fetch = fetch,
        .id = manifest->chunks[lead->number],
        .chunk_bytes = manifest->chunk_bytes,
        .guessed = lead->guessed,
        .timeouts = source->error == TSR_ETIMEOUT ? source->failures : 0,
    };
    cache_chunk_encode(&fetch->grant, lead->number, t->head);
    swarm_mark(fetch, lead->number, MARK_COMING, 0);
    fetch->transfers++;
    swarm->transfer_count++;
    ask(t, source, !t->chunk.from_cache);
    return true;
}
