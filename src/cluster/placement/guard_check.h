/* One check of a guard (guard.h): a walk over the images of one host, a page at a time.
 *
 * The owner calls guard_check_step until it returns anything but TSR_EAGAIN. While questions to
 * hosts are open, it waits for on_answered. */
#ifndef CLUSTER_PLACEMENT_GUARD_CHECK_H
#define CLUSTER_PLACEMENT_GUARD_CHECK_H

#include "cluster/placement/guard.h"
#include "cluster/placement/planner.h"
#include "tessera/base/map.h"
#include "tessera/meta/walk.h"

enum { GUARD_PAGE = 1024, GUARD_PAUSE_MS = 500, GUARD_QUICK_MS = 4000, GUARD_READ_MS = 20000 };

/* A set of hosts has a bit for each index of guard_check.hosts. */
_Static_assert(CLUSTER_HOSTS_MAX <= 64, "a set of hosts is one word");

struct guard_image {
    char id[UUID_TEXT + 1], manifest[2 * sizeof(struct chunk_id) + 1];
    bool unrecorded;      /* the host has listed it, and no record has */
    int64_t orphan_bytes; /* the size of an orphan, whose id is empty */
    bool present;         /* on the host in question, according to the record */
    bool piece;           /* it is a piece of the image's unfinished upload */
    bool unseen;          /* it may be on a failed disk of that host */
    bool if_indexed;      /* but only if the host's index knows it */
    bool spared;          /* the index does not know it */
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
    json_t *listed; /* manifests that the check has dealt with, as keys */
};

/* Where the list of pieces stands (guard_pieces.c). */
struct guard_pieces {
    size_t subject;
    char upload[UUID_TEXT + 1];
    int64_t from;
};

struct guard_check {
    struct cluster *c;
    enum guard_kind kind;
    struct guard_hosts subjects; /* more than one only for GUARD_STOP */
    void (*on_answered)(struct guard_check *k);
    bool canceled; /* the owner waits only for the open questions */
    bool pauses;   /* the next step should follow after GUARD_PAUSE_MS */
    unsigned open;
    struct guard_result result;
    /* private */
    struct plan_host hosts[CLUSTER_HOSTS_MAX];
    uint64_t stamps[CLUSTER_HOSTS_MAX]; /* of each host's life and disks */
    size_t host_count;                  /* 0: the check has not begun */
    int own;        /* the index of the only subject if it can be asked, or -1 */
    uint64_t idle;  /* a bit for each subject that serves nothing, and so may stop */
    uint64_t blind; /* a bit for each other subject that has a failed disk */
    bool away;      /* the only subject is to leave, and cannot be asked */
    /* sets: hosts that count and can be asked; that have confirmed something; that were missed */
    uint64_t usable, relied_on, missed;
    uint64_t checking; /* those that could not tell yet, and are asked again after a pause */
    unsigned corrections, walks;
    struct map confirmed; /* manifest -> the set of hosts that have confirmed it */
    /* the present walk: the applied index and the time at its start; whether a host confirmed more
     */
    uint64_t walk_index, walk_ms;
    int64_t walk_id; /* holdings.h */
    bool learned;
    struct meta_walk walk;
    char last_upload[UUID_TEXT + 1];
    bool last_page;
    size_t image_count, settled;
    struct guard_image images[GUARD_PAGE];
    struct guard_remains remains;
    struct guard_orphans orphans;
    struct guard_pieces pieces;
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
/* Whether the hosts that confirmed replicas still stay, and whether they and the subjects have run
 * with the same disks ever since. */
bool guard_check_holds(struct guard_check *k);
/* Whether the records may have images that the walk, which ended at @ended_ms, has missed. */
bool guard_check_is_behind(const struct guard_check *k, uint64_t ended_ms);
/* Begins another walk over the records. No host is asked again for what it has confirmed. */
void guard_check_walk_again(struct guard_check *k);
/* Frees what the check owns. No question may be open. */
void guard_check_clear(struct guard_check *k);
/* Call this at the end of each answer. It may free the check. */
void guard_check_answered(struct guard_check *k);

/* Reads the next page of images, and may ask the host about them. 0, or an error of the store. */
int guard_page_read(struct guard_check *k);
void guard_page_add(struct guard_check *k, const struct guard_image *image);

enum guard_finding {
    FINDING_OPEN,       /* a host is being asked: call again after its answer */
    FINDING_NEEDED,     /* the host has chunks that no other host has, or may have */
    FINDING_INCOMPLETE, /* it has none, and no host has some chunk */
    FINDING_SCATTERED,  /* it has none, and the others together have all chunks */
};
/* Compares the chunks of an image that no other host has confirmed as whole. */
enum guard_finding guard_remains_step(struct guard_check *k, const struct guard_image *image);

/* Follows the last page of images. TSR_EAGAIN: a host is being asked for a page of orphans, which
 * then takes their place. 0: there are no more. */
int guard_orphans_step(struct guard_check *k);
/* The check has dealt with this manifest, so it does not count again if the host lists it. */
void guard_orphans_skip(struct guard_check *k, const char *manifest);
/* Follows the orphans in the same way, with the pieces of unfinished uploads. */
int guard_pieces_step(struct guard_check *k);

#endif
