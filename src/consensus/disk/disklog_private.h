/* Private parts of the durable log, shared by disklog.c (changes), disklog_files.c (segment files)
 * and disklog_open.c (reading and checking). Names begin with dl_. Log thread. */
#ifndef CONSENSUS_DISK_DISKLOG_PRIVATE_H
#define CONSENSUS_DISK_DISKLOG_PRIVATE_H

#include "consensus/disk/disklog.h"
#include "consensus/disk/highmark.h"
#include "consensus/disk/segment.h"
#include "tessera/base/buf.h"

enum { DISKLOG_PATH_SIZE = 1024 };

struct dl_segment {
    uint64_t first, bytes;
};

struct disklog {
    struct fs *fs;
    char *dir;
    uint64_t segment_bytes;
    struct highmark mark; /* its file is NULL until something is written */
    struct dl_segment *segments;
    size_t count, capacity;
    struct fs_file *file; /* of the last segment */
    struct segment_at at; /* the last record, and where the next one goes in the last segment */
    struct buf batch;
    bool spare, failed;
    bool no_room; /* the last change found no room and must be made again */
    bool cutting; /* a truncation is not finished */
    bool held;
};

/* What reading needs: the log, what the caller expects of it, and the present segment. */
struct dl_loading {
    struct disklog *log;
    uint64_t start_index, start_term;
    disklog_load_cb load;
    void *arg;
    struct err *err;
    uint64_t limit; /* where an unfinished truncation ends the log */
    size_t synced;  /* the last segment is certainly durable up to here */
    uint8_t *data;  /* the present segment */
    size_t size;
    char name[SEGMENT_NAME_SIZE];
};

/* disklog_files.c: none of these sets `failed`. */
int disklog_new(struct fs *fs, const char *dir, uint64_t segment_bytes, struct disklog **out);
void disklog_free(struct disklog *log);
/* Makes sure that the directory exists, and that its name and the names in it are durable. A killed
 * process may have left them in memory only. */
int disklog_make_dir(struct fs *fs, const char *dir);
int disklog_path(const struct disklog *log, const char *name, char out[DISKLOG_PATH_SIZE]);
int disklog_segment_path(const struct disklog *log, uint64_t first, char out[DISKLOG_PATH_SIZE]);
/* Lists the existing segments. */
int disklog_scan(struct disklog *log);
/* Removes the last segment's file. */
int disklog_pop(struct disklog *log);
struct dl_segment *disklog_last(const struct disklog *log);
int disklog_open_last(struct disklog *log);
int disklog_write_zeros(struct disklog *log, size_t from, size_t to);
/* Adds a new last segment after log->at. */
int disklog_add_segment(struct disklog *log, uint64_t bytes);
void disklog_make_spare(struct disklog *log);
void disklog_remove_new(
    struct disklog *log); /* removes what a crash left while a segment was made */
/* Sets the mark so that the log ends at log->at, without writing it yet. */
void disklog_mark_here(struct disklog *log, enum highmark_work work);
int disklog_reset_to(struct disklog *log, uint64_t index, uint64_t term);
/* Carries out a reset that the mark announces. */
int disklog_finish_reset(struct disklog *log);

/* disklog_open.c: reads one complete segment into l->data. */
int disklog_read(struct dl_loading *l, struct dl_segment *s);

#endif
