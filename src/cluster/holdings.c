#include "cluster/holdings.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/index_check.h"
#include "tessera/chunk/pieces.h"
#include "tessera/chunk/verify.h"
#include "tessera/replica/verify.h"
#include "tessera/meta/directory.h"

enum { BATCH_MS = 500 }; /* no further replica is begun after this time */

enum {
    WALKS_MAX = 4,
    WALK_IDLE_MS = 30000,
    /* `image verify` comes back only when the other hosts have read their replicas of an image */
    VERIFY_IDLE_MS = 6 * 3600 * 1000,
};

/* What this host has found for the calls of one walk. */
struct walk {
    int64_t id; /* 0: the slot is free */
    bool quick;
    uint64_t troubles; /* troubles_so_far when `good` was empty */
    struct id_set good;
    unsigned batches; /* that are using it */
    uint64_t used_ms;
    struct timer idle;
};

struct holdings {
    struct walk walks[WALKS_MAX];
};

struct batch {
    struct replica_verify check;
    struct chunk_check check_chunk;
    struct chunk_manifest_get get_manifest;
    struct cluster_op *op;
    struct walk *walk; /* or NULL */
    uint64_t until_ms;
    uint32_t from;
    size_t count, done;
    struct stored_bytes used;
    struct chunk_id ids[HOLDINGS_MAX];
    char states[HOLDINGS_MAX + 1];
};

/* --- walks ---------------------------------------------------------------------------------- */

static void walk_forget(struct timer *idle)
{
    struct walk *walk = container_of(idle, struct walk, idle);
    tsr_assert(walk->batches == 0);
    timer_stop(idle);
    id_set_clear(&walk->good);
    walk->id = 0;
    walk->used_ms = 0;
}

struct holdings *holdings_new(struct loop *loop)
{
    struct holdings *holdings = tsr_need(calloc(1, sizeof(*holdings)));
    for (size_t i = 0; i < WALKS_MAX; i++) {
        timer_init(&holdings->walks[i].idle, loop, walk_forget);
    }
    return holdings;
}

void holdings_free(struct holdings *holdings)
{
    for (size_t i = 0; i < WALKS_MAX; i++) {
        walk_forget(&holdings->walks[i].idle);
    }
    free(holdings);
}

/* Returns that walk, or else the slot that was idle for longest. NULL: all are in use. */
static struct walk *walk_find(struct holdings *holdings, int64_t id, bool quick)
{
    struct walk *oldest = NULL;
    for (struct walk *walk = holdings->walks; walk < holdings->walks + WALKS_MAX; walk++) {
        if (walk->id == id && walk->quick == quick) {
            return walk;
        }
        if (walk->batches == 0 && (oldest == NULL || walk->used_ms < oldest->used_ms)) {
            oldest = walk;
        }
    }
    if (oldest != NULL) {
        walk_forget(&oldest->idle);
        oldest->id = id;
        oldest->quick = quick;
    }
    return oldest;
}

static void walk_join(struct batch *b)
{
    int64_t id = json_int(b->op->args, "walk", 0);
    b->walk = id != 0 ? walk_find(b->op->c->holdings, id, b->check.quick) : NULL;
    if (b->walk != NULL) {
        b->walk->batches++;
        timer_stop(&b->walk->idle);
        b->check.good = &b->walk->good;
    }
}

static void walk_leave(struct batch *b)
{
    if (b->walk != NULL && --b->walk->batches == 0) {
        b->walk->used_ms = cluster_now(b->op->c);
        timer_start(&b->walk->idle, b->check.strict ? WALK_IDLE_MS : VERIFY_IDLE_MS);
    }
}

/* Grows whenever this host notices the loss of a chunk, or a change of its disks. */
static uint64_t troubles_so_far(struct chunks *chunks)
{
    return chunks_losses(chunks) + chunks_disk_changes(chunks);
}

/* --- answers -------------------------------------------------------------------------------- */

/* Answers the request, and adds whether a failed disk may hide data. Takes the reference to
 * @result, which is NULL after a failure. */
static void finish(struct batch *b, int status, json_t *result)
{
    struct cluster_op *op = b->op;
    walk_leave(b);
    free(b);
    struct chunks *chunks = op->c->o.chunks;
    if (status == 0 && (chunks_partly_hidden(chunks) || chunks_withhold_files(chunks))) {
        json_set_bool(result, "failed_disk", true);
    }
    if (status == 0) {
        op_done(op, 0, result, NULL);
    } else if (status == TSR_EAGAIN) {
        op_done(op, 0, json_pack("{s:b}", "checking", true), NULL);
    } else {
        op_fail(op, status, "the image data cannot be read: %s", err_text(status));
    }
}

static void answer(struct batch *b, uint32_t next)
{
    finish(b, 0, json_pack("{s:s,s:I}", "states", b->states, "next", (json_int_t)next));
}

/* --- replicas ------------------------------------------------------------------------------- */

/* After any trouble, a chunk that was good earlier in the walk may be gone. */
static void verify_replica(struct batch *b)
{
    uint64_t troubles = troubles_so_far(b->check.chunks);
    if (b->walk != NULL && b->walk->troubles != troubles) {
        b->walk->troubles = troubles;
        id_set_clear(&b->walk->good);
    }
    replica_verify_start(&b->check);
}

/* A slice of a replica has been checked. If the replica is not finished, the answer says where the
 * asker should continue. Otherwise the next replica of the batch follows, as long as there is
 * time. */
static void replica_verified(struct replica_verify *check, int status)
{
    struct batch *b = check->arg;
    bool hurt = check->bad + check->gone > 0;
    if (status == TSR_EAGAIN && b->done > 0) { /* the asker keeps what is certain */
        answer(b, 0);
        return;
    }
    if (status != 0) {
        finish(b, status, NULL);
        return;
    }
    if (!hurt && check->next < check->count) {
        answer(b, check->next);
        return;
    }
    b->states[b->done++] = (char)(!hurt              ? HOLDING_WHOLE
                                  : check->count > 0 ? HOLDING_DAMAGED
                                                     : HOLDING_ABSENT);
    if (b->done == b->count || cluster_now(b->op->c) >= b->until_ms) {
        answer(b, 0);
        return;
    }
    check->manifest = b->ids[b->done];
    check->next = 0;
    verify_replica(b);
}

/* A guard, which names its walk, can wait for the check of the index. A takeover cannot, and nobody
 * should wait for a check that fails. They get what the files say. */
static bool answers_later(const struct cluster_op *op)
{
    const struct chunks *chunks = op->c->o.chunks;
    return json_object_get(op->args, "walk") != NULL && chunks_checking(chunks) &&
           chunks_check_progress(chunks).error == 0;
}

static void prepare_check(struct batch *b, replica_verify_cb cb)
{
    b->check = (struct replica_verify){.chunks = b->op->c->o.chunks,
                                       .loop = b->op->c->o.loop,
                                       .manifest = b->ids[0],
                                       .next = b->from,
                                       .quick = json_bool(b->op->args, "quick", false),
                                       .cb = cb,
                                       .arg = b};
    walk_join(b);
}

static void check_replicas(struct batch *b)
{
    struct cluster *c = b->op->c;
    if (answers_later(b->op)) {
        finish(b, TSR_EAGAIN, NULL);
        return;
    }
    b->until_ms = cluster_now(c) + BATCH_MS;
    prepare_check(b, replica_verified);
    b->check.strict = true;
    verify_replica(b);
}

static void slice_checked(struct replica_verify *check, int status)
{
    struct batch *b = check->arg;
    walk_leave(b);
    if (status == 0) {
        op_done(b->op, 0,
                json_pack("{s:I,s:I,s:I,s:I,s:I}", "chunks", (json_int_t)check->count, "next",
                          (json_int_t)check->next, "bytes", (json_int_t)check->bytes, "bad",
                          (json_int_t)check->bad, "gone", (json_int_t)check->gone),
                NULL);
    } else {
        op_fail(b->op, status, "the replica cannot be read: %s", err_text(status));
    }
    free(b);
}

/* The plain form counts the damage in a slice of one replica. */
static void check_slice(struct batch *b)
{
    prepare_check(b, slice_checked);
    replica_verify_start(&b->check);
}

/* --- single chunks -------------------------------------------------------------------------- */

static void manifest_listed(struct chunk_manifest_get *req, int status)
{
    struct batch *b = req->arg;
    const struct manifest *m = &req->manifest;
    if (status == TSR_ENOENT || status == TSR_ECORRUPT) {
        finish(b, 0, json_pack("{s:n}", "ids"));
        return;
    }
    if (status != 0) {
        finish(b, status, NULL);
        return;
    }
    json_t *ids = json_array();
    uint32_t at = b->from;
    size_t most = json_bool(b->op->args, "many", false) ? HOLDINGS_MAX : HOLDINGS_CHUNKS_MAX;
    for (size_t named = 0; at < m->count && named < most; at++) {
        char hex[2 * sizeof(struct chunk_id) + 1];
        if (!chunk_id_is_zero(&m->chunks[at])) {
            hex_encode(m->chunks[at].bytes, sizeof(m->chunks[at].bytes), hex);
            if (json_array_append_new(ids, json_string(hex)) != 0) {
                json_decref(ids);
                manifest_free(&req->manifest);
                finish(b, TSR_ENOMEM, NULL);
                return;
            }
            named++;
        }
    }
    json_int_t next = at < m->count ? at : 0;
    manifest_free(&req->manifest);
    finish(b, 0, json_pack("{s:o,s:I}", "ids", ids, "next", next));
}

static void check_chunks(struct batch *b);

/* The check also succeeds for a chunk that is absent and that nothing here needs. So only a check
 * that has read some bytes shows that this host has it. */
static void chunk_checked(struct chunk_check *req, int status)
{
    struct batch *b = req->arg;
    if (status != 0 && status != TSR_ENOENT && status != TSR_ECORRUPT) {
        finish(b, status, NULL);
        return;
    }
    b->states[b->done++] =
        (char)(status == 0 && req->size_out > 0 ? HOLDING_WHOLE : HOLDING_ABSENT);
    check_chunks(b);
}

static void check_chunks(struct batch *b)
{
    struct cluster *c = b->op->c;
    if (b->done == b->count) {
        answer(b, 0);
        return;
    }
    b->check_chunk = (struct chunk_check){
        .loop = c->o.loop, .cb = chunk_checked, .arg = b, .id = b->ids[b->done], .verify = true};
    chunk_check(c->o.chunks, &b->check_chunk);
}

static void count_used(struct batch *b);

static void used_checked(struct chunk_check *req, int status)
{
    struct batch *b = req->arg;
    b->used.n += status == 0 ? (int64_t)req->file_size_out : 0;
    b->done++;
    count_used(b);
}

static void count_used(struct batch *b)
{
    struct cluster *c = b->op->c;
    while (b->done < b->count && !chunk_is_needed(c->o.chunks, &b->ids[b->done], false)) {
        b->done++;
    }
    if (b->done == b->count) {
        finish(b, 0, json_pack("{s:I}", "used_bytes", (json_int_t)b->used.n));
        return;
    }
    b->check_chunk = (struct chunk_check){
        .loop = c->o.loop, .cb = used_checked, .arg = b, .id = b->ids[b->done]};
    chunk_check(c->o.chunks, &b->check_chunk);
}

/* --- the index ------------------------------------------------------------------------------ */

static void answer_from_index(struct batch *b)
{
    for (size_t i = 0; i < b->count; i++) {
        bool here = chunk_manifest_here(b->op->c->o.chunks, &b->ids[i]);
        b->states[i] = (char)(here ? HOLDING_WHOLE : HOLDING_ABSENT);
    }
    finish(b, 0, json_pack("{s:s}", "indexed", b->states));
}

/* *@out: the upload's record, or NULL if the upload is over. */
static int read_unfinished(struct cluster *c, const char *id, json_t **out)
{
    struct meta_view *view = NULL;
    int rv = meta_view_open(c->o.meta, &view);
    if (rv == 0) {
        rv = meta_dir_get(view, DIR_UPLOAD, id, out);
        meta_view_close(view);
    }
    const char *state = json_str_or(*out, "state", "");
    const char *prefix_end = strchr(state, '_'); /* see image/pieces/record.c */
    state = prefix_end != NULL ? prefix_end + 1 : state;
    if (strcmp(state, "uploading") != 0 && strcmp(state, "checking") != 0) {
        json_decref(*out);
        *out = NULL;
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

/* Sets *@out if the upload is unfinished, and has pieces here whose number is at least @from. */
static int list_upload(struct cluster *c, const uint8_t *key, uint32_t from, json_t **out)
{
    char id[UUID_TEXT + 1], hex[2 * sizeof(struct chunk_id) + 1];
    struct chunk_piece *pieces = NULL;
    size_t count = 0;
    json_auto_t *record = NULL, *page = json_array();
    json_int_t next = 0;
    uuid_format(key, id);
    int rv = read_unfinished(c, id, &record);
    if (rv == 0 && record != NULL) {
        rv = chunk_pieces(c->o.chunks, key, &pieces, &count);
    }
    for (size_t i = 0; i < count && json_array_size(page) < HOLDINGS_MAX; i++) {
        if (pieces[i].number >= from && pieces[i].size > 0) {
            hex_encode(pieces[i].manifest.bytes, sizeof(pieces[i].manifest.bytes), hex);
            if (json_array_append_new(page, json_string(hex)) != 0) {
                free(pieces);
                return TSR_ENOMEM;
            }
            next = (json_int_t)pieces[i].number + 1;
        }
    }
    if (next > 0) {
        *out = json_pack("{s:O,s:s,s:I,s:s}", "pieces", page, "upload", id, "next", next, "image",
                         json_str_or(record, "name", ""));
    }
    free(pieces);
    return rv;
}

/* Reads the 16 bytes of an upload's id. "" stands for zeros. */
static bool parse_upload(const char *id, uint8_t key[SESSION_ID_SIZE])
{
    char hex[UUID_TEXT];
    size_t size = 0;
    memset(key, 0, SESSION_ID_SIZE);
    if (!uuid_valid(id)) {
        return id[0] == '\0';
    }
    for (; *id != '\0'; id++) {
        hex[size] = *id;
        size += *id != '-';
    }
    return hex_decode(hex, size, key, SESSION_ID_SIZE) == 0;
}

static void list_pieces(struct batch *b, const char *upload)
{
    struct cluster *c = b->op->c;
    uint8_t key[SESSION_ID_SIZE];
    json_t *out = NULL;
    int rv = parse_upload(upload, key) ? list_upload(c, key, b->from, &out) : TSR_EINVAL;
    while (rv == 0 && out == NULL && (rv = chunk_piece_next(c->o.chunks, key)) == 0) {
        rv = list_upload(c, key, 0, &out);
    }
    if (rv == TSR_ENOENT) {
        finish(b, 0, json_pack("{s:n}", "pieces"));
    } else {
        finish(b, rv, out);
    }
}

/* --- requests ------------------------------------------------------------------------------- */

static bool add_ids(struct batch *b, const json_t *list, size_t max)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *hex = json_string_value(json_array_get(list, i));
        if (b->count == max || hex == NULL ||
            hex_decode(hex, strlen(hex), b->ids[b->count].bytes, sizeof(b->ids[0])) != 0) {
            return false;
        }
        b->count++;
    }
    return true;
}

void holdings_serve(struct cluster_op *op, const struct chunk_id *manifest, uint32_t from)
{
    const json_t *more = json_arr(op->args, "more"), *ids = json_arr(op->args, "ids");
    const json_t *indexed = json_arr(op->args, "indexed"), *used = json_arr(op->args, "used");
    const json_t *long_list = more != NULL ? more : indexed != NULL ? indexed : used;
    const char *upload = json_str(op->args, "upload");
    struct batch *b = tsr_need(calloc(1, sizeof(*b)));
    b->op = op;
    b->from = from;
    b->ids[0] = *manifest;
    b->count = more != NULL ? 1 : 0;
    if (long_list != NULL ? !add_ids(b, long_list, HOLDINGS_MAX)
                          : !add_ids(b, ids, HOLDINGS_CHUNKS_MAX)) {
        free(b);
        op_fail(op, TSR_EINVAL, "the list of replicas or chunks is invalid or too long");
    } else if (more != NULL) {
        check_replicas(b);
    } else if (indexed != NULL) {
        answer_from_index(b);
    } else if (used != NULL) {
        count_used(b);
    } else if (upload != NULL) {
        list_pieces(b, upload);
    } else if (ids != NULL) {
        check_chunks(b);
    } else if (json_bool(op->args, "list", false)) {
        b->get_manifest = (struct chunk_manifest_get){
            .loop = op->c->o.loop, .cb = manifest_listed, .arg = b, .id = *manifest};
        chunk_manifest_get(op->c->o.chunks, &b->get_manifest);
    } else {
        check_slice(b);
    }
}

/* --- asking --------------------------------------------------------------------------------- */

/* A question to this host. Its disk may hang, so it has a time limit as any other. */
struct own_call {
    struct cluster_call call;
    struct cluster *c;
    struct timer timer;
    cluster_peer_cb cb; /* NULL: the time is over */
    void *arg;
};

static void own_late(struct timer *timer)
{
    struct own_call *own = container_of(timer, struct own_call, timer);
    cluster_peer_cb cb = own->cb;
    own->cb = NULL;
    cb(own->c, own->arg, TSR_ETIMEOUT, NULL);
}

static void own_answered(struct cluster_call *call, int status, json_t *result,
                         const struct err *err)
{
    struct own_call *own = call->arg;
    struct cluster *c = own->c;
    (void)err;
    timer_stop(&own->timer);
    if (own->cb != NULL) {
        own->cb(c, own->arg, status, result);
    }
    free(own);
    cluster_unpend(c);
}

void holdings_ask(struct cluster *c, uint64_t host, const char *method, json_t *args,
                  uint64_t timeout_ms, cluster_peer_cb cb, void *arg)
{
    if (json_set_int(args, "host", (int64_t)host) != 0) {
        tsr_out_of_memory();
    }
    if (host != c->o.self) {
        cluster_peer(c, host, PEER_CONTROL, json_pack("{s:s,s:o}", "method", method, "args", args),
                     timeout_ms, cb, arg);
        return;
    }
    struct own_call *own = tsr_need(calloc(1, sizeof(*own)));
    *own = (struct own_call){.c = c, .cb = cb, .arg = arg};
    own->call = (struct cluster_call){
        .loop = c->o.loop, .method = method, .args = args, .cb = own_answered, .arg = own};
    timer_init(&own->timer, c->o.loop, own_late);
    timer_start(&own->timer, timeout_ms);
    cluster_pend(c);
    cluster_call(c, &own->call);
}
