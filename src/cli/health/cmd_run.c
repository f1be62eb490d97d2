/* tessera run forget */
#include "cli/health/commands.h"
#include "tessera/base/scoped.h"
#include "tessera/client/run_report.h"
#include "tessera/model/duration.h"

int cmd_run_forget(struct cli *cli)
{
    char path[300];
    if (cli->argc != 1 || cli->argv[0][0] == '\0') {
        return CLI_USAGE;
    }
    char_auto_t *id = connection_encode(cli->argv[0]);
    (void)snprintf(path, sizeof(path), "/v1/runs/%.255s", id);
    int rv = cli_connect(cli);
    return rv == CLI_OK ? cli_call(cli, "DELETE", path, NULL, NULL) : rv;
}

bool cli_take_interval(struct cli *cli, struct run_report *run)
{
    const char *every = cli_option(cli, "--every");
    if (every != NULL && (duration_parse(every, &run->every_ms) != 0 ||
                          run->every_ms < RUN_EVERY_MIN_MS || run->every_ms > RUN_EVERY_MAX_MS)) {
        (void)fputs("tessera: --every needs a duration between 1s and 366d, such as 24h\n", stderr);
        return false;
    }
    return true;
}
