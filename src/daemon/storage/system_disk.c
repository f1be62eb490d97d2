/* An idle cluster writes nothing to its log, and heartbeats need no disk. So a host whose system
 * disk has failed would keep its vote, and the status would promise changes that cannot be
 * committed. Therefore the host probes that disk with a write while no change is applied.
 *
 * A read-only file system has the same effect as a failed write of the log (disk_wait.c). A disk
 * that hangs may only be frozen for a backup, so the host just tells the others. The probe has its
 * own thread, because a hung image disk can occupy all those of the disk pool. */
#include "daemon/storage/system_disk.h"

#include "daemon/daemon.h"
#include "daemon/storage/disk_wait.h"
#include "tessera/model/warning.h"
#include "tessera/chunk/write_probe.h"
#include "tessera/consensus/pair.h"
#include "tessera/sys/usable.h"

enum { TICK_MS = 1000 };

static struct {
    struct daemon *d;
    struct pool *pool;
    struct timer timer;
    struct write_probe probe;
    struct work work;
    uint64_t device; /* images may be on it too, and keep it busy */
    /* the probe's thread sets these two */
    int status;
    bool read_only;
    bool failed; /* the last probe has, and no change was applied since */
} the_disk;      /* a process has one */

static void probe_run(struct work *work)
{
    char path[PATH_BYTES], why[USABLE_WHY];
    (void)work;
    path_join(path, the_disk.d->cfg.data_dir, "raft");
    the_disk.status = usable_for_writes(path);
    the_disk.read_only = the_disk.status != 0 && usable(path, NULL, 0, false, why) == TSR_EIO;
}

static void probe_done(struct work *work)
{
    struct daemon *d = the_disk.d;
    (void)work;
    write_probe_end(&the_disk.probe);
    the_disk.failed = the_disk.status != 0;
    if (the_disk.read_only && !atomic_load(&d->host.stopping) && disk_wait_reason()[0] == '\0' &&
        disk_wait_begin(d)) {
        consensus_halt(d->host.consensus);
    }
}

static void on_tick(struct timer *timer)
{
    struct daemon *d = the_disk.d;
    if (atomic_load(&d->host.stopping) || disk_wait_reason()[0] != '\0') {
        return;
    }
    timer_start(timer, TICK_MS);
    uint64_t applied = consensus_applied(d->host.consensus);
    the_disk.failed = the_disk.failed && applied == the_disk.probe.writes;
    uint64_t served =
        d->host.chunks != NULL ? chunks_slow_calls(d->host.chunks, the_disk.device) : 0;
    if (write_probe_tick(&the_disk.probe, applied, served, TICK_MS)) {
        the_disk.work = (struct work){.loop = d->control, .run = probe_run, .done = probe_done};
        pool_submit(the_disk.pool, &the_disk.work);
    }
}

int system_disk_watch(struct daemon *d, struct err *err)
{
    int rv = thread_pool_new("probe", 1, &the_disk.pool);
    if (rv != 0) {
        return err_set(err, rv, "cannot start threads");
    }
    struct fs_space space;
    the_disk.device = fs_space(fs_real(), d->cfg.data_dir, &space) == 0 ? space.device : UINT64_MAX;
    the_disk.d = d;
    timer_init(&the_disk.timer, d->control, on_tick);
    timer_start(&the_disk.timer, TICK_MS);
    return 0;
}

static bool takes_no_writes(void)
{
    const struct daemon *d = the_disk.d;
    return d != NULL && disk_wait_reason()[0] == '\0' &&
           (the_disk.failed ||
            write_probe_hangs(&the_disk.probe, (uint64_t)d->cfg.disk_timeout_ms));
}

void system_disk_report(struct daemon *d, json_t *report)
{
    if (takes_no_writes()) {
        json_set_bool(report, "system_disk_hangs", true);
    }
    if (write_probe_in_doubt(&the_disk.probe) ||
        (d->host.chunks != NULL && chunks_disk_in_doubt(d->host.chunks))) {
        json_set_bool(report, "disk_in_doubt", true);
    }
}

void system_disk_warn(json_t *list)
{
    const struct daemon *d = the_disk.d;
    if (takes_no_writes()) {
        const char *what = the_disk.failed
                               ? "a write to data_dir has failed, so changes cannot be stored there"
                               : "a write to data_dir has not returned within disk_timeout_ms, so "
                                 "changes there wait: the disk hangs, or a backup has frozen it";
        warning_add_detail(list, (struct warning){.code = WARNING_DISK_ERRORS,
                                                  .host = d->host.files.me.name,
                                                  .reason = "system_disk",
                                                  .detail = what});
    }
}

void system_disk_end(void)
{
    timer_stop(&the_disk.timer);
    thread_pool_free(the_disk.pool);
}
