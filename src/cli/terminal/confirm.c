#include "cli/terminal/confirm.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/str.h"

static bool ask(const char *prompt, bool letter_counts)
{
    char answer[16] = "";
    (void)fputs(prompt, stderr);
    return fgets(answer, sizeof(answer), stdin) != NULL &&
           (strcmp(answer, "yes\n") == 0 || (letter_counts && strcmp(answer, "y\n") == 0));
}

bool confirm_go_on(void)
{
    return ask("Go on? [y/N] ", true);
}

bool confirm_by_word(const char *prompt)
{
    return ask(prompt, false);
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
    (void)fprintf(stderr, "%s [Y/n] ", question);
    ssize_t size =
        poll(&input, 1, wait_ms) == 1 ? read(STDIN_FILENO, answer, sizeof(answer) - 1) : 0;
    if (size <= 0) {
        (void)fputs("\nThere was no answer, which counts as no.\n", stderr);
        return false;
    }
    answer[size] = '\0';
    answer[strcspn(answer, "\r\n")] = '\0';
    return answer[0] == '\0' || str_ieq(answer, "y") || str_ieq(answer, "yes");
}
