/* The requests of tessera/chunk/trash.h, over the trashes of all working disks. */
#include "tessera/chunk/trash.h"

#include <stdlib.h>

#include "chunk/chunks.h"
#include "chunk/disks/set.h"
#include "tessera/model/config.h"
#include "tessera/base/log.h"
#include "tessera/sys/expiry.h"

size_t chunks_working_disks(struct chunks *c, struct chunk_store **out)
{
    if (c->disks != NULL) {
        return disks_working(c->disks, out);
    }
    out[0] = c->store;
    return 1;
}

int64_t chunks_trash_now_s(struct chunks *c)
{
    return expiry_horizon_us(c->loop, (int64_t)c->options.trash_keep_ms * 1000) / 1000000;
}

int64_t chunks_trash_later_s(struct chunks *c)
{
    return loop_wall_us(c->loop) / 1000000 + (int64_t)((c->options.trash_keep_ms + 999) / 1000);
}

/* No value of trash_keep_ms explains a date that is more than a year ahead. Such an item goes when
 * this host has kept it for the whole time. */
static struct trash_time trash_time(struct chunks *c)
{
    int64_t longest_us = config_find("trash_keep_ms")->max * 1000;
    int64_t from_us = expiry_misdated_from_us(c->loop, (int64_t)c->options.trash_keep_ms * 1000);
    return (struct trash_time){
        .now_s = chunks_trash_now_s(c),
        .misdated_from_s = from_us != INT64_MAX ? (from_us + longest_us) / 1000000 : INT64_MAX};
}

int64_t chunks_trash_bytes(struct chunks *c)
{
    struct chunk_store *stores[DISKS_MAX];
    int64_t bytes = 0;
    for (size_t i = chunks_working_disks(c, stores); i > 0; i--) {
        bytes += trash_store_bytes(stores[i - 1]);
    }
    return bytes;
}

void chunks_trash_mark(struct chunks *c, const struct chunk_trash_entry *entries, size_t count,
                       bool needed)
{
    struct chunk_store *stores[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, stores); i > 0; i--) {
        for (size_t k = 0; k < count; k++) {
            file_list_mark(trash_store_files(stores[i - 1]), &entries[k], needed);
        }
    }
}

void chunks_trash_yield(struct chunks *c, uint64_t device, int64_t bytes)
{
    struct chunk_store *stores[DISKS_MAX];
    size_t count = chunks_working_disks(c, stores), same = 0;
    for (size_t i = 0; i < count; i++) {
        if (trash_store_bytes(stores[i]) > 0 && trash_store_is_on(stores[i], device)) {
            stores[same++] = stores[i];
        }
    }
    if (same > 0) {
        trash_store_make_room(stores, same, bytes);
    }
}

static bool is_lacked(void *arg, enum chunk_kind kind, const struct chunk_id *id)
{
    struct chunks *c = arg;
    bool needed = kind == CHUNK_DATA ? chunk_is_needed(c, id, true) : chunk_manifest_here(c, id);
    return needed && c->store->ops->has(c->store, kind, id) != 0;
}

void trash_serve(struct chunks *c)
{
    struct chunk_store *stores[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, stores); i > 0; i--) {
        trash_store_serve(stores[i - 1], c->options.reserve_bytes, is_lacked, c);
    }
}

void trash_upkeep(struct chunks *c)
{
    struct chunk_store *stores[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, stores); i > 0 && disk_is_fine(c) && !c->closing; i--) {
        trash_store_upkeep(stores[i - 1]);
        if (!file_store_tend(stores[i - 1])) {
            continue;
        }
        log_warn("chunk", "folders with image data were deleted or changed, so all is checked");
        if (chunks_several(c)) {
            disks_recheck(c->disks, stores[i - 1]);
        }
        c->recall.recount = true;
    }
    if (chunks_several(c)) {
        disks_mend_scratch(c->disks);
    }
}

/* --- what is due ---------------------------------------------------------------------------- */

REQ_TYPE(trash_due)

static int compare_entries(const void *a, const void *b)
{
    return file_list_entry_order(a, b);
}

static void due_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_trash_due *due = trash_due_of(req);
    struct chunk_store *stores[DISKS_MAX];
    struct buf found = {0};
    struct trash_time time = trash_time(req->chunks);
    bool may_purge = disk_is_fine(req->chunks) && !chunks_checking(req->chunks);
    for (size_t i = may_purge ? chunks_working_disks(req->chunks, stores) : 0; i > 0; i--) {
        file_list_due(trash_store_files(stores[i - 1]), &due->after, time, due->capacity, &found);
    }
    struct chunk_trash_entry *all = (void *)found.data;
    size_t count = found.size / sizeof(*all);
    if (count > 0) {
        qsort(all, count, sizeof(*all), compare_entries);
    }
    for (size_t i = 0; i < count && due->count < due->capacity; i++) {
        if (i == 0 || file_list_entry_order(&all[i - 1], &all[i]) != 0) {
            due->entries[due->count++] = all[i];
        }
    }
    int rv = found.failed ? TSR_ENOMEM : 0;
    buf_free(&found);
    req_finish(req, rv);
}

void chunk_trash_due(struct chunks *c, struct chunk_trash_due *req)
{
    req->count = 0;
    if (trash_due_begin(c, req)) {
        disk_step(&req->base, due_run);
    }
}

/* --- purging -------------------------------------------------------------------------------- */

REQ_TYPE(trash_purge)

static void purge_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_trash_purge *purge = trash_purge_of(req);
    struct chunks *c = req->chunks;
    struct chunk_store *stores[DISKS_MAX];
    size_t count = chunks_working_disks(c, stores);
    struct trash_time time = trash_time(c);
    int status = 0;
    for (size_t k = 0; k < purge->count; k++) {
        const struct chunk_trash_entry *e = &purge->entries[k];
        bool stays = is_lacked(c, e->kind, &e->id) && recall_has(c, e->kind, &e->id) != 0;
        for (size_t i = stays ? 0 : count; i > 0; i--) {
            int rv = trash_store_purge(stores[i - 1], e, time, &purge->purged);
            status = rv != 0 ? rv : status;
        }
    }
    req_finish(req, status);
}

void chunk_trash_purge(struct chunks *c, struct chunk_trash_purge *req)
{
    req->purged = 0;
    if (trash_purge_begin(c, req)) {
        disk_step(&req->base, purge_run);
    }
}
