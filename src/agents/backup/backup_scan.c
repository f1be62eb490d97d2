#include "agents/backup/backup_scan.h"

#include <stdio.h>
#include <stdlib.h>

#include "agents/backup/backup_objects.h"
#include "agents/backup/backup_threads.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

struct scanner {
    struct backup_scan *scan;
    void *scratch;
};

/* A file that was not named by any backup is checked too, because the next one may rely on it. */
static int check_object(void *arg, enum backup_kind kind, const struct chunk_id *id)
{
    const struct scanner *t = arg;
    struct backup_scan *s = t->scan;
    struct err err = {0};
    bool was_unreadable = backup_objects_is_unreadable(s->dir, kind, id);
    if (!was_unreadable && !backup_objects_changed(s->dir, kind, id, s->since_us)) {
        return 0;
    }
    int64_t size = backup_objects_size(s->dir, kind, id);
    int rv = backup_objects_check(s->dir, kind, id, t->scratch, &err);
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
        (void)fprintf(stderr, "tessera: %s%s\n", err.msg,
                      moved ? ", and was moved to the folder `damaged`" : "");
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
        rv = backup_objects_each(s->dir, n < BACKUP_FOLDERS ? BACKUP_CHUNK : BACKUP_MANIFEST,
                                 n % BACKUP_FOLDERS, check_object, &t);
    }
}

void backup_scan_run(struct backup_scan *s, bool quiet)
{
    (void)pthread_mutex_init(&s->lock, NULL);
    meter_start(&s->meter, "checked", 0, quiet);
    backup_threads_run(scan_folders, s);
    meter_end(&s->meter);
    (void)pthread_mutex_destroy(&s->lock);
}
