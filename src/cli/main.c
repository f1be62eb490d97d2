/* tessera: the operator's and user's command. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "cli/help/commands.h"
#include "cli/help/help.h"
#include "cli/options.h"
#include "cli/terminal/display.h"
#include "tessera/base/assert.h"
#include "tessera/client/clouds.h"
#include "tessera/client/interrupt.h"
#include "tessera/sys/inherited.h"
#include "tessera/sys/output.h"
#include "tessera/sys/time_zone.h"

static int check_and_run(struct cli *cli, const struct cli_command *c)
{
    struct syntax syntax = syntax_check(cli, c);
    if (syntax.fatal.kind != SYNTAX_GOOD) {
        help_mistake(c, &syntax.tolerated, false);
        help_mistake(c, &syntax.fatal, false);
        return CLI_USAGE;
    }
    if (syntax.not_text != NULL) {
        (void)fprintf(stderr, "tessera: %s is not UTF-8 text\n", syntax.not_text);
        return CLI_REFUSED;
    }
    /* Other programs have options such as -f and -v. Here such a word has always been a name, and
     * scripts may rely on that, but whoever meant an option must learn what has happened. */
    if (syntax.like_option != NULL) {
        (void)fprintf(stderr,
                      "tessera: warning: %s is no option of this command, so it counts as a name. "
                      "If you mean that, put -- before it\n",
                      syntax.like_option);
    }
    int rv = c->run(cli);
    help_mistake(c, &syntax.tolerated, rv != CLI_USAGE);
    return rv;
}

/* A stream has no orientation before its first use (C17 7.21.2). */
static bool has_printed(void)
{
    return fwide(stdout, 0) != 0;
}

static int run(struct cli *cli)
{
    const struct cli_command *c = options_take_command(cli);
    if (c == NULL) {
        if (cli->argc == 0) {
            help_overview(stderr);
        } else if (!help_about(stderr, cli->argc, cli->argv)) {
            help_unknown(cli->argc, cli->argv);
        }
        return CLI_USAGE;
    }
    int rv = check_and_run(cli, c);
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
    options_take_globals(&cli);
    cli.json = cli.format != NULL ? strcmp(cli.format, "json") == 0 : cli.json;
    if (cli.version) {
        return help_version(&cli);
    }
    if (cli.help) {
        if (cli.json) {
            help_json();
        } else {
            help_nearest(cli.argc, cli.argv);
        }
        return CLI_OK;
    }
    if (cli.format != NULL && !cli.json && strcmp(cli.format, "table") != 0) {
        (void)fprintf(stderr, "tessera: --output (-o) takes json or table\n");
        return CLI_USAGE;
    }
    observer_set(display_observer(&cli));
    int rv = run(&cli);
    observer_set((struct observer){0});
    connection_free(&cli.conn);
    return rv;
}

int main(int argc, char **argv)
{
    inherited_files();
    time_zone_use_utc();
    clouds_clean_variables();
    int rv = run_cli(argc, argv);
    return interrupt_end(output_end("tessera") || rv != CLI_OK ? rv : CLI_FAILED);
}
