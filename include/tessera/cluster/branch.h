/* After a rollback two hosts have two branches of one history (docs/adr/0017-rolled-back-hosts.md).
 * This decides whether a host may give up its branch without an operator. Thread: any; no state. */
#ifndef TESSERA_CLUSTER_BRANCH_H
#define TESSERA_CLUSTER_BRANCH_H

#include "tessera/cluster/generation.h"

/* False if the cluster gives this command by itself, so that no user was told of its effect. */
bool branch_command_matters(const char *data, size_t size);

/* Whether @other has every change that matters in @of. */
bool branch_is_held(const struct generation_statement *of,
                    const struct generation_statement *other);

/* Whether the host that makes the statement @own rejoins the host that made @other. Two hosts never
 * follow each other. */
bool branch_follows(const struct generation_statement *own,
                    const struct generation_statement *other);

json_t *branch_json(const struct branch *b);
void branch_parse(const json_t *json, struct branch *out); /* all zeros if @json is no branch */

#endif
