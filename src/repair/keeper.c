/* Before a replica is dropped, two hosts that keep the data read all of it from their disks. If
 * only one host keeps it, that one does.
 *
 * A replica may have been damaged since somebody last read it, and its host may even know that and
 * wait for the repair. The replica here may then be the only source. So only a reading counts that
 * began after this host found its replica to be surplus.
 *
 * A keeper reads in slices of a second (tessera/replica/verify.h), one keeper and one manifest at a
 * time. So each host that gives replicas up makes the others read one chunk at a time, and no
 * faster than repairs may copy. If chunks are bad, the keeper fetches them again, from this host if
 * need be. It first reads to the end, so that it repairs all of them together. Then it reads again
 * from the first bad one, and waits at each that is still bad. If a chunk is bad here, too, then
 * the replica here is no reason to wait. A host of the first release cannot answer the question, so
 * the replica stays until that host is upgraded. */
#include "repair/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/verify.h"

enum {
    READ_TIMEOUT_MS = 60 * 1000,
    KEEPERS_READ = 2,
    READ_COUNTS_MS = 60 * 1000, /* after that, a drop that was delayed needs another reading */
};

/* The reading of one manifest by the hosts that keep it. */
struct keeper {
    uint64_t done[KEEPERS_READ]; /* hosts that have read everything, the last one at read_ms */
    size_t done_count;
    uint64_t read_ms;

    uint64_t host; /* the one that reads now; 0: none */
    uint32_t next; /* the chunk at which it continues */
    bool asked;    /* the present call or request is about this host */
    uint32_t hurt; /* the first chunk that it lacks and this host has, if any_hurt */
    bool any_hurt;
    bool seen;   /* it has reached the end once, so it now waits at each chunk that it lacks */
    bool logged; /* that it lacks something */
};

static void read_next(struct replicator *r);

static struct keeper *keeper_get(struct replicator *r, const struct chunk_id *id)
{
    return map_get(&r->keepers.by_id, id->bytes, sizeof(id->bytes));
}

/* --- the answer ----------------------------------------------------------------------------- */

/* NULL: the replicator closes, or the question was withdrawn meanwhile. */
static struct keeper *answer_begin(struct replicator *r)
{
    struct keepers *k = &r->keepers;
    k->busy = false;
    r->busy--;
    if (r->closing) {
        replicator_maybe_free(r);
        return NULL;
    }
    struct keeper *keeper = keeper_get(r, &k->id);
    if (keeper == NULL || !keeper->asked) {
        read_next(r);
        return NULL;
    }
    keeper->asked = false;
    return keeper;
}

static void read_later(struct replicator *r)
{
    struct keepers *k = &r->keepers;
    uint64_t due_ms = replicator_now(r) + AGAIN_AFTER_MS;
    if (check_set_add_later(&k->order, &k->id, due_ms) != 0) {
        r->dirty = true;
    }
    read_next(r);
}

static void read_to_end(struct replicator *r, struct keeper *keeper)
{
    if (keeper->any_hurt) {
        keeper->next = keeper->hurt;
        keeper->any_hurt = false;
        keeper->seen = true;
        read_later(r);
        return;
    }
    keeper->done[keeper->done_count++] = keeper->host;
    keeper->host = 0;
    keeper->read_ms = replicator_now(r);
    replicator_check(r, &r->keepers.id, 1);
    replicator_step_soon(r);
    read_next(r);
}

/* The same manifest first. */
static void read_on(struct replicator *r, uint64_t bytes)
{
    struct keepers *k = &r->keepers;
    uint64_t took_ms = replicator_now(r) - k->began_ms;
    uint64_t least_ms = r->rate > 0 ? bytes * 1000 / r->rate : 0;
    k->resting = true;
    timer_start(&k->timer, least_ms > took_ms ? least_ms - took_ms : 0);
}

/* The keeper lacks a chunk. Whether this host has it decides if it must wait. What this host does
 * not find may be on a failed disk. */
static void here_cb(struct chunk_check *req, int status)
{
    struct replicator *r = req->arg;
    struct keeper *keeper = answer_begin(r);
    if (keeper == NULL) {
        return;
    }
    bool here = status == 0;
    bool nowhere =
        (status == TSR_ECORRUPT || status == TSR_ENOENT) && !chunks_partly_hidden(r->ctx->chunks);
    if (here && !keeper->seen && !keeper->any_hurt) {
        keeper->hurt = keeper->next;
        keeper->any_hurt = true;
    }
    if (nowhere || (here && !keeper->seen)) {
        keeper->next++;
        read_on(r, 0);
    } else {
        read_later(r);
    }
}

static void look_here(struct replicator *r, struct keeper *keeper, const struct chunk_id *chunk)
{
    struct keepers *k = &r->keepers;
    if (!keeper->logged) {
        char hex[65];
        hex_encode(k->id.bytes, sizeof(k->id.bytes), hex);
        log_warn("replica",
                 "replica stays until another host has repaired its own host=%llu manifest=%s",
                 (unsigned long long)keeper->host, hex);
        keeper->logged = true;
    }
    keeper->asked = k->busy = true;
    r->busy++;
    k->req = (struct chunk_check){
        .loop = r->ctx->loop, .cb = here_cb, .arg = r, .id = *chunk, .verify = true};
    chunk_check(r->ctx->chunks, &k->req);
}

static void read_cb(struct peer_call *call, int status, struct peer_bytes head,
                    struct peer_bytes body)
{
    struct replicator *r = call->arg;
    struct reader in = reader_of(head.data, head.size);
    struct keeper *keeper = answer_begin(r);
    (void)body;
    if (keeper == NULL) {
        return;
    }
    if (status != 0 || head.size != WIRE_CHECKED) {
        read_later(r);
        return;
    }
    struct chunk_id hurt;
    uint32_t count = read_u32(&in), next = read_u32(&in);
    uint64_t bytes = read_u64(&in);
    memcpy(hurt.bytes, read_bytes(&in, sizeof(hurt.bytes)), sizeof(hurt.bytes));
    bool moved = next > keeper->next;
    keeper->next = next;
    if (!chunk_id_is_zero(&hurt)) {
        look_here(r, keeper, &hurt);
    } else if (next >= count) {
        read_to_end(r, keeper);
    } else if (moved) {
        read_on(r, bytes);
    } else {
        read_later(r);
    }
}

/* --- the question --------------------------------------------------------------------------- */

static void ask(struct replicator *r, struct keeper *keeper)
{
    struct keepers *k = &r->keepers;
    memcpy(k->head, k->id.bytes, sizeof(k->id.bytes));
    for (unsigned i = 0; i < 4; i++) {
        k->head[sizeof(k->id.bytes) + i] = (uint8_t)(keeper->next >> (8 * i));
    }
    k->call = (struct peer_call){.host_id = keeper->host,
                                 .type = PEER_CHECK,
                                 .head = {k->head, sizeof(k->head)},
                                 .timeout_ms = READ_TIMEOUT_MS,
                                 .cb = read_cb,
                                 .arg = r};
    keeper->asked = k->busy = true;
    k->began_ms = replicator_now(r);
    r->busy++;
    peer_call_start(r->ctx->peers, &k->call);
}

static void read_next(struct replicator *r)
{
    struct keepers *k = &r->keepers;
    while (!k->busy && !k->resting && check_set_next(&k->order, replicator_now(r), &k->id)) {
        struct keeper *keeper = keeper_get(r, &k->id);
        if (keeper != NULL && keeper->host != 0) {
            ask(r, keeper);
        }
    }
}

static void rested(struct timer *timer)
{
    struct replicator *r = container_of(timer, struct replicator, keepers.timer);
    struct keeper *keeper = keeper_get(r, &r->keepers.id);
    r->keepers.resting = false;
    if (keeper != NULL && keeper->host != 0) {
        ask(r, keeper);
    } else {
        read_next(r);
    }
}

/* --- which there are ------------------------------------------------------------------------ */

static struct keeper *keeper_add(struct replicator *r, const struct chunk_id *id)
{
    struct keeper *keeper = calloc(1, sizeof(*keeper));
    if (keeper == NULL || map_put(&r->keepers.by_id, id->bytes, sizeof(id->bytes), keeper) != 0) {
        free(keeper);
        return NULL;
    }
    return keeper;
}

static bool is_among(const uint64_t *hosts, size_t count, uint64_t host)
{
    for (size_t i = 0; i < count; i++) {
        if (hosts[i] == host) {
            return true;
        }
    }
    return false;
}

/* What a host has read counts only while it is to keep the data. */
static void forget_others(struct keeper *keeper, const uint64_t *hosts, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < keeper->done_count; i++) {
        if (is_among(hosts, count, keeper->done[i])) {
            keeper->done[kept++] = keeper->done[i];
        }
    }
    keeper->done_count = kept;
    if (!is_among(hosts, count, keeper->host)) {
        keeper->host = 0;
        keeper->asked = false;
    }
}

/* The search begins at a host that the manifest chooses, so that all hosts share the work. */
static void begin_reading(struct replicator *r, struct keeper *keeper, const struct chunk_id *id,
                          const uint64_t *hosts, size_t count)
{
    size_t at = id->bytes[0];
    while (is_among(keeper->done, keeper->done_count, hosts[at % count])) {
        at++;
    }
    keeper->host = hosts[at % count];
    keeper->next = 0;
    keeper->any_hurt = keeper->seen = keeper->logged = false;
    if (check_set_add(&r->keepers.order, id) != 0) {
        keeper->host = 0;
        r->dirty = true;
    }
    read_next(r);
}

bool replicator_keeper_reads(struct replicator *r, struct meta_view *view,
                             const struct chunk_id *id)
{
    uint64_t hosts[CONFIRM_HOSTS_MAX];
    size_t count = 0;
#ifdef TSR_BREAK_LAST_REPLICA
    return false;
#endif
    int rv = wanted_holders(view, id, r->ctx->self, hosts, CONFIRM_HOSTS_MAX, &count);
#ifdef TSR_BREAK_CONFIRM_READ
    count = count > 1 ? 0 : count;
#endif
    /* An index that cannot be read also says "not here". The drop's mark then finds out. */
    bool marked = r->dropping && chunk_id_equal(&r->id, id);
    if ((rv == 0 && count == 0) || (!marked && !chunk_manifest_here(r->ctx->chunks, id))) {
        replicator_keeper_forget(r, id);
        return false;
    }
    struct keeper *keeper = rv == 0 ? keeper_get(r, id) : NULL;
    if (keeper == NULL && rv == 0) {
        keeper = keeper_add(r, id);
    }
    if (keeper == NULL) {
        r->dirty = true;
        return true;
    }
    forget_others(keeper, hosts, count);
    if (keeper->done_count == (count < KEEPERS_READ ? count : KEEPERS_READ)) {
        return false;
    }
    if (keeper->host == 0) {
        begin_reading(r, keeper, id, hosts, count);
    }
    return true;
}

void replicator_keeper_expire(struct replicator *r, const struct chunk_id *id)
{
    const struct keeper *keeper = keeper_get(r, id);
    if (keeper != NULL && keeper->host == 0 &&
        replicator_now(r) - keeper->read_ms > READ_COUNTS_MS) {
        replicator_keeper_forget(r, id);
    }
}

void replicator_keeper_forget(struct replicator *r, const struct chunk_id *id)
{
    free(map_del(&r->keepers.by_id, id->bytes, sizeof(id->bytes)));
}

/* --- life ----------------------------------------------------------------------------------- */

void replicator_keepers_init(struct replicator *r)
{
    map_init(&r->keepers.by_id);
    check_set_init(&r->keepers.order);
    timer_init(&r->keepers.timer, r->ctx->loop, rested);
}

void replicator_keepers_tick(struct replicator *r)
{
    read_next(r);
}

void replicator_keepers_close(struct replicator *r)
{
    timer_stop(&r->keepers.timer);
    if (r->keepers.busy) {
        peer_call_cancel(r->ctx->peers, &r->keepers.call);
    }
}

void replicator_keepers_free(struct replicator *r)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    while (map_next(&r->keepers.by_id, &at, &key, &size, &value)) {
        free(value);
    }
    map_free(&r->keepers.by_id);
    check_set_free(&r->keepers.order);
}
