/* tessera status --wait */
#ifndef CLI_HEALTH_REST_H
#define CLI_HEALTH_REST_H

#include "cli/cli.h"

/* Connects, and waits until the hosts say that they are at rest. @timeout is the value of
 * --timeout, or NULL. Returns an exit code, and has printed what was still pending unless that is
 * CLI_OK. */
int rest_await(struct cli *cli, const char *timeout);

#endif
