/* tessera run forget */
#include "cli/change.h"
#include "cli/health/commands.h"
#include "tessera/base/scoped.h"
#include "tessera/client/run_report.h"
#include "tessera/model/duration.h"

int cmd_run_forget(struct cli *cli)
{
    char path[300];
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    char_auto_t *id = connection_encode(cli->argv[0]);
    (void)snprintf(path, sizeof(path), "/v1/runs/%.255s", id);
    int rv = cli_connect(cli);
    const struct change_request request = {"run", cli->argv[0], "forgotten", "DELETE", path, NULL};
    return rv == CLI_OK ? change_send_and_tell(cli, &request) : rv;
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
