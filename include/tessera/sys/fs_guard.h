/* A file system whose calls cannot hang their caller.
 *
 * Each call runs on a thread of the guard. If it takes longer than the deadline, the caller gets
 * TSR_EIO, and the file system counts as hung: all calls fail at once until every late one has
 * returned. So a late rename or unlink never overtakes a later call. Closing a file never waits.
 *
 * A disk that works off a long queue is busy, and not hung. So the deadline begins again whenever
 * another slow call succeeds. Quick ones prove nothing, because the page cache may answer them.
 *
 * A late read does not touch the caller's buffer. A late write may store wrong bytes, because large
 * buffers are not copied, so discard a file after a failed write. Thread: any. */
#ifndef TESSERA_SYS_FS_GUARD_H
#define TESSERA_SYS_FS_GUARD_H

#include "tessera/sys/fs.h"

/* Calls go straight to @inner until fs_guard_start. NULL: out of memory. */
struct fs *fs_guard_new(struct fs *inner);
/* Files that are open stay valid. Without @threads, the deadline only says which calls are slow. */
int fs_guard_start(struct fs *fs, unsigned threads, uint64_t deadline_ms);
bool fs_guard_hung(struct fs *fs);
/* What has succeeded so far. */
struct fs_progress {
    uint64_t calls;      /* reads, writes and syncs */
    uint64_t slow_calls; /* of any kind, which took over a twentieth of the deadline */
    uint64_t device;     /* as in the last fs_space; 0: unknown */
};
struct fs_progress fs_guard_progress(struct fs *fs);
/* Whether the kernel gave EROFS for the last TSR_EIO. After an error, a file system can be
 * read-only without saying so to fs_space. */
bool fs_guard_read_only(struct fs *fs);

/* Calls that were refused for a reason that is no fault of the disk. */
enum { FS_GUARD_PATH = 1200 };
struct fs_refusals {
    /* the paths of the last call that lacked a permission, or ""; only a rename has two */
    char denied[2][FS_GUARD_PATH];
    bool no_files;   /* the process or the system had too many open files */
    bool over_quota; /* a write exceeded a quota of the file system */
};
/* Returns those since the last such call. */
void fs_guard_take_refusals(struct fs *fs, struct fs_refusals *out);
/* While @full is set, fs_space reports no room. The kernel does not count a user's quota there. */
void fs_guard_set_full(struct fs *fs, bool full);

/* Waits until the open files are closed, at most for the deadline. Then the threads for calls end,
 * and from then on files can only be closed. */
void fs_guard_stop(struct fs *fs);
/* Does not wait for late calls, for which @inner must stay valid. NULL is fine. */
void fs_guard_free(struct fs *fs);

#endif
