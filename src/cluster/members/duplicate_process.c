/* Makes sure that each identity has one process.
 *
 * A data directory that was copied, or restored to an older state, makes a second process with the
 * same host id, incarnation and certificate. Nothing that it shows distinguishes it from the right
 * one. So each process tells about its life (peer.h) in the hello of its consensus links, and in
 * its reports and renewals. The leader remembers whose reports it accepts and passes that on with
 * the reports, so that every host can judge a hello:
 *
 *   its mark is known                                 the same process: accept
 *   no more starts than were seen before              OLD: a copy, or an older state of the disk
 *   its log ends before what that host had applied    OLD: the same, whatever its starts say
 *   more starts, but the other was heard just now     LIVE: both run
 *   more starts                                       it was restarted: accept
 *
 * Only the leader accepts a new life, from a report. Two followers hardly talk to each other, and
 * might take a copy for the right process. A process that ends closes its connections, so a quick
 * restart does not look like a second process. If that is not noticed, there are two processes only
 * if one is heard after its successor was refused. A follower learns about the others from the
 * leader, which says how long ago each one reported, so that an old report does not count as a new
 * one.
 *
 * A process refused as OLD cannot trust its log. It notes that and asks to rejoin, like any host
 * with a damaged log (rejoin.c). The answer comes once no other process of that host reports. A
 * process that is refused as LIVE for GIVE_UP_MS ends, and a person must decide which of the two is
 * right. A process forgets all this when it ends, but the other hosts remember.
 *
 * Invariant: what is known of a host never goes back to an earlier incarnation. */
#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/duplicate_process_private.h"
#include "cluster/members/hosts.h"
#include "cluster/internal.h"
#include "cluster/members/private.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/cluster/last_answers.h"
#include "tessera/model/warning_codes.h"

enum {
    ALIVE_MS = 2000,   /* a process counts as alive for at most this long after it was heard */
    ANSWER_MS = 1000,  /* a report, or the leader's word of it, may be this late */
    GIVE_UP_MS = 3000, /* refused as LIVE for this long, without a gap of AGAIN_MS */
    AGAIN_MS = 2000,   /* refusals that are further apart belong to two events */
    /* a report this long after a request to rejoin comes from another process */
    ASK_GAP_MS = 500,
    PING_MS = 400,      /* before the next one */
    TELL_MS = 60 * 1000 /* how long `status` shows it */
};

struct duplicate_process *duplicate_process_new(void)
{
    struct duplicate_process *processes = tsr_need(calloc(1, sizeof(*processes)));
    return processes;
}

static struct life *life_of(struct cluster *c, uint64_t host)
{
    struct duplicate_process *processes = c->members->processes;
    for (size_t i = 0; i < processes->count; i++) {
        if (raft_id_host(processes->lives[i].raft_id) == host) {
            return &processes->lives[i];
        }
    }
    if (processes->count == CLUSTER_HOSTS_MAX) {
        return NULL;
    }
    struct life *l = &processes->lives[processes->count++];
    *l = (struct life){.raft_id = raft_id_of(host, 0)};
    return l;
}

/* Notes that this host has seen two processes of one host, for the warning HOST_TWICE. The log gets
 * at most one line a minute. */
static void tell(struct cluster *c, struct life *l, const char *what)
{
    uint64_t now = cluster_now(c);
    if (l->twice_ms == 0 || now - l->twice_ms > TELL_MS) {
        log_error("cluster", "HOST_TWICE: a second process of host=%llu incarnation=%llu: %s",
                  (unsigned long long)raft_id_host(l->raft_id),
                  (unsigned long long)raft_id_incarnation(l->raft_id), what);
    }
    l->twice_ms = now;
}

/* Judges a process by the table at the top of this file. @l is what is known of its host, and @live
 * says that the known process still has a connection to this host. Returns 0 to accept it,
 * TSR_ECORRUPT for OLD, or TSR_EEXIST for LIVE. A process of another incarnation is accepted here,
 * because belonging_check_member deals with those. */
static int assess(struct cluster *c, struct life *l, uint64_t raft_id,
                  const struct peer_life *reported, bool live)
{
    if (raft_id != l->raft_id || l->mark == 0 || l->mark == reported->mark) {
        return 0;
    }
    if (reported->starts <= l->starts || reported->log_end < l->applied) {
        tell(c, l, "it runs on a copy or an older state of the disk: refused");
        return TSR_ECORRUPT;
    }
    uint64_t now = cluster_now(c);
    uint64_t alive_ms = c->o.suspect_ms < ALIVE_MS ? c->o.suspect_ms : ALIVE_MS;
    bool heard = l->heard_ms != 0 && now - l->heard_ms < alive_ms;
    if (!live && !heard) {
        return 0;
    }
    if (l->live_mark != reported->mark) { /* it may have been restarted a moment ago */
        l->live_mark = reported->mark;
        l->live_since_ms = now;
    } else if ((heard && l->heard_ms > l->live_since_ms + ANSWER_MS) ||
               (live && now - l->live_since_ms >= ALIVE_MS)) {
        tell(c, l, "the other one is alive: refused");
    }
    return TSR_EEXIST;
}

int cluster_admit(struct cluster *c, uint64_t raft_id, const struct peer_life *life, bool live)
{
    struct life *l = life->mark != 0 ? life_of(c, raft_id_host(raft_id)) : NULL;
    if (l != NULL && l->mark == life->mark) {
        l->gone_ms = 0; /* only its connection had ended */
    }
    return l != NULL ? assess(c, l, raft_id, life, live) : 0;
}

static void pinged(struct cluster *c, void *arg, int status, json_t *result)
{
    (void)result;
    last_answers_asked(c, (uint64_t)(uintptr_t)arg, status == 0);
    if (status != TSR_ECONNECT || c->closing || c->o.on_unreached == NULL) {
        return;
    }
    hosts_auto_t *hosts = NULL;
    const struct host *host =
        hosts_read(c, &hosts) == 0 ? hosts_by_id(hosts, (uint64_t)(uintptr_t)arg) : NULL;
    if (host != NULL) {
        c->o.on_unreached(c->o.arg, host->json);
    }
}

/* Followers usually have nothing to say to each other. So this host keeps a connection to each
 * other host, whose end shows at once that the other process has ended. */
void duplicate_process_watch(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return;
    }
    hosts_each(h, hosts) {
        if (h->id != c->o.self) {
            last_answers_asking(c, h->id);
            cluster_peer(c, h->id, PEER_PING, json_object(), PING_MS, pinged,
                         (void *)(uintptr_t)h->id);
        }
    }
}

/* A process that ends closes its connections, so its successor need not wait. */
void cluster_disconnected(struct cluster *c, uint64_t raft_id)
{
    struct life *l = life_of(c, raft_id_host(raft_id));
    cluster_parted(c);
    if (l != NULL && l->raft_id == raft_id) {
        l->heard_ms = 0;
        l->gone_ms = cluster_now(c);
    }
}

/* --- in reports and renewals ---------------------------------------------------------------- */

void duplicate_process_tell(struct cluster *c, json_t *args)
{
    if (c->o.life.mark != 0) {
        json_set_int(args, "raft_id", (int64_t)c->o.raft_id);
        json_set_int(args, "life", (int64_t)c->o.life.mark);
        json_set_int(args, "starts", (int64_t)c->o.life.starts);
        json_set_int(args, "log_end", (int64_t)c->o.life.log_end);
    }
}

static struct peer_life life_in(const json_t *args)
{
    return (struct peer_life){.mark = (uint64_t)json_int(args, "life", 0),
                              .starts = (uint64_t)json_int(args, "starts", 0),
                              .log_end = (uint64_t)json_int(args, "log_end", 0)};
}

/* The leader got a report @age_ms ago. Returns that moment on this host's clock, or 0 if it is no
 * proof that the sender is still alive, because this host has seen its consensus link end. Reports
 * have connections of their own, so the last one of a process may arrive after that. */
static uint64_t heard_at(struct cluster *c, const struct life *l, int64_t age_ms)
{
    uint64_t now = cluster_now(c);
    if (age_ms < 0 || (uint64_t)age_ms >= now) {
        return 0;
    }
    uint64_t heard_ms = now - (uint64_t)age_ms;
    return l->gone_ms != 0 && heard_ms <= l->gone_ms + ANSWER_MS ? 0 : heard_ms;
}

/* The leader accepted that report at @heard_ms on our clock; 0: unknown. */
static void take(struct life *l, uint64_t raft_id, const json_t *report, uint64_t heard_ms)
{
    struct peer_life reported = life_in(report);
    uint64_t applied = (uint64_t)json_int(report, "applied", 0);
    tsr_assert(raft_id >= l->raft_id);
    if (raft_id > l->raft_id) {
        *l = (struct life){.raft_id = raft_id};
    }
    if (l->mark != reported.mark) {
        l->former = l->mark;
    }
    l->mark = reported.mark;
    l->starts = reported.starts;
    l->applied = applied > l->applied ? applied : l->applied;
    l->heard_ms = heard_ms;
}

bool duplicate_process_refuses(struct cluster_op *op)
{
    struct cluster *c = op->c;
    uint64_t raft_id = (uint64_t)json_int(op->args, "raft_id", 0);
    struct peer_life reported = life_in(op->args);
    struct life *l = reported.mark != 0 && c->leader && op->from != c->o.self &&
                             raft_id_host(raft_id) == op->from
                         ? life_of(c, op->from)
                         : NULL;
    if (l == NULL || raft_id < l->raft_id) {
        return false;
    }
    /* TCP may deliver the last report of a process long after its end, when a partition has healed.
     * So we refuse that report without a warning. If the old process does still run, it then asks
     * to rejoin, and that raises the warning. */
    bool late = raft_id == l->raft_id && reported.mark == l->former;
    int rv = late ? TSR_ECORRUPT : assess(c, l, raft_id, &reported, false);
    if (rv == 0) {
        if (l->mark != reported.mark) {
            l->gone_ms = 0; /* it was the previous process that ended */
        }
        take(l, raft_id, op->args, heard_at(c, l, 0));
        return false;
    }
    op_fail(op, rv, "%s",
            rv == TSR_EEXIST ? "another process of this host is alive"
                             : "this host has an older state of its disk, or a copy");
    return true;
}

void duplicate_process_learn(struct cluster *c, uint64_t host, bool up, int64_t age_ms,
                             const json_t *report)
{
    uint64_t raft_id = (uint64_t)json_int(report, "raft_id", 0);
    struct peer_life reported = life_in(report);
    struct life *l = reported.mark != 0 && host != c->o.self && up ? life_of(c, host) : NULL;
    if (l != NULL && raft_id_host(raft_id) == host && raft_id >= l->raft_id &&
        (raft_id > l->raft_id || reported.starts >= l->starts)) {
        take(l, raft_id, report, heard_at(c, l, age_ms));
    }
}

bool duplicate_process_rejoin_refused(struct cluster *c, uint64_t host)
{
    struct life *l = life_of(c, host);
    struct host_seen *s = health_seen(c, host);
    uint64_t now = cluster_now(c);
    if (l == NULL || s == NULL || !health_fresh(c, host)) {
        return false;
    }
    if (l->asked_ms == 0 || now - l->asked_ms > 2 * (uint64_t)c->o.suspect_ms + TELL_MS) {
        l->asked_ms = now;
    }
    if (s->report_ms > l->asked_ms + ASK_GAP_MS) {
        tell(c, l, "it asks to rejoin while the other one is alive");
    }
    return true;
}

/* --- this process is refused ---------------------------------------------------------------- */

void cluster_life_refused(struct cluster *c, int code)
{
    struct duplicate_process *processes = c->members->processes;
    uint64_t now = cluster_now(c);
    if (code == TSR_ECORRUPT && c->o.on_rebuild != NULL) {
        c->o.on_rebuild(c->o.arg, WARNING_HOST_TWICE,
                        "this data_dir is a copy, or an older state, of one that has run since");
    } else if (code == TSR_EEXIST && c->o.on_twice != NULL) {
        if (processes->refused_ms == 0 || now - processes->refused_ms > AGAIN_MS) {
            processes->refused_since_ms = now;
        }
        processes->refused_ms = now;
        if (now - processes->refused_since_ms >= GIVE_UP_MS) {
            c->o.on_twice(c->o.arg);
        }
    }
}

/* --- status --------------------------------------------------------------------------------- */

static bool seen_twice(struct cluster *c, const struct life *l)
{
    return l->twice_ms != 0 && cluster_now(c) - l->twice_ms < TELL_MS;
}

void duplicate_process_report(struct cluster *c, json_t *report)
{
    struct duplicate_process *processes = c->members->processes;
    json_auto_t *hosts = json_array();
    for (size_t i = 0; i < processes->count; i++) {
        if (seen_twice(c, &processes->lives[i])) {
            json_array_append_new(
                hosts, json_integer((json_int_t)raft_id_host(processes->lives[i].raft_id)));
        }
    }
    if (json_array_size(hosts) > 0) {
        json_object_set(report, "seen_twice", hosts);
    }
}

bool duplicate_process_twice(struct cluster *c, uint64_t host)
{
    for (size_t i = 0; i < health_count(c); i++) {
        const struct host_seen *s = health_at(c, i);
        size_t k;
        json_t *id;
        json_array_foreach(s->report.seen_twice, k, id)
        {
            if ((uint64_t)json_integer_value(id) == host && health_fresh(c, s->id)) {
                return true;
            }
        }
    }
    return false;
}

void duplicate_process_forget(struct cluster *c, uint64_t host)
{
    struct duplicate_process *processes = c->members->processes;
    for (size_t i = processes->count; i-- > 0;) {
        if (raft_id_host(processes->lives[i].raft_id) == host) {
            processes->lives[i] = processes->lives[--processes->count];
        }
    }
}
