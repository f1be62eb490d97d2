/* When each other host was last known to run in this host's generation. A host that did so after
 * its recovery was not recovered itself: a copy of it was (host/consent.c). Thread: the control
 * loop. */
#ifndef TESSERA_CLUSTER_LAST_ANSWERS_H
#define TESSERA_CLUSTER_LAST_ANSWERS_H

#include "tessera/base/json.h"

struct cluster;
struct last_answers *last_answers_new(void);

/* A ping to @host begins, and it ends. */
void last_answers_asking(struct cluster *c, uint64_t host);
void last_answers_asked(struct cluster *c, uint64_t host, bool answered);

/* @host has run at this time or later, in microseconds since 1970. 0: unknown. */
int64_t last_answers_time(struct cluster *c, uint64_t host);
/* The same for storing it. While the host answers, this changes only twice a minute. */
int64_t last_answers_to_store(struct cluster *c, uint64_t host);
void last_answers_restore(struct cluster *c, uint64_t host, int64_t stored_us);

#endif
