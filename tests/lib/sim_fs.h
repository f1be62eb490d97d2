/* A file system in memory, for tests and for the cluster simulator. It forgets what was not synced,
 * tears, loses, misdirects and damages writes, and fails calls on request. One object is one host's
 * disk. It is deterministic: the same calls with the same seeds give the same results.
 *
 * What a power cut leaves:
 *
 * - File contents: everything that fs_sync of that file covered. Each later write, truncate and
 *   allocate is kept, dropped or torn (in sectors of 512 bytes), as mode and seed say, each on
 *   its own. So writes are also reordered.
 * - Names (create, rename, unlink, mkdir): everything that fs_sync_dir of that directory
 *   covered. Later operations are kept up to some point and dropped from there on, in the order
 *   in which they were made. fs_sync of a new file does not make its name durable.
 * - A failed sync: each write that it should have covered is either durable or never will be,
 *   although reads still show it. So a second sync that succeeds proves nothing.
 *
 * Paths have components separated by '/'. "/a" and "a" are the same. The root exists from the
 * start. Life: sim_fs_new -> use, crash, use ... -> sim_fs_free (closes what is open). Thread: one
 * at a time. */
#ifndef TESSERA_TESTS_SIM_FS_H
#define TESSERA_TESTS_SIM_FS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/sys/fs.h"

struct fs *sim_fs_new(uint64_t seed);
void sim_fs_free(struct fs *fs);
/* Files get their times from this clock. Without one, the times only grow. */
void sim_fs_clock(struct fs *fs, uint64_t (*now_ns)(void *arg), void *arg);

/* --- crashes ---------------------------------------------------------------------------------- */

enum sim_fs_crash_mode {
    SIM_FS_KILL,   /* only the process ends, and files stay as they look */
    SIM_FS_DROP,   /* power: nothing unsynced survives */
    SIM_FS_KEEP,   /* power: everything unsynced survives, except lost and misdirected writes */
    SIM_FS_RANDOM, /* power: as the seed says */
};
/* Open handles become stale: every use returns TSR_EIO, and they must still be closed. Requests
 * made with sim_fs_fail and sim_fs_stop end. */
void sim_fs_crash(struct fs *fs, uint64_t seed, enum sim_fs_crash_mode mode);

/* @to becomes what @from shows, durably: a snapshot, or its rollback. Open handles become stale. */
void sim_fs_copy(struct fs *to, struct fs *from);

/* --- failing calls ---------------------------------------------------------------------------- */

enum sim_fs_call {
    SIM_FS_OPEN = 1,
    SIM_FS_READ = 2,
    SIM_FS_WRITE = 4,
    SIM_FS_SYNC = 8,
    SIM_FS_RESIZE = 16, /* truncate, allocate */
    SIM_FS_STAT = 32,   /* fstat, stat, list, space */
    SIM_FS_NAME = 64,   /* rename, unlink, mkdir */
    SIM_FS_SYNC_DIR = 128,
    SIM_FS_ANY = 255,
};
#define SIM_FS_FOREVER UINT64_MAX
/* Lets @after calls of @kinds succeed, and then fails @times of them with @code. A failing write
 * may have written a part (whole sectors, as when the disk is full). There is one such request at a
 * time, and @times 0 withdraws it. */
void sim_fs_fail(struct fs *fs, unsigned kinds, uint64_t after, int code, uint64_t times);
/* Such a request: each read of a file whose path contains @part fails with TSR_EIO. */
void sim_fs_fail_reads(struct fs *fs, const char *part);
/* The machine stops: after @after further calls every call fails with TSR_EIO and has no effect,
 * until sim_fs_crash. */
void sim_fs_stop(struct fs *fs, uint64_t after);
/* Whether a request of sim_fs_fail or sim_fs_stop has had an effect. */
bool sim_fs_failed(const struct fs *fs);
/* How many calls of these kinds have succeeded so far. */
uint64_t sim_fs_calls(const struct fs *fs, unsigned kinds);
/* Unmounts the disk: no path exists any more, but open files stay. Also ends with a crash. */
void sim_fs_away(struct fs *fs, bool away);
/* Limits the bytes in files; TSR_ENOSPC above. 0 = no limit. */
void sim_fs_limit(struct fs *fs, int64_t bytes);
/* Without a limit the disk says that it has room for @bytes in all, but enforces nothing. With or
 * without one, it is larger by @others, which the files of other programs take. */
void sim_fs_size(struct fs *fs, int64_t bytes, int64_t others);
/* Each write goes to a new place, as on btrfs and ZFS. So it needs free space of its own size even
 * if the file has space already. */
void sim_fs_copy_on_write(struct fs *fs, bool on);

/* --- slow disk -------------------------------------------------------------------------------- */

/* How long each call of these kinds takes from now on. A simulator asks after each job how long it
 * has taken. */
void sim_fs_latency(struct fs *fs, unsigned kinds, uint64_t us);
uint64_t sim_fs_take_time(struct fs *fs); /* sum in us since the last call */

/* --- damage ----------------------------------------------------------------------------------- */

/* Changes bits of one byte, both in the visible file and on the disk. False: there is no such file
 * or byte. */
bool sim_fs_flip(struct fs *fs, const char *path, int64_t offset, uint8_t mask);
/* Damages a file durably, as another program would, so that its times change or it is gone. @at is
 * the byte that changes, or the new size. False: there is no such file or byte. */
enum sim_fs_tamper { SIM_FS_OVERWRITE, SIM_FS_CUT, SIM_FS_REMOVE };
bool sim_fs_tamper(struct fs *fs, const char *path, enum sim_fs_tamper how, size_t at);
/* From now on the file cannot be read (TSR_EIO), even after a rename. False: there is no such
 * file. */
bool sim_fs_bad_sector(struct fs *fs, const char *path);
/* The next write to a file whose name contains @part is acknowledged and visible, but never reaches
 * the disk (SIM_FS_LOST), or reaches it @shift bytes further on (SIM_FS_MISDIRECTED). This shows
 * after a power cut or sim_fs_drop_caches. */
enum sim_fs_bad_write { SIM_FS_LOST, SIM_FS_MISDIRECTED };
void sim_fs_bad_write(struct fs *fs, const char *part, enum sim_fs_bad_write kind, int64_t shift);
/* Whether that write has happened. */
bool sim_fs_bad_write_made(const struct fs *fs);
void sim_fs_bad_write_cancel(struct fs *fs);
/* Shows what is on the disk, except where unsynced data covers it. */
void sim_fs_drop_caches(struct fs *fs);

/* --- looking ---------------------------------------------------------------------------------- */

/* Whether the file exists. This never fails on request, and also sees an unmounted disk. */
bool sim_fs_has(struct fs *fs, const char *path);
/* The same, and the file can be read and has exactly these bytes; @durably: after a power cut, too.
 */
bool sim_fs_holds(struct fs *fs, const char *path, const void *data, size_t size, bool durably);
/* What the file has now, until the next call that changes the disk. NULL: there is none. */
const void *sim_fs_peek(struct fs *fs, const char *path, size_t *size_out);
/* How many files at any depth below @dir hold these bytes in that sense. @data NULL: all. */
unsigned sim_fs_count(struct fs *fs, const char *dir, const void *data, size_t size);
/* Calls @cb within each successful call of these kinds. @cb must not change the disk. */
enum sim_fs_event {
    SIM_FS_WAS_READ,
    SIM_FS_WILL_UNLINK,
    SIM_FS_WILL_CHANGE,  /* bytes that the file has are overwritten or cut off */
    SIM_FS_WILL_REPLACE, /* a rename begins: with its new path, whether or not that exists */
    SIM_FS_WILL_MOVE,    /* then with its old path */
    SIM_FS_WAS_MOVED,    /* and afterwards with the new one */
};
typedef void (*sim_fs_watch_cb)(void *arg, enum sim_fs_event event, const char *path);
void sim_fs_watch(struct fs *fs, sim_fs_watch_cb cb, void *arg);
uint64_t sim_fs_used(const struct fs *fs);         /* bytes in files */
struct fs_space sim_fs_space(const struct fs *fs); /* as fs_space, but it never fails */
unsigned sim_fs_open_files(const struct fs *fs);

#endif
