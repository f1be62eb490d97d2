/* The trash: chunks and manifests that this host has discarded, and that are still on its disks.
 *
 * The trash counts as free space. An entry goes for good when somebody purges it, or when its room
 * is needed, and never because of its age alone. */
#ifndef TESSERA_CHUNK_TRASH_H
#define TESSERA_CHUNK_TRASH_H

#include "tessera/chunk.h"

struct chunk_trash_entry {
    enum chunk_kind kind;
    struct chunk_id id;
};

/* Values for the `due_s` of a discard: the latest second that is certainly past (sys/expiry.h), and
 * the present one plus trash_keep_ms. Any thread. */
int64_t chunks_trash_now_s(struct chunks *c);
int64_t chunks_trash_later_s(struct chunks *c);
/* What the trashes of the working disks hold. Any thread, without waiting for a disk. */
int64_t chunks_trash_bytes(struct chunks *c);
/* Blocking: purges the trash on the file system @device (of struct fs_space) until @bytes are free
 * there beside the reserve, for somebody who writes other files to it. */
void chunks_trash_yield(struct chunks *c, uint64_t device, int64_t bytes);

/* Lists the entries on working disks whose time has come, each once, ordered by id and kind. The
 * list has ended when count < capacity. */
struct chunk_trash_due {
    CHUNK_REQ_FIELDS(chunk_trash_due);
    struct chunk_trash_entry after;    /* all zero, or the last entry of the call before */
    struct chunk_trash_entry *entries; /* the caller's array */
    size_t capacity;
    /* out */
    size_t count;
};
void chunk_trash_due(struct chunks *c, struct chunk_trash_due *req);

/* Deletes these entries for good. An entry stays if it is not due, because it was discarded again
 * since it was listed, or if this host needs it and has no other copy. One that is gone is no
 * error. After a failure the others are still tried. */
struct chunk_trash_purge {
    CHUNK_REQ_FIELDS(chunk_trash_purge);
    const struct chunk_trash_entry *entries;
    size_t count;
    /* out */
    size_t purged; /* files */
};
void chunk_trash_purge(struct chunks *c, struct chunk_trash_purge *req);

/* Makes the data of surplus replicas due at once if their images have since been deleted. The
 * function @deleted judges the claims that a manifest had when it was dropped, on any thread. It
 * returns 0, TSR_EBUSY if the data must keep its time, or an error.
 * TSR_EAGAIN: a disk is away, or the index is being checked. */
struct chunk_trash_end {
    CHUNK_REQ_FIELDS(chunk_trash_end);
    int (*deleted)(void *arg, const struct chunk_id *manifest, const struct chunk_claim *claims,
                   size_t count);
    /* out */
    bool unfinished; /* some such data is left for another call */
};
void chunk_trash_end(struct chunks *c, struct chunk_trash_end *req);
/* Whether the trash has this manifest. Any thread, without waiting for a disk. */
bool chunks_trash_has_manifest(struct chunks *c, const struct chunk_id *id);

/* Notes whether another host needs these entries. A need for room takes such entries last, and a
 * purge ignores the mark. It lasts until the process ends. Any thread, without waiting for a disk.
 */
void chunks_trash_mark(struct chunks *c, const struct chunk_trash_entry *entries, size_t count,
                       bool needed);

#endif
