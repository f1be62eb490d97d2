/* Keeps the claims on this host's manifests up to date, and knows which of them are orphans. */
#include "repair/private.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/chunk/claims.h"

struct settling {
    struct chunk_claims_change change;
    struct manifest_reason reason;
};

static void settled(struct chunk_claims_change *req, int status)
{
    struct settling *settling = container_of(req, struct settling, change);
    struct replicator *r = req->arg;
    r->busy--;
    r->settling--;
    if (status != 0) {
        replicator_check_later(r, &req->manifest);
    } else if (req->found_more) {
        replicator_check(r, &req->manifest, 1);
    }
    reason_free(&settling->reason);
    free(settling);
    if (r->closing) {
        replicator_maybe_free(r);
    } else if (r->settling == SETTLING_MAX / 2) {
        replicator_step_soon(r);
    }
}

/* Stores the change of the claims that @reason asks for, if there is one. That also compares the
 * index with the files, which @compare asks for in any case. Takes over @reason. */
static void settle(struct replicator *r, const struct chunk_id *id, struct manifest_reason *reason,
                   bool compare)
{
    bool changes = compare || reason->added.size + reason->removed.size > 0;
    struct settling *settling = changes ? calloc(1, sizeof(*settling)) : NULL;
    if (settling == NULL) {
        r->dirty = r->dirty || changes;
        reason_free(reason);
        return;
    }
    settling->reason = *reason;
    settling->change = (struct chunk_claims_change){
        .loop = r->ctx->loop,
        .cb = settled,
        .arg = r,
        .manifest = *id,
        .removed = (const struct chunk_claim *)(void *)reason->removed.data,
        .removed_count = reason->removed.size / sizeof(struct chunk_claim),
        .added = (const struct chunk_claim *)(void *)reason->added.data,
        .added_count = reason->added.size / sizeof(struct chunk_claim),
    };
    r->busy++;
    r->settling++;
    claims_change(r->ctx->chunks, &settling->change);
}

enum manifest_state claims_judge(struct replicator *r, struct meta_view *view,
                                 const struct chunk_id *id)
{
    struct manifest_reason reason;
    if (reason_find(r->ctx->chunks, view, id, &reason) != 0) {
        r->dirty = true; /* only a pass will ask again */
        return MANIFEST_PENDING;
    }
    enum manifest_state state = reason.state;
    r->forgotten = reason.forgotten;
    if (chunk_manifest_here(r->ctx->chunks, id)) {
        /* After a kill, the files may still have the claim that a recovered image has replaced. It
         * would make an orphan of the data when that image is deleted. */
        settle(r, id, &reason,
               !r->passed_once && state == MANIFEST_IN_USE && reason_was_recovered(view, id));
    } else {
        reason_free(&reason);
    }
    if (!manifest_state_is_orphan(state)) {
        claims_forget_orphan(r, id);
    }
    if (state == MANIFEST_PENDING) {
        replicator_check_later(r, id);
    }
    return state;
}

bool claims_is_known_orphan(const struct replicator *r, const struct chunk_id *id)
{
    return map_get(&r->orphans, id->bytes, sizeof(id->bytes)) != NULL;
}

void claims_note_orphan(struct replicator *r, const struct chunk_id *id)
{
    char hex[65];
    hex_encode(id->bytes, sizeof(id->bytes), hex);
    log_warn("replica", "keeping data that the log does not explain manifest=%s", hex);
    r->dirty = map_put(&r->orphans, id->bytes, sizeof(id->bytes), r) != 0 || r->dirty;
}

void claims_forget_orphan(struct replicator *r, const struct chunk_id *id)
{
    (void)map_del(&r->orphans, id->bytes, sizeof(id->bytes));
}

void claims_forget_absent_orphans(struct replicator *r)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    while (map_next(&r->orphans, &at, &key, &size, &value)) {
        if (map_get(&r->local_set, key, size) == NULL) {
            (void)map_del(&r->orphans, key, size);
        }
    }
}
