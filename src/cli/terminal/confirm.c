#include "cli/terminal/confirm.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"

int cli_confirm(bool yes)
{
    char answer[16] = "";
    if (yes) {
        return CLI_OK;
    }
    if (isatty(STDIN_FILENO) == 0) {
        (void)fputs("tessera: this is not a terminal: add --yes to skip the confirmation\n",
                    stderr);
        return CLI_USAGE;
    }
    (void)fputs("Go on? [y/N] ", stdout);
    (void)fflush(stdout);
    if (fgets(answer, sizeof(answer), stdin) != NULL &&
        (strcmp(answer, "y\n") == 0 || strcmp(answer, "yes\n") == 0)) {
        return CLI_OK;
    }
    (void)fputs("Nothing was changed.\n", stdout);
    return CLI_REFUSED;
}

int cli_confirm_loss(bool yes, const char *what)
{
    if (yes || isatty(STDIN_FILENO) != 1) {
        return CLI_OK;
    }
    (void)puts(what);
    return cli_confirm(false);
}
