#include "tessera/host/former_history.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/repair.h"
#include "tessera/sys/fs.h"

int former_history_begin(const struct local_host *h)
{
    char folder[PATH_BYTES];
    path_join(folder, h->cfg->data_dir, FORMER_HISTORY_UNFINISHED);
    json_auto_t *file = host_files_read_json(h->env.fs, h->cfg->data_dir, "host.json");
    int rv = file != NULL ? fs_mkdirs(h->env.fs, folder) : TSR_EIO;
    return rv == 0 ? host_files_write_json(h->env.fs, folder, "host.json", file) : rv;
}

bool former_history_is_in(struct fs *fs, const char *parent, const char *name)
{
    char folder[PATH_BYTES], path[PATH_BYTES];
    struct fs_stat st;
    path_join(folder, parent, name);
    path_join(path, folder, "host.json");
    return fs_stat(fs, path, &st) == 0;
}

bool former_history_is_certain(const char *name)
{
    return strstr(name, FORMER_HISTORY_DIVERGED) == NULL;
}

struct search {
    struct work work;
    struct local_host *h;
    char damaged[PATH_BYTES];
    char best[sizeof(((struct local_host *)NULL)->former_history)];
    int rv;
};

/* A certain one comes first, and then the newest. Names begin with the time. */
static bool is_better(const char *name, const char *best)
{
    bool certain = former_history_is_certain(name);
    if (best[0] != '\0' && certain != former_history_is_certain(best)) {
        return certain;
    }
    return strcmp(name, best) > 0;
}

static int note_folder(void *arg, const char *name, bool is_dir)
{
    struct search *s = arg;
    if (is_dir && is_better(name, s->best) && utf8_valid(name, strlen(name)) &&
        strlen(name) < sizeof(s->best) && former_history_is_in(s->h->env.fs, s->damaged, name)) {
        (void)str_copy(s->best, sizeof(s->best), name);
    }
    return 0;
}

static void search_run(struct work *work)
{
    struct search *s = container_of(work, struct search, work);
    s->rv = fs_list(s->h->env.fs, s->damaged, note_folder, s);
}

static void search_done(struct work *work)
{
    struct search *s = container_of(work, struct search, work);
    if (s->rv == 0 || s->rv == TSR_ENOENT) {
        memcpy(s->h->former_history, s->best, sizeof(s->best));
    }
    s->h->seeks_former_history = false;
    free(s);
}

static struct search *search_new(struct local_host *h)
{
    struct search *s = tsr_need(malloc(sizeof(*s)));
    *s = (struct search){.work = {.loop = h->env.control, .run = search_run, .done = search_done},
                         .h = h};
    path_join(s->damaged, h->cfg->data_dir, "damaged");
    h->seeks_former_history = true;
    return s;
}

void former_history_find(struct local_host *h)
{
    struct search *s = search_new(h);
    search_run(&s->work);
    search_done(&s->work);
}

static bool is_shown(const struct local_host *h)
{
    struct replicator_stats stats = {0};
    if (h->former_history[0] == '\0') {
        return false;
    }
    if (h->replicator_seen != NULL) {
        replicator_stats(h->replicator_seen, &stats);
    }
    return former_history_is_certain(h->former_history) || stats.orphans > 0;
}

void former_history_watch(struct local_host *h)
{
    if (is_shown(h) && !h->seeks_former_history) {
        pool_submit(h->env.pools.files, &search_new(h)->work);
    }
}

void former_history_warn(const struct local_host *h, json_t *warnings)
{
    char text[2 * ERR_MSG_SIZE];
    if (!is_shown(h)) {
        return;
    }
    (void)snprintf(text, sizeof(text),
                   "the cluster had two histories, and this host gave up its own, which is in "
                   "%.200s/damaged/%s",
                   h->cfg->data_dir, h->former_history);
    warning_add_detail(
        warnings,
        (struct warning){.code = WARNING_TWO_HISTORIES, .host = h->files.me.name, .detail = text});
}
