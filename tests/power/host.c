#include "host.h"

#include <sys/stat.h>

#include "tessera/base/log.h"

static struct host_env *host;
static char folder[240], next_folder[sizeof(folder)];
static void (*after_cut)(void);

static void name_next_folder(char out[sizeof(folder)])
{
    static const char *base;
    static unsigned folders;
    base = base != NULL ? base : test_dir();
    (void)snprintf(out, sizeof(folder), "%.200s/%u", base, ++folders);
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

void host_begin(struct host_env *e)
{
    host = e;
    log_set_sink(quiet, NULL);
    host_lose_index();
}

unsigned host_draw(unsigned below)
{
    return (unsigned)(virtual_random(host->v) % below);
}

void host_open_index(void)
{
    disk_observe(folder);
    check_ok(kv_lmdb_open(folder, 8 << 20, chunk_index_databases, chunk_index_database_count,
                          KV_SYNC_EACH, &host->kv));
}

void host_lose_index(void)
{
    name_next_folder(folder);
    check_int(mkdir(folder, 0700), 0);
}

void host_close(void)
{
    chunks_close(host->chunks);
    host->chunks = NULL;
    while (virtual_ready_step(host->v)) {
    }
}

static void cut(void)
{
    after_cut();
    sim_fs_stop(host->fs, 0);
}

void host_cut_at(unsigned calls, void (*on_cut)(void))
{
    after_cut = on_cut;
    name_next_folder(next_folder);
    disk_end_at(calls, DISK_CUT, virtual_random(host->v), next_folder, cut);
}

void host_end_life(void)
{
    if (!disk_ended()) {
        host_cut_at(0, after_cut);
    }
    host_close();
    sim_fs_crash(host->fs, virtual_random(host->v), SIM_FS_RANDOM);
    memcpy(folder, next_folder, sizeof(folder));
}
