/* How much image data fits on some hosts, if each byte must be on several of them. */
#ifndef CLUSTER_STATUS_CAPACITY_H
#define CLUSTER_STATUS_CAPACITY_H

#include "tessera/cluster.h"

struct capacity {
    int64_t total_bytes, free_bytes;
    unsigned replicas; /* those that it allows for; 0: no host has reported its space */
};

/* The size of the images that fit into the @count spaces, with each replica in another one. */
int64_t capacity_usable(const int64_t *spaces, size_t count, unsigned replicas);
/* The capacity of the image hosts, by their last reports. Control loop. */
struct capacity capacity_read(struct cluster *c);
/* Returns the member `capacity` of a status, as a new reference. */
json_t *capacity_render(struct capacity capacity);

struct hosts;
/* Adds a note if the other hosts have no room to replace the replicas of a host that fails. */
void capacity_note(struct cluster *c, const struct hosts *records, json_t *notes);
/* Adds a warning if that has happened, and repairs have stopped at the near-full line. */
void capacity_warnings(const struct hosts *hosts, json_t *list);

#endif
