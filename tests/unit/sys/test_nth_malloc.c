/* Memory runs out at each allocation of a call: it says so, or it has done everything. */
#include "open_files.h"
#include "heap.h"
#include "test.h"

#include <stdlib.h>

#include "tessera/sys/cert.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/kv.h"
#include "tessera/sys/loop.h"
#include "tessera/sys/net.h"
#include "tessera/archive/unpack.h"

static const char *dir;
static const uint8_t key[32] = {7};
static char *cert, *cert_key;

/* Whether an allocation failed since heap_fail. Then @rv must say so, or the call did without. */
static bool was_hit(int rv)
{
    bool hit = heap_ok();
    check(rv == 0 || (hit && rv == TSR_ENOMEM));
    return hit;
}

static bool file_is_written(uint64_t n)
{
    struct fs_stat st;
    const char *path = test_path(dir, "file");
    check_ok(fs_write_file(fs_real(), path, "old", 3));
    heap_fail(n, false);
    int rv = fs_write_file(fs_real(), path, "newer", 5);
    bool hit = was_hit(rv);
    check_ok(fs_stat(fs_real(), path, &st));
    check_int(st.size, rv == 0 ? 5 : 3);
    check_code(fs_stat(fs_real(), test_path(dir, "file.tmp"), &st), TSR_ENOENT);
    return hit;
}

static bool file_is_read(uint64_t n)
{
    static char data[200000];
    const char *path = test_path(dir, "large");
    char *text = NULL;
    size_t size = 0;
    memset(data, 'x', sizeof(data));
    check_ok(fs_write_file(fs_real(), path, data, sizeof(data)));
    heap_fail(n, false);
    int rv = fs_read_file(fs_real(), path, sizeof(data), &text, &size);
    bool hit = was_hit(rv);
    check(rv == 0 ? size == sizeof(data) && memcmp(text, data, size) == 0 : text == NULL);
    free(text);
    return hit;
}

static bool directories_are_made(uint64_t n)
{
    struct fs_stat st;
    char name[32];
    (void)snprintf(name, sizeof(name), "%llu/a/b", (unsigned long long)n);
    const char *path = test_path(dir, name);
    heap_fail(n, false);
    int rv = fs_mkdirs(fs_real(), path);
    bool hit = was_hit(rv);
    check_code(fs_stat(fs_real(), path, &st), rv == 0 ? 0 : TSR_ENOENT);
    return hit;
}

static bool pool_is_made(uint64_t n)
{
    struct pool *pool = NULL;
    heap_fail(n, false);
    int rv = thread_pool_new("test", 3, &pool);
    bool hit = was_hit(rv);
    check((pool != NULL) == (rv == 0));
    thread_pool_free(pool);
    return hit;
}

static bool unpacks(enum unpack_kind kind, uint64_t n)
{
    struct unpack *u = NULL;
    heap_fail(n, false);
    int rv = unpack_new(kind, &u);
    bool hit = was_hit(rv);
    check((u != NULL) == (rv == 0));
    unpack_free(u);
    return hit;
}

static bool gzip_is_unpacked(uint64_t n)
{
    return unpacks(UNPACK_GZIP, n);
}

static bool xz_is_unpacked(uint64_t n)
{
    return unpacks(UNPACK_XZ, n);
}

static bool zstd_is_unpacked(uint64_t n)
{
    return unpacks(UNPACK_ZSTD, n);
}

static bool secrets_are_kept(uint64_t n)
{
    uint8_t *sealed = NULL, *open = NULL;
    size_t size = 0, open_size = 0;
    heap_fail(n, false);
    int rv = seal_encrypt(key, "secret", 6, &sealed, &size);
    rv = rv == 0 ? seal_decrypt(key, sealed, size, &open, &open_size) : rv;
    bool hit = was_hit(rv);
    check((open != NULL) == (rv == 0));
    check(rv != 0 || (open != NULL && open_size == 6 && memcmp(open, "secret", 6) == 0));
    free(sealed);
    free(open);
    return hit;
}

static bool tls_is_made(uint64_t n)
{
    struct tls *tls = NULL;
    struct err err = {0};
    const struct tls_options o = {.role = TLS_SERVER,
                                  .cert_pem = cert,
                                  .key_pem = cert_key,
                                  .ca_pem = cert,
                                  .known_pem = cert,
                                  .verify_peer = true,
                                  .alpn = "x"};
    heap_fail(n, false);
    int rv = tls_new(&o, &tls, &err);
    bool hit = was_hit(rv);
    check((tls != NULL) == (rv == 0) && err.code == rv);
    tls_unref(tls);
    return hit;
}

static bool names_are_signed(uint64_t n)
{
    static const char *const names[] = {"DNS:h1", "IP:127.0.0.1"};
    char *request = NULL, *out = NULL;
    struct err err = {0};
    heap_fail(n, false);
    int rv = cert_request_new(cert_key, "h1", &request);
    rv = rv == 0 ? cert_sign(request, "h1", names, 2, 5, cert, cert_key, &out, &err) : rv;
    bool hit = was_hit(rv);
    check((out != NULL) == (rv == 0));
    free(request);
    free(out);
    return hit;
}

/* A store on the disk, with one value. */
static bool store_opens(enum kv_sync_mode mode, uint64_t n)
{
    static const char *const names[] = {"one", "two"};
    const char *path = test_path(dir, mode == KV_SYNC_LATE ? "late" : "each");
    struct kv *kv = NULL;
    struct kv_txn *txn = NULL;
    struct kv_val val;
    check_ok(kv_lmdb_open(path, 1 << 24, names, 2, mode, &kv));
    check_ok(kv_begin(kv, true, &txn));
    check_ok(kv_put(kv, txn, 1, kv_val_of("a", 1), kv_val_of("1", 1)));
    check_ok(kv_commit(kv, txn));
    kv_close(kv);
    kv = NULL;
    heap_fail(n, false);
    int rv = kv_lmdb_open(path, 1 << 24, names, 2, mode, &kv);
    bool hit = was_hit(rv);
    check((kv != NULL) == (rv == 0));
    check(rv != 0 || !hit); /* it can do without none */
    if (rv == 0) {
        check_ok(kv_begin(kv, false, &txn));
        check_ok(kv_get(kv, txn, 1, kv_val_of("a", 1), &val));
        kv_abort(kv, txn);
        kv_close(kv);
    }
    return hit;
}

static bool store_is_measured(uint64_t n)
{
    static const char *const names[] = {"one"};
    struct kv *kv = NULL;
    struct kv_stat st = {0}, want = {0};
    check_ok(kv_lmdb_open(test_path(dir, "measured"), 1 << 24, names, 1, KV_SYNC_NONE, &kv));
    check_ok(kv_stat(kv, &want));
    heap_fail(n, false);
    int rv = kv_stat(kv, &st);
    bool hit = was_hit(rv);
    check(rv != 0 || st.used_bytes == want.used_bytes);
    check_ok(kv_stat(kv, &st));
    kv_close(kv);
    return hit;
}

/* A change is there whole, or not at all. */
static bool store_is_changed(uint64_t n)
{
    static const char *const names[] = {"one"};
    struct kv *kv = NULL;
    struct kv_txn *txn = NULL;
    struct kv_cursor *cursor = NULL;
    struct kv_val k, v;
    check_ok(kv_lmdb_open(test_path(dir, "changed"), 1 << 24, names, 1, KV_SYNC_NONE, &kv));
    check_ok(kv_begin(kv, true, &txn));
    check_ok(kv_drop(kv, txn, 0));
    check_ok(kv_commit(kv, txn));
    heap_fail(n, false);
    int rv = kv_begin(kv, true, &txn);
    if (rv == 0) {
        rv = kv_put(kv, txn, 0, kv_val_of("a", 1), kv_val_of("1", 1));
        rv = rv == 0 ? kv_cursor_open(kv, txn, 0, &cursor) : rv;
        if (rv == 0) {
            rv = kv_cursor_move(kv, cursor, KV_FIRST, &k, &v);
            kv_cursor_close(kv, cursor);
        }
        if (rv == 0) {
            rv = kv_commit(kv, txn);
        } else {
            kv_abort(kv, txn);
        }
    }
    bool hit = was_hit(rv);
    check_ok(kv_begin(kv, false, &txn));
    check_code(kv_get(kv, txn, 0, kv_val_of("a", 1), &v), rv == 0 ? 0 : TSR_ENOENT);
    kv_abort(kv, txn);
    kv_close(kv);
    return hit;
}

static bool store_opens_that_syncs_each(uint64_t n)
{
    return store_opens(KV_SYNC_EACH, n);
}

static bool store_opens_that_syncs_late(uint64_t n)
{
    return store_opens(KV_SYNC_LATE, n);
}

static void each_call_is_done_or_says_that_memory_is_short(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        bool (*run)(uint64_t n);
    } calls[] = {{"write a file", file_is_written},
                 {"read a file", file_is_read},
                 {"directories", directories_are_made},
                 {"pool", pool_is_made},
                 {"gzip", gzip_is_unpacked},
                 {"xz", xz_is_unpacked},
                 {"zstd", zstd_is_unpacked},
                 {"secrets", secrets_are_kept},
                 {"tls", tls_is_made},
                 {"certificates", names_are_signed},
                 {"size of a store", store_is_measured},
                 {"change of a store", store_is_changed},
                 {"store on a disk", store_opens_that_syncs_each},
                 {"store on a disk, late", store_opens_that_syncs_late}};
    if (!heap_can_fail()) {
        skip();
    }
    dir = test_dir();
    check_ok(cert_authority_new("x", 30, &cert, &cert_key));
    for (size_t i = 0; i < array_len(calls); i++) {
        uint64_t n = 0;
        while (calls[i].run(n)) {
            n++;
        }
        print_message("%s: %llu allocations\n", calls[i].name, (unsigned long long)n);
        check(n > 0);
    }
    free(cert);
    free(cert_key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_call_is_done_or_says_that_memory_is_short),
        cmocka_unit_test(all_files_are_closed),
    };
    heap_spare_libraries();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
