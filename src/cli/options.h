/* Reads a command line in four steps, each of which works on the words that are left:
 *
 *     options_take_globals     --json backup prune DIR --keep 3
 *     options_take_command            backup prune DIR --keep 3
 *     syntax_check                                 DIR --keep 3     takes nothing (syntax.h)
 *     cli_option, cli_flag                         DIR --keep 3     in the command's own code
 *
 * A parser that reads from left to right, such as getopt_long, would give another meaning to some
 * lines that released versions accept. */
#ifndef CLI_OPTIONS_H
#define CLI_OPTIONS_H

#include "cli/cli.h"

/* An option that all commands have. It fills a text in struct cli, or a bool if it is a flag. */
struct cli_global {
    struct cli_option option;
    size_t field;
};
extern const struct cli_global options_global[]; /* the last one has no name */

/* The global option that matches @word, or NULL. */
const struct cli_global *options_find_global(const char *word);
/* Whether the word after @word, which matches @option (may be NULL), is that option's value. */
bool options_value_follows(const struct cli_option *option, const char *word);

/* Takes the global options, and the "--" that ends all options. */
void options_take_globals(struct cli *cli);
/* Takes the command's name. NULL: the words begin with none. */
const struct cli_command *options_take_command(struct cli *cli);

#endif
