/* An idle cluster writes nothing to its log, and heartbeats need no disk. So a host whose system
 * disk has failed would keep its vote, and the status would promise changes that cannot be
 * committed. Therefore the host probes that disk with a write while no change is applied.
 *
 * A disk that hangs may only be frozen for a backup, so the host just tells the others. The probe
 * has its own thread, because a hung image disk can occupy all those of the disk pool.
 *
 * The kernel makes a file system read-only when its disk fails. Then the host cannot vote or take
 * changes, but it can still read. So it goes on serving what it knows, as without a majority, and
 * its status names the disk. Nobody knows which of the last writes reached the disk. So when the
 * disk takes writes again, the host restarts, and the start finds that out. */
#include "tessera/host/system_disk.h"

#include "host/parts.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/consensus/pair.h"
#include "tessera/model/warning.h"

enum { TICK_MS = 1000 };

static bool waits(const struct local_host *h)
{
    return h->system_disk.why[0] != '\0';
}

/* --- a disk that refuses writes ------------------------------------------------------------- */

static void look_run(struct work *work)
{
    struct local_host *h = container_of(work, struct local_host, system_disk.wait_work);
    char why[USABLE_WHY];
    h->system_disk.wait_status = h->env.ops->look_at_data_dir(h, why);
}

static void look_done(struct work *work)
{
    struct local_host *h = container_of(work, struct local_host, system_disk.wait_work);
    if (atomic_load(&h->stopping)) {
        return;
    }
    if (h->system_disk.wait_status == TSR_EIO) {
        timer_start(&h->system_disk.wait_timer, TICK_MS);
        return;
    }
    log_warn("daemon", "the disk accepts writes again: this host restarts");
    local_host_restart(h);
    local_host_exit(h, EXIT_DISK);
}

static void look(struct timer *timer)
{
    struct local_host *h = container_of(timer, struct local_host, system_disk.wait_timer);
    struct work *work = &h->system_disk.wait_work;
    *work = (struct work){.loop = h->env.control, .run = look_run, .done = look_done};
    pool_submit(h->env.pools.disk, work);
}

bool system_disk_await(struct local_host *h)
{
    struct system_disk *d = &h->system_disk;
    if (h->env.ops->look_at_data_dir(h, d->why) != TSR_EIO) {
        d->why[0] = '\0';
        return false;
    }
    log_error("daemon", "this host accepts no changes until its disk accepts writes: %s", d->why);
    if (d->wait_timer.loop == NULL) { /* a write of the log and a probe may both have failed */
        timer_init(&d->wait_timer, h->env.control, look);
        timer_start(&d->wait_timer, TICK_MS);
    }
    return true;
}

void system_disk_give_up(struct local_host *h, const char *why)
{
    (void)str_copy(h->system_disk.why, sizeof(h->system_disk.why), why);
    log_error("daemon", "%s", why);
    consensus_halt(h->consensus);
}

/* --- the probe ------------------------------------------------------------------------------ */

static void probe_run(struct work *work)
{
    struct local_host *h = container_of(work, struct local_host, system_disk.work);
    h->system_disk.status = h->env.ops->try_write(h, &h->system_disk.read_only);
}

static void probe_done(struct work *work)
{
    struct local_host *h = container_of(work, struct local_host, system_disk.work);
    struct system_disk *d = &h->system_disk;
    write_probe_end(&d->probe);
    d->failed = d->status != 0;
    if (d->read_only && !atomic_load(&h->stopping) && !waits(h) && system_disk_await(h)) {
        consensus_halt(h->consensus);
    }
}

static void on_tick(struct timer *timer)
{
    struct local_host *h = container_of(timer, struct local_host, system_disk.timer);
    struct system_disk *d = &h->system_disk;
    if (atomic_load(&h->stopping) || waits(h)) {
        return;
    }
    timer_start(timer, TICK_MS);
    uint64_t applied = consensus_applied(h->consensus);
    d->failed = d->failed && applied == d->probe.writes;
    uint64_t served = h->chunks != NULL ? chunks_slow_calls(h->chunks, d->device) : 0;
    if (write_probe_tick(&d->probe, applied, served, TICK_MS)) {
        d->work = (struct work){.loop = h->env.control, .run = probe_run, .done = probe_done};
        pool_submit(h->env.pools.probe, &d->work);
    }
}

void system_disk_watch(struct local_host *h)
{
    struct system_disk *d = &h->system_disk;
    struct fs_space space;
    d->device = fs_space(h->env.fs, h->cfg->data_dir, &space) == 0 ? space.device : UINT64_MAX;
    timer_init(&d->timer, h->env.control, on_tick);
    timer_start(&d->timer, TICK_MS);
}

void system_disk_end(struct local_host *h)
{
    timer_stop(&h->system_disk.timer);
    timer_stop(&h->system_disk.wait_timer);
}

/* --- reports and warnings ------------------------------------------------------------------- */

static bool takes_no_writes(const struct local_host *h)
{
    const struct system_disk *d = &h->system_disk;
    return !waits(h) &&
           (d->failed || write_probe_hangs(&d->probe, (uint64_t)h->cfg->disk_timeout_ms));
}

void system_disk_report(const struct local_host *h, json_t *report)
{
    if (takes_no_writes(h)) {
        json_set_bool(report, "system_disk_hangs", true);
    }
    if (write_probe_in_doubt(&h->system_disk.probe) ||
        (h->chunks != NULL && chunks_disk_in_doubt(h->chunks))) {
        json_set_bool(report, "disk_in_doubt", true);
    }
}

void system_disk_warn(const struct local_host *h, json_t *list)
{
    struct warning w = {.code = WARNING_DISK_ERRORS, .host = h->files.me.name};
    if (waits(h)) {
        w.reason = "data_dir";
        w.detail = h->system_disk.why;
        warning_add_detail(list, w);
    } else if (takes_no_writes(h)) {
        w.reason = "system_disk";
        w.detail = h->system_disk.failed
                       ? "a write to data_dir has failed, so changes cannot be stored there"
                       : "a write to data_dir has not returned within disk_timeout_ms, so "
                         "changes there wait: the disk hangs, or a backup has frozen it";
        warning_add_detail(list, w);
    }
}
