/* Before a replica is dropped, two hosts that keep the data read all of it from their disks. If
 * only one host keeps it, that one does.
 *
 * A replica may have been damaged since somebody last read it, and its host may even know that and
 * wait for the repair. The replica here may then be the only source. So only a reading counts that
 * began after this host found its replica to be surplus.
 *
 * A keeper reads in slices of a second (tessera/replica/verify.h). The two readings of a manifest
 * run in two lanes, side by side, and a lane takes one manifest after the other. Together they are
 * no faster than repairs may copy. If chunks are bad, the keeper fetches them again, from this host
 * if need be. It first reads to the end, so that it repairs all of them together. Then it reads
 * again from the first bad one, and waits at each that is still bad. If a chunk is bad here, too,
 * then the replica here is no reason to wait. */
#include "repair/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/verify.h"

enum {
    READ_TIMEOUT_MS = 60 * 1000,
    READ_COUNTS_MS = 60 * 1000, /* after that, a drop that was delayed needs another reading */
    CHECKS_WAITING_MAX = 16,
};

/* The reading of one manifest by one host that keeps it. */
struct reading {
    uint64_t host; /* 0: none is chosen */
    bool done;
    uint32_t next; /* the chunk at which it continues */
    bool asked;    /* the lane's present call or request is about this reading */
    uint32_t hurt; /* the first chunk that the host lacks and this one has, if any_hurt */
    bool any_hurt;
    bool seen;   /* it has reached the end once, so it now waits at each chunk that it lacks */
    bool logged; /* that it lacks something */
};

/* The evidence for one surplus replica. */
struct evidence {
    struct reading readings[KEEPERS_READ]; /* one for each lane, by different hosts */
    uint64_t read_ms;                      /* when the last one ended */
};

static void read_next(struct keeper_lane *lane);

static struct evidence *evidence_of(struct replicator *r, const struct chunk_id *id)
{
    return map_get(&r->keepers.by_id, id->bytes, sizeof(id->bytes));
}

static bool is_running(const struct reading *reading)
{
    return reading->host != 0 && !reading->done;
}

/* The lane's reading of its present manifest, or NULL if that is not needed any more. */
static struct reading *reading_of(struct keeper_lane *lane)
{
    struct evidence *evidence = evidence_of(lane->r, &lane->id);
    if (evidence == NULL) {
        return NULL;
    }
    struct reading *reading = &evidence->readings[lane - lane->r->keepers.lanes];
    return is_running(reading) ? reading : NULL;
}

/* --- the answer ----------------------------------------------------------------------------- */

/* Each answer in a lane begins with this. Returns the reading that it belongs to. NULL: the
 * replicator is closing, or the reading is not needed any more, and the caller must not touch the
 * lane. */
static struct reading *answer_begin(struct keeper_lane *lane)
{
    struct replicator *r = lane->r;
    lane->busy = false;
    r->busy--;
    if (r->closing) {
        replicator_maybe_free(r);
        return NULL;
    }
    struct reading *reading = reading_of(lane);
    if (reading == NULL || !reading->asked) {
        read_next(lane);
        return NULL;
    }
    reading->asked = false;
    return reading;
}

static void read_later(struct keeper_lane *lane)
{
    uint64_t due_ms = replicator_now(lane->r) + AGAIN_AFTER_MS;
    if (check_set_add_later(&lane->order, &lane->id, due_ms) != 0) {
        lane->r->dirty = true;
    }
    read_next(lane);
}

/* The lanes that are at work share the rate of repairs. */
static uint64_t least_ms_for(const struct keeper_lane *lane, uint64_t bytes)
{
    uint64_t rate = lane->r->rate, sharers = 0;
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        const struct keeper_lane *other = &lane->r->keepers.lanes[i];
        sharers += other == lane || other->busy || other->pausing;
    }
    return rate > 0 ? bytes * sharers * 1000 / rate : 0;
}

static void pause_lane(struct keeper_lane *lane, uint64_t ms)
{
    lane->pausing = true;
    lane->pause_rate = lane->r->rate;
    timer_start(&lane->timer, ms);
}

/* The keeper has read @bytes. The lane pauses for as long as the rate of repairs demands, and then
 * continues with the same manifest. */
static void read_on(struct keeper_lane *lane, uint64_t bytes)
{
    uint64_t took_ms = replicator_now(lane->r) - lane->began_ms;
    uint64_t least_ms = least_ms_for(lane, bytes);
    replicator_note_dropping(lane->r);
    pause_lane(lane, least_ms > took_ms ? least_ms - took_ms : 0);
}

/* The keeper has reached the last chunk. If it lacked chunks that this host has, it is repairing
 * them now, and must read again from the first of them. Otherwise its reading is done. */
static void read_to_end(struct keeper_lane *lane, struct reading *reading, uint64_t bytes)
{
    struct replicator *r = lane->r;
    if (reading->any_hurt) {
        reading->next = reading->hurt;
        reading->any_hurt = false;
        reading->seen = true;
        read_later(lane);
        return;
    }
    reading->done = true;
    evidence_of(r, &lane->id)->read_ms = replicator_now(r);
    replicator_check(r, &lane->id, 1);
    replicator_step_soon(r);
    read_on(lane, bytes);
}

/* The keeper lacks a chunk, and this host has checked its own copy. If that is good, the replica
 * here must stay until the keeper has repaired its own. If it is bad too, there is nothing to wait
 * for. But a chunk that this host does not find may be on a failed disk, so it then waits as
 * well. */
static void here_cb(struct chunk_check *req, int status)
{
    struct keeper_lane *lane = req->arg;
    struct reading *reading = answer_begin(lane);
    if (reading == NULL) {
        return;
    }
    bool here = status == 0;
    bool nowhere = (status == TSR_ECORRUPT || status == TSR_ENOENT) &&
                   !chunks_partly_hidden(lane->r->ctx->chunks);
    if (here && !reading->seen && !reading->any_hurt) {
        reading->hurt = reading->next;
        reading->any_hurt = true;
    }
    if (nowhere || (here && !reading->seen)) {
        reading->next++;
        read_on(lane, 0);
    } else {
        read_later(lane);
    }
}

static void verify_here(struct keeper_lane *lane, struct reading *reading,
                        const struct chunk_id *chunk)
{
    struct replicator *r = lane->r;
    if (!reading->logged) {
        char hex[65];
        hex_encode(lane->id.bytes, sizeof(lane->id.bytes), hex);
        log_warn("replica",
                 "replica stays until another host has repaired its own host=%llu manifest=%s",
                 (unsigned long long)reading->host, hex);
        reading->logged = true;
    }
    reading->asked = lane->busy = true;
    r->busy++;
    lane->req = (struct chunk_check){
        .loop = r->ctx->loop, .cb = here_cb, .arg = lane, .id = *chunk, .verify = true};
    chunk_check(r->ctx->chunks, &lane->req);
}

static void read_cb(struct peer_call *call, int status, struct peer_bytes head,
                    struct peer_bytes body)
{
    struct keeper_lane *lane = call->arg;
    struct reader in = reader_of(head.data, head.size);
    struct reading *reading = answer_begin(lane);
    (void)body;
    if (reading == NULL) {
        return;
    }
    if (status != 0 || head.size != WIRE_CHECKED) {
        read_later(lane);
        return;
    }
    struct chunk_id hurt;
    uint32_t count = read_u32(&in), next = read_u32(&in);
    uint64_t bytes = read_u64(&in);
    memcpy(hurt.bytes, read_bytes(&in, sizeof(hurt.bytes)), sizeof(hurt.bytes));
    bool moved = next > reading->next;
    reading->next = next;
    if (!chunk_id_is_zero(&hurt)) {
        verify_here(lane, reading, &hurt);
    } else if (next >= count) {
        read_to_end(lane, reading, bytes);
    } else if (moved) {
        read_on(lane, bytes);
    } else {
        read_later(lane);
    }
}

/* --- the question --------------------------------------------------------------------------- */

static void ask(struct keeper_lane *lane, struct reading *reading)
{
    struct replicator *r = lane->r;
    uint64_t pause_ms = replicator_pause_ms(r);
    if (pause_ms > 0) {
        pause_lane(lane, pause_ms);
        return;
    }
    memcpy(lane->head, lane->id.bytes, sizeof(lane->id.bytes));
    for (unsigned i = 0; i < 4; i++) {
        lane->head[sizeof(lane->id.bytes) + i] = (uint8_t)(reading->next >> (8 * i));
    }
    lane->call = (struct peer_call){.host_id = reading->host,
                                    .type = PEER_CHECK,
                                    .head = {lane->head, sizeof(lane->head)},
                                    .timeout_ms = READ_TIMEOUT_MS,
                                    .cb = read_cb,
                                    .arg = lane};
    reading->asked = lane->busy = true;
    lane->began_ms = replicator_now(r);
    r->busy++;
    peer_call_start(r->ctx->peers, &lane->call);
}

/* Drops are made one at a time, in the order of the checks. Small images are read faster than that,
 * so a lane waits while many checks are due. Otherwise its readings would expire in their queue. */
static void read_next(struct keeper_lane *lane)
{
    while (!lane->busy && !lane->pausing && lane->r->checks.due_count < CHECKS_WAITING_MAX &&
           check_set_next(&lane->order, replicator_now(lane->r), &lane->id)) {
        struct reading *reading = reading_of(lane);
        if (reading != NULL) {
            ask(lane, reading);
        }
    }
}

static void on_pause_over(struct timer *timer)
{
    struct keeper_lane *lane = container_of(timer, struct keeper_lane, timer);
    struct reading *reading = reading_of(lane);
    lane->pausing = false;
    if (reading != NULL) {
        ask(lane, reading);
    } else {
        read_next(lane);
    }
}

/* --- which there are ------------------------------------------------------------------------ */

static struct evidence *evidence_add(struct replicator *r, const struct chunk_id *id)
{
    struct evidence *evidence = calloc(1, sizeof(*evidence));
    if (evidence == NULL ||
        map_put(&r->keepers.by_id, id->bytes, sizeof(id->bytes), evidence) != 0) {
        free(evidence);
        return NULL;
    }
    return evidence;
}

static bool is_among(const uint64_t *hosts, size_t count, uint64_t host)
{
    for (size_t i = 0; i < count; i++) {
        if (hosts[i] == host) {
            return true;
        }
    }
    return false;
}

static bool is_reader(const struct evidence *evidence, uint64_t host)
{
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        if (evidence->readings[i].host == host) {
            return true;
        }
    }
    return false;
}

/* Chooses a host for the reading in @lane, and queues it. The search begins at a host that depends
 * on the manifest, so that all hosts share the work. The caller has made sure that one of @hosts
 * does not read yet. */
static void begin_reading(struct replicator *r, struct evidence *evidence, size_t lane,
                          const struct chunk_id *id, const uint64_t *hosts, size_t count)
{
    size_t at = id->bytes[0];
    while (is_reader(evidence, hosts[at % count])) {
        at++;
    }
    if (check_set_add(&r->keepers.lanes[lane].order, id) != 0) {
        r->dirty = true;
        return;
    }
    evidence->readings[lane].host = hosts[at % count];
    replicator_note_dropping(r);
    read_next(&r->keepers.lanes[lane]);
}

/* Begins the readings that are missing, and returns whether all have ended. What a host has read
 * counts only while it is to keep the data. */
static bool gather(struct replicator *r, struct evidence *evidence, const struct chunk_id *id,
                   const uint64_t *hosts, size_t count)
{
    size_t needed = count < KEEPERS_READ ? count : KEEPERS_READ, begun = 0, done = 0;
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        struct reading *reading = &evidence->readings[i];
        if (!is_among(hosts, count, reading->host)) {
            *reading = (struct reading){0};
        }
        begun += reading->host != 0;
        done += reading->done;
    }
    for (size_t i = 0; i < KEEPERS_READ && begun < needed; i++) {
        size_t lane = (id->bytes[1] + i) % KEEPERS_READ; /* single readings use both lanes */
        if (evidence->readings[lane].host == 0) {
            begin_reading(r, evidence, lane, id, hosts, count);
            begun++;
        }
    }
    tsr_assert(done <= begun && begun == needed);
    return done == needed;
}

bool replicator_keeper_reads(struct replicator *r, struct meta_view *view,
                             const struct chunk_id *id)
{
    uint64_t hosts[CONFIRM_HOSTS_MAX];
    size_t count = 0;
#ifdef TSR_BREAK_LAST_REPLICA
    return false;
#endif
    int rv = wanted_holders(view, id, r->ctx->self, hosts, CONFIRM_HOSTS_MAX, &count);
#ifdef TSR_BREAK_CONFIRM_READ
    count = count > 1 ? 0 : count;
#endif
    /* An index that cannot be read also says "not here". The drop's mark then finds out. */
    bool marked = r->dropping && chunk_id_equal(&r->id, id);
    if ((rv == 0 && count == 0) || (!marked && !chunk_manifest_here(r->ctx->chunks, id))) {
        replicator_keeper_forget(r, id);
        return false;
    }
    struct evidence *evidence = rv == 0 ? evidence_of(r, id) : NULL;
    if (evidence == NULL && rv == 0) {
        evidence = evidence_add(r, id);
    }
    if (evidence == NULL) {
        r->dirty = true;
        return true;
    }
    return !gather(r, evidence, id, hosts, count);
}

void replicator_keeper_expire(struct replicator *r, const struct chunk_id *id)
{
    const struct evidence *evidence = evidence_of(r, id);
    if (evidence == NULL || replicator_now(r) - evidence->read_ms <= READ_COUNTS_MS) {
        return;
    }
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        if (is_running(&evidence->readings[i])) {
            return;
        }
    }
    replicator_keeper_forget(r, id);
}

void replicator_keeper_forget(struct replicator *r, const struct chunk_id *id)
{
    free(map_del(&r->keepers.by_id, id->bytes, sizeof(id->bytes)));
}

/* --- life ----------------------------------------------------------------------------------- */

void replicator_keepers_init(struct replicator *r)
{
    map_init(&r->keepers.by_id);
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        struct keeper_lane *lane = &r->keepers.lanes[i];
        lane->r = r;
        check_set_init(&lane->order);
        timer_init(&lane->timer, r->ctx->loop, on_pause_over);
    }
}

void replicator_keepers_resume(struct replicator *r)
{
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        read_next(&r->keepers.lanes[i]);
    }
}

void replicator_keepers_tick(struct replicator *r)
{
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        struct keeper_lane *lane = &r->keepers.lanes[i];
        if (lane->pausing && lane->pause_rate != r->rate) { /* a low rate pauses it for minutes */
            pause_lane(lane, 0);
        } else if (lane->pausing && r->rate > 0 && r->keepers.by_id.count > 0) {
            replicator_note_dropping(r);
        }
        read_next(lane);
    }
}

void replicator_keepers_close(struct replicator *r)
{
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        struct keeper_lane *lane = &r->keepers.lanes[i];
        timer_stop(&lane->timer);
        if (lane->busy) {
            peer_call_cancel(r->ctx->peers, &lane->call);
        }
    }
}

void replicator_keepers_free(struct replicator *r)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    while (map_next(&r->keepers.by_id, &at, &key, &size, &value)) {
        free(value);
    }
    map_free(&r->keepers.by_id);
    for (size_t i = 0; i < KEEPERS_READ; i++) {
        check_set_free(&r->keepers.lanes[i].order);
    }
}
