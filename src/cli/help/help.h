/* The help, which is made from the tables of commands. */
#ifndef CLI_HELP_HELP_H
#define CLI_HELP_HELP_H

#include "cli/syntax.h"

/* Lists all commands by group, and the global options. */
void help_overview(FILE *out);
/* Describes the command that @words name, or lists those that begin with @words. Returns false if
 * there is none. */
bool help_about(FILE *out, int count, char *const *words);
/* Prints everything as JSON. tools/manual makes the man page and the completions from that. */
void help_json(void);
/* These two print to standard error: the usage line, and what to type instead of @words. */
void help_usage(const struct cli_command *command);
void help_unknown(int count, char *const *words);
/* For --help: the help of the command, or of the group that a mistyped one begins like. */
void help_nearest(int count, char *const *words);

/* Prints one line about @m to standard error, or nothing for SYNTAX_GOOD. */
void help_mistake(const struct cli_command *command, const struct syntax_mistake *m, bool warning);

#endif
