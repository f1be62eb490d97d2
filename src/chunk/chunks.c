/* The chunk service: how it opens, closes and reports its state.
 *
 * These orders of steps make sure that no crash loses data that somebody relies on:
 *
 * put: The index gets a durable reservation and row, and only then the file is synced and renamed.
 * A crash in between leaves a row without a file, which collection removes. So a file that this
 * host wrote always has a row. Any other file is unexplained, and stays as an orphan.
 *
 * seal: All chunks are reserved, and the claim is durable. The chunks' files and directories are
 * synced, then the manifest file is. Then the references are taken and made durable, and only then
 * the caller gets its answer. A crash before the last step leaves a manifest without a row. The
 * check adopts it, and the replicator judges it by its claim. The session keeps a reservation on
 * the manifest until the session ends, so the replicator cannot drop it before the activation was
 * decided.
 *
 * drop: The row is marked, the manifest file goes to the trash, its directory is synced, and then
 * the references are returned. After a crash behind the mark, the file decides whether the
 * drop has happened. Chunks lose their references only when the manifest is surely
 * gone, so no manifest on disk lacks chunks that were collected.
 *
 * collect: The row is marked `deleting`, the file goes to the trash, its directory is synced, and
 * the row is removed. A put or seal that meets the mark waits until the row is gone, and "have"
 * answers no. After a crash in between, the file is still explained by its row.
 *
 * A flag in the index says that rows and files agree (trust.c). Closing sets it. An open that does
 * not find it has the index checked in the background (survey/survey.h).
 *
 * Clearing that flag needs room. A host without any starts with the old rows, which suffice for
 * downloads. Every change of the index fails until the flag is cleared. */
#include "chunk/chunks.h"

#include <stdlib.h>

#include "chunk/trust.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"

enum {
    COLLECT_EVERY_MS = 30 * 1000,
    LOOK_EVERY_MS = 2000,
    REOPEN_PAUSE = 4, /* after an open without room, in multiples of the time that it took */
    VERIFIED_ENTRIES = 1024 * 1024, /* 8 MiB; 4 TiB of chunks */
    WARM_ENTRIES = 16 * 1024,
};

uint32_t chunks_chunk_bytes(const struct chunks *c)
{
    return c->options.chunk_bytes;
}

void chunks_stats(struct chunks *c, struct chunks_stats *out)
{
    *out = (struct chunks_stats){
        .total_bytes = atomic_load(&c->total),
        .available_bytes = atomic_load(&c->available),
        .disk = (enum chunk_disk)atomic_load(&c->disk),
        .disk_bad_ms = atomic_load(&c->disk_bad_ms),
        .chunk_count = atomic_load(&c->chunk_count),
        .manifest_count = atomic_load(&c->manifest_count),
        .bad_count = atomic_load(&c->bad_count),
        .bad_ms = atomic_load(&c->bad_ms),
        .deleting_count = atomic_load(&c->deleting_count),
        .reserved_count = atomic_load(&c->reserved_count),
        .lost_count = atomic_load(&c->lost_count),
        .orphan_count = atomic_load(&c->orphan_count),
    };
}

void chunks_note_bad(struct chunks *c)
{
    atomic_store(&c->bad_ms, loop_now_ms(c->loop));
    atomic_fetch_add(&c->bad_count, 1);
    metric_add(METRIC_chunks_bad_total, 1);
}

/* --- life ----------------------------------------------------------------------------------- */

static void free_service(struct chunks *c)
{
    map_free(&c->sessions);
    map_free(&c->ended);
    map_free(&c->marks);
    map_free(&c->deleting);
    map_free(&c->dropping);
    struct chunk_id *sealed;
    size_t sealed_count;
    (void)chunks_sealed_take(c, &sealed, &sealed_count);
    free(sealed);
    pins_free(c);
    name_set_free(&c->check.undecided);
    stamps_free(&c->verified);
    stamps_free(&c->warm);
    name_locks_free(&c->puts);
    free(c);
}

static void tear_down(struct chunks *c)
{
    int rv = c->frozen ? 0 : trust_close(c);
    if (rv != 0 && rv != TSR_EBUSY) {
        log_warn("chunk", "index not closed cleanly error=%s", err_name(rv));
    }
    kv_close(c->index);
    c->store->ops->free(c->store);
    free_service(c);
}

static void release(struct chunks *c, unsigned count)
{
    if (atomic_fetch_sub(&c->holders, count) == count) {
        tear_down(c);
    }
}

void chunks_release_holder(struct chunks *c)
{
    release(c, 1);
}

void chunks_release_turn(struct chunks *c)
{
    release(c, HOLD_TURN);
}

/* Puts found no room lately. Then what ended sessions leave behind is collected at once. */
static bool room_is_wanted(struct chunks *c, uint64_t now)
{
    uint64_t at = atomic_load(&c->no_room_ms);
    return at != 0 && now < at + COLLECT_EVERY_MS;
}

static void on_timer(struct timer *timer)
{
    struct chunks *c = container_of(timer, struct chunks, timer);
    uint64_t now = loop_now_ms(c->loop);
    timer_start(&c->timer, LOOK_EVERY_MS);
    unsigned ends = atomic_load(&c->ends);
    /* A collection also makes an index that waits for room try again. */
    bool due = now >= c->collect_ms || c->collect_wanted || atomic_load(&c->index_waits) ||
               (room_is_wanted(c, now) && ends != c->collected_ends);
    if (due && atomic_load(&c->holders) % HOLD_TURN == 1 && disk_is_fine(c)) {
        c->collect_ms = now + COLLECT_EVERY_MS;
        c->collected_ends = ends;
        c->collect_wanted = false;
        chunks_start_collect(c, NULL);
    }
    chunks_follow_disks(c);
    disk_look(c);
    disk_probe(c, LOOK_EVERY_MS);
}

static int session_seen(void *arg, struct kv_val key, struct kv_val val)
{
    (void)val;
    return key.size == RESERVATION_KEY ? session_touch(arg, key.data) : TSR_ECORRUPT;
}

/* Sessions from before the restart count as used now. */
static int load_index(struct chunks *c)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv == 0) {
        struct index ix = index_of(c, txn);
        rv = index_walk(&ix, DB_RESERVATION, session_seen, c);
        index_count_rows(c, txn);
        kv_abort(c->index, txn);
    }
    return rv;
}

static int open_index(struct chunks *c, struct err *err)
{
    int rv = trust_open(c, err);
    return rv != 0 ? rv : load_index(c);
}

int chunks_await_index(struct chunks *c)
{
    if (c->frozen) {
        return TSR_ECANCELED;
    }
    if (!atomic_load(&c->index_waits)) {
        return 0;
    }
    uint64_t began = loop_now_ms(c->loop);
    if (began < c->index_retry_ms) {
        return TSR_ENOSPC;
    }
    int rv = open_index(c, NULL);
    if (rv != 0) {
        uint64_t now = loop_now_ms(c->loop);
        c->index_retry_ms = now + REOPEN_PAUSE * (now - began);
        return rv;
    }
    atomic_store(&c->index_waits, false);
    log_info("chunk", "the chunk index has room again");
    return 0;
}

static int prepare_service(struct chunks *c, struct err *err)
{
    uint64_t key = loop_random_u64(c->loop);
    size_t verified = c->options.verified_max != 0 ? c->options.verified_max : VERIFIED_ENTRIES;
    if (stamps_init(&c->verified, verified, key) != 0 ||
        stamps_init(&c->warm, WARM_ENTRIES, key) != 0) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    int rv = open_index(c, err);
    if (rv == TSR_ENOSPC) {
        log_warn("chunk", "the chunk index has no room: this host serves its images, but stores "
                          "and deletes nothing until data_dir has free space");
        atomic_store(&c->index_waits, true);
        rv = load_index(c);
    }
    if (rv != 0 && (err == NULL || err->code != rv)) {
        err_set(err, rv, "chunk index cannot be opened: %s", err_text(rv));
    }
    return rv;
}

int chunks_open(const struct chunks_options *options, struct chunks **out, struct err *err)
{
    if (options->chunk_bytes < CHUNK_BYTES_MIN || options->chunk_bytes > CHUNK_BYTES_MAX) {
        return err_set(err, TSR_EINVAL, "chunk size out of bounds");
    }
    struct chunks *c = calloc(1, sizeof *c);
    if (c == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    c->options = *options;
    c->store = options->store;
    c->disks = disks_of(options->store);
    c->index = options->index;
    c->loop = options->loop;
    name_locks_init(&c->puts);
    map_init(&c->sessions);
    map_init(&c->ended);
    map_init(&c->marks);
    map_init(&c->deleting);
    map_init(&c->dropping);
    atomic_init(&c->holders, 1);
    atomic_init(&c->space_busy, false);
    for (unsigned i = 0; i < 2; i++) {
        c->turns[i] = (struct index_turn){.work = {.run = index_turn_run}, .chunks = c};
    }
    timer_init(&c->timer, c->loop, on_timer);
    int rv = prepare_service(c, err);
    if (rv != 0) {
        free_service(c); /* store and index stay the caller's */
        return rv;
    }
    (void)disk_take(c, 0);
    packing_follow_disks(c);
    c->collect_ms = loop_now_ms(c->loop) + COLLECT_EVERY_MS;
    timer_start(&c->timer, LOOK_EVERY_MS);
    survey_if_due(c);
    *out = c;
    return 0;
}

void chunks_close(struct chunks *c)
{
    if (c == NULL) {
        return;
    }
    atomic_store(&c->closing, true);
    timer_stop(&c->timer);
    chunks_release_holder(c);
}
