#include "cli/terminal/confirm.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "tessera/base/str.h"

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

bool confirm_can_offer(void)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO); /* -1: it is not the controlling terminal */
    return isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1 &&
           (foreground < 0 || foreground == getpgrp());
}

bool confirm_offer(const char *question, int wait_ms)
{
    char answer[256];
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    (void)printf("%s [Y/n] ", question);
    (void)fflush(stdout);
    ssize_t size =
        poll(&input, 1, wait_ms) == 1 ? read(STDIN_FILENO, answer, sizeof(answer) - 1) : 0;
    if (size <= 0) {
        (void)puts("\nThere was no answer, which counts as no.");
        return false;
    }
    answer[size] = '\0';
    answer[strcspn(answer, "\r\n")] = '\0';
    return answer[0] == '\0' || str_ieq(answer, "y") || str_ieq(answer, "yes");
}
