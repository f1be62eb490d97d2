#include "tessera/cluster/branch.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"

bool branch_command_matters(const char *data, size_t size)
{
    json_auto_t *command = json_parse(data, size);
    return !meta_is_routine(command);
}

/* --- which host follows ----------------------------------------------------------------------- */

static bool digests_agree(const struct branch *of, const struct branch *other)
{
    return of->digest[0] != '\0' && strcmp(of->digest, other->holds) == 0;
}

/* A log that goes beyond a sole voter's note continues that voter's log, unless its own host voted
 * alone too. Such a host has a leader, and so has not begun a generation. */
bool branch_is_held(const struct generation_statement *of, const struct generation_statement *other)
{
    const struct branch *b = &of->branch;
    return (b->only_shared && other->lineage.count > 0 && other->lineage.list[0].rollback) ||
           digests_agree(b, &other->branch);
}

static const char *id_before_rollbacks(const struct lineage *l)
{
    size_t i = 0;
    while (i < l->count && l->list[i].rollback) {
        i++;
    }
    return i > 0 ? l->list[i - 1].parent : lineage_id(l);
}

bool branch_follows(const struct generation_statement *own,
                    const struct generation_statement *other)
{
    const struct branch *mine = &own->branch, *theirs = &other->branch;
    if (strcmp(lineage_id(&own->lineage), lineage_id(&other->lineage)) == 0 ||
        strcmp(id_before_rollbacks(&own->lineage), id_before_rollbacks(&other->lineage)) != 0 ||
        !mine->alone || !theirs->works || !branch_is_held(own, other)) {
        return false;
    }
    return !theirs->alone || !branch_is_held(other, own) || theirs->host < mine->host;
}

/* --- after a takeover ------------------------------------------------------------------------- */

/* The stores keep only their newest digests, so for an old change Raft's own argument must do: a
 * log that ends at or after a committed entry, in its term or a later one, has that entry. It fails
 * if a disk has gone back in time. So it does not count for what this host has never shown to the
 * other one, or if the stores are known to differ before the fork. */
static bool fork_has_change(const struct branch *mine, const struct branch *theirs,
                            const struct generation *fork, const struct branch_facts *facts)
{
    bool unshown = facts->alone_after != 0 && facts->index > facts->alone_after;
    bool differ = mine->changed <= fork->index && mine->digest[0] != '\0' &&
                  theirs->holds[0] != '\0' && !digests_agree(mine, theirs);
    bool before = facts->within || (facts->index <= fork->index && facts->term <= fork->term);
    return before && !unshown && !differ;
}

/* A takeover with --accept-loss is recorded like `tesserad --recover`, and for two hosts the two
 * are the same. */
enum branch_fate branch_after_fork(const struct generation_statement *own,
                                   const struct generation_statement *other,
                                   const struct generation *fork, const struct branch_facts *facts)
{
    const struct branch *mine = &own->branch, *theirs = &other->branch;
#ifdef TSR_BREAK_PAIR_SPLIT
    return BRANCH_APART;
#endif
    if (fork->restored || fork->rollback || fork->host != facts->partner) {
        return BRANCH_APART;
    }
    if (digests_agree(mine, theirs)) {
        return BRANCH_REJOINS;
    }
    /* A host without a branch is damaged, and could take nobody back. */
    if (theirs->host == 0 || !fork_has_change(mine, theirs, fork, facts)) {
        return BRANCH_SUPERSEDED;
    }
    return facts->compared ? BRANCH_REJOINS : BRANCH_UNCOMPARED;
}

/* --- after the recovery of a larger cluster --------------------------------------------------- */

/* A later leader may have replaced an entry that was not committed. So a pending one is certainly
 * in the other log only if that ends in the same term. */
bool branch_ends_before(const struct generation *fork, const struct branch_facts *facts)
{
    return facts->index <= fork->index &&
           (facts->pending ? facts->term == fork->term : facts->term <= fork->term);
}

enum branch_fate branch_after_recovery(const struct generation_statement *own,
                                       const struct generation_statement *other,
                                       const struct generation *fork,
                                       const struct branch_facts *facts)
{
    const struct branch *mine = &own->branch, *theirs = &other->branch;
    if (fork->restored || fork->rollback || fork->takeover || !theirs->works ||
        !branch_ends_before(fork, facts) || !fork_has_change(mine, theirs, fork, facts)) {
        return BRANCH_APART;
    }
    return facts->compared || digests_agree(mine, theirs) ? BRANCH_REJOINS : BRANCH_UNCOMPARED;
}

/* --- in a statement --------------------------------------------------------------------------- */

json_t *branch_json(const struct branch *b)
{
    return tsr_need(json_pack("{s:I,s:b,s:b,s:I,s:I,s:s,s:b,s:s,s:I,s:I}", "host",
                              (json_int_t)b->host, "works", b->works, "alone", b->alone, "changed",
                              (json_int_t)b->changed, "changed_at", (json_int_t)b->changed_us,
                              "digest", b->digest, "only_shared", b->only_shared, "holds", b->holds,
                              "images", (json_int_t)b->images, "now", (json_int_t)b->now_us));
}

void branch_parse(const json_t *json, struct branch *out)
{
    int64_t host = json_int(json, "host", 0), changed = json_int(json, "changed", 0);
    int64_t images = json_int(json, "images", 0);
    *out = (struct branch){.host = (uint64_t)host,
                           .works = json_bool(json, "works", false),
                           .alone = json_bool(json, "alone", false),
                           .changed = (uint64_t)changed,
                           .changed_us = json_int(json, "changed_at", 0),
                           .only_shared = json_bool(json, "only_shared", false),
                           .images = (uint64_t)images,
                           .now_us = json_int(json, "now", 0)};
    if (host <= 0 || changed < 0 || images < 0 || out->changed_us < 0 ||
        out->changed_us > GENERATION_AT_MAX_US || out->now_us < 0 ||
        out->now_us > GENERATION_AT_MAX_US ||
        !str_copy(out->digest, sizeof(out->digest), json_str_or(json, "digest", "")) ||
        !str_copy(out->holds, sizeof(out->holds), json_str_or(json, "holds", ""))) {
        *out = (struct branch){0};
    }
}
