/* A chunk service over a simulated disk and an in-memory index, with calls that wait. */
#ifndef TEST_CHUNK_FIXTURE_H
#define TEST_CHUNK_FIXTURE_H

#include "sim_fs.h"
#include "tessera/chunk/packing.h"
#include "test.h"
#include "tessera/base/digest.h"
#include "tessera/chunk.h"
#include "tessera/chunk/verify.h"
#include "tessera/chunk/claims.h"
#include "tessera/chunk/index_check.h"
#include "tessera/chunk/orphans.h"
#include "tessera/chunk/pieces.h"
#include "virtual.h"

enum { TEST_CHUNK = 4096 };

struct host_env {
    struct virtual *v;
    struct fs *fs;
    struct kv *kv;
    struct kv_ops kv_ops; /* as the store's, but closing keeps it: the disk outlives the process */
    const struct kv_ops *kv_real;
    uint64_t id;
    struct chunks *chunks;
    int64_t reserve_bytes;
    uint64_t reservation_ms;
};

static unsigned env_closed; /* how often an index was closed */

static inline void env_keep(struct kv *kv)
{
    (void)kv;
    env_closed++;
}

static inline void env_init(struct host_env *e, struct virtual *v, uint64_t id)
{
    memset(e, 0, sizeof *e);
    e->v = v;
    e->id = id;
    e->fs = sim_fs_new(id);
    e->reservation_ms = 24ull * 3600 * 1000;
    check_ok(kv_mem_open(chunk_index_database_count, &e->kv));
    e->kv_real = e->kv->ops;
    e->kv_ops = *e->kv->ops;
    e->kv_ops.close = env_keep;
    e->kv->ops = &e->kv_ops;
}

static inline int env_try_open(struct host_env *e, struct err *err)
{
    struct chunk_store *store;
    uint8_t random[16];
    loop_random(&e->v->loop, random, sizeof random);
    int rv = file_store_open(e->fs, "/images", "cluster-1", e->id, random, &store, err);
    if (rv != 0) {
        return rv;
    }
    struct chunks_options o = {
        .store = store,
        .index = e->kv,
        .disk_pool = &e->v->pools[0].base,
        .index_pool = &e->v->pools[1].base,
        .cpu_pool = &e->v->pools[2].base,
        .loop = &e->v->loop,
        .chunk_bytes = TEST_CHUNK,
        .reservation_ms = e->reservation_ms,
        .reserve_bytes = e->reserve_bytes,
    };
    rv = chunks_open(&o, &e->chunks, err);
    if (rv != 0) {
        store->ops->free(store);
    }
    return rv;
}

/* Lets the check of the index run, if the start has begun one. */
static inline void env_await_check(struct host_env *e)
{
    while (chunks_checking(e->chunks) && virtual_ready_step(e->v)) {
    }
}

static inline void env_open(struct host_env *e)
{
    struct err err = {0};
    int rv = env_try_open(e, &err);
    if (rv != 0) {
        print_error("%s\n", err.msg);
    }
    check_ok(rv);
    env_await_check(e);
}

static inline void env_close(struct host_env *e)
{
    unsigned before = env_closed;
    chunks_close(e->chunks);
    e->chunks = NULL;
    while (virtual_ready_step(e->v)) {
    }
    check_int(env_closed, before + 1); /* whoever held the service has let go of it */
}

static inline void env_end(struct host_env *e)
{
    if (e->chunks != NULL) {
        env_close(e);
    }
    sim_fs_free(e->fs);
    e->kv->ops = e->kv_real;
    kv_close(e->kv);
}

/* --- calls that wait ------------------------------------------------------------------------ */

struct waiting {
    bool done;
    int status;
};

#define WAITING_CB(name)                                                    \
    static inline void waiting_##name(struct chunk_##name *req, int status) \
    {                                                                       \
        *(struct waiting *)req->arg = (struct waiting){true, status};       \
    }
WAITING_CB(put)
WAITING_CB(have)
WAITING_CB(get)
WAITING_CB(open)
WAITING_CB(seal)
WAITING_CB(session_end)
WAITING_CB(sessions_idle)
WAITING_CB(manifest_get)
WAITING_CB(manifest_has)
WAITING_CB(manifest_mark)
WAITING_CB(manifest_drop)
WAITING_CB(list)
WAITING_CB(collect)
WAITING_CB(pin_change)
WAITING_CB(check)
WAITING_CB(memo_put)
WAITING_CB(piece_keep)
WAITING_CB(pieces_drop)
WAITING_CB(claims_change)
WAITING_CB(orphans_list)
WAITING_CB(orphans_remove)

/* clang-format off */
#define waiting_cb(req) _Generic((req), \
    struct chunk_put *: waiting_put, \
    struct chunk_have *: waiting_have, \
    struct chunk_get *: waiting_get, \
    struct chunk_open *: waiting_open, \
    struct chunk_seal *: waiting_seal, \
    struct chunk_session_end *: waiting_session_end, \
    struct chunk_sessions_idle *: waiting_sessions_idle, \
    struct chunk_manifest_get *: waiting_manifest_get, \
    struct chunk_manifest_has *: waiting_manifest_has, \
    struct chunk_manifest_mark *: waiting_manifest_mark, \
    struct chunk_manifest_drop *: waiting_manifest_drop, \
    struct chunk_list *: waiting_list, \
    struct chunk_collect *: waiting_collect, \
    struct chunk_pin_change *: waiting_pin_change, \
    struct chunk_check *: waiting_check, \
    struct chunk_memo_put *: waiting_memo_put, \
    struct chunk_claims_change *: waiting_claims_change, \
    struct chunk_orphans_list *: waiting_orphans_list, \
    struct chunk_orphans_remove *: waiting_orphans_remove, \
    struct chunk_piece_keep *: waiting_piece_keep, \
    struct chunk_pieces_drop *: waiting_pieces_drop)
/* clang-format on */

/* Starts a request of any kind on loop @on. Its end is noted in the struct waiting at @w. */
#define start_on(on, chunks, call, req, w) \
    ((req)->loop = (on), (req)->cb = waiting_cb(req), (req)->arg = (w), (call)((chunks), (req)))
#define start_call(e, call, req, w) start_on(&(e)->v->loop, (e)->chunks, call, req, w)

static inline int wait_for_end(struct virtual *v, struct waiting *w)
{
    assert_false(w->done);
    virtual_until(v, &w->done);
    return w->status;
}

/* Runs a request of any kind, and returns its status. */
#define wait_call(e, call, req) \
    wait_for_end((e)->v, (start_call(e, call, req, &(struct waiting){0}), (req)->arg))

typedef void (*chunk_list_fn)(struct chunks *c, struct chunk_list *req);
typedef void (*chunk_pin_fn)(struct chunks *c, struct chunk_pin_change *req);

static inline void session_id(unsigned session, uint8_t id[SESSION_ID_SIZE])
{
    memset(id, (int)(session & 0xff), SESSION_ID_SIZE);
    id[0] = (uint8_t)(session >> 8);
}

/* Content number @n: @size bytes and their name. */
static inline void content(unsigned n, uint8_t *data, size_t size, struct chunk_id *id)
{
    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)(n * 37 + i * (n + 1) + 1 + (i >> 8));
    }
    memcpy(data, &n, sizeof n);
    digest_of(DIGEST_SHA256, data, size, id->bytes);
}

static inline struct chunk_id content_id(unsigned n)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id id;
    content(n, data, sizeof data, &id);
    return id;
}

static inline int env_put(struct host_env *e, unsigned session, unsigned n)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_put req = {0};
    session_id(session, req.session);
    content(n, data, sizeof data, &req.id);
    req.data = data;
    req.size = sizeof data;
    return wait_call(e, chunk_put, &req);
}

static inline int env_get(struct host_env *e, unsigned n)
{
    uint8_t data[TEST_CHUNK], got[TEST_CHUNK];
    struct chunk_get req = {0};
    content(n, data, sizeof data, &req.id);
    req.buffer = got;
    int rv = wait_call(e, chunk_get, &req);
    if (rv == 0) {
        check_int(req.size_out, sizeof data);
        check_mem(data, got, sizeof data);
    }
    return rv;
}

/* A manifest of these contents; freed by the caller. */
static inline void manifest_of(const unsigned *contents, uint32_t count, char **data, size_t *size,
                               struct chunk_id *id)
{
    struct chunk_id ids[64];
    struct manifest m = {.chunk_bytes = TEST_CHUNK,
                         .size = (uint64_t)count * TEST_CHUNK,
                         .count = count,
                         .chunks = ids};
    tsr_assert(count <= 64);
    for (uint32_t i = 0; i < count; i++) {
        ids[i] = content_id(contents[i]);
    }
    check_ok(manifest_encode(&m, data, size, id));
}

static inline int env_seal(struct host_env *e, unsigned session, const unsigned *contents,
                           uint32_t count, struct chunk_id *id_out)
{
    char *data;
    size_t size;
    struct chunk_seal req = {0};
    session_id(session, req.session);
    manifest_of(contents, count, &data, &size, &req.id);
    req.data = data;
    req.size = size;
    int rv = wait_call(e, chunk_seal, &req);
    free(data);
    free(req.missing);
    if (id_out != NULL) {
        *id_out = req.id;
    }
    return rv;
}

static inline int env_manifest_get(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_get req = {.id = *id};
    int rv = wait_call(e, chunk_manifest_get, &req);
    manifest_free(&req.manifest);
    return rv;
}

static inline int env_manifest_has(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_has req = {.id = *id};
    return wait_call(e, chunk_manifest_has, &req);
}

static inline int env_manifest_mark(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_mark req = {.id = *id};
    return wait_call(e, chunk_manifest_mark, &req);
}

static inline int env_manifest_drop(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_drop req = {.id = *id};
    return wait_call(e, chunk_manifest_drop, &req);
}

static inline bool env_in_piece(struct host_env *e, const struct chunk_id *id)
{
    bool in_piece;
    check_ok(chunk_manifest_in_piece(e->chunks, id, &in_piece));
    return in_piece;
}

static inline int env_session_end(struct host_env *e, unsigned session)
{
    struct chunk_session_end req = {0};
    session_id(session, req.session);
    return wait_call(e, chunk_session_end, &req);
}

static inline size_t env_collect(struct host_env *e)
{
    struct chunk_collect req = {0};
    check_ok(wait_call(e, chunk_collect, &req));
    return req.deleted;
}

static inline void chunk_path(unsigned n, char out[128])
{
    char hex[65];
    struct chunk_id id = content_id(n);
    hex_encode(id.bytes, 32, hex);
    snprintf(out, 128, "/images/chunks/%.2s/%s", hex, hex);
}

static inline bool env_has_file(struct host_env *e, unsigned n)
{
    char path[128], packed[136];
    struct fs_stat st;
    chunk_path(n, path);
    snprintf(packed, sizeof packed, "%s.zst", path);
    return fs_stat(e->fs, path, &st) == 0 || fs_stat(e->fs, packed, &st) == 0;
}

static inline bool env_has_manifest_file(struct host_env *e, const struct chunk_id *id)
{
    char path[128], hex[65];
    struct fs_stat st;
    hex_encode(id->bytes, 32, hex);
    snprintf(path, sizeof path, "/images/manifests/%.2s/%s", hex, hex);
    return fs_stat(e->fs, path, &st) == 0;
}

#endif
