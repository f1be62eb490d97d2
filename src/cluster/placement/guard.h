/* Before the leader says that the cluster can do without a host, it asks the hosts that stay
 * whether they really hold that host's images. A host that is silent or slow confirms
 * nothing. One that is still checking its index has said neither yes nor no, and is asked again.
 *
 * A host with a failed disk may have the only copy of an image, although the record calls its
 * replica missing. Such an image needs the host until the others have confirmed it.
 *
 * That can take longer than a request may wait. Then the check goes on, and a repeated request gets
 * its result. Private to cluster/; control loop. */
#ifndef CLUSTER_PLACEMENT_GUARD_H
#define CLUSTER_PLACEMENT_GUARD_H

#include "cluster/placement/image_list.h"
#include "cluster/placement/plan.h"
#include "cluster/internal.h"

enum guard_kind {
    GUARD_STOP,  /* the host keeps its data: another one must have every chunk's file */
    GUARD_LEAVE, /* its data is given up: another host must read and hash each image */
    GUARD_DRAIN, /* the same, by two hosts if the records name as many */
    GUARD_DISK,  /* it gives up a failed disk: it or another host must read and hash each image */
};

struct guard_hosts {
    uint64_t ids[CLUSTER_HOSTS_MAX];
    size_t count;
};

struct guard_result {
    uint64_t images;  /* how many of the host's replicas were looked at so far */
    uint64_t at_risk; /* GUARD_STOP: only one other host has confirmed them */
    /* Images that need the host: too few others have confirmed them, or they are whole nowhere and
     * it has chunks that the others lack. */
    struct image_list needed;
    struct image_list unseen;  /* those of them that may be on a failed disk of the host */
    struct image_list uploads; /* images whose unfinished upload has pieces only on the host */
    /* Images that are whole nowhere, of which the others have all that the host has; and how many
     * of them the plan keeps on the host, because it waits for a replica that cannot be made. */
    struct image_list incomplete;
    uint64_t held_in_vain;
    uint64_t silent[CLUSTER_HOSTS_MAX]; /* hosts with such images that gave no usable answer */
    size_t silent_count;
    /* Data of no image that no other host has confirmed, and loose chunks. */
    int64_t orphans, orphan_bytes, orphan_chunks;
    bool orphans_unknown; /* the host may have such data, and did not list it */
};

/* @status 0: @result is final. TSR_EAGAIN: the check goes on. After any failure @err says why. */
typedef void (*guard_cb)(void *arg, int status, const struct guard_result *result,
                         const struct err *err);
/* @cb runs once, later, and within @wait_ms. */
void guard_ask(struct cluster *c, enum guard_kind kind, uint64_t host, uint64_t wait_ms,
               guard_cb cb, void *arg);
/* The same with GUARD_STOP, for hosts that stop together. None of them confirms a replica. */
void guard_ask_stop(struct cluster *c, const struct guard_hosts *hosts, uint64_t wait_ms,
                    guard_cb cb, void *arg);
/* The same with GUARD_DISK. @disks stands for the state of the host's disks, and only requests with
 * the same text share a check. */
void guard_ask_disk(struct cluster *c, uint64_t host, const char *disks, uint64_t wait_ms,
                    guard_cb cb, void *arg);
/* For displays: returns the result of a recent check, or begins one and returns NULL. */
const struct guard_result *guard_peek(struct cluster *c, enum guard_kind kind, uint64_t host);
/* Returns the names of the silent hosts, as a new reference. */
json_t *guard_silent_names(struct cluster *c, const struct guard_result *result);
/* Returns the paths of the failed disks of these hosts, as a new reference. */
json_t *guard_failed_disks(struct cluster *c, const struct guard_hosts *hosts);
/* Adds what the result says about orphans and unfinished uploads to an answer. */
void guard_show_unrecorded(const struct guard_result *result, json_t *out);

/* Whether a drain has done all that it can, so that it is time to ask the hosts. */
bool guard_drain_due(struct cluster *c, const struct plan_load *load);
/* How many images still keep the drain from ending, if the plan holds @held on the host. */
uint64_t guard_drain_left(const struct guard_result *result, uint64_t held);

/* Forgets the results about a host whose orders have changed. */
void guards_forget(struct cluster *c, uint64_t host);
/* This host does not lead any more. */
void guards_end(struct cluster *c);

struct guards *guards_new(void); /* release it with free() */

#endif
