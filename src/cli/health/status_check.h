/* tessera status --check: one line and an exit code for a monitoring system. */
#ifndef CLI_HEALTH_STATUS_CHECK_H
#define CLI_HEALTH_STATUS_CHECK_H

#include "cli/cli.h"

/* Adds the codes of @list, which commas separate, as keys to @ignored. False: one of them is not
 * the code of a warning, and that was printed. */
bool status_check_add_codes(json_t *ignored, const char *list);
/* Connects, and prints the line without the @ignored warnings. Returns the exit code. */
int status_check(struct cli *cli, const json_t *ignored);

#endif
