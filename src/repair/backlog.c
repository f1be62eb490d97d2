/* The replicator learns of a change through a task that the apply thread posts to its loop, before
 * the change counts as applied. The question is such a task too, so it comes after all of those. */
#include "tessera/repair/backlog.h"

#include "repair/private.h"
#include "tessera/base/assert.h"
#include "tessera/chunk/backlog.h"

static void deliver(struct task *task)
{
    struct replicator_backlog *req = container_of(task, struct replicator_backlog, task);
    req->cb(req);
}

static bool pass_is_pending(struct replicator *r)
{
    return r->pass != PASS_NONE || r->dirty || chunks_losses(r->ctx->chunks) > r->losses_seen;
}

static void answer(struct task *task)
{
    struct replicator_backlog *req = container_of(task, struct replicator_backlog, task);
    struct replicator *r = req->replicator;
    tsr_assert(!r->closing);
    struct chunk_backlog chunks = chunk_backlog(r->ctx->chunks);
    bool audits = r->audit.busy || r->audit.suspects.by_id.count > 0;
    req->disk_failed = r->disk_bad;
    req->repairs = r->jobs.count > 0;
    req->retries = r->backoffs.count > 0;
    req->checks = pass_is_pending(r) || audits || chunks.sealed || r->checks.by_id.count > 0 ||
                  r->settling > 0;
    req->drops = r->dropping || r->keepers.by_id.count > 0;
    req->receives = chunks.reserves;
    bool searches = r->trashed.busy || (r->trashed.wanted && !r->trashed.failed);
    req->collects = r->checks_dropped || chunks.collects || chunks.purges ||
                    (searches && chunks_trash_bytes(r->ctx->chunks) > 0);
    req->checks_index = chunks.checks_index;
    req->tidies = chunks.tidies;
    replicator_publish(r);
    req->task.run = deliver;
    loop_post(req->loop, &req->task);
}

void replicator_backlog(struct replicator *r, struct replicator_backlog *req)
{
    req->replicator = r;
    req->task.run = answer;
    loop_post(r->ctx->loop, &req->task);
}
