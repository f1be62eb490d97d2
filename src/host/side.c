#include "host/side.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster/override.h"
#include "tessera/cluster/returning.h"
#include "tessera/cluster/superseded.h"
#include "tessera/consensus/contact.h"
#include "tessera/consensus/rollback.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/timing.h"
#include "tessera/meta.h"
#include "tessera/meta/last_change.h"
#include "tessera/meta/walk.h"

enum { SEARCH_ENTRIES = 4000 }; /* the store has no digests of older ones */

static struct consensus_status *status_of(struct local_host *h)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(h->consensus, st);
    return st;
}

static unsigned count_voters(const struct consensus_status *st, uint64_t *other_out)
{
    unsigned voters = 0;
    *other_out = 0;
    for (unsigned i = 0; i < st->member_count; i++) {
        if (st->members[i].role == CONSENSUS_VOTER) {
            voters++;
            *other_out =
                st->members[i].id != st->self ? raft_id_host(st->members[i].id) : *other_out;
        }
    }
    return voters;
}

/* A host that waits to rejoin runs no consensus, but its store may be readable. */
struct log_position side_position(struct local_host *h)
{
    struct log_position at = {0};
    struct fsm_point point;
    if (h->rejoin != NULL) {
        struct fsm *fsm = h->meta != NULL && !h->damage.follows ? meta_fsm(h->meta) : NULL;
        at.committed = fsm != NULL && fsm->ops->point(fsm, &point) == 0 ? point.index : 0;
        return at;
    }
    struct consensus_status *st = status_of(h);
    at.committed = st->commit_index > st->applied_index ? st->commit_index : st->applied_index;
    at.last_index = st->last_index;
    at.last_term = consensus_last_term(h->consensus);
    if (count_voters(st, &at.partner) != 2 || st->role != CONSENSUS_VOTER) {
        at.partner = 0;
    }
    free(st);
    return at;
}

bool side_is_large(struct local_host *h)
{
    struct consensus_status *st = status_of(h);
    uint64_t other = 0;
    bool large = st->member_count > 2 && count_voters(st, &other) >= 2;
    free(st);
    return large;
}

/* A standby does not forget its leader, so only the time of the last contact tells. */
static bool is_leaderless(struct local_host *h, const struct consensus_status *st)
{
    return st->state != CONSENSUS_LEADER &&
           loop_now_ms(h->env.control) - st->contact_ms >=
               timing_ms(TIMING_ELECTION, (uint64_t)h->cfg->election_ms);
}

bool side_leaderless(struct local_host *h)
{
    struct consensus_status *st = status_of(h);
    bool leaderless = is_leaderless(h, st);
    free(st);
    return leaderless;
}

static void digest_text(struct local_host *h, uint64_t index, char out[BRANCH_DIGEST_TEXT])
{
    uint8_t digest[FSM_DIGEST_SIZE];
    out[0] = '\0';
    if (index != 0 && meta_digest_at(h->meta, index, digest) == 0) {
        hex_encode(digest, sizeof(digest), out);
    }
}

static struct rollback_place search_log(const struct local_host *h)
{
    return rollback_last_command(h->consensus, branch_command_matters, SEARCH_ENTRIES);
}

/* The log has what is not applied yet, and the store knows what the log has forgotten. */
struct branch_facts side_facts(struct local_host *h, const struct generation *fork)
{
    struct branch_facts facts = {.partner = raft_id_host(superseded_partner(h->cluster, fork)),
                                 .alone_after = rollback_alone_after(h->consensus)};
    struct rollback_place last = search_log(h);
    struct last_change stored = {0};
    bool earlier = !last.found && last_change_get(h->meta, &stored) == 0 &&
                   stored.through >= last.index && stored.index <= last.index;
    facts.index = earlier ? stored.index : last.index;
    facts.term = earlier ? stored.term : last.term;
    facts.pending = facts.index > consensus_applied(h->consensus);
    return facts;
}

static bool count_image(void *arg, const struct meta_text *record)
{
    uint64_t *count = arg;
    (void)record;
    (*count)++;
    return true;
}

static void read_store(struct local_host *h, uint64_t leader, struct generation_statement *own)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    if (meta_view_open(h->meta, &view) != 0) {
        return;
    }
    struct meta_walk walk = {0};
    (void)meta_walk_step_in(&walk, view, SIDE_IMAGES_MAX, count_image, &own->branch.images);
    if (leader != h->files.me.host_id && meta_host_get(view, leader, &record) == 0) {
        generation_contact_parse(record, &own->contact);
    }
}

/* Hosts of the other side give up their own quorum for this one. A role is no proof of it, because
 * a host keeps its role for a while after its last partner has died. */
static bool has_quorum(struct local_host *h, const struct consensus_status *st,
                       const struct branch *theirs)
{
    if (!st->ready || is_leaderless(h, st)) {
        return false;
    }
    if (st->leader == st->self) {
        return consensus_majority_answers(h->consensus);
    }
    /* The reader may have been its leader until a moment ago. */
    uint64_t leader = raft_id_host(st->leader);
    return theirs != NULL && leader != theirs->host && !consensus_has_ended(h->consensus, leader);
}

void side_describe(struct local_host *h, const struct branch *theirs,
                   struct generation_statement *own)
{
    if (h->rejoin != NULL) {
        return;
    }
    const struct generation *g = &h->files.lineage.list[0];
    struct consensus_status *st = status_of(h);
    struct branch *b = &own->branch;
    uint64_t other = 0;
    b->host = h->files.me.host_id;
    bool readable = override_read_choice(h->cluster, &own->choice) == 0;
    b->works = readable && has_quorum(h, st, theirs);
    b->alone = (count_voters(st, &other) == 1 && other == 0) ||
               (st->member_count <= 2 && is_leaderless(h, st));
    struct rollback_place last = search_log(h);
    b->now_us = loop_wall_us(h->env.control);
    b->changed = last.index;
    b->changed_us = last.wall_us;
    b->only_shared = g->rollback && b->changed <= g->shared;
    digest_text(h, b->changed, b->digest);
    digest_text(h, theirs != NULL ? theirs->changed : 0, b->holds);
    own->contact.id = b->host;
    (void)str_copy(own->contact.name, sizeof(own->contact.name), h->files.me.name);
    (void)str_copy(own->contact.api_url, sizeof(own->contact.api_url), h->addresses.api_url);
    (void)str_copy(own->contact.peer_address, sizeof(own->contact.peer_address),
                   h->addresses.peer_address);
    read_store(h, b->works ? raft_id_host(st->leader) : b->host, own);
    free(st);
}
