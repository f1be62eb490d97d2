#include "fixture.h"

unsigned env_closed;

static void env_keep(struct kv *kv)
{
    (void)kv;
    env_closed++;
}

void env_init(struct host_env *e, struct virtual *v, uint64_t id)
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

int env_try_open(struct host_env *e, struct err *err)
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
        .verified_max = TEST_VERIFIED_MAX,
        .reservation_ms = e->reservation_ms,
        .reserve_bytes = e->reserve_bytes,
        .trash_keep_ms = e->trash_keep_ms,
    };
    rv = chunks_open(&o, &e->chunks, err);
    if (rv != 0) {
        store->ops->free(store);
    }
    return rv;
}

void env_await_check(struct host_env *e)
{
    while (chunks_checking(e->chunks) && virtual_ready_step(e->v)) {
    }
}

void env_open(struct host_env *e)
{
    struct err err = {0};
    int rv = env_try_open(e, &err);
    if (rv != 0) {
        print_error("%s\n", err.msg);
    }
    check_ok(rv);
    env_await_check(e);
}

void env_close(struct host_env *e)
{
    unsigned before = env_closed;
    chunks_close(e->chunks);
    e->chunks = NULL;
    while (virtual_ready_step(e->v)) {
    }
    check_int(env_closed, before + 1); /* whoever held the service has let go of it */
}

void env_end(struct host_env *e)
{
    if (e->chunks != NULL) {
        env_close(e);
    }
    sim_fs_free(e->fs);
    e->kv->ops = e->kv_real;
    kv_close(e->kv);
}

/* --- calls that wait ------------------------------------------------------------------------ */

int wait_for_end(struct virtual *v, struct waiting *w)
{
    assert_false(w->done);
    virtual_until(v, &w->done);
    return w->status;
}

void session_id(unsigned session, uint8_t id[SESSION_ID_SIZE])
{
    memset(id, (int)(session & 0xff), SESSION_ID_SIZE);
    id[0] = (uint8_t)(session >> 8);
}

void content(unsigned n, uint8_t *data, size_t size, struct chunk_id *id)
{
    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)(n * 37 + i * (n + 1) + 1 + (i >> 8));
    }
    memcpy(data, &n, sizeof n);
    digest_of(DIGEST_SHA256, data, size, id->bytes);
}

struct chunk_id content_id(unsigned n)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id id;
    content(n, data, sizeof data, &id);
    return id;
}

int env_put(struct host_env *e, unsigned session, unsigned n)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_put req = {0};
    session_id(session, req.session);
    content(n, data, sizeof data, &req.id);
    req.data = data;
    req.size = sizeof data;
    return wait_call(e, chunk_put, &req);
}

int env_get(struct host_env *e, unsigned n)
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

void manifest_of(const unsigned *contents, uint32_t count, char **data, size_t *size,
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

int env_seal(struct host_env *e, unsigned session, const unsigned *contents, uint32_t count,
             struct chunk_id *id_out)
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

int env_manifest_get(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_get req = {.id = *id};
    int rv = wait_call(e, chunk_manifest_get, &req);
    manifest_free(&req.manifest);
    return rv;
}

int env_manifest_has(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_has req = {.id = *id};
    return wait_call(e, chunk_manifest_has, &req);
}

int env_manifest_mark(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_mark req = {.id = *id};
    return wait_call(e, chunk_manifest_mark, &req);
}

int env_manifest_drop(struct host_env *e, const struct chunk_id *id)
{
    struct chunk_manifest_drop req = {.id = *id};
    return wait_call(e, chunk_manifest_drop, &req);
}

bool env_in_piece(struct host_env *e, const struct chunk_id *id)
{
    bool in_piece;
    check_ok(chunk_manifest_in_piece(e->chunks, id, &in_piece));
    return in_piece;
}

int env_session_end(struct host_env *e, unsigned session)
{
    struct chunk_session_end req = {0};
    session_id(session, req.session);
    return wait_call(e, chunk_session_end, &req);
}

size_t env_collect(struct host_env *e)
{
    struct chunk_collect req = {0};
    check_ok(wait_call(e, chunk_collect, &req));
    return req.deleted;
}

void chunk_path(unsigned n, char out[128])
{
    char hex[65];
    struct chunk_id id = content_id(n);
    hex_encode(id.bytes, 32, hex);
    snprintf(out, 128, "/images/chunks/%.2s/%s", hex, hex);
}

bool env_has_file(struct host_env *e, unsigned n)
{
    char path[128], packed[136];
    struct fs_stat st;
    chunk_path(n, path);
    snprintf(packed, sizeof packed, "%s.zst", path);
    return fs_stat(e->fs, path, &st) == 0 || fs_stat(e->fs, packed, &st) == 0;
}

bool env_has_manifest_file(struct host_env *e, const struct chunk_id *id)
{
    char path[128], hex[65];
    struct fs_stat st;
    hex_encode(id->bytes, 32, hex);
    snprintf(path, sizeof path, "/images/manifests/%.2s/%s", hex, hex);
    return fs_stat(e->fs, path, &st) == 0;
}
