/* The tolerance of the running cluster (tessera/cluster/tolerance.h) as this host sees it, and how
 * it is shown. Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_OUTLOOK_H
#define CLUSTER_STATUS_OUTLOOK_H

#include "tessera/cluster/tolerance.h"

/* It is valid until the next one is read, or the loop goes on. */
struct outlook {
    struct tolerance t;
    bool counted; /* the images are known */
};

/* @hosts: as status_hosts returns them. */
void outlook_of(struct cluster *c, const json_t *hosts, struct outlook *out);
/* The same with the hosts of now. It fails if their records cannot be read. */
__attribute__((warn_unused_result)) int outlook_read(struct cluster *c, struct outlook *out);
/* Returns the names of a set of hosts, as a new reference. */
json_t *outlook_names(const struct tolerance *t, uint64_t set);
/* Returns the member `tolerance` of a status, as a new reference. */
json_t *outlook_render(const struct outlook *o);

/* outlook_warnings.c: adds what the operator has asked for and does not have. @known: this host
 * has run for long enough to know which hosts are up. */
void outlook_warnings(struct cluster *c, const struct outlook *o, bool known, json_t *list);

#endif
