/* Chunks that are opened for sendfile: on real files, because only these have descriptors. Whoever
 * gets one may send it without a look at its bytes. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "chunk/chunks.h"
#include "fixture.h"

static struct virtual v;
static struct kv *kv;
static struct host_env e;
static const char *dir;

static void open_store(void)
{
    static const uint8_t random[16] = {1};
    struct chunk_store *store;
    struct err err = {0};
    check_ok(file_store_open(fs_real(), test_path(dir, "images"), "c", 1, random, &store, &err));
    struct chunks_options o = {.store = store,
                               .index = kv,
                               .disk_pool = &v.pools[0].base,
                               .index_pool = &v.pools[1].base,
                               .cpu_pool = &v.pools[2].base,
                               .loop = &v.loop,
                               .chunk_bytes = TEST_CHUNK,
                               .reservation_ms = 1000000};
    check_ok(chunks_open(&o, &e.chunks, &err));
    env_await_check(&e);
}

static int setup(void **state)
{
    (void)state;
    dir = test_dir();
    virtual_init(&v, 5);
    memset(&e, 0, sizeof(e));
    e.v = &v;
    check_ok(kv_mem_open(chunk_index_database_count, &kv));
    open_store();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    chunks_close(e.chunks);
    while (virtual_ready_step(&v)) {
    }
    timer_heap_free(&v.timers);
    return 0;
}

static const char *path_of(unsigned n)
{
    char hex[65], name[128];
    struct chunk_id id = content_id(n);
    hex_encode(id.bytes, 32, hex);
    snprintf(name, sizeof(name), "images/chunks/%.2s/%s", hex, hex);
    return test_path(dir, name);
}

/* Stored, and needed by an image. */
static void stored(unsigned n)
{
    check_ok(env_put(&e, n, n));
    check_ok(env_seal(&e, n, &n, 1, NULL));
    check_ok(env_session_end(&e, n));
}

/* Opens it, and sees that its file has its bytes. */
static int opens(unsigned n, bool verify)
{
    uint8_t data[TEST_CHUNK], got[TEST_CHUNK];
    struct chunk_open req = {0};
    content(n, data, sizeof(data), &req.id);
    req.verify = verify;
    int rv = wait_call(&e, chunk_open, &req);
    if (rv == 0) {
        check_int(req.place.size, sizeof(data));
        check_int(pread(req.place.fd, got, sizeof(got), 0), sizeof(got));
        check_mem(got, data, sizeof(got));
        chunk_release(e.chunks, &req.place);
    }
    return rv;
}

/* The clock of files is coarse: writes until the file's time is another one. */
static void flip(unsigned n)
{
    uint8_t byte = 0;
    struct stat before, after;
    int fd = open(path_of(n), O_RDWR | O_CLOEXEC);
    check(fd >= 0);
    check_int(fstat(fd, &before), 0);
    check_int(pread(fd, &byte, 1, 77), 1);
    byte ^= 4;
    do {
        check_int(pwrite(fd, &byte, 1, 77), 1);
        check_int(fstat(fd, &after), 0);
    } while (after.st_mtim.tv_sec == before.st_mtim.tv_sec &&
             after.st_mtim.tv_nsec == before.st_mtim.tv_nsec);
    close(fd);
}

static void a_descriptor_has_verified_bytes(void **state)
{
    (void)state;
    for (unsigned n = 1; n <= 3; n++) {
        stored(n);
        check_ok(opens(n, false));
        check_ok(opens(n, true));
    }
    flip(1); /* its times tell that it changed */
    check_code(opens(1, false), TSR_ECORRUPT);
    check_code(opens(1, false), TSR_ENOENT); /* it was moved aside */
    check_int(truncate(path_of(2), TEST_CHUNK - 1), 0);
    check_code(opens(2, false), TSR_ECORRUPT);
    check_int(truncate(path_of(3), TEST_CHUNK + 1), 0);
    check_code(opens(3, false), TSR_ECORRUPT);
    struct chunks_stats s;
    chunks_stats(e.chunks, &s);
    check_int(s.bad_count, 3);
    check_int(s.lost_count, 3);
}

static struct chunk_store_ops rotting;
static const struct chunk_store_ops *real;

static long rotten_read(struct chunk_store *store, const struct chunk_place *place, void *data,
                        size_t size, size_t offset)
{
    long n = real->read(store, place, data, size, offset);
    *(uint8_t *)data ^= 1;
    return n;
}

/* The file counts as verified, and is in the page cache. */
static void rot_is_found_however_often_a_file_was_sent(void **state)
{
    (void)state;
    real = e.chunks->store->ops;
    rotting = *real;
    rotting.read = rotten_read;
    for (unsigned sent = 0; sent < 3; sent++) {
        stored(7 + sent);
        for (unsigned i = 0; i < sent; i++) {
            check_ok(opens(7 + sent, false));
        }
        e.chunks->store->ops = &rotting;
        check_code(opens(7 + sent, false), TSR_ECORRUPT);
        e.chunks->store->ops = real;
    }
}

static unsigned files_open(void)
{
    unsigned count = 0;
    for (int fd = 0; fd < 256; fd++) {
        count += fcntl(fd, F_GETFD) >= 0;
    }
    return count;
}

static void no_descriptor_stays_open(void **state)
{
    (void)state;
    stored(4);
    stored(5);
    check_ok(opens(4, false));
    unsigned before = files_open();
    flip(5);
    check_ok(opens(4, true));
    check_code(opens(5, false), TSR_ECORRUPT);
    check_code(opens(6, false), TSR_ENOENT);
    check_int(files_open(), before);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(a_descriptor_has_verified_bytes), CASE(rot_is_found_however_often_a_file_was_sent),
          CASE(no_descriptor_stays_open))
