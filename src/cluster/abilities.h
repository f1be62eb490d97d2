/* Commands that are newer than the first release, whose hosts would stop at them. Private to
 * cluster/. */
#ifndef CLUSTER_ABILITIES_H
#define CLUSTER_ABILITIES_H

#include "cluster/internal.h"

/* The last report that @host itself has sent, or NULL. The leader's note about a host that rejoins
 * is no such report, and says nothing about its version. */
const struct host_report *abilities_report(struct cluster *c, uint64_t host);
/* Whether @host has reported @ability. A host that this process has never heard has it if its
 * record names this very version. */
struct host;
bool abilities_has(struct cluster *c, const struct host *host, enum ability ability);
/* Whether a host has answered that it does not know the method of a call. */
bool abilities_method_unknown(int status, const json_t *result);

/* Answers @op with a refusal, and returns false, unless each host has reported @ability, or has
 * not reported yet and is recorded with this host's version.
 * @lacking: what an older host does or does not, as "does not know where images come from". */
bool abilities_check(struct cluster_op *op, enum ability ability, const char *lacking);
/* What the reports alone say, for what is decided on any host. */
enum hosts_know abilities_known(struct cluster *c, enum ability ability);
void abilities_publish(struct cluster *c); /* all of these, for cluster_hosts_know */
/* Succeeds unless a host is known not to serve links. Their entries do an older host no harm, so a
 * host that is down does not keep users from making them. */
void abilities_op_links(struct cluster_op *op);

#endif
