/* Ends the time in the trash of surplus replicas whose images have since been deleted.
 *
 * The digest of a deleted image is no evidence, because an image that the log has forgotten may
 * have the same one. The evidence is the claims that were kept for one entry of the trash
 * (claim_files.h). A search takes these steps:
 *
 * 1. It finds the manifests whose claims have ended, and notes the files of their chunks.
 * 2. It spares each chunk that any other manifest in the trash names, unless that one is due. A
 *    manifest enters the trash before its chunks do, so none is missed for the files of step 1.
 * 3. It makes the other files due: first the chunks, so that a search after a crash can go on, and
 *    then the manifests.
 *
 * Invariant: nothing is deleted here but claims, and no chunk becomes due while a manifest that may
 * name it cannot be read. */
#include "tessera/chunk/trash.h"

#include <stdlib.h>

#include "chunk/chunks.h"
#include "chunk/claim_files.h"
#include "chunk/trash_store.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/chunk/claims.h"
#include "tessera/chunk/disks.h"

enum {
    FILES_MAX = 1 << 18, /* bounds the memory; further manifests wait for the next search */
    LIST_SLICE = 1024,
};

int trash_end_keep_claims(struct chunks *c, const struct chunk_id *manifest, int64_t due_s)
{
    struct chunk_claim *claims = NULL;
    buf_auto_t kept = {0};
    size_t count = 0;
    int rv = claims_read(c, manifest, &claims, &count);
    bool complete = rv == 0;
    for (size_t i = 0; complete && i < count; i++) {
        /* These two protect nothing. No tombstone of an image explains any of the other kinds. */
        if (claims[i].kind != CLAIM_COPY && claims[i].kind != CLAIM_PIECE) {
            complete = claim_files_keep(claims[i].kind) &&
                       buf_append(&kept, &claims[i], sizeof(claims[i])) == 0;
        }
    }
    free(claims);
    if (complete && kept.size > 0) {
        claim_files_write(c, manifest, due_s, &kept);
    }
    return rv;
}

struct trash_file {
    struct chunk_store *disk;
    struct file_list_item item;
};

struct search {
    struct chunks *c;
    struct chunk_trash_end *req;
    struct chunk_store *disks[DISKS_MAX];
    size_t disk_count;
    int64_t soon_s;
    struct map ended;             /* by struct entry_key: the manifests whose claims have ended */
    struct map going;             /* the ids of their chunks that are not spared */
    struct buf chunks, manifests; /* of struct trash_file */
};

struct entry_key {
    struct chunk_id id;
    int64_t due_s;
};

static struct entry_key key_of(const struct file_list_item *item)
{
    return (struct entry_key){.id = item->id, .due_s = item->number};
}

static bool has_ended(const struct search *s, const struct file_list_item *manifest)
{
    struct entry_key key = key_of(manifest);
    return map_get(&s->ended, &key, sizeof(key)) != NULL;
}

/* Appends the files of an object that are due between @from_s and @to_s, on any disk. */
static int find_files(const struct search *s, struct chunk_trash_entry object, int64_t from_s,
                      int64_t to_s, struct buf *out)
{
    for (size_t i = 0; i < s->disk_count; i++) {
        struct trash_file file = {s->disks[i],
                                  {.id = object.id, .kind = object.kind, .number = -1}};
        while (file_list_next(trash_store_files(file.disk), &file.item)) {
            if (file.item.number >= from_s && file.item.number <= to_s) {
                (void)buf_append(out, &file, sizeof(file));
            }
        }
    }
    return out->failed ? TSR_ENOMEM : 0;
}

/* Reads any good one of the @files of a manifest. */
static int read_manifest(const struct buf *files, struct manifest *out)
{
    const struct trash_file *all = (const void *)files->data;
    int rv = TSR_ENOENT;
    for (size_t i = 0; rv != 0 && i < files->size / sizeof(*all); i++) {
        rv = trash_store_read_manifest(all[i].disk, &all[i].item, out);
    }
    return rv;
}

/* --- 1: what has ended ---------------------------------------------------------------------- */

/* Whether a chunk of @m has lost its references, and has yet to enter the trash. */
static int find_uncollected(struct chunks *c, const struct manifest *m, bool *out)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    for (uint32_t i = 0; (rv == 0 || rv == TSR_ENOENT) && !*out && i < m->count; i++) {
        struct chunk_row row;
        rv = index_chunk_get(&ix, &m->chunks[i], &row);
        *out = rv == 0 && row.refs == 0 && (row.flags & CHUNK_UNEXPLAINED) == 0;
    }
    kv_abort(c->index, txn);
    return rv == TSR_ENOENT ? 0 : rv;
}

static int note_chunks(struct search *s, const struct manifest *m)
{
    int rv = 0;
    for (uint32_t i = 0; rv == 0 && i < m->count; i++) {
        const struct chunk_id *id = &m->chunks[i];
        size_t before = s->chunks.size;
        if (map_get(&s->going, id, sizeof(*id)) == NULL) {
            rv = find_files(s, (struct chunk_trash_entry){CHUNK_DATA, *id}, s->soon_s + 1,
                            INT64_MAX, &s->chunks);
        }
        if (rv == 0 && s->chunks.size > before) {
            rv = map_put(&s->going, id, sizeof(*id), s);
        }
    }
    return rv;
}

/* The manifest stays while some of its chunks are still to come, because only it can name them. */
static int note_ended(struct search *s, const struct file_list_item *entry, const struct buf *files)
{
    struct entry_key key = key_of(entry);
    struct manifest m = {0};
    bool waits = false;
    int rv = read_manifest(files, &m);
    if (rv == 0 && (rv = find_uncollected(s->c, &m, &waits)) == 0) {
        rv = note_chunks(s, &m);
    }
    manifest_free(&m);
    if (rv != 0 || (rv = map_put(&s->ended, &key, sizeof(key), s)) != 0) {
        return rv;
    }
    s->req->unfinished = s->req->unfinished || waits;
    return waits ? 0 : buf_append(&s->manifests, files->data, files->size);
}

static int judge_entry(struct search *s, struct chunk_store *disk,
                       const struct file_list_item *entry)
{
    buf_auto_t files = {0}, claims = {0};
    struct manifest_row row;
    /* A drop that is under way has written the claims, and may not have moved the manifest yet. */
    int rv = manifest_row_read(s->c, &entry->id, &row);
    bool dropping = rv == 0 && row.state == ROW_DELETING;
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    rv = find_files(s, (struct chunk_trash_entry){CHUNK_MANIFEST, entry->id}, entry->number,
                    entry->number, &files);
    if (rv == 0 && files.size == 0) {
        if (!dropping) {
            claim_files_remove(s->c, &entry->id, entry->number);
        }
        return 0;
    }
    if (rv != 0 || (rv = claim_files_read_trashed(disk, entry, &claims)) != 0) {
        return rv == TSR_ECORRUPT || rv == TSR_ENOENT ? 0 : rv;
    }
    rv = s->req->deleted(s->req->arg, &entry->id, (const void *)claims.data,
                         claims.size / sizeof(struct chunk_claim));
    if (rv != 0) {
        return rv == TSR_EBUSY ? 0 : rv;
    }
    if (s->chunks.size / sizeof(struct trash_file) >= FILES_MAX) {
        s->req->unfinished = true;
        return 0;
    }
    return note_ended(s, entry, &files);
}

static int find_ended(struct search *s, struct chunk_store *disk)
{
    buf_auto_t listed = {0};
    int rv = claim_files_list_trashed(disk, &listed);
    const struct file_list_item *entries = (const void *)listed.data;
    for (size_t i = 0; rv == 0 && i < listed.size / sizeof(*entries); i++) {
        if (!has_ended(s, &entries[i])) {
            rv = s->c->closing ? TSR_ECANCELED : judge_entry(s, disk, &entries[i]);
        }
    }
    return rv;
}

/* --- 2: what other manifests name ----------------------------------------------------------- */

static int spare_chunks_of(struct search *s, struct chunk_trash_entry manifest)
{
    buf_auto_t files = {0};
    struct manifest m = {0};
    bool stays = false;
    int rv = find_files(s, manifest, s->soon_s + 1, INT64_MAX, &files);
    const struct trash_file *all = (const void *)files.data;
    for (size_t i = 0; i < files.size / sizeof(*all); i++) {
        stays = stays || !has_ended(s, &all[i].item);
    }
    if (rv != 0 || !stays || (rv = read_manifest(&files, &m)) != 0) {
        return rv;
    }
    for (uint32_t i = 0; i < m.count; i++) {
        (void)map_del(&s->going, &m.chunks[i], sizeof(m.chunks[i]));
    }
    manifest_free(&m);
    return 0;
}

static int spare_shared(struct search *s, struct chunk_store *disk)
{
    struct chunk_trash_entry after = {0};
    size_t count = LIST_SLICE;
    int rv = 0;
    while (rv == 0 && count == LIST_SLICE && s->going.count > 0) {
        buf_auto_t listed = {0};
        file_list_due(trash_store_files(disk), &after, (struct trash_time){.now_s = INT64_MAX},
                      LIST_SLICE, &listed);
        const struct chunk_trash_entry *entries = (const void *)listed.data;
        count = listed.size / sizeof(*entries);
        if (listed.failed || s->c->closing) {
            return listed.failed ? TSR_ENOMEM : TSR_ECANCELED;
        }
        for (size_t i = 0; rv == 0 && i < count; i++) {
            after = entries[i];
            rv = after.kind == CHUNK_MANIFEST ? spare_chunks_of(s, after) : 0;
        }
    }
    return rv;
}

/* --- 3: making it due ----------------------------------------------------------------------- */

static int sync_trashes(const struct search *s)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < s->disk_count; i++) {
        rv = trash_store_files(s->disks[i])->count > 0 ? trash_store_sync(s->disks[i]) : 0;
    }
    return rv;
}

static int advance_chunks(struct search *s)
{
    const struct trash_file *files = (const void *)s->chunks.data;
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < s->chunks.size / sizeof(*files); i++) {
        if (map_get(&s->going, &files[i].item.id, sizeof(files[i].item.id)) != NULL) {
            rv = trash_store_advance(files[i].disk, &files[i].item, s->soon_s);
        }
    }
    return rv != 0 || s->going.count == 0 ? rv : sync_trashes(s);
}

static int advance_manifests(struct search *s)
{
    const struct trash_file *files = (const void *)s->manifests.data;
    size_t count = s->manifests.size / sizeof(*files);
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        if (files[i].item.number > s->soon_s) {
            rv = trash_store_advance(files[i].disk, &files[i].item, s->soon_s);
        }
    }
    if (rv == 0 && count > 0) {
        rv = sync_trashes(s);
    }
    for (size_t i = 0; rv == 0 && i < count; i++) {
        claim_files_remove(s->c, &files[i].item.id, files[i].item.number);
    }
    return rv;
}

/* --- the request ---------------------------------------------------------------------------- */

REQ_TYPE(trash_end)

static int search(struct search *s)
{
    uint64_t epoch = chunks_epoch(s->c);
    if (!disk_is_fine(s->c) || !chunks_see_all_disks(s->c) || chunks_checking(s->c)) {
        return TSR_EAGAIN;
    }
    int rv = 0;
    s->disk_count = chunks_working_disks(s->c, s->disks);
    for (size_t i = 0; rv == 0 && i < s->disk_count; i++) {
        rv = find_ended(s, s->disks[i]);
    }
    for (size_t i = 0; rv == 0 && i < s->disk_count; i++) {
        rv = spare_shared(s, s->disks[i]);
    }
    if (rv != 0 || chunks_epoch(s->c) != epoch) {
        return rv != 0 ? rv : TSR_EAGAIN;
    }
    rv = advance_chunks(s);
    return rv != 0 ? rv : advance_manifests(s);
}

static void search_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct search s = {
        .c = req->chunks, .req = trash_end_of(req), .soon_s = collect_due_s(req->chunks, true)};
    map_init(&s.ended);
    map_init(&s.going);
    int rv = search(&s);
    if (rv == 0 && s.manifests.size > 0) {
        log_info("chunk", "the data of deleted images leaves the trash chunks=%zu", s.going.count);
    } else if (rv != 0 && rv != TSR_ECANCELED && s.ended.count > 0) {
        log_warn("chunk", "the data of deleted images stays in the trash for now error=%s",
                 err_name(rv));
    }
    map_free(&s.ended);
    map_free(&s.going);
    buf_free(&s.chunks);
    buf_free(&s.manifests);
    req_finish(req, rv);
}

void chunk_trash_end(struct chunks *c, struct chunk_trash_end *req)
{
    req->unfinished = false;
    if (trash_end_begin(c, req)) {
        disk_step(&req->base, search_run);
    }
}

bool chunks_trash_has_manifest(struct chunks *c, const struct chunk_id *id)
{
    struct chunk_store *disks[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, disks); i > 0; i--) {
        struct file_list_item item = {.id = *id, .kind = CHUNK_MANIFEST, .number = -1};
        if (file_list_next(trash_store_files(disks[i - 1]), &item)) {
            return true;
        }
    }
    return false;
}
