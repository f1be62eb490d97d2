/* After a rollback, or a takeover from a host that was the only voter, two hosts have two branches
 * of one history (docs/adr/0017-rolled-back-hosts.md, docs/adr/0012-two-hosts.md). This decides
 * whether a host may give up its branch without an operator. Thread: any; no state. */
#ifndef TESSERA_CLUSTER_BRANCH_H
#define TESSERA_CLUSTER_BRANCH_H

#include "tessera/cluster/generation.h"

/* False if the cluster gives this command by itself, so that no user was told of its effect. */
bool branch_command_matters(const char *data, size_t size);

/* Whether @other has every change that matters in @of. */
bool branch_is_held(const struct generation_statement *of,
                    const struct generation_statement *other);

/* Whether the host that makes the statement @own rejoins the host that made @other. Two hosts never
 * follow each other. */
bool branch_follows(const struct generation_statement *own,
                    const struct generation_statement *other);

/* What a host knows besides its statement, when it hears of a generation that began in its own. */
struct branch_facts {
    uint64_t partner;     /* the host id of its only fellow member, or 0 */
    uint64_t index, term; /* no change that matters follows this entry of its log */
    bool pending;         /* that entry is not applied yet */
    uint64_t alone_after; /* see rollback_alone_after */
    bool within;          /* by the indexes, it has committed nothing beyond the fork */
    bool compared;        /* the other host knew this one's branch when it made its statement */
};

enum branch_fate {
    BRANCH_APART,      /* that generation is no takeover from this host, which stays as it is */
    BRANCH_REJOINS,    /* it has every change that matters */
    BRANCH_UNCOMPARED, /* it seems so, but the other host has yet to say what it has there */
    BRANCH_SUPERSEDED, /* it may lack some */
};
/* @fork is the generation in the lineage of @other that began in this host's. Both statements are
 * authentic. */
enum branch_fate branch_after_fork(const struct generation_statement *own,
                                   const struct generation_statement *other,
                                   const struct generation *fork, const struct branch_facts *facts);

/* Whether the log at @fork has this host's last change, as far as indexes and terms tell. */
bool branch_ends_before(const struct generation *fork, const struct branch_facts *facts);
/* As branch_after_fork, for a host of a larger cluster whose voters have gone on without the host
 * that was recovered. Such a side serves if it cannot rejoin, so it is never BRANCH_SUPERSEDED. */
enum branch_fate branch_after_recovery(const struct generation_statement *own,
                                       const struct generation_statement *other,
                                       const struct generation *fork,
                                       const struct branch_facts *facts);

json_t *branch_json(const struct branch *b);
void branch_parse(const json_t *json, struct branch *out); /* all zeros if @json is no branch */

#endif
