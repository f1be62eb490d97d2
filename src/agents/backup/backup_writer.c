#include "agents/backup/backup_writer.h"

#include <pthread.h>
#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/sys/loop.h"

/* The place of one unfinished file. There is a thread for each. */
struct slot {
    struct work work;
    struct backup_writer *writer;
    bool taken;
    enum backup_kind kind;
    struct chunk_id id;
    struct backup_temporary file;
};

struct backup_writer {
    const struct backup_dir *dir;
    struct backup_unsynced *unsynced;
    struct pool *pool;
    pthread_mutex_t lock; /* for all that follows, except the file of a slot that is taken */
    pthread_cond_t slot_freed;
    struct slot slots[BACKUP_SYNCS_AT_ONCE];
    struct backup_written *written;
    struct err failure; /* the first one */
};

int backup_writer_start(const struct backup_dir *dir, struct backup_unsynced *unsynced,
                        struct backup_written *written, struct backup_writer **out, struct err *err)
{
    struct pool *pool = NULL;
    int rv = thread_pool_new_background("sync", BACKUP_SYNCS_AT_ONCE, &pool);
    if (rv != 0) {
        return err_set(err, rv, "its threads cannot be started: %s", err_text(rv));
    }
    *out = tsr_need(malloc(sizeof(**out)));
    **out = (struct backup_writer){.dir = dir,
                                   .unsynced = unsynced,
                                   .pool = pool,
                                   .lock = PTHREAD_MUTEX_INITIALIZER,
                                   .slot_freed = PTHREAD_COND_INITIALIZER,
                                   .written = written};
    return 0;
}

/* Call it with the lock held. */
static bool has_object(const struct backup_writer *w, enum backup_kind kind,
                       const struct chunk_id *id)
{
    for (size_t i = 0; i < array_len(w->slots); i++) {
        const struct slot *slot = &w->slots[i];
        if (slot->taken && slot->kind == kind && chunk_id_equal(&slot->id, id)) {
            return true;
        }
    }
    return kind == BACKUP_CHUNK && id_set_has(&w->written->chunks, id);
}

bool backup_writer_has_chunk(struct backup_writer *w, const struct chunk_id *id)
{
    (void)pthread_mutex_lock(&w->lock);
    bool has = has_object(w, BACKUP_CHUNK, id);
    (void)pthread_mutex_unlock(&w->lock);
    return has;
}

/* Call it with the lock held. NULL: the writer has the object, or has failed. */
static struct slot *take_slot(struct backup_writer *w, enum backup_kind kind,
                              const struct chunk_id *id)
{
    while (w->failure.code == 0 && !has_object(w, kind, id)) {
        for (size_t i = 0; i < array_len(w->slots); i++) {
            if (!w->slots[i].taken) {
                w->slots[i] = (struct slot){.writer = w, .taken = true, .kind = kind, .id = *id};
                return &w->slots[i];
            }
        }
        (void)pthread_cond_wait(&w->slot_freed, &w->lock);
    }
    return NULL;
}

/* @failure: NULL if the file has got its name. */
static void free_slot(struct slot *slot, const struct err *failure)
{
    struct backup_writer *w = slot->writer;
    (void)pthread_mutex_lock(&w->lock);
    if (failure != NULL && w->failure.code == 0) {
        w->failure = *failure;
    }
    if (failure == NULL && slot->kind == BACKUP_CHUNK) {
        w->written->count++;
        w->written->bytes += slot->file.size;
        if (id_set_add(&w->written->chunks, &slot->id) != 0) {
            tsr_out_of_memory();
        }
    }
    slot->taken = false;
    (void)pthread_cond_broadcast(&w->slot_freed);
    (void)pthread_mutex_unlock(&w->lock);
}

static void commit_file(struct work *work)
{
    struct slot *slot = container_of(work, struct slot, work);
    struct err err = {0};
    int rv = backup_objects_commit(slot->writer->dir, slot->writer->unsynced, slot->kind, &slot->id,
                                   &slot->file, &err);
    free_slot(slot, rv == 0 ? NULL : &err);
}

static int report_failure(const struct backup_writer *w, struct err *err)
{
    return w->failure.code == 0 ? 0 : err_set(err, w->failure.code, "%s", w->failure.msg);
}

int backup_writer_put(struct backup_writer *w, enum backup_kind kind, const struct chunk_id *id,
                      const void *data, size_t size, struct err *err)
{
    (void)pthread_mutex_lock(&w->lock);
    struct slot *slot = take_slot(w, kind, id);
    int rv = report_failure(w, err);
    (void)pthread_mutex_unlock(&w->lock);
    if (slot == NULL) {
        return rv;
    }
    rv = backup_objects_write(w->dir, kind, id, data, size, &slot->file, err);
    if (rv != 0) {
        free_slot(slot, err);
        return rv;
    }
    slot->work.run = commit_file;
    pool_submit(w->pool, &slot->work);
    return 0;
}

int backup_writer_finish(struct backup_writer *w, struct err *err)
{
    thread_pool_free(w->pool);
    int rv = report_failure(w, err);
    (void)pthread_cond_destroy(&w->slot_freed);
    (void)pthread_mutex_destroy(&w->lock);
    free(w);
    return rv;
}
