#include "daemon/backup_timer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/model/installed.h"

enum { LOOK_MS = 1000 };
static const char enabled_path[] = "/etc/systemd/system/timers.target.wants/tessera-backup.timer";

/* Any other error proves nothing. */
static bool is_missing(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

/* The package enables the timer, but it starts only if there is a backup.conf. An installation
 * under another prefix has that file beside the host's settings. */
static void look_run(struct work *work)
{
    struct daemon *d = container_of(work, struct daemon, backup_timer.work);
    char settings[PATH_BYTES];
    const char *config = d->config_path != NULL ? d->config_path : "";
    const char *slash = strrchr(config, '/');
    (void)snprintf(settings, sizeof(settings), "%.*sbackup.conf",
                   slash != NULL ? (int)(slash + 1 - config) : 0, config);
    d->backup_timer.found =
        !is_missing(enabled_path) &&
        (!is_missing(settings) || !is_missing(installed_unit_path(INSTALLED_BACKUP_SETTINGS)));
}

static void look_done(struct work *work)
{
    struct backup_timer *t = container_of(work, struct backup_timer, work);
    t->set_up = t->found;
    t->known = true;
    t->looking = false;
}

void backup_timer_report(void *daemon, json_t *report)
{
    struct daemon *d = daemon;
    struct backup_timer *t = &d->backup_timer;
    if (t->known) {
        json_set_bool(report, "backup_timer", t->set_up);
    }
    if (t->looking || loop_now_ms(d->control) < t->next_look_ms || atomic_load(&d->host.stopping)) {
        return;
    }
    t->looking = true;
    t->next_look_ms = loop_now_ms(d->control) + LOOK_MS;
    t->work = (struct work){.loop = d->control, .run = look_run, .done = look_done};
    pool_submit(d->host.env.imports.spool_pool, &t->work);
}
