/* One repair. Its steps: check whether the replica is here; get the manifest; verify the chunks
 * that are here; fetch the others, a few at a time; seal; report the replica present; end the
 * session.
 *
 * The session reserves the chunks that are here or get stored, and after the seal the manifest,
 * until the report is in the log. So neither collection nor the replicator's own drop can delete
 * them meanwhile. If a replica is recorded and here, only lost chunks are repaired.
 *
 * A chunk that no host has does not stop the others from being fetched. What is left of such an
 * image is sealed, so that it outlasts a restart and a drain of its source, but the repair fails
 * and the replica is not reported.
 *
 * Any other step that fails ends the repair with its code. The replicator tries again later under
 * the same session, which keeps what was fetched so far. Nothing is fetched unless there is room
 * for all of it. Otherwise the data would fill the disk, be collected, and be fetched again. After
 * a cancel the present step ends, and no new one begins. */
#include "repair/repair.h"

#include <stdlib.h>
#include <string.h>

#include "repair/wanted.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/hosts.h"
#include "tessera/base/log.h"
#include "tessera/base/map.h"
#include "tessera/base/scoped.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/packing.h"
#include "tessera/chunk/trash.h"
#include "tessera/repair/room.h"

enum {
    LANES = 4,                    /* chunks under way at a time */
    LANES_MAX = 2 * DIGEST_BATCH, /* with batches: one is fetched while the other is stored */
    HAVE_SLICE = 128,             /* they may have to be hashed, and a cancel waits for that */
    SEAL_ROUNDS = 3,
    UNREACHABLE_MAX = 2 * LANES, /* so many chunks in a row mean that no source answers */
};

struct lane {
    struct repair *r;
    struct chunk_put put;
    struct bufpool_waiter waiter;
    struct timer timer; /* for the bandwidth limit */
    struct fetch *fetch;
    void *buffer;
    struct chunk_frame frame; /* while the chunk is being stored */
    uint32_t n;
    bool waiting, busy;
};

struct repair {
    struct repair_options o;
    struct source_set sources;
    uint8_t session[SESSION_ID_SIZE];
    bool session_used, canceled, suspended, here;
    int status;

    struct manifest_fetch *finding;
    struct manifest manifest;
    struct chunk_manifest_has has;
    struct chunk_list lost;
    struct chunk_have have;
    struct chunk_seal seal;
    struct chunk_session_end end;
    struct meta_submit submit;
    char *encoded;

    struct chunk_id ids[HAVE_SLICE]; /* a slice of the question */
    uint32_t at[HAVE_SLICE];         /* their positions in the manifest */
    uint8_t present[HAVE_SLICE];
    uint32_t asked; /* how many chunks of the manifest were asked for */
    uint32_t *missing;
    uint32_t missing_count, next_missing;
    unsigned lanes_busy, lanes_storing, rounds;
    struct lane lanes[LANES_MAX];
    uint64_t claim; /* this repair's part of *o.claimed */
    uint64_t claim_of_chunk;
    uint64_t partial; /* this repair's part of stats->partial_bytes */
    bool fetches, fetched_any;
    int64_t trash_bytes;  /* of this host, when the repair began */
    int gap;              /* why the first chunk failed that the repair has skipped */
    unsigned unreachable; /* how many chunks in a row waited for a host that does not answer */
};

static void ask_slice(struct repair *r);
static void lane_next(struct lane *lane);
static void add_lanes(struct repair *r);

/* --- the end -------------------------------------------------------------------------------- */

static void finish(struct repair *r)
{
    repair_cb cb = r->o.cb;
    void *arg = r->o.arg;
    int status = r->status;
    manifest_free(&r->manifest);
    free(r->encoded);
    free(r->missing);
    free(r);
    cb(arg, status);
}

static void session_ended_cb(struct chunk_session_end *req, int status)
{
    (void)status;
    finish(req->arg);
}

/* The size of the missing chunks, each counted once, however often the image has it. 0: out of
 * memory. */
static uint64_t missing_bytes(struct repair *r)
{
    struct map seen;
    uint64_t bytes = 0;
    map_init(&seen);
    for (uint32_t i = 0; i < r->missing_count; i++) {
        const struct chunk_id *id = &r->manifest.chunks[r->missing[i]];
        if (map_get(&seen, id->bytes, 32) != NULL) {
            continue;
        }
        if (map_put(&seen, id->bytes, 32, r) != 0) {
            bytes = 0;
            break;
        }
        bytes += manifest_chunk_size(&r->manifest, r->missing[i]);
    }
    map_free(&seen);
    return bytes;
}

/* Sets how much of the free space this repair expects to need, so that another repair does not
 * count on the same room. */
static void claim(struct repair *r, uint64_t bytes)
{
    *r->o.claimed += bytes - r->claim;
    r->claim = bytes;
}

static void note_partial(struct repair *r, uint64_t bytes)
{
    r->o.stats->partial_bytes += bytes - r->partial;
    r->partial = bytes;
}

/* Ends the repair, and tells the replicator whether the data is lost and how much room was lacking.
 * After most failures the session stays open, so that the next attempt finds the chunks that were
 * fetched. After success, a cancel or a full disk it is ended. */
static void end(struct repair *r, int status)
{
    r->status = status;
    note_partial(r, 0);
    *r->o.lost = status != 0 && r->sources.nowhere && !r->sources.hidden;
    claim(r, 0);
    if (status == TSR_ENOSPC && (r->fetches || r->missing_count == 0)) {
        /* It seemed to fit. What came out of the trash returns there, and counts as room again. */
        int64_t taken = r->trash_bytes - chunks_trash_bytes(r->o.ctx->chunks);
        uint64_t bytes = missing_bytes(r) + (taken > 0 ? (uint64_t)taken : 0);
        *r->o.lacking = bytes + bytes / 8;
    }
    struct repair_kept *kept = r->o.kept;
    bool keep = status != 0 && status != TSR_ENOSPC && (status != TSR_ECANCELED || r->suspended);
    if (keep && r->session_used) {
        memcpy(kept->session, r->session, SESSION_ID_SIZE);
        kept->is = true;
    }
    if (keep || !(r->session_used || kept->is)) {
        finish(r);
        return;
    }
    kept->is = false;
    r->end = (struct chunk_session_end){.loop = r->o.ctx->loop, .cb = session_ended_cb, .arg = r};
    memcpy(r->end.session, r->session, SESSION_ID_SIZE);
    chunk_session_end(r->o.ctx->chunks, &r->end);
}

/* Each step begins with this. If the previous step has failed or the repair was canceled, it ends
 * the repair and returns true. @r may then be gone. */
static bool stops(struct repair *r, int status)
{
    if (status == 0 && r->canceled) {
        status = TSR_ECANCELED;
    }
    if (status != 0) {
        end(r, status);
    }
    return status != 0;
}

/* --- the report ----------------------------------------------------------------------------- */

static void reported_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct repair *r = req->arg;
    (void)result;
    if (status != 0) {
        log_warn("replica", "replica could not be reported error=%s %s", err_name(status),
                 err->msg);
    }
    end(r, status);
}

static void report(struct repair *r)
{
    json_t *command = wanted_report(&r->o.manifest, r->o.ctx->self, true);
    if (command == NULL) {
        end(r, TSR_ENOMEM);
        return;
    }
    r->submit = (struct meta_submit){
        .loop = r->o.ctx->loop, .command = command, .cb = reported_cb, .arg = r};
    meta_submit(r->o.meta, &r->submit);
}

/* --- seal ----------------------------------------------------------------------------------- */

static void sealed_cb(struct chunk_seal *req, int status)
{
    struct repair *r = req->arg;
    free(req->missing);
    if (status == TSR_ENOENT && !r->canceled && ++r->rounds < SEAL_ROUNDS) {
        r->asked = 0; /* something disappeared meanwhile, so check again */
        r->missing_count = r->next_missing = 0;
        ask_slice(r);
        return;
    }
    if (stops(r, status == 0 ? r->gap : status)) {
        return;
    }
    if ((r->o.recorded && r->here) || r->o.pinned) {
        end(r, 0); /* only chunks were repaired, or there is nothing to report */
        return;
    }
    report(r);
}

static void seal(struct repair *r)
{
    size_t size;
    struct chunk_id id;
    free(r->encoded);
    r->encoded = NULL;
    int rv = manifest_encode(&r->manifest, &r->encoded, &size, &id);
    if (stops(r, rv)) {
        return;
    }
    r->seal = (struct chunk_seal){.loop = r->o.ctx->loop,
                                  .cb = sealed_cb,
                                  .arg = r,
                                  .id = r->o.manifest,
                                  .data = r->encoded,
                                  .size = size,
                                  .incomplete = r->gap != 0,
                                  .claim = r->o.claim};
    memcpy(r->seal.session, r->session, SESSION_ID_SIZE);
    chunk_seal(r->o.ctx->chunks, &r->seal);
}

/* --- fetch ---------------------------------------------------------------------------------- */

/* The replica was complete here, and one of the disks has just failed. What it lacks, even its
 * manifest, may come back with that disk, so the repair waits instead of copying it all. */
static bool waits_for_disk(struct repair *r)
{
    struct chunks *chunks = r->o.ctx->chunks;
    return chunks_await_disk(chunks) && chunk_manifest_here(chunks, &r->o.manifest);
}

uint64_t repair_room(struct chunks *chunks, bool stops_at_line)
{
    struct chunks_stats stats;
    int64_t room = chunks_room(chunks);
    chunks_stats(chunks, &stats);
    return (uint64_t)(stops_at_line ? room_before_line(room, stats.total_bytes) : room);
}

/* The most that chunks with so many plain @bytes will take here. The manifest does not say how well
 * each one packs, but together they take no more than the whole replica. */
static uint64_t room_for(const struct repair *r, uint64_t bytes)
{
    bool known = r->o.stored > 0 && chunks_packing(r->o.ctx->chunks);
    return known && (uint64_t)r->o.stored < bytes ? (uint64_t)r->o.stored : bytes;
}

/* Whether all missing chunks fit, beside what other repairs will need. Their exact size takes work
 * to find, so that is only done if full chunks would not fit. */
static bool has_room(struct repair *r)
{
    uint64_t room = repair_room(r->o.ctx->chunks, r->o.stops_at_line);
    room -= *r->o.claimed < room ? *r->o.claimed : room;
    if (room / r->o.ctx->chunk_bytes >= r->missing_count) {
        return true; /* surely */
    }
    *r->o.lacking = room_for(r, missing_bytes(r));
    return *r->o.lacking <= room;
}

/* A lane has nothing more to fetch. When it is the last one, the replica is sealed. If chunks were
 * skipped, the repair fails instead, unless no host has them. What is left of the image is then
 * sealed as incomplete, provided that this adds something to what was sealed before. */
static void lane_idle(struct lane *lane, int status)
{
    struct repair *r = lane->r;
    if (lane->buffer != NULL) {
        void *buffer = lane->buffer;
        lane->buffer = NULL;
        bufpool_put(r->o.ctx->repair_buffers, buffer);
    }
    lane->busy = false;
    if (status != 0 && r->status == 0) {
        r->status = status;
    }
    if (--r->lanes_busy > 0) {
        return;
    }
    bool sealed = r->here || r->has.incomplete;
    bool seals_remains = r->sources.nowhere && !r->o.pinned && (r->fetched_any || !sealed);
    if (!stops(r, r->status != 0 || seals_remains ? r->status : r->gap)) {
        seal(r);
    }
}

static unsigned lanes_allowed(const struct repair *r)
{
    tsr_assert(*r->o.running > 0);
    return digest_batch_is_on() ? LANES_MAX / *r->o.running : LANES;
}

/* Chunks are hashed in a batch only if they were asked for together. So a lane that has stored its
 * chunk rests until a batch of lanes is free, or the last one has stored, and that one wakes the
 * others. It also rests if another repair has begun, which needs its share of the buffers. */
static bool lane_rests(const struct repair *r)
{
    unsigned allowed = lanes_allowed(r), others = r->lanes_busy - 1;
    bool batch_is_free = others + DIGEST_BATCH <= allowed;
    return digest_batch_is_on() && (others >= allowed || (r->lanes_storing > 0 && !batch_is_free));
}

static void put_cb(struct chunk_put *req, int status)
{
    struct lane *lane = req->arg;
    free(lane->frame.data);
    lane->r->lanes_storing--;
    if (status == 0) {
        lane->r->fetched_any = true;
        lane->r->o.stats->fetched_bytes += req->size;
        note_partial(lane->r, lane->r->partial + req->size);
        claim(lane->r, lane->r->claim - lane->r->claim_of_chunk);
    }
    if (status != 0 || lane_rests(lane->r)) {
        lane_idle(lane, status);
        return;
    }
    add_lanes(lane->r);
    lane_next(lane);
}

/* The share of the bandwidth limit that the lane's chunk takes. */
static uint64_t pace_ns(const struct lane *lane)
{
    const struct repair *r = lane->r;
    uint64_t rate = r->o.bytes_per_second;
    return rate > 0 ? manifest_chunk_size(&r->manifest, lane->n) * 1000000000ull / rate : 0;
}

/* A chunk could not be fetched. The lane goes on with the next one, and the unused part of the
 * bandwidth limit is given back. But if many in a row found no source that answers, the repair
 * gives up. */
static void skip_chunk(struct lane *lane, int status)
{
    struct repair *r = lane->r;
    r->gap = r->gap != 0 ? r->gap : status;
    *r->o.next_ns -= pace_ns(lane);
    if (status == TSR_EUNAVAILABLE && ++r->unreachable >= UNREACHABLE_MAX) {
        lane_idle(lane, status);
    } else {
        lane_next(lane);
    }
}

static void fetched_cb(void *arg, int status, size_t size)
{
    struct lane *lane = arg;
    struct repair *r = lane->r;
    lane->fetch = NULL;
    if (status != 0) {
        skip_chunk(lane, status);
        return;
    }
    r->unreachable = 0;
    lane->put = (struct chunk_put){.loop = r->o.ctx->loop, .cb = put_cb, .arg = lane};
    memcpy(lane->put.session, r->session, SESSION_ID_SIZE);
    lane->put.id = r->manifest.chunks[lane->n];
    lane->put.data = lane->buffer;
    lane->put.size = size;
    lane->put.frame = lane->frame.data;
    lane->put.frame_size = lane->frame.size;
    r->lanes_storing++;
    chunk_put(r->o.ctx->chunks, &lane->put);
}

static void lane_fetch(struct lane *lane)
{
    struct repair *r = lane->r;
    struct fetch_options o = {
        .ctx = r->o.ctx,
        .pool = r->o.ctx->repair_buffers,
        .sources = &r->sources,
        .id = r->manifest.chunks[lane->n],
        .size = manifest_chunk_size(&r->manifest, lane->n),
        .flags = FETCH_MANY,
        .buffer = lane->buffer,
        .frame_out = &lane->frame,
        .cb = fetched_cb,
        .arg = lane,
    };
    lane->fetch = fetch_start(&o);
    if (lane->fetch == NULL) {
        lane_idle(lane, TSR_ENOMEM);
    }
}

static void lane_timer(struct timer *timer)
{
    lane_fetch(container_of(timer, struct lane, timer));
}

static bool has_more_to_fetch(const struct repair *r)
{
    return !r->canceled && r->status == 0 && r->next_missing < r->missing_count;
}

/* Fetches one chunk after the other, at the pace that the limit allows. */
static void lane_next(struct lane *lane)
{
    struct repair *r = lane->r;
    if (!has_more_to_fetch(r)) {
        lane_idle(lane, 0);
        return;
    }
    lane->n = r->missing[r->next_missing++];
    uint64_t now = loop_now_ns(r->o.ctx->loop), wait_ms = 0;
    if (r->o.bytes_per_second > 0) {
        uint64_t start = *r->o.next_ns > now ? *r->o.next_ns : now;
        *r->o.next_ns = start + pace_ns(lane);
        wait_ms = (start - now) / 1000000;
    } else {
        wait_ms = r->o.pause_ms(r->o.arg);
    }
    if (wait_ms > 0) {
        timer_start(&lane->timer, wait_ms);
    } else {
        lane_fetch(lane);
    }
}

static void lane_buffer_cb(struct bufpool_waiter *waiter, void *buffer)
{
    struct lane *lane = container_of(waiter, struct lane, waiter);
    lane->waiting = false;
    lane->buffer = buffer;
    lane_next(lane);
}

static void lane_begin(struct repair *r, struct lane *lane)
{
    *lane = (struct lane){.r = r, .busy = true, .waiter.cb = lane_buffer_cb};
    timer_init(&lane->timer, r->o.ctx->loop, lane_timer);
    r->lanes_busy++;
}

/* Puts idle lanes to work, as far as there is memory for them. The caller's own lane is busy, so
 * the repair cannot end here. */
static void add_lanes(struct repair *r)
{
    tsr_assert(r->lanes_busy > 0);
    for (struct lane *lane = r->lanes; lane < r->lanes + LANES_MAX; lane++) {
        if (lane->busy || r->lanes_busy >= lanes_allowed(r) || !has_more_to_fetch(r)) {
            continue;
        }
        void *buffer = bufpool_get(r->o.ctx->repair_buffers);
        if (buffer == NULL) {
            return;
        }
        lane_begin(r, lane);
        lane->buffer = buffer;
        lane_next(lane);
    }
}

static void start_lanes(struct repair *r)
{
    if (r->missing_count == 0) {
        seal(r);
        return;
    }
    if (waits_for_disk(r)) { /* it has failed during this repair */
        end(r, TSR_EAGAIN);
        return;
    }
    claim(r, 0); /* of the previous round */
    if (!has_room(r)) {
        r->fetches = false;
        end(r, TSR_ENOSPC);
        return;
    }
    r->fetches = true;
    uint64_t missing = (uint64_t)r->missing_count * r->o.ctx->chunk_bytes;
    claim(r, room_for(r, missing));
    r->claim_of_chunk = r->claim / r->missing_count;
    note_partial(r, r->manifest.size > missing ? r->manifest.size - missing : 0);
    struct lane *first = &r->lanes[0];
    lane_begin(r, first);
    first->buffer = bufpool_get(r->o.ctx->repair_buffers);
    if (first->buffer == NULL) { /* one lane is necessary */
        first->waiting = true;
        bufpool_wait(r->o.ctx->repair_buffers, &first->waiter);
        return;
    }
    add_lanes(r);
    lane_next(first);
}

/* --- which are here? ------------------------------------------------------------------------ */

static void have_cb(struct chunk_have *req, int status)
{
    struct repair *r = req->arg;
    if (stops(r, status)) {
        return;
    }
    for (size_t i = 0; i < req->id_count; i++) {
        if (!r->present[i]) {
            r->missing[r->missing_count++] = r->at[i];
        }
    }
    ask_slice(r);
}

/* Asks the chunk store which of the next chunks it has, and reserves those for the session. After
 * the last slice, the missing ones are fetched. */
static void ask_slice(struct repair *r)
{
    const struct manifest *m = &r->manifest;
    size_t n = 0;
    while (r->asked < m->count && n < HAVE_SLICE) {
        if (!chunk_id_is_zero(&m->chunks[r->asked])) {
            r->ids[n] = m->chunks[r->asked];
            r->at[n++] = r->asked;
        }
        r->asked++;
    }
    if (n == 0) {
        start_lanes(r);
        return;
    }
    r->have = (struct chunk_have){.loop = r->o.ctx->loop,
                                  .cb = have_cb,
                                  .arg = r,
                                  .ids = r->ids,
                                  .id_count = n,
                                  .present = r->present};
    memcpy(r->have.session, r->session, SESSION_ID_SIZE);
    r->session_used = true;
    chunk_have(r->o.ctx->chunks, &r->have);
}

static void start_asking(struct repair *r)
{
    r->missing = malloc((r->manifest.count > 0 ? r->manifest.count : 1) * sizeof *r->missing);
    if (r->missing == NULL) {
        end(r, TSR_ENOMEM);
        return;
    }
    r->session_used = true; /* the seal reserves the manifest, even that of an empty image */
    ask_slice(r);
}

/* --- is it here, and whole? ----------------------------------------------------------------- */

/* The replica is recorded and here, and some chunk on this host is known to be lost. The replica is
 * only verified if that chunk is one of its own. */
static void lost_cb(struct chunk_list *req, int status)
{
    struct repair *r = req->arg;
    struct map lost;
    bool any = false;
    map_init(&lost);
    for (size_t i = 0; i < req->count && status == 0; i++) {
        status = map_put(&lost, req->ids[i].bytes, 32, r);
    }
    for (uint32_t i = 0; i < r->manifest.count && !any && status == 0; i++) {
        any = map_get(&lost, r->manifest.chunks[i].bytes, 32) != NULL;
    }
    map_free(&lost);
    free(req->ids);
    if (stops(r, status)) {
        return;
    }
    if (any) {
        start_asking(r);
    } else {
        end(r, 0);
    }
}

static void manifest_cb(void *arg, int status, struct manifest *manifest, bool here)
{
    struct repair *r = arg;
    (void)here;
    r->finding = NULL;
    if (status == 0) {
        r->manifest = *manifest;
        if (manifest->chunk_bytes != r->o.ctx->chunk_bytes) {
            status = TSR_ECORRUPT;
        }
    }
    if (stops(r, status)) {
        return;
    }
    if (r->here && r->o.recorded) {
        r->lost = (struct chunk_list){.loop = r->o.ctx->loop, .cb = lost_cb, .arg = r};
        chunk_lost_list(r->o.ctx->chunks, &r->lost);
        return;
    }
    start_asking(r);
}

static void find_manifest(struct repair *r)
{
    r->finding = manifest_fetch_start(r->o.ctx, &r->o.manifest, &r->sources, manifest_cb, r);
    if (r->finding == NULL) {
        end(r, TSR_ENOMEM);
    }
}

static void has_cb(struct chunk_manifest_has *req, int status)
{
    struct repair *r = req->arg;
    r->here = status == 0;
    if (status == TSR_ENOENT && waits_for_disk(r)) {
        status = TSR_EAGAIN;
    }
    if (!stops(r, status == TSR_ENOENT ? 0 : status)) {
        find_manifest(r);
    }
}

/* A call to a host that is down waits for the next attempt to connect, or for a timeout. So such a
 * host is asked last, or else each of its images would wait for that. */
static void postpone_down_sources(struct repair *r)
{
    meta_view_auto_t *view = NULL;
    if (meta_view_open(r->o.meta, &view) != 0) {
        return;
    }
    for (size_t i = 0; i < r->sources.count; i++) {
        json_auto_t *host = NULL;
        if (meta_host_get(view, r->sources.hosts[i].id, &host) == 0 && hosts_down_or_left(host)) {
            r->sources.hosts[i].failed = 1;
        }
    }
}

int repair_start(const struct repair_options *options, struct repair **out)
{
    struct repair *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return TSR_ENOMEM;
    }
    r->o = *options;
    r->trash_bytes = chunks_trash_bytes(r->o.ctx->chunks);
    r->o.hosts = NULL; /* the array is only valid during the call */
    sources_init(&r->sources, options->ctx->self, options->hosts, options->host_count);
    r->sources.others = options->others < r->sources.count ? options->others : r->sources.count;
    postpone_down_sources(r);
    loop_random(r->o.ctx->loop, r->session, sizeof r->session);
    /* no record names this session */
    memcpy(r->session, options->ctx->boot, sizeof options->ctx->boot);
    if (options->kept->is) {
        memcpy(r->session, options->kept->session, sizeof r->session);
    }
    r->has = (struct chunk_manifest_has){
        .loop = r->o.ctx->loop, .cb = has_cb, .arg = r, .id = r->o.manifest};
    chunk_manifest_has(r->o.ctx->chunks, &r->has);
    *out = r;
    return 0;
}

bool repair_has_fetched(const struct repair *r)
{
    return r->fetched_any;
}

void repair_suspend(struct repair *r)
{
    r->suspended = true;
    repair_cancel(r);
}

void repair_cancel(struct repair *r)
{
    r->canceled = true;
    if (r->finding != NULL) {
        manifest_fetch_cancel(r->finding);
        r->finding = NULL;
        end(r, TSR_ECANCELED);
        return;
    }
    for (unsigned i = 0; i < LANES_MAX && r->lanes_busy > 0; i++) {
        struct lane *lane = &r->lanes[i];
        bool last = r->lanes_busy == 1;
        if (!lane->busy) {
            continue;
        }
        if (lane->waiting) {
            bufpool_unwait(r->o.ctx->repair_buffers, &lane->waiter);
            lane->waiting = false;
            lane_idle(lane, 0);
        } else if (lane->fetch != NULL) {
            fetch_cancel(lane->fetch); /* this returns the buffer */
            lane->fetch = NULL;
            lane->buffer = NULL;
            lane_idle(lane, 0);
        } else if (timer_running(&lane->timer)) {
            timer_stop(&lane->timer);
            lane_idle(lane, 0);
        } else {
            continue;
        }
        if (last) {
            return; /* it is gone, or about to be dropped */
        }
    }
}
