/* Writes to a deleted file succeed, so the host would acknowledge changes that end with its
 * process. It stops accepting them instead, but keeps running, so that a backup can still be made
 * from the open store. A data_dir that was unmounted as a whole has lost nothing. */
#include "daemon/storage/lost_folder.h"

#include <stdio.h>

#include "daemon/daemon.h"
#include "tessera/base/assert.h"

enum { LOOK_MS = 500 };

static struct {
    struct daemon *d;
    struct timer timer;
    struct work work;
    const char *lost;
} the_watch; /* a process has one */

static int find(const char *name)
{
    char path[PATH_BYTES];
    struct fs_stat st;
    path_join(path, the_watch.d->cfg.data_dir, name);
    return fs_stat(fs_real(), path, &st);
}

static void look(struct work *work)
{
    static const char *const names[] = {"raft", "meta", "meta/data.mdb"};
    (void)work;
    for (size_t i = 0; i < array_len(names) && the_watch.lost == NULL; i++) {
        if (find(names[i]) == TSR_ENOENT && find("host.json") == 0) {
            the_watch.lost = names[i];
        }
    }
}

static void looked(struct work *work)
{
    char why[200];
    (void)work;
    if (atomic_load(&the_watch.d->host.stopping)) {
        return;
    }
    if (the_watch.lost == NULL) {
        timer_start(&the_watch.timer, LOOK_MS);
        return;
    }
    (void)snprintf(why, sizeof(why),
                   "%s was deleted from data_dir, so this host accepts no changes: read \"A "
                   "deleted log or store\" in docs/disks.md before you restart it",
                   the_watch.lost);
    system_disk_give_up(&the_watch.d->host, why);
}

static void due(struct timer *timer)
{
    (void)timer;
    the_watch.work = (struct work){.loop = the_watch.d->control, .run = look, .done = looked};
    pool_submit(the_watch.d->host.env.pools.disk, &the_watch.work);
}

void lost_folder_watch(struct daemon *d)
{
    the_watch.d = d;
    timer_init(&the_watch.timer, d->control, due);
    timer_start(&the_watch.timer, LOOK_MS);
}

void lost_folder_end(void)
{
    timer_stop(&the_watch.timer);
}
