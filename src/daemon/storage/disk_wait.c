/* The kernel makes a file system read-only when its disk fails. Then the host cannot vote or take
 * changes, but it can still read. So it goes on serving what it knows, as without a majority, and
 * its status names the disk. Nobody knows which of the last writes reached the disk. So when the
 * disk takes writes again, the process executes itself anew, and the start finds that out. */
#include "daemon/storage/disk_wait.h"

#include <unistd.h>

#include "daemon/daemon.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/consensus/pair.h"
#include "tessera/sys/usable.h"

enum { LOOK_MS = 1000 };

static struct {
    struct daemon *d;
    struct timer timer;
    struct work work;
    char why[USABLE_WHY], now[USABLE_WHY];
    int status;
} the_wait; /* a process waits once */

static void look(struct work *work)
{
    (void)work;
    the_wait.status = usable_data_dir(the_wait.d->cfg.data_dir, the_wait.now);
}

static void looked(struct work *work)
{
    (void)work;
    if (atomic_load(&the_wait.d->host.stopping)) {
        return;
    }
    if (the_wait.status == TSR_EIO) {
        timer_start(&the_wait.timer, LOOK_MS);
        return;
    }
    log_warn("daemon", "the disk accepts writes again: this host restarts");
    exec_self(the_wait.d->argv);
    log_exit(EXIT_DISK);
}

static void due(struct timer *timer)
{
    (void)timer;
    the_wait.work = (struct work){.loop = the_wait.d->control, .run = look, .done = looked};
    pool_submit(the_wait.d->host.env.pools.disk, &the_wait.work);
}

void disk_wait_for_operator(struct daemon *d, const char *why)
{
    (void)str_copy(the_wait.why, sizeof(the_wait.why), why);
    log_error("daemon", "%s", why);
    consensus_halt(d->host.consensus);
}

bool disk_wait_begin(struct daemon *d)
{
    if (usable_data_dir(d->cfg.data_dir, the_wait.why) != TSR_EIO) {
        the_wait.why[0] = '\0';
        return false;
    }
    log_error("daemon", "this host accepts no changes until its disk accepts writes: %s",
              the_wait.why);
    the_wait.d = d;
    timer_init(&the_wait.timer, d->control, due);
    timer_start(&the_wait.timer, LOOK_MS);
    return true;
}

void disk_wait_end(void)
{
    timer_stop(&the_wait.timer);
}

const char *disk_wait_reason(void)
{
    return the_wait.why;
}
