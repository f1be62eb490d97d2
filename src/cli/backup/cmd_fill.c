/* tessera backup fill */
#include "cli/backup/commands.h"
#include "cli/backup/fill.h"

int cmd_backup_fill(struct cli *cli)
{
    struct err err = {0};
    bool quick = cli_flag(cli, "--quick");
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    backup_dir_auto_t dir = {.lock = -1};
    if (backup_dir_open(&dir, cli->argv[0], BACKUP_DIR_READ, &err) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", cli->argv[0], err.msg);
        return CLI_FAILED;
    }
    json_auto_t *result = NULL;
    int rv = cli_connect(cli);
    if (rv == CLI_OK) {
        rv = fill_run(cli, &dir, quick, &result);
    }
    if (result != NULL && cli->json) {
        print_json(result);
    }
    return rv;
}
