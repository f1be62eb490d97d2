/* Hosts that cannot trust their log, vote or store; and whether all stores agree.
 *
 * Damaged log or vote: such a host runs no consensus. It asks each host that it knows, over the
 * peer port and with its own certificate (method host.rejoin). The leader shows the damage to
 * everybody. When a majority of all voters is there without that host, the leader records the host
 * under its next incarnation. What the old log or vote said can then never count again. The old
 * member leaves the group, and the new one gets the whole state and a vote, like any joining host.
 * The asking host takes no part in that commit, so the majority certainly has everything that was
 * acknowledged. The host first asks without a nonce, which only asks whether it may rejoin. Then it
 * makes a nonce durable before sending it. The nonce is the command's id, so a lost answer can be
 * repeated.
 *
 * Damaged or different store: every CHECK_EVERY_MS the leader names an index, and each report has
 * the digest of the store there. If a host has damaged records or differs while a majority of the
 * hosts agrees with the leader, the answer to its report tells it to rebuild, and it comes back as
 * above. A leader in the minority hands over leadership first. If neither side has a majority,
 * nobody discards anything, and STATE_DIVERGED stays until an operator decides.
 *
 * Invariant: a host discards its state only while a healthy majority of the voters exists without
 * it. The leader's store is what the others are compared with, so the leader never counts as
 * diverged itself. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/host_notes.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair.h"
#include "cluster/internal.h"
#include "cluster/members/private.h"
#include "cluster/members/rejoin.h"
#include "cluster/members/rejoin_private.h"
#include "cluster/send.h"
#include "cluster/probes/belonging.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/cluster/generation.h"
#include "tessera/base/raft_id.h"
#include "tessera/meta.h"
#include "tessera/model/warning_codes.h"

enum {
    CHECK_EVERY_MS = 5000,
    REJOIN_GAP_US = 2 * 1000 * 1000,   /* minimal time between two rejoins of one host */
    REBUILD_GAP_US = 20 * 1000 * 1000, /* and before a host is told to rebuild again */
    TELL_REBUILT_MS = 60 * 1000,       /* how long a rebuilt host reports it */
};

static bool has_diverged(struct cluster *c, const struct host_seen *s)
{
    return *host_note(&c->members->rejoin->diverged, s) != 0;
}

static void set_diverged(struct cluster *c, const struct host_seen *s, bool diverged)
{
    tsr_assert(!diverged || s->id != c->o.self);
    *host_note(&c->members->rejoin->diverged, s) = diverged;
}

struct rejoin *rejoin_new(void)
{
    struct rejoin *rejoin = tsr_need(calloc(1, sizeof(*rejoin)));
    return rejoin;
}

/* --- may the group do without that host? ---------------------------------------------------- */

/* Whether its store is undamaged and equal to the majority's, as far as we know. */
static bool state_good(struct cluster *c, uint64_t host)
{
    const struct host_seen *s = health_seen(c, host);
    return host == c->o.self ? meta_damaged(c->o.meta) == 0
                             : s != NULL && !has_diverged(c, s) && s->report.damaged_records == 0;
}

/* Whether the healthy voters that answer, not counting @host, are a majority of all voters. Only
 * then may @host discard its state. If a fault has hit all hosts alike, there is no such majority,
 * and nobody discards anything. For a moment, the group may still have the old member of a host
 * that was removed or has just rejoined. That member does not count, because its log is gone or
 * about to be. */
static bool has_quorum_without(struct cluster *c, uint64_t host, char *why, size_t why_size)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        (void)snprintf(why, why_size, "%s: nothing is discarded", hosts_unreadable);
        return false;
    }
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    unsigned voters = 0, there = 0;
    for (unsigned i = 0; i < st->member_count; i++) {
        uint64_t id = raft_id_host(st->members[i].id);
        if (st->members[i].role == CONSENSUS_VOTER) {
            voters++;
            there += id != host && hosts_by_raft_id(hosts, st->members[i].id) != NULL &&
                     health_fresh(c, id) && state_good(c, id);
        }
    }
    free(st);
    (void)snprintf(why, why_size,
                   "%u of %u voters answer without it and are healthy, %u are needed: nothing is "
                   "discarded",
                   there, voters, voters / 2 + 1);
    return there >= voters / 2 + 1;
}

/* --- host.rejoin (leader) ------------------------------------------------------------------- */

/* A host that asks to rejoin sends no reports, so the status would only call it down. This puts its
 * damage in the place of its report, until it reports again by itself. */
static void show_damage(struct cluster *c, uint64_t host, const json_t *args)
{
    struct host_seen *s = health_seen(c, host);
    if (s == NULL) {
        return;
    }
    const char *code = json_str_or(args, "code", WARNING_LOG_DAMAGED);
    bool known =
        strcmp(code, WARNING_LOG_DAMAGED) == 0 || strcmp(code, WARNING_STATE_DAMAGED) == 0 ||
        strcmp(code, WARNING_STATE_DIVERGED) == 0 || strcmp(code, WARNING_TWO_HISTORIES) == 0 ||
        strcmp(code, WARNING_HOST_TWICE) == 0 || strcmp(code, WARNING_NEW_GENERATION) == 0;
    json_auto_t *report = json_object();
    json_set_str(report, "damage", known ? code : WARNING_LOG_DAMAGED);
    json_set_str(report, "damage_reason", json_str_or(args, "reason", ""));
    json_set_str(report, "version", json_str_or(args, "version", ""));
    host_report_keep(&s->report,
                     report); /* report_ms stays unchanged, because the host is not up */
    set_diverged(c, s, false);
}

/* Derives the id of the rejoin's command from the host's nonce, so that a repeated request is
 * applied only once. */
static void command_id(uint64_t host, const char *nonce, uint8_t out[COMMAND_ID_SIZE])
{
    char text[128];
    uint8_t hash[DIGEST_MAX];
    (void)snprintf(text, sizeof(text), "rejoin %llu %s", (unsigned long long)host, nonce);
    digest_of(DIGEST_SHA256, text, strlen(text), hash);
    memcpy(out, hash, COMMAND_ID_SIZE);
}

/* The result of host.add, alone or as the first command of a batch. A new reference. */
static json_t *added(json_t *result)
{
    json_t *first = json_array_get(json_arr(result, "results"), 0);
    return json_incref(first != NULL ? first : result);
}

static void rejoined(struct cluster *c, void *arg, int status, json_t *result,
                     const struct err *err)
{
    struct cluster_op *op = arg;
    result = added(result);
    if (status == 0) {
        log_warn("cluster", "host=%llu rejoins as incarnation %lld after %s: %s",
                 (unsigned long long)op->from, (long long)json_int(result, "incarnation", 0),
                 json_str_or(op->args, "code", "?"), json_str_or(op->args, "reason", "?"));
        cluster_kick(c);
    }
    op_done(op, status, result, err);
}

/* The command that records the host again, under its next incarnation. */
static json_t *add_command(const struct host *record)
{
    static const char *const kept[] = {"name",         "zone",         "roles",  "api_url",
                                       "peer_address", "raft_address", "version"};
    json_t *add = json_pack("{s:s}", "op", "host.add");
    for (size_t i = 0; i < array_len(kept); i++) {
        json_object_set(add, kept[i], json_object_get(record->json, kept[i]));
    }
    json_set_int(add, "rejoin", (int64_t)record->id);
    return add;
}

/* Whether the host has rejoined less than @gap_us ago. A host whose state is damaged again at once
 * must not rebuild itself in a tight loop. */
static bool joined_within(struct cluster *c, const struct host *record, int64_t gap_us)
{
    int64_t age = loop_wall_us(c->o.loop) - json_int(record->json, "joined_at", 0);
    return json_int(record->json, "incarnation", 1) > 1 && age >= 0 && age < gap_us;
}

/* @record is that of the asking host. A request under an older incarnation is either a repeated
 * one, whose outcome is in the store, or that of a clone or an old backup. */
static void rejoin_decide(struct cluster_op *op, struct meta_view *view, const struct host *record)
{
    struct cluster *c = op->c;
    uint8_t id[COMMAND_ID_SIZE];
    char why[128];
    const char *nonce = json_str(op->args, "nonce");
    int code = 0;
    json_auto_t *again = NULL;
    if (nonce != NULL) {
        command_id(op->from, nonce, id);
        if (meta_outcome(view, id, &code, &again) == 0 && code == 0) {
            op_done(op, 0, added(again), NULL);
            return;
        }
    }
    if (record->raft_id != (uint64_t)json_int(op->args, "raft_id", 0)) {
        op_fail(op, TSR_EFORBIDDEN,
                "this host is in the cluster under another incarnation: the one that asks is a "
                "clone or an old backup");
        return;
    }
    if (duplicate_process_rejoin_refused(c, op->from)) {
        op_fail(op, TSR_EEXIST,
                "another process of this host is alive: the one that asks runs on a copy of its "
                "data_dir, or has only just started");
        return;
    }
    show_damage(c, op->from, op->args);
    if (!has_quorum_without(c, op->from, why, sizeof(why))) {
        op_fail(op, TSR_ENOQUORUM, "%s", why);
    } else if (joined_within(c, record, REJOIN_GAP_US)) {
        op_fail(op, TSR_EBUSY,
                "the host has only just joined, and must wait before it joins again");
    } else if (nonce == NULL) {
        op_done(op, 0, json_object(), NULL);
    } else {
        cluster_submit_as(c, id, add_command(record), rejoined, op);
    }
}

/* There may be no leader because that host is damaged or was refused, and then only this host can
 * say so. A refused process may also be a copy, which must not speak for an original that runs. */
static void show_damage_without_leader(struct cluster_op *op)
{
    struct cluster *c = op->c;
    uint64_t raft_id = (uint64_t)json_int(op->args, "raft_id", 0);
    const char *code = json_str_or(op->args, "code", "");
    bool damaged = strcmp(code, WARNING_LOG_DAMAGED) == 0 ||
                   strcmp(code, WARNING_STATE_DAMAGED) == 0 ||
                   strcmp(code, WARNING_TWO_HISTORIES) == 0;
    bool refused = strcmp(code, WARNING_HOST_TWICE) == 0 && !health_fresh(c, op->from);
    if ((damaged || refused) && cluster_leader_host(c) == 0 &&
        belonging_check_member(c, op->from, raft_id) == 0) {
        show_damage(c, op->from, op->args);
    }
}

void rejoin_op(struct cluster_op *op)
{
    struct cluster *c = op->c;
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    if (pair_goes_on_without(op)) {
        return;
    }
    if (cluster_leader_host(c) == op->from) { /* it asks other hosts, not itself */
        op_fail(op, TSR_EEXIST, "another process of this host is alive, and leads");
        return;
    }
    if (!c->leader) {
        show_damage_without_leader(op);
        op_fail(op, TSR_ENOTLEADER, "this host does not lead");
        return;
    }
    int rv = meta_view_open(c->o.meta, &view);
    if (rv == 0) {
        rv = meta_host_get(view, op->from, &record);
    }
    struct host host = host_decode(record);
    if (rv != 0 && rv != TSR_ENOENT) { /* it may well be in the cluster */
        op_fail(op, TSR_EUNAVAILABLE, "the leader cannot read its store: %s", err_text(rv));
    } else if (rv != 0 || host.state == HOST_LEFT) {
        op_fail(
            op, TSR_EFORBIDDEN,
            "this host was removed from the cluster: run `tessera host reset` on it, which keeps "
            "its images, and join it again");
    } else {
        rejoin_decide(op, view, &host);
    }
}

/* --- digests -------------------------------------------------------------------------------- */

static bool digest_text(struct cluster *c, uint64_t index, char out[2 * FSM_DIGEST_SIZE + 1])
{
    uint8_t digest[FSM_DIGEST_SIZE];
    if (index == 0 || meta_digest_at(c->o.meta, index, digest) != 0) {
        return false;
    }
    hex_encode(digest, FSM_DIGEST_SIZE, out);
    return true;
}

void rejoin_report(struct cluster *c, json_t *report)
{
    struct rejoin *rejoin = c->members->rejoin;
    char text[2 * FSM_DIGEST_SIZE + 1];
    if (digest_text(c, rejoin->check_index, text)) {
        json_set_int(report, "check_index", (int64_t)rejoin->check_index);
        json_set_str(report, "check_digest", text);
    }
    if (c->o.rebuilt_code != NULL && cluster_now(c) - c->started_ms < TELL_REBUILT_MS) {
        json_set_str(report, "damage", c->o.rebuilt_code);
        json_set_str(report, "damage_reason", c->o.rebuilt_reason);
    }
}

void rejoin_heard(struct cluster *c, struct host_seen *s)
{
    char own[2 * FSM_DIGEST_SIZE + 1];
    const char *digest = s->report.check_digest;
    uint64_t index = s->report.check_index;
    if (c->leader && digest != NULL && s->id != c->o.self && digest_text(c, index, own)) {
        bool differs = strcmp(own, digest) != 0;
        if (differs && !has_diverged(c, s)) {
            log_error("cluster", "STATE_DIVERGED: the state of host=%llu differs at index %llu",
                      (unsigned long long)s->id, (unsigned long long)index);
        }
        set_diverged(c, s, differs);
    }
    host_report_judge(&s->report, VERDICT_DIVERGED, has_diverged(c, s));
}

/* Counts the hosts of the cluster, and how many of them reported lately and agree with this leader
 * or differ from it. */
static void count_states(struct cluster *c, unsigned *all, unsigned *agree, unsigned *differ)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t n = health_hosts(c, hosts);
    *all = (unsigned)n;
    *agree = *differ = 0;
    for (size_t i = 0; i < n; i++) {
        struct host_seen *s = health_seen(c, hosts[i].id);
        if (hosts[i].id == c->o.self) {
            (*agree)++;
        } else if (s != NULL && health_fresh(c, s->id) && has_diverged(c, s)) {
            (*differ)++;
        } else if (s != NULL && health_fresh(c, s->id) && s->report.check_digest != NULL) {
            (*agree)++;
        }
    }
}

static bool rebuilt_lately(struct cluster *c, uint64_t id)
{
    json_auto_t *json = NULL;
    if (hosts_read_one(c, id, &json) != 0) {
        return true;
    }
    struct host host = host_decode(json);
    return joined_within(c, &host, REBUILD_GAP_US);
}

void rejoin_answer(struct cluster *c, struct host_seen *s, json_t *answer)
{
    unsigned all, agree, differ;
    char why[128];
    const char *code = NULL, *reason = NULL;
    json_set_int(answer, "check", (int64_t)c->members->rejoin->check_index);
    if (s->report.damaged_records > 0) {
        code = WARNING_STATE_DAMAGED;
        reason = "records of the metadata store fail their checksum";
    } else if (has_diverged(c, s)) {
        count_states(c, &all, &agree, &differ);
        if (agree >= all / 2 + 1) {
            code = WARNING_STATE_DIVERGED;
            reason = "the metadata differs from that of the majority";
        }
    }
    if (code != NULL && has_quorum_without(c, s->id, why, sizeof(why)) &&
        !rebuilt_lately(c, s->id)) {
        json_object_set_new(answer, "rebuild",
                            json_pack("{s:s,s:s}", "code", code, "reason", reason));
    }
}

void rejoin_answered(struct cluster *c, json_t *answer)
{
    const json_t *rebuild = json_obj(answer, "rebuild");
    c->members->rejoin->check_index = (uint64_t)json_int(answer, "check", 0);
    if (rebuild != NULL && c->o.on_rebuild != NULL) {
        c->o.on_rebuild(c->o.arg, json_str_or(rebuild, "code", WARNING_STATE_DAMAGED),
                        json_str_or(rebuild, "reason", ""));
    }
}

void rejoin_duty(struct cluster *c)
{
    struct rejoin *rejoin = c->members->rejoin;
    uint64_t now = cluster_now(c);
    if (now >= rejoin->check_next_ms) {
        rejoin->check_next_ms = now + CHECK_EVERY_MS;
        rejoin->check_index = consensus_applied(c->o.consensus);
    }
}

bool rejoin_needs_leader(struct cluster *c)
{
    unsigned all, agree, differ;
    count_states(c, &all, &agree, &differ);
    return all >= 3 && (meta_damaged(c->o.meta) > 0 || differ >= all / 2 + 1);
}
