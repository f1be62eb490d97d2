/* A disk that does not say how long a store's file is. fstat is replaced for this whole program. */
#include "test.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "tessera/base/log.h"
#include "tessera/sys/kv.h"

/* The call of this thread that fails; 0: none. The thread that syncs a store calls fstat, too. */
static _Thread_local unsigned fail_in;

int fstat(int fd, struct stat *out)
{
    if (fail_in > 0 && --fail_in == 0) {
        errno = EIO;
        return -1;
    }
    return fstatat(fd, "", out, AT_EMPTY_PATH);
}

static unsigned warnings;

static void count_warnings(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)line;
    warnings += level <= LOG_WARN;
}

static int open_store(const char *path, enum kv_sync_mode mode, struct kv **out)
{
    static const char *const names[] = {"one"};
    return kv_lmdb_open(path, 1 << 20, names, 1, mode, out);
}

/* It is no reason to believe that the file is short, and the store damaged. */
static void an_unknown_length_is_an_error_and_no_damage(void **state)
{
    (void)state;
    static const enum kv_sync_mode modes[] = {KV_SYNC_EACH, KV_SYNC_LATE};
    for (size_t i = 0; i < array_len(modes); i++) {
        const char *path = test_dir();
        struct kv *kv;
        struct kv_txn *txn;
        unsigned refused = 0, n = 0;
        bool failed;
        check_ok(open_store(path, modes[i], &kv));
        check_ok(kv_begin(kv, true, &txn));
        check_ok(kv_put(kv, txn, 0, kv_val_of("a", 1), kv_val_of("b", 1)));
        check_ok(kv_commit(kv, txn));
        kv_close(kv);
        log_set_sink(count_warnings, NULL);
        do {
            fail_in = ++n;
            int rv = open_store(path, modes[i], &kv);
            failed = fail_in == 0;
            fail_in = 0;
            if (rv == 0) {
                kv_close(kv);
            } else {
                check_code(rv, TSR_EIO);
                refused++;
            }
        } while (failed);
        log_set_sink(NULL, NULL);
        check(refused > 0);
        check_int(warnings, 0);
    }
}

TEST_MAIN(cmocka_unit_test(an_unknown_length_is_an_error_and_no_damage))
