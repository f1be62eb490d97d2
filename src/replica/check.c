#include "tessera/replica/check.h"

enum { SLICE_MS = 1000 };

static void check_end(struct replica_check *k, int status)
{
    k->count = k->image.count;
    manifest_free(&k->image);
    k->cb(k, status);
}

static void check_more(struct replica_check *k);

static void checked_cb(struct chunk_check *req, int status)
{
    struct replica_check *k = req->arg;
    bool hurt = status == TSR_ECORRUPT || status == TSR_ENOENT;
    if (status == TSR_ENOENT && !chunk_manifest_here(k->chunks, &k->manifest)) {
        k->gone++; /* the whole replica was dropped meanwhile */
        k->next = k->image.count;
        check_end(k, 0);
        return;
    }
    k->bad += status == TSR_ECORRUPT;
    k->gone += status == TSR_ENOENT;
    k->bytes += req->size_out;
    if (status != 0 && !hurt) {
        check_end(k, status);
        return;
    }
    if (hurt && k->strict) {
        k->hurt = req->id;
        check_end(k, 0);
        return;
    }
    k->next++;
    check_more(k);
}

static void check_more(struct replica_check *k)
{
    const struct manifest *m = &k->image;
    while (k->next < m->count && chunk_id_is_zero(&m->chunks[k->next])) {
        k->next++;
    }
    if (k->next == m->count || loop_now_ms(k->loop) >= k->until_ms) {
        check_end(k, 0);
        return;
    }
    k->req = (struct chunk_check){
        .loop = k->loop, .cb = checked_cb, .arg = k, .id = m->chunks[k->next], .verify = !k->quick};
    k->req.size = manifest_chunk_size(m, k->next);
    chunk_check(k->chunks, &k->req);
}

static void manifest_cb(struct chunk_manifest_get *req, int status)
{
    struct replica_check *k = req->arg;
    if (status == 0 && !chunk_manifest_here(k->chunks, &k->manifest)) {
        manifest_free(&req->manifest); /* its drop has begun, or its seal has not ended */
        status = TSR_ENOENT;
    }
    if (status == 0) {
        k->until_ms = loop_now_ms(k->loop) + SLICE_MS; /* at least one chunk, however slow */
        k->image = req->manifest;
        k->next = k->next < k->image.count ? k->next : k->image.count;
        check_more(k);
        return;
    }
    k->next = 0;
    k->bad = status == TSR_ECORRUPT;
    k->gone = status == TSR_ENOENT;
    check_end(k, k->bad + k->gone > 0 ? 0 : status);
}

void replica_check_start(struct replica_check *k)
{
    k->bytes = k->bad = k->gone = 0;
    k->hurt = (struct chunk_id){0};
    k->image = (struct manifest){0};
    k->get = (struct chunk_manifest_get){
        .loop = k->loop, .cb = manifest_cb, .arg = k, .id = k->manifest};
    chunk_manifest_get(k->chunks, &k->get);
}
