/* The command's observer: it shows what transfers and engines tell, as --quiet and --json allow. */
#ifndef CLI_TERMINAL_DISPLAY_H
#define CLI_TERMINAL_DISPLAY_H

#include "cli/cli.h"
#include "tessera/client/observer.h"

struct observer display_observer(struct cli *cli);

#endif
