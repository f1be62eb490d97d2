/* tessera restore: sends a backup to a host that is in no cluster, over its local socket. */
#include <stdio.h>
#include <unistd.h>

#include "cli/transfer/transfer.h"
#include "cli/user_file.h"
#include "cli/backup/commands.h"
#include "tessera/base/str.h"

static void print_restored(const json_t *a)
{
    char when[TIME_TEXT], images[COUNT_TEXT];
    time_format_seconds(json_int(a, "made_at_us", 0), when);
    (void)printf("%s is part of cluster %s, as it was at %s: %s\n",
                 json_str_or(a, "host", "this host"), json_str_or(a, "cluster_id", "?"), when,
                 str_count(images, json_int(a, "images", 0), "image"));
    if (json_str(a, "admin_password") != NULL) {
        (void)printf("password of user admin: %s\n", json_str(a, "admin_password"));
    }
    cli_print_notes(a);
    if (json_bool(a, "drill", false)) {
        (void)printf(
            "This is a drill: it leaves the real cluster, Keystone's catalog, webhooks, the "
            "endpoint hook\nand the virtual IP alone. `tessera host reset` ends it.\n");
        return;
    }
    (void)printf(
        "Next: run `tessera host reset` and then `tessera cluster join TOKEN` on each other "
        "host. Then\n`tessera image verify --all --quick` lists the images whose data is "
        "missing, and `tessera orphans`\nshows data that is newer than the backup.\n");
}

static int send_backup(struct cli *cli, int fd, int64_t size, bool drill)
{
    char url[700];
    json_auto_t *answer = NULL;
    (void)snprintf(url, sizeof(url), "%s/v1/restore%s", cli->base, drill ? "/drill" : "");
    int rv = cli_send(cli, "POST", url, fd, cli->argv[0], size, "", &answer);
    if (rv == CLI_OK) { /* even if the host is slow to start: nothing else has the new password */
        rv = cli_wait_ready(cli);
        if (cli->json) {
            print_json(answer);
        } else {
            print_restored(answer);
        }
    }
    return rv;
}

int cmd_restore(struct cli *cli)
{
    int64_t size = 0;
    bool drill = cli_flag(cli, "--drill");
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int fd = user_file_read(cli->argv[0], &size);
    if (fd < 0) {
        return CLI_FAILED;
    }
    if (size < 0) {
        (void)fprintf(stderr, "tessera: %s is not a regular file: save the backup in one first\n",
                      cli->argv[0]);
        (void)close(fd);
        return CLI_FAILED;
    }
    int rv = cli_connect(cli);
    if (rv == CLI_OK && cli->socket == NULL) {
        (void)fprintf(
            stderr, "tessera: this works only on the host itself; name its socket with --socket\n");
        rv = CLI_USAGE;
    }
    rv = rv == CLI_OK ? send_backup(cli, fd, size, drill) : rv;
    (void)close(fd);
    return rv;
}
