#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/user_file.h"
#include "tessera/base/assert.h"
#include "tessera/base/text_file.h"

const struct cli_global cli_globals[] = {
    {"--socket", "PATH", "Use this local socket of a host", offsetof(struct cli, socket)},
    {"--url", "URL", "Use this API address, such as https://192.0.2.1:9292",
     offsetof(struct cli, url)},
    {"--os-cloud", "NAME", "Log in to this cloud of clouds.yaml", offsetof(struct cli, cloud_name)},
    {"--ca-file", "FILE", "Verify the server with this CA certificate (PEM)",
     offsetof(struct cli, ca_file)},
    {"--output", "json|table", "Choose the output format (default: table)",
     offsetof(struct cli, format)},
    {"-o", "json|table", "Short for --output", offsetof(struct cli, format)},
    {"--json", NULL, "Short for --output json", offsetof(struct cli, json)},
    {"--quiet", NULL, "Print no progress", offsetof(struct cli, quiet)},
    {"-q", NULL, "Short for --quiet", offsetof(struct cli, quiet)},
    {"--version", NULL, "Print the version", offsetof(struct cli, version)},
    {"--help", NULL, "Show the help of a command", offsetof(struct cli, help)},
    {"-h", NULL, "Short for --help", offsetof(struct cli, help)},
    {0},
};

static void take(struct cli *cli, int at, int count)
{
    for (int i = at; i + count < cli->argc; i++) {
        cli->argv[i] = cli->argv[i + count];
    }
    cli->argc -= count;
}

const char *cli_option(struct cli *cli, const char *name)
{
    size_t len = strlen(name);
    int end = cli->argc - cli->plain;
    for (int i = 0; i < end; i++) {
        char *word = cli->argv[i];
        if (strcmp(word, name) == 0 && i + 1 < end) {
            const char *value = cli->argv[i + 1];
            take(cli, i, 2);
            return value;
        }
        if (strncmp(word, name, len) == 0 && word[len] == '=') {
            take(cli, i, 1);
            return word + len + 1;
        }
    }
    return NULL;
}

bool cli_flag(struct cli *cli, const char *name)
{
    for (int i = 0; i < cli->argc - cli->plain; i++) {
        if (strcmp(cli->argv[i], name) == 0) {
            take(cli, i, 1);
            return true;
        }
    }
    return false;
}

/* The option that @word begins with, in a usage line: how many words it takes (0, 1), or -1. */
static int option_words(const char *usage, const char *word)
{
    size_t len = strcspn(word, "=");
    for (const char *at = strstr(usage, "--"); at != NULL; at = strstr(at + 2, "--")) {
        if (strncmp(at, word, len) == 0 && strchr(" ]|", at[len]) != NULL) { /* or the end */
            return at[len] == ' ' && strchr("[|", at[len + 1]) == NULL && word[len] == '\0';
        }
    }
    return -1;
}

/* Whether "--" may be the value of that option, as in "--name --". */
static bool takes_value(const char *word)
{
    for (const struct cli_global *g = cli_globals; g->name != NULL; g++) {
        if (strcmp(g->name, word) == 0) {
            return g->value != NULL;
        }
    }
    const struct cli_command *c;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        if (strncmp(word, "--", 2) == 0 && word[2] != 0 && option_words(c->args, word) == 1) {
            return true;
        }
    }
    return false;
}

void cli_end_options(struct cli *cli)
{
    for (int i = 0; i < cli->argc; i++) {
        if (strcmp(cli->argv[i], "--") == 0 && (i == 0 || !takes_value(cli->argv[i - 1]))) {
            take(cli, i, 1);
            cli->plain = cli->argc - i;
            return;
        }
    }
}

static void take_global(struct cli *cli, const struct cli_global *g)
{
    char *field = (char *)cli + g->field;
    if (g->value == NULL) {
        *(bool *)field = cli_flag(cli, g->name) || *(bool *)field;
    } else {
        const char *value = cli_option(cli, g->name);
        *(const char **)field = value != NULL ? value : *(const char **)field;
    }
}

/* Version 0.2 takes its global options even from between another option and its value. Later ones
 * must not, because "--name --json" gives that name there. */
static bool counts_anywhere(const struct cli_global *g)
{
    static const char *const names[] = {"--version", "--help",    "-h", "--socket",
                                        "--url",     "--ca-file", "-o", "--quiet"};
    for (size_t i = 0; i < array_len(names); i++) {
        if (strcmp(names[i], g->name) == 0) {
            return true;
        }
    }
    return false;
}

static bool take_later_global(struct cli *cli, int at)
{
    const char *word = cli->argv[at];
    size_t len = strcspn(word, "=");
    int before = cli->argc;
    for (const struct cli_global *g = cli_globals; g->name != NULL; g++) {
        if (!counts_anywhere(g) && strncmp(word, g->name, len) == 0 && g->name[len] == '\0') {
            cli->argv += at; /* an earlier value may look the same */
            cli->argc -= at;
            take_global(cli, g);
            cli->argv -= at;
            cli->argc += at;
        }
    }
    return cli->argc < before;
}

/* Only some commands have --yes, so its short form is spelled out for them to take or to refuse. */
static void expand_yes(struct cli *cli, int at)
{
    static char yes[] = "--yes";
    bool with_quiet = strcmp(cli->argv[at], "-qy") == 0 || strcmp(cli->argv[at], "-yq") == 0;
    if (with_quiet || strcmp(cli->argv[at], "-y") == 0) {
        cli->argv[at] = yes;
        cli->quiet = cli->quiet || with_quiet;
    }
}

/* Whether the word after @word is its value. `image upload` also takes --file, as `openstack` does.
 */
static bool has_value(const struct cli_command *c, const char *word)
{
    return c != NULL && (option_words(c->args, word) == 1 || strcmp(word, "--file") == 0);
}

/* Whether a usage line has anything besides options in brackets. */
static bool takes_words(const char *usage)
{
    while (strncmp(usage, "[--", 3) == 0) {
        usage += strcspn(usage, "]");
        usage += strspn(usage, "] ");
    }
    return *usage != '\0';
}

/* Other programs have options such as -f and -v. Here such a word has always been a name, and
 * scripts may rely on that, but whoever meant an option must learn what has happened. */
static void warn_if_like_option(const struct cli_command *c, const char *word)
{
    if (c != NULL && takes_words(c->args) && word[0] == '-' && isalpha((unsigned char)word[1]) &&
        word[2] == '\0') {
        (void)fprintf(stderr,
                      "tessera: warning: %s is no option of this command, so it counts as a name. "
                      "If you mean that, put -- before it\n",
                      word);
    }
}

void cli_take_globals(struct cli *cli)
{
    for (const struct cli_global *g = cli_globals; g->name != NULL; g++) {
        if (counts_anywhere(g)) {
            take_global(cli, g);
        }
    }
    for (int i = 0, words; i < cli->argc - cli->plain;) {
        const struct cli_command *c = cli_command_find(i, cli->argv, &words);
        expand_yes(cli, i);
        if (!take_later_global(cli, i)) {
            warn_if_like_option(c, cli->argv[i]);
            i += has_value(c, cli->argv[i]) ? 2 : 1;
        }
    }
}

const char *cli_stray(const struct cli *cli, const struct cli_command *command)
{
    for (int i = 0; i < cli->argc; i++) {
        bool option = i < cli->argc - cli->plain && strncmp(cli->argv[i], "--", 2) == 0;
        int words = option ? option_words(command->args, cli->argv[i]) : 0;
        if (words < 0 || (!option && !takes_words(command->args))) {
            return cli->argv[i];
        }
        i += words;
    }
    return NULL;
}

void cli_swap_file_and_name(struct cli *cli, const struct cli_command *command)
{
    static char option[sizeof("--name=") + 1024]; /* a name that does not fit is too long anyway */
    const char *file = cli->plain == 0 ? cli_option(cli, "--file") : NULL;
    if (file == NULL) {
        return;
    }
    for (int i = 0; i < cli->argc; i++) {
        if (strncmp(cli->argv[i], "--", 2) != 0) {
            (void)snprintf(option, sizeof(option), "--name=%s", cli->argv[i]);
            cli->argv[i] = option;
            break;
        }
        if (option_words(command->args, cli->argv[i]) == 1) {
            i++;
        }
    }
    cli->argv[cli->argc++] = (char *)(uintptr_t)file; /* cli_option has freed this place */
}

char *cli_first_line(const char *path)
{
    char text[4096];
    struct err why = {0};
    int fd = user_file_open(path, O_RDONLY);
    FILE *f = fd >= 0 ? fdopen(fd, "r") : NULL;
    size_t size = f != NULL ? fread(text, 1, sizeof(text) - 1, f) : 0;
    bool good = f != NULL && !ferror(f);
    if (f != NULL) {
        (void)fclose(f);
    }
    if (!good) {
        (void)fprintf(stderr, "tessera: %s cannot be read: %s\n", path, strerror(errno));
        return NULL;
    }
    if (text_secret(text, size, &why) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, why.msg);
        return NULL;
    }
    if (text[0] == '\0') {
        (void)fprintf(stderr, "tessera: %s: its first line is empty\n", path);
        return NULL;
    }
    return strdup(text);
}
