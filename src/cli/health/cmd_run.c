/* tessera run forget */
#include "cli/health/commands.h"
#include "tessera/base/scoped.h"

int cmd_run_forget(struct cli *cli)
{
    char path[300];
    if (cli->argc != 1 || cli->argv[0][0] == '\0') {
        return CLI_USAGE;
    }
    char_auto_t *id = cli_encode(cli->argv[0]);
    (void)snprintf(path, sizeof(path), "/v1/runs/%.255s", id);
    int rv = cli_connect(cli);
    return rv == CLI_OK ? cli_call(cli, "DELETE", path, NULL, NULL) : rv;
}
