/* The order of a directory's backups: which ones `--keep` deletes, and which one `restore` takes.
 */
#include "agents/backup/backup_prune.h"

#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_order.h"
#include "cli/backup/restore_choice.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/backup_file.h"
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

struct made {
    enum kind kind;
    int index, restores;
    int64_t at_us;
    bool by_older_release; /* it names no other backup */
    const char
        *images; /* NULL, or words of three letters: the id, the owner, and the server or - */
};

static size_t put_images(struct buf *out, const char *words)
{
    size_t count = words != NULL ? (strlen(words) + 1) / 4 : 0;
    for (size_t i = 0; i < count; i++) {
        const char *word = words + 4 * i;
        char text[300], key[] = {'c', word[0]};
        snprintf(text, sizeof(text),
                 "{\"id\":\"00000000-0000-4000-8000-0000000001%02x\",\"manifest\":\"%064d\","
                 "\"owner\":\"%c\",\"props\":{\"%s\":\"%c\"}}",
                 (unsigned)word[0], 1, word[1], word[2] != '-' ? "instance_uuid" : "other",
                 word[2]);
        put_record(out, STREAM_DB_IMAGE, kv_val_of(key, sizeof(key)), text);
    }
    return count;
}

static void write_file(const char *path, struct made m, json_t *follows)
{
    uint8_t zeros[48] = {0}, sum[DIGEST_MAX];
    char restored[32];
    struct buf s = {0};
    struct fs_file *file = NULL;
    int64_t size;
    snprintf(restored, sizeof(restored), "{\"at\":%d}", m.kind == BEFORE_RESTORE ? -1 : m.restores);
    buf_append(&s, STREAM_MAGIC, STREAM_MAGIC_SIZE);
    buf_put_u32(&s, STREAM_VERSION);
    buf_append(&s, zeros, sizeof(zeros));
    put_record(&s, STREAM_DB_IMAGE, kv_val_of("a", 1),
               "{\"id\":\"00000000-0000-4000-8000-00000000000a\",\"size\":5}");
    put_record(&s, STREAM_DB_IMAGE, kv_val_of("b", 1),
               "{\"id\":\"00000000-0000-4000-8000-00000000000b\",\"size\":null}");
    size_t more = put_images(&s, m.images);
    put_record(&s, STREAM_DB_HOST, kv_val_of("1", 1), "{\"state\":\"left\"}");
    put_record(&s, STREAM_DB_HOST, kv_val_of("2", 1), "{\"state\":\"down\"}");
    put_record(&s, STREAM_DB_DIRECTORY, kv_val_of("generation\0current", 18), lineage_of(m.kind));
    put_record(&s, STREAM_DB_DIRECTORY, kv_val_of("restored\0x", 10), restored);
    put_record(&s, STREAM_DB_DIRECTORY, kv_val_of("user\0u", 6), "{}");
    buf_put_u8(&s, STREAM_END);
    buf_put_u64(&s, 7 + more);
    digest_of(DIGEST_SHA256, s.data, s.size, sum);
    buf_append(&s, sum, 32);
    json_auto_t *head = json_pack("{s:s,s:i,s:I,s:b,s:s,s:O*}", "cluster_id",
                                  m.kind == OTHER_CLUSTER ? "other" : "ours", "index", m.index,
                                  "made_at", (json_int_t)m.at_us, "stale", m.kind == STALE,
                                  "cluster_key", "secret", "follows", follows);
    check_ok(fs_open(fs_real(), path, FS_WRITE | FS_CREATE | FS_TRUNC, &file));
    check_ok(backup_file_write(fs_real(), file, head, give_all, &s, &size));
    check_ok(fs_truncate(fs_real(), file, size - (m.kind == CUT)));
    fs_close(fs_real(), file);
    buf_free(&s);
}

static json_t *list(const char *dir)
{
    json_t *backups = NULL;
    check_ok(backup_order_list(dir, &backups, &(struct err){0}));
    return backups;
}

/* As the command does it, which has seen the backups @earlier. */
static void write_after(const json_t *earlier, const char *path, struct made m)
{
    json_auto_t *facts = NULL;
    write_file(path, m, NULL);
    (void)backup_facts(fs_real(), path, &facts, &(struct err){0});
    if (!m.by_older_release) {
        json_auto_t *follows = backup_order_predecessors(earlier, facts);
        write_file(path, m, follows);
    }
}

static void write_into(const char *dir, const char *path, struct made m)
{
    json_auto_t *earlier = list(dir);
    write_after(earlier, path, m);
}

/* The clock runs backwards: a later index has an earlier time. */
static void write_backup(const char *path, enum kind kind, int index)
{
    char_auto_t *copy = strdup(path);
    write_into(dirname(copy), path,
               (struct made){.kind = kind, .index = index, .at_us = 1000 - index});
}

static const char *path_of(const char *dir, int index)
{
    char name[40];
    snprintf(name, sizeof(name), "tessera-20270101T%06dZ.backup", 1000 - index);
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

static void each_new_snapshot_excuses_one_of_its_series(void **state)
{
    (void)state;
    static const struct {
        const char *images[3]; /* the oldest backup, and the two that are kept */
        bool spared;
    } rows[] = {
        {{"1pa 2pb 3pc", "4pa 5pb 6pc", "7pa 8pb 9pc"}, false}, /* a rotation */
        {{"1pa 2pa 3pa", "4pa", "5pa"}, false},
        {{"1pa 2pa 3pa", "4pa", "4pa"}, true},      /* one successor counts once */
        {{"1pa 2pa 3pa", "3pa", "3pa"}, true},      /* a survivor is no successor */
        {{"1pa 2pb 3pc", "", "4pa 5pa 6pa"}, true}, /* only one server goes on */
        {{"1pa 2pb 3pc", "", "4qa 5qb 6qc"}, true}, /* another owner */
        {{"1p- 2p- 3p-", "", "4p- 5p- 6p-"}, true}, /* no snapshots */
        {{"1p- 2p- 3pa", "4pa", "5pa 6pa"}, true},
    };
    for (size_t row = 0; row < array_len(rows); row++) {
        const char *dir = test_dir();
        for (int i = 0; i < 3; i++) {
            write_into(
                dir, path_of(dir, i),
                (struct made){.index = i + 1, .at_us = i + 1, .images = rows[row].images[i]});
        }
        check(prune(dir, path_of(dir, 2), 2));
        check_int(exists(path_of(dir, 0)), rows[row].spared);
    }
}

static void the_snapshots_of_an_older_backup_excuse_nothing(void **state)
{
    (void)state;
    static const char *const images[] = {"1pa 2pb", "3pa 4pb", ""};
    const char *dir = test_dir();
    for (int i = 0; i < 3; i++) {
        int64_t day = i > 0;
        write_into(dir, path_of(dir, i),
                   (struct made){.index = i + 1,
                                 .at_us = day * 86400 * 1000000 + i + 1,
                                 .images = images[i]});
    }
    struct backup_prune rules = {.retention.keep[KEEP_DAILY] = 2};
    check(backup_prune_run(&rules, dir, path_of(dir, 2), NULL));
    check(exists(path_of(dir, 1)));
    check_int(rules.spared_images, 2);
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
            (void)unlink(path_of(dir, i));
        }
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
    write_backup(path_of(dir, 1), CURRENT, 6);
    json_auto_t *earlier = list(dir);
    write_after(earlier, path_of(dir, 2), (struct made){.index = 7, .at_us = 1});
    write_after(earlier, path_of(dir, 3), (struct made){.index = 7, .at_us = 2});
    check(prune(dir, path_of(dir, 2), 1));
    check(prune(dir, path_of(dir, 3), 1));
    check(!exists(path_of(dir, 1)));
    check(exists(path_of(dir, 2)) && exists(path_of(dir, 3)));
    write_backup(path_of(dir, 4), CURRENT, 7);
    check(prune(dir, path_of(dir, 4), 1));
    check(!exists(path_of(dir, 2)) && !exists(path_of(dir, 3)));
}

static bool is_branched(const char *dir)
{
    json_auto_t *backups = list(dir);
    return backup_order_is_branched(backups);
}

static const char *restored_from(const char *path)
{
    static char chosen[USER_FILE_ROOM];
    struct backup_dir dir = {.lock = -1};
    check(str_copy(dir.path, sizeof(dir.path), path));
    check_int(restore_choice_make(&dir, NULL, true, chosen), 0);
    return chosen;
}

static void backups_of_an_older_release_branch_where_log_and_clock_disagree(void **state)
{
    (void)state;
    static const int indexes[] = {10, 70, 15};
    const char *dir = test_dir();
    for (int i = 0; i < 3; i++) {
        check(!is_branched(dir));
        write_into(dir, path_of(dir, i),
                   (struct made){.index = indexes[i], .at_us = i, .by_older_release = true});
    }
    check(is_branched(dir));
    check(prune(dir, restored_from(dir), 1));
    check(!exists(path_of(dir, 0)));
    check(exists(path_of(dir, 1)) && exists(path_of(dir, 2)));
    write_backup(path_of(dir, 3), CURRENT, 16);
    check(!is_branched(dir));
}

static void an_older_release_continues_the_line_if_log_and_clock_agree(void **state)
{
    (void)state;
    const char *dir = test_dir();
    write_into(dir, path_of(dir, 1), (struct made){.index = 10, .at_us = 1});
    write_into(dir, path_of(dir, 2),
               (struct made){.index = 9, .at_us = 2, .by_older_release = true});
    check(is_branched(dir));
    write_into(dir, path_of(dir, 3),
               (struct made){.index = 10, .at_us = 3, .by_older_release = true});
    check(!is_branched(dir));
    check_str(restored_from(dir), path_of(dir, 3));
}

static void names_outrank_log_and_clock(void **state)
{
    (void)state;
    const char *dir = test_dir();
    write_into(dir, path_of(dir, 1),
               (struct made){.index = 70, .at_us = 70, .by_older_release = true});
    write_into(dir, path_of(dir, 2), (struct made){.index = 10, .at_us = 10});
    check_str(restored_from(dir), path_of(dir, 2));
    write_into(dir, path_of(dir, 3),
               (struct made){.index = 20, .at_us = 20, .by_older_release = true});
    check(!is_branched(dir));
    check_str(restored_from(dir), path_of(dir, 3));
}

static void a_stale_backup_follows_none_that_is_ahead_of_it(void **state)
{
    (void)state;
    const char *dir = test_dir();
    write_into(dir, path_of(dir, 1), (struct made){.index = 20, .at_us = 1});
    write_into(dir, path_of(dir, 2), (struct made){.kind = STALE, .index = 19, .at_us = 2});
    check_str(restored_from(dir), path_of(dir, 1));
    write_into(dir, path_of(dir, 3), (struct made){.kind = STALE, .index = 21, .at_us = 3});
    check_str(restored_from(dir), path_of(dir, 3));
    check(prune(dir, path_of(dir, 3), 1));
    check(exists(path_of(dir, 1)));
}

static void more_backups_than_a_head_can_name_stay_in_one_branch(void **state)
{
    (void)state;
    enum { COUNT = 600 };
    json_auto_t *backups = json_array();
    for (int i = 0; i < COUNT; i++) {
        json_t *facts = json_pack("{s:b,s:s,s:o,s:i}", "whole", true, "cluster_id", "ours",
                                  "digest", json_sprintf("%064d", i), "made_at_us", COUNT - i);
        json_object_set_new(facts, "follows", backup_order_predecessors(backups, facts));
        check(json_array_size(json_arr(facts, "follows")) <= 500);
        json_array_insert_new(backups, 0, facts);
    }
    json_auto_t *sorted = json_copy(backups);
    backup_order_sort(sorted);
    check(json_equal(sorted, backups));
    check(!backup_order_is_branched(sorted));
}

/* --- a site's life -------------------------------------------------------------------------- */

enum { LIFE_STEPS = 30 };
static const int64_t day_us = INT64_C(86400) * 1000000;

struct life {
    unsigned seed;
    const char *dir;
    struct made now, snapshot;
    struct made made[LIFE_STEPS]; /* in the true order */
    int count;
    int last_current; /* the last one that is not stale */
};

static int pick(struct life *l, int choices)
{
    return rand_r(&l->seed) % choices;
}

static void let_a_day_pass(struct life *l)
{
    l->now.index += pick(l, 3) * pick(l, 30);
    l->now.at_us += day_us;
    switch (pick(l, 8)) {
    case 0:
        l->snapshot = l->now;
        break;
    case 1: /* the hosts are reverted */
        l->now.index = l->snapshot.index;
        l->now.restores = l->snapshot.restores;
        break;
    case 2: /* any backup is restored */
        l->now.index = l->made[pick(l, l->count + 1)].index + 1;
        l->now.restores = l->count + 1;
        break;
    case 3: /* the clock is set, rightly or wrongly */
        l->now.at_us = pick(l, 30000) * day_us + l->count;
        break;
    default:
        break;
    }
}

/* An older release cannot record its place, so one of its backups is not mistaken for an earlier
 * one only if the log or the clock has gone on. */
static bool older_release_is_safe(const struct life *l)
{
    for (int i = 0; i < l->count; i++) {
        if (l->made[i].by_older_release && l->made[i].index >= l->now.index &&
            l->made[i].at_us > l->now.at_us) {
            return false;
        }
    }
    return true;
}

static void make_backup(struct life *l)
{
    struct made m = l->now;
    int how = l->count > 0 ? pick(l, 8) : -1;
    m.by_older_release = how == 0 && older_release_is_safe(l);
    if (how == 1) {
        m.kind = STALE;
        m.index -= pick(l, m.index + 1);
    } else {
        l->last_current = l->count;
    }
    write_into(l->dir, path_of(l->dir, l->count), m);
    l->made[l->count++] = m;
}

static void check_restore(const struct life *l)
{
    const struct made *last = &l->made[l->count - 1];
    const char *path = path_of(l->dir, l->count - 1);
    if (last->kind == CURRENT && !last->by_older_release) {
        check_str(restored_from(l->dir), path);
        check(!is_branched(l->dir));
    } else if (!is_branched(l->dir)) { /* otherwise the operator is shown the choice */
        check_str(restored_from(l->dir), path);
    }
}

/* Returns how many were deleted. */
static size_t check_prune(struct life *l)
{
    json_auto_t *deleted = json_array(), *before = list(l->dir);
    struct backup_prune rules = {.deleted = deleted};
    for (enum retention_rule rule = 0; rule < KEEP_RULES; rule++) {
        rules.retention.keep[rule] = (size_t)pick(l, 3);
    }
    const char *newest = test_path(l->dir, json_str(json_array_get(before, 0), "file"));
    check(backup_prune_run(&rules, l->dir, newest, NULL));
    check(exists(path_of(l->dir, l->count - 1)));
    check(exists(path_of(l->dir, l->last_current)));
    for (size_t i = 0; i < json_array_size(before); i++) {
        const json_t *backup = json_array_get(before, i);
        if (json_bool(backup, "ends_branch", false)) {
            check(exists(test_path(l->dir, json_str(backup, "file"))));
        }
    }
    return json_array_size(deleted);
}

static void
the_last_backup_is_restored_and_kept_through_reverts_restores_and_wrong_clocks(void **state)
{
    (void)state;
    size_t deleted = 0, branched = 0;
    const char *dir = test_dir();
    for (unsigned seed = 1; seed <= 25; seed += test_stride()) {
        struct life l = {.seed = seed, .dir = dir, .now.at_us = 20000 * day_us};
        while (l.count < LIFE_STEPS) {
            let_a_day_pass(&l);
            make_backup(&l);
            check_restore(&l);
            branched += is_branched(dir);
            deleted += check_prune(&l);
            check_restore(&l);
        }
        for (int i = 0; i < l.count; i++) {
            (void)unlink(path_of(dir, i));
        }
    }
    check(deleted > 100 / test_stride());
    check(branched > 20 / test_stride());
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
    check_int(strlen(json_str(facts, "digest")), 64);
    json_object_del(facts, "digest");
    char *text = json_text(facts, NULL);
    check_str(
        text,
        "{\"cluster_id\":\"ours\",\"drill\":false,\"follows\":[],\"generation\":\"g1\",\"hosts\":1,"
        "\"image_bytes\":5,"
        "\"images\":2,\"index\":3,\"made_at\":\"1970-01-01T00:00:00Z\","
        "\"made_at_us\":997,\"name\":null,\"projects\":0,\"secrets\":false,"
        "\"stale\":true,\"users\":1,\"version\":null,\"whole\":true}");
    free(text);
    json_decref(facts);
}

TEST_MAIN(cmocka_unit_test(each_new_snapshot_excuses_one_of_its_series),
          cmocka_unit_test(the_snapshots_of_an_older_backup_excuse_nothing),
          cmocka_unit_test(a_takeover_continues_the_rotation_up_to_its_fork),
          cmocka_unit_test(only_older_backups_of_this_history_are_deleted),
          cmocka_unit_test(two_commands_do_not_delete_each_others_backup),
          cmocka_unit_test(backups_of_an_older_release_branch_where_log_and_clock_disagree),
          cmocka_unit_test(an_older_release_continues_the_line_if_log_and_clock_agree),
          cmocka_unit_test(names_outrank_log_and_clock),
          cmocka_unit_test(a_stale_backup_follows_none_that_is_ahead_of_it),
          cmocka_unit_test(more_backups_than_a_head_can_name_stay_in_one_branch),
          cmocka_unit_test(
              the_last_backup_is_restored_and_kept_through_reverts_restores_and_wrong_clocks),
          cmocka_unit_test(the_operators_own_files_stay_and_links_do_not_count),
          cmocka_unit_test(the_facts_count_the_records_and_hide_the_key))
