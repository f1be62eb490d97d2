/* Compares the words of a command line with the command's declaration. It prints nothing.
 *
 * Not each mistake refuses the line. Released versions take an option that lacks its value, or is
 * given twice, for a name if the command has room for one, and `--keep --dry-run 1` keeps one
 * backup. Scripts may rely on that. So the command runs, and the mistake is then reported as the
 * cause of a wrong usage, or else as a warning. */
#ifndef CLI_SYNTAX_H
#define CLI_SYNTAX_H

#include "cli/cli.h"

enum syntax_kind {
    SYNTAX_GOOD,
    SYNTAX_UNKNOWN,         /* the command has no such option, or takes no operands */
    SYNTAX_NO_VALUE,        /* --keep, as the last word */
    SYNTAX_OPTION_AS_VALUE, /* --keep --dry-run */
    SYNTAX_UNWANTED_VALUE,  /* --dry-run=yes */
    SYNTAX_REPEATED,
    SYNTAX_ABSENT, /* a required option */
    SYNTAX_EMPTY,  /* an operand, as a script's unset variable gives it */
};

struct syntax_mistake {
    enum syntax_kind kind;
    const struct cli_option *option; /* NULL for SYNTAX_UNKNOWN and SYNTAX_EMPTY */
    const char *word;                /* NULL for SYNTAX_ABSENT */
};

struct syntax {
    struct syntax_mistake fatal;     /* the command must not run */
    struct syntax_mistake tolerated; /* the first of the others */
    const char *like_option;         /* an operand such as -f, or NULL */
    const char *not_text;            /* a word that must be UTF-8 and is not, or NULL */
};

/* Call it after options_take_command. */
struct syntax syntax_check(const struct cli *cli, const struct cli_command *command);

#endif
