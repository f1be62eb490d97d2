/* Notices a full disk before a write fails.
 *
 * Another program may fill the disk at any time. So we check its free space twice a second, whether
 * this host writes or not. The log writes into preallocated segments. When no spare segment can be
 * made, the room left in the last one is kept for entries that were already accepted; it is more
 * than may be under way. A store that is full does not finish its transaction, and the same entries
 * are applied again later.
 *
 * In both cases a follower accepts no more entries. Once in each heartbeat's time it treats an
 * append as a heartbeat, and it drops the other appends. So the host keeps its leader and its vote,
 * and its reads say how old they are. A leader proposes nothing more and hands over. Requests made
 * at this host are refused soon, because the host would not learn how they end. When there is room
 * again, everything continues as if messages had been lost.
 *
 * One of two members must still hand its vote over (pair.c), which takes a few entries and a write
 * of the vote record. The preallocated segments and the record's own blocks are the room for that.
 * Where overwriting needs free space too, writer.c gives up the spare segment. */
#include "consensus/host.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/consensus/pair.h"

enum {
    LOOK_MS = 500,               /* between two checks of the disk */
    HAND_OVER_MS = 2000,         /* between two attempts to hand over; this doubles each time */
    HAND_OVER_TRIES = 6,         /* up to this many times */
    HOPELESS_MS = 3000,          /* after this time without room, requests made here are refused */
    ROOM_MIN = 16 * 1024 * 1024, /* with less free the disk counts as full, and the store stops */
    ROOM_AGAIN = ROOM_MIN + ROOM_MIN / 4, /* with more than this it is no longer full */
    ROOM_TO_VOTE = 2 * ROOM_MIN, /* the same for one of two members that has given its vote away */
};

bool disk_full_now(const struct consensus *c)
{
    return c->space.since_ms != 0;
}

static void space_changed(struct consensus *c)
{
    struct space *s = &c->space;
    bool full = s->log_full || s->store_full || s->disk_full;
    if (full && s->since_ms == 0) {
        s->since_ms = host_now(c);
        s->hand_over_ms = 0;
        s->hand_overs = 0;
        log_error("consensus", "DISK_FULL: no %s for the %s%s: nothing new is accepted here",
                  s->without_inodes ? "free inodes (df -i)" : "room",
                  s->store_full ? "metadata store" : "log in ", s->store_full ? "" : c->dir);
    } else if (!full && s->since_ms != 0) {
        log_warn("consensus", "there is room again after %llu ms",
                 (unsigned long long)(host_now(c) - s->since_ms));
        s->since_ms = 0;
    }
}

void disk_full_log(struct consensus *c, bool spare)
{
    if (c->space.log_full == spare) {
        c->space.log_full = !spare;
        c->space.look_ms = host_now(c) + LOOK_MS;
        space_changed(c);
    }
}

void disk_full_store(struct consensus *c, bool full)
{
    if (full) {
        c->space.again_ms = host_now(c) + LOOK_MS;
    }
    if (c->space.store_full != full) {
        c->space.store_full = full;
        space_changed(c);
    }
}

bool disk_full_wait(struct consensus *c)
{
    return c->space.store_full && host_now(c) < c->space.again_ms;
}

bool disk_full_hopeless(const struct consensus *c)
{
    return disk_full_now(c) && loop_now_ms(c->options.loop) - c->space.since_ms >= HOPELESS_MS;
}

/* --- follower ------------------------------------------------------------------------------- */

int disk_full_append(struct consensus *c, uint64_t from, const struct message *m)
{
    uint64_t now = host_now(c);
    if (!disk_full_now(c) || m->append.count == 0 || pair_needs_append(c, m)) {
        return core_receive(c->core, now, from, m);
    }
    if (now - c->space.passed_ms < c->options.heartbeat_ms) {
        return 0;
    }
    c->space.passed_ms = now;
    struct message beat = *m;
    beat.append.count = 0;
    beat.append.entries = NULL;
    return core_receive(c->core, now, from, &beat);
}

/* --- looking, handing over ------------------------------------------------------------------ */

static int64_t room_wanted(const struct consensus *c)
{
    if (!c->space.disk_full) {
        return ROOM_MIN;
    }
    struct consensus_pair pair;
    consensus_pair(c, &pair);
    return pair.other != 0 && !pair.votes ? ROOM_TO_VOTE : ROOM_AGAIN;
}

static void look_run(struct job *job)
{
    struct consensus *c = job->c;
    struct space *s = &c->space;
    struct fs_space disk = {0};
    s->found = !s->log_full || disklog_has_spare(c->log);
    s->low = fs_space(c->options.fs, c->dir, &disk) == 0 && disk.available < s->wanted_bytes;
    s->no_inodes = disk.no_inodes;
}

static void look_done(struct job *job)
{
    struct consensus *c = job->c;
    struct space *s = &c->space;
    if (c->closing || c->fatal) {
        return;
    }
    s->without_inodes = s->no_inodes;
    if (s->log_full) {
        disk_full_log(c, s->found);
    }
    if (s->disk_full != s->low) {
        s->disk_full = s->low;
        space_changed(c);
    }
}

static void handed_over(void *arg, int status)
{
    (void)arg;
    (void)status;
}

/* The caller of consensus_keep_lead does not know of a leader that had no room from the start.
 * Perhaps all hosts are full, so this leader tries less and less often. */
static void space_hand_over(struct consensus *c)
{
    struct space *s = &c->space;
    uint64_t now = host_now(c);
    bool kept = s->keeps_lead && c->led_ready;
    if (!kept && core_state(c->core) == CONSENSUS_LEADER && now >= s->hand_over_ms) {
        s->hand_over_ms = now + backoff_after(s->hand_overs, HAND_OVER_MS, UINT64_MAX);
        s->hand_overs += s->keeps_lead && s->hand_overs < HAND_OVER_TRIES;
        (void)consensus_transfer(c, 0, handed_over, NULL);
    }
}

void consensus_keep_lead(struct consensus *c)
{
    c->space.keeps_lead = true;
}

void disk_full_tick(struct consensus *c)
{
    struct space *s = &c->space;
    uint64_t now = host_now(c);
    atomic_store(&s->spare_may_go, core_conf(c->core)->count == 2);
    if (disk_full_now(c)) {
        space_hand_over(c);
    }
    if (!s->job.busy && !c->writer.log_job.busy && now >= s->look_ms) {
        s->look_ms = now + LOOK_MS;
        s->wanted_bytes = room_wanted(c);
        job_start(c, &s->job, c->options.log_pool, look_run, look_done);
    }
}
