/* Questions to the person at the terminal. They go to standard error. Private to cli/. */
#ifndef CLI_TERMINAL_CONFIRM_H
#define CLI_TERMINAL_CONFIRM_H

#include <stdbool.h>

/* These two return whether the answer is yes. Commands get here through cli/change.h. */
bool confirm_go_on(void);
/* Only the whole word "yes" counts. */
bool confirm_by_word(const char *prompt);

/* Whether a person is there: standard input and output are terminals, and the command is not in the
 * background, where reading would stop it. */
bool confirm_can_offer(void);
/* Asks a @question to which Enter means yes. No answer within @wait_ms means no. */
bool confirm_offer(const char *question, int wait_ms);

#endif
