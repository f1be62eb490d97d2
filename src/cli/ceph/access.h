/* How the ceph commands reach Ceph and the cluster. */
#ifndef CLI_CEPH_ACCESS_H
#define CLI_CEPH_ACCESS_H

#include "agents/ceph/catalog.h"
#include "agents/ceph/rbd.h"
#include "cli/cli.h"

/* Takes --ceph-conf, --ceph-user, --keyring and --timeout out of the words. False: the timeout is
 * no duration, and that was printed. */
bool ceph_access_options(struct cli *cli, struct ceph_rbd *out);
/* Connects, and asks for c->service. Prints the reason and returns an exit code if that fails, or
 * if the host has no pool. */
int ceph_access_catalog(struct cli *cli, struct ceph_catalog *c);

#endif
