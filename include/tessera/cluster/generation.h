/* Generations of a cluster (docs/adr/0011-generations.md).
 *
 * A restore or a forced recovery forks the cluster's history and begins a new generation. Hosts of
 * different generations cannot connect to each other. They exchange statements over the API
 * instead, to find out what has happened. A cluster that was never restored or recovered is in its
 * first generation, whose id is "". Thread: any; no state. */
#ifndef TESSERA_CLUSTER_GENERATION_H
#define TESSERA_CLUSTER_GENERATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/json.h"
#include "tessera/cluster/host.h"

enum { GENERATION_ID_TEXT = 33, LINEAGE_MAX = 16, BRANCH_DIGEST_TEXT = 65 };
/* The year 9999. A later time cannot be printed. */
#define GENERATION_AT_MAX_US INT64_C(253402300799000000)

struct generation {
    char id[GENERATION_ID_TEXT], parent[GENERATION_ID_TEXT];
    uint64_t index, term; /* the fork: the last log entry that it shares with its parent */
    uint64_t host;        /* the host on which it began */
    int64_t at_us;
    bool undated;  /* the clock had gone back, so at_us is too early */
    bool restored; /* it began with a restore, and not with a recovery */
    bool takeover; /* it is a recovery by one of two voters that had every acknowledged change */
    /* It is a recovery by a host that found another history in its generation. Then index and term
     * are 0, and the other history has had this log up to @shared, or 0 if that is unknown. */
    bool rollback;
    uint64_t shared;
    /* It began on a superseded host. This is the generation_number of the one that had superseded
     * that host, and the host on which that one had begun. Otherwise both are 0. */
    uint64_t overrides, overridden_host;
};

/* A host's generation and its ancestors, newest first. All zeros: the first generation. */
struct lineage {
    size_t count;
    struct generation list[LINEAGE_MAX];
    bool drill; /* the cluster only tries a backup, and must not act on the outside */
};

const char *generation_cause(const struct generation *g); /* "restore", "recovery" or "takeover" */
/* Ids are random, so their first 64 bits tell them apart. It is never 0. */
uint64_t generation_number(const struct generation *g);
json_t *generation_json(const struct generation *g);
bool generation_parse(const json_t *json, struct generation *out); /* false: @out is all zeros */
const char *lineage_id(const struct lineage *l);
/* Makes @next the newest generation, with an id from @random and the present one as its parent. The
 * oldest ancestor is forgotten if there is no room. */
void lineage_fork(struct lineage *l, struct generation next, const uint8_t random[16]);
/* Puts a statement's @choice directly after its parent in time, if @l has that. The result only
 * tells which side has overridden which. */
void lineage_insert_choice(struct lineage *l, const struct generation *choice);
bool lineage_has_restore(const struct lineage *l);
/* {generations, drill}, as in host.json. A new reference. */
json_t *lineage_json(const struct lineage *l);
/* NULL is the first generation. TSR_EINVAL: @json is no lineage, and @out is unchanged. */
int lineage_parse(const json_t *json, struct lineage *out);

/* How far a host's own history goes. What a damaged host cannot read is 0. */
struct log_position {
    uint64_t committed;             /* the highest index that it knows to be committed */
    uint64_t last_index, last_term; /* the end of its log */
    uint64_t partner;               /* the other voter's host id if there are only two, or else 0 */
};

/* How another host's generation relates to this host's. */
enum generation_relation {
    GENERATION_SAME,
    GENERATION_REJOIN,   /* it was recovered from ours, and has everything that we committed */
    GENERATION_AHEAD,    /* it was recovered from ours, and we may have committed more since */
    GENERATION_RESTORED, /* it descends from ours through a restore */
    GENERATION_EARLIER,  /* ours descends from it */
    GENERATION_SEPARATE, /* neither descends from the other */
};
/* *fork_out: the generation, in @own or @other, whose beginning explains the relation; NULL for
 * GENERATION_SAME and GENERATION_SEPARATE. */
enum generation_relation lineage_compare(const struct lineage *own, const struct log_position *at,
                                         const struct lineage *other,
                                         const struct generation **fork_out);

/* What a host has (branch.h). All zeros: it does not say. */
struct branch {
    uint64_t host;
    bool works; /* its side has a leader */
    bool alone; /* it is the only voter, or one of two members without a leader */
    /* No change that matters follows this index. Its time is 0 if it is unknown. */
    uint64_t changed;
    int64_t changed_us;
    char digest[BRANCH_DIGEST_TEXT]; /* of its store at that index; "": unknown */
    bool only_shared;                /* that index is in the part that the other history has */
    char holds[BRANCH_DIGEST_TEXT];  /* of its store at the index that the reader has named */
    uint64_t images;
    int64_t now_us; /* when it said so, by its own clock; 0: unknown */
};

/* The host to ask for permission to rejoin, at its present addresses. id 0: none is named. */
struct generation_contact {
    uint64_t id;
    char name[64], api_url[320], peer_address[320];
};
json_t *generation_contact_json(const struct generation_contact *c); /* as in hosts.json */
void generation_contact_parse(const json_t *json, struct generation_contact *out);

/* What a host says about itself in POST /v1/generation, and in the reply. */
struct generation_statement {
    char cluster_id[40], name[64];
    struct lineage lineage;
    /* The operator has overridden another generation without beginning a new one (override.h). It
     * has the form of a generation, so that it can be overridden in turn. All zeros: none. */
    struct generation choice;
    struct branch branch;
    struct generation_contact contact;
    bool authentic; /* set by the parser: it was signed with the reader's own cluster key */
};
json_t *generation_statement_sign(const struct generation_statement *s, const uint8_t key[32]);
/* TSR_EINVAL: @json is no statement. A wrong signature is no error. */
int generation_statement_parse(const json_t *json, const uint8_t key[32],
                               struct generation_statement *out);

/* The generation or the choice in @other with which the operator has given up the side of @own, or
 * NULL. Of two sides that have overridden each other, only the later word counts. */
const struct generation *generation_overridden_by(const struct generation_statement *own,
                                                  const struct generation_statement *other);

/* The command that marks @host as one that was in the cluster at the last fork and has not joined
 * since (host.left_behind). The mark ends with the host's incarnation. */
json_t *generation_leave_behind(const struct host *host);

struct cluster;
/* The lineage of a running host, which never changes while it runs. */
const struct lineage *cluster_lineage(const struct cluster *c);

#endif
