/* Which backups `--keep` deletes, and what `backup show` finds. */
#include "cli/backup/backup_prune.h"

#include <stdlib.h>
#include <unistd.h>

#include "cli/backup/backup_facts.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/sys/backup_file.h"
#include "test.h"

enum kind {
    CURRENT,
    STALE,
    OTHER_CLUSTER,
    OTHER_GENERATION,
    BEFORE_RESTORE,
    CUT,
    KIND_COUNT,
    TAKEN_OVER_AT_5
};

static const char *lineage_of(enum kind kind)
{
    if (kind == TAKEN_OVER_AT_5) {
        return "{\"generations\":[{\"id\":\"g3\",\"parent\":\"g1\",\"cause\":\"takeover\","
               "\"index\":5}]}";
    }
    return kind == OTHER_GENERATION ? "{\"generations\":[{\"id\":\"g2\"},{\"id\":\"g1\"}]}"
                                    : "{\"generations\":[{\"id\":\"g1\"}]}";
}

static void put_record(struct buf *out, unsigned db, struct kv_val key, const char *text)
{
    buf_put_u8(out, STREAM_RECORD);
    buf_put_u8(out, (uint8_t)db);
    buf_put_u32(out, (uint32_t)key.size);
    buf_put_u32(out, (uint32_t)strlen(text) + RECORD_CRC_SIZE);
    buf_append(out, key.data, key.size);
    buf_put_u32(out, record_crc(key, text, strlen(text)));
    buf_append(out, text, strlen(text));
}

static long give_all(void *arg, void *out, size_t size)
{
    struct buf *stream = arg;
    size = stream->size;
    memcpy(out, stream->data, size);
    stream->size = 0;
    return (long)size;
}

/* The clock runs backwards: a later index has an earlier time. */
static void write_backup(const char *path, enum kind kind, int index)
{
    uint8_t zeros[48] = {0}, sum[DIGEST_MAX];
    struct buf s = {0};
    struct fs_file *file = NULL;
    int64_t size;
    buf_append(&s, STREAM_MAGIC, STREAM_MAGIC_SIZE);
    buf_put_u32(&s, STREAM_VERSION);
    buf_append(&s, zeros, sizeof(zeros));
    put_record(&s, STREAM_DB_IMAGE, kv_val_of("a", 1), "{\"size\":5}");
    put_record(&s, STREAM_DB_IMAGE, kv_val_of("b", 1), "{\"size\":null}");
    put_record(&s, STREAM_DB_HOST, kv_val_of("1", 1), "{\"state\":\"left\"}");
    put_record(&s, STREAM_DB_HOST, kv_val_of("2", 1), "{\"state\":\"down\"}");
    put_record(&s, STREAM_DB_DIRECTORY, kv_val_of("generation\0current", 18), lineage_of(kind));
    put_record(&s, STREAM_DB_DIRECTORY, kv_val_of("restored\0x", 10),
               kind == BEFORE_RESTORE ? "{\"at\":1}" : "{\"at\":2}");
    put_record(&s, STREAM_DB_DIRECTORY, kv_val_of("user\0u", 6), "{}");
    buf_put_u8(&s, STREAM_END);
    buf_put_u64(&s, 7);
    digest_of(DIGEST_SHA256, s.data, s.size, sum);
    buf_append(&s, sum, 32);
    json_t *head = json_pack("{s:s,s:i,s:i,s:b,s:s}", "cluster_id",
                             kind == OTHER_CLUSTER ? "other" : "ours", "index", index, "made_at",
                             1000 - index, "stale", kind == STALE, "cluster_key", "secret");
    check_ok(fs_open(fs_real(), path, FS_WRITE | FS_CREATE | FS_TRUNC, &file));
    check_ok(backup_file_write(fs_real(), file, head, give_all, &s, &size));
    check_ok(fs_truncate(fs_real(), file, size - (kind == CUT)));
    fs_close(fs_real(), file);
    json_decref(head);
    buf_free(&s);
}

static const char *path_of(const char *dir, int index)
{
    char name[40];
    snprintf(name, sizeof(name), "tessera-%d.backup", 1000 - index);
    return test_path(dir, name);
}

static bool exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static bool prune(const char *dir, const char *newest, size_t keep)
{
    return backup_prune_run(&(struct backup_prune){.retention.keep[KEEP_LAST] = keep}, dir, newest,
                            NULL);
}

static void a_takeover_continues_the_rotation_up_to_its_fork(void **state)
{
    (void)state;
    const char *dir = test_dir();
    write_backup(path_of(dir, 4), OTHER_GENERATION, 4);
    write_backup(path_of(dir, 5), CURRENT, 5);
    write_backup(path_of(dir, 6), CURRENT, 6);
    write_backup(path_of(dir, 9), TAKEN_OVER_AT_5, 9);
    check(prune(dir, path_of(dir, 9), 1));
    check(exists(path_of(dir, 4)));
    check(!exists(path_of(dir, 5)));
    check(exists(path_of(dir, 6)));
}

/* Directories of all kinds of files, whose names and times are in the wrong order. */
static void only_older_backups_of_this_history_are_deleted(void **state)
{
    (void)state;
    enum { FILES = 8 };
    const char *dir = test_dir();
    unsigned seed = 1, deleted = 0;
    for (int round = 0; round < 60; round++) {
        enum kind kinds[FILES];
        int made = rand_r(&seed) % FILES, keep = 1 + rand_r(&seed) % 3, newer = 0;
        for (int i = 0; i < FILES; i++) {
            kinds[i] = rand_r(&seed) % 2 == 0 ? CURRENT : (enum kind)(rand_r(&seed) % KIND_COUNT);
            kinds[i] = i == made && kinds[i] > STALE && kinds[i] != CUT ? CURRENT : kinds[i];
            write_backup(path_of(dir, i), kinds[i], i);
        }
        check_int(prune(dir, path_of(dir, made), (size_t)keep), kinds[made] != CUT);
        for (int i = FILES - 1; i >= 0; i--) {
            bool goes = kinds[made] == CURRENT && kinds[i] <= STALE && newer >= keep;
            check_int(exists(path_of(dir, i)), !goes);
            newer += i <= made && kinds[i] == CURRENT;
            deleted += goes;
        }
    }
    check(deleted > 20);
}

static void two_commands_do_not_delete_each_others_backup(void **state)
{
    (void)state;
    const char *dir = test_dir();
    write_backup(path_of(dir, 1), CURRENT, 7);
    write_backup(path_of(dir, 2), CURRENT, 7);
    check(prune(dir, path_of(dir, 2), 1));
    check(exists(path_of(dir, 1)) && exists(path_of(dir, 2)));
    check(prune(dir, path_of(dir, 1), 1));
    check(prune(dir, path_of(dir, 2), 1));
    check(exists(path_of(dir, 1)) && !exists(path_of(dir, 2)));
}

static void the_operators_own_files_stay_and_links_do_not_count(void **state)
{
    (void)state;
    const char *dir = test_dir();
    write_backup(test_path(dir, "before-upgrade.backup"), CURRENT, 5);
    check_int(symlink("before-upgrade.backup", path_of(dir, 5)), 0);
    write_backup(path_of(dir, 4), CURRENT, 4);
    write_backup(path_of(dir, 9), CURRENT, 9);
    check(prune(dir, path_of(dir, 9), 2));
    check(exists(path_of(dir, 4)));
    check(prune(dir, path_of(dir, 9), 1));
    check(!exists(path_of(dir, 4)) && exists(path_of(dir, 5)));
}

static void the_facts_count_the_records_and_hide_the_key(void **state)
{
    (void)state;
    struct err err = {0};
    json_t *facts = NULL;
    const char *path = path_of(test_dir(), 1);
    write_backup(path, STALE, 3);
    check_ok(backup_facts(fs_real(), path, &facts, &err));
    json_object_del(facts, "history");
    char *text = json_text(facts, NULL);
    check_str(text, "{\"cluster_id\":\"ours\",\"drill\":false,\"generation\":\"g1\",\"hosts\":1,"
                    "\"image_bytes\":5,"
                    "\"images\":2,\"index\":3,\"made_at\":\"1970-01-01T00:00:00Z\","
                    "\"made_at_us\":997,\"name\":null,\"projects\":0,\"secrets\":false,"
                    "\"stale\":true,\"users\":1,\"version\":null,\"whole\":true}");
    free(text);
    json_decref(facts);
}

TEST_MAIN(cmocka_unit_test(a_takeover_continues_the_rotation_up_to_its_fork),
          cmocka_unit_test(only_older_backups_of_this_history_are_deleted),
          cmocka_unit_test(two_commands_do_not_delete_each_others_backup),
          cmocka_unit_test(the_operators_own_files_stay_and_links_do_not_count),
          cmocka_unit_test(the_facts_count_the_records_and_hide_the_key))
