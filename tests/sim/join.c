/* How hosts come into the cluster. `tessera cluster init` and `join` need HTTP and certificates, so
 * this file does what daemon/forming/form.c does without them: it gets the host an id, and writes
 * the files from which the host then starts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clocks.h"
#include "disks.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/chunk/packing.h"
#include "tessera/cluster/returning.h"
#include "tessera/host/fork.h"

enum { JOIN_RETRY_MS = 700 };

static const char cluster_id[] = "00000000-0000-4000-8000-000000000001";

static void write_identity(struct sim_host *h, bool fresh)
{
    struct host_files files = {
        .me = {.host_id = h->n, .raft_id = h->raft_id, .chunk_bytes = h->w->chunk_bytes},
        .lineage = h->lineage,
        .fresh = fresh};
    (void)str_copy(files.me.cluster_id, sizeof(files.me.cluster_id), cluster_id);
    (void)str_copy(files.me.name, sizeof(files.me.name), h->name);
    tsr_assert(host_files_keep_room(h->raft_fs, "", SIM_FIRST_START_BYTES) == 0 &&
               fork_guard(h->raft_fs, "", &files) == 0 &&
               host_files_store_identity(h->raft_fs, "", &files) == 0);
    h->formed = true;
}

/* Whom @h can ask until it has a store. */
static void write_contacts(struct sim_host *h, struct sim_host *via)
{
    hosts_auto_t *hosts = NULL;
    unsigned failing = kv_mem_fail_after(via->meta_kv, 0);
    int rv = hosts_load(via->meta, &hosts);
    (void)kv_mem_fail_after(via->meta_kv, failing);
    if (rv != 0) {
        return;
    }
    json_auto_t *file = json_pack("{s:[]}", "hosts");
    hosts_each(host, hosts) {
        if (host->id != h->n) {
            json_array_append_new(json_arr(file, "hosts"), host_contact(host));
        }
    }
    tsr_assert(host_files_write_json(h->raft_fs, "", "hosts.json", file) == 0);
}

static json_t *add_command(const struct sim_host *h, bool rejoin)
{
    const struct host_addresses *a = &h->addresses;
    json_t *c = json_pack("{s:s,s:s,s:s,s:[s],s:s,s:s,s:s,s:s}", "op", "host.add", "name", h->name,
                          "zone", "z", "roles", h->witness ? "witness" : "image", "api_url",
                          a->api_url, "peer_address", a->peer_address, "raft_address",
                          a->raft_address, "version", tsr_version);
    if (rejoin) {
        json_set_int(c, "rejoin", (int64_t)h->n);
    }
    return c;
}

struct joining {
    struct meta_submit submit;
    struct sim_host *h;
    uint8_t id[COMMAND_ID_SIZE];
    bool rejoin;
    struct sim_host *via;
    unsigned via_life;
};

static void join_try(void *arg);

static void join_again(struct joining *j)
{
    sim_after(j->h->w->sim, 0, JOIN_RETRY_MS * 1000, join_try, NULL, j);
}

/* The host that was asked died: nobody will answer. */
static void join_watch(void *arg)
{
    struct joining *j = arg;
    if (j->via == NULL) {
        return;
    }
    if (!j->via->up || j->via->life != j->via_life) {
        j->via = NULL;
        join_again(j);
        return;
    }
    sim_after(j->h->w->sim, 0, JOIN_RETRY_MS * 1000, join_watch, NULL, j);
}

static void join_answered(struct meta_submit *req, int status, json_t *result,
                          const struct err *err)
{
    struct joining *j = req->arg;
    struct sim_host *h = j->h, *via = j->via;
    j->via = NULL;
    if (status != 0 && !err_may_retry(status)) {
        world_fail(h->w, "host %u cannot join: %s (%s)", h->n, err->msg, err_name(status));
    }
    if (status != 0) {
        join_again(j);
        return;
    }
    h->raft_id = (uint64_t)json_int(result, "raft_id", 0);
    tsr_assert(h->raft_id >> 16 == h->n);
    h->raft_fs = sim_fs_new(world_below(h->w, UINT64_MAX)); /* free of the faults so far */
    h->lineage = via->lineage;
    write_contacts(h, via);
    write_identity(h, true);
    h->rotten = h->went_back = h->failing = h->fragile = false;
    h->in_double_term = h->met_history = false;
    world_note(h->w, "host %u joins as incarnation %llu", h->n,
               (unsigned long long)(h->raft_id & 0xffff));
    host_restart_after(h, 10 + world_below(h->w, 500));
}

static void join_try(void *arg)
{
    struct joining *j = arg;
    struct sim_host *via = host_any(j->h->w);
    if (via == NULL) {
        join_again(j);
        return;
    }
    /* The old request may still be in the memory of a dead process: a new one each time. */
    struct joining *next = calloc(1, sizeof(*next));
    tsr_assert(next != NULL);
    memcpy(next->id, j->id, sizeof(next->id));
    next->h = j->h;
    next->rejoin = j->rejoin;
    next->via = via;
    next->via_life = via->life;
    next->submit.loop = via->worker;
    next->submit.command = add_command(next->h, next->rejoin);
    memcpy(next->submit.id, next->id, sizeof(next->id));
    next->submit.cb = join_answered;
    next->submit.arg = next;
    meta_submit(via->meta, &next->submit);
    sim_after(next->h->w->sim, 0, JOIN_RETRY_MS * 1000, join_watch, NULL, next);
}

static void join_start(struct sim_host *h, bool rejoin)
{
    struct joining *j = calloc(1, sizeof(*j));
    tsr_assert(j != NULL);
    j->h = h;
    j->rejoin = rejoin;
    for (size_t i = 0; i < sizeof(j->id); i++) {
        j->id[i] = (uint8_t)world_below(h->w, 256);
    }
    h->formed = false;
    join_again(j);
}

static void new_stores(struct sim_host *h, bool blobs)
{
    h->prepared = false;
    h->raft_fs = sim_fs_new(world_below(h->w, UINT64_MAX));
    tsr_assert(kv_mem_open(meta_database_count, &h->meta_kv) == 0);
    if (blobs) {
        sim_disks_new(h);
        tsr_assert(kv_mem_open(chunk_index_database_count, &h->index_kv) == 0);
    }
}

void host_join_anew(struct sim_host *h, bool blobs)
{
    host_crash(h, SIM_FS_KILL);
    new_stores(h, blobs);
    join_start(h, true);
}

void host_make(struct world *w, unsigned n)
{
    struct sim_host *h = &w->hosts[n];
    h->w = w;
    h->n = n;
    (void)snprintf(h->name, sizeof(h->name), "host%u", n);
    struct host_addresses *a = &h->addresses;
    (void)snprintf(a->api_url, sizeof(a->api_url), "https://host%u:9292", n);
    (void)snprintf(a->peer_address, sizeof(a->peer_address), "host%u:9293", n);
    (void)snprintf(a->raft_address, sizeof(a->raft_address), "host%u:9294", n);
    h->net.ops = &sim_net_ops;
    h->control = sim_loop_new(w->sim, n);
    h->worker = sim_loop_new(w->sim, n);
    h->log_pool = sim_pool_new(w->sim, n, 1, 100, 1500);
    h->apply_pool = sim_pool_new(w->sim, n, 1, 50, 400);
    h->index_pool = sim_pool_new(w->sim, n, 1, 20, 300);
    h->files_pool = sim_pool_new(w->sim, n, 1, 100, 1500);
    h->probe_pool = sim_pool_new(w->sim, n, 1, 100, 1500);
    h->disk_pool = sim_pool_new(w->sim, n, 4, 50, 1500);
    sim_pool_tail(h->disk_pool, w->slow_blobs ? 10 : 0, 80000);
    h->cpu_pool = sim_pool_new(w->sim, n, 2, 10, 100);
    address_make(h);
    new_stores(h, true);
}

void host_join_first(struct sim_host *h)
{
    join_start(h, false);
}

/* The first host is alone in its log, and submits init.json when it leads. */
void host_bootstrap(struct sim_host *h)
{
    h->raft_id = (uint64_t)h->n << 16 | 1;
    tsr_assert(fs_mkdirs(h->raft_fs, "raft") == 0);
    tsr_assert(consensus_bootstrap(h->raft_fs, "raft", h->raft_id, h->addresses.raft_address) == 0);
    json_t *list = json_pack("[{s:s,s:s,s:s,s:I},o,{s:s,s:I,s:s},{s:s,s:I,s:I,s:s,s:s}]", "op",
                             "cluster.init", "cluster_id", cluster_id, "name", "sim", "chunk_bytes",
                             (json_int_t)h->w->chunk_bytes, add_command(h, false), "op",
                             "host.state", "id", (json_int_t)h->n, "state", "up", "op",
                             "endpoint.grant", "host", (json_int_t)h->n, "epoch", (json_int_t)1,
                             "address", h->addresses.api_url, "reason", "cluster formed");
    json_array_append_new(list, json_pack("{s:s,s:s,s:b}", "op", "setting.put", "name",
                                          PACKING_SETTING, "value", h->w->compression));
    clocks_plant(list);
    json_auto_t *batch = json_pack("{s:s,s:o}", "op", "batch", "commands", list);
    tsr_assert(host_files_write_json(h->raft_fs, "", "init.json", batch) == 0);
    write_identity(h, false);
    host_start(h);
}
