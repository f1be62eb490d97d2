/* A survey makes the index follow the disks, in the background.
 *
 *   survey.c   the phases in their order; listing the disks; manifests that a disk has brought
 *   files.c    compares the rows of the chunks with the files
 *   check.c    how the check of an untrusted index begins and ends
 *   recount.c  compares the references with the manifests, in a check
 *
 * A host with several disks makes a survey after its start, and when a disk has come, failed or
 * gone. The check of an index is a survey with some more phases.
 *
 * Each phase looks on a disk thread, a slice at a time, and goes to the index thread only to
 * correct something. Nothing records how far a survey has come. After an error or a crash the next
 * one begins at the top, and finds less to correct. */
#ifndef CHUNK_SURVEY_SURVEY_H
#define CHUNK_SURVEY_SURVEY_H

#include "chunk/chunks.h"

enum {
    SURVEY_LOOKS = 16 * 1024, /* names, after which a slice gives its thread to others */
    SURVEY_OPEN_LOOKS = 512,  /* opening a file or directory counts as this many */
    SURVEY_WRITES = 2048,     /* rows in one transaction, for which uploads may have to wait */
};

/* What a look returns, unless it fails. */
enum survey_next { SURVEY_MORE, SURVEY_WRITE, SURVEY_DONE };

struct survey {
    struct chunk_req req;
    uint64_t epoch; /* of the disks, when it began */
    bool is_check;
    unsigned phase;
    unsigned shard;        /* the phase's next one, or its progress on that scale */
    struct name_set names; /* what the phase has still to do before that shard */
    size_t writing;        /* how many of these, from the end, the present write is about */
    struct chunk_id id;    /* of `manifest` */
    struct manifest manifest;

    /* only in a check */
    struct recount *recount;
    struct name_set lost_manifests; /* they have a row, but no file that can be read */
    struct buf sizes;               /* struct manifest_size, for the rows that are `uncounted` */
};

struct manifest_size {
    struct chunk_id id;
    uint64_t size;
    uint32_t count;
};

/* The phases. A write may be run again if its transaction fails, so it leaves the survey as it is.
 */
int files_look(struct survey *s);
int files_write(struct survey *s, struct index *ix);
int recount_sums_look(struct survey *s);
int recount_sums_write(struct survey *s, struct index *ix);
int recount_look(struct survey *s);
int recount_write(struct survey *s, struct index *ix);
int check_end_write(struct survey *s, struct index *ix);

void recount_free(struct recount *r);

/* At the start, before any request: gives a row to each of the @manifests on the disks. */
int check_begin(struct chunks *c, struct index *ix, const struct name_set *manifests,
                const char *doubt);
/* An attempt has ended with @status. */
void check_ended(struct survey *s, int status);
/* The disks have something that the index has never heard of. */
int check_note_outdated(struct chunks *c, struct index *ix);
/* Blocking: reads a manifest that is under its final name on a disk that works. */
int check_read_manifest(struct chunks *c, const struct chunk_id *id, struct manifest *out);

#endif
