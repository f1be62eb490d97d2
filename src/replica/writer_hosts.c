/* The hosts of an upload: who is in the set, who is dropped, and who comes back.
 *
 * A host that refuses, times out or is lost is dropped. That includes this host: if its disk is
 * full, it only passes chunks on. If a host makes no progress for 15 s while the others are done,
 * it is dropped if enough hosts are left.
 *
 * We ask a lost peer once a second whether it is back. From then on it gets chunks again, under the
 * same session, but it lacks those that it missed. At the end it seals only if it is needed, and
 * then gets the missing chunks, which are few after a restart. Otherwise its replicator fetches
 * them.
 *
 * Hosts end sessions that are idle for 15 s (repair/sessions.c). An upload that is alive may bring
 * them nothing for much longer: its client is slow, it hashes a long run of zeros, its chunk waits
 * on a thin link, or another host is still sealing. So each peer that has stored nothing for 5 s
 * gets a keep-alive. */
#include "replica/writer.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/replica/writer_full.h"

enum { KEEP_ALIVE_MS = 5000 };

bool writer_host_whole(const struct writer_host *host)
{
    return writer_host_takes(host) && !host->gaps;
}

bool writer_host_takes(const struct writer_host *host)
{
    return host->failed == 0 && !host->rests;
}

uint32_t writer_host_bit(const struct writer_host *host)
{
    return UINT32_C(1) << (host - host->w->hosts);
}

bool writer_host_busy(const struct writer_host *host)
{
    struct replica_writer *w = host->w;
    list_each(node, &w->slots)
    {
        const struct writer_slot *slot = container_of(node, struct writer_slot, node);
        if (host->self ? slot->putting : slot->sends[host - w->hosts].active) {
            return true;
        }
    }
    return false;
}

bool writer_send_is_open(const struct writer_send *send, enum peer_call_type type)
{
    return send->active && !send->withdrawn && send->call.type == type;
}

unsigned writer_host_open_calls(const struct writer_host *host, enum peer_call_type type)
{
    unsigned count = 0;
    list_each(node, &host->w->slots)
    {
        const struct writer_slot *slot = container_of(node, struct writer_slot, node);
        count += writer_send_is_open(&slot->sends[host - host->w->hosts], type);
    }
    return count;
}

/* Counts hosts that have everything, and with @gaps also those that have only a part. */
static size_t hosts_left(const struct replica_writer *w, bool gaps)
{
    size_t left = 0;
    for (size_t i = 0; i < w->host_count; i++) {
        const struct writer_host *host = &w->hosts[i];
        left += host->failed == 0 && !host->spare && (gaps || !host->gaps);
    }
    return left;
}

/* Counts the hosts that are left if @host is dropped, with the spares. */
static size_t hosts_beside(const struct writer_host *host)
{
    const struct replica_writer *w = host->w;
    size_t others = 0;
    for (size_t i = 0; i < w->host_count; i++) {
        others += w->hosts[i].failed == 0 && &w->hosts[i] != host;
    }
    return others;
}

/* Whether the upload ends if @host is dropped for lack of room. */
static bool is_irreplaceable(const struct writer_host *host)
{
    return hosts_beside(host) < writer_seals_if_full(host->w);
}

static bool is_essential(const struct writer_host *host)
{
    return is_irreplaceable(host) || (writer_host_whole(host) && hosts_left(host->w, false) == 1);
}

/* The writer may go on with a single host, but the activation then refuses the image, unless the
 * others are down. So a host is also worth waiting for if it is one of the last write_replicas. */
bool writer_host_needed(const struct writer_host *host)
{
    return is_essential(host) || hosts_beside(host) < writer_write_replicas(host->w);
}

bool replica_writer_can_drop_any(const struct replica_writer *w)
{
    for (size_t i = 0; i < w->host_count; i++) {
        if (w->hosts[i].failed == 0 && is_essential(&w->hosts[i])) {
            return false;
        }
    }
    return true;
}

bool replica_writer_has_host(const struct replica_writer *w, uint64_t host)
{
    for (size_t i = 0; i < w->host_count; i++) {
        if (w->hosts[i].failed == 0 && w->hosts[i].id == host) {
            return true;
        }
    }
    return false;
}

/* A spare may be a host that is down. Its failure does not change why it was needed. */
bool writer_ran_full(const struct replica_writer *w)
{
    bool full = false;
    for (const struct writer_host *host = w->hosts; host < w->hosts + w->host_count; host++) {
        if (host->failed == TSR_ENOSPC) {
            full = true;
        } else if (host->failed != 0 && !replica_disk_failed(host->failed) && !host->stood_in) {
            return false;
        }
    }
    return full;
}

void writer_cancel_sends(struct replica_writer *w, const struct writer_host *host)
{
    list_each(node, &w->slots)
    {
        struct writer_slot *slot = container_of(node, struct writer_slot, node);
        for (size_t i = 0; i < w->host_count; i++) {
            struct writer_send *send = &slot->sends[i];
            if (send->active && (host == NULL || send->host == host)) {
                send->withdrawn = true;
                peer_call_cancel(w->ctx->peers, &send->call);
            }
        }
    }
}

static void fail_for_hosts(const struct writer_host *last)
{
    struct replica_writer *w = last->w;
    bool full = (last->failed == TSR_ENOSPC || last->stood_in) && writer_ran_full(w);
    writer_fail(w, full ? TSR_ENOSPC : TSR_EUNAVAILABLE,
                full ? "no host has room for the image" : "too few hosts can store the image");
}

/* If a host is full and none can replace it, the owner of the writer has decided that the upload
 * gives way. */
void writer_host_fail(struct writer_host *host, int status)
{
    struct replica_writer *w = host->w;
    if (host->failed != 0 || w->aborted) {
        return;
    }
    bool gives_way = status == TSR_ENOSPC && is_irreplaceable(host);
    host->failed = status;
    host->gaps = true;
    log_warn("replica", "host dropped from an upload host=%llu error=%s",
             (unsigned long long)host->id, err_name(status));
    writer_cancel_sends(w, host);
    while (!gives_way && w->status == 0 && writer_working(w) < writer_quorum(w) &&
           writer_wake_one(w, writer_working(w) < writer_seals_needed(w), host) != NULL) {
    }
    if (gives_way || writer_working(w) < writer_seals_needed(w)) {
        fail_for_hosts(host);
    }
}

/* --- slow hosts ----------------------------------------------------------------------------- */

/* Drops only hosts that all others wait for: they lack a chunk that somebody has stored. */
static void drop_stalled(struct replica_writer *w)
{
    uint64_t now = loop_now_ms(w->ctx->loop);
    if (list_empty(&w->slots)) {
        return;
    }
    const struct writer_slot *slot = container_of(w->slots.next, struct writer_slot, node);
    bool stored = false;
    for (size_t i = 0; i < w->host_count; i++) {
        stored = stored || (w->hosts[i].failed == 0 && (slot->holders >> i & 1) != 0);
    }
    for (size_t i = 0; stored && i < w->host_count; i++) {
        const struct writer_send *send = &slot->sends[i];
        bool direct = send->call.type != PEER_CHUNK_PULL; /* a pull shows no progress here */
        if (send->active && direct && !send->withdrawn &&
            now - send->call.moved_ms >= WRITER_STALL_MS &&
            hosts_left(w, true) > writer_seals_least(w)) {
            writer_host_fail(&w->hosts[i], TSR_ETIMEOUT);
        }
    }
}

/* --- hosts that come back ------------------------------------------------------------------- */

static void probe_cb(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct writer_host *host = call->arg;
    struct replica_writer *w = host->w;
    (void)head;
    (void)body;
    host->probing = false;
    if (status == 0 && host->failed != 0 && w->phase == WRITER_OPEN && w->status == 0 &&
        !w->aborted) {
        log_info("replica", "host is back in an upload host=%llu", (unsigned long long)host->id);
        host->failed = 0;
        host->gaps = true;
        host->ask = true;
        writer_offer_all(w);
    }
    w->busy--;
    writer_advance(w);
}

/* The newest chunk whose id is known; NULL: nothing was sent yet. */
static const struct chunk_id *newest_chunk(const struct replica_writer *w)
{
    for (uint32_t i = w->manifest.count; i > 0; i--) {
        if (!chunk_id_is_zero(&w->manifest.chunks[i - 1])) {
            return &w->manifest.chunks[i - 1];
        }
    }
    return NULL;
}

/* Asks "do you have this chunk?" An answer also shows that the host's store accepts the session. */
static void probe(struct writer_host *host, const struct chunk_id *id)
{
    struct replica_writer *w = host->w;
    wire_have_one(host->probe_head, w->options.session, id);
    host->probe = (struct peer_call){
        .host_id = host->id,
        .type = PEER_CHUNK_HAVE,
        .head = {host->probe_head, WIRE_HAVE_ONE},
        .cb = probe_cb,
        .arg = host,
    };
    host->probing = true;
    w->busy++;
    peer_call_start(w->ctx->peers, &host->probe);
}

void writer_cancel_probes(struct replica_writer *w)
{
    for (size_t i = 0; i < w->host_count; i++) {
        if (w->hosts[i].probing) {
            peer_call_cancel(w->ctx->peers, &w->hosts[i].probe);
        }
    }
}

static void look_for_hosts(struct replica_writer *w)
{
    const struct chunk_id *id = NULL;
    for (size_t i = 0; i < w->host_count; i++) {
        struct writer_host *host = &w->hosts[i];
        if (host->failed == 0 || !err_may_retry(host->failed) || host->self || host->spare ||
            host->probing) {
            continue;
        }
        id = id != NULL ? id : newest_chunk(w);
        if (id != NULL) {
            probe(host, id);
        }
    }
}

void writer_hosts_tick(struct replica_writer *w)
{
    drop_stalled(w);
    if (w->phase == WRITER_OPEN && w->status == 0 && !w->aborted) {
        look_for_hosts(w);
    }
}

/* --- keep-alives ---------------------------------------------------------------------------- */

/* Nothing waits for the answer, so it may outlive the writer. */
struct keep_alive {
    struct peer_call call;
    struct writer_host *host; /* NULL: the writer has ended */
    uint8_t head[WIRE_HAVE_ONE];
};

static void keep_alive_cb(struct peer_call *call, int status, struct peer_bytes head,
                          struct peer_bytes body)
{
    struct keep_alive *k = call->arg;
    (void)status; /* the next chunk or the seal shows whether the host is still there */
    (void)head;
    (void)body;
    if (k->host != NULL) {
        k->host->keep_alive = NULL;
    }
    free(k);
}

/* Any question under the session will do. Before the first chunk, no host knows the session. */
static void send_keep_alive(struct writer_host *host)
{
    struct replica_writer *w = host->w;
    const struct chunk_id *id = newest_chunk(w);
    struct keep_alive *k = id != NULL ? malloc(sizeof *k) : NULL;
    if (k == NULL) {
        return;
    }
    wire_have_one(k->head, w->options.session, id);
    k->call = (struct peer_call){
        .host_id = host->id,
        .type = PEER_CHUNK_HAVE,
        .head = {k->head, WIRE_HAVE_ONE},
        .timeout_ms = WRITER_CALL_MS,
        .cb = keep_alive_cb,
        .arg = k,
    };
    k->host = host;
    host->keep_alive = k;
    host->reminded_ms = loop_now_ms(w->ctx->loop);
    peer_call_start(w->ctx->peers, &k->call);
}

void writer_keep_alive(struct replica_writer *w)
{
    uint64_t now = loop_now_ms(w->ctx->loop);
    for (size_t i = 0; w->status == 0 && !w->aborted && i < w->host_count; i++) {
        struct writer_host *host = &w->hosts[i];
        bool is_source = host->failed == TSR_ENOSPC && hosts_left(w, false) == 0;
        if ((host->failed == 0 || is_source) && !host->self && !host->spare &&
            host->keep_alive == NULL && now - host->reminded_ms >= KEEP_ALIVE_MS) {
            send_keep_alive(host);
        }
    }
}

void writer_keep_alive_end(struct replica_writer *w)
{
    for (size_t i = 0; i < w->host_count; i++) {
        struct keep_alive *k = w->hosts[i].keep_alive;
        if (k != NULL) {
            k->host = NULL;
            peer_call_cancel(w->ctx->peers, &k->call);
        }
    }
}
