/* Guesses what a mistyped command or option was meant to be. A guess is never run. */
#ifndef CLI_HELP_SUGGEST_H
#define CLI_HELP_SUGGEST_H

#include "cli/cli.h"

enum { SUGGESTION = 64 };

/* Finds the name, or the first words of one, that is closest to @words. False: none is close. */
bool suggest_command(int count, char *const *words, char out[SUGGESTION]);
/* The same among the options of @command and the global ones. */
bool suggest_option(const struct cli_command *command, const char *word, char out[SUGGESTION]);
/* The same among the `name`s of the objects in @rows. False also if @word is one of them. */
bool suggest_name(const json_t *rows, const char *word, char out[SUGGESTION]);

#endif
