/* Asks Nova about its servers with the user's login, in every region of the catalog. */
#ifndef CLI_IMAGE_NOVA_H
#define CLI_IMAGE_NOVA_H

#include "cli/cli.h"

/* Whether the login has a catalog, and that has no Nova. */
bool nova_is_absent(const struct cli *cli);

/* The next two return 0, or a code with a clause in @err that says why the answer is incomplete.
 * TSR_ENOENT: the catalog has no Nova. TSR_EFORBIDDEN: there is no login, or Nova refuses it. */

/* Visits the servers of all projects, also the soft-deleted ones, and shows its progress. */
typedef void nova_visit(void *arg, const json_t *server);
int nova_each_server(const struct cli *cli, nova_visit *visit, void *arg, struct err *err);
/* The keys of @servers are ids. Sets the values of the shelved ones to true, as far as Nova tells
 * that within ten seconds. */
int nova_find_shelved(const struct cli *cli, json_t *servers, struct err *err);

#endif
