/* The processes of the hosts: how they start, end and crash. Each runs the layer `host` as the
 * daemon does, in the environment of env.c. This file also plays the service manager, which starts
 * a host again, and the operator, who resets one that cannot help itself. */
#include <setjmp.h>
#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "consensus/host.h"
#include "copies.h"
#include "fault.h"
#include "tessera/host/rejoin.h"

enum { RESTARTS = -1 }; /* in place of an exit code */

static const uint8_t cluster_key[32] = {1, 2, 3};

/* --- finding hosts -------------------------------------------------------------------------- */

bool host_runs(const struct sim_host *h)
{
    return h->up && h->paused_until_ms <= world_ms(h->w);
}

struct sim_host *host_leader(struct world *w)
{
    struct sim_host *best = NULL;
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (host_runs(h) && !h->outlived && h->led_term != 0 &&
            (best == NULL || h->led_term > best->led_term)) {
            best = h;
        }
    }
    return best;
}

unsigned hosts_live(const struct world *w)
{
    unsigned live = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        live += !w->hosts[n].gone;
    }
    return live;
}

unsigned hosts_storing(const struct world *w)
{
    unsigned count = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        count += !w->hosts[n].gone && !w->hosts[n].witness;
    }
    return count;
}

struct sim_host *host_any(struct world *w)
{
    unsigned first = (unsigned)world_below(w, w->host_count);
    for (unsigned i = 0; i < w->host_count; i++) {
        struct sim_host *h = &w->hosts[1 + (first + i) % w->host_count];
        if (host_runs(h)) {
            return h;
        }
    }
    return NULL;
}

struct sim_host *host_ahead(struct world *w)
{
    struct sim_host *best = NULL;
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (h->up && !h->outlived &&
            (best == NULL ||
             consensus_applied(h->consensus) > consensus_applied(best->consensus))) {
            best = h;
        }
    }
    return best;
}

/* --- listening in on consensus -------------------------------------------------------------- */

/* A host that went back has forgotten entries, and may help to elect a leader that lacks them.
 * Another host that has applied them is then outvoted, although its own log is good. */
static struct seen {
    uint64_t raft_id;     /* the rest is about this incarnation */
    uint64_t index, term; /* of the last entry that it has applied */
    bool outvoted;
} seen[SIM_HOSTS_MAX + 1];

static struct seen *seen_of(const struct sim_host *h)
{
    if (seen[h->n].raft_id != h->raft_id) {
        seen[h->n] = (struct seen){.raft_id = h->raft_id};
    }
    return &seen[h->n];
}

static bool lacks_entry(const struct sim_host *leader, const struct seen *entry)
{
    const struct core *core = leader->consensus->core;
    uint64_t term = core_term_of(core, entry->index);
    return entry->index > core_last_index(core) ||
           (term != 0 && entry->term != 0 && term != entry->term);
}

/* The entries of two leaders of one term look alike, so any host may then be in the minority. */
static void note_outvoted(const struct sim_host *leader, uint64_t term)
{
    struct world *w = leader->w;
    uint64_t earlier = term < SIM_TERM_MAX ? w->leader_of[term] : 0;
    bool second_leader = earlier != 0 && earlier != leader->raft_id;
    for (unsigned n = 1; w->rolled_back && n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        struct seen *host = seen_of(h);
        if (second_leader || (n != leader->n && lacks_entry(leader, host))) {
            host->outvoted = true;
        }
        /* The two leaders, a host that may have voted for both, and those that followed one. */
        if (second_leader &&
            (h == leader || h->raft_id == earlier || h->went_back || host->term >= term)) {
            h->in_double_term = true;
        }
    }
}

static bool may_be_damaged(struct sim_host *h)
{
    /* A leader's first appends arrive before it has committed anything, and so before on_leader. */
    for (struct sim_host *one = h->w->hosts + 1; one <= h->w->hosts + h->w->host_count; one++) {
        if (one != h && one->up && core_state(one->consensus->core) == CONSENSUS_LEADER &&
            one->led_term == 0) {
            note_outvoted(one, core_term(one->consensus->core));
        }
    }
    return h->rotten || world_excuse(h->w, EXCUSE_rollback_stop, h->went_back) ||
           world_excuse(h->w, EXCUSE_outvoted, seen_of(h)->outvoted);
}

static void on_fatal(void *host, int code, const char *reason)
{
    struct sim_host *h = sim_host_of(host);
    struct world *w = h->w;
    world_note(w, "host %u stops: %s (%s)", h->n, reason, err_name(code));
    if (!h->failing && !h->rotten && !(code == TSR_ECORRUPT && may_be_damaged(h))) {
        world_fail(w, "host %u stops, though its disk never failed: %s (%s)", h->n, reason,
                   err_name(code));
    }
    bool took_part = h->in_double_term || (w->two_histories && h->went_back);
    if (code == TSR_ECORRUPT && took_part && !h->rotten) {
        h->met_history = true;
    }
    h->process->events.on_fatal(host, code, reason);
}

static void on_leader(void *host, uint64_t term)
{
    struct sim_host *h = sim_host_of(host);
    h->led_term = term;
    world_note(h->w, "host %u leads term=%llu", h->n, (unsigned long long)term);
    note_outvoted(h, term);
    check_leader(h, term);
    h->process->events.on_leader(host, term);
}

static void on_lost(void *host)
{
    struct sim_host *h = sim_host_of(host);
    world_note(h->w, "host %u no longer leads", h->n);
    h->led_term = 0;
    h->process->events.on_lost(host);
}

static void on_applied(void *host, uint64_t index)
{
    struct sim_host *h = sim_host_of(host);
    seen_of(h)->index = index;
    seen_of(h)->term = core_term_of(h->consensus->core, index);
    check_applied(h, index);
}

static void listen_in(struct sim_host *h)
{
    struct consensus_events *events = &h->consensus->options.events;
    tsr_assert(events->on_applied == NULL);
    h->process->events = *events;
    *events = (struct consensus_events){
        .on_leader = on_leader, .on_lost = on_lost, .on_applied = on_applied, .on_fatal = on_fatal};
}

/* --- the end of a process ------------------------------------------------------------------- */

static void cut_power(struct sim_host *h, struct kv *kv, enum sim_fs_crash_mode mode)
{
    unsigned unsynced = kv_mem_unsynced(kv);
    unsigned keep = mode == SIM_FS_KEEP   ? unsynced
                    : mode == SIM_FS_DROP ? 0
                                          : (unsigned)world_below(h->w, unsynced + 1);
    kv_mem_crash_keep(kv, keep);
}

static void process_gone(struct sim_host *h)
{
    h->process = NULL;
    h->meta = NULL;
    h->chunks = NULL;
    h->consensus = NULL;
    h->cluster = NULL;
    h->image = NULL;
    h->led_term = 0;
    h->stopping = h->leaving = h->read_only = h->disk_hangs = false;
    h->answered_ms = 0;
    h->up = false;
}

void host_crash(struct sim_host *h, enum sim_fs_crash_mode mode)
{
    struct world *w = h->w;
    static const char *const names[] = {"kill", "drop", "keep", "random"};
    bool served = h->up;
    if (h->process == NULL) {
        return;
    }
    world_note(w, "host %u crash %s", h->n, names[mode]);
    h->last_crash = served || mode != SIM_FS_KILL ? mode : h->last_crash;
    h->has_power = mode == SIM_FS_KILL;
    h->boots += !h->has_power;
    sim_peers_crash(w->peers, h->n);
    sim_crash(w->sim, h->n);
    sim_group_pause(w->sim, h->n, 0);
    sim_fs_crash(h->raft_fs, world_below(w, UINT64_MAX), mode);
    sim_disks_crash(h, mode);
    if (served) {
        check_log_crashed(h);
    }
    kv_mem_fail_after(h->meta_kv, 0);
    kv_mem_fail_after(h->index_kv, 0);
    if (mode != SIM_FS_KILL) {
        cut_power(h, h->meta_kv, mode);
        cut_power(h, h->index_kv, mode);
        h->ip_until_ms = 0;
    }
    process_gone(h);
    for (unsigned i = 1; served && i <= w->host_count; i++) {
        net_break(w, h->n, i);
        net_break(w, i, h->n);
    }
    clients_host_crashed(w, h);
}

/* The next process will say the same. A takeover counts from the moment at which it is on disk. */
static void note_identity(struct sim_host *h)
{
    struct host_files files;
    if (host_files_load_identity(h->raft_fs, "", &files, &(struct err){0}) == 0) {
        h->raft_id = files.me.raft_id;
        h->lineage = files.lineage;
    }
}

static void process_ended(struct sim_host *h, int code)
{
    struct world *w = h->w;
    host_crash(h, SIM_FS_KILL);
    if (code == RESTARTS) {
        note_identity(h);
        host_restart_after(h, fault_between(w, 50, 400));
    } else if (code == 0 || code == EXIT_DISK ||
               (code == EXIT_DAMAGED && h->failing && !h->rotten)) {
        host_restart_after(h, fault_between(w, 500, 3000));
    } else if (code == EXIT_DAMAGED && may_be_damaged(h)) {
        host_join_anew(h, false);
    } else {
        world_fail(w, "host %u exits with %d, and needs an operator", h->n, code);
    }
}

/* Like exit() and execv(), these two do not return to the host's code. */
static void __attribute__((noreturn)) escape(struct sim_host *h, int code)
{
    h->w->ending = h;
    h->w->exit_code = code;
    longjmp(*h->w->escape, 1);
}

void host_exits(struct sim_host *h, int code)
{
    world_note(h->w, "host %u exits with %d", h->n, code);
    escape(h, code);
}

void host_restarts(struct sim_host *h)
{
    world_note(h->w, "host %u restarts itself", h->n);
    escape(h, RESTARTS);
}

void hosts_run(struct world *w, void (*code)(void *arg), void *arg)
{
    jmp_buf here, *outer = w->escape;
    w->escape = &here;
    if (setjmp(here) == 0) {
        code(arg);
        w->escape = outer;
    } else {
        w->escape = outer;
        process_ended(w->ending, w->exit_code);
    }
}

/* --- the start of a process ----------------------------------------------------------------- */

/* A host that refuses to start: right only if its disk was hurt. A full disk is no reason. */
static void refused(struct sim_host *h, int rv, const struct err *err)
{
    struct world *w = h->w;
    world_note(w, "host %u does not start: %s (%s)", h->n, err->msg, err_name(rv));
    host_crash(h, h->failing && !h->fragile ? SIM_FS_RANDOM : SIM_FS_KILL);
    if (rv == TSR_ECORRUPT && h->rotten) {
        host_join_anew(h, false);
    } else if (h->failing || sim_disks_away(h)) {
        h->failing = false;
        host_restart_after(h, 500);
    } else {
        world_fail(w, "host %u does not start, though its disk is good: %s (%s)", h->n, err->msg,
                   err_name(rv));
    }
}

static void rejoined(void *arg)
{
    struct sim_host *h = arg;
    const struct local_host *host = &h->process->host;
    world_note(h->w, "host %u rejoins as incarnation %llu", h->n,
               (unsigned long long)(host->files.me.raft_id & 0xffff));
    h->w->pair_events[PAIR_rejoin] += host->damage.follows;
    h->rotten = h->went_back = h->fragile = h->outlived = false;
    h->in_double_term = h->met_history = false;
    sim_fs_bad_write_cancel(h->raft_fs);
    host_restarts(h);
}

/* Only damage, a rollback or another host's takeover may cost a host its log. A log that was rolled
 * back is sound in itself, so only a running host can find that. */
static void ask_to_rejoin(struct sim_host *h)
{
    struct sim_process *p = h->process;
    const struct damage *damage = &p->host.damage;
    world_note(h->w, "host %u asks to rejoin: %s: %s", h->n, damage->code, damage->reason);
    if (!damage->follows && !(damage->noted ? may_be_damaged(h) : h->rotten)) {
        world_fail(h->w, "host %u gives up its log, though its disk is good: %s", h->n,
                   damage->reason);
    }
    h->prepared = false;
    tsr_assert(rejoin_start(&p->host, p->why, sizeof(p->why), rejoined, h) == 0);
}

/* A host applies again what its store lost, if the log has it. But nothing that was synced is lost
 * on a good disk. */
static void check_kept(struct sim_host *h)
{
    const struct consensus *c = h->consensus;
    if (c->applied < c->marker.index && !h->rotten && !h->failing) {
        world_fail(h->w, "host %u: the store holds %llu, the snapshot marker says %llu", h->n,
                   (unsigned long long)c->applied, (unsigned long long)c->marker.index);
    }
}

static void serve(struct sim_host *h)
{
    struct local_host *host = &h->process->host;
    struct err err = {0};
    h->meta = host->meta;
    h->chunks = host->chunks;
    h->consensus = host->consensus;
    h->cluster = host->cluster;
    h->endpoint = host->endpoint;
    h->image = &h->process->worker.image;
    check_kept(h);
    listen_in(h);
    pair_listen_in(h);
    copies_watch_checks(h);
    h->up = h->prepared = true;
    h->failing = h->stopping;
    h->io_error = sim_disks_away(h);
    h->may_keep_orphans = h->may_keep_orphans || !chunks_see_all_disks(h->chunks);
    net_ports(h);
    if (local_host_start(host, &err) != 0) {
        world_fail(h->w, "host %u: %s", h->n, err.msg);
    }
    check_log_started(h);
    world_note(h->w, "host %u up incarnation=%llu applied=%llu", h->n,
               (unsigned long long)(h->raft_id & 0xffff),
               (unsigned long long)consensus_applied(h->consensus));
}

/* What main.c and daemon_run do. */
static void process_main(void *arg)
{
    struct sim_host *h = arg;
    struct local_host *host = &h->process->host;
    struct err err = {0};
    int rv = host_files_load_identity(h->raft_fs, "", &host->files, &err);
    if (rv == 0) {
        memcpy(host->files.cluster_key, cluster_key, sizeof(cluster_key));
        h->raft_id = host->files.me.raft_id;
        h->lineage = host->files.lineage;
        net_ports(h);
        rv = local_host_open(host, &err);
    }
    if (rv == 0) {
        serve(h);
    } else if (damage_leads_to_rejoin(host, rv, err.msg)) {
        ask_to_rejoin(h);
    } else {
        refused(h, rv, &err);
    }
}

void host_start(struct sim_host *h)
{
    tsr_assert(h->process == NULL && h->formed);
    h->life++;
    h->has_power = true;
    h->started_ms = world_ms(h->w);
    h->paused_until_ms = 0;
    sim_group_pause(h->w->sim, h->n, 0);
    h->process = env_new_process(h);
    (void)sim_peers_add(h->w->peers, h->n, h->worker, &h->process->host.service);
    net_started(h->w, h->n);
    hosts_run(h->w, process_main, h);
}

static void restart_now(void *arg)
{
    struct sim_host *h = arg;
    if (h->process == NULL && h->formed && world_ms(h->w) >= h->off_until_ms) {
        host_start(h);
    }
}

void host_restart_after(struct sim_host *h, uint64_t ms)
{
    sim_after(h->w->sim, 0, ms * 1000, restart_now, NULL, h);
}

/* A pause never ends early, because what has arrived meanwhile already waits for its end. */
void host_pause(struct sim_host *h, uint64_t ms)
{
    if (h->paused_until_ms > world_ms(h->w) + ms) {
        return;
    }
    h->paused_until_ms = world_ms(h->w) + ms;
    sim_group_pause(h->w->sim, h->n, h->paused_until_ms);
}
