/* How a command and its options are declared. The parser, the usage line, the help, the man page
 * and the shell completions all follow from this. Each folder has a table of its commands in its
 * commands.c, which ends with {0}. */
#ifndef CLI_COMMAND_H
#define CLI_COMMAND_H

#include <stdbool.h>
#include <stddef.h>

struct cli;

/* The headings of `tessera help`, in their order. */
enum cli_group {
    CLI_GROUP_IMAGES,
    CLI_GROUP_SHARING,
    CLI_GROUP_ACCESS, /* projects, users, quotas and logins */
    CLI_GROUP_HEALTH,
    CLI_GROUP_CLUSTER,
    CLI_GROUP_HOSTS,
    CLI_GROUP_STORAGE, /* replicas, disks and caches */
    CLI_GROUP_BACKUP,  /* and migration */
    CLI_GROUP_HELP,
    CLI_GROUPS
};

struct cli_option {
    const char *name;  /* "--keep" */
    const char *value; /* "N"; NULL: it is a flag. FILE and DIRECTORY stand for paths. */
    const char *help;  /* "Keep only the newest N backups" */
    enum { CLI_AT_MOST_ONCE, CLI_EXACTLY_ONCE, CLI_ANY_NUMBER } times;
};

/* clang-format off */
#define CLI_FLAG(name, help)            {name, NULL, help, CLI_AT_MOST_ONCE}
#define CLI_VALUE(name, value, help)    {name, value, help, CLI_AT_MOST_ONCE}
#define CLI_REQUIRED(name, value, help) {name, value, help, CLI_EXACTLY_ONCE}
#define CLI_REPEATED(name, value, help) {name, value, help, CLI_ANY_NUMBER}
/* clang-format on */

struct cli_command {
    const char *name;     /* "backup create" */
    const char *operands; /* "FILE|DIRECTORY"; NULL: it takes none */
    /* A usage line normally has the operands and then the options. A command whose options depend
     * on each other can arrange them, as in "[--check | --wait [--timeout]]". Those that it leaves
     * out come last, or in place of a "*". Only the help reads this. */
    const char *layout;
    enum cli_group group;
    const char *help;                 /* "Back up the metadata": at most 54 characters, no period */
    const char *details;              /* whole sentences, which the help wraps; may be NULL */
    const struct cli_option *options; /* CLI_OPTIONS, or NULL; all others are refused */
    const char *const *examples;      /* CLI_EXAMPLES: shell lines of at most 78 characters */
    int (*run)(struct cli *cli);
};

#define CLI_OPTIONS(...) ((const struct cli_option[]){__VA_ARGS__, {0}})
#define CLI_EXAMPLES(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Counts through the commands of all folders. Returns NULL after the last one. */
const struct cli_command *cli_command_at(size_t index);
/* The command with the longest name that @words begin with, or NULL. *used_out is the number of
 * words in that name. */
const struct cli_command *cli_command_find(int count, char *const *words, int *used_out);

size_t cli_option_count(const struct cli_command *command);
/* Whether @word is that option, as "--name" or as "--name=value". */
bool cli_option_matches(const struct cli_option *option, const char *word);
/* The option of @command that matches @word, or NULL. */
const struct cli_option *cli_option_find(const struct cli_command *command, const char *word);

#endif
