/* The first commands of a new cluster. `cluster init` writes them to init.json, next to host.json.
 * The host submits them as one batch when it first leads, and deletes the file when they are in the
 * log. After a crash in between it submits the batch again, which is then refused as a whole,
 * because the cluster exists. */
#include <stdlib.h>
#include <string.h>

#include "host/parts.h"
#include "tessera/host/background.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/fs.h"

enum { INIT_RETRY_MS = 200, INIT_FILE_MAX = 1024 * 1024 };

struct init {
    struct meta_submit req;
    struct local_host *h;
};

static void remove_file(struct local_host *h)
{
    background_store(h, "init.json", NULL);
    json_decref(h->init_batch);
    h->init_batch = NULL;
}

static void submitted(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct init *i = req->arg;
    struct local_host *h = i->h;
    (void)result;
    free(i);
    h->init_busy = false;
    if (status == 0 || status == TSR_EEXIST) {
        log_info("init", "cluster %s is formed", h->files.me.cluster_id);
        remove_file(h);
    } else if (status != TSR_ECANCELED) {
        log_warn("init", "first commands not accepted yet: %s", err->msg);
        timer_start(&h->init_timer, INIT_RETRY_MS);
    }
}

static void on_timer(struct timer *timer)
{
    struct local_host *h = container_of(timer, struct local_host, init_timer);
    if (h->init_batch == NULL || h->init_busy || atomic_load(&h->stopping)) {
        return;
    }
    struct init *i = tsr_need(calloc(1, sizeof(*i)));
    i->h = h;
    i->req.loop = h->env.control;
    i->req.command = json_deep_copy(h->init_batch);
    i->req.cb = submitted;
    i->req.arg = i;
    h->init_busy = true;
    meta_submit(h->meta, &i->req);
}

int init_load(struct local_host *h, struct err *err)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, h->cfg->data_dir, "init.json");
    int rv = fs_read_file(h->env.fs, path, INIT_FILE_MAX, &text, &size);
    if (rv == TSR_ENOENT) {
        return 0;
    }
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read", path);
    }
    h->init_batch = json_parse(text, size);
    return h->init_batch != NULL ? 0 : err_set(err, TSR_ECORRUPT, "%s is damaged", path);
}

void init_start(struct local_host *h)
{
    timer_init(&h->init_timer, h->env.control, on_timer);
    if (h->init_batch != NULL) {
        timer_start(&h->init_timer, 1);
    }
}
