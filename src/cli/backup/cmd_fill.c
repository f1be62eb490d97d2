/* tessera backup fill */
#include <string.h>

#include "cli/backup/commands.h"
#include "agents/backup/fill.h"

/* It is not refused, because a mirror or an import has the same data as its source. */
static void warn_if_foreign(struct cli *cli, const struct backup_dir *dir)
{
    json_auto_t *status = NULL;
    if (dir->cluster_id[0] != '\0' && cli_try(cli, "GET", "/v1/status", NULL, &status) == 200 &&
        strcmp(json_str_or(status, "cluster_id", dir->cluster_id), dir->cluster_id) != 0) {
        (void)fprintf(stderr,
                      "tessera: warning: %s belongs to another cluster, %s. Only images that this "
                      "cluster lists get data from it\n",
                      dir->path, dir->cluster_id);
    }
}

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
        warn_if_foreign(cli, &dir);
        rv = fill_run(cli, &dir, quick, &result);
    }
    if (result != NULL && cli->json) {
        print_json(result);
    }
    return rv;
}
