/* A metadata store that is killed during a sync, starts on a full disk, and then loses power.
 *
 * After the kill, the newest state may be in the page cache only. The next process builds on the
 * state that it opens, so that one must be durable. Random lives (main.c) meet this sequence too
 * rarely, so this test tries each moment for the kill with each call that can find the disk full.
 */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "disk.h"
#include "tessera/base/log.h"
#include "tessera/sys/kv.h"
#include "test.h"

enum { KILL_CALLS = 8, OPEN_CALLS = 3, CUTS = 16, FOLDER_SIZE = 240 };
static const char *const names[] = {"values"};
static char folder[FOLDER_SIZE];
static unsigned opened_while_full;

static void name_next_folder(void)
{
    static const char *base;
    static unsigned folders;
    base = base != NULL ? base : test_dir();
    (void)snprintf(folder, sizeof(folder), "%.200s/%u", base, ++folders);
}

static void do_nothing(void)
{
}

static void end_at(unsigned calls, enum disk_end how, unsigned seed)
{
    name_next_folder();
    disk_end_at(calls, how, seed, folder, do_nothing);
}

/* The call number @full_at finds the disk full; 0: none does. */
static struct kv *open_store(unsigned full_at)
{
    struct kv *kv = NULL;
    disk_observe(folder);
    disk_fail_at(full_at, 1, ENOSPC);
    int rv = kv_lmdb_open(folder, 1 << 20, names, 1, KV_SYNC_LATE, &kv);
    opened_while_full += rv == 0 && disk_failed();
    disk_fail_at(0, 0, 0);
    if (rv == TSR_ENOSPC) {
        rv = kv_lmdb_open(folder, 1 << 20, names, 1, KV_SYNC_LATE, &kv);
    }
    check_ok(rv);
    return kv;
}

static bool has_change(struct kv *kv)
{
    struct kv_txn *txn;
    struct kv_val value;
    check_ok(kv_begin(kv, false, &txn));
    int rv = kv_get(kv, txn, 0, kv_val_of("key", 3), &value);
    kv_abort(kv, txn);
    check(rv == 0 || rv == TSR_ENOENT);
    return rv == 0;
}

static void change_until_killed(unsigned kill_at)
{
    struct kv_txn *txn;
    name_next_folder();
    check_int(mkdir(folder, 0700), 0);
    struct kv *kv = open_store(0);
    end_at(kill_at, DISK_KILLED, 0);
    check_ok(kv_begin(kv, true, &txn));
    check_ok(kv_put(kv, txn, 0, kv_val_of("key", 3), kv_val_of("value", 5)));
    check_ok(kv_commit(kv, txn));
    kv_close(kv);
    if (!disk_ended()) {
        end_at(0, DISK_KILLED, 0);
    }
}

/* Returns whether the change has survived the kill. */
static bool kill_fill_and_cut(unsigned kill_at, unsigned full_at, unsigned seed)
{
    change_until_killed(kill_at);
    struct kv *kv = open_store(full_at);
    bool survived = has_change(kv);
    end_at(0, DISK_CUT, seed);
    kv_close(kv);

    kv = open_store(0);
    check_int(has_change(kv), survived);
    kv_close(kv);
    return survived;
}

static void what_a_start_on_a_full_disk_finds_survives_a_power_cut(void **state)
{
    (void)state;
    unsigned runs = 0, survived = 0;
    log_set_level(LOG_WARN);
    for (unsigned kill_at = 1; kill_at <= KILL_CALLS; kill_at++) {
        for (unsigned i = 0; i < OPEN_CALLS * CUTS; i++) {
            survived += kill_fill_and_cut(kill_at, 1 + i % OPEN_CALLS, ++runs);
        }
    }
    disk_observe("");
    check(survived > 0 && survived < runs); /* the kills lie on both sides of the sync */
    check(opened_while_full >= runs / OPEN_CALLS);
}

TEST_MAIN(cmocka_unit_test(what_a_start_on_a_full_disk_finds_survives_a_power_cut))
