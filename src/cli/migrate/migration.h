/* What the commands that copy from another service share: options, the login, and exit codes. */
#ifndef CLI_MIGRATE_MIGRATION_H
#define CLI_MIGRATE_MIGRATION_H

#include "cli/cli.h"

/* Takes all --fingerprint out of the words. False: one is invalid, and that was printed. */
bool migration_take_pins(struct cli *cli, struct site_pins *pins);
/* As cli_connect, after the source @from was opened, whose variables must not select the target. */
int migration_connect(struct cli *cli, const char *from);
/* Prints @err, and returns its exit code. */
int migration_say(const struct err *err);

#endif
