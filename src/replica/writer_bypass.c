/* Keeps a failed or slow relay from holding up an upload.
 *
 * While peers pass chunks on (writer_relay.c), a delay may come from either of two hosts, or from
 * the path between them. So the writer first *bypasses* the relays, and sends all copies itself.
 * Then writer_pace.c and writer_spares.c can tell which host is slow, if any is. The trouble may
 * pass, so a long upload tries the relays again, after growing pauses.
 *
 * A bypass doubles the load on this host's link, which would harm a cluster that is merely busy.
 * So a peer gathers lag only while the upload waits for it, a link has nothing to carry, and the
 * peer takes half as long again as it takes to send a chunk from here. */
#include "replica/writer.h"

#include "tessera/base/assert.h"
#include "tessera/base/log.h"

enum {
    BYPASS_FIRST_MS = 5000,
    RELAY_LAG_MS = 1250,   /* in the rest of WRITER_LAG_MS, a peer can show that it keeps up */
    UNTIMED_PUT_MS = 1000, /* a pull is compared with this if the writer has sent nothing */
};

void writer_bypass(const struct writer_host *host, const char *why)
{
    struct replica_writer *w = host->w;
    uint64_t now = loop_now_ms(w->ctx->loop);
    if (w->bypassed) {
        return;
    }
    log_info("replica", "upload sends each copy itself host=%llu cause=%s",
             (unsigned long long)host->id, why);
    w->bypassed = true;
    w->bypass_ms = w->bypass_ms == 0 ? BYPASS_FIRST_MS : 2 * w->bypass_ms;
    w->bypass_end_ms = now + w->bypass_ms;
    for (size_t i = 0; i < w->host_count; i++) {
        w->hosts[i].relay_lag_ms = w->hosts[i].pulls.usual_ms = 0;
    }
    list_each(node, &w->slots)
    {
        struct writer_slot *slot = container_of(node, struct writer_slot, node);
        for (struct writer_send *send = slot->sends; send < slot->sends + w->host_count; send++) {
            if (writer_send_is_open(send, PEER_CHUNK_PULL)) {
                send->withdrawn = true;
                peer_call_cancel(w->ctx->peers, &send->call);
            }
        }
    }
    writer_offer_all(w);
}

/* Whether this host sends nothing, or a peer receives nothing. */
static bool has_idle_link(const struct replica_writer *w)
{
    unsigned puts = 0;
    for (const struct writer_host *host = w->hosts; host < w->hosts + w->host_count; host++) {
        if (!host->self && writer_host_takes(host) && !writer_host_busy(host)) {
            return true;
        }
        puts += writer_host_open_calls(host, PEER_CHUNK_PUT);
    }
    return puts == 0;
}

/* The host's oldest pull, or its oldest call that other peers wait for; NULL: it has neither. */
static const struct writer_send *oldest_relay_call(const struct writer_host *host)
{
    list_each(node, &host->w->slots)
    {
        const struct writer_slot *slot = container_of(node, struct writer_slot, node);
        const struct writer_send *send = &slot->sends[host - host->w->hosts];
        if (send->active && !send->withdrawn &&
            (slot->deferred != 0 || send->call.type == PEER_CHUNK_PULL)) {
            return send;
        }
    }
    return NULL;
}

/* How long the call should take. If no other peer was sent a chunk yet, only a bypass can show
 * whether one of them is faster, so the result for a put is 0. */
static uint64_t expected_ms(const struct writer_send *send)
{
    if (send->call.type != PEER_CHUNK_PULL) {
        return writer_relay_put_ms(send->slot->w, send->host);
    }
    uint64_t ms = writer_relay_put_ms(send->slot->w, NULL);
    return ms > 0 ? ms : UNTIMED_PUT_MS;
}

/* A slow host that the upload needs sets the pace in any case, and canceled pulls would only add to
 * its work. A bypass then helps only if that host takes puts faster than it pulls. */
static bool is_slow(const struct writer_send *send)
{
    const struct writer_host *host = send->host;
    const struct replica_writer *w = host->w;
    uint64_t limit_ms = expected_ms(send) * 3 / 2;
    if (writer_working(w) <= writer_quorum(w)) {
        uint64_t waited_ms = loop_now_ms(w->ctx->loop) - host->moved_ms;
        return send->call.type == PEER_CHUNK_PULL && waited_ms > limit_ms &&
               waited_ms > host->puts.usual_ms * 3 / 2;
    }
    return writer_relay_timing(send)->usual_ms > limit_ms || writer_relay_call_ms(send) > limit_ms;
}

/* If all peers hang, no link looks idle. The progress of a pull cannot be seen from here. */
static bool is_silent(const struct writer_send *send)
{
    return send->call.type != PEER_CHUNK_PULL &&
           loop_now_ms(send->slot->w->ctx->loop) - send->call.moved_ms >= WRITER_STALL_MS;
}

void writer_bypass_tick(struct replica_writer *w, bool blocked, uint64_t passed_ms,
                        uint64_t recovered_ms)
{
    w->bypassed = w->bypassed && loop_now_ms(w->ctx->loop) < w->bypass_end_ms;
    for (size_t i = 0; i < w->host_count && !w->bypassed; i++) {
        struct writer_host *host = &w->hosts[i];
        const struct writer_send *send = oldest_relay_call(host);
        if (send != NULL && w->link_idles && is_slow(send)) {
            host->relay_lag_ms += passed_ms;
        } else {
            host->relay_lag_ms -=
                recovered_ms < host->relay_lag_ms ? recovered_ms : host->relay_lag_ms;
        }
        /* On a thin link, a delay of a chunk or two is nothing unusual. */
        if (send != NULL && host->relay_lag_ms >= RELAY_LAG_MS + 2 * expected_ms(send)) {
            host->lag_ms = host->lag_ms > RELAY_LAG_MS ? host->lag_ms : RELAY_LAG_MS;
            writer_bypass(host, "slow");
        } else if (send != NULL && is_silent(send)) {
            writer_bypass(host, "silent");
        }
    }
    w->link_idles = blocked && has_idle_link(w);
}
