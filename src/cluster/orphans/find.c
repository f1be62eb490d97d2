/* Finds the orphans on this host. A linearizable read comes first, because a host that is behind
 * would take the data of images that it does not know yet for orphans. */
#include <stdlib.h>
#include <string.h>

#include "cluster/orphans/orphans.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/chunk/index_check.h"
#include "tessera/chunk/orphans.h"
#include "tessera/chunk/verify.h"
#include "tessera/repair/reason.h"

enum { CATCH_UP_MS = 3000, INDEX_LOOK_MS = 50, INDEX_LOOKS = 20 };

struct finding {
    struct cluster *c;
    orphans_cb cb;
    void *arg;
    struct timer timer;
    unsigned index_looks;
    struct meta_barrier barrier;
    struct chunk_list manifests;
    struct chunk_orphans_list chunks;
    struct orphans found;
};

static void finish(struct finding *f, int status)
{
    struct cluster *c = f->c;
    f->cb(c, f->arg, status, status == 0 ? &f->found : NULL);
    free(f->manifests.ids);
    free(f->chunks.ids);
    free(f->found.images);
    free(f->found.pieces);
    free(f);
    cluster_unpend(c);
}

static bool note_image(void *arg, const struct meta_text *record)
{
    (void)record;
    *(bool *)arg = true;
    return false;
}

/* Nearly all manifests have an image, which is much quicker to find than their claims' states. */
static int find_state(struct chunks *chunks, struct meta_view *view, const struct chunk_id *id,
                      enum manifest_state *out)
{
    char hex[65];
    bool has_image = false;
    struct manifest_reason reason = {.state = MANIFEST_IN_USE};
    hex_encode(id->bytes, sizeof(id->bytes), hex);
    int rv = meta_manifest_scan(view, hex, note_image, &has_image);
    if (rv == 0 && !has_image) {
        rv = reason_find(chunks, view, id, &reason);
    }
    *out = reason.state;
    reason_free(&reason);
    return rv;
}

static int sort_out(struct finding *f, struct meta_view *view)
{
    struct orphans *found = &f->found;
    found->images = tsr_need(calloc(found->all_count + 1, sizeof(*found->images)));
    found->pieces = tsr_need(calloc(found->all_count + 1, sizeof(*found->pieces)));
    for (size_t i = 0; i < found->all_count; i++) {
        enum manifest_state state;
        int rv = find_state(f->c->o.chunks, view, &found->all[i], &state);
        if (rv != 0) {
            return rv;
        }
        int64_t size = manifest_state_is_orphan(state)
                           ? chunk_manifest_size(f->c->o.chunks, &found->all[i])
                           : 0;
        if (state == MANIFEST_ORPHAN) {
            found->images[found->image_count++] = found->all[i];
            found->image_bytes += size > 0 ? size : 0;
        } else if (state == MANIFEST_STRAY_PIECE) {
            found->pieces[found->piece_count++] = found->all[i];
            found->fragment_bytes += size > 0 ? size : 0;
        }
    }
    return 0;
}

static void make_listing(struct orphans *found)
{
    uint8_t sum[32];
    struct digest *digest = tsr_need(digest_new(DIGEST_SHA256));
    digest_update(digest, found->images, found->image_count * sizeof(*found->images));
    digest_update(digest, found->pieces, found->piece_count * sizeof(*found->pieces));
    digest_update(digest, found->chunks, found->chunk_count * sizeof(*found->chunks));
    digest_final(digest, sum);
    digest_free(digest);
    hex_encode(sum, sizeof(sum), found->listing);
}

static void chunks_listed(struct chunk_orphans_list *req, int status)
{
    struct finding *f = req->arg;
    struct meta_view *view = NULL;
    if (status != 0 || (status = meta_view_open(f->c->o.meta, &view)) != 0) {
        finish(f, status);
        return;
    }
    f->found.chunks = req->ids;
    f->found.chunk_count = req->count;
    f->found.fragment_bytes = req->bytes;
    status = sort_out(f, view);
    meta_view_close(view);
    make_listing(&f->found);
    finish(f, status);
}

static void manifests_listed(struct chunk_list *req, int status)
{
    struct finding *f = req->arg;
    if (status != 0) {
        finish(f, status);
        return;
    }
    f->found.all = req->ids; /* in the order of the index */
    f->found.all_count = req->count;
    f->chunks = (struct chunk_orphans_list){.loop = f->c->o.loop, .cb = chunks_listed, .arg = f};
    chunk_orphans_list(f->c->o.chunks, &f->chunks);
}

static void caught_up(struct meta_barrier *barrier, int status)
{
    struct finding *f = barrier->arg;
    f->found.stale = status != 0;
    f->manifests = (struct chunk_list){.loop = f->c->o.loop, .cb = manifests_listed, .arg = f};
    chunk_manifest_list(f->c->o.chunks, &f->manifests);
}

static void await_index(struct timer *timer)
{
    struct finding *f = container_of(timer, struct finding, timer);
    struct cluster *c = f->c;
    if (f->index_looks > 0 && c->closing) {
        finish(f, TSR_ECANCELED);
    } else if (!chunks_checking(c->o.chunks)) {
        meta_barrier(c->o.meta, &f->barrier);
    } else if (f->index_looks++ < INDEX_LOOKS) {
        timer_start(timer, INDEX_LOOK_MS);
    } else {
        int error = chunks_check_progress(c->o.chunks).error;
        finish(f, error != 0 ? error : TSR_EAGAIN);
    }
}

void orphans_find(struct cluster *c, orphans_cb cb, void *arg)
{
    struct finding *f = tsr_need(calloc(1, sizeof(*f)));
    *f = (struct finding){.c = c, .cb = cb, .arg = arg};
    f->barrier = (struct meta_barrier){
        .loop = c->o.loop, .timeout_ms = CATCH_UP_MS, .cb = caught_up, .arg = f};
    cluster_pend(c);
    timer_init(&f->timer, c->o.loop, await_index);
    await_index(&f->timer);
}

const char *orphans_error_text(int status)
{
    return status == TSR_EAGAIN
               ? "the host is still checking its chunk index (see `tessera job list`)"
               : err_text(status);
}
