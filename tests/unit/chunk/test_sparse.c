/* Zeros inside of a chunk take no room: neither on the disk nor in what a put asks for. */
#include <stdlib.h>

#include "fixture.h"
#include "tessera/base/sparse.h"

enum { CHUNK = CHUNK_BYTES_DEFAULT, BLOCK = 512 };

/* The real file system, with as much room as a test says. */
static struct fs_ops ops;
static struct fs disk = {&ops};
static int64_t room;

static int disk_space(struct fs *fs, const char *path, struct fs_space *out)
{
    (void)fs;
    (void)path;
    *out = (struct fs_space){.total = INT64_C(1) << 40, .available = room};
    return 0;
}

static struct chunk_store *store_open(void)
{
    static const uint8_t random[16] = {1};
    struct chunk_store *store;
    struct err err = {0};
    ops = *fs_real()->ops;
    ops.space = disk_space;
    check_ok(file_store_open(&disk, test_path(test_dir(), "images"), "cluster-1", 1, random, &store,
                             &err));
    return store;
}

/* What the file of this chunk takes, and that it reads as it was written. */
static int64_t allocated(struct chunk_store *store, const struct chunk_id *id, const uint8_t *data,
                         size_t size)
{
    struct chunk_place place;
    struct fs_stat st;
    uint8_t *got = malloc(CHUNK);
    check_ok(store->ops->open(store, CHUNK_DATA, id, &place));
    check_int(place.size, size);
    check_int(store->ops->read(store, &place, got, CHUNK, 0), size);
    check_mem(got, data, size);
    check_ok(fs_fstat(&disk, place.file, &st));
    store->ops->close(store, &place);
    free(got);
    return st.blocks * BLOCK;
}

static void a_chunk_takes_the_room_of_its_data(void **state)
{
    (void)state;
    static const struct {
        size_t size;
        size_t islands[3]; /* one byte each */
    } cases[] = {
        {CHUNK, {0, 1, 2}},
        {CHUNK, {CHUNK - 1, CHUNK - 1, CHUNK - 1}},
        {CHUNK, {0, CHUNK / 2, CHUNK - 1}},
        {CHUNK - 12345, {70000, 2000000, CHUNK - 12346}},
        {CHUNK - 12345, {1, 70000, 2000000}}, /* a hole at the end */
    };
    struct chunk_store *store = store_open();
    uint8_t *data = malloc(CHUNK);
    for (size_t i = 0; i < array_len(cases); i++) {
        struct chunk_id id;
        memset(data, 0, CHUNK);
        for (size_t n = 0; n < 3; n++) {
            data[cases[i].islands[n]] = (uint8_t)(i + 1);
        }
        digest_of(DIGEST_SHA256, data, cases[i].size, id.bytes);
        check_ok(store->ops->put(store, CHUNK_DATA, &id, data, cases[i].size));
        check(allocated(store, &id, data, cases[i].size) <= 16 * SPARSE_BLOCK);
    }
    free(data);
    store->ops->free(store);
}

static int put(struct host_env *e, const uint8_t *data, size_t size)
{
    struct chunk_put req = {0};
    session_id(1, req.session);
    digest_of(DIGEST_SHA256, data, size, req.id.bytes);
    req.data = data;
    req.size = size;
    return wait_call(e, chunk_put, &req);
}

static void a_put_asks_for_the_room_of_its_data(void **state)
{
    (void)state;
    struct virtual v;
    struct host_env e;
    struct err err = {0};
    virtual_init(&v, 1);
    env_init(&e, &v, 1);
    room = 2 * 1024 * 1024;
    struct chunks_options o = {
        .store = store_open(),
        .index = e.kv,
        .disk_pool = &v.pools[0].base,
        .index_pool = &v.pools[1].base,
        .cpu_pool = &v.pools[2].base,
        .loop = &v.loop,
        .chunk_bytes = CHUNK,
        .reservation_ms = e.reservation_ms,
    };
    check_ok(chunks_open(&o, &e.chunks, &err));
    uint8_t *data = calloc(1, CHUNK);
    for (unsigned i = 0; i < 20; i++) { /* 80 MiB of image */
        memset(data + (size_t)i * SPARSE_BLOCK, 'd', SPARSE_BLOCK);
        check_ok(put(&e, data, CHUNK));
        memset(data + (size_t)i * SPARSE_BLOCK, 0, SPARSE_BLOCK);
    }
    memset(data, 'd', CHUNK);
    check_code(put(&e, data, CHUNK), TSR_ENOSPC);
    free(data);
    env_end(&e);
    timer_heap_free(&v.timers);
}

TEST_MAIN(cmocka_unit_test(a_chunk_takes_the_room_of_its_data),
          cmocka_unit_test(a_put_asks_for_the_room_of_its_data))
