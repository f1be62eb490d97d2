/* What operators ask about hosts: hand over leadership, give a host a role, remove one.
 *
 * The leader runs removals and changes of role in steps. A host that is the admin endpoint gives
 * that up first. A leader that must leave hands over leadership, and the new leader gets the same
 * request. Before all that, the leader looks for images that would be lost, first in the records
 * and then by asking the hosts that stay. Each step that cannot be done yet is tried again until
 * the deadline.
 *
 * Invariant: at most one host has passed that check and is leaving. Two hosts that leave together
 * could each count on the replicas of the other. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/move_cause.h"
#include "cluster/health.h"
#include "cluster/holdings.h"
#include "cluster/lease.h"
#include "cluster/members/host_ops.h"
#include "cluster/members/hosts.h"
#include "cluster/internal.h"
#include "cluster/members/private.h"
#include "cluster/moves.h"
#include "cluster/placement/guard.h"
#include "cluster/placement/last_replica.h"
#include "cluster/placement/planner.h"
#include "cluster/refusal.h"
#include "cluster/send.h"
#include "cluster/probes/belonging.h"
#include "cluster/probes/roll_call.h"
#include "cluster/fitness/live_tolerance.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/model/reason.h"
#include "tessera/base/str.h"
#include "tessera/cluster/host.h"
#include "tessera/consensus/pair.h"
#include "tessera/meta.h"
#include "cluster/calls.h"

enum {
    DOUBT_MS = 100,
    ROLE_DEADLINE_MS = 7500,
    GUARD_WAIT_MS = 3500,
    RETRY_MS = 100,
    HOP_MS = 7000,
};
_Static_assert(GUARD_WAIT_MS < ROLE_DEADLINE_MS / 2, "the steps after it need time too");
_Static_assert((int)ROLE_DEADLINE_MS < (int)CALLS_PASSED_ON_MS, "the asking host must still wait");

struct departures {
    uint64_t host; /* it has passed its check and is leaving now; 0: none */
};

struct departures *departures_new(void)
{
    struct departures *departures = tsr_need(calloc(1, sizeof(*departures)));
    return departures;
}

/* --- transfer of leadership ----------------------------------------------------------------- */

static void transfer_noted(struct cluster *c, void *arg, int status, json_t *result,
                           const struct err *err)
{
    (void)c, (void)status, (void)result,
        (void)err; /* it was done, whether or not it could be recorded */
    op_done(arg, 0, json_object(), NULL);
}

static void transferred(void *arg, int status)
{
    struct cluster_op *op = arg;
    struct cluster *c = op->c;
    if (status == 0 && op_keyed(op)) {
        /* no command in the log did it, so a command without effect keeps the key */
        cluster_submit_for(op, json_pack("{s:s,s:[]}", "op", "batch", "commands"), transfer_noted,
                           op);
    } else if (status == 0) {
        op_done(op, 0, json_object(), NULL);
    } else {
        op_fail(op, status,
                status == TSR_ETIMEOUT
                    ? "the other host did not take over in time; this host still leads"
                    : "leadership did not move");
    }
    cluster_unpend(c);
}

/* Args: host (name), or none for the fittest voter. */
void host_op_transfer(struct cluster_op *op)
{
    struct cluster *c = op->c;
    const char *name = json_str(op->args, "host");
    uint64_t to = 0;
    if (name != NULL) {
        hosts_auto_t *hosts = hosts_read_for(op);
        if (hosts == NULL) {
            return;
        }
        const struct host *host = hosts_by_name(hosts, name);
        if (host == NULL) {
            op_fail(op, TSR_ENOENT, "there is no host named %s", name);
            return;
        }
        to = host->raft_id;
        if (host->id == c->o.self) {
            op_fail(op, TSR_ECONFLICT, "host %s is already the leader", name);
            return;
        }
        if (!health_fresh(c, host->id)) {
            op_fail(op, TSR_EUNAVAILABLE, "host %s does not answer", name);
            return;
        }
        if (health_report(c, host->id)->verdicts[VERDICT_DEAF]) {
            op_fail(op, TSR_EUNAVAILABLE, "host %s does not answer at the consensus port", name);
            return;
        }
    }
    cluster_pend(c);
    int rv =
        consensus_transfer(c->o.consensus, to != 0 ? to : moves_next_leader(c), transferred, op);
    if (rv != 0) {
        op_fail(op, rv,
                rv == TSR_ENOENT ? "that host does not vote, so it cannot lead"
                                 : "leadership cannot move now");
        cluster_unpend(c);
    }
}

/* --- removal, roles ------------------------------------------------------------------------- */

struct departure {
    struct cluster_op *op;
    struct timer timer;
    uint64_t deadline_ms, host;
    const char *method;  /* the method to pass on to the next leader */
    enum host_role role; /* the new one; HOST_NO_ROLE: removal */
    bool checking;       /* whether images would be lost: first `sole`, then the guard */
    bool passed;         /* nothing would be lost, and departures.host is its host */
    struct sole sole;
    json_t *result; /* of a removal that is recorded */
};

static void step(struct departure *d);

static void depart_end(struct departure *d, int status, json_t *result, const struct err *err)
{
    struct cluster *c = d->op->c;
    timer_stop(&d->timer);
    if (d->passed) {
        tsr_assert(c->members->departures->host == d->host); /* one host leaves at a time */
        c->members->departures->host = 0;
    }
    op_done(d->op, status, result, err);
    json_decref(d->result);
    free(d);
    planner_want(c);
    cluster_kick(c);
    cluster_unpend(c);
}

static void depart_fail(struct departure *d, int status, const char *text)
{
    struct err err = {.code = status};
    (void)err_set(&err, status, "%s", text);
    depart_end(d, status, NULL, &err);
}

/* Tries again, or ends when the time is over. */
static void again_for(struct departure *d, int status, enum reason reason, const char *why)
{
    struct err err;
    if (cluster_now(d->op->c) >= d->deadline_ms || d->op->c->closing) {
        depart_end(d, reason_set(&err, status, reason, "%s", why), NULL, &err);
        return;
    }
    timer_start(&d->timer, RETRY_MS);
}

static void again(struct departure *d, int status, const char *why)
{
    again_for(d, status, REASON_NONE, why);
}

static void on_depart_timer(struct timer *t)
{
    step(container_of(t, struct departure, timer));
}

static bool votes_in_pair(struct cluster *c, uint64_t host)
{
    struct consensus_pair pair;
    consensus_pair(c->o.consensus, &pair);
    return pair.other_votes && raft_id_host(pair.other) == host;
}

/* The operator may switch a removed host off as soon as the command returns. But one of two hosts
 * is needed for the quorum until it has lost its vote. So the answer waits for that. */
static void await_vote_gone(struct timer *t)
{
    struct departure *d = container_of(t, struct departure, timer);
    struct cluster *c = d->op->c;
    if (!votes_in_pair(c, d->host)) {
        depart_end(d, 0, json_incref(d->result), NULL);
        return;
    }
    cluster_kick(c);
    again(d, TSR_EUNAVAILABLE,
          "the host was removed, but the quorum still needs its vote: leave it running until the "
          "other host logs `member removed` with `status=done`");
}

static void recorded(struct cluster *c, void *arg, int status, json_t *result,
                     const struct err *err)
{
    struct departure *d = arg;
    if (status != 0 || d->role != HOST_NO_ROLE) {
        depart_end(d, status, json_incref(result), err);
        return;
    }
    d->result = json_incref(result);
    timer_init(&d->timer, c->o.loop, await_vote_gone);
    await_vote_gone(&d->timer);
}

/* The command that removes a host. A host that later joins under the same name takes over the
 * record, and must not inherit a drain or maintenance. So these are ended in the same command. */
static json_t *removal(const struct host *host, uint64_t id)
{
    json_t *end = host != NULL ? host_orders_end(host, true) : NULL;
    json_t *remove = json_pack("{s:s,s:I}", "op", "host.remove", "id", (json_int_t)id);
    return end == NULL ? remove
                       : json_pack("{s:s,s:[o,o]}", "op", "batch", "commands", end, remove);
}

/* The command that changes a host's role. It also ends a drain, which has done its work when the
 * host becomes a witness. */
static json_t *role_change(const struct host *host, uint64_t id, enum host_role role)
{
    json_t *set = json_pack("{s:[s]}", "roles", host_role_name(role));
    if (host != NULL && host_has_drain(host)) {
        json_set_bool(set, "drain", false);
        json_set_bool(set, "drain_paused", false);
    }
    return json_pack("{s:s,s:I,s:o}", "op", "host.update", "id", (json_int_t)id, "set", set);
}

static void record(struct departure *d)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(d->op->c, &hosts) != 0) {
        again(d, TSR_EUNAVAILABLE, hosts_unreadable);
        return;
    }
    const struct host *host = hosts_by_id(hosts, d->host);
    json_t *command =
        d->role == HOST_NO_ROLE ? removal(host, d->host) : role_change(host, d->host, d->role);
    cluster_submit_for(d->op, command, recorded, d);
}

static void endpoint_moved(struct cluster_op *op, int status, json_t *result, const struct err *err)
{
    struct departure *d = op->arg;
    (void)result;
    if (status == 0) {
        step(d);
    } else {
        again(d, status, err->msg[0] != '\0' ? err->msg : "the admin endpoint was not moved");
    }
}

static void move_endpoint(struct departure *d)
{
    struct cluster_op *op = tsr_need(calloc(1, sizeof(*op)));
    *op = (struct cluster_op){.c = d->op->c,
                              .args = json_object(),
                              .from = d->op->c->o.self,
                              .done = endpoint_moved,
                              .arg = d};
    lease_move(op, MOVE_DEPARTURE);
}

static void passed_on(struct cluster *c, void *arg, int status, json_t *result)
{
    struct departure *d = arg;
    (void)c;
    if (status == TSR_ENOTLEADER) { /* elected, but not ready yet */
        again_for(d, status, REASON_NO_LEADER, "there is no leader at the moment");
        return;
    }
    const char *message = json_str(result, "error");
    if (status != 0) {
        struct err err;
        (void)reason_set(&err, status, reason_of_peer(status, result), "%s",
                         message != NULL ? message : "the new leader did not answer");
        depart_end(d, status, NULL, &err);
    } else {
        depart_end(d, 0, json_incref(result), NULL);
    }
}

/* This host led when the request came, and does not lead any more. */
static void pass_on(struct departure *d)
{
    struct cluster *c = d->op->c;
    uint64_t leader = cluster_leader_host(c);
    if (leader == 0 || leader == c->o.self) {
        again_for(d, TSR_ENOTLEADER, REASON_NO_LEADER, "there is no leader at the moment");
        return;
    }
    cluster_peer(c, leader, PEER_CONTROL,
                 json_pack("{s:s,s:O}", "method", d->method, "args", d->op->args), HOP_MS,
                 passed_on, d);
}

static void handed_over(void *arg, int status)
{
    struct departure *d = arg;
    if (status != 0) {
        again(d, status, "this host is the leader, and no other host can take over");
    } else {
        step(d);
    }
}

static uint64_t endpoint_holder(struct cluster *c)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *endpoint = NULL;
    if (meta_view_open(c->o.meta, &view) != 0 || meta_endpoint_get(view, &endpoint) != 0) {
        return 0;
    }
    return (uint64_t)json_int(endpoint, "host", 0);
}

static void refuse_needed(struct departure *d, const struct guard_result *result)
{
    char text[ERR_MSG_SIZE], images[COUNT_TEXT], silent[72] = "";
    json_auto_t *names = guard_silent_names(d->op->c, result);
    if (json_array_size(names) > 0) {
        (void)snprintf(silent, sizeof(silent), "; %.32s is down or leaving",
                       json_string_value(json_array_get(names, 0)));
    }
    (void)snprintf(text, sizeof(text),
                   "no host that stays has a complete replica of %.30s (%s is one%s): drain the "
                   "host while it runs%s",
                   str_count(images, (int64_t)result->needed.count, "image"), result->needed.ids[0],
                   silent, d->role == HOST_NO_ROLE ? ", or remove it with --lose-images" : "");
    depart_fail(d, TSR_ECONFLICT, text);
}

static void refuse_unseen(struct departure *d, const struct guard_result *result)
{
    char text[ERR_MSG_SIZE], images[COUNT_TEXT];
    (void)snprintf(text, sizeof(text),
                   "a failed disk of the host may have the only copy of %.30s (%s is one): drain "
                   "the host while that disk can be read%s",
                   str_count(images, (int64_t)result->unseen.count, "image"), result->unseen.ids[0],
                   d->role == HOST_NO_ROLE ? ", or remove it with --lose-images" : "");
    depart_fail(d, TSR_ECONFLICT, text);
}

static void refuse_uploads(struct departure *d, const struct guard_result *result)
{
    char text[ERR_MSG_SIZE], uploads[COUNT_TEXT];
    (void)snprintf(text, sizeof(text),
                   "only this host has pieces of %.40s (that of image %s is one): wait for the "
                   "upload, or cancel it%s",
                   str_count(uploads, (int64_t)result->uploads.count, "unfinished upload"),
                   result->uploads.ids[0],
                   d->role == HOST_NO_ROLE ? ", or remove the host with --lose-images" : "");
    depart_fail(d, TSR_ECONFLICT, text);
}

static void refuse_orphans(struct departure *d, const struct guard_result *result)
{
    char text[ERR_MSG_SIZE], images[COUNT_TEXT];
    (void)snprintf(
        text, sizeof(text),
        "only this host has the data of %.30s that the cluster does not know: keep it with "
        "`tessera orphans --recover`, or delete it with `tessera orphans --remove`",
        result->orphans > 0 ? str_count(images, result->orphans, "image")
                            : str_count(images, result->orphan_chunks, "chunk"));
    depart_fail(d, TSR_ECONFLICT, text);
}

static void refuse_unknown(struct departure *d)
{
    json_auto_t *failed = guard_failed_disks(d->op->c, &(struct guard_hosts){{d->host}, 1});
    bool blind = json_array_size(failed) > 0;
    depart_fail(d, blind ? TSR_ECONFLICT : TSR_EUNAVAILABLE,
                blind ? "other hosts have all its images, but a failed disk of the host may have "
                        "images that the cluster forgot in a restore or recovery: bring back the "
                        "disk, or remove the host with --lose-images"
                      : "the host has not said whether it keeps orphaned data: check its disk and "
                        "try again");
}

/* The other hosts have been asked. Refuses if anything would be lost, and otherwise lets the host
 * leave. Only one host leaves at a time, because each of two could rely on the other's replicas. */
static void guarded(void *arg, int status, const struct guard_result *result, const struct err *err)
{
    struct departure *d = arg;
    struct cluster *c = d->op->c;
    if (status == TSR_ENOTLEADER) {
        again(d, status, err->msg);
    } else if (status != 0) {
        depart_end(d, status, NULL, err);
    } else if (result->unseen.count > 0 && result->silent_count == 0) {
        refuse_unseen(d, result);
    } else if (result->needed.count > 0) {
        refuse_needed(d, result);
    } else if (result->orphans > 0 || result->orphan_chunks > 0) {
        refuse_orphans(d, result);
    } else if (result->uploads.count > 0) {
        refuse_uploads(d, result);
    } else if (result->orphans_unknown && health_fresh(c, d->host)) {
        refuse_unknown(d);
    } else if (c->members->departures->host != 0) {
        again(d, TSR_EBUSY, "another host is leaving at the moment: try again");
    } else {
        c->members->departures->host = d->host;
        d->passed = true;
        d->checking = false;
        step(d);
    }
}

/* Searches the records for images that only this host has, and then has the guard ask the other
 * hosts. All this comes before the host gives up the admin endpoint or the leadership, so that a
 * refused removal changes nothing. */
static void check_records(struct departure *d)
{
    struct cluster *c = d->op->c;
    int rv = last_replica_step(&d->sole, c->o.meta);
    if (rv == TSR_EAGAIN && cluster_now(c) < d->deadline_ms) {
        timer_start(&d->timer, 1);
        return;
    }
    char text[ERR_MSG_SIZE], images[COUNT_TEXT];
    if (rv != 0) {
        (void)snprintf(text, sizeof(text),
                       "could not find out in time what would be lost with the host");
        depart_fail(d, rv == TSR_EAGAIN ? TSR_ETIMEOUT : rv, text);
    } else if (d->sole.count > 0) {
        (void)snprintf(text, sizeof(text),
                       "the host has the only replica of %s (%s is one): drain it "
                       "first, while it runs%s",
                       str_count(images, (int64_t)d->sole.count, "image"), d->sole.first,
                       d->role == HOST_NO_ROLE ? ", or remove it with --lose-images" : "");
        depart_fail(d, TSR_ECONFLICT, text);
    } else {
        guard_ask(c, GUARD_LEAVE, d->host, GUARD_WAIT_MS, guarded, d);
    }
}

/* Does the next thing that the departure needs. Each of these calls this function again when it is
 * done, until the change is recorded. */
static void step(struct departure *d)
{
    struct cluster *c = d->op->c;
    if (d->checking && c->leader) {
        check_records(d);
        return;
    }
    bool holder = endpoint_holder(c) == d->host;
    if (!c->leader) {
        pass_on(d);
    } else if (holder && d->role != HOST_IMAGE) {
        move_endpoint(d);
    } else if (d->host == c->o.self && d->role == HOST_NO_ROLE) {
        int rv = consensus_transfer(c->o.consensus, moves_next_leader(c), handed_over, d);
        if (rv != 0) {
            again(d, rv, "this host is the leader, and no other can take over");
        }
    } else {
        record(d);
    }
}

static void depart(struct cluster_op *op, uint64_t host, const char *method, enum host_role role)
{
    struct departure *d = tsr_need(calloc(1, sizeof(*d)));
    d->op = op;
    d->host = host;
    d->method = method;
    d->role = role;
    d->deadline_ms = cluster_now(op->c) + ROLE_DEADLINE_MS;
    d->checking =
        role == HOST_NO_ROLE ? !json_bool(op->args, "lose_images", false) : role == HOST_WITNESS;
    last_replica_begin(&d->sole, host);
    timer_init(&d->timer, op->c->o.loop, on_depart_timer);
    cluster_pend(op->c);
    step(d);
}

/* Returns 0 if a majority would be left, TSR_ECONFLICT if not, or TSR_EUNAVAILABLE. */
static int majority_without(struct cluster *c, uint64_t host, enum loss loss)
{
    struct live_tolerance o;
    if (live_tolerance_read(c, &o) != 0) {
        return TSR_EUNAVAILABLE;
    }
    return tolerance_cost(&o.t, tolerance_host(&o.t, host), loss).majority ? 0 : TSR_ECONFLICT;
}

/* Refuses to remove a host that is up. The usual advice is to stop it first. But if the quorum
 * depends on it, as with two voters, no removal could be committed after that. The advice is then
 * to use --force. */
static void refuse_running(struct cluster_op *op, uint64_t host)
{
    int rv = majority_without(op->c, host, LOSS_STOP);
    if (rv == TSR_EUNAVAILABLE) {
        hosts_fail(op);
        return;
    }
    op_fail(op, TSR_ECONFLICT, "host %s is up: %s", json_str_or(op->args, "host", ""),
            rv == 0 ? "stop it first, or use --force"
                    : "remove it with --force while it runs, because nothing can be changed once "
                      "it is stopped");
}

/* An operator often stops a host and removes it right away. Its last report is then still fresh. So
 * the removal waits: if another report comes the host is up, and if the last one grows old it is
 * not. Only time in which this leader ran counts for that. */
struct doubt {
    struct cluster_op *op;
    uint64_t host, report_ms;
    struct timer timer;
};

static void on_doubt_timer(struct timer *t)
{
    struct doubt *d = container_of(t, struct doubt, timer);
    struct cluster_op *op = d->op;
    struct cluster *c = op->c;
    const struct host_seen *seen = health_seen(c, d->host);
    bool heard = seen != NULL && seen->report_ms != d->report_ms;
    if (c->leader && !heard && (health_fresh(c, d->host) || health_awaited(c, d->host))) {
        timer_start(&d->timer, DOUBT_MS);
        return;
    }
    uint64_t host = d->host;
    free(d);
    if (!c->leader) {
        refusal_lead_lost(op);
    } else if (heard) {
        refuse_running(op, host);
    } else {
        roll_call_hosts(op, host_op_remove); /* the first one is seconds old */
    }
    cluster_unpend(c);
}

static void doubt(struct cluster_op *op, uint64_t host)
{
    const struct host_seen *seen = health_seen(op->c, host);
    struct doubt *d = tsr_need(calloc(1, sizeof(*d)));
    *d = (struct doubt){.op = op, .host = host, .report_ms = seen != NULL ? seen->report_ms : 0};
    timer_init(&d->timer, op->c->o.loop, on_doubt_timer);
    cluster_pend(op->c);
    timer_start(&d->timer, DOUBT_MS);
}

static void refuse_minority(struct cluster_op *op, uint64_t host, const char *name)
{
    struct live_tolerance o;
    bool blocked =
        live_tolerance_read(op->c, &o) == 0 &&
        (tolerance_cost(&o.t, tolerance_host(&o.t, host), LOSS_REMOVE).deaf & o.t.voters) != 0;
    op_fail(
        op, TSR_ECONFLICT, "without host %s too few voters would %s", name,
        blocked
            ? "hear each other for a quorum: first open the consensus port that the status names"
            : "be up for a quorum: first start or remove the hosts that are down");
}

static bool is_last_image_host(const struct hosts *hosts, const struct host *host)
{
    return host->role == HOST_IMAGE && hosts_with_role(hosts, HOST_IMAGE) == 1;
}

/* Removes a host that is gone for good. A host that is up is only removed with force, so that
 * nobody removes a working one by mistake. A host is never removed if no change would be possible
 * without it. */
void host_op_remove(struct cluster_op *op)
{
    struct cluster *c = op->c;
    const char *name = json_str_or(op->args, "host", "");
    bool force = json_bool(op->args, "force", false);
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return;
    }
    const struct host *host = hosts_by_name(hosts, name);
    if (host == NULL) {
        op_fail(op, TSR_ENOENT, "there is no host named %s", name);
        return;
    }
    uint64_t id = host->id;
    int majority = majority_without(c, id, LOSS_REMOVE);
    bool may_be_up = health_fresh(c, id) || (host->state == HOST_UP && health_awaited(c, id));
    if (!force && belonging_runs_separately(c, name)) {
        op_fail(op, TSR_ECONFLICT,
                "host %s runs as part of a separate cluster, and may have images that this one "
                "lacks: follow the advice for GENERATION_SPLIT, or use --force",
                name);
    } else if (!force && id != c->o.self && may_be_up) {
        doubt(op, id);
    } else if (!force && id == c->o.self) {
        refuse_running(op, id);
    } else if (is_last_image_host(hosts, host)) {
        op_fail(op, TSR_ECONFLICT, "host %s is the only one that stores images", name);
    } else if (majority == TSR_EUNAVAILABLE) {
        hosts_fail(op);
    } else if (majority != 0) {
        refuse_minority(op, id, name);
    } else {
        depart(op, id, "host.remove", HOST_NO_ROLE);
    }
}

/* A drain moves the replicas of images. The pieces of unfinished uploads and orphans stay. */
static void uploads_listed(struct cluster *c, void *arg, int status, json_t *result)
{
    struct cluster_op *op = arg;
    const char *name = json_str_or(op->args, "host", "");
    (void)c;
    if (status == 0 && json_arr(result, "pieces") != NULL) {
        op_fail(op, TSR_ECONFLICT,
                "host %.40s has pieces of an unfinished upload to image %.36s, which a drain does "
                "not move: finish that upload, delete the image, or wait until the upload expires",
                name, json_str_or(result, "image", "?"));
    } else {
        op_fail(op, TSR_ECONFLICT,
                "host %.40s still has data: wait until its drain has ended. If it has, "
                "`tessera orphans` shows data that belongs to no image",
                name);
    }
}

static void refuse_draining(struct cluster_op *op, uint64_t host)
{
    holdings_ask(op->c, host, "replica.check",
                 json_pack("{s:o,s:b,s:s,s:i}", "manifest", json_sprintf("%064d", 0), "quick", true,
                           "upload", "", "from", 0),
                 GUARD_WAIT_MS, uploads_listed, op);
}

/* Args: host, role: "image" (stores images) or "witness" (votes, stores none). */
void host_op_role(struct cluster_op *op)
{
    struct cluster *c = op->c;
    const char *name = json_str_or(op->args, "host", "");
    enum host_role role = host_role_parse(json_str_or(op->args, "role", ""));
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return;
    }
    const struct host *host = hosts_by_name(hosts, name);
    const struct host_report *report =
        host != NULL ? health_report(c, host->id) : &host_report_none;
    char count[COUNT_TEXT];
    int64_t replicas = report->replicas_present + report->replicas_missing;
    if (role == HOST_NO_ROLE) {
        op_fail(op, TSR_EINVAL, "a host's role is image or witness");
    } else if (host == NULL) {
        op_fail(op, TSR_ENOENT, "there is no host named %s", name);
    } else if (host->role == role) {
        op_done(op, 0, json_object(), NULL);
    } else if (is_last_image_host(hosts, host)) {
        op_fail(op, TSR_ECONFLICT, "host %s is the only one that stores images", name);
    } else if (role == HOST_WITNESS && (!health_fresh(c, host->id) || report->json == NULL)) {
        op_fail(op, TSR_EUNAVAILABLE, "host %s does not say what it stores", name);
    } else if (role == HOST_WITNESS && replicas > 0 && host->leaving) {
        refuse_draining(op, host->id);
    } else if (role == HOST_WITNESS && replicas > 0) {
        op_fail(op, TSR_ECONFLICT,
                "host %s holds %s: drain it first, or remove it, run `tessera host reset` on it, "
                "and join it again as a witness",
                name, str_count(count, replicas, "replica"));
    } else {
        depart(op, host->id, "host.role", role);
    }
}

uint64_t host_op_departing(struct cluster *c)
{
    return c->members->departures->host;
}
