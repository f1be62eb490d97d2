/* The disk below the store: how much room it has, and whether it is there at all.
 *
 * While we run, the disk may be unmounted, which leaves an empty directory in its place. Another
 * disk may be mounted there, or an error may make it read-only. Until the disk is back we neither
 * store, collect nor fetch anything, and we do not conclude that chunks were deleted. We check the
 * disk every two seconds, and before puts at most once a second. With several disks, all this is
 * about their sum, which is in trouble only if none of them works.
 *
 * Only a write shows that a disk takes writes. disks/health.c probes each of several disks, and
 * this file a host's only one. Its calls have no deadline, so a hang is noticed from the loop. */
#include <pthread.h>

#include "chunk/chunks.h"
#include "chunk/disks/set.h"
#include "chunk/file_store.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"

enum { SPACE_EVERY_MS = 1000 };

bool disk_is_fine(const struct chunks *c)
{
    return atomic_load(&c->disk) == CHUNK_DISK_FINE;
}

bool disk_reads(struct chunks *c)
{
    struct chunk_store_stats st;
    return c->store->ops->stats(c->store, &st) == 0 && st.disk != CHUNK_DISK_GONE;
}

static void note_disk(struct chunks *c, enum chunk_disk disk, uint64_t now)
{
    int before = atomic_exchange(&c->disk, (int)disk);
    if (before == (int)disk) {
        return;
    }
    if (disk == CHUNK_DISK_FINE) {
        atomic_store(&c->disk_bad_ms, 0);
        log_info("chunk", "the image directory is usable again");
        return;
    }
    if (before == CHUNK_DISK_FINE) {
        atomic_store(&c->disk_bad_ms, now);
    }
    if (atomic_load(&c->disk_hangs)) {
        log_error("chunk", "a write to the image directory has not returned within "
                           "disk_timeout_ms: nothing is stored here until it does");
        return;
    }
    log_error("chunk", disk == CHUNK_DISK_GONE && !atomic_load(&c->disk_fails)
                           ? "the image directory is gone, or another disk is in its place: "
                             "nothing is stored or repaired here until it is back"
                           : "the image directory is read-only, or its disk fails: nothing is "
                             "stored here");
}

/* `available` and `taken` must change together, or a correction could undo a write's share. */
static pthread_mutex_t count_lock = PTHREAD_MUTEX_INITIALIZER;

/* The file system has said how much is @vacant, and may not know of the writes that were not among
 * the @settled bytes before. Within that margin our own count is the better one. Without it, these
 * writes would get their room a second time, out of the reserve. */
static void note_available(struct chunks *c, long long vacant, unsigned long long settled)
{
    pthread_mutex_lock(&count_lock);
    long long unsettled = (long long)(atomic_load(&c->taken) - settled);
    long long own = atomic_load(&c->available), least = vacant > unsettled ? vacant - unsettled : 0;
    long long now = own > least ? own : least;
    now = now < vacant ? now : vacant;
    atomic_fetch_add(&c->available, now - own);
    pthread_mutex_unlock(&count_lock);
}

static bool take_available(struct chunks *c, size_t size)
{
    pthread_mutex_lock(&count_lock);
    bool fits = atomic_load(&c->available) - (long long)size >= c->options.reserve_bytes;
    if (fits) {
        atomic_fetch_sub(&c->available, (long long)size);
        atomic_fetch_add(&c->taken, size);
    }
    pthread_mutex_unlock(&count_lock);
    return fits;
}

void disk_settle(struct chunks *c, size_t size)
{
    atomic_fetch_add(&c->settled, size);
}

void disk_take_back(struct chunks *c, int64_t size)
{
    pthread_mutex_lock(&count_lock);
    long long own = atomic_load(&c->available);
    if (own > 0) {
        atomic_store(&c->available, own > size ? own - size : 0);
    }
    atomic_fetch_add(&c->taken, (size_t)size);
    pthread_mutex_unlock(&count_lock);
    disk_settle(c, (size_t)size);
}

/* Asks the file system at most once a second. */
int disk_take(struct chunks *c, size_t size)
{
    uint64_t now = loop_now_ms(c->loop);
    unsigned long long at = atomic_load(&c->space_at_ms);
    if ((at == 0 || now - at >= SPACE_EVERY_MS) &&
        atomic_compare_exchange_strong(&c->space_at_ms, &at, now)) {
        struct chunk_store_stats st;
        trash_serve(c);
        unsigned long long settled = atomic_load(&c->settled);
        int rv = c->store->ops->stats(c->store, &st);
        /* XFS fails every call once it has shut down after an error. One failure says little. */
        if (atomic_exchange(&c->disk_fails, rv == TSR_EIO) && rv == TSR_EIO) {
            note_disk(c, CHUNK_DISK_GONE, now);
        }
        if (rv != 0) {
            atomic_store(&c->space_at_ms, 0);
            return rv;
        }
        bool hangs = st.disk == CHUNK_DISK_FINE && atomic_load(&c->disk_hangs);
        note_disk(c, hangs ? CHUNK_DISK_READONLY : st.disk, now);
        note_available(c, st.available_bytes, settled);
        atomic_store(&c->total, st.total_bytes);
    }
    if (!disk_is_fine(c)) {
        return TSR_EIO;
    }
    if (!take_available(c, size)) {
        atomic_store(&c->no_room_ms, now);
        return TSR_ENOSPC;
    }
    return 0;
}

static void look_run(struct work *work)
{
    struct chunks *c = container_of(work, struct chunks, space_work);
    trash_upkeep(c);
    quarantine_upkeep(c);
    chunks_watch_disks(c);
    packing_follow_disks(c);
    (void)disk_take(c, 0);
    recall_if_due(c);
    atomic_store(&c->space_busy, false);
    chunks_release_holder(c);
}

/* Puts check the room themselves. But a host that was full gets no puts until it reports that it
 * has room again, so we must also check without them. */
void disk_look(struct chunks *c)
{
    if (!atomic_exchange(&c->space_busy, true)) {
        atomic_fetch_add(&c->holders, 1);
        c->space_work = (struct work){.run = look_run};
        pool_submit(c->options.disk_pool, &c->space_work);
    }
}

static void probe_run(struct work *work)
{
    struct chunks *c = container_of(work, struct chunks, probe_work);
    atomic_store(&c->probe_queued, false);
    if (disk_is_fine(c) && !chunks_several(c) && !atomic_load(&c->closing)) {
        file_store_test_writes(c->disks->blobs->store);
    }
    atomic_store(&c->disk_hangs, false);
    atomic_store(&c->space_at_ms, 0);
    (void)disk_take(c, 0);
    write_probe_end(&c->probe);
    chunks_release_turn(c);
}

void disk_probe(struct chunks *c, uint64_t passed_ms)
{
    if (c->disks == NULL || c->disks->options.threads == 0) {
        return; /* without threads, no call has a time limit */
    }
    if (c->disks->blobs == NULL) {
        return; /* the host has started with several disks */
    }
    /* Each call brings the probe closer to a thread. Then only slow ones explain why it waits. */
    struct fs_progress done = fs_guard_progress(c->disks->blobs->fs);
    if (atomic_load(&c->probe_queued) || !atomic_load(&c->probe.running)) {
        c->calls_ahead = done.calls;
    }
    if (write_probe_tick(&c->probe, atomic_load(&c->written_bytes),
                         c->calls_ahead + done.slow_calls, passed_ms)) {
        atomic_store(&c->probe_queued, true);
        atomic_fetch_add(&c->holders, HOLD_TURN);
        c->probe_work = (struct work){.run = probe_run};
        pool_submit(c->options.disk_pool, &c->probe_work);
    }
    bool hangs = !chunks_several(c) && write_probe_hangs(&c->probe, c->disks->options.deadline_ms);
    atomic_store(&c->disk_hangs, hangs);
    if (hangs && disk_is_fine(c)) {
        note_disk(c, CHUNK_DISK_READONLY, loop_now_ms(c->loop));
    }
}

bool chunks_disk_in_doubt(struct chunks *c)
{
    return !chunks_several(c) && write_probe_in_doubt(&c->probe);
}

uint64_t chunks_slow_calls(struct chunks *c, uint64_t device)
{
    struct disk_group all = {.count = 0};
    uint64_t sum = 0;
    if (c->disks != NULL) {
        disks_members(c->disks, &all);
    }
    for (size_t i = 0; i < all.count; i++) {
        struct fs_progress done = fs_guard_progress(all.at[i]->fs);
        sum += done.device == device ? done.slow_calls : 0;
    }
    return sum;
}

int64_t chunks_room(struct chunks *c)
{
    int64_t available = atomic_load(&c->available), reserve = c->options.reserve_bytes;
    if (!disk_is_fine(c)) {
        return 0;
    }
    if (available < 0 || atomic_load(&c->space_at_ms) == 0) {
        return INT64_MAX;
    }
    return available > reserve ? available - reserve : 0;
}
