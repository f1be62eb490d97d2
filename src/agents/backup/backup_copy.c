/* The threads share a cursor over all chunks of all images. Each takes the next run of missing
 * chunks, and reads, checks, compresses and writes it. So memory does not grow with the
 * data. They leave the syncs to the writer. */
#include "agents/backup/backup_copy.h"

#include <stdlib.h>
#include <string.h>

#include "agents/backup/backup_objects.h"
#include "agents/backup/backup_threads.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/by_manifest.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/meter.h"

enum { RUN_BYTES = 4 * CHUNK_BYTES_MAX, RUN_CHUNKS = 64 };

struct item {
    char id[UUID_TEXT + 1];
    struct chunk_id manifest_id;
    struct manifest manifest;
    unsigned users; /* of the manifest: the cursor, and runs */
    bool failed;
};

struct run {
    struct item *item;
    uint32_t first, count;
};

struct copying {
    struct backup_copy *copy;
    struct backup_writer *writer;
    struct item *items;
    size_t count, room;
    pthread_mutex_t lock; /* for all that follows, the items, and the results in @copy */
    size_t at;
    uint32_t next; /* chunk of items[at] */
    int64_t passed, total;
    struct meter meter;
    struct err fatal;
};

static int add_item(void *arg, const struct backup_image *image)
{
    struct copying *c = arg;
    if (!image->has_data) {
        return 0;
    }
    if (c->count == c->room) {
        c->room = 2 * c->room + 16;
        c->items = tsr_need(realloc(c->items, c->room * sizeof(*c->items)));
    }
    struct item *item = &c->items[c->count++];
    *item = (struct item){.manifest_id = image->manifest};
    (void)str_copy(item->id, sizeof(item->id), image->id);
    c->total += image->size <= INT64_MAX - c->total ? image->size : 0;
    return 0;
}

/* --- under the lock ------------------------------------------------------------------------- */

static void fail_all(struct copying *c, const struct err *err)
{
    if (c->fatal.code == 0) {
        c->fatal = *err;
    }
}

/* The host has refused, or has not answered. */
static void fail_read(struct copying *c, struct item *item, const struct err *err)
{
    int code = err->code;
    item->failed = true;
    c->copy->impatient = c->copy->impatient || code == TSR_EUNAVAILABLE;
    (void)json_set_str(c->copy->reasons, item->id, err->msg);
    if (code == TSR_ECONNECT || code == TSR_ETIMEOUT || code == TSR_EUNAUTHORIZED ||
        code == TSR_ENOTSUP) {
        fail_all(c, err);
    }
}

static void release(struct item *item)
{
    if (--item->users == 0) {
        manifest_free(&item->manifest);
    }
}

static int store_manifest(struct copying *c, const struct manifest *m, struct err *err)
{
    struct chunk_id id;
    char_auto_t *data = NULL;
    size_t size = 0;
    int rv = manifest_encode(m, &data, &size, &id);
    if (rv != 0) {
        return err_set(err, rv, "%s", err_text(rv));
    }
    return backup_writer_put(c->writer, BACKUP_MANIFEST, &id, data, size, err);
}

static void load_manifest(struct copying *c, struct site_link *link, struct item *item)
{
    const struct by_manifest from = {.link = link, .image = item->id, .for_backup = true};
    struct chunk_id id;
    struct err err = {0};
    if (backup_objects_read_manifest(c->copy->dir, &item->manifest_id, &item->manifest, NULL) ==
        0) {
        return;
    }
    if (by_manifest_fetch(&from, &item->manifest, &id, &err) != 0) {
        fail_read(c, item, &err);
    } else if (!chunk_id_equal(&id, &item->manifest_id)) {
        (void)err_set(&err, TSR_ENOENT, "it got other data during the backup");
        fail_read(c, item, &err);
    } else if (store_manifest(c, &item->manifest, &err) != 0) {
        fail_all(c, &err);
    }
}

static bool is_wanted(const struct copying *c, const struct chunk_id *id)
{
    const struct backup_dir *dir = c->copy->dir;
    return !chunk_id_is_zero(id) && (backup_objects_size(dir, BACKUP_CHUNK, id) < 0 ||
                                     backup_objects_is_unreadable(dir, BACKUP_CHUNK, id));
}

/* Moves the cursor past the item's next run. It ends before a chunk that repeats the last one. */
static bool find_run(struct copying *c, struct item *item, struct run *out)
{
    const struct manifest *m = &item->manifest;
    *out = (struct run){.item = item};
    for (; c->next < m->count && out->count < RUN_CHUNKS && out->count < RUN_BYTES / m->chunk_bytes;
         c->next++) {
        const struct chunk_id *id = &m->chunks[c->next];
        bool wanted = !(c->next > 0 && chunk_id_equal(id, id - 1)) &&
                      !id_set_has(c->copy->present, id) &&
                      !backup_writer_has_chunk(c->writer, id) && is_wanted(c, id);
        if (!wanted && out->count > 0) {
            break;
        }
        if (wanted && out->count++ == 0) {
            out->first = c->next;
        }
        c->passed += (int64_t)manifest_chunk_size(m, c->next);
    }
    return out->count > 0;
}

static bool take_run(struct copying *c, struct site_link *link, struct run *out)
{
    for (; c->at < c->count && c->fatal.code == 0 && !interrupt_came(); c->at++, c->next = 0) {
        struct item *item = &c->items[c->at];
        link->impatient = c->copy->impatient;
        meter_set(&c->meter, c->passed, c->total);
        if (item->users == 0) {
            item->users = 1;
            load_manifest(c, link, item);
        }
        if (!item->failed && find_run(c, item, out)) {
            item->users++;
            return true;
        }
        release(item);
    }
    return false;
}

/* --- the threads ---------------------------------------------------------------------------- */

static void copy_run(struct copying *c, struct site_link *link, const struct run *run, char *buffer)
{
    const struct by_manifest from = {.link = link, .image = run->item->id, .for_backup = true};
    const struct manifest *m = &run->item->manifest;
    struct err unread = {0}, unwritten = {0};
    int64_t read_bytes = 0;
    uint32_t good = 0;
    (void)by_manifest_read(&from, m, run->first, run->count, buffer, &good, &unread);
    for (uint32_t n = 0; n < good && unwritten.code == 0; n++) {
        const struct chunk_id *id = &m->chunks[run->first + n];
        size_t size = manifest_chunk_size(m, run->first + n);
        read_bytes += (int64_t)size;
        (void)backup_writer_put(c->writer, BACKUP_CHUNK, id, buffer + (size_t)n * m->chunk_bytes,
                                size, &unwritten);
    }
    (void)pthread_mutex_lock(&c->lock);
    c->copy->read_bytes += read_bytes;
    if (unwritten.code != 0) {
        fail_all(c, &unwritten);
    } else if (unread.code != 0) {
        fail_read(c, run->item, &unread);
    }
    release(run->item);
    (void)pthread_mutex_unlock(&c->lock);
}

static void work(void *arg)
{
    struct copying *c = arg;
    site_link_auto_t link = site_link_new(c->copy->site);
    char_auto_t *buffer = tsr_need(malloc(RUN_BYTES));
    for (;;) {
        struct run run;
        (void)pthread_mutex_lock(&c->lock);
        bool taken = take_run(c, &link, &run);
        (void)pthread_mutex_unlock(&c->lock);
        if (!taken) {
            return;
        }
        copy_run(c, &link, &run, buffer);
    }
}

static int copy_items(struct copying *c, struct err *err)
{
    struct backup_copy *copy = c->copy;
    int rv = backup_writer_start(copy->dir, &copy->unsynced, &copy->written, &c->writer, err);
    if (rv != 0) {
        return rv;
    }
    meter_start(&c->meter, "backed up", 0);
    backup_threads_run(work, c);
    rv = backup_writer_finish(c->writer, err);
    meter_end(&c->meter);
    if (rv != 0 || c->fatal.code == 0) {
        return rv;
    }
    return err_set(err, c->fatal.code, "%s", c->fatal.msg);
}

int backup_copy_run(struct backup_copy *copy, const char *file, struct err *err)
{
    struct copying c = {.copy = copy, .lock = PTHREAD_MUTEX_INITIALIZER};
    int rv = backup_dir_each_image(copy->dir, file, add_item, &c, err);
    if (rv == 0) {
        rv = copy_items(&c, err);
    }
    if (c.at < c.count) {
        manifest_free(&c.items[c.at].manifest);
    }
    free(c.items);
    return rv == 0 && interrupt_came() ? err_set(err, TSR_ECANCELED, "the run was interrupted")
                                       : rv;
}
