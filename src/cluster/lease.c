/* The admin endpoint. One host at a time has this role, by a record {host, epoch} in the log and a
 * lease.
 *
 * The holder renews the lease with the leader every LEASE_RENEW_MS. It acts as the admin endpoint
 * only until LEASE_VALID_MS after it SENT the last renewal that was answered. Nobody sets the clock
 * that measures this, and it keeps running while the machine sleeps.
 *
 * The leader answers a renewal only after a majority has confirmed that it still leads. It grants
 * the next epoch only when LEASE_EXPIRY_MS have passed since its last answer. A new leader counts
 * from its election, because it does not know what the previous one answered. The second time is
 * longer than the first, with a margin for clock drift, so two hosts never have the role at once.
 * For a planned move, the leader first asks the holder to give the role back, and then grants it at
 * once, so the gap is only one commit.
 *
 * A grant has epoch + 1, and apply refuses it if another grant came first. It also has the leader's
 * term, and is refused in entries of another term. Otherwise a grant of a replaced leader could
 * reach the log through the new leader, and overlap with a lease that the new one has renewed.
 * While the outcome of a grant is unknown, all renewals are refused.
 *
 * One of two voters extends its lease by itself (members/pair.c), so that reads go on when the
 * other one is gone. The role then moves only when the holder has given it back.
 *
 * A host is in one of these states for the epoch in the record:
 *
 *   other      the record names another host
 *   named      it names this host, but no answered renewal is recent enough
 *   holding    a renewal that was sent within LEASE_VALID_MS has been answered
 *   released   this host has given the role back
 *
 * The leader either answers renewals, or is granting and answers none.
 *
 * Invariant: at most one host is holding at any time. For that, a lease is counted from a moment
 * that has passed, an epoch that was released is never extended, and a grant is submitted only
 * while renewals are refused. */
#include <stdlib.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/endpoint/move_cause.h"
#include "cluster/health.h"
#include "cluster/lease.h"
#include "cluster/lease_private.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/send.h"
#include "cluster/status/reach.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"

_Static_assert((int)LEASE_EXPIRY_MS > (int)LEASE_VALID_MS + (int)LEASE_RENEW_MS / 2,
               "the leader must wait longer than the holder acts");

enum { AWAY_PAUSE_MS = 3000 };

struct lease *lease_new(void)
{
    struct lease *lease = tsr_need(calloc(1, sizeof(*lease)));
    return lease;
}

static json_t *read_endpoint(struct cluster *c)
{
    meta_view_auto_t *view = NULL;
    json_t *endpoint = NULL;
    if (meta_view_open(c->o.meta, &view) != 0) {
        return NULL;
    }
    (void)meta_endpoint_get(view, &endpoint);
    return endpoint;
}

/* --- what every host knows ------------------------------------------------------------------ */

void lease_note_record(struct cluster *c, const json_t *record)
{
    atomic_store(&c->lease->recorded_host, (uint64_t)json_int(record, "host", 0));
    atomic_store(&c->lease->recorded_epoch, (uint64_t)json_int(record, "epoch", 0));
}

uint64_t lease_holder(struct cluster *c)
{
    return atomic_load(&c->lease->recorded_host);
}

void lease_publish(struct cluster *c)
{
    struct lease *lease = c->lease;
    atomic_store(&lease->until_ms, lease->sent_ms == 0 ? 0 : lease->sent_ms + LEASE_VALID_MS);
    atomic_store(&lease->held, lease_held(c));
}

/* The control thread may be stalled while its lease ends, so the caller's thread checks the time
 * itself. */
void lease_health(struct cluster *c, struct cluster_health *out)
{
    struct lease *lease = c->lease;
    out->endpoint_host = atomic_load(&lease->recorded_host);
    out->endpoint_epoch = atomic_load(&lease->recorded_epoch);
    out->endpoint = atomic_load(&lease->held) && cluster_now(c) < atomic_load(&lease->until_ms) &&
                    endpoint_on(c->o.endpoint);
}

/* --- the holder ----------------------------------------------------------------------------- */

bool lease_held(struct cluster *c)
{
    struct lease *lease = c->lease;
    return lease->sent_ms != 0 && cluster_now(c) < lease->sent_ms + LEASE_VALID_MS &&
           lease->epoch == atomic_load(&lease->recorded_epoch) &&
           c->o.self == atomic_load(&lease->recorded_host) && lease->epoch > lease->released_epoch;
}

struct renewal {
    uint64_t sent_ms, epoch;
    bool handed_over; /* the previous holder has given the address up by itself */
};

/* Lets this host act as the admin endpoint until LEASE_VALID_MS after @r was sent. The answer to an
 * old renewal may arrive after this host has extended the lease by itself, and must not shorten
 * it. */
static void lease_extend(struct cluster *c, const struct renewal *r)
{
    struct lease *lease = c->lease;
    tsr_assert(r->epoch > lease->released_epoch && r->sent_ms <= cluster_now(c));
    if (r->epoch == lease->epoch && r->sent_ms < lease->sent_ms) {
        return;
    }
    lease->sent_ms = r->sent_ms;
    lease->epoch = r->epoch;
    atomic_store(&lease->until_ms, r->sent_ms + LEASE_VALID_MS);
    atomic_store(&lease->held, lease_held(c));
    if (lease_held(c)) {
        endpoint_renewed(c->o.endpoint, r->epoch, r->sent_ms, r->handed_over);
    }
}

static void renewal_settle(struct cluster *c, struct renewal *r, int status)
{
    struct lease *lease = c->lease;
    lease->renewing = false;
    if (status == 0 && r->epoch > lease->released_epoch) {
        lease->granted_ms = r->sent_ms;
        lease_extend(c, r);
    }
    free(r);
}

static void renewal_answered(struct cluster *c, void *arg, int status, json_t *result)
{
    (void)result;
    renewal_settle(c, arg, status);
}

static void renewal_local(struct cluster_op *op, int status, json_t *result, const struct err *err)
{
    (void)result;
    (void)err;
    renewal_settle(op->c, op->arg, status);
}

void lease_renew(struct cluster *c)
{
    struct lease *lease = c->lease;
    endpoint_follow(c);
    endpoint_borrow(c);
    json_auto_t *endpoint = read_endpoint(c);
    uint64_t holder = (uint64_t)json_int(endpoint, "host", 0);
    uint64_t epoch = (uint64_t)json_int(endpoint, "epoch", 0);
    bool handed_over =
        move_cause_handed_over(json_str_or(endpoint, "reason", "")) && !endpoint_may_be_lent(c);
    uint64_t leader = cluster_leader_host(c);
    if (holder != c->o.self || epoch <= lease->released_epoch || c->stopping) {
        return;
    }
    struct renewal now = {.sent_ms = cluster_now(c), .epoch = epoch, .handed_over = handed_over};
    if (epoch == lease->epoch && pair_keeps_endpoint(c, lease->granted_ms)) {
        lease_extend(c, &now);
    }
    if (leader == 0 || lease->renewing) {
        return;
    }
    struct renewal *r = tsr_need(malloc(sizeof(*r)));
    *r = now;
    json_t *args = json_pack("{s:I}", "epoch", (json_int_t)epoch);
    duplicate_process_tell(c, args);
    lease->renewing = true;
    if (leader != c->o.self) {
        cluster_peer(c, leader, PEER_LEASE, args, 1500, renewal_answered, r);
        return;
    }
    struct cluster_op *op = tsr_need(calloc(1, sizeof(*op)));
    *op = (struct cluster_op){
        .c = c, .args = args, .from = c->o.self, .done = renewal_local, .arg = r};
    lease_on_renew(op);
}

/* @cb runs when clients do not come here any more. */
static void give_back(struct cluster *c, uint64_t epoch, void (*cb)(void *arg), void *arg)
{
    struct lease *lease = c->lease;
    if (epoch > lease->released_epoch) {
        lease->released_epoch = epoch;
    }
    atomic_store(&lease->held, false);
    endpoint_release(c->o.endpoint, epoch, cb, arg);
}

static void given_back(void *arg)
{
    struct cluster_op *op = arg;
    struct cluster *c = op->c;
    log_info("cluster", "admin endpoint given back epoch=%lld",
             (long long)json_int(op->args, "epoch", 0));
    op_done(op, 0, json_pack("{s:b}", "had_address", json_bool(op->args, "had_address", true)),
            NULL);
    cluster_unpend(c);
}

void lease_on_release(struct cluster_op *op)
{
    cluster_pend(op->c);
    json_set_bool(op->args, "had_address", endpoint_on(op->c->o.endpoint));
    give_back(op->c, (uint64_t)json_int(op->args, "epoch", 0), given_back, op);
}

/* --- the leader ----------------------------------------------------------------------------- */

void lease_on_leader(struct cluster *c)
{
    c->lease->granting = false; /* grants contain their term, so one from an earlier term is void */
    c->lease->answered_ms = cluster_now(c); /* the last answer of the previous leader is unknown */
}

uint64_t lease_unrenewed_ms(struct cluster *c)
{
    return leading_since(c, c->lease->answered_ms);
}

void lease_discount_pause(struct cluster *c)
{
    uint64_t unrenewed_ms = lease_unrenewed_ms(c);
    c->lease->answered_ms = cluster_now(c) - unrenewed_ms;
}

bool lease_is_moving(struct cluster *c)
{
    return c->lease->granting;
}

struct confirm {
    struct consensus_read read;
    struct cluster_op *op;
};

/* A majority has said whether this host still leads. The renewal is answered only if it does, if
 * the asker is still the recorded holder, and if no move has begun meanwhile. */
static void confirm_cb(struct consensus_read *read, int status)
{
    struct confirm *f = read->arg;
    struct cluster_op *op = f->op;
    struct cluster *c = op->c;
    free(f);
    uint64_t epoch = (uint64_t)json_int(op->args, "epoch", 0);
    json_auto_t *endpoint = read_endpoint(c);
    bool current = endpoint != NULL && (uint64_t)json_int(endpoint, "epoch", 0) == epoch &&
                   (uint64_t)json_int(endpoint, "host", 0) == op->from;
    if (status != 0 || !c->leader || !current || c->lease->granting) {
        op_fail(op, status != 0 ? status : TSR_ECONFLICT, "not renewed");
        cluster_unpend(c);
        return;
    }
    c->lease->answered_ms = cluster_now(c);
    op_done(op, 0, json_object(), NULL);
    cluster_unpend(c);
}

void lease_on_renew(struct cluster_op *op)
{
    struct cluster *c = op->c;
    if (duplicate_process_refuses(op)) {
        return;
    }
    struct confirm *f = tsr_need(calloc(1, sizeof(*f)));
    f->op = op;
    f->read.timeout_ms = 1000;
    f->read.cb = confirm_cb;
    f->read.arg = f;
    cluster_pend(c);
    consensus_read_index(c->o.consensus, &f->read);
}

struct grant {
    struct cluster_op *op; /* the caller to answer, or NULL */
    uint64_t term;
    json_t *command;
};

static bool undecided(int status)
{
    return status == TSR_ETIMEOUT || status == TSR_ENOQUORUM || status == TSR_EUNKNOWN;
}

static void granted(struct cluster *c, void *arg, int status, json_t *result,
                    const struct err *err);

static void grant_submit(struct cluster *c, struct grant *g)
{
    if (g->op != NULL) {
        cluster_submit_for(g->op, json_deep_copy(g->command), granted, g);
    } else {
        cluster_submit(c, json_deep_copy(g->command), granted, g);
    }
}

static void granted(struct cluster *c, void *arg, int status, json_t *result, const struct err *err)
{
    struct grant *g = arg;
    bool same = c->leader && c->leader_term == g->term;
    if (same && undecided(status)) {
        grant_submit(c, g); /* apply accepts only one grant for each epoch */
        return;
    }
    if (same) {
        c->lease->granting = false;
        c->lease->answered_ms = cluster_now(c); /* the new holder gets the full time */
    }
    if (g->op != NULL) {
        op_done(g->op, status, json_incref(result), err);
    }
    if (status != 0) {
        log_warn("cluster", "admin endpoint not granted: %s", err->msg);
    }
    json_decref(g->command);
    free(g);
}

/* The caller has set c->lease->granting: no renewal is answered until the outcome of the grant is
 * known. */
static void grant(struct cluster *c, uint64_t host, uint64_t epoch, const char *reason,
                  struct cluster_op *op)
{
    tsr_assert(c->lease->granting && host != 0);
    json_auto_t *record = NULL;
    char address[256] = "";
    if (endpoint_url(c->o.endpoint)[0] != '\0') {
        (void)str_copy(address, sizeof(address), endpoint_url(c->o.endpoint));
    } else if (hosts_read_one(c, host, &record) == 0) {
        (void)str_copy(address, sizeof(address), host_decode(record).api_url);
    }
    log_info("cluster", "admin endpoint to host %llu epoch=%llu reason=%s",
             (unsigned long long)host, (unsigned long long)epoch, reason);
    struct grant *g = tsr_need(calloc(1, sizeof(*g)));
    g->op = op;
    g->term = c->leader_term;
    g->command = tsr_need(json_pack("{s:s,s:I,s:I,s:s,s:s,s:I}", "op", "endpoint.grant", "host",
                                    (json_int_t)host, "epoch", (json_int_t)epoch, "address",
                                    address, "reason", reason, "term", (json_int_t)c->leader_term));
    grant_submit(c, g);
}

/* What speaks against a host as the holder, from the least to the worst. A host that cannot store
 * or read image data has no flaw here, because it passes the data of other hosts on. */
enum flaw { FLAW_NONE, FLAW_MAINTENANCE, FLAW_NO_COMMIT, FLAW_NO_CLIENTS };

static enum flaw flaw_of(struct cluster *c, const struct placement_host *h)
{
    if (reach_cut(c, h->id) || endpoint_unfit(c, h->id)) {
        return FLAW_NO_CLIENTS;
    }
    if (h->cannot.commit) {
        return FLAW_NO_COMMIT;
    }
    return h->weight == PLACEMENT_LAST_CHOICE ? FLAW_MAINTENANCE : FLAW_NONE;
}

static enum flaw known_flaw(struct cluster *c, uint64_t host)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(c, hosts);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].id == host) {
            return flaw_of(c, &hosts[i]);
        }
    }
    return FLAW_NONE;
}

/* Chooses a host for the role: it stores images, is up, and reported lately. @avoid is left out, 0
 * = none. The lowest id wins, so that the choice is always the same, and flawed hosts come last.
 * The leader may have the role, too. */
static uint64_t pick(struct cluster *c, uint64_t avoid)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t n = health_hosts(c, hosts);
    for (enum flaw flaw = FLAW_NONE; flaw <= FLAW_NO_CLIENTS; flaw++) {
        uint64_t best = 0;
        for (size_t i = 0; i < n; i++) {
            const struct placement_host *h = &hosts[i];
            if (h->image_role && h->id != avoid && health_fresh(c, h->id) &&
                (h->up || h->id == c->o.self) && (best == 0 || h->id < best) &&
                flaw_of(c, h) == flaw) {
                best = h->id;
            }
        }
        if (best != 0) {
            return best;
        }
    }
    return 0;
}

static void moved_away(struct cluster_op *op, int status, json_t *result, const struct err *err)
{
    (void)result;
    if (status != 0) {
        log_warn("cluster", "admin endpoint not moved: %s", err->msg);
    }
    op->c->lease->away_next_ms = cluster_now(op->c) + AWAY_PAUSE_MS;
}

/* Moves the role after its holder has given it back. */
static void move_asking(struct cluster *c, enum move_cause cause)
{
    if (cluster_now(c) < c->lease->away_next_ms) {
        return;
    }
    struct cluster_op *op = tsr_need(calloc(1, sizeof(*op)));
    *op = (struct cluster_op){.c = c, .args = json_object(), .from = c->o.self, .done = moved_away};
    c->lease->away_next_ms = cluster_now(c) + AWAY_PAUSE_MS;
    lease_move(op, cause);
}

/* Whether a majority of the voters can commit a change now. A planned move begins with the holder
 * giving the address up. Without such a majority the grant would never follow, and nobody would
 * have the address. */
static bool grant_can_commit(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    unsigned voters = 0, able = 0;
    consensus_status(c->o.consensus, st);
    for (size_t i = 0; i < st->member_count; i++) {
        uint64_t host = raft_id_host(st->members[i].id);
        if (st->members[i].role == CONSENSUS_VOTER) {
            voters++;
            able += health_fresh(c, host) && !health_cannot(c, host).commit;
        }
    }
    free(st);
    return !health_cannot(c, c->o.self).commit && able * 2 > voters;
}

/* Moves the role if its holder is alive, and there is a better host. */
static void move_away(struct cluster *c, uint64_t holder)
{
    uint64_t next = pick(c, holder);
    if (holder == 0 || next == 0 || health_cannot(c, next).commit) {
        return; /* such a host would never apply the grant */
    }
    enum flaw flaw = known_flaw(c, holder), next_flaw = known_flaw(c, next);
    if (next_flaw == FLAW_NONE && endpoint_borrowed_by(c, next)) {
        move_asking(c, MOVE_BORROWED);
        return;
    }
    if (next_flaw >= flaw) {
        return;
    }
    if (flaw == FLAW_NO_CLIENTS) {
        move_asking(c, endpoint_unfit(c, holder) ? MOVE_NO_ADDRESS : MOVE_OUT_OF_REACH);
    } else if (flaw == FLAW_MAINTENANCE) {
        move_asking(c, MOVE_MAINTENANCE);
    } else if (grant_can_commit(c)) {
        move_asking(c, MOVE_NO_COMMIT);
    }
}

void lease_duty(struct cluster *c)
{
    struct lease *lease = c->lease;
    json_auto_t *endpoint = read_endpoint(c);
    if (endpoint == NULL || lease->granting) {
        return;
    }
    uint64_t host = (uint64_t)json_int(endpoint, "host", 0);
    uint64_t epoch = (uint64_t)json_int(endpoint, "epoch", 0);
    move_away(c, host);
    if (lease->granting) {
        return;
    }
#ifndef TSR_BREAK_LEASE_WAIT
    if (lease_unrenewed_ms(c) < LEASE_EXPIRY_MS) {
        return;
    }
#else
    if (lease_unrenewed_ms(c) < LEASE_EXPIRY_MS / 4) {
        return;
    }
#endif
    uint64_t next = pick(c, host);
    if (next == 0) {
        /* there is no other host, so the holder gets a new epoch if it is alive */
        next = pick(c, 0);
    }
    if (next != 0 && next != host && host != 0 && pair_holder_may_stay(c, host)) {
        move_asking(c, MOVE_NO_RENEWAL);
    } else if (next != 0) {
        lease->granting = true;
        grant(c, next, epoch + 1, "holder lost its lease", NULL);
    }
}

/* --- operators ------------------------------------------------------------------------------ */

void lease_op_show(struct cluster_op *op)
{
    struct cluster *c = op->c;
    struct meta_view *view = NULL;
    json_t *endpoint = NULL, *host = NULL;
    int rv = meta_view_open(c->o.meta, &view);
    if (rv == 0) {
        rv = meta_endpoint_get(view, &endpoint);
    }
    if (rv == 0 && meta_host_get(view, (uint64_t)json_int(endpoint, "host", 0), &host) == 0) {
        struct host holder = host_decode(host);
        const char *url = endpoint_url(c->o.endpoint);
        json_set_int(endpoint, "host_id", (int64_t)holder.id);
        json_set_str(endpoint, "host", holder.name);
        json_set_str(endpoint, "host_url", holder.api_url);
        json_set_str(endpoint, "url", url[0] != '\0' ? url : holder.api_url);
        endpoint_put_address(c, endpoint, &holder);
        json_set_str(endpoint, "host_state", holder.state_name);
        json_decref(host);
    }
    meta_view_close(view);
    if (rv != 0) {
        op_fail(op, rv, "no admin endpoint has been assigned");
        return;
    }
    op_done(op, 0, endpoint, NULL);
}

struct move {
    struct cluster_op *op;
    uint64_t from, to, epoch, term;
    enum move_cause cause;
    bool had_address; /* the previous holder, which has removed it */
    struct timer timer;
};

/* Before 0.4.0, which also began to list transfers, a new holder sets the virtual IP at once only
 * after an operator's move. Clients shall not wait longer for the sake of a text. */
static const char *move_reason(struct cluster *c, const struct move *m)
{
    bool handed_over = m->had_address || !endpoint_in_use(c->o.endpoint);
    bool older = m->to != c->o.self && !health_report(c, m->to)->able[ABILITY_LISTS_TRANSFERS];
    return move_cause_reason(older && m->had_address ? MOVE_OPERATOR : m->cause, handed_over);
}

static void move_grant(struct move *m)
{
    struct cluster *c = m->op->c;
    struct cluster_op *op = m->op;
    uint64_t to = m->to, epoch = m->epoch;
    const char *reason = move_reason(c, m);
    bool same = c->leader && c->leader_term == m->term;
    free(m);
    if (!same) { /* the present leader has its own view of the lease */
        op_fail(op, TSR_ENOTLEADER, "leadership changed meanwhile");
        cluster_unpend(c);
        return;
    }
    grant(c, to, epoch + 1, reason, op);
    cluster_unpend(c);
}

static void on_move_timer(struct timer *t)
{
    move_grant(container_of(t, struct move, timer));
}

/* The holder has answered the request to give the role back, or has failed to. */
static void released(struct cluster *c, void *arg, int status, json_t *result)
{
    struct lease *lease = c->lease;
    struct move *m = arg;
    m->had_address = status == 0 && json_bool(result, "had_address", true);
    if (status == 0) {
        move_grant(m);
        return;
    }
    if (m->from != 0 && pair_holder_may_stay(c, m->from)) {
        lease->granting = lease->granting && c->leader_term != m->term;
        op_fail(
            m->op, TSR_EUNAVAILABLE,
            "the holder does not answer, and as one of two voters it may keep the admin endpoint");
        free(m);
        cluster_unpend(c);
        return;
    }
    /* The holder cannot be asked, so its lease must end, and no renewal is answered meanwhile. */
    uint64_t gone = cluster_now(c) - lease->answered_ms;
    timer_start(&m->timer, gone >= LEASE_EXPIRY_MS ? 1 : LEASE_EXPIRY_MS - gone);
}

/* Releases the leader's own role without a network call. */
static void released_self(void *arg)
{
    struct move *m = arg;
    timer_start(&m->timer, 1);
}

/* Whether @to is in maintenance or cannot take the virtual IP, while the holder is healthy.
 * move_away would then undo the move at once, and running transfers would be cut for nothing. */
static bool would_return(struct cluster *c, const struct host *to, uint64_t holder)
{
    return to != NULL && (to->in_maintenance || endpoint_unfit(c, to->id)) && holder != 0 &&
           health_fresh(c, holder) && !health_stops(c, holder) &&
           known_flaw(c, holder) == FLAW_NONE;
}

/* The host that @op names, or else the best one. 0: there is none. */
static uint64_t target_of(const struct cluster_op *op, const struct hosts *hosts, uint64_t holder)
{
    const char *name = json_str(op->args, "host");
    if (name == NULL) {
        return pick(op->c, holder);
    }
    const struct host *named = hosts_by_name(hosts, name);
    return named != NULL ? named->id : 0;
}

bool lease_target_unfit(const struct cluster_op *op, const struct hosts *hosts)
{
    json_auto_t *endpoint = read_endpoint(op->c);
    uint64_t to = target_of(op, hosts, (uint64_t)json_int(endpoint, "host", 0));
    return !json_bool(op->args, "stops", false) && to != 0 && endpoint_unfit(op->c, to);
}

uint64_t lease_move_target(struct cluster_op *op, uint64_t holder)
{
    struct cluster *c = op->c;
    const char *name = json_str(op->args, "host");
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return 0;
    }
    uint64_t to = target_of(op, hosts, holder);
    const struct host *target = hosts_by_id(hosts, to);
    if (to == 0) {
        op_fail(op, name != NULL ? TSR_ENOENT : TSR_EUNAVAILABLE,
                name != NULL ? "there is no host named %s"
                             : "no other host can take the admin endpoint%s",
                name != NULL ? name : "");
        return 0;
    }
    if (name != NULL && target->role != HOST_IMAGE) {
        op_fail(op, TSR_ECONFLICT, "host %s is a witness", name);
        return 0;
    }
    if (to == holder) {
        op_fail(op, TSR_ECONFLICT, "that host holds the admin endpoint already");
        return 0;
    }
    if (!health_fresh(c, to)) {
        op_fail(op, TSR_EUNAVAILABLE, "that host does not answer");
        return 0;
    }
    if (health_stops(c, to)) {
        op_fail(op, TSR_EUNAVAILABLE, "that host is about to stop");
        return 0;
    }
    if (op->done != moved_away && would_return(c, target, holder)) {
        op_fail(op, TSR_ECONFLICT, "host %s %s, so the admin endpoint would come back",
                target->name,
                target->in_maintenance ? "is in maintenance" : "cannot take the virtual IP");
        return 0;
    }
    return to;
}

void lease_move(struct cluster_op *op, enum move_cause cause)
{
    struct cluster *c = op->c;
    json_auto_t *endpoint = read_endpoint(c);
    uint64_t holder = (uint64_t)json_int(endpoint, "host", 0);
    uint64_t epoch = (uint64_t)json_int(endpoint, "epoch", 0);
    uint64_t to = lease_move_target(op, holder);
    if (to == 0) {
        return;
    }
    if (c->lease->granting) {
        op_fail(op, TSR_EBUSY, "the admin endpoint is being moved already");
        return;
    }
    struct move *m = tsr_need(calloc(1, sizeof(*m)));
    *m = (struct move){
        .op = op, .from = holder, .to = to, .epoch = epoch, .term = c->leader_term, .cause = cause};
    timer_init(&m->timer, c->o.loop, on_move_timer);
    c->lease->granting = true;
    cluster_pend(c);
    if (holder == c->o.self) {
        m->had_address = endpoint_on(c->o.endpoint);
        give_back(c, epoch, released_self, m);
        return;
    }
    cluster_peer(c, holder, PEER_CONTROL,
                 json_pack("{s:s,s:{s:I}}", "method", "endpoint.release", "args", "epoch",
                           (json_int_t)epoch),
                 1000 + VIRTUAL_IP_GRACE_MS, released, m);
}

void lease_op_move(struct cluster_op *op)
{
    lease_move(op, json_bool(op->args, "stops", false) ? MOVE_STOP : MOVE_OPERATOR);
}
