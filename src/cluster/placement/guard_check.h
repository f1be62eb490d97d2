/* One check of a guard (guard.h): a walk over the images of one host, a page at a time.
 *
 * The owner calls guard_check_step until it returns anything but TSR_EAGAIN. While questions to
 * hosts are open, it waits for on_answered. */
#ifndef CLUSTER_PLACEMENT_GUARD_CHECK_H
#define CLUSTER_PLACEMENT_GUARD_CHECK_H

#include "cluster/placement/guard.h"
#include "cluster/placement/planner.h"

enum { GUARD_PAGE = 1024, GUARD_QUICK_MS = 4000, GUARD_READ_MS = 20000 };

/* A set of hosts has a bit for each index of guard_check.hosts. */
_Static_assert(CLUSTER_HOSTS_MAX <= 64, "a set of hosts is one word");

struct guard_image {
    char id[UUID_TEXT + 1], manifest[2 * sizeof(struct chunk_id) + 1];
    bool unrecorded;      /* the host has listed it, and no record has */
    int64_t orphan_bytes; /* the size of an orphan, whose id is empty */
    bool present;         /* on the host in question, according to the record */
    bool awaited;         /* another host is still to get a replica */
    /* sets of other hosts */
    uint64_t listed, believed; /* in the record; recorded as present, and not found to lack it */
    uint64_t unasked, whole;
};

/* Where the comparison of an incomplete image stands (guard_remains.c). */
struct guard_remains {
    enum { REMAINS_IDLE, REMAINS_LISTING, REMAINS_OTHERS, REMAINS_OWN, REMAINS_NEEDED } stage;
    uint64_t unasked;
    int asked;
    int64_t from, next;
    bool gap;    /* no host has some chunk */
    json_t *ids; /* chunks that no other host has confirmed yet */
};

/* Where the list of orphans stands (guard_orphans.c). */
struct guard_orphans {
    size_t subject;
    char after[2 * sizeof(struct chunk_id) + 1];
    json_t *listed; /* the manifests of earlier subjects, as keys */
};

struct guard_check {
    struct cluster *c;
    enum guard_kind kind;
    struct guard_hosts subjects; /* more than one only for GUARD_STOP */
    void (*on_answered)(struct guard_check *k);
    bool canceled; /* the owner waits only for the open questions */
    unsigned open;
    struct guard_result result;
    /* private */
    struct plan_host hosts[CLUSTER_HOSTS_MAX];
    int64_t lives[CLUSTER_HOSTS_MAX];
    size_t host_count; /* 0: the check has not begun */
    int own;           /* the index of the only subject if it can be asked, or -1 */
    uint64_t idle;     /* a bit for each subject that serves nothing, and so may stop */
    /* sets: hosts that count and can be asked; that have confirmed something; that were missed */
    uint64_t usable, relied_on, missed;
    unsigned corrections;
    char after[64];
    bool last_page;
    size_t image_count, settled;
    struct guard_image images[GUARD_PAGE];
    struct guard_remains remains;
    struct guard_orphans orphans;
};

static inline uint64_t guard_bit(size_t index)
{
    return UINT64_C(1) << index;
}

/* Returns the index of @host among the subjects, or -1. */
int guard_subject(const struct guard_check *k, uint64_t host);
/* Returns the index of the host with that id, or -1. */
int guard_host_index(const struct plan_host *hosts, size_t count, uint64_t id);
/* 0: the result is final. TSR_EAGAIN: there is more to do. Otherwise an error of the store. */
int guard_check_step(struct guard_check *k);
/* Whether the hosts that confirmed replicas still stay, and have run ever since. */
bool guard_check_holds(struct guard_check *k);
/* Call this at the end of each answer. It may free the check. */
void guard_check_answered(struct guard_check *k);

enum guard_finding {
    FINDING_OPEN,       /* a host is being asked: call again after its answer */
    FINDING_NEEDED,     /* the host has chunks that no other host has, or may have */
    FINDING_INCOMPLETE, /* it has none, and no host has some chunk */
    FINDING_SCATTERED,  /* it has none, and the others together have all chunks */
};
/* Compares the chunks of an image that no other host has confirmed as whole. */
enum guard_finding guard_remains_step(struct guard_check *k, const struct guard_image *image);

/* Follows the last page of images. TSR_EAGAIN: a host is being asked for a page of orphans, which
 * then takes their place. 0: there are no more. Otherwise an error of the store. */
int guard_orphans_step(struct guard_check *k);

#endif
