/* Finds out which hosts have which pieces. All hosts that are up are asked at once, and their
 * answers are combined. If a piece was sent twice with different bytes, the newest one is valid,
 * and hosts with an older one count as not having it. A host that does not answer counts as having
 * nothing, and so does a piece that a check could not read. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/need.h"
#include "tessera/base/buf.h"
#include "tessera/base/str.h"

enum { ASK_MS = 3000 };

struct asking {
    struct ask *ask;
    uint64_t host;
    struct peer_call call;
};

struct ask {
    struct image_ctx *ctx;
    struct piece_set set;
    uint8_t head[PIECE_LIST_HEAD];
    json_t *unreadable;
    piece_ask_cb cb;
    void *arg;
    int status;
    unsigned pending;
    struct task task;
    struct asking hosts[CLUSTER_HOSTS_MAX];
};

void piece_set_free(struct piece_set *set)
{
    free(set->found);
    set->found = NULL;
}

static void forget_unreadable(struct piece_set *set, json_t *unreadable)
{
    const char *key;
    json_t *at_us;
    json_object_foreach(unreadable, key, at_us)
    {
        int64_t n;
        if (str_to_i64(key, 0, (int64_t)set->count - 1, &n) == 0 &&
            set->found[n].piece.at_us == json_integer_value(at_us)) {
            set->found[n] = (struct piece_found){0};
        }
    }
}

static void ask_done(struct task *task)
{
    struct ask *a = container_of(task, struct ask, task);
    if (a->status != 0) {
        piece_set_free(&a->set);
    } else {
        forget_unreadable(&a->set, a->unreadable);
    }
    json_decref(a->unreadable);
    a->cb(a->arg, a->status, &a->set);
    free(a);
}

static void answered(struct ask *a)
{
    if (--a->pending == 0) {
        a->task.run = ask_done;
        loop_post(a->ctx->loop, &a->task);
    }
}

/* Whether it is the same piece, regardless of the host. */
static bool same(const struct chunk_piece *a, const struct chunk_piece *b)
{
    return a->at_us == b->at_us && chunk_id_equal(&a->manifest, &b->manifest);
}

static bool newer(const struct chunk_piece *a, const struct chunk_piece *b)
{
    return a->at_us != b->at_us
               ? a->at_us > b->at_us
               : memcmp(a->manifest.bytes, b->manifest.bytes, sizeof(a->manifest.bytes)) > 0;
}

static void add(struct piece_set *set, const struct chunk_piece *piece, size_t host)
{
    if (piece->number >= set->count || piece->size == 0) {
        return;
    }
    struct piece_found *f = &set->found[piece->number];
    if (f->piece.size == 0 || newer(piece, &f->piece)) {
        *f = (struct piece_found){.piece = *piece};
    }
    if (same(piece, &f->piece)) {
        f->hosts |= UINT64_C(1) << host;
    }
}

int piece_set_add(struct piece_set *set, uint64_t id, struct peer_bytes head,
                  struct peer_bytes body)
{
    struct reader r = reader_of(head.data, head.size);
    uint64_t checked = read_u64(&r);
    if (r.failed || body.size % PIECE_ROW != 0 || set->host_count == CLUSTER_HOSTS_MAX) {
        return TSR_EPROTO;
    }
    size_t host = set->host_count++;
    set->hosts[host] = id;
    set->checked = checked > set->checked ? checked : set->checked;
    for (size_t at = 0; at < body.size; at += PIECE_ROW) {
        struct chunk_piece piece;
        piece_decode((const uint8_t *)body.data + at, &piece);
        add(set, &piece, host);
    }
    return 0;
}

static void answered_cb(struct peer_call *call, int status, struct peer_bytes head,
                        struct peer_bytes body)
{
    struct asking *asking = call->arg;
    if (status == 0) {
        /* otherwise the host counts as having nothing */
        (void)piece_set_add(&asking->ask->set, asking->host, head, body);
    }
    answered(asking->ask);
}

static int ask_self(struct ask *a, const uint8_t *key)
{
    struct chunk_piece *pieces = NULL;
    size_t count = 0;
    struct chunks *chunks = a->ctx->replica->chunks;
    int rv = chunks != NULL ? chunk_pieces(chunks, key, &pieces, &count) : 0;
    size_t host = a->set.host_count++;
    a->set.hosts[host] = a->ctx->self;
    a->set.checked = checks_get(a->ctx->pieces, key);
    for (size_t i = 0; rv == 0 && i < count; i++) {
        add(&a->set, &pieces[i], host);
    }
    free(pieces);
    return rv;
}

static void ask_others(struct ask *a)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(a->ctx->load, hosts);
    for (size_t i = 0; i < count; i++) {
        struct asking *asking = &a->hosts[i];
        if (hosts[i].id == a->ctx->self || !hosts[i].up) {
            continue;
        }
        *asking = (struct asking){.ask = a, .host = hosts[i].id};
        asking->call = (struct peer_call){.host_id = hosts[i].id,
                                          .type = PEER_PIECE_LIST,
                                          .head = {a->head, sizeof(a->head)},
                                          .timeout_ms = ASK_MS,
                                          .cb = answered_cb,
                                          .arg = asking};
        a->pending++;
        peer_call_start(a->ctx->replica->peers, &asking->call);
    }
}

void piece_ask(struct image_ctx *ctx, const struct pieces_upload *u, piece_ask_cb cb, void *arg)
{
    struct ask *a = tsr_need(calloc(1, sizeof(*a)));
    a->ctx = ctx;
    a->cb = cb;
    a->arg = arg;
    a->pending = 1;
    a->unreadable = json_incref((json_t *)(uintptr_t)u->unreadable);
    a->set.count = u->count;
    a->set.found = calloc(u->count, sizeof(*a->set.found));
    memcpy(a->head, u->key, SESSION_ID_SIZE);
    a->head[SESSION_ID_SIZE] = 1;
    a->status = a->set.found != NULL ? ask_self(a, u->key) : TSR_ENOMEM;
    if (a->status == 0) {
        ask_others(a);
    }
    answered(a);
}

/* --- as text -------------------------------------------------------------------------------- */

/* host -1: nobody has it. */
static bool in(const struct piece_set *set, uint32_t number, int host)
{
    uint64_t hosts = set->found[number].hosts;
    return host < 0 ? hosts == 0 : (hosts >> host & 1) != 0;
}

/* The next run of pieces from *at on. False: there are no more. */
static bool next_run(const struct piece_set *set, int host, uint32_t *at, uint32_t *first,
                     uint32_t *last)
{
    while (*at < set->count && !in(set, *at, host)) {
        ++*at;
    }
    *first = *at;
    while (*at < set->count && in(set, *at, host)) {
        ++*at;
    }
    *last = *at - 1;
    return *at > *first;
}

uint32_t piece_set_missing(const struct piece_set *set, char *text, size_t size)
{
    enum { RUNS_MAX = 5 };
    uint32_t at = 0, first, last, missing = 0, named = 0;
    size_t used = 0;
    text[0] = '\0';
    for (unsigned runs = 0; next_run(set, -1, &at, &first, &last); runs++) {
        missing += last - first + 1;
        if (runs >= RUNS_MAX) {
            continue;
        }
        named = missing;
        int n = first == last
                    ? snprintf(text + used, size - used, "%s%u", runs > 0 ? ", " : "", first)
                    : snprintf(text + used, size - used, "%s%u to %u", runs > 0 ? ", " : "", first,
                               last);
        used += n > 0 && (size_t)n < size - used ? (size_t)n : 0;
    }
    if (missing > named) {
        (void)snprintf(text + used, size - used, " and %u more", missing - named);
    }
    return missing;
}

json_t *piece_set_ranges(const struct piece_set *set, int host)
{
    json_t *ranges = json_array();
    uint32_t at = 0, first, last;
    while (ranges != NULL && next_run(set, host, &at, &first, &last)) {
        (void)json_array_append_new(ranges,
                                    json_pack("[I, I]", (json_int_t)first, (json_int_t)last));
    }
    return ranges;
}
