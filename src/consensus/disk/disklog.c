/* The durable log.
 *
 * An append encodes all entries into one buffer, writes it after the last record of the last
 * segment, syncs, and notes the new end in the high-water mark. When the segment is full, the mark
 * is forced to disk and a new segment is made. The spare segment (preallocated zeros) gets its
 * header, is synced and renamed, and the directory is synced. Then the next spare is made.
 *
 * Truncation and reset first force a mark that announces them. After a crash the next open finishes
 * them, and ignores what the half-done work left behind. They overwrite with zeros and never change
 * a file's size. So they need no space on a full disk, and a wrong size always means damage.
 *
 * After any failed call to the disk the object refuses everything (`failed`), because nobody knows
 * what reached the disk; the next open finds out. A missing spare is no failure. Nor is a full disk
 * (`no_room`): the change is made again from its beginning, and overwrites what the first attempt
 * may have written. After a failed sync the page cache proves nothing, so a repeated change never
 * relies on what it reads after the end of the log. */
#include "consensus/disk/disklog_private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"

enum { BUFFER_KEPT_MAX = 4 * 1024 * 1024 };

/* Notes how a change ended. */
static int ended(struct disklog *log, int rv)
{
    log->no_room = rv == TSR_ENOSPC;
    log->failed = rv != 0 && !log->no_room;
    return rv;
}

void disklog_close(struct disklog *log)
{
    if (!log) {
        return;
    }
    if (!log->failed && log->mark.file) {
        (void)highmark_force(&log->mark);
    }
    disklog_free(log);
}

/* --- changes ---------------------------------------------------------------------------------- */

/* How many of @entries fit after the last record; *bytes_out is the room that they take. */
static unsigned fitting(const struct disklog *log, const struct disklog_entry *entries, unsigned n,
                        size_t *bytes_out)
{
    size_t room = disklog_last(log)->bytes - log->at.offset, bytes = 0;
    unsigned k = 0;
    for (; k < n; k++) {
        size_t size = segment_record_size(entries[k].size);
        if (size > room - bytes) {
            break;
        }
        bytes += size;
    }
    *bytes_out = bytes;
    return k;
}

static int write_run(struct disklog *log, const struct disklog_entry *entries, unsigned n,
                     size_t bytes)
{
    struct segment_at at = log->at;
    uint64_t durable = log->at.index;
    buf_clear(&log->batch);
    int rv = buf_reserve(&log->batch, bytes);
    if (rv != 0) {
        return rv;
    }
    uint8_t *p = (uint8_t *)log->batch.data;
    for (unsigned i = 0; i < n; i++) {
        tsr_assert(entries[i].index == at.index + 1 && entries[i].term >= at.term);
        tsr_assert(entries[i].term > 0 && entries[i].type >= 1 && entries[i].type <= 3);
        p += segment_record_encode(p, &entries[i], durable, &at);
    }
    rv = fs_pwrite(log->fs, log->file, log->batch.data, bytes, (int64_t)log->at.offset);
#ifndef TSR_BREAK_LOG_SYNC
    if (rv == 0) {
        rv = fs_sync(log->fs, log->file);
    }
#endif
    if (log->batch.capacity > BUFFER_KEPT_MAX) {
        buf_free(&log->batch);
    }
    if (rv != 0) {
        return rv;
    }
    log->at = at;
    disklog_mark_here(log, HIGHMARK_IDLE);
    return highmark_note(&log->mark);
}

static int roll(struct disklog *log, const struct disklog_entry *next)
{
    uint64_t need = SEGMENT_HEADER_SIZE + segment_record_size(next->size);
    if (need > SEGMENT_BYTES_MAX) {
        return TSR_ETOOBIG;
    }
    int rv = highmark_force(&log->mark);
    return rv != 0
               ? rv
               : disklog_add_segment(log, need > log->segment_bytes ? need : log->segment_bytes);
}

/* The last append found no room. What it made durable is not written twice. Its mark may be
 * missing, and so may the open file if a new segment could not be made. */
static int append_again(struct disklog *log, const struct disklog_entry **entries, unsigned *n)
{
    int rv = 0;
    if (log->mark.file && log->mark.work == HIGHMARK_RESETTING) {
        rv = highmark_force(&log->mark); /* this allows the disk to say that it is done */
        if (rv == 0) {
            rv = disklog_finish_reset(log);
        }
    } else if (log->mark.file && !log->file) {
        rv = disklog_open_last(log);
    }
    for (; *n > 0 && (*entries)->index <= log->at.index; (*n)--) {
        (*entries)++;
    }
    return rv != 0 || !log->mark.file ? rv : highmark_note(&log->mark);
}

int disklog_append(struct disklog *log, const struct disklog_entry *entries, unsigned n)
{
    if (log->failed || log->held) {
        return log->failed ? TSR_EIO : TSR_ENOSPC;
    }
    int rv = log->no_room ? append_again(log, &entries, &n) : 0;
    if (rv == 0 && n > 0 && !log->mark.file) {
        rv = disklog_reset_to(log, 0, 0);
    }
    while (rv == 0 && n > 0) {
        size_t bytes;
        unsigned k = fitting(log, entries, n, &bytes);
        rv = k > 0 ? write_run(log, entries, k, bytes) : roll(log, entries);
        entries += k;
        n -= k;
    }
    return ended(log, rv);
}

/* Reads the segment that contains @index again, to find where its predecessor ends. */
static int locate(struct dl_loading *l, uint64_t index)
{
    struct disklog *log = l->log;
    size_t i = log->count - 1;
    while (i > 0 && log->segments[i].first > index) {
        i--;
    }
    struct segment_header h;
    int rv = disklog_read(l, &log->segments[i]);
    if (rv != 0) {
        return rv;
    }
    if (!segment_header_decode(l->data, l->size, &h) || h.first != log->segments[i].first) {
        return TSR_ECORRUPT;
    }
    log->at.index = h.first - 1;
    log->at.term = h.prev_term;
    log->at.chain = h.prev_chain;
    log->at.offset = SEGMENT_HEADER_SIZE;
    return segment_walk(l->data, l->size, index - 1, &log->at, NULL, NULL, &rv) == SEGMENT_LIMIT
               ? 0
               : TSR_ECORRUPT;
}

/* log->at is where the log must end. */
static int truncate_here(struct dl_loading *l)
{
    struct disklog *log = l->log;
    size_t used = log->cutting ? l->size : segment_used(l->data, l->size);
    log->cutting = true;
    disklog_mark_here(log, HIGHMARK_CUTTING);
    int rv = highmark_force(&log->mark);
    size_t before = log->count;
    while (rv == 0 && disklog_last(log)->first > log->at.index + 1) {
        rv = disklog_pop(log);
    }
    if (rv == 0 && log->count < before) {
        rv = fs_sync_dir(log->fs, log->dir);
    }
    if (rv == 0) {
        rv = disklog_open_last(log);
    }
    if (rv == 0) {
        rv = disklog_write_zeros(log, log->at.offset, used);
    }
    if (rv == 0) {
        rv = fs_sync(log->fs, log->file);
    }
    if (rv == 0) {
        disklog_mark_here(log, HIGHMARK_IDLE);
        rv = highmark_force(&log->mark);
    }
    log->cutting = rv != 0;
    return rv;
}

int disklog_truncate(struct disklog *log, uint64_t index)
{
    if (log->failed || log->held) {
        return log->failed ? TSR_EIO : TSR_ENOSPC;
    }
    if (index > log->at.index && !log->cutting) {
        return 0;
    }
    tsr_assert(index >= disklog_first_index(log));
    struct dl_loading l = {.log = log};
    int rv = locate(&l, index);
    if (rv == 0) {
        rv = truncate_here(&l);
    }
    free(l.data);
    return ended(log, rv);
}

int disklog_cut(struct disklog *log, uint64_t index)
{
    if (log->failed) {
        return TSR_EIO;
    }
    /* Removes the oldest first, so that a crash leaves no gap. */
    size_t n = 0;
    int rv = 0;
    while (rv == 0 && n + 1 < log->count && log->segments[n + 1].first <= index + 1) {
        char path[DISKLOG_PATH_SIZE];
        rv = disklog_segment_path(log, log->segments[n].first, path);
        if (rv == 0) {
            rv = fs_unlink(log->fs, path);
        }
        if (rv == TSR_ENOSPC) {
            break; /* the next cut will remove it */
        }
        n++;
    }
    rv = rv == TSR_ENOSPC ? 0 : rv;
    if (n == 0) {
        return 0;
    }
    log->count -= n;
    memmove(log->segments, log->segments + n, log->count * sizeof(log->segments[0]));
    if (rv == 0) {
        rv = fs_sync_dir(log->fs, log->dir);
    }
    log->failed = rv != 0;
    return rv;
}

int disklog_reset(struct disklog *log, uint64_t index, uint64_t term)
{
    if (log->failed) {
        return TSR_EIO;
    }
    log->cutting = false;
    return ended(log, disklog_reset_to(log, index, term));
}

void disklog_hold(struct disklog *log, bool hold)
{
    log->held = hold;
}

/* --- queries ---------------------------------------------------------------------------------- */

uint64_t disklog_last_index(const struct disklog *log)
{
    return log->at.index;
}

uint64_t disklog_last_term(const struct disklog *log)
{
    return log->at.term;
}

uint64_t disklog_first_index(const struct disklog *log)
{
    return log->count > 0 ? log->segments[0].first : log->at.index + 1;
}

uint64_t disklog_bytes(const struct disklog *log)
{
    uint64_t bytes = log->spare ? log->segment_bytes : 0;
    for (size_t i = 0; i < log->count; i++) {
        bytes += log->segments[i].bytes;
    }
    return bytes;
}

bool disklog_spare(const struct disklog *log)
{
    return log->spare;
}

bool disklog_has_spare(struct disklog *log)
{
    if (!log->failed) {
        disklog_make_spare(log);
    }
    return log->spare && !log->failed && !log->no_room && !log->held;
}
