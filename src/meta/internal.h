/* The object behind meta.h. Each field says which thread uses it. */
#ifndef META_INTERNAL_H
#define META_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "meta/events/events.h"
#include "meta/schema.h"
#include "tessera/meta.h"
#include "tessera/meta/backup.h"
#include "tessera/base/list.h"
#include "tessera/base/map.h"

struct digest;

struct meta {
    struct fsm fsm;
    struct kv *kv;
    struct digest *digest; /* apply pool */
    struct fsm_point at;   /* apply pool: what is applied */
    /* apply pool: how many outcomes are kept; RESULT_WINDOW except in tests */
    uint64_t results_max;
    uint64_t deleted_max; /* apply pool: how many deleted images are remembered */
    /* apply pool: how many bytes of index keys an import sorts at once */
    size_t run_bytes;
    /* apply pool: an import failed halfway, so nothing may be applied */
    bool broken;
    int mark; /* apply pool: META_FORMAT_PACKED or META_FORMAT_MAPS if the store has that; or 0 */
    _Atomic uint64_t applied;       /* at.index, for any thread */
    _Atomic uint64_t directory;     /* changes of the directory and settings, from 1 */
    _Atomic(meta_amend_fn) amend;   /* any thread; may be NULL */
    atomic_bool no_creates;         /* any thread */
    _Atomic uint64_t damaged;       /* records whose CRC or form was wrong, any thread */
    struct consensus *consensus;    /* control loop */
    _Atomic(struct loop *) control; /* any thread; loops outlive us */
    /* Watches are added and removed on their loops, and called from the apply pool. The lock is
     * held for a few pointer operations only, never during I/O or a callback. The alternative, a
     * task on the control loop for each change, could call a watch after it was removed. */
    pthread_mutex_t watch_lock;
    struct list watches; /* of struct watch_slot */
    /* The changes that wait for their turn, on any loop (turn.c). The lock is never held during I/O
     * or a callback. */
    pthread_mutex_t lines_lock;
    struct map lines; /* id of an image -> struct meta_line */
    struct event_buffer events;
    _Atomic(json_t *) pending; /* pending.c; it is replaced and referenced under watch_lock */
    void (*on_barrier)(void *arg, int status); /* control loop */
    void *on_barrier_arg;
};

enum { META_RUN_BYTES = 48 * 1024 * 1024, DELETED_MAX = 20000 };
enum { META_ALL_KINDS = 255, WATCH_MANIFESTS_MAX = 65536 };

/* Manifests whose images' data has changed. A list that is too long or failed stands for all of
 * them. */
struct manifest_list {
    uint8_t (*names)[32];
    size_t count, capacity;
    bool all;
};
void manifest_list_add(struct manifest_list *list, const uint8_t name[32]);
void manifest_list_free(struct manifest_list *list);

/* Commands and imports write the format that the records need. Before their transaction commits,
 * this puts the mark of meta/packed.h back. It also sets the mark of mapped images, as soon as
 * share_snapshot_blocks is on or such an image exists. Both marks stay. */
int meta_keep_mark(struct meta *m, struct kv_txn *txn);

/* A damaged record was read. Counts it, logs it from time to time, and returns TSR_ECORRUPT. */
int meta_report_damage(struct meta *m, unsigned db);
/* @changed: of META_DATA. */
void meta_watch_notify(struct meta *m, unsigned kinds, const struct manifest_list *changed);

/* A new reference to the pending commands, or NULL. */
json_t *pending_ref(struct meta *m);

/* fsm operations, each in its file. */
int meta_apply(struct fsm *fsm, struct fsm_entry *entries, unsigned n);
int meta_export_open(struct fsm *fsm, struct fsm_export **out, struct fsm_point *at);
long meta_export_read(struct fsm_export *e, void *data, size_t size);
void meta_export_close(struct fsm_export *e);
/* Call it before the first read: the stream is for a backup, without the outcomes of commands.
 * @secrets: as for meta_backup_write. */
void meta_export_as_backup(struct fsm_export *e, bool secrets);
int meta_import_file(struct fsm *fsm, struct fs *fs, const char *path, struct fsm_point *out);

static inline struct meta *meta_of(struct fsm *fsm)
{
    return (struct meta *)(void *)fsm; /* first member */
}

#endif
