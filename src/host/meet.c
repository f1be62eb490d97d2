/* Hosts of different generations cannot connect to each other (daemon/certs/host_tls.c), so a host
 * that is refused asks the other one's API why. Both send a statement of their lineage, and each of
 * them either rejoins the other's generation or warns. A statement also tells where to ask for
 * that, and what the host has (side.c).
 *
 * After a restore without secrets the two have no key or authority in common. So the call accepts
 * any certificate, and a statement counts for what it can prove. Only one that is signed with the
 * cluster key makes a host rejoin. Any other one leads to a warning at most, and only if this host
 * asked for it or was restored itself.
 *
 * The only voter of two hosts adds entries to its log as soon as it starts. So after the other
 * one's takeover, the ends of the logs do not decide, but the last change by a user does
 * (cluster/members/branch.c). If this host must stay, it is superseded.
 *
 * The same happens when a majority of a larger cluster returns after a forced recovery, and the
 * same rule decides. But these hosts ask each other first (consent.c), and serve on if they must
 * stay. */
#include "tessera/host/meet.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "host/consent.h"
#include "host/parts.h"
#include "host/side.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/cache/protocol.h"
#include "tessera/cluster/branch.h"
#include "tessera/cluster/override.h"
#include "tessera/cluster/pair.h"
#include "tessera/cluster/superseded.h"
#include "tessera/consensus/pair.h"
#include "tessera/consensus/rollback.h"
#include "tessera/base/raft_id.h"

enum {
    ASK_EVERY_MS = 1000,
    /* A host that is about to rejoin is heard only for a moment, and needs no warning. */
    WARN_AFTER_MS = 1000,
    WARN_AFTER_CONSENT_MS = 5000, /* if it must ask other hosts first */
    SERVES_MS = 3000,             /* for how long a host's word counts that its side works */
    FORGET_MS = 6000,
};

struct question {
    struct meet_request req; /* its text is NULL while no call is under way */
    uint64_t host, asked_ms;
    bool has_branch;
    bool recorded; /* it goes to the address in this generation's record of that host */
};

/* A host of another generation that was heard. */
struct stranger {
    char name[64];
    uint64_t first_ms, last_ms;
    char text[2 * ERR_MSG_SIZE];
    struct branch branch;
    bool authentic;
    bool answered;   /* it has got this host's branch */
    bool supersedes; /* this host has given up the admin endpoint to it */
    uint64_t warn_after_ms;
};

/* A statement of another generation, and how it has arrived. */
struct news {
    struct generation_statement received;
    bool compared;     /* see branch_facts */
    uint64_t answerer; /* the host at whose recorded address it was the answer; or 0 */
};

/* What this host makes of it. */
struct ruling {
    enum generation_relation relation;
    const struct generation *fork;
    bool follows;
    bool uncompared; /* see BRANCH_UNCOMPARED */
    enum consent objection;
    bool chosen; /* the operator has chosen between the two sides, so neither follows the other */
    uint64_t superseded_by; /* the member that began @taken_over; or 0 */
    const struct generation *taken_over;
};

struct meet {
    struct question questions[CLUSTER_HOSTS_MAX];
    struct stranger strangers[CLUSTER_HOSTS_MAX];
    /* The generation that has last claimed to override this one, and when it was first heard of. */
    struct generation overrider;
    uint64_t overrider_ms;
    bool overrider_is_choice;
    /* The host that has last answered without such a claim, and when it was asked. */
    uint64_t denying_host, denied_ms;
    struct consent_round round;
    struct news awaiting;      /* the newest news of that round's recovery */
    enum consent last_consent; /* of the round before, if it was about the same recovery */
};

static struct meet *meet_of(struct local_host *h)
{
    h->meet = tsr_need(h->meet != NULL ? h->meet : calloc(1, sizeof(*h->meet)));
    return h->meet;
}

/* --- what a statement means ----------------------------------------------------------------- */

static void explain(const char *own, const char *other, enum generation_relation relation,
                    const struct generation *fork, char *out, size_t size)
{
    char when[TIME_TEXT];
    time_format_seconds(fork != NULL ? fork->at_us : 0, when);
    if (fork == NULL) {
        (void)snprintf(
            out, size,
            "host %s and host %s were restored, recovered or taken over independently, so they "
            "belong to two separate clusters",
            own, other);
    } else if (relation == GENERATION_EARLIER) {
        (void)snprintf(out, size,
                       "host %s still runs with the state from before the %s of %s, as a "
                       "separate cluster",
                       other, generation_cause(fork), when);
    } else if (relation == GENERATION_RESTORED) {
        (void)snprintf(out, size,
                       "host %s was restored from a backup at %s, and host %s still has the state "
                       "from before, so they belong to two separate clusters",
                       other, when, own);
    } else if (relation == GENERATION_AHEAD) {
        (void)snprintf(
            out, size,
            "host %s was recovered at %s with the log up to index %llu, and host %s may have "
            "changes that it lacks, so it does not rejoin and keeps its data",
            other, when, (unsigned long long)fork->index, own);
    } else {
        (void)snprintf(out, size, "the cluster was recovered at %s, and host %s rejoins it", when,
                       own);
    }
}

/* Its place in the table, or else the one that was heard least recently. */
static struct stranger *stranger_of(struct meet *m, const char *name)
{
    struct stranger *oldest = m->strangers;
    for (struct stranger *s = m->strangers; s < m->strangers + CLUSTER_HOSTS_MAX; s++) {
        if (strcmp(s->name, name) == 0) {
            return s;
        }
        oldest = s->last_ms < oldest->last_ms ? s : oldest;
    }
    *oldest = (struct stranger){0};
    (void)str_copy(oldest->name, sizeof(oldest->name), name);
    return oldest;
}

static void say_branch(const char *name, const struct branch *b, char *out, size_t size)
{
    char when[TIME_TEXT], images[COUNT_TEXT];
    size_t used = strlen(out);
    time_format_seconds(b->changed_us, when);
    if (b->host != 0) {
        (void)snprintf(out + used, size - used, "; %s has %s%s%s%s", name,
                       b->images >= SIDE_IMAGES_MAX ? "at least " : "",
                       str_count(images, (int64_t)b->images, "image"),
                       b->changed_us != 0 ? " and was last changed at " : "",
                       b->changed_us != 0 ? when : "");
    }
}

static bool began_with_rollback(const struct lineage *l)
{
    return l->count > 0 && l->list[0].rollback;
}

static void explain_objection(const char *own, const char *other, const struct ruling *v, char *out,
                              size_t size)
{
    static const char *const reasons[] = {
        [CONSENT_OPEN] = "another host of this cluster runs, and does not say what it has",
        [CONSENT_LATER_CHANGES] =
            "another host of this cluster may have changes that the recovery lacks",
        [CONSENT_COPY] =
            "the recovered host has run in this cluster since, so that was a copy of it",
    };
    char when[TIME_TEXT];
    time_format_seconds(v->fork->at_us, when);
    (void)snprintf(
        out, size,
        "host %s tells of a recovery at %s, but %s; host %s does not rejoin and keeps its data",
        other, when, reasons[v->objection], own);
}

/* What the two statements mean, and what each side has if the operator must choose. */
static void explain_all(const struct generation_statement *own,
                        const struct generation_statement *received, const struct ruling *v,
                        struct stranger *s)
{
    const struct generation *fork = v->fork;
    bool follows = v->follows;
    bool rollback = fork != NULL ? fork->rollback
                                 : began_with_rollback(&own->lineage) ||
                                       began_with_rollback(&received->lineage);
    if (rollback && received->authentic) {
        (void)snprintf(s->text, sizeof(s->text),
                       follows ? "a host went back in time, and host %s rejoins host %s, which has "
                                 "all of its changes"
                               : "host %s and host %s have different histories, because one of "
                                 "them went back in time, so they are two separate clusters",
                       own->name, received->name);
    } else if (v->chosen) {
        bool overridden = v->taken_over != NULL;
        (void)snprintf(s->text, sizeof(s->text),
                       "an operator has chosen the side of host %s, and host %s still runs as a "
                       "separate cluster",
                       overridden ? received->name : own->name,
                       overridden ? own->name : received->name);
    } else if (fork != NULL && v->objection != CONSENT_GIVEN) {
        explain_objection(own->name, received->name, v, s->text, sizeof(s->text));
    } else {
        explain(own->name, received->name, v->relation, fork, s->text, sizeof(s->text));
    }
    if (v->relation == GENERATION_AHEAD && !follows && !v->chosen && !own->branch.alone &&
        received->branch.host != 0 && !received->branch.works) {
        size_t used = strlen(s->text);
        (void)snprintf(s->text + used, sizeof(s->text) - used,
                       "; no host can rejoin until that side has a quorum again");
    }
    if (received->authentic && !follows) {
        say_branch(own->name, &own->branch, s->text, sizeof(s->text));
        say_branch(received->name, &received->branch, s->text, sizeof(s->text));
    }
}

static void describe(const struct local_host *h, struct generation_statement *own)
{
    *own = (struct generation_statement){.lineage = h->files.lineage};
    (void)str_copy(own->cluster_id, sizeof(own->cluster_id), h->files.me.cluster_id);
    (void)str_copy(own->name, sizeof(own->name), h->files.me.name);
}

/* A sole voter that went back to a time before the other host's takeover reaches the same indexes
 * with other changes. */
static bool has_own_changes(struct local_host *h, const struct generation_statement *own,
                            const struct generation_statement *received)
{
    uint64_t after = h->rejoin == NULL ? rollback_alone_after(h->consensus) : 0;
    return after != 0 && own->branch.changed > after && !branch_is_held(own, received);
}

/* The only other member has left this generation, so no leader will come. The operator may want to
 * keep this side, and the other host may want to rejoin it. */
static void fork_too(struct local_host *h, const struct generation_statement *received)
{
    struct consensus_pair pair;
    consensus_pair(h->consensus, &pair);
    if (!pair.stopped && raft_id_host(pair.other) == received->lineage.list[0].host &&
        side_leaderless(h) &&
        strcmp(received->lineage.list[0].parent, lineage_id(&h->files.lineage)) == 0) {
        log_warn("daemon", "host %s has another history, so this host goes on alone",
                 received->name);
        pair_fork_apart(h->cluster, 0);
    }
}

static struct stranger *note_stranger(struct local_host *h,
                                      const struct generation_statement *received)
{
    struct stranger *s = stranger_of(meet_of(h), received->name);
    uint64_t now = loop_now_ms(h->env.control);
    if (s->last_ms == 0 || now - s->last_ms >= FORGET_MS) {
        s->first_ms = now;
        s->answered = false;
    }
    s->last_ms = now;
    s->branch = received->branch;
    s->authentic = received->authentic;
    return s;
}

static void ask(struct local_host *h, const json_t *host, bool recorded);

/* Asks without the usual pause, because the other host soon warns of one that stays apart. */
static void ask_again(struct local_host *h, const struct generation_contact *contact)
{
    struct meet *m = meet_of(h);
    for (struct question *q = m->questions; q < m->questions + CLUSTER_HOSTS_MAX; q++) {
        q->host = q->host == contact->id && q->req.text == NULL ? 0 : q->host;
    }
    json_auto_t *host = generation_contact_json(contact);
    ask(h, host, false);
}

/* A takeover with --accept-loss is one too. */
static bool is_forced_recovery(const struct generation *fork)
{
    return fork != NULL && !fork->restored && !fork->takeover && !fork->rollback;
}

/* The fork began in this host's generation. The indexes alone do for the takeover of a partner that
 * was in step. Any other partner may have reached them with a history of its own. */
static void judge_last_change(struct local_host *h, const struct generation_statement *own,
                              const struct news *news, struct ruling *v)
{
    const struct generation_statement *received = &news->received;
    bool ahead = v->relation == GENERATION_AHEAD, large = side_is_large(h);
    if (!ahead && (large || v->fork->takeover || received->branch.host == 0)) {
        return;
    }
    struct branch_facts facts = side_facts(h, v->fork);
    facts.within = !ahead;
    facts.compared = news->compared;
    enum branch_fate fate = large ? branch_after_recovery(own, received, v->fork, &facts)
                                  : branch_after_fork(own, received, v->fork, &facts);
    if (fate == BRANCH_APART) {
        return;
    }
    v->relation = fate == BRANCH_REJOINS ? GENERATION_REJOIN : GENERATION_AHEAD;
    v->uncompared = fate == BRANCH_UNCOMPARED;
    v->superseded_by = large ? 0 : superseded_partner(h->cluster, v->fork);
    v->taken_over = v->fork;
}

/* A clone of a superseded host overrides this generation too, if it is recovered in a drill. Its
 * original then goes on answering without that claim. A removed original may be gone for good, so
 * its claim counts only from its own address. @claim is a part of @news. Returns
 * superseded_overrider, or 0. */
static uint64_t judge_override(struct local_host *h, const struct news *news,
                               const struct generation *claim)
{
    struct meet *m = meet_of(h);
    uint64_t now = loop_now_ms(h->env.control);
    if (strcmp(m->overrider.id, claim->id) != 0) {
        m->overrider = *claim;
        m->overrider_ms = now;
        m->overrider_is_choice = claim == &news->received.choice;
    }
    bool doubted = m->denying_host == claim->host && now - m->denied_ms < FORGET_MS;
    if (news->answerer != claim->host && !superseded_now(h->cluster)) {
        doubted = override_ask_if_removed(h->cluster, claim->host) || doubted;
    }
    return doubted ? 0 : superseded_overrider(h->cluster, claim);
}

/* A host has answered at its recorded address, and does not override this one. A choice comes from
 * its store, which may lag behind after a start, until its side works again. */
static void note_denial(struct local_host *h, const struct question *asked,
                        const struct generation_statement *received)
{
    struct meet *m = meet_of(h);
    m->denying_host = asked->host;
    m->denied_ms = asked->asked_ms;
    if (m->overrider.host == asked->host && asked->asked_ms > m->overrider_ms &&
        (received->branch.works || !m->overrider_is_choice)) {
        superseded_dismiss(h->cluster, &m->overrider);
        m->overrider = (struct generation){0};
    }
}

/* Judges by what this host has at this moment, and describes that in @own. */
static struct ruling judge(struct local_host *h, const struct news *news,
                           struct generation_statement *own)
{
    const struct generation_statement *received = &news->received;
    struct log_position at = side_position(h);
    struct ruling v = {0};
    v.relation = lineage_compare(&h->files.lineage, &at, &received->lineage, &v.fork);
    describe(h, own);
    if (!received->authentic) {
        return v;
    }
    side_describe(h, &received->branch, own);
    if (v.relation == GENERATION_REJOIN && has_own_changes(h, own, received)) {
        v.relation = GENERATION_AHEAD;
    }
    bool runs = h->rejoin == NULL; /* a damaged log may have changes that the store lacks */
    v.taken_over = generation_overridden_by(own, received);
    v.chosen = runs && (v.taken_over != NULL || generation_overridden_by(received, own) != NULL);
    if (v.chosen) {
        v.superseded_by = v.taken_over != NULL ? judge_override(h, news, v.taken_over) : 0;
        return v;
    }
    if (runs && (v.relation == GENERATION_REJOIN || v.relation == GENERATION_AHEAD)) {
        judge_last_change(h, own, news, &v);
    }
    v.follows = v.relation == GENERATION_REJOIN || branch_follows(own, received);
    return v;
}

static void weigh_consent(struct ruling *v, enum consent consent)
{
    if (v->follows && consent != CONSENT_GIVEN) {
        v->follows = false;
        v->objection = consent;
    }
}

/* Returns unless this host begins to rejoin. It does not while it @waits for the others' consent.
 */
static void act(struct local_host *h, const struct generation_statement *own,
                const struct generation_statement *received, const struct ruling *v, bool waits)
{
    struct stranger *s = stranger_of(meet_of(h), received->name);
    const struct branch *earlier =
        v->relation == GENERATION_EARLIER ? &received->branch : &own->branch;
    bool may_follow = v->uncompared || (v->follows && waits);
    explain_all(own, received, v, s);
    s->supersedes = v->superseded_by != 0;
    s->warn_after_ms =
        is_forced_recovery(v->fork) && !earlier->alone ? WARN_AFTER_CONSENT_MS : WARN_AFTER_MS;
    s->warn_after_ms = s->supersedes && !may_follow ? 0 : s->warn_after_ms;
    if (h->rejoin != NULL) {
        rejoin_heard_of(h->rejoin, v->follows ? received : NULL, s->text);
        return;
    }
    if (v->follows && !waits) {
        damage_follow(h, received, s->text);
    }
    if (s->supersedes) {
        superseded_begin(h->cluster, v->superseded_by, v->taken_over);
    } else if (!v->follows && received->authentic && began_with_rollback(&received->lineage)) {
        fork_too(h, received);
    }
    if (v->uncompared) {
        ask_again(h, &received->contact);
    }
}

/* A user may have changed something while the others were asked, so the news is judged again. */
static void consent_arrived(struct consent_round *round)
{
    struct meet *m = container_of(round, struct meet, round);
    struct generation_statement own;
    struct ruling v = judge(round->h, &m->awaiting, &own);
    m->last_consent = round->result;
    weigh_consent(&v, round->result);
    act(round->h, &own, &m->awaiting.received, &v, false);
}

/* Returns whether the answers are still to come. Meanwhile @v has the objection of the last round.
 * A host that would not follow asks too, because it must recognize a clone while the original runs.
 */
static bool seek_consent(struct local_host *h, const struct news *news, struct ruling *v)
{
    struct meet *m = meet_of(h);
    bool descends = v->relation == GENERATION_REJOIN || v->relation == GENERATION_AHEAD;
    if (h->rejoin != NULL || !descends || v->chosen || !is_forced_recovery(v->fork)) {
        return false;
    }
    bool same = strcmp(m->round.fork.id, v->fork->id) == 0, waits = m->round.waiting > 0;
    if (waits && !same) {
        return true;
    }
    m->awaiting = *news;
    m->last_consent = same ? m->last_consent : CONSENT_GIVEN;
    if (!waits) {
        m->round.h = h;
        m->round.done = consent_arrived;
        waits = consent_ask(&m->round, &news->received, v->fork);
    }
    weigh_consent(v, waits ? m->last_consent : m->round.result);
    return waits;
}

/* @asked: the question to the address at which this host expects another one, if it is the answer
 * to that. Returns whether the statement counts, and then @own is the answer to it. */
static bool hear(struct local_host *h, const json_t *json, const struct question *asked,
                 struct generation_statement *own)
{
    struct generation_statement received;
    const struct generation *fork = NULL;
    if (atomic_load(&h->stopping) ||
        generation_statement_parse(json, h->files.cluster_key, &received) != 0 ||
        strcmp(received.cluster_id, h->files.me.cluster_id) != 0 ||
        !(received.authentic || asked != NULL || lineage_has_restore(&h->files.lineage))) {
        return false;
    }
    struct log_position at = side_position(h);
    enum generation_relation relation =
        lineage_compare(&h->files.lineage, &at, &received.lineage, &fork);
    if (!received.authentic && (relation == GENERATION_REJOIN || relation == GENERATION_AHEAD)) {
        return false; /* a recovery keeps the cluster key */
    }
    if (relation == GENERATION_SAME) {
        describe(h, own);
        return received.authentic;
    }
    if (h->rejoin == NULL && relation != GENERATION_EARLIER &&
        (received.authentic || asked != NULL)) {
        survivor_met_generation(h->cluster);
    }
    struct stranger *s = note_stranger(h, &received);
    struct news news = {.received = received,
                        .compared = asked != NULL ? asked->has_branch : s->answered,
                        .answerer = asked != NULL && asked->recorded ? asked->host : 0};
    s->answered = s->answered || (asked == NULL && received.authentic);
    struct ruling v = judge(h, &news, own);
    if (h->rejoin == NULL && received.authentic && asked != NULL && asked->recorded &&
        generation_overridden_by(own, &received) == NULL) {
        note_denial(h, asked, &received);
    }
    /* If the only partner's recorded address answers so, nobody is left to ask. */
    bool proven = v.superseded_by != 0 && news.answerer == raft_id_host(v.superseded_by);
    bool waits = !proven && seek_consent(h, &news, &v);
    act(h, own, &received, &v, waits);
    return true;
}

json_t *meet_answer(void *arg, const json_t *statement)
{
    struct local_host *h = arg;
    struct cache_signer grants;
    struct generation_statement received, own;
    if (json_obj(statement, "consent_to") != NULL) {
        return consent_answer(h, json_obj(statement, "consent_to"));
    }
    if (cache_signer_init(&grants, h->files.cluster_key) == 0 &&
        generation_statement_parse(statement, grants.key, &received) == 0 &&
        strcmp(received.name, MEET_CACHE_NAME) == 0) { /* see cache/generation.c */
        describe(h, &own);
        return received.authentic ? generation_statement_sign(&own, grants.key) : NULL;
    }
    return hear(h, statement, NULL, &own) ? generation_statement_sign(&own, h->files.cluster_key)
                                          : NULL;
}

/* A superseded host says so also while the other one is silent. */
void meet_warn(const struct local_host *h, json_t *warnings)
{
    uint64_t now = loop_now_ms(h->env.control);
    bool superseded = h->cluster != NULL && superseded_now(h->cluster), explained = false;
    const char *address =
        h->newest_cfg->virtual_ip.count > 0 && !superseded ? "; both may have the virtual IP" : "";
    for (size_t i = 0; h->meet != NULL && i < CLUSTER_HOSTS_MAX; i++) {
        const struct stranger *s = &h->meet->strangers[i];
        struct warning w = {.code = WARNING_GENERATION_SPLIT, .host = h->files.me.name};
        if (s->last_ms == 0 || now - s->last_ms >= FORGET_MS) {
            continue;
        }
        explained = explained || s->supersedes;
        if (s->last_ms - s->first_ms < s->warn_after_ms) {
            continue;
        }
        bool serves = s->branch.works && now - s->last_ms < SERVES_MS;
        json_t *warning = superseded && s->supersedes
                              ? superseded_warn(h->cluster, warnings, s->text, serves)
                              : warning_add(warnings, w, "%s%s", s->text, address);
        if (warning != NULL) {
            (void)json_set_str(warning, "separate_host", s->name);
        }
    }
    if (superseded && !explained) {
        (void)superseded_warn(h->cluster, warnings, NULL, false);
    }
}

bool meet_is_new(const struct local_host *h)
{
    uint64_t now = loop_now_ms(h->env.control);
    for (size_t i = 0; h->meet != NULL && i < CLUSTER_HOSTS_MAX; i++) {
        const struct stranger *s = &h->meet->strangers[i];
        if (s->authentic && now - s->first_ms < WARN_AFTER_MS) {
            return true;
        }
    }
    return false;
}

/* --- asking --------------------------------------------------------------------------------- */

static void ask_done(struct meet_request *req)
{
    struct generation_statement own;
    struct question asked = *container_of(req, struct question, req); /* its place is free now */
    json_auto_t *answer = req->answer;
    free(req->text);
    req->answer = NULL;
    req->text = NULL;
    (void)hear(asked.req.h, answer, &asked, &own);
}

/* A free place, or NULL if @host is being asked or has just been. */
static struct question *question_for(struct meet *m, uint64_t host, uint64_t now)
{
    struct question *free_one = NULL;
    for (struct question *q = m->questions; q < m->questions + CLUSTER_HOSTS_MAX; q++) {
        bool taken = q->req.text != NULL || (q->host != 0 && now - q->asked_ms < ASK_EVERY_MS);
        if (taken && q->host == host) {
            return NULL;
        }
        free_one = free_one == NULL && !taken ? q : free_one;
    }
    return free_one;
}

static const struct branch *branch_heard(const struct meet *m, uint64_t host)
{
    for (const struct stranger *s = m->strangers; s < m->strangers + CLUSTER_HOSTS_MAX; s++) {
        if (s->branch.host == host) {
            return &s->branch;
        }
    }
    return NULL;
}

static void ask(struct local_host *h, const json_t *host, bool recorded)
{
    const char *url = json_str_or(host, "api_url", "");
    if (url[0] == '\0' || atomic_load(&h->stopping)) {
        return;
    }
    struct meet *m = meet_of(h);
    uint64_t id = (uint64_t)json_int(host, "id", 0), now = loop_now_ms(h->env.control);
    struct question *q = question_for(m, id, now);
    if (q == NULL) {
        return; /* the next refusal leads here again */
    }
    struct generation_statement own;
    describe(h, &own);
    const struct branch *theirs = branch_heard(m, id);
    bool split =
        h->rejoin == NULL && (superseded_now(h->cluster) || override_last_host(h->cluster) != 0);
    /* Without any of these signs, that host is probably only down. */
    if (h->files.lineage.count > 0 || theirs != NULL || split) {
        side_describe(h, theirs, &own);
    }
    json_auto_t *statement = generation_statement_sign(&own, h->files.cluster_key);
    *q = (struct question){.req = {.h = h, .text = json_text(statement, NULL), .done = ask_done},
                           .host = id,
                           .asked_ms = now,
                           .has_branch = own.branch.host != 0,
                           .recorded = recorded};
    (void)tsr_need(q->req.text);
    (void)str_copy(q->req.url, sizeof(q->req.url), url);
    if (h->env.ops->ask_generation(h, &q->req) != 0) {
        ask_done(&q->req);
    }
}

void meet_ask(void *arg, const json_t *host)
{
    ask(arg, host, true);
}

void meet_free(struct local_host *h)
{
    free(h->meet);
}
