/* What can this cluster lose now, and what would that cost? The status, ok-to-stop, the end of a
 * drain, the removal of a host and the lists of replicas all take their answer from here.
 *
 * The code is pure, and runs on any thread. Fill a struct tolerance with tolerance_read, add the
 * images, and ask. */
#ifndef TESSERA_CLUSTER_TOLERANCE_H
#define TESSERA_CLUSTER_TOLERANCE_H

#include "tessera/base/id.h"
#include "tessera/cluster.h"

/* A set of hosts is a word with a bit for each index of tolerance.hosts. */
_Static_assert(CLUSTER_HOSTS_MAX <= 64, "a set of hosts is one word");

static inline uint64_t host_set_of(size_t index)
{
    return UINT64_C(1) << index;
}

static inline unsigned host_set_size(uint64_t set)
{
    return (unsigned)__builtin_popcountll(set);
}

enum { TOLERANCE_NAMED = 3 };

/* Images that are on the same hosts share their fate, so they are counted together. */
struct image_group {
    uint64_t whole;      /* hosts that have a replica, and know of no damage in it */
    uint64_t awaited;    /* hosts that are to fetch or to repair one */
    uint64_t wanted;     /* the images' own number of replicas; 0: that of the cluster */
    uint64_t unrecorded; /* 1: no replica is recorded as present, so any host may have the data */
    uint64_t count;
    char ids[TOLERANCE_NAMED][UUID_TEXT + 1]; /* the first images */
};

struct tolerance {
    struct tolerance_host {
        uint64_t id;
        char name[64], zone[64];
        unsigned flaws;
        uint64_t apart; /* the other followers with which it cannot connect for consensus */
    } hosts[CLUSTER_HOSTS_MAX];
    size_t count;
    /* sets of hosts */
    uint64_t image_hosts, voters;
    uint64_t up;                      /* it answers, and is not stopping */
    uint64_t writable;                /* it has room for its log and metadata */
    uint64_t serving;                 /* clients get the data of its replicas, as far as is known */
    uint64_t hiding;                  /* it runs, but cannot read one of its disks or some files */
    uint64_t denied;                  /* of those: the service's user may not open some files */
    uint64_t in_maintenance, leaving; /* leaving: being drained */
    uint64_t full;                    /* replicas wait there for room */
    uint64_t joining;       /* it joined a moment ago, so its vote and replicas are not due */
    uint64_t addressable;   /* it can take the virtual IP */
    uint64_t hands_over;    /* as one of two voters, it gives its vote away when it stops */
    uint64_t fences;        /* as one of two voters, it takes over when the other one dies */
    uint64_t endpoint;      /* it is the admin endpoint */
    unsigned former_voters; /* votes of removed or replaced hosts that still count */
    bool borrows;           /* the survivor of two voters borrows the virtual IP */
    bool stalled;           /* changes are refused at present */
    unsigned replicas;      /* the cluster's setting */
    unsigned strict_copies; /* write_replicas if strict_write_replicas is set, and otherwise 0 */
    const struct image_group *groups;
    size_t group_count;
};

/* Reads the hosts as `host.list` shows them. It adds no images. */
void tolerance_read(struct tolerance *t, const json_t *hosts, unsigned replicas, int64_t now_us);
/* Returns the set with only that host, or the empty set. */
uint64_t tolerance_host(const struct tolerance *t, uint64_t id);
/* Returns the hosts that are up and have one of these @flaws. */
uint64_t tolerance_flawed(const struct tolerance *t, unsigned flaws);
/* Returns the hosts that are up and that the table allows @duty, apart from the flaws @ignored. */
uint64_t tolerance_fit(const struct tolerance *t, enum duty duty, unsigned ignored);
/* Returns the set of the hosts in @zone. */
uint64_t tolerance_zone(const struct tolerance *t, const char *zone);
/* Returns {manifest: {host id: true}} of the replicas that hosts have failed to complete. */
json_t *tolerance_damage(const json_t *hosts);
bool tolerance_is_damaged(const json_t *damage, const char *manifest, uint64_t host);
/* Returns the hosts that may have data of the images where nobody can read it at present. */
uint64_t tolerance_hiders(const struct tolerance *t, const struct image_group *group);
/* Returns a string that says for each host of @set what cannot be read, such as "host a is down;
 * disk /b of host c is missing". NULL: there is nothing to say. */
json_t *tolerance_hiding_places(const struct tolerance *t, const json_t *hosts, uint64_t set);
/* Finds the group of the image with that record, without `count` and `ids`. False: it has no
 * data. */
bool tolerance_group(const struct tolerance *t, const struct meta_text *record,
                     const json_t *damage, struct image_group *out, char id_out[UUID_TEXT + 1]);

/* --- what is lacking now -------------------------------------------------------------------- */

enum image_lack {
    LACK_HOST = 1,    /* none of its hosts serves it */
    LACK_WHOLE = 2,   /* no host has a whole replica */
    LACK_REPLICA = 4, /* it has too few replicas, and no host is able to make the rest */
    LACK_ZONE = 8,    /* its replicas are, and will be, in fewer zones than they could be */
};
/* Returns a sum of enum image_lack. */
unsigned tolerance_lacks(const struct tolerance *t, const struct image_group *group);
/* Whether fewer hosts serve a whole replica than should. Unlike LACK_REPLICA, this counts neither
 * on a host that is down nor on one that is still to fetch the data. */
bool tolerance_is_degraded(const struct tolerance *t, const struct image_group *group);
/* Returns the hosts of a named zone that has so many of three or more votes that the other zones
 * are no majority. The set is empty if there is none, or if all hosts are in one zone. */
uint64_t tolerance_decisive_zone(const struct tolerance *t);

/* --- what a loss would cost ----------------------------------------------------------------- */

enum loss {
    LOSS_STOP,   /* the hosts are stopped in good order */
    LOSS_CRASH,  /* they fail without notice */
    LOSS_REMOVE, /* they are removed, and their votes with them */
};

struct loss_cost {
    bool majority;        /* changes would still be accepted */
    bool address;         /* the virtual IP would stay, or there is none to lose */
    uint64_t unavailable; /* images that are served now, and would not be */
    uint64_t at_risk;     /* images that would be down to one host */
    uint64_t excused;     /* other hosts that run, but were not counted on: they may stop */
    uint64_t deaf;        /* other hosts that run, but that a blocked port keeps from voting */
    uint64_t unfit;       /* clients would be left with these hosts, which serve them worse */
    /* Uploads work now, but would lack hosts for strict_copies. This forbids no planned stop,
     * because such a cluster could then never be upgraded. */
    bool too_few_copies;
};
/* A host in maintenance, or one that a drain has emptied, may be switched off at any moment. So no
 * stop or crash counts on it. */
struct loss_cost tolerance_cost(const struct tolerance *t, uint64_t lost, enum loss loss);

/* Whether clients would be served as before, apart from the images of the lost hosts. */
static inline bool loss_keeps_service(const struct loss_cost *cost)
{
    return cost->majority && cost->address && cost->unfit == 0;
}

static inline bool loss_is_harmless(const struct loss_cost *cost)
{
    return loss_keeps_service(cost) && cost->unavailable == 0;
}

#endif
