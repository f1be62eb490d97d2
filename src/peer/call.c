/* What real and simulated networks share: dispatch through the ops, the rule for timeouts, the
 * table of services, replies, names in certificates, and counters. */
#include "tessera/peer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/frame.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric.h"

enum {
    TIMEOUT_DEFAULT_MS = 10000,
    OVERTAKE_MS = 1000, /* by so much a peer's disk may change the order of its replies */
};

void peer_counters(struct peer_counters *out)
{
    out->bad_frames = (uint64_t)metric_get(METRIC_peer_bad_frames_total);
    out->bad_names = (uint64_t)metric_get(METRIC_peer_bad_names_total);
    out->stalled = (uint64_t)metric_get(METRIC_peer_stalled_total);
    out->raft_dropped = (uint64_t)metric_get(METRIC_raft_dropped_total);
}

void peer_call_start(struct peer_net *net, struct peer_call *call)
{
    tsr_assert(call->cb && call->type > 0 && call->type < PEER_CALL_MAX);
    call->began_ms = call->moved_ms = call->turn_ms = loop_now_ms(net->loop);
    tsr_assert(!call->takes_zstd || call->body.size == 0);
    call->reply_is_zstd = false;
    net->ops->call(net, call);
}

/* Over a thin link a call may wait for minutes behind earlier ones, and their traffic shows that
 * its turn will come. The peer works on several calls at once, so a few later ones may overtake it
 * as well. But the traffic of still later calls does not count, or a call that is stuck on one of
 * the peer's disks would never time out while the connection is busy. */
void peer_call_note_traffic(struct peer_call *call, uint64_t began_ms, uint64_t now_ms)
{
#ifdef TSR_BREAK_TOTAL_DEADLINE
    return;
#endif
    if (began_ms <= call->began_ms) {
        call->turn_ms = now_ms;
    }
    if (began_ms <= call->turn_ms + OVERTAKE_MS) {
        call->moved_ms = now_ms;
    }
}

uint64_t peer_call_time_left(const struct peer_call *call, uint64_t now_ms)
{
    uint64_t timeout_ms = call->timeout_ms != 0 ? call->timeout_ms : TIMEOUT_DEFAULT_MS;
    uint64_t silent_ms = now_ms - call->moved_ms;
    return silent_ms < timeout_ms ? timeout_ms - silent_ms : 0;
}

void peer_call_cancel(struct peer_net *net, struct peer_call *call)
{
    net->ops->cancel(net, call);
}

void peer_reply(struct peer_request *req, int code, struct peer_bytes head, struct peer_bytes body)
{
    tsr_assert(code <= 0 && code >= -FRAME_CODE_MASK);
    tsr_assert(head.size <= PEER_HEAD_MAX && body.size <= PEER_BODY_MAX);
    req->reply(req, code, head, body);
}

void peer_reply_owned(struct peer_request *req, int code, struct peer_bytes head,
                      struct peer_bytes body, void (*release)(void *arg), void *arg)
{
    tsr_assert(code <= 0 && code >= -FRAME_CODE_MASK);
    tsr_assert(head.size <= PEER_HEAD_MAX && body.size <= PEER_BODY_MAX);
    if (req->reply_owned) {
        req->reply_owned(req, code, head, body, release, arg);
        return;
    }
    req->reply(req, code, head, body);
    release(arg);
}

void peer_serve(struct peer_service *service, enum peer_call_type type, peer_handler_fn fn,
                void *arg)
{
    tsr_assert(type > 0 && type < PEER_CALL_MAX);
    tsr_assert(!service->handlers[type].fn);
    service->handlers[type].fn = fn;
    service->handlers[type].arg = arg;
}

void peer_cert_name(uint64_t host_id, const char *cluster_id, char out[128])
{
    int n = snprintf(out, 128, "%s-%" PRIu64 ".%s", peer_is_cache(host_id) ? "cache" : "host",
                     host_id, cluster_id);
    tsr_assert(n > 0 && n < 128);
}

static bool name_parse(const char *name, bool cache, const char *cluster_id, uint64_t *id_out)
{
    const char *prefix = cache ? "cache-" : "host-";
    if (!name || strncmp(name, prefix, strlen(prefix)) != 0) {
        return false;
    }
    const char *at = name + strlen(prefix);
    if (*at < '1' || *at > '9') {
        return false; /* there is only one spelling: no leading zeros, no host 0 */
    }
    uint64_t id = 0;
    for (; *at >= '0' && *at <= '9'; at++) {
        uint64_t digit = (uint64_t)(*at - '0');
        if (id > (UINT64_MAX - digit) / 10) {
            return false;
        }
        id = id * 10 + digit;
    }
    if (*at != '.' || strcmp(at + 1, cluster_id) != 0 || peer_is_cache(id) != cache) {
        return false;
    }
    *id_out = id;
    return true;
}

bool peer_cert_parse(const char *name, const char *cluster_id, uint64_t *host_id_out)
{
    return name_parse(name, false, cluster_id, host_id_out);
}

bool peer_cert_parse_any(const char *name, const char *cluster_id, uint64_t *id_out)
{
    return name_parse(name, false, cluster_id, id_out) ||
           name_parse(name, true, cluster_id, id_out);
}
