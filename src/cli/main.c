/* tessera: the operator's and user's command. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "cli/help/commands.h"
#include "cli/help/help.h"
#include "cli/help/suggest.h"
#include "cli/terminal/confirm.h"
#include "cli/terminal/interrupt.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/sys/inherited.h"
#include "tessera/sys/output.h"

/* Names are UTF-8. Paths may have any bytes, so commands that take one check their names
 * themselves. */
static const char *no_text(const struct cli *cli, const struct cli_command *c)
{
    bool paths = strstr(c->args, "FILE") != NULL || strstr(c->args, "DIRECTORY") != NULL;
    for (int i = 0; i < cli->argc && !paths; i++) {
        if (!utf8_valid(cli->argv[i], strlen(cli->argv[i]))) {
            return cli->argv[i];
        }
    }
    return NULL;
}

static int refuse_stray(const struct cli_command *c, const char *word)
{
    char guess[SUGGESTION];
    (void)fprintf(stderr, "tessera: %s is not understood here", word);
    if (suggest_option(c, word, guess)) {
        (void)fprintf(stderr, "; did you mean %s?", guess);
    }
    (void)fputc('\n', stderr);
    return CLI_USAGE;
}

/* A stream has no orientation before its first use (C17 7.21.2). */
static bool has_printed(void)
{
    return fwide(stdout, 0) != 0;
}

static int run(struct cli *cli)
{
    int words = 0;
    const struct cli_command *c = cli_command_find(cli->argc, cli->argv, &words);
    if (c == NULL) {
        if (cli->argc == 0) {
            help_overview(stderr);
        } else if (!help_about(stderr, cli->argc, cli->argv)) {
            help_unknown(cli->argc, cli->argv);
        }
        return CLI_USAGE;
    }
    cli->argc -= words;
    cli->argv += words;
    if (strcmp(c->name, "image upload") == 0) {
        cli_swap_file_and_name(cli, c);
    }
    const char *stray = cli_stray(cli, c), *odd = no_text(cli, c);
    if (stray == NULL && odd != NULL) {
        (void)fprintf(stderr, "tessera: %s is not UTF-8 text\n", odd);
        return CLI_REFUSED;
    }
    int rv = stray != NULL ? refuse_stray(c, stray) : c->run(cli);
    if (rv == CLI_USAGE && !cli->own_codes) {
        help_usage(c);
    }
    if (rv == CLI_OK && cli->json && !has_printed()) {
        (void)puts("{}"); /* a command without a result still gives its reader JSON */
    }
    return rv;
}

static int run_cli(int argc, char **argv)
{
    struct cli cli = {.argc = argc - 1, .argv = argv + 1};
    cli_end_options(&cli);
    cli_take_globals(&cli);
    cli.json = cli.format != NULL ? strcmp(cli.format, "json") == 0 : cli.json;
    if (cli.version) {
        return help_version(&cli);
    }
    cli_confirm_use(cli.json ? stderr : stdout);
    if (cli.help) {
        if (cli.json) {
            help_json();
        } else if (!help_about(stdout, cli.argc, cli.argv)) {
            help_overview(stdout);
        }
        return CLI_OK;
    }
    if (cli.format != NULL && !cli.json && strcmp(cli.format, "table") != 0) {
        (void)fprintf(stderr, "tessera: --output (-o) takes json or table\n");
        return CLI_USAGE;
    }
    int rv = run(&cli);
    free(cli.token);
    json_decref(cli.login);
    json_decref(cli.cloud);
    return rv;
}

int main(int argc, char **argv)
{
    inherited_files();
    clouds_clean_variables();
    int rv = run_cli(argc, argv);
    return interrupt_end(output_end("tessera") || rv != CLI_OK ? rv : CLI_FAILED);
}
