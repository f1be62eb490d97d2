#include "cli/options.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/client/user_file.h"

const struct cli_global options_global[] = {
    {CLI_VALUE("--socket", "PATH", "Use this local socket of a host"),
     offsetof(struct cli, conn.socket)},
    {CLI_VALUE("--url", "URL", "Use this API address, such as https://192.0.2.1:9292"),
     offsetof(struct cli, url)},
    {CLI_VALUE("--os-cloud", "NAME", "Log in to this cloud of clouds.yaml"),
     offsetof(struct cli, cloud_name)},
    {CLI_VALUE("--ca-file", "FILE", "Verify the server with this CA certificate (PEM)"),
     offsetof(struct cli, conn.ca_file)},
    {CLI_VALUE("--output", "json|table", "Choose the output format (default: table)"),
     offsetof(struct cli, format)},
    {CLI_VALUE("-o", "json|table", "Short for --output"), offsetof(struct cli, format)},
    {CLI_FLAG("--json", "Short for --output json"), offsetof(struct cli, json)},
    {CLI_FLAG("--quiet", "Print no progress"), offsetof(struct cli, quiet)},
    {CLI_FLAG("-q", "Short for --quiet"), offsetof(struct cli, quiet)},
    {CLI_FLAG("--version", "Print the version"), offsetof(struct cli, version)},
    {CLI_FLAG("--help", "Show the help of a command"), offsetof(struct cli, help)},
    {CLI_FLAG("-h", "Short for --help"), offsetof(struct cli, help)},
    {.field = 0},
};

const struct cli_global *options_find_global(const char *word)
{
    for (const struct cli_global *g = options_global; g->option.name != NULL; g++) {
        if (cli_option_matches(&g->option, word)) {
            return g;
        }
    }
    return NULL;
}

/* --- the options of a command --------------------------------------------------------------- */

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

bool cli_number(const char *name, const char *value, int64_t min, int64_t max, int64_t *out)
{
    if (value != NULL && str_to_i64(value, min, max, out) != 0) {
        (void)fprintf(stderr, "tessera: %s needs a number between %lld and %lld\n", name,
                      (long long)min, (long long)max);
        return false;
    }
    return true;
}

bool cli_excludes(bool broken, const char *name, const char *other)
{
    if (broken) {
        (void)fprintf(stderr, "tessera: %s and %s exclude each other\n", name, other);
    }
    return broken;
}

bool cli_needs(bool broken, const char *name, const char *other)
{
    if (broken) {
        (void)fprintf(stderr, "tessera: %s needs %s\n", name, other);
    }
    return broken;
}

/* --- before the command is known ------------------------------------------------------------ */

bool options_value_follows(const struct cli_option *option, const char *word)
{
    return option != NULL && option->value != NULL && strchr(word, '=') == NULL;
}

/* Whether "--" may be the value of that option, as in "--name --". */
static bool takes_value(const char *word)
{
    const struct cli_global *g = options_find_global(word);
    if (g != NULL) {
        return options_value_follows(&g->option, word);
    }
    const struct cli_command *c;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        if (options_value_follows(cli_option_find(c, word), word)) {
            return true;
        }
    }
    return false;
}

/* What follows the first "--" is never an option. */
static void end_options(struct cli *cli)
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
    if (g->option.value == NULL) {
        *(bool *)field = cli_flag(cli, g->option.name) || *(bool *)field;
    } else {
        const char *value = cli_option(cli, g->option.name);
        *(const char **)field = value != NULL ? value : *(const char **)field;
    }
}

/* These global options count even between another option and its value, so that "--name --help"
 * renames nothing. The others do not, because "--name --json" gives that name. */
static bool counts_anywhere(const struct cli_global *g)
{
    static const char *const names[] = {"--version", "--help",    "-h", "--socket",
                                        "--url",     "--ca-file", "-o", "--quiet"};
    for (size_t i = 0; i < array_len(names); i++) {
        if (strcmp(names[i], g->option.name) == 0) {
            return true;
        }
    }
    return false;
}

static bool take_later_global(struct cli *cli, int at)
{
    const struct cli_global *g = options_find_global(cli->argv[at]);
    int before = cli->argc;
    if (g != NULL && !counts_anywhere(g)) {
        cli->argv += at; /* an earlier value may look the same */
        cli->argc -= at;
        take_global(cli, g);
        cli->argv -= at;
        cli->argc += at;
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
    return c != NULL &&
           (options_value_follows(cli_option_find(c, word), word) || strcmp(word, "--file") == 0);
}

void options_take_globals(struct cli *cli)
{
    end_options(cli);
    for (const struct cli_global *g = options_global; g->option.name != NULL; g++) {
        if (counts_anywhere(g)) {
            take_global(cli, g);
        }
    }
    for (int i = 0, words; i < cli->argc - cli->plain;) {
        const struct cli_command *c = cli_command_find(i, cli->argv, &words);
        expand_yes(cli, i);
        if (!take_later_global(cli, i)) {
            i += has_value(c, cli->argv[i]) ? 2 : 1;
        }
    }
}

/* Turns "--file FILE NAME", as `openstack image create` takes it, into "FILE --name NAME". */
static void swap_file_and_name(struct cli *cli, const struct cli_command *command)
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
        if (options_value_follows(cli_option_find(command, cli->argv[i]), cli->argv[i])) {
            i++;
        }
    }
    cli->argv[cli->argc++] = (char *)(uintptr_t)file; /* cli_option has freed this place */
}

const struct cli_command *options_take_command(struct cli *cli)
{
    int words = 0;
    const struct cli_command *c = cli_command_find(cli->argc, cli->argv, &words);
    if (c == NULL) {
        return NULL;
    }
    cli->argc -= words;
    cli->argv += words;
    if (strcmp(c->name, "image upload") == 0) {
        swap_file_and_name(cli, c);
    }
    return c;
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
