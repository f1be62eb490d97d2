/* Keeps enough hosts at work on an upload.
 *
 * A host rests if it is a spare that was not needed yet, or if it was left behind for its pace.
 * While fewer than write_replicas hosts work, a resting one is woken. It gets the chunks that are
 * still in memory at once, and the earlier ones when it seals. If too few work even then, the hosts
 * that have failed get one more chance, because their trouble may be over.
 *
 * A host that runs full is replaced in the same way, even if it was the last one that had all
 * chunks. It keeps those that it has, so that the others can get them when they seal.
 *
 * A host that hangs is replaced if another one rests. A slow network looks the same, so each
 * replacement doubles the time that the next one waits.
 *
 * No host needs to have all chunks. But the upload fails early if the only hosts that have one of
 * them cannot be reached for 15 s. */
#include "tessera/replica.h"

#include "replica/writer.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"

_Static_assert(REPLICA_HOSTS_MAX <= 32, "a set of hosts is a uint32_t");

void replica_writer_spares(struct replica_writer *w, const uint64_t *hosts, size_t count)
{
    tsr_assert(w->received == 0);
    for (size_t i = 0; i < count && w->host_count < REPLICA_HOSTS_MAX; i++) {
        bool self = hosts[i] == w->ctx->self;
        if (!self || w->ctx->chunks != NULL) {
            w->hosts[w->host_count++] = (struct writer_host){
                .w = w, .id = hosts[i], .self = self, .ask = true, .spare = true, .rests = true};
        }
    }
}

void replica_writer_may_settle(struct replica_writer *w)
{
    w->may_settle = true;
}

size_t replica_writer_hosts(const struct replica_writer *w, uint64_t out[REPLICA_HOSTS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < w->host_count; i++) {
        if (!w->hosts[i].spare) {
            out[count++] = w->hosts[i].id;
        }
    }
    return count;
}

size_t writer_seals_needed(const struct replica_writer *w)
{
    size_t able = 0, full = 0, least = w->options.seals_min;
    for (size_t i = 0; i < w->host_count; i++) {
        able += w->hosts[i].failed == 0;
        full += w->hosts[i].failed == TSR_ENOSPC;
    }
    for (; full > 0 && able < writer_write_replicas(w); full--) {
        able++; /* the lack of room is no reason to do with fewer than those */
    }
    least = w->may_settle && able < least ? able : least;
    return least > 0 ? least : 1;
}

size_t writer_seals_if_full(const struct replica_writer *w)
{
    size_t needed = writer_seals_needed(w), setting = writer_write_replicas(w);
    return w->may_settle && setting < needed ? setting : needed;
}

size_t writer_seals_least(const struct replica_writer *w)
{
    return w->may_settle ? 1 : writer_seals_needed(w);
}

/* --- waking ---------------------------------------------------------------------------------- */

size_t writer_working(const struct replica_writer *w)
{
    size_t count = 0;
    for (size_t i = 0; i < w->host_count; i++) {
        count += writer_host_takes(&w->hosts[i]);
    }
    return count;
}

/* A spare comes before a host that is known to be slow. */
static struct writer_host *resting_host(struct replica_writer *w)
{
    struct writer_host *slow = NULL;
    for (size_t i = 0; i < w->host_count; i++) {
        struct writer_host *host = &w->hosts[i];
        if (host->failed == 0 && host->spare) {
            return host;
        }
        if (host->failed == 0 && host->rests && (slow == NULL || host->moved_ms < slow->moved_ms)) {
            slow = host;
        }
    }
    return slow;
}

static struct writer_host *failed_host(struct replica_writer *w, const struct writer_host *but)
{
    for (size_t i = 0; i < w->host_count; i++) {
        struct writer_host *host = &w->hosts[i];
        if (host != but && host->failed != 0 && host->failed != TSR_ENOSPC && !host->retried &&
            host->sealing == NULL) {
            return host;
        }
    }
    return NULL;
}

static void wake(struct writer_host *host)
{
    log_info("replica", "host stands in for another in an upload host=%llu",
             (unsigned long long)host->id);
    if (host->spare && !host->self) {
        trace_send(host->w->ctx, &host->w->trace, host->id, false);
    }
    host->stood_in = host->stood_in || (host->spare && writer_ran_full(host->w));
    host->retried = host->retried || host->failed != 0;
    host->failed = 0;
    host->spare = host->rests = false;
    host->lag_ms = 0;
    writer_offer_all(host->w);
}

struct writer_host *writer_wake_one(struct replica_writer *w, bool last_resort,
                                    const struct writer_host *but)
{
    struct writer_host *host = resting_host(w);
    host = host == NULL && last_resort ? failed_host(w, but) : host;
    if (host != NULL) {
        wake(host);
    }
    return host;
}

/* --- hosts that hang ------------------------------------------------------------------------- */

/* A host that has nothing to do shows that the trouble is not this host's, or the network's. */
static void replace_hanging(struct replica_writer *w)
{
    struct writer_host *hanging = NULL, *next = resting_host(w);
    uint64_t patience_ms = WRITER_STALL_MS;
    for (size_t i = 0; i < w->host_count; i++) {
        struct writer_host *host = &w->hosts[i];
        if (writer_host_takes(host) && !writer_host_busy(host)) {
            bool awaits_relay = !host->self && writer_relay_is_busy(w);
            patience_ms = awaits_relay ? patience_ms : WRITER_LAG_MS;
        } else if (writer_host_takes(host) &&
                   (hanging == NULL || host->moved_ms < hanging->moved_ms)) {
            hanging = host;
        }
    }
    if (next == NULL || writer_host_busy(next) || hanging == NULL ||
        loop_now_ms(w->ctx->loop) - hanging->moved_ms < patience_ms << w->replacements) {
        return;
    }
    if (writer_host_open_calls(hanging, PEER_CHUNK_PULL) > 0) { /* its source may be the cause */
        writer_bypass(hanging, "silent");
        return;
    }
    w->replacements++;
    if (writer_working(w) <= writer_quorum(w)) {
        wake(next);
    }
    writer_leave_behind(hanging);
}

/* --- chunks that may be lost ----------------------------------------------------------------- */

/* A set that contains another one says nothing new. One that does not fit is noticed at the seal.
 */
void writer_note_holders(struct replica_writer *w, uint32_t holders)
{
    bool news = w->holder_set_count < array_len(w->holder_sets);
    for (size_t i = 0; i < w->host_count; i++) {
        w->hosts[i].gaps = w->hosts[i].gaps || (holders & writer_host_bit(&w->hosts[i])) == 0;
    }
    for (size_t i = 0; i < w->holder_set_count; i++) {
        news = news && (w->holder_sets[i] & ~holders) != 0;
    }
    if (news) {
        w->holder_sets[w->holder_set_count++] = holders;
    }
}

/* A disk that takes no more data may still be read. */
static void watch_holders(struct replica_writer *w)
{
    uint32_t answering = 0;
    bool all = true;
    for (size_t i = 0; i < w->host_count; i++) {
        answering |= err_may_retry(w->hosts[i].failed) ? 0 : writer_host_bit(&w->hosts[i]);
    }
    for (size_t i = 0; i < w->holder_set_count; i++) {
        all = all && (w->holder_sets[i] & answering) != 0;
    }
    w->away_ms = all ? 0 : w->away_ms + WRITER_TICK_MS;
    if (w->away_ms >= WRITER_STALL_MS) {
        writer_fail(w, TSR_EUNAVAILABLE, "the hosts that had a part of the image are gone");
    }
}

void writer_spares_tick(struct replica_writer *w)
{
    if (w->status == 0 && !w->aborted) {
        replace_hanging(w);
        watch_holders(w);
    }
}
