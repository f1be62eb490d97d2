/* An operator who practises a recovery does it on a clone of a host. The clone has the cluster's
 * key, and in an idle cluster it also has every change. Only one thing tells it from a real
 * recovery: the original has gone on running. So this host pings the host that claims to be
 * recovered, which succeeds only within one generation. It stores such a success, because the
 * original may be down when the clone next calls. The original may also be down at the first call,
 * so each host compares the time of its last answer with that of the recovery.
 *
 * Hosts that have a quorum together must also leave together. If one stayed because of a change
 * that the others have not got yet, it would be left without a quorum.
 *
 * A host that does not run has no say. That loses no change, because each host also judges its own
 * log, at the moment at which it leaves (meet.c). */
#include "host/consent.h"

#include <stdlib.h>
#include <string.h>

#include "host/side.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/cluster/last_answers.h"
#include "tessera/cluster/superseded.h"
#include "tessera/consensus/contact.h"
#include "tessera/consensus/timing.h"

enum { ASK_MS = 1500 }; /* a refused connection is tried again within a second */

static const char *const names[] = {
    [CONSENT_GIVEN] = "given",
    [CONSENT_OPEN] = "open",
    [CONSENT_LATER_CHANGES] = "later_changes",
    [CONSENT_COPY] = "copy",
};

/* --- what this host knows ------------------------------------------------------------------- */

/* The clocks of the two sides may differ, so the recovery's age counts, and not its date. A
 * recovery before the last change that it has, or an answer in the future, comes from a clock that
 * was set. */
static bool has_answered_since(struct local_host *h, const struct generation_statement *received,
                               const struct generation *fork)
{
    struct generation_statement own = {0};
    side_describe(h, NULL, &own);
    int64_t now_us = own.branch.now_us, answered_us = last_answers_time(h->cluster, fork->host);
    int64_t age_us =
        (received->branch.now_us != 0 ? received->branch.now_us : now_us) - fork->at_us;
    int64_t recovered_us = now_us - age_us;
    bool credible = !fork->undated && recovered_us >= h->env.built_us && answered_us <= now_us &&
                    (own.branch.changed > fork->index || recovered_us >= own.branch.changed_us);
    return credible && answered_us > recovered_us;
}

static bool knows_copy(struct local_host *h, const struct generation_statement *received,
                       const struct generation *fork)
{
    return superseded_has_dismissed(h->cluster, fork) || has_answered_since(h, received, fork);
}

static enum consent opinion(struct local_host *h, const struct generation_statement *received)
{
    const struct generation *fork = NULL;
    struct log_position at = side_position(h);
    enum generation_relation relation =
        lineage_compare(&h->files.lineage, &at, &received->lineage, &fork);
    if (relation != GENERATION_REJOIN && relation != GENERATION_AHEAD) {
        return CONSENT_OPEN;
    }
    if (knows_copy(h, received, fork)) {
        return CONSENT_COPY;
    }
    struct branch_facts facts = side_facts(h, fork);
    return relation == GENERATION_REJOIN || branch_ends_before(fork, &facts)
               ? CONSENT_GIVEN
               : CONSENT_LATER_CHANGES;
}

json_t *consent_answer(struct local_host *h, const json_t *statement)
{
    struct generation_statement received;
    if (generation_statement_parse(statement, h->files.cluster_key, &received) != 0 ||
        !received.authentic) {
        return NULL;
    }
    return json_pack("{s:s}", "consent",
                     names[atomic_load(&h->stopping) ? CONSENT_OPEN : opinion(h, &received)]);
}

/* --- asking the others ---------------------------------------------------------------------- */

static enum consent parse_answer(struct peer_bytes head)
{
    json_auto_t *answer = head.size > 0 ? json_parse(head.data, head.size) : NULL;
    for (size_t i = 0; i < array_len(names); i++) {
        if (strcmp(json_str_or(answer, "consent", ""), names[i]) == 0) {
            return (enum consent)i;
        }
    }
    return CONSENT_OPEN;
}

static enum consent take_answer(struct consent_round *round, const struct consent_call *asked,
                                int status, struct peer_bytes head)
{
    if (status == 0 && asked->call.type == PEER_PING) {
        superseded_dismiss(round->h->cluster, &round->fork);
        return CONSENT_COPY;
    }
    if (status == 0) {
        return parse_answer(head);
    }
    if (status == TSR_EFORBIDDEN || status == TSR_ENOENT) { /* a host that refuses still runs */
        return CONSENT_OPEN;
    }
    uint64_t heard_ms = timing_ms(TIMING_HEARD, (uint64_t)round->h->cfg->election_ms);
    return consensus_hears(round->h->consensus, asked->member, heard_ms) ? CONSENT_OPEN
                                                                         : CONSENT_GIVEN;
}

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct consent_round *round = call->arg;
    bool stopping = atomic_load(&round->h->stopping) || status == TSR_ECANCELED;
    (void)body;
    enum consent answer =
        stopping ? CONSENT_OPEN
                 : take_answer(round, container_of(call, struct consent_call, call), status, head);
    round->result = answer > round->result ? answer : round->result;
    if (--round->waiting > 0) {
        return;
    }
    free(round->text);
    round->text = NULL;
    if (!stopping) {
        round->done(round);
    }
}

static void send_questions(struct consent_round *round, const struct generation_statement *received)
{
    struct local_host *h = round->h;
    size_t size = 0, count = round->waiting;
    json_auto_t *head = json_pack("{s:s,s:I,s:{s:o}}", "method", "generation.meet", "raft_id",
                                  (json_int_t)h->files.me.raft_id, "args", "consent_to",
                                  generation_statement_sign(received, h->files.cluster_key));
    round->text = tsr_need(json_text(head, &size));
    for (size_t i = 0; i < count; i++) {
        struct peer_call *call = &round->calls[i].call;
        call->type = call->host_id == round->fork.host ? PEER_PING : PEER_CONTROL;
        call->head = (struct peer_bytes){round->text, call->type == PEER_CONTROL ? size : 0};
        peer_call_start(h->peers, call);
    }
}

bool consent_ask(struct consent_round *round, const struct generation_statement *received,
                 const struct generation *fork)
{
    struct local_host *h = round->h;
    hosts_auto_t *hosts = NULL;
    tsr_assert(round->waiting == 0);
    round->fork = *fork;
    round->result = knows_copy(h, received, fork) ? CONSENT_COPY : CONSENT_GIVEN;
    if (superseded_has_dismissed(h->cluster, fork)) {
        return false;
    }
    if (hosts_load(h->meta, &hosts) != 0) {
        round->result = CONSENT_OPEN;
        return false;
    }
    hosts_each(host, hosts) {
        if (host->id != h->files.me.host_id && round->waiting < array_len(round->calls)) {
            round->calls[round->waiting++] = (struct consent_call){
                .call = {.host_id = host->id, .timeout_ms = ASK_MS, .cb = answered, .arg = round},
                .member = host->raft_id};
        }
    }
    if (round->waiting == 0) {
        return false;
    }
    send_questions(round, received);
    return true;
}
