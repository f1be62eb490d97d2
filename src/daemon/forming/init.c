/* The first commands of a new cluster. `cluster init` writes them to init.json, next to host.json.
 * The host submits them as one batch when it first leads, and deletes the file when they are in the
 * log. After a crash in between it submits the batch again, which is then refused as a whole,
 * because the cluster exists. */
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "daemon/storage/background.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/fs.h"

enum { INIT_RETRY_MS = 200, INIT_FILE_MAX = 1024 * 1024 };

struct init {
    struct meta_submit req;
    struct daemon *d;
};

static void remove_file(struct daemon *d)
{
    background_store(d, "init.json", NULL);
    json_decref(d->init_batch);
    d->init_batch = NULL;
}

static void submitted(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct init *i = req->arg;
    struct daemon *d = i->d;
    (void)result;
    free(i);
    d->init_busy = false;
    if (status == 0 || status == TSR_EEXIST) {
        log_info("init", "cluster %s is formed", d->files.me.cluster_id);
        remove_file(d);
    } else if (status != TSR_ECANCELED) {
        log_warn("init", "first commands not accepted yet: %s", err->msg);
        timer_start(&d->init_timer, INIT_RETRY_MS);
    }
}

static void on_timer(struct timer *timer)
{
    struct daemon *d = container_of(timer, struct daemon, init_timer);
    if (d->init_batch == NULL || d->init_busy || atomic_load(&d->stopping)) {
        return;
    }
    struct init *i = tsr_need(calloc(1, sizeof(*i)));
    i->d = d;
    i->req.loop = d->control;
    i->req.command = json_deep_copy(d->init_batch);
    i->req.cb = submitted;
    i->req.arg = i;
    d->init_busy = true;
    meta_submit(d->meta, &i->req);
}

int init_load(struct daemon *d, struct err *err)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, d->cfg.data_dir, "init.json");
    int rv = fs_read_file(fs_real(), path, INIT_FILE_MAX, &text, &size);
    if (rv == TSR_ENOENT) {
        return 0;
    }
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read", path);
    }
    d->init_batch = json_parse(text, size);
    return d->init_batch != NULL ? 0 : err_set(err, TSR_ECORRUPT, "%s is damaged", path);
}

void init_start(struct daemon *d)
{
    timer_init(&d->init_timer, d->control, on_timer);
    if (d->init_batch != NULL) {
        timer_start(&d->init_timer, 1);
    }
}
