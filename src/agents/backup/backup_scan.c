#include "agents/backup/backup_scan.h"

#include <stdio.h>
#include <stdlib.h>

#include "agents/backup/backup_threads.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/observer.h"

struct scanner {
    struct backup_scan *scan;
    void *scratch;
};

static void note_good(struct backup_scan *s, enum backup_kind kind, const struct chunk_id *id)
{
    (void)pthread_mutex_lock(&s->lock);
    if (kind == BACKUP_CHUNK && id_set_add(&s->good, id) != 0) {
        tsr_out_of_memory();
    }
    (void)pthread_mutex_unlock(&s->lock);
}

/* A file that was not named by any backup is checked too, because the next one may rely on it. */
static int check_object(void *arg, enum backup_kind kind, const struct chunk_id *id)
{
    const struct scanner *t = arg;
    struct backup_scan *s = t->scan;
    struct err err = {0};
    bool was_unreadable = (!s->knows_unreadable || id_set_has(&s->unreadable, id)) &&
                          backup_objects_is_unreadable(s->dir, kind, id);
    int64_t changed_us, size = backup_objects_stat(s->dir, kind, id, &changed_us);
    bool trusted = changed_us < s->since_us || (kind == BACKUP_CHUNK && id_set_has(s->written, id));
    if (trusted && !was_unreadable && size > 0) {
        note_good(s, kind, id);
        return 0;
    }
    int rv = backup_objects_check(s->dir, kind, id, t->scratch, &err);
    if (rv == 0) {
        note_good(s, kind, id);
    }
    bool may_write = s->dir->cluster_id[0] != '\0';
    bool moved = rv == TSR_ECORRUPT && may_write && backup_objects_set_aside(s->dir, kind, id) == 0;
    bool noted =
        rv != 0 && !moved && may_write && backup_objects_note_unreadable(s->dir, kind, id) == 0;
    if (was_unreadable && (rv == 0 || moved)) {
        backup_objects_note_readable(s->dir, kind, id);
    }
    (void)pthread_mutex_lock(&s->lock);
    s->files++;
    s->bytes += size > 0 ? size : 0;
    meter_set(&s->meter, s->bytes, 0);
    if (rv != 0) {
        s->left_bad += !moved;
        s->left_unnoted += !moved && !noted;
        observer_problem("%s%s", err.msg, moved ? ", and was moved to the folder `damaged`" : "");
        if (map_put(&s->bad, id, sizeof(*id), s) != 0) {
            tsr_out_of_memory();
        }
    }
    (void)pthread_mutex_unlock(&s->lock);
    return 0;
}

static void scan_folders(void *arg)
{
    struct backup_scan *s = arg;
    char_auto_t *scratch = tsr_need(malloc(CHUNK_BYTES_MAX));
    struct scanner t = {.scan = s, .scratch = scratch};
    for (int rv = 0;;) {
        (void)pthread_mutex_lock(&s->lock);
        unsigned n = s->next++;
        s->unlisted = s->unlisted || rv != 0;
        (void)pthread_mutex_unlock(&s->lock);
        if (n >= 2 * BACKUP_FOLDERS) {
            return;
        }
        enum backup_kind kind = n < BACKUP_FOLDERS ? BACKUP_CHUNK : BACKUP_MANIFEST;
        rv = s->skips[kind]
                 ? 0
                 : backup_objects_each(s->dir, kind, n % BACKUP_FOLDERS, check_object, &t);
    }
}

void backup_scan_run(struct backup_scan *s)
{
    (void)pthread_mutex_init(&s->lock, NULL);
    s->knows_unreadable = backup_objects_list_unreadable(s->dir, &s->unreadable) == 0;
    meter_start(&s->meter, "checked", 0);
    backup_threads_run(scan_folders, s);
    meter_end(&s->meter);
    (void)pthread_mutex_destroy(&s->lock);
}

void backup_scan_free(struct backup_scan *s)
{
    map_free(&s->bad);
    id_set_clear(&s->good);
    id_set_clear(&s->unreadable);
}
