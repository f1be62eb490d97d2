/* Decides where the replicas of images should be. Repair, drain, deleting surplus replicas, zones
 * and rebalance are one rule, which is applied to each image alone. The code is pure, without store
 * and clock, and the same input gives the same answer.
 *
 * A placement is a list. Its first hosts, as many as replicas are wanted, stay. Hosts that cannot
 * stay (lost, leaving, full) are skipped. The rest of the list keeps its replicas until all that
 * stay certainly have theirs, and then gives them up. So a move puts the new host in front of the
 * old one, and an image never has fewer good replicas because of a move. A lost host keeps its
 * place in the list. When it comes back, the replicas that were made in its place are deleted.
 *
 * Images share chunks, so the sum of their sizes may be far more than a disk holds. The plan counts
 * in those sizes, and converts them by what the hosts report wherever the disks matter.
 *
 * The snapshots of a series (series.h) stay together. Each counts with an equal part of the series'
 * room. A host that has none of them must have room for all, and the others then follow for free.
 *
 * Images with one manifest (plan_unit.h) count once on each host, and move together.
 *
 * What a new replica costs is a range (model/space.h). The plan prefers hosts that have room for
 * its high end. If there are none, it tries those with the most free bytes, one after the other,
 * until each has refused the image.
 *
 * Use: plan_begin, plan_count for each image, plan_counted, plan_next for each image. The first
 * round is enough if plan_count returned false for all images. Images may be added and deleted in
 * between. */
#ifndef CLUSTER_PLACEMENT_PLAN_H
#define CLUSTER_PLACEMENT_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/replica.h"

enum {
    PLAN_HOSTS_MAX = 128,
    PLAN_COPIES_MAX = 2 * REPLICA_HOSTS_MAX,
    PLAN_UNEVEN_PERCENT = 5, /* a host whose deviation from its share is smaller stays as it is */
};

/* An image host that belongs to the cluster. */
struct plan_host {
    uint64_t id;
    char zone[64];
    bool up;
    bool readable;          /* it is up, and clients get the data of its replicas */
    bool steady;            /* it has just reported that its disk is good, and is to stay up */
    bool sure;              /* steady, and of a version whose checks can be relied on */
    bool lost;              /* away for so long that other hosts make its replicas */
    bool blind;             /* a disk has failed, so it may have replicas that are `missing` */
    bool leaving;           /* its replicas must move before it is switched off */
    bool closed;            /* takes no new replicas */
    bool full;              /* replicas are waiting there for room */
    bool left_out;          /* the plan of the running rebalance gave it no replicas */
    int64_t room, capacity; /* bytes free for replicas, and of the disk; -1 = unknown */
    int64_t stored;         /* its replicas take at most so many bytes of its disks; 0 = unknown */
    int64_t overdrawn;      /* how much of its reserve is used */
    enum space_form form;   /* of the chunks that it stores from now on */
    bool has_packed;        /* some of its files may be packed */
    bool has_plain;         /* it is known to have files from before compression was turned on */
    bool fetching;          /* so `stored` may be behind the records */
};

/* A host has found no room for an image's data. */
struct plan_refusal {
    uint64_t host;
    struct space_cost needs;
    bool at_line;         /* only the room before the near-full line counted */
    enum space_form form; /* of the host at that time */
    uint64_t noted_ms;
};

struct plan_copy {
    uint64_t host;
    bool present; /* according to the record */
};

struct plan_unit;
struct series;
struct plan_image {
    int64_t size; /* what a replica took when the record was written */
    struct space_data data;
    const struct plan_refusal *refusals;
    size_t refusal_count;
    struct series *series;  /* NULL: it shares no blocks. The plan notes its hosts there. */
    struct plan_unit *unit; /* NULL: no other image has its manifest, or it is in a series */
    bool shares_manifest;   /* with another image, also in a series */
    unsigned replicas;      /* how many this image should have; 0 = as the others */
    size_t count, placed;
    /* the first `placed` ones are the placement, in its order; then other hosts with a replica */
    struct plan_copy copies[PLAN_COPIES_MAX];
};

struct plan_change {
    bool changed;
    uint64_t placement[REPLICA_HOSTS_MAX];
    size_t count;
    unsigned copies; /* replicas that must be made and were not planned before */
    int64_t bytes;   /* what they take at most */
    bool solid;      /* as many replicas as wanted exist, without those on leaving hosts */
    bool short_of;   /* no other host can take one */
    bool roomless;   /* the cause is a lack of room, and not that hosts are away or closed */
    bool at_line;    /* a replica is not made because of the near-full line (repair/room.h) */
    bool replaces;   /* a lost host has a replica */
};

/* The replicas that a host has and keeps. */
struct plan_load {
    int64_t before, used;  /* as counted, and with the changes since */
    int64_t coming;        /* the part of `used` that must still be fetched */
    int64_t coming_low;    /* the low end of that */
    int64_t recorded;      /* all replicas that it has now, including those that it gives up */
    int64_t recorded_high; /* the same if it has stored each of them in its present form */
    double inflation;      /* how much more than their size its replicas take, as a factor */
    bool uncertain;        /* that factor may be too low */
    struct {               /* the images that fit nowhere, and wait for room on this host */
        int64_t bytes;
        uint64_t unplaced; /* how many of them lack a replica, and are not placed here */
        bool drains, at_line;
    } wanting;
    uint64_t held; /* images that a leaving host must keep for now */
    int64_t held_bytes;
    uint64_t waiting;     /* those of the held images that wait for other hosts, or for upgrades */
    bool awaited;         /* leaving hosts keep images until this one is steady */
    double share, target; /* its part of the disks, and the resulting number of bytes */
    unsigned zone;
    bool shares;   /* takes part in a rebalance */
    bool receives; /* the second round has given it a replica, perhaps of data that it has */
};

struct plan {
    struct plan_host hosts[PLAN_HOSTS_MAX];
    struct plan_load loads[PLAN_HOSTS_MAX];
    size_t count;
    unsigned replicas; /* how many are wanted, as far as there are hosts */
    unsigned most;     /* how many an image can have that wants more */
    unsigned least;    /* write_replicas */
    bool line_unknown; /* the hosts' room is outdated, so nothing that stops at the line is added */
    bool cautious;     /* no host is tried that lacks the room for the low end */
    enum space_form measured_as; /* what the sizes of the records most likely mean */
    double density;              /* bytes on the disks for each byte of a replica, on average */
    bool balance;                /* a rebalance was ordered: fill the hosts alike */
    bool uneven;                 /* and there is something to move */
    int64_t image_bytes, lacking_bytes;
    uint64_t image_count;
    uint64_t moving; /* images of which a replica must still be fetched */
    unsigned zones;
    uint8_t slots[2 * PLAN_HOSTS_MAX]; /* by id: index in hosts + 1 */
};

/* @replicas are wanted. With fewer hosts that stay, the plan uses their number, but never less than
 * @least. Hosts beyond PLAN_HOSTS_MAX are ignored. */
void plan_begin(struct plan *p, const struct plan_host *hosts, size_t count, unsigned replicas,
                unsigned least, bool balance);
/* Updates the hosts to their present state. False: hosts joined, left, were lost or are leaving, so
 * the plan must begin again. */
bool plan_follow(struct plan *p, const struct plan_host *hosts, size_t count);
/* First round. Returns whether the second one has anything to do for this image. */
bool plan_count(struct plan *p, const struct plan_image *image);
void plan_counted(struct plan *p);
/* Works out from the present loads what each host should hold, and whether they are uneven. */
void plan_set_targets(struct plan *p);
/* Second round. */
void plan_next(struct plan *p, const struct plan_image *image, struct plan_change *out);
/* How many replicas this image should have, as far as there are hosts. */
unsigned plan_wanted(const struct plan *p, const struct plan_image *image);
/* After the first round: about how much of the disks new replicas of @bytes take. */
int64_t plan_on_disk(const struct plan *p, int64_t bytes);
/* The same for the host with index @host, if its replicas had @bytes in all. */
int64_t plan_on_host(const struct plan *p, size_t host, int64_t bytes);
/* What a replica of @image costs on a host that stores chunks in this @form. */
struct space_cost plan_cost(const struct plan *p, const struct plan_image *image,
                            enum space_form form);
/* After the second round: how much room the host with index @host lacks at most for the images that
 * fit nowhere, and are nearest to fitting there. */
struct stored_bytes plan_missing(const struct plan *p, size_t host);
/* The index of a host in p->hosts, or -1. */
int plan_find(const struct plan *p, uint64_t id);

#endif
