/* The cluster that the command has connected to, as a site that several threads can call. */
#ifndef CLI_MIGRATE_SITE_OWN_H
#define CLI_MIGRATE_SITE_OWN_H

#include "cli/cli.h"
#include "cli/migrate/site.h"

/* Call it after cli_connect. A new login changes @cli, so leave that alone while threads run. */
int site_own_open(struct site *out, struct cli *cli, struct err *err);

#endif
