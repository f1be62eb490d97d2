/* Before a replica is dropped, this host asks the hosts that keep one whether they have it.
 *
 * Their records only say what was true when they were written. A host that came back with new disks
 * has lost its replicas, and needs a moment to find out and report it. Until then the replica here
 * may be the last one. */
#include "repair/private.h"
#include "tessera/base/assert.h"

enum { CONFIRM_TIMEOUT_MS = 10 * 1000 };

static void confirm_next(struct replicator *r);

static void confirm_over(struct replicator *r, bool confirmed)
{
    r->confirm.cb(r, confirmed);
}

static void confirm_answered(struct peer_call *call, int status, struct peer_bytes head,
                             struct peer_bytes body)
{
    struct replicator *r = call->arg;
    (void)head;
    (void)body; /* the manifest, which is written when all of its chunks are durable */
    r->confirm.asking = false;
    if (status != 0 || r->closing) {
        confirm_over(r, false);
        return;
    }
    confirm_next(r);
}

static void confirm_next(struct replicator *r)
{
    struct replicator_confirm *c = &r->confirm;
    if (c->at == c->count) {
        confirm_over(r, true);
        return;
    }
    c->call = (struct peer_call){
        .host_id = c->hosts[c->at++],
        .type = PEER_MANIFEST_GET,
        .head = {r->id.bytes, sizeof(r->id.bytes)},
        .timeout_ms = CONFIRM_TIMEOUT_MS,
        .cb = confirm_answered,
        .arg = r,
    };
    c->asking = true;
    peer_call_start(r->ctx->peers, &c->call);
}

void replicator_confirm(struct replicator *r, void (*cb)(struct replicator *r, bool confirmed))
{
    struct replicator_confirm *c = &r->confirm;
    struct meta_view *view;
    tsr_assert(r->dropping && !c->asking);
    c->cb = cb;
    c->at = c->count = 0;
    int rv = meta_view_open(r->meta, &view);
    if (rv == 0) {
        rv = wanted_holders(view, &r->id, r->ctx->self, c->hosts, CONFIRM_HOSTS_MAX, &c->count);
        meta_view_close(view);
    }
    if (rv != 0) {
        confirm_over(r, false);
        return;
    }
    confirm_next(r);
}
