/* The life of a host's consensus, incoming messages, timers and status. host.h lists the other
 * parts.
 *
 * Opening reads the disk and checks that log, vote, marker and store agree. Then everything runs on
 * the control loop: an event goes into the core, and host_pump lets the parts do what the core asks
 * for. After a fatal error there is one report, and nothing is sent or written any more; all
 * requests fail, until the owner closes. Closing ends waiting requests, waits for running jobs,
 * closes the log on its pool, and frees the memory. */
#include "consensus/host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consensus/core/guard.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/consensus.h"
#include "tessera/base/raft_id.h"

/* --- small things that all parts use ---------------------------------------------------------- */

uint64_t host_now(struct consensus *c)
{
    return loop_now_ms(c->options.loop);
}

void host_stop(struct consensus *c, int code)
{
    c->fatal = code;
    if (c->led_ready && c->options.events.on_lost) {
        c->options.events.on_lost(c->options.arg);
    }
    c->led_ready = false;
    host_pump_later(c); /* it ends the requests that wait */
}

void host_fatal(struct consensus *c, int code, const char *reason)
{
    if (c->fatal || c->closing) {
        return;
    }
    c->fatal = code;
    log_error("consensus", "stopped: %s code=%s", reason, err_name(code));
    if (c->options.events.on_fatal) {
        c->options.events.on_fatal(c->options.arg, code, reason);
    }
    host_stop(c, code);
}

bool host_ok(struct consensus *c, int rv)
{
    if (rv) {
        host_fatal(c, rv, "the consensus core cannot continue");
    }
    return rv == 0 && c->fatal == 0;
}

static void host_close_step(struct consensus *c);

static void job_work(struct work *work)
{
    struct job *job = container_of(work, struct job, work);
    job->run(job);
}

static void job_ended(struct work *work)
{
    struct job *job = container_of(work, struct job, work);
    struct consensus *c = job->c;
    job->busy = false;
    c->jobs--;
    job->done(job);
    if (c->closing) {
        host_close_step(c);
    } else {
        host_pump(c);
    }
}

void job_start(struct consensus *c, struct job *job, struct pool *pool,
               void (*run)(struct job *job), void (*done)(struct job *job))
{
    tsr_assert(!job->busy);
    job->c = c;
    job->run = run;
    job->done = done;
    job->busy = true;
    job->began_ms = loop_now_ms(c->options.loop);
    job->rv = 0;
    job->work = (struct work){.loop = c->options.loop, .run = job_work, .done = job_ended};
    c->jobs++;
    pool_submit(pool, &job->work);
}

void host_send(struct consensus *c, uint64_t to, const struct message *m)
{
    struct message out = *m;
    if (c->fatal || to == c->options.self || !rollback_outgoing(c, &out)) {
        return;
    }
    struct buf b;
    buf_init(&b);
    if (message_encode(&out, &b) == 0) {
        const struct consensus_member *member = conf_find(core_conf(c->core), to);
        c->options.net->ops->send(c->options.net, to, member ? member->address : NULL, b.data,
                                  b.size);
    }
    buf_free(&b);
}

/* --- the pump --------------------------------------------------------------------------------- */

static void host_leadership(struct consensus *c)
{
    uint64_t leader = core_leader(c->core);
    uint64_t term = core_term(c->core);
    bool leads = leader == c->options.self;
    if (c->led_term && (!leads || term != c->led_term)) {
        bool ready = c->led_ready;
        c->led_term = 0;
        c->led_ready = false;
        if (ready && c->options.events.on_lost) {
            c->options.events.on_lost(c->options.arg);
        }
    }
    if (leader != c->seen_leader || term != c->seen_term) {
        if (leader && leader != c->seen_leader) {
            c->leader_changes++;
            log_info("consensus", "leader host=%llu term=%llu",
                     (unsigned long long)raft_id_host(leader), (unsigned long long)term);
        }
        c->seen_leader = leader;
        c->seen_term = term;
        submit_leader_changed(c);
        read_leader_changed(c);
    }
    if (leads && c->led_term == 0) {
        c->led_term = term;
    }
    uint64_t first = core_leader_index(c->core);
    if (leads && !c->led_ready && first && c->applied >= first) {
        c->led_ready = true;
        if (c->options.events.on_leader) {
            c->options.events.on_leader(c->options.arg, term);
        }
    }
}

static void host_timer(struct consensus *c)
{
    uint64_t now = host_now(c);
    uint64_t due = core_timeout_due(c->core);
    if (timer_running(&c->raft_timer) && c->raft_due == due) {
        return;
    }
    c->raft_due = due;
    timer_start(&c->raft_timer, guard_timer(due, now) - now); /* R8 */
}

void host_pump(struct consensus *c)
{
    if (c->pumping) {
        c->pump_again = true;
        return;
    }
    if (!c->started) {
        return;
    }
    c->pumping = true;
    do {
        c->pump_again = false;
        void (*const parts[])(struct consensus *) = {
            rollback_pump, writer_pump,   host_leadership,    applier_pump,
            install_pump,  snapshot_pump, snapshot_send_pump, member_pump,
            submit_pump,   read_pump,     writer_pump,        apart_pump,
        };
        for (size_t i = 0; i < array_len(parts); i++) {
            if (c->fatal || c->closing) {
                c->pumping = false;
                return;
            }
            parts[i](c);
        }
    } while (c->pump_again);
    c->pumping = false;
    if (!c->fatal && !c->closing) {
        core_tell_commit(c->core);
        host_timer(c);
    }
}

static void host_later(struct task *task)
{
    struct consensus *c = container_of(task, struct consensus, later_task);
    c->later_posted = false;
    c->jobs--;
    submit_failed(c);
    read_failed(c);
    if (c->fatal && !c->closing) {
        submit_stopped(c);
        read_cancel(c, TSR_ENOQUORUM);
    }
    if (c->closing) {
        host_close_step(c);
    } else {
        host_pump(c);
    }
}

void host_pump_later(struct consensus *c)
{
    if (!c->later_posted) {
        c->later_posted = true;
        c->jobs++;
        c->later_task.run = host_later;
        loop_post(c->options.loop, &c->later_task);
    }
}

static void host_raft_timer(struct timer *timer)
{
    struct consensus *c = container_of(timer, struct consensus, raft_timer);
    if (!c->fatal && host_ok(c, core_timeout(c->core, host_now(c)))) {
        host_pump(c);
    }
}

static void host_tick(struct timer *timer)
{
    struct consensus *c = container_of(timer, struct consensus, tick_timer);
    if (c->fatal) {
        return;
    }
    timer_start(&c->tick_timer, TICK_MS);
    patience_tick(c);
    disk_full_tick(c);
    submit_tick(c);
    snapshot_send_tick(c);
    read_tick(c);
    rollback_tick(c);
    host_pump(c);
}

/* --- open ------------------------------------------------------------------------------------- */

static void host_free(struct consensus *c)
{
    submit_free(c);
    applier_free(c);
    writer_free(c);
    snapshot_free(c);
    snapshot_send_free(c);
    install_free(c);
    apart_drop_held(c);
    core_free(c->core);
    marker_free(&c->marker);
    free(c->dir);
    free(c->address);
    free(c);
}

static void host_defaults(struct consensus_options *o)
{
    o->election_ms = o->election_ms ? o->election_ms : 500;
    o->heartbeat_ms = o->heartbeat_ms ? o->heartbeat_ms : 50;
    o->snapshot_entries = o->snapshot_entries ? o->snapshot_entries : 50000;
    o->snapshot_bytes = o->snapshot_bytes ? o->snapshot_bytes : 32 * 1024 * 1024;
    o->segment_bytes = o->segment_bytes ? o->segment_bytes : 8 * 1024 * 1024;
    o->window_bytes = o->window_bytes ? o->window_bytes : 4 * 1024 * 1024;
}

int consensus_open(const struct consensus_options *options, struct consensus **out, struct err *err)
{
    struct consensus *c = calloc(1, sizeof *c);
    if (!c) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    c->options = *options;
    host_defaults(&c->options);
    submit_init(c);
    read_init(c);
    install_init(c);
    list_init(&c->apart.held);
    timer_init(&c->raft_timer, options->loop, host_raft_timer);
    timer_init(&c->tick_timer, options->loop, host_tick);
    c->dir = strdup(options->dir);
    c->address = strdup(options->address ? options->address : "");
    size_t size = strlen(options->dir) + sizeof "/export";
    c->exports.path = malloc(size);
    int rv = TSR_ENOMEM;
    if (c->dir && c->address && c->exports.path) {
        snprintf(c->exports.path, size, "%s/export", c->dir);
        rv = host_open_disk(c, err);
    }
    if (rv) {
        if (c->log) {
            disklog_close(c->log);
        }
        host_free(c);
        return rv;
    }
    apart_load(c);
    *out = c;
    return 0;
}

int consensus_start(struct consensus *c)
{
    int rv = core_start(c->core, host_now(c), c->vote.term, c->vote.voted_for, c->applied);
    if (rv) {
        return rv;
    }
    c->started = true;
    patience_start(c);
    disk_full_log(c, disklog_spare(c->log)); /* opening has tried to make one */
    timer_start(&c->tick_timer, TICK_MS);
    host_pump_later(c);
    return 0;
}

/* --- close ------------------------------------------------------------------------------------ */

static void close_run(struct job *job)
{
    disklog_close(job->c->log);
    job->c->log = NULL;
}

static void close_done(struct job *job)
{
    struct consensus *c = job->c;
    void (*cb)(void *arg) = c->close_cb;
    void *arg = c->close_arg;
    host_free(c);
    cb(arg);
}

static void close_work(struct work *work)
{
    struct job *job = container_of(work, struct job, work);
    job->run(job);
}

static void close_ended(struct work *work)
{
    struct job *job = container_of(work, struct job, work);
    if (job->c->jobs != 0) {
        job->busy = false; /* a request came meanwhile, and host_later closes after telling it */
        return;
    }
    close_done(job);
}

/* The last job that ends closes the log, after everything else on its pool. */
static void host_close_step(struct consensus *c)
{
    if (c->jobs != 0 || c->close_job.busy) {
        return;
    }
    c->close_job.busy = true;
    c->close_job.c = c;
    c->close_job.run = close_run;
    c->close_job.work =
        (struct work){.loop = c->options.loop, .run = close_work, .done = close_ended};
    pool_submit(c->options.log_pool, &c->close_job.work);
}

void consensus_close(struct consensus *c, void (*cb)(void *arg), void *arg)
{
    tsr_assert(!c->closing);
    c->closing = true;
    c->close_cb = cb;
    c->close_arg = arg;
    timer_stop(&c->raft_timer);
    timer_stop(&c->tick_timer);
    member_cancel(c);
    submit_cancel(c);
    read_cancel(c, TSR_ECANCELED);
    host_close_step(c);
}

void consensus_abandon(struct consensus *c)
{
    if (c->log) {
        disklog_close(c->log); /* the simulated disk is gone, so this only frees memory */
    }
    host_free(c);
}

/* --- messages --------------------------------------------------------------------------------- */

static int host_message(struct consensus *c, uint64_t from, const struct message *m)
{
    switch (m->kind) {
    case MESSAGE_VOTE:
        if (m->vote.candidate != from) {
            return TSR_EPROTO;
        }
        host_ok(c, core_receive(c->core, host_now(c), from, m));
        break;
    case MESSAGE_APPEND:
        host_ok(c, disk_full_append(c, from, m));
        break;
    case MESSAGE_APPEND_RESULT:
    case MESSAGE_VOTE_RESULT:
    case MESSAGE_TIMEOUT_NOW:
        host_ok(c, core_receive(c->core, host_now(c), from, m));
        break;
    case MESSAGE_FORWARD:
        submit_forward(c, from, m);
        break;
    case MESSAGE_FORWARD_REPLY:
        submit_forward_reply(c, from, m);
        break;
    case MESSAGE_READ_ASK:
    case MESSAGE_READ_REPLY:
    case MESSAGE_CONFIRM:
    case MESSAGE_CONFIRM_REPLY:
        read_message(c, from, m);
        break;
    case MESSAGE_SNAP_OFFER:
        install_offer(c, from, m);
        break;
    case MESSAGE_SNAP_PIECE:
        install_piece(c, from, m);
        break;
    case MESSAGE_SNAP_ACK:
        snapshot_send_ack(c, from, m);
        break;
    }
    return 0;
}

int consensus_receive(struct consensus *c, uint64_t from, const void *data, size_t size)
{
    struct message m;
    if (c->closing || c->fatal || !c->started) {
        return 0;
    }
    if (from == 0 || from == c->options.self) {
        return TSR_EPROTO;
    }
    if (apart_holds(c, from, data, size)) {
        host_pump(c);
        return 0;
    }
    int rv = message_decode(data, size, &m);
    if (rv) {
        /* the message is dropped, as if the network had lost it */
        return rv == TSR_ENOMEM ? 0 : rv;
    }
    contact_note(c, from, &m);
    rv = rollback_incoming(c, from, &m) ? host_message(c, from, &m) : 0;
    message_free(&m);
    host_pump(c);
    return rv;
}

void consensus_disconnected(struct consensus *c, uint64_t from)
{
    if (c->closing || c->fatal || !c->started) {
        return;
    }
    apart_drop_held(c);
    core_disconnected(c->core, from);
    submit_disconnected(c, from);
    read_disconnected(c, from);
    rollback_disconnected(c, from);
    host_pump(c);
}

void consensus_peer_ended(struct consensus *c, uint64_t id)
{
    if (!c->closing && !c->fatal && c->started) {
        contact_note_end(c, id);
        core_leader_ended(c->core, host_now(c), id);
        host_pump(c);
    }
}

/* --- status ----------------------------------------------------------------------------------- */

void consensus_status(struct consensus *c, struct consensus_status *out)
{
    memset(out, 0, sizeof *out);
    const struct conf *conf = core_conf(c->core);
    const struct consensus_member *self = conf_find(conf, c->options.self);
    out->state = core_state(c->core);
    out->role = self ? self->role : CONSENSUS_SPARE;
    out->self = c->options.self;
    out->leader = core_leader(c->core);
    out->term = core_term(c->core);
    out->last_index = core_last_index(c->core);
    out->commit_index = core_commit(c->core);
    out->applied_index = c->applied;
    uint64_t committed = core_known_commit(c->core);
    out->behind = committed > c->applied ? committed - c->applied : 0;
    out->installing = c->installs.phase != INSTALL_NONE;
    out->snapshot_index = core_snapshot_index(c->core);
    out->sync_ms = writer_sync_ms(c, host_now(c));
    out->leader_changes = c->leader_changes;
    out->contact_ms = core_contact_ms(c->core);
    out->log_full = c->space.log_full || c->space.disk_full;
    out->store_full = c->space.store_full;
    out->no_inodes = c->space.without_inodes && out->log_full;
    if (c->space.since_ms && c->space.since_ms < out->contact_ms &&
        out->state != CONSENSUS_LEADER) {
        out->contact_ms = c->space.since_ms; /* this host accepts nothing newer */
    }
    if (c->fatal) {
        out->stopped = true;
        out->leader = 0;
        out->state = CONSENSUS_FOLLOWER;
    }
    out->ready = out->leader && (out->state != CONSENSUS_LEADER || c->led_ready);
    out->member_count = conf->count;
    for (unsigned i = 0; i < conf->count; i++) {
        out->members[i] = conf->members[i];
        bool own = conf->members[i].id == c->options.self;
        out->match[i] = own ? core_durable(c->core) : core_match(c->core, conf->members[i].id);
    }
}

uint64_t consensus_applied(const struct consensus *c)
{
    return atomic_load(&c->applied_shared);
}
