/* A drain or a lower number of replicas leaves a copy of an image in the trash for a day. If a user
 * deletes the image meanwhile, that copy must not outlast the others. So the trash is searched when
 * the last image of a manifest in it has gone, and with each pass, which catches up on what this
 * host has missed.
 *
 * The search only makes entries due (chunk/trash_end.c). They still get the last look of purge.c,
 * which also protects an image that this host's store does not know yet. */
#include "repair/private.h"

enum {
    REST_FACTOR = 3, /* a search of a large trash takes at most a quarter of a thread's time */
    FAILED_AGAIN_MS = 10 * 1000,
};

static int judge(void *arg, const struct chunk_id *manifest, const struct chunk_claim *claims,
                 size_t count)
{
    const struct replicator *r = arg;
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(r->meta, &view);
    return rv != 0 ? rv : reason_check_deleted(view, manifest, claims, count);
}

static void searched(struct chunk_trash_end *req, int status)
{
    struct replicator *r = req->arg;
    struct trashed *t = &r->trashed;
    uint64_t now = replicator_now(r);
    r->busy--;
    t->busy = false;
    t->failed = status != 0;
    t->wanted = t->wanted || t->failed || req->unfinished;
    t->next_ms = now + REST_FACTOR * (now - t->began_ms) + (t->failed ? FAILED_AGAIN_MS : 0);
    replicator_maybe_free(r);
}

void trashed_tick(struct replicator *r)
{
    struct trashed *t = &r->trashed;
    if (!t->wanted || t->busy || replicator_now(r) < t->next_ms) {
        return;
    }
    t->wanted = false;
    t->busy = true;
    t->began_ms = replicator_now(r);
    t->req =
        (struct chunk_trash_end){.loop = r->ctx->loop, .cb = searched, .arg = r, .deleted = judge};
    r->busy++;
    chunk_trash_end(r->ctx->chunks, &t->req);
}
