/* Questions before something is changed or lost. Private to cli/. */
#ifndef CLI_TERMINAL_CONFIRM_H
#define CLI_TERMINAL_CONFIRM_H

#include <stdbool.h>
#include <stdio.h>

/* Where questions and their explanations go. That is standard output, unless it is for JSON. */
void cli_confirm_use(FILE *stream);
FILE *cli_confirm_stream(void);

/* "Go on?", unless @yes. CLI_OK, or the exit code: refused, or nobody there to ask. */
int cli_confirm(bool yes);
/* For commands that did not ask at first, and that scripts use: like cli_confirm, but
 * without a terminal they go on. @what: a sentence that says what will happen. */
int cli_confirm_loss(bool yes, const char *what);

/* Whether a person is there: standard input and output are terminals, and the command is not in the
 * background, where reading would stop it. */
bool confirm_can_offer(void);
/* Asks a @question to which Enter means yes. No answer within @wait_ms means no. */
bool confirm_offer(const char *question, int wait_ms);

#endif
