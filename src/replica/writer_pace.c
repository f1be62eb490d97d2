/* Keeps a slow host from setting the pace of an upload.
 *
 * A host is awaited while the source is paused, all other work on the chunks in memory is done, and
 * write_replicas other hosts have stored them. That time adds to the host's lag, and a quarter of
 * all other time is taken off again. So a host that is just the last of equals gathers none. A host
 * that slows the upload down by more than a fifth reaches WRITER_LAG_MS sooner or later. While
 * peers pass chunks on to each other, writer_bypass.c must first end that.
 *
 * Such a host gets no more chunks, and its replicator fetches them after the upload. It stays in
 * the set, and is used again if another one fails (writer_spares.c). */
#include "replica/writer.h"

#include "tessera/base/assert.h"
#include "tessera/base/log.h"

enum { WRITE_REPLICAS_DEFAULT = 2, RECOVERY_PART = 4 };

size_t writer_write_replicas(const struct replica_writer *w)
{
    const int *setting = w->ctx->write_replicas;
    return setting != NULL && *setting > 0 ? (size_t)*setting : WRITE_REPLICAS_DEFAULT;
}

size_t writer_quorum(const struct replica_writer *w)
{
    size_t wanted = writer_write_replicas(w);
    return wanted > w->options.seals_min ? wanted : w->options.seals_min;
}

/* Whether the hosts that have everything are a quorum without those in the set of bits @without. */
static bool has_quorum(const struct replica_writer *w, uint32_t without)
{
    size_t count = 0;
    for (size_t i = 0; i < w->host_count; i++) {
        count += (without >> i & 1) == 0 && writer_host_whole(&w->hosts[i]);
    }
    return count >= writer_quorum(w);
}

/* If the upload waits for nothing but hosts: these, as a set of bits. */
static uint32_t blocking_hosts(struct replica_writer *w)
{
    uint32_t hosts = 0;
    bool source_waits = w->phase != WRITER_OPEN || w->paused || w->lender.waits;
    if (w->status != 0 || w->aborted || !source_waits) {
        return 0;
    }
    list_each(node, &w->slots)
    {
        const struct writer_slot *slot = container_of(node, struct writer_slot, node);
        unsigned storing = 0;
        for (size_t i = 0; i < w->host_count; i++) {
            if (w->hosts[i].self ? slot->putting : slot->sends[i].active) {
                hosts |= 1u << i;
                storing++;
            }
        }
        if (storing < slot->uses) {
            return 0;
        }
    }
    return hosts;
}

/* While peers depend on each other, any of them may be the cause, so all or none are awaited. */
static uint32_t awaited_hosts(struct replica_writer *w)
{
    uint32_t hosts = blocking_hosts(w);
    if (hosts != 0 && writer_relay_is_busy(w)) {
        for (size_t i = 0; i < w->host_count; i++) {
            hosts |= !w->hosts[i].self && writer_host_takes(&w->hosts[i]) ? 1u << i : 0;
        }
    }
    return has_quorum(w, hosts) ? hosts : 0;
}

/* Puts on this host's own disk cannot be withdrawn, and end by themselves. */
void writer_leave_behind(struct writer_host *host)
{
    log_warn("replica", "upload continues without a slow host host=%llu",
             (unsigned long long)host->id);
    host->rests = host->gaps = true;
    writer_cancel_sends(host->w, host);
}

void writer_pace_tick(struct replica_writer *w)
{
    uint64_t now = loop_now_ms(w->ctx->loop), passed = now - w->paced_ms;
    uint64_t recovered = now / RECOVERY_PART - w->paced_ms / RECOVERY_PART;
    uint32_t awaited = awaited_hosts(w);
    w->paced_ms = now;
    for (size_t i = 0; i < w->host_count; i++) {
        struct writer_host *host = &w->hosts[i];
        if (host->awaited) {
            host->lag_ms += passed;
        } else {
            host->lag_ms -= recovered < host->lag_ms ? recovered : host->lag_ms;
        }
        host->awaited = (awaited >> i & 1) != 0;
        if (host->awaited && host->lag_ms >= WRITER_LAG_MS && !host->rests) {
            writer_leave_behind(host);
        }
    }
    writer_bypass_tick(w, blocking_hosts(w) != 0, passed, recovered);
}
