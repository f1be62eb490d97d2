/* A running host never moves the files that it has open. It notes the reset, hands over what it
 * leads, and starts again in the same process. That start moves the files, as it does after a
 * kill. */
#include "daemon/storage/reset.h"

#include <unistd.h>

#include "tessera/base/log.h"
#include "tessera/model/reset.h"

enum { REPLY_MS = 200 }; /* for the reply to leave */

static struct {
    struct daemon *d;
    atomic_bool begun;
    struct task task;
    struct timer timer;
} reset;

int reset_resume(struct daemon *d, struct err *err)
{
    char folder[RESET_FOLDER];
    reset.d = d;
    int rv = reset_finish(fs_real(), d->cfg.data_dir, folder, err);
    if (rv == 0 && folder[0] != '\0') {
        log_info("daemon", "this host was reset: its old state is in %s/%s", d->cfg.data_dir,
                 folder);
    }
    return rv;
}

static void restart(struct timer *timer)
{
    (void)timer;
    exec_self(reset.d->argv);
    log_error("daemon", "cannot start again; restart the service to finish the reset");
    log_exit(EXIT_CONFIG);
}

static void restart_soon(void *arg)
{
    (void)arg;
    timer_init(&reset.timer, reset.d->control, restart);
    timer_start(&reset.timer, REPLY_MS);
}

static void step_down(struct task *task)
{
    struct daemon *d = reset.d;
    (void)task;
    if (atomic_exchange(&d->host.stopping, true)) {
        return; /* the next start finishes the reset */
    }
    log_info("daemon", "an operator resets this host: starting again");
    atomic_store(&d->draining, true);
    if (d->host.cluster != NULL && d->workers_open > 0) {
        cluster_step_down(d->host.cluster, restart_soon, NULL);
    } else {
        restart_soon(NULL);
    }
}

int reset_requested(bool start, json_t **out, struct err *err)
{
    struct daemon *d = reset.d;
    char folder[RESET_FOLDER] = "";
    bool needed = false;
    int rv = reset_check(fs_real(), d->cfg.data_dir, &needed, err);
    if (rv == 0 && needed && start) {
        if (atomic_load(&d->host.stopping) || atomic_exchange(&reset.begun, true)) {
            return err_set(err, TSR_EBUSY, "tesserad is stopping: try again when it has stopped");
        }
        rv = reset_begin(fs_real(), d->cfg.data_dir, loop_wall_us(d->control) / 1000000, folder,
                         err);
        atomic_store(&reset.begun, rv == 0);
        if (rv == 0) {
            reset.task.run = step_down;
            loop_post(d->control, &reset.task);
        }
    }
    if (rv == 0) { /* json_string is NULL for a path that is not UTF-8 */
        *out = json_pack("{s:o?,s:b,s:s?}", "data_dir", json_string(d->cfg.data_dir), "needed",
                         needed, "folder", folder[0] != '\0' ? folder : NULL);
    }
    return rv;
}
