/* Chunks on a real file system: direct I/O, what it leaves in the page cache, and the fallbacks. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fixture.h"
#include "tessera/chunk/verify.h"
#include "tessera/sys/file_cache.h"

enum { SIZE = 2 * 1024 * 1024 };

static _Alignas(FILE_CACHE_ALIGN) uint8_t data[SIZE + 1], back[SIZE];
static struct virtual v;
static struct chunks *chunks;
static struct chunk_store *store;
static int direct_error;       /* with which direct writes fail; 0: they work */
static unsigned direct_writes; /* that were tried */
static bool grew;              /* a direct write made its file longer */

/* No file system at hand accepts O_DIRECT and then refuses the write, so this stands in for one. */
ssize_t pwrite(int fd, const void *from, size_t size, off_t offset)
{
    if ((fcntl(fd, F_GETFL) & O_DIRECT) != 0) {
        direct_writes++;
        grew = grew || offset + (off_t)size > lseek(fd, 0, SEEK_END);
        if (direct_error != 0) {
            errno = direct_error;
            return -1;
        }
    }
    return syscall(SYS_pwrite64, fd, from, size, offset);
}

/* Whether a direct write in @dir stays out of the cache. On tmpfs, for example, it does not. */
static bool bypasses_cache(const char *dir)
{
    int fd = open(test_path(dir, "probe"), O_RDWR | O_CREAT | O_DIRECT, 0600);
    bool does = fd >= 0 && write(fd, data, SIZE) == SIZE && !file_cache_has(fd, 0, SIZE);
    (void)close(fd);
    return does;
}

static bool begin(void)
{
    const uint8_t random[16] = {1};
    const char *dir = test_dir();
    struct chunks_options o = {.disk_pool = &v.pools[0].base,
                               .index_pool = &v.pools[1].base,
                               .cpu_pool = &v.pools[2].base,
                               .loop = &v.loop,
                               .chunk_bytes = SIZE,
                               .reservation_ms = 3600 * 1000};
    virtual_init(&v, 1);
    check_ok(kv_mem_open(chunk_index_database_count, &o.index));
    check_ok(file_store_open(fs_real(), dir, "cluster-1", 1, random, &o.store, NULL));
    store = o.store;
    check_ok(chunks_open(&o, &chunks, NULL));
    direct_error = 0;
    direct_writes = 0;
    return bypasses_cache(dir);
}

static void end(void)
{
    chunks_close(chunks);
    virtual_sleep(&v, 100);
    timer_heap_free(&v.timers);
}

#define call(fn, req) \
    wait_for_end(&v, (start_on(&v.loop, chunks, fn, req, &(struct waiting){0}), (req)->arg))

static int put(const uint8_t *from, size_t size, struct chunk_id *id)
{
    struct chunk_put req = {.data = from, .size = size, .session = {1}};
    digest_of(DIGEST_SHA256, from, size, id->bytes);
    req.id = *id;
    return call(chunk_put, &req);
}

static void check_get(const struct chunk_id *id, const uint8_t *want, size_t size)
{
    struct chunk_get req = {.id = *id, .buffer = back};
    memset(back, 0xee, sizeof(back));
    check_ok(call(chunk_get, &req));
    check_int(req.size_out, size);
    check(memcmp(back, want, size) == 0);
}

static bool is_cached(const struct chunk_id *id)
{
    struct chunk_place place;
    check_ok(store->ops->open(store, CHUNK_DATA, id, &place));
    bool cached = file_cache_has(place.fd, 0, place.size);
    store->ops->close(store, &place);
    return cached;
}

static void chunks_of_any_shape_come_back_whether_or_not_direct_writes_work(void **state)
{
    (void)state;
    (void)begin();
    for (unsigned round = 1; round <= 24; round++) {
        struct chunk_id id;
        size_t size = round % 4 == 0 ? SIZE : SIZE / 8 + virtual_random(&v) % (SIZE - SIZE / 8);
        const uint8_t *from = data + (round % 5 == 0);
        memset(data, (int)round, sizeof(data));
        for (unsigned holes = round % 3; holes > 0; holes--) {
            size_t at = 1 + virtual_random(&v) % size;
            memset(data + at, 0, virtual_random(&v) % (sizeof(data) - at));
        }
        direct_error = round % 2 == 0 && round > 12 ? EINVAL : 0;
        check_ok(put(from, size, &id));
        check_get(&id, from, size);
    }
    check(!grew);
    end();
}

static void a_direct_write_that_fails_is_no_success(void **state)
{
    struct chunk_id id;
    (void)state;
    if (begin()) {
        memset(data, 1, SIZE);
        direct_error = ENOSPC;
        check_code(put(data, SIZE, &id), TSR_ENOSPC);
        direct_error = EIO;
        check_code(put(data, SIZE, &id), TSR_EIO);
        struct chunk_get get = {.id = id, .buffer = back};
        check_code(call(chunk_get, &get), TSR_ENOENT);
    }
    end();
}

static void only_a_second_read_or_a_download_fills_the_cache(void **state)
{
    struct chunk_id id;
    (void)state;
    if (begin()) {
        memset(data, 1, SIZE);
        check_ok(put(data, SIZE, &id));
        check_int(direct_writes, 1);
        struct chunk_open open = {.id = id};
        check_ok(call(chunk_open, &open));
        check(file_cache_has(open.place.fd, 0, SIZE));
        file_cache_forget(open.place.fd);
        chunk_release(chunks, &open.place);
        check_ok(call(chunk_open, &open)); /* it was read a moment ago, and is gone all the same */
        check(file_cache_has(open.place.fd, 0, SIZE));
        chunk_release(chunks, &open.place);

        memset(data, 2, SIZE);
        check_ok(put(data, SIZE, &id));
        check(!is_cached(&id));
        check_get(&id, data, SIZE);
        check(!is_cached(&id));
        check_get(&id, data, SIZE);
        check(is_cached(&id));
    }
    end();
}

static void a_check_sees_damage_anywhere_in_a_chunk_of_any_size(void **state)
{
    (void)state;
    (void)begin();
    for (unsigned round = 1; round <= 12; round++) {
        struct chunk_place place;
        char path[64];
        size_t size = SIZE / 2 + virtual_random(&v) % (SIZE / 2);
        struct chunk_check req = {.verify = true};
        memset(data, (int)round, sizeof(data));
        check_ok(put(data, size, &req.id));
        check_ok(call(chunk_check, &req));
        check_int(req.size_out, size);

        check_ok(store->ops->open(store, CHUNK_DATA, &req.id, &place));
        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", place.fd);
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        size_t at = round % 2 == 0 ? size - 1 : virtual_random(&v) % size;
        check(pwrite(fd, "x", 1, place.offset + (off_t)at) == 1 && fsync(fd) == 0);
        check_ok(close(fd));
        store->ops->close(store, &place);
        check_code(call(chunk_check, &req), TSR_ECORRUPT);
    }
    end();
}

TEST_MAIN(cmocka_unit_test(a_check_sees_damage_anywhere_in_a_chunk_of_any_size),
          cmocka_unit_test(chunks_of_any_shape_come_back_whether_or_not_direct_writes_work),
          cmocka_unit_test(a_direct_write_that_fails_is_no_success),
          cmocka_unit_test(only_a_second_read_or_a_download_fills_the_cache))
