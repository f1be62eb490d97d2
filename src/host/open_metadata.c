/* Opens what a host knows: the metadata store and the consensus log. */
#include <stdio.h>
#include <stdlib.h>

#include "host/parts.h"
#include "tessera/host/rejoin.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/consensus.h"
#include "tessera/consensus/rollback.h"
#include "tessera/model/warning_codes.h"

int facts_open_meta(struct local_host *h, struct err *err)
{
    char path[PATH_BYTES];
    struct kv *kv = NULL;
    path_join(path, h->cfg->data_dir, "meta");
    damage_set(&h->damage, WARNING_STATE_DAMAGED, "");
    int rv = h->env.ops->open_store(h, HOST_STORE_META, false, &kv);
    if (rv != 0) {
        return err_set(err, rv, "the metadata store in %s cannot be opened: %s", path,
                       err_text(rv));
    }
    rv = meta_open(kv, &h->meta, err);
    if (rv != 0) {
        return rv;
    }
    if (!h->files.forking) { /* a generation must begin even on a disk that has filled up since */
        h->env.ops->keep_reserve(kv);
    }
    damage_set(&h->damage, "", "");
    return 0;
}

static void on_leader(void *arg, uint64_t term)
{
    struct local_host *h = arg;
    if (h->cluster != NULL) {
        cluster_on_leader(h->cluster, term);
    }
}

static void on_lost(void *arg)
{
    struct local_host *h = arg;
    if (h->cluster != NULL) {
        cluster_on_lost(h->cluster);
    }
}

/* A running host has met damage, so the files on disk cannot be trusted without a check. */
static void on_fatal(void *arg, int code, const char *reason)
{
    struct local_host *h = arg;
    const char *contradiction = h->consensus != NULL ? rollback_contradiction(h->consensus) : NULL;
    const char *of_log = contradiction != NULL ? WARNING_TWO_HISTORIES : WARNING_LOG_DAMAGED;
    char text[ERR_MSG_SIZE];
    if (contradiction != NULL) {
        (void)snprintf(text, sizeof(text), "its log and the leader's have two histories (%s)",
                       contradiction);
        reason = text;
    }
    if (code == TSR_ECORRUPT && rejoin_possible(h)) {
        damage_rebuild(h, meta_damaged(h->meta) > 0 ? WARNING_STATE_DAMAGED : of_log, reason,
                       false);
    }
    if (code == TSR_EIO && system_disk_await(h)) {
        return;
    }
    log_error("daemon", "this host stops: %s (%s)", reason, err_name(code));
    if (code == TSR_ECORRUPT) {
        local_host_exit(h, EXIT_DAMAGED);
    }
    local_host_exit(h, code == TSR_ENOTSUP ? EXIT_VERSION : EXIT_DISK);
}

/* After the first start of an incarnation, an empty raft/ means damage, because the host may have
 * voted. */
static int prepare_raft(struct local_host *h, const char *path, struct err *err)
{
    if (!h->files.fresh) {
        return consensus_prepared(h->env.fs, path)
                   ? 0
                   : err_set(err, TSR_ECORRUPT, "term, vote and log are missing in raft/");
    }
    int rv = consensus_prepare(h->env.fs, path);
    if (rv == 0) {
        h->files.fresh = false;
        rv = local_host_store_files(h);
    }
    return rv == 0 ? 0 : err_set(err, rv, "cannot create %s", path);
}

/* What this process tells about itself, so that others notice a second one
 * (cluster/members/duplicate_process.c). */
static void begin_life(struct local_host *h)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(h->consensus, st);
    h->life.log_end = st->last_index;
    h->life.mark = loop_random_u64(h->env.control) >> 1 | 1; /* not 0, and a number in JSON */
    free(st);
}

int facts_open_consensus(struct local_host *h, struct err *err)
{
    char path[PATH_BYTES];
    path_join(path, h->cfg->data_dir, "raft");
    damage_set(&h->damage, WARNING_LOG_DAMAGED, "");
    int rv = prepare_raft(h, path, err);
    if (rv == 0) {
        rv = consensus_begin(h->env.fs, path, &h->life.starts);
        /* consensus_open reports the reason */
        rv = rv == TSR_ECORRUPT || rv == TSR_ENOTSUP ? 0 : rv;
    }
    if (rv != 0) {
        return rv;
    }
    struct consensus_options options = {
        .loop = h->env.control,
        .log_pool = h->env.pools.log,
        .apply_pool = h->env.pools.apply,
        .disk_pool = h->env.pools.disk,
        .fs = h->env.fs,
        .dir = path,
        .fsm = meta_fsm(h->meta),
        .net = h->env.net,
        .events = {.on_leader = on_leader, .on_lost = on_lost, .on_fatal = on_fatal},
        .arg = h,
        .self = h->files.me.raft_id,
        .address = h->addresses.raft_address,
        .election_ms = (unsigned)h->cfg->election_ms,
        .heartbeat_ms = (unsigned)h->cfg->heartbeat_ms,
        .snapshot_entries = (uint64_t)h->cfg->snapshot_entries,
        .snapshot_bytes = (uint64_t)h->cfg->snapshot_log_bytes,
        .snapshot_trailing = (uint64_t)h->cfg->snapshot_trailing,
        .segment_bytes = (uint64_t)h->cfg->log_segment_bytes,
        .window_bytes = h->env.sizes.window_bytes,
    };
    rv = consensus_open(&options, &h->consensus, err);
    if (rv != 0) {
        return rv;
    }
    damage_set(&h->damage, "", "");
    meta_attach(h->meta, h->consensus, h->env.control);
    begin_life(h);
    return 0;
}

int local_host_open_facts(struct local_host *h, struct err *err)
{
    int rv = facts_open_meta(h, err);
    return rv == 0 ? facts_open_consensus(h, err) : rv;
}
