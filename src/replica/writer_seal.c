/* The end of an upload. Every host that has all chunks seals, in parallel. Other hosts join them
 * while fewer than write_replicas have sealed or are sealing, and get the chunks that they lack.
 *
 * The manifest is encoded and sealed here and on the peers (sealing.c). When all have answered, the
 * caller gets the list of hosts that have a durable replica. A host that fails is left out. So is a
 * peer that makes no progress for 15 s after the others were done, if enough hosts remain, because
 * its machine may hang with its connections open. After 5 s another host begins beside it, and the
 * faster one wins. If write_replicas hosts have sealed, it gets 2 s. With too few replicas the
 * result is TSR_ENOSPC or TSR_EUNAVAILABLE, and the session ends on all hosts, so that nothing is
 * left behind. */
#include "replica/writer.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"

enum { OVERDUE_MS = 5000 };

/* --- one host ------------------------------------------------------------------------------- */

static void seal_more(struct replica_writer *w, bool extra, const struct writer_host *but);

static size_t sealed_count(const struct replica_writer *w)
{
    size_t count = 0;
    for (size_t i = 0; i < w->host_count; i++) {
        count += w->hosts[i].sealed;
    }
    return count;
}

static void leave_out(struct writer_host *host, int status)
{
    if (!host->w->aborted && host->failed == 0) {
        host->failed = status;
        log_warn("replica", "host could not complete its replica host=%llu error=%s",
                 (unsigned long long)host->id, err_name(status));
    }
}

static void host_over(void *arg, int status)
{
    struct writer_host *host = arg;
    struct replica_writer *w = host->w;
    host->sealing = NULL;
    host->sealed = status == 0;
    w->over_ms = loop_now_ms(w->ctx->loop);
    if (status != 0) {
        leave_out(host, status);
        seal_more(w, false, host);
    }
    for (size_t i = 0; sealed_count(w) >= writer_quorum(w) && i < w->host_count; i++) {
        if (w->hosts[i].extra && w->hosts[i].sealing != NULL) {
            w->hosts[i].failed = TSR_ECANCELED;
            sealing_cancel(w->hosts[i].sealing);
        }
    }
    w->busy--;
    writer_end(w);
}

/* Lower is better: it has everything; it works; it is slow; it has failed. */
static unsigned source_rank(const struct writer_host *host)
{
    return writer_host_whole(host) ? 0 : writer_host_takes(host) ? 1 : host->failed == 0 ? 2 : 3;
}

static void seal_host(struct writer_host *host)
{
    struct replica_writer *w = host->w;
    uint64_t from[REPLICA_HOSTS_MAX];
    size_t from_count = 0;
    for (unsigned rank = 0; rank <= 3; rank++) {
        for (size_t i = 0; i < w->host_count; i++) {
            const struct writer_host *other = &w->hosts[i];
            if (other != host && !other->spare && source_rank(other) == rank) {
                from[from_count++] = other->id;
            }
        }
    }
    struct sealing_options o = {
        .ctx = w->ctx,
        .session = w->options.session,
        .host = host->id,
        .from = from,
        .from_count = from_count,
        .image = &w->manifest,
        .id = &w->manifest_id,
        .encoded = {w->encoded, w->encoded_size},
        .cb = host_over,
        .arg = host,
    };
    host->sealing = sealing_start(&o);
    if (host->sealing != NULL) {
        w->busy++;
    } else {
        leave_out(host, TSR_ENOMEM);
    }
}

/* --- all of them ---------------------------------------------------------------------------- */

/* Starts further hosts while too few are expected to seal. @but has just failed. */
static void seal_more(struct replica_writer *w, bool extra, const struct writer_host *but)
{
    while (!w->aborted) {
        struct writer_host *next = NULL;
        size_t expected = 0;
        for (size_t i = 0; i < w->host_count; i++) {
            struct writer_host *host = &w->hosts[i];
            bool begun = host->sealed || host->sealing != NULL;
            expected += host->sealed || (begun && host->failed == 0 && !host->overdue);
            next = next == NULL && !begun && writer_host_takes(host) ? host : next;
        }
        if (expected >= writer_quorum(w)) {
            return;
        }
        next = next != NULL ? next : writer_wake_one(w, expected < writer_seals_needed(w), but);
        if (next == NULL) {
            return;
        }
        next->extra = extra;
        seal_host(next);
    }
}

void writer_seal_start(struct replica_writer *w)
{
    w->phase = WRITER_SEALING;
    int rv = manifest_encode(&w->manifest, &w->encoded, &w->encoded_size, &w->manifest_id);
    if (rv != 0) {
        w->status = err_set(&w->err, rv, "image cannot be described: %s", err_text(rv));
        writer_end(w);
        return;
    }
    for (size_t i = 0; i < w->host_count; i++) {
        if (writer_host_whole(&w->hosts[i])) {
            seal_host(&w->hosts[i]);
        }
    }
    seal_more(w, false, NULL);
    writer_end(w);
}

/* A seal on this host's own disk cannot be withdrawn. */
void writer_seal_drop_stalled(struct replica_writer *w)
{
    uint64_t now = loop_now_ms(w->ctx->loop);
    size_t have = sealed_count(w);
    for (size_t i = 0; have > 0 && i < w->host_count; i++) {
        struct writer_host *host = &w->hosts[i];
        if (host->sealing == NULL || host->failed != 0 || host->self) {
            continue;
        }
        uint64_t moved_ms = sealing_moved_ms(host->sealing);
        uint64_t awaited_ms = now - (moved_ms > w->over_ms ? moved_ms : w->over_ms);
        bool stalled = awaited_ms >= WRITER_STALL_MS &&
                       now - sealing_progress_ms(host->sealing) >= WRITER_STALL_MS;
        bool dispensable = awaited_ms >= WRITER_LAG_MS && have >= writer_quorum(w);
        if ((stalled || dispensable) && have >= writer_seals_least(w)) {
            leave_out(host, TSR_ETIMEOUT);
            sealing_cancel(host->sealing);
        } else if (awaited_ms >= OVERDUE_MS && !host->overdue) {
            host->overdue = true;
            seal_more(w, true, NULL);
        }
    }
}

static void hex_digest(struct digest *d, enum digest_kind kind, char *out)
{
    uint8_t bytes[DIGEST_MAX];
    digest_final(d, bytes);
    hex_encode(bytes, digest_size(kind), out);
}

static int fill_result(struct replica_writer *w, struct replica_result *out)
{
    memset(out, 0, sizeof *out);
    if (w->status != 0) {
        return w->status;
    }
    out->manifest = w->manifest_id;
    out->size = w->manifest.size;
    out->data = w->data;
    out->data.length.n = (int64_t)w->manifest.size;
    if (w->chain_count == 2) { /* otherwise replica_writer_digest returns it */
        hex_digest(w->chains[0].digest, DIGEST_MD5, out->checksum);
        hex_digest(w->chains[1].digest, DIGEST_SHA512, out->sha512);
    }
    for (size_t i = 0; i < w->host_count; i++) {
        if (w->hosts[i].sealed) {
            out->sealed[out->sealed_count++] = w->hosts[i].id;
        } else if (w->hosts[i].failed == TSR_ENOSPC) {
            out->full[out->full_count++] = w->hosts[i].id;
        }
    }
    if (out->sealed_count < writer_seals_needed(w) && writer_ran_full(w)) {
        return err_set(&w->err, TSR_ENOSPC, "no host has room for the image");
    }
    if (out->sealed_count < writer_seals_needed(w)) {
        return err_set(&w->err, TSR_EUNAVAILABLE, "only %zu of %zu hosts stored the image",
                       out->sealed_count, writer_seals_needed(w));
    }
    return 0;
}

static void end_sessions(struct replica_writer *w)
{
    uint64_t ids[REPLICA_HOSTS_MAX];
    replica_session_end(w->ctx, w->options.session, ids, replica_writer_hosts(w, ids));
}

void writer_end(struct replica_writer *w)
{
    if (w->busy > 0 || w->task_posted) {
        return; /* the last of them calls this again */
    }
    tsr_assert(list_empty(&w->slots));
    w->phase = WRITER_ENDING;
    timer_stop(&w->timer);
    writer_keep_alive_end(w);
    frames_free(w->ctx->upload_buffers, &w->next_frame);
    writer_drop_buffer(w);
    writer_share_free(w);
    struct replica_result result;
    int status = w->aborted ? TSR_ECANCELED : fill_result(w, &result);
    if (status != 0) {
        end_sessions(w);
    }
    if (w->cb != NULL) {
        w->cb(w->arg, status, status == 0 ? &result : NULL, &w->err);
    } else if (w->abort_cb != NULL) {
        w->abort_cb(w->arg);
    }
    writer_digests_free(w);
    space_seen_free(&w->seen);
    manifest_free(&w->manifest);
    free(w->encoded);
    buf_free(&w->rest);
    free(w);
}

/* --- end of a session ----------------------------------------------------------------------- */

struct session_end {
    struct session_ends *all;
    struct peer_call call;
    struct chunk_session_end req;
};

struct session_ends {
    uint8_t session[SESSION_ID_SIZE];
    unsigned pending;
    struct session_end each[];
};

static void ended(struct session_end *e)
{
    if (--e->all->pending == 0) {
        free(e->all);
    }
}

static void ended_peer_cb(struct peer_call *call, int status, struct peer_bytes head,
                          struct peer_bytes body)
{
    (void)status; /* best effort: reservations expire */
    (void)head;
    (void)body;
    ended(call->arg);
}

static void ended_here_cb(struct chunk_session_end *req, int status)
{
    (void)status;
    ended(req->arg);
}

void replica_session_end(struct replica_ctx *ctx, const uint8_t session[SESSION_ID_SIZE],
                         const uint64_t *hosts, size_t host_count)
{
    struct session_ends *all = calloc(1, sizeof *all + host_count * sizeof all->each[0]);
    if (all == NULL) {
        return;
    }
    memcpy(all->session, session, SESSION_ID_SIZE);
    all->pending = 1;
    for (size_t i = 0; i < host_count; i++) {
        struct session_end *e = &all->each[i];
        e->all = all;
        if (hosts[i] == ctx->self && ctx->chunks == NULL) {
            continue;
        }
        all->pending++;
        if (hosts[i] == ctx->self) {
            e->req.loop = ctx->loop;
            e->req.cb = ended_here_cb;
            e->req.arg = e;
            memcpy(e->req.session, session, SESSION_ID_SIZE);
            chunk_session_end(ctx->chunks, &e->req);
        } else {
            e->call = (struct peer_call){
                .host_id = hosts[i],
                .type = PEER_SESSION_END,
                .head = {all->session, SESSION_ID_SIZE},
                .cb = ended_peer_cb,
                .arg = e,
            };
            peer_call_start(ctx->peers, &e->call);
        }
    }
    if (--all->pending == 0) {
        free(all);
    }
}
