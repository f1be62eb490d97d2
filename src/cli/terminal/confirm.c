#include "cli/terminal/confirm.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"

static FILE *questions;

void cli_confirm_use(FILE *stream)
{
    questions = stream;
}

FILE *cli_confirm_stream(void)
{
    return questions != NULL ? questions : stdout;
}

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
    (void)fputs("Go on? [y/N] ", cli_confirm_stream());
    (void)fflush(cli_confirm_stream());
    if (fgets(answer, sizeof(answer), stdin) != NULL &&
        (strcmp(answer, "y\n") == 0 || strcmp(answer, "yes\n") == 0)) {
        return CLI_OK;
    }
    (void)fputs("Nothing was changed.\n", cli_confirm_stream());
    return CLI_REFUSED;
}

int cli_confirm_loss(bool yes, const char *what)
{
    if (yes || isatty(STDIN_FILENO) != 1) {
        return CLI_OK;
    }
    (void)fprintf(cli_confirm_stream(), "%s\n", what);
    return cli_confirm(false);
}
