/* The capabilities that tesserad needs for a virtual IP. The daemon cannot widen its own sandbox,
 * so root's command writes a drop-in for the unit, and restarts the service. */
#ifndef CLI_HOST_SANDBOX_H
#define CLI_HOST_SANDBOX_H

#include "cli/cli.h"

/* Of the daemon at the local socket. */
enum sandbox_state {
    SANDBOX_OPEN,       /* it has the capabilities */
    SANDBOX_CLOSED,     /* it lacks them, and sandbox_open can grant them */
    SANDBOX_NEEDS_ROOT, /* the same, but only for root */
    SANDBOX_CONTAINER,  /* systemd itself lacks them */
    SANDBOX_NO_UNIT,    /* it lacks them, and is not tesserad.service */
    SANDBOX_UNKNOWN,    /* its process cannot be seen from here */
};

enum sandbox_state sandbox_look(const struct cli *cli);
/* For SANDBOX_CLOSED. It returns when the daemon is back with the capabilities. False: the reason
 * was printed, and the service was started again as it was. */
bool sandbox_open(const struct cli *cli);
/* Prints in one line what the operator must do, in a state from which sandbox_open cannot help. */
void sandbox_advise(enum sandbox_state state);
/* Grants the capabilities while the host is in no cluster, so that the restart disturbs nobody.
 * Without a virtual IP, which makes them @needed, the host can do without. */
int sandbox_prepare(struct cli *cli, bool needed);

#endif
