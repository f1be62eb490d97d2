/* Backups: one moment of the store, whole or refused, and without what is left out of it. */
#include "fixture.h"

#include "heap.h"
#include "meta/internal.h"
#include "sim_fs.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/meta/backup.h"

static const char path[] = "/backup";

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

static void fill(struct store *s, unsigned images)
{
    check_ok(run(s, "{'op':'cluster.init','cluster_id':'c1','name':'n','chunk_bytes':4194304}"));
    add_hosts(s, 2);
    check_ok(
        run(s, "{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann','password':'x'}}"));
    check_ok(run(s, "{'op':'dir.put','kind':'token_key','id':'k','value':{'key':'y'}}"));
    for (unsigned i = 0; i < images; i++) {
        create(s, uuid(i));
    }
}

static int write_to(struct store *s, struct fs *fs, bool secrets)
{
    struct fs_file *f;
    int64_t size = 0;
    json_t *header = json_pack("{s:s}", "version", "0.1");
    check_ok(fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNC, &f));
    int rv = meta_backup_write(s->m, header, secrets, fs, f, &size);
    if (rv == 0) {
        struct fs_stat st;
        check_ok(fs_fstat(fs, f, &st));
        check_int(st.size, size);
    }
    fs_close(fs, f);
    json_decref(header);
    return rv;
}

/* The stream in it, as a file of its own. */
static void take_stream(struct fs *fs, const struct meta_backup *b)
{
    char *data;
    size_t size;
    check_ok(fs_read_file(fs, path, 1 << 24, &data, &size));
    check_ok(fs_write_file(fs, "/stream", data + b->stream_offset, (size_t)b->stream_bytes));
    free(data);
}

static void a_backup_becomes_the_same_store(void **state)
{
    struct store a, b;
    struct meta_backup backup;
    struct err err = {0};
    struct fsm_point at, was;
    struct fs *fs = sim_fs_new(1);
    (void)state;
    store_open(&a);
    store_open(&b);
    fill(&a, 50);
    check_ok(write_to(&a, fs, true));
    check_ok(meta_point(a.m, &was));
    create(&a, uuid(900)); /* later */
    check_ok(meta_backup_open(fs, path, &backup, &err));
    check_str(json_str(backup.header, "cluster_id"), "c1");
    check_str(json_str(backup.header, "version"), "0.1");
    check_mem(&backup.point, &was, sizeof(was));
    take_stream(fs, &backup);
    check_ok(meta_fsm(b.m)->ops->import_file(meta_fsm(b.m), fs, "/stream", &at));
    for (unsigned i = 0; i < 50; i++) {
        json_t *one = image(&a, uuid(i)), *two = image(&b, uuid(i));
        check(one != NULL && json_equal(one, two));
        json_decref(one);
        json_decref(two);
    }
    check(image(&b, uuid(900)) == NULL);
    b.index = at.index;
    b.next_id = a.next_id;
    b.now = a.now;
    create(&b, uuid(901)); /* and it works */
    meta_backup_close(&backup);
    store_close(&a);
    store_close(&b);
    sim_fs_free(fs);
}

struct seen {
    unsigned images, users, keys, hosts, results;
    bool password;
};

static bool see(void *arg, const char *database, const char *kind, const struct meta_text *record)
{
    struct seen *s = arg;
    s->images += strcmp(database, "image") == 0;
    s->hosts += strcmp(database, "host") == 0;
    s->results += strcmp(database, "result") == 0;
    s->keys += strcmp(kind, "token_key") == 0;
    s->users += strcmp(kind, "user") == 0;
    s->password = s->password || memmem(record->text, record->size, "password", 8) != NULL;
    return true;
}

static void what_is_left_out_is_not_in_the_file(void **state)
{
    struct store s;
    struct meta_backup backup;
    struct err err = {0};
    struct fs *fs = sim_fs_new(1);
    (void)state;
    store_open(&s);
    fill(&s, 3);
    for (int secrets = 0; secrets < 2; secrets++) {
        struct seen seen = {0};
        check_ok(write_to(&s, fs, secrets != 0));
        check_ok(meta_backup_open(fs, path, &backup, &err));
        check_ok(meta_backup_scan(fs, path, &backup, see, &seen));
        check_int(seen.images, 3);
        check_int(seen.hosts, 2);
        check_int(seen.users, 1);
        check_int(seen.results, 0);
        check_int(seen.keys, secrets);
        check_int(seen.password, secrets);
        meta_backup_close(&backup);
    }
    store_close(&s);
    sim_fs_free(fs);
}

static int try_open(struct fs *fs, const char *data, size_t size)
{
    struct meta_backup backup;
    struct err err = {0};
    check_ok(fs_write_file(fs, path, data, size));
    int rv = meta_backup_open(fs, path, &backup, &err);
    check(rv == 0 || err.msg[0] != '\0');
    meta_backup_close(&backup);
    return rv;
}

static void a_damaged_cut_or_foreign_file_is_refused(void **state)
{
    struct store s;
    struct fs *fs = sim_fs_new(1);
    char *data;
    size_t size;
    (void)state;
    store_open(&s);
    fill(&s, 6);
    check_ok(write_to(&s, fs, true));
    check_ok(fs_read_file(fs, path, 1 << 20, &data, &size));
    log_set_sink(quiet, NULL);
    check_ok(try_open(fs, data, size));
    for (size_t i = 8; i < size; i += 61) { /* each byte is under a checksum */
        data[i] = (char)(data[i] ^ 4);
        check(try_open(fs, data, size) != 0);
        data[i] = (char)(data[i] ^ 4);
    }
    for (size_t cut = 0; cut < size; cut += 173) {
        check_code(try_open(fs, data, cut), cut < 8 ? TSR_EINVAL : TSR_ECORRUPT);
    }
    data[8] = 2;
    check_code(try_open(fs, data, size), TSR_ENOTSUP);
    check_code(try_open(fs, "PK\3\4 is something else", 22), TSR_EINVAL);
    check_code(try_open(fs, "", 0), TSR_EINVAL);
    log_set_sink(NULL, NULL);
    free(data);
    store_close(&s);
    sim_fs_free(fs);
}

/* Its last checksum is right, as if it had been written like that. What is inside would not become
 * a store. */
static void a_stream_that_cannot_be_restored_is_refused(void **state)
{
    struct store s;
    struct meta_backup backup;
    struct err err = {0};
    struct fs *fs = sim_fs_new(1);
    uint8_t sum[DIGEST_MAX];
    char *data;
    size_t size;
    (void)state;
    store_open(&s);
    fill(&s, 6);
    check_ok(write_to(&s, fs, true));
    check_ok(meta_backup_open(fs, path, &backup, &err));
    check_ok(fs_read_file(fs, path, 1 << 20, &data, &size));
    log_set_sink(quiet, NULL);
    for (int64_t at = 0; at < backup.stream_bytes; at += 61) {
        char *byte = &data[backup.stream_offset + at];
        *byte = (char)(*byte ^ 4);
        digest_of(DIGEST_SHA256, data, size - 32, sum);
        memcpy(data + size - 32, sum, 32);
        check(try_open(fs, data, size) != 0);
        *byte = (char)(*byte ^ 4);
    }
    log_set_sink(NULL, NULL);
    meta_backup_close(&backup);
    free(data);
    store_close(&s);
    sim_fs_free(fs);
}

static void a_full_disk_and_each_failing_call_are_told(void **state)
{
    struct store s;
    struct fs *fs = sim_fs_new(1);
    (void)state;
    store_open(&s);
    fill(&s, 20);
    sim_fs_limit(fs, 3000);
    check_code(write_to(&s, fs, true), TSR_ENOSPC);
    sim_fs_limit(fs, 0);
    for (unsigned n = 1;; n++) {
        kv_mem_fail_after(s.kv, n);
        int rv = write_to(&s, fs, true);
        bool hit = kv_mem_failed(s.kv);
        kv_mem_fail_after(s.kv, 0);
        check_int(rv != 0, hit);
        if (!hit) {
            break;
        }
    }
    check_int(sim_fs_open_files(fs), 0);
    store_close(&s);
    sim_fs_free(fs);
}

static void without_memory_no_backup_counts_as_whole(void **state)
{
    struct store s;
    struct fs *fs = sim_fs_new(1);
    (void)state;
    if (!heap_can_fail()) {
        sim_fs_free(fs);
        skip();
    }
    store_open(&s);
    fill(&s, 3);
    check_ok(write_to(&s, fs, true));
    bool hit = true;
    for (unsigned n = 0; hit; n++) {
        struct meta_backup backup = {0};
        struct err err = {0};
        heap_fail(n, false);
        int rv = meta_backup_open(fs, path, &backup, &err);
        hit = heap_ok();
        check_code(rv, hit ? TSR_ENOMEM : 0);
        check(hit || backup.point.index == s.index);
        if (rv == 0) {
            meta_backup_close(&backup);
        }
    }
    check_int(sim_fs_open_files(fs), 0);
    store_close(&s);
    sim_fs_free(fs);
}

int main(void)
{
    heap_spare_libraries();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_becomes_the_same_store),
        cmocka_unit_test(what_is_left_out_is_not_in_the_file),
        cmocka_unit_test(a_damaged_cut_or_foreign_file_is_refused),
        cmocka_unit_test(a_stream_that_cannot_be_restored_is_refused),
        cmocka_unit_test(a_full_disk_and_each_failing_call_are_told),
        cmocka_unit_test(without_memory_no_backup_counts_as_whole)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
