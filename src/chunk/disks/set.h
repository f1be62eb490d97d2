/* The set of disks behind tessera/chunk/disks.h.
 *
 *   contents.c  which disk has which object; this is only in memory, and a scan finds it again
 *   store.c     the calls of a chunk store, and where new chunks go
 *   trashes.c   the trash and the quarantine of all disks together
 *   health.c    when a disk has failed, and when it is back
 *   obstacles.c permissions, open files, inodes and quotas
 *   members.c   opening the set, and the operator's changes
 *   candidate.c whether a directory may become a disk
 *   tidy.c      moves objects: drains, duplicates, copies of manifests
 *   service.c   what the chunk service offers of all this
 *
 * `lock` is never held during a call to a disk. Whoever writes, moves or deletes an object locks
 * its name first. A disk's struct lives as long as the set, so a pointer to it needs no lock. */
#ifndef CHUNK_DISKS_SET_H
#define CHUNK_DISKS_SET_H

#include <pthread.h>
#include <stdatomic.h>

#include "chunk/name_lock.h"
#include "chunk/trash_store.h"
#include "chunk/disks/list.h"
#include "chunk/file_store.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/list.h"
#include "tessera/base/map.h"
#include "tessera/sys/fs_guard.h"

enum { SHARDS = 256 }; /* by the first byte of the name, so that no step takes long */

/* The objects in one directory of a disk. */
struct shard {
    struct name_set names;
    unsigned removals; /* a listing during which this has changed may name files that are gone */
    bool unscanned;    /* the disk may have more than `names` */
};

struct disk {
    struct disk *older;   /* in the chain of all that the set has had */
    char name[DISK_PATH]; /* as in the list */
    char path[DISK_FILE_PATH];
    bool is_blobs, listed; /* not listed: the settings name it, but it was refused */
    struct fs *fs;         /* a guard */
    struct chunk_store *store;

    _Atomic enum disk_state health; /* DISK_OK, or how it has failed */
    atomic_bool draining, refetching;
    atomic_bool listed_empty; /* a listing during this drain has found no object */
    atomic_ullong inode;      /* of its directory; 0: unknown */
    atomic_uint unscanned;    /* how many of its shards are */
    atomic_uint writing;      /* puts of chunks that are under way */
    atomic_llong total, available;
    atomic_llong vacated; /* by damaged files; chunks may take it even within the reserve */
    atomic_ullong device, pool, failed_at_ms, counts[2], errors, scrubbed_chunks, scrubbed_bytes;
    uint64_t write_probe_ms;     /* with `changing`: when the next one is due */
    struct fs_refusals refusals; /* with `changing`: those that still hold */
    uint64_t no_files_ms;        /* with `changing`: when that was last seen */
    unsigned swept;              /* with `changing`: directories whose permissions were tried */
    _Atomic enum disk_obstacle obstacle;
    struct disk *_Atomic found; /* the other member that is mounted in its place, or NULL */

    /* with `lock` */
    struct shard shards[2][SHARDS]; /* by kind */
    char cause[ERR_MSG_SIZE];
    char denied[DISK_PATH];
};

struct disk_group {
    size_t count;
    struct disk *at[DISKS_MAX];
};

/* Where a pass of tidy.c is. */
struct tidy {
    int error;
    bool rescued;          /* something was copied from a failed disk */
    unsigned step;         /* counts through the phases and their shards */
    struct name_set names; /* what is left of the step before */
    atomic_ullong due_ms;
};

struct disks {
    struct chunk_store base;
    struct disks_options options;
    char data_dir[DISK_FILE_PATH], scratch[DISK_FILE_PATH];
    char cluster_id[128];
    struct disk *blobs;   /* gets all calls until `several` is set */
    atomic_bool several;  /* the host has a list; this never ends */
    atomic_bool tracking; /* contents are noted; set before `several` */
    atomic_bool volumes_wanted;
    atomic_ullong epoch; /* increases when objects begin or cease to count without a request */
    struct map settings; /* the names of the disks in the setting; constant */
    struct tidy tidy;

    pthread_mutex_t changing; /* one change or round of probes at a time */
    struct disk_list list;
    struct disk *newest;
    uint8_t random[32];
    bool starting;     /* disks_open is running */
    bool blobs_unread; /* its first scan failed */

    pthread_mutex_t lock;
    struct disk_group members;

    struct name_locks names;
};

static inline uint64_t disks_now(const struct disks *set)
{
    return loop_now_ms(set->options.loop);
}

static inline bool disk_may_have_chunks(const struct disk *disk)
{
    return disk->unscanned > 0 || disk->counts[CHUNK_DATA] > 0;
}

/* contents.c. Scans wait, and so do lookups in a shard that is unscanned. */
void disks_members(struct disks *set, struct disk_group *out);
bool disk_group_has(const struct disk_group *group, const struct disk *disk);
/* The disks from which the object can be read, the best first. A disk that had to be asked and
 * gave an error is among them, and that error is returned. */
int disks_holders(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                  struct disk_group *out);
/* Whether the object is on a disk that works: 0, TSR_ENOENT, or why that is unknown. */
int disks_look_up(struct disks *set, enum chunk_kind kind, const struct chunk_id *id);
bool disks_have(struct disks *set, enum chunk_kind kind, const struct chunk_id *id);
/* From memory alone. */
bool disk_has(struct disks *set, struct disk *disk, enum chunk_kind kind,
              const struct chunk_id *id);
int disk_note(struct disks *set, struct disk *disk, enum chunk_kind kind,
              const struct chunk_id *id);
void disk_forget(struct disks *set, struct disk *disk, enum chunk_kind kind,
                 const struct chunk_id *id);
void disk_forget_all(struct disks *set, struct disk *disk);
/* Sets @out to the known names in a shard, of the disks that can be read; of those that work. */
int disks_names(struct disks *set, enum chunk_kind kind, unsigned shard, struct name_set *out);
int disks_working_names(struct disks *set, enum chunk_kind kind, unsigned shard,
                        struct name_set *out);
enum disk_scan {
    SCAN_ANEW,      /* nothing is written to the disk, and what was known of it is replaced */
    SCAN_IN_USE,    /* other threads may be adding to it */
    SCAN_MANIFESTS, /* the host is starting, and leaves the chunks to disks_scan_shard */
};
/* Reads what is on the disk. */
int disk_scan(struct disks *set, struct disk *disk, enum disk_scan how);
/* Reads one shard of chunks on each disk where it is unscanned, and adds their number to *@found. A
 * disk on which that is impossible has failed. */
int disks_scan_shard(struct disks *set, unsigned shard, size_t *found);
/* Forgets the objects that are no longer on the disk with this store. */
void disks_recheck(struct disks *set, const struct chunk_store *store);

/* store.c. The caller has locked the name of an object. */
extern const struct chunk_store_ops disks_ops;
bool disk_takes(const struct disks *set, const struct disk *disk, enum chunk_kind kind);
struct disk_copy {
    struct buf bytes; /* of the file */
    bool packed;
};
/* Finds a holder with the right bytes, which it reads into @copy. Bad copies go to the quarantine.
 */
int disks_read_good(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                    struct disk_copy *copy, struct disk **out);
/* Writes a chunk to one disk, or a manifest to all that lack it. *out has a copy then. */
int disks_write(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                struct chunk_file file, struct disk **out);
int disk_remove(struct disks *set, struct disk *disk, enum chunk_kind kind,
                const struct chunk_id *id);
/* Completes a place that the store of @disk has opened. */
void disk_sign(const struct disk *disk, struct chunk_place *place);
/* Returns @rv, or TSR_EIO if no disk works. */
int disks_unless_all_failed(struct disks *set, int rv);

/* trashes.c */
int disks_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
               chunk_store_need_cb need, void *arg, struct chunk_place *out);
bool disks_may_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
/* A good copy was written, so the files that other disks withhold go to their quarantine. */
void disks_give_up(struct disks *set, enum chunk_kind kind, const struct chunk_id *id);
/* Moves one file out of the trash of a disk that is being drained. TSR_EEOF: there is none.
 * TSR_EIO also if such a disk withholds a file, which may be a good and only copy. */
int disks_drain_trash(struct disks *set);
int disks_discard(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                  int64_t due_s);
/* The bytes in the trash of @disk, and of the working disks on the same file system @device. */
int64_t disk_trash_bytes(struct disks *set, const struct disk *disk, uint64_t device);
/* Purges these trashes until @bytes fit. */
void disk_make_room(struct disks *set, struct disk *disk, int64_t bytes);
/* Makes spill/ again if somebody has deleted it, unless all of data_dir is gone. */
void disks_mend_scratch(struct disks *set);
/* The stores of the disks that work. Returns their number. */
size_t disks_working(struct disks *set, struct chunk_store *out[DISKS_MAX]);

/* health.c */
void disk_set_health(struct disks *set, struct disk *disk, enum disk_state health,
                     const char *cause);
/* A call has ended with @rv. After an error this probes the disk. True: the disk as a whole has
 * failed, so the error says nothing about the object. */
bool disk_is_to_blame(struct disks *set, struct disk *disk, long rv);
/* With `changing`: probes a disk, and takes it into use if it is back. */
void disk_watch(struct disks *set, struct disk *disk);
void disks_watch(struct disks *set);
/* Probes a disk that has worked so far. */
void disk_check(struct disks *set, struct disk *disk, bool write);
/* A scan has ended with the error @rv. Returns that if it is no fault of the disk, and else 0. */
int disk_scan_failed(struct disks *set, struct disk *disk, int rv);
/* Lists a disk whose drain seems complete. What is still there is noted, and so gets moved. */
void disk_confirm_drained(struct disks *set, struct disk *disk);
enum disk_state disk_state_of(const struct disk *disk);
void disks_note_change(struct disks *set);

/* obstacles.c, with `changing`: brings disk->obstacle up to date. */
void obstacles_look(struct disks *set, struct disk *disk);

/* candidate.c, with `changing` */
struct candidate {
    struct disk *disk;
    /* out */
    bool is_new; /* it has no identity */
    struct chunk_owner owner;
    struct disk *former; /* the member that it was at another path */
};
int candidate_examine(struct disks *set, struct candidate *c, struct chunk_disk_change *req);
int candidate_unusable(struct disk *disk, int rv, struct err *err);

/* members.c */
bool disks_in_settings(const struct disks *set, const char *name);
int disks_change(struct disks *set, struct chunk_disk_change *req);
void disks_free(struct chunk_store *store);

/* tidy.c. One thread at a time: does a little, and returns whether there is more to do. */
bool disks_tidy(struct disks *set);
void disks_tidy_later(struct disks *set); /* any thread */

#endif
