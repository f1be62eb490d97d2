/* The durable log: segments of checksummed, chained records. The format is described in
 * docs/formats.md. Calls block, and run on the log thread, except that the start-up thread opens
 * the log.
 *
 * A record binds index, term, type, length, a CRC32C, and a chain digest that covers its
 * predecessors. So opening the log finds a lost or replaced record in the middle. It cuts a torn
 * last batch that was never acknowledged. Two things distinguish acknowledged damage from a torn
 * tail:
 *
 * - The high-water mark is a small file with two copies. It is written after each append's sync,
 *   but synced itself only at close, at each new segment and at each truncation. So it is exact
 *   after the process was killed, perhaps older after a power cut, and never ahead of what is
 *   durable.
 * - Each record contains the index up to which the log was durable when the record was written.
 *
 * If either proves that the damaged part was acknowledged, the result is TSR_ECORRUPT with the
 * reason. Every failed write or sync is final: the object then refuses all calls with TSR_EIO.
 *
 * The only exception is a full disk, because preallocated space does not help on a file system that
 * writes each block to a new place. A change that returned TSR_ENOSPC may have been made in part,
 * and nothing of it counts. Try the same change again until it returns 0, or reset or close the
 * log. */
#ifndef CONSENSUS_DISK_DISKLOG_H
#define CONSENSUS_DISK_DISKLOG_H

#include "tessera/base/err.h"
#include "tessera/sys/fs.h"

struct disklog;

struct disklog_entry {
    uint64_t index, term;
    uint8_t type; /* 1 command, 2 barrier, 3 change (as libraft) */
    const void *data;
    size_t size;
};

/* Called for each entry in order while opening. @data is valid during the call. A non-zero result
 * ends the opening. */
typedef int (*disklog_load_cb)(void *arg, const struct disklog_entry *entry);

/* @start_index and @start_term are the snapshot marker's, or 0 and 0 without one. The log must
 * begin at start_index + 1 or earlier, reach at least start_index, and have the same term there. It
 * may contain entries at or below start_index. An absent directory is an empty log and is created.
 * Everything that is reported is durable: what a killed process wrote but did not sync is written
 * again and synced here. TSR_ECORRUPT with one clear sentence; TSR_ENOTSUP: a newer version wrote
 * it; TSR_EIO; TSR_ENOMEM; what @load returned. */
int disklog_open(struct fs *fs, const char *dir, uint64_t segment_bytes, uint64_t start_index,
                 uint64_t start_term, disklog_load_cb load, void *arg, struct disklog **out,
                 struct err *err);
/* writes the high-water mark; if that fails, no harm is done */
void disklog_close(struct disklog *log);
/* 0 when empty and never cut. */
uint64_t disklog_last_index(const struct disklog *log);
/* last_index + 1 when empty, and so 1 for a new log. */
uint64_t disklog_first_index(const struct disklog *log);
/* The term of the last entry, or the one after which the empty log continues. The vote record's
 * term must not be lower (vote.h). */
uint64_t disklog_last_term(const struct disklog *log);
/* Appends consecutive entries (first = last_index + 1) with one write and one sync. Durable on
 * 0. */
int disklog_append(struct disklog *log, const struct disklog_entry *entries, unsigned n);
/* Removes @index and everything after it. Durable on 0. Nothing may be appended before that. */
int disklog_truncate(struct disklog *log, uint64_t index);
/* Entries at or below @index are no longer needed. Removes the segments that contain only such
 * entries. */
int disklog_cut(struct disklog *log, uint64_t index);
/* Empties the log after a snapshot was installed. The next entry will be @index + 1. Durable on 0;
 * a crash leaves the old log or the empty one. */
int disklog_reset(struct disklog *log, uint64_t index, uint64_t term);
/* The same at the start, without opening the old log, whatever its state. An install consists of
 * import, marker_store, disklog_reset and install_remove. If a crash interrupts it, install_load
 * still finds it at the next start, and marker and log may disagree. Then call import,
 * marker_store, disklog_recreate and install_remove, and only then disklog_open. */
int disklog_recreate(struct fs *fs, const char *dir, uint64_t segment_bytes, uint64_t index,
                     uint64_t term);
/* Whether @dir contains any part of a log. Returns an error if that cannot be determined (memory,
 * descriptors). */
int disklog_look(struct fs *fs, const char *dir, bool *there_out);
/* The same; true if it cannot be determined. */
bool disklog_exists(struct fs *fs, const char *dir);
/* While @hold is set, every change returns TSR_ENOSPC and does nothing. It is set when the vote
 * found no room, because the vote must be durable before entries of its term are. Log thread. */
void disklog_hold(struct disklog *log, bool hold);
/* Bytes on disk. */
uint64_t disklog_bytes(const struct disklog *log);
/* Whether one more segment is preallocated, as far as we know. Log thread. */
bool disklog_spare(const struct disklog *log);
/* Whether one more segment is preallocated (false when the disk is full). Tries to make it if it is
 * missing, so a later call notices when there is room again. Log thread. */
bool disklog_has_spare(struct disklog *log);
/* Gives the room of the spare segment back to the file system. False: there was none to give. */
bool disklog_drop_spare(struct disklog *log);

#endif
