/* tessera disk add | adopt | drain | remove | refetch: they act on the host of this machine. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/change.h"
#include "cli/disk/commands.h"
#include "cli/terminal/progress.h"
#include "tessera/base/str.h"
#include "tessera/client/disk_host.h"
#include "tessera/client/disk_owner.h"
#include "tessera/client/interrupt.h"

#define DISKS "/v1/host/disks"

enum { SCAN_MS = 60 * 60 * 1000 }; /* the host lists all chunks of a disk that it takes */

struct disk_change {
    struct cli *cli;
    char path[PATH_MAX];
    json_t *host; /* the host's last answer */
};

static const json_t *disk_of(const struct disk_change *c)
{
    return disk_host_find(c->host, c->path);
}

static bool state_is(const struct disk_change *c, const char *state)
{
    return strcmp(json_str_or(disk_of(c), "state", ""), state) == 0;
}

/* A path that the host knows is not touched, because its disk may hang. */
static int take_path(struct disk_change *c, const char *word)
{
    char real[PATH_MAX];
    (void)str_copy(c->path, sizeof(c->path), word);
    for (size_t n = strlen(c->path); n > 1 && c->path[n - 1] == '/'; n--) {
        c->path[n - 1] = '\0';
    }
    if (disk_of(c) == NULL && realpath(word, real) != NULL) {
        (void)str_copy(c->path, sizeof(c->path), real);
    }
    if (!utf8_valid(c->path, strlen(c->path))) {
        (void)fprintf(stderr, "tessera: the path is not UTF-8 text\n");
        return CLI_REFUSED;
    }
    return CLI_OK;
}

static int begin(struct disk_change *c, struct cli *cli)
{
    *c = (struct disk_change){.cli = cli};
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    if (cli->url != NULL) {
        (void)fprintf(stderr, "tessera: disks cannot be changed over the network: run the command "
                              "on the disk's host, without --url\n");
        return CLI_REFUSED;
    }
    int rv = cli_connect_socket(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "GET", DISKS, NULL, &c->host);
    return rv == CLI_OK ? take_path(c, cli->argv[0]) : rv;
}

/* @flag: the name of a member that is true, or NULL. */
static int post(struct disk_change *c, const char *route, const char *flag)
{
    json_auto_t *body = json_pack("{s:s}", "path", c->path);
    if (flag != NULL) {
        (void)json_set_bool(body, flag, true);
    }
    json_decref(c->host);
    c->host = NULL;
    return change_send(c->cli,
                       &(struct change_request){"disk", c->path, "changed", "POST", route, body},
                       &c->host);
}

static int end(struct disk_change *c, int rv, const char *outcome)
{
    if (rv == CLI_OK && c->cli->json) {
        print_json(c->host);
    } else if (rv == CLI_OK && !c->cli->quiet) {
        (void)printf("Disk %s of host %s %s.\n", c->path, json_str_or(c->host, "host", "?"),
                     outcome);
    }
    json_decref(c->host);
    return rv;
}

/* --- add and adopt -------------------------------------------------------------------------- */

/* Returns whether the directory, whose owner was that of @before, has been given away. A mistyped
 * path must not give other people's files to the service. */
static bool give_to_service(const struct disk_change *c, struct stat *before)
{
    uid_t uid = (uid_t)json_int(c->host, "uid", 0);
    if (geteuid() != 0 || uid == 0 || stat(c->path, before) != 0 || before->st_uid == uid ||
        !(disk_owner_is_blank(c->path) || disk_owner_is_laid_out(c->path))) {
        return false;
    }
    int error = disk_owner_give(c->path, uid, (gid_t)json_int(c->host, "gid", 0));
    if (error != 0 && error != EROFS) { /* the host itself reports a read-only disk */
        (void)fprintf(stderr, "tessera: %s cannot be given to the service's user: %s\n", c->path,
                      strerror(error));
    }
    return true;
}

/* A bare mount point is an empty directory, too. */
static void warn_if_not_mounted(const struct disk_change *c)
{
    struct stat disk, root;
    if (stat(c->path, &disk) == 0 && stat("/", &root) == 0 && disk.st_dev == root.st_dev) {
        (void)fprintf(stderr,
                      "tessera: warning: %s is on the root file system. If a disk belongs there, "
                      "drain and remove this one before you mount it\n",
                      c->path);
    }
}

static int take_disk(struct cli *cli, const char *route, const char *flag)
{
    struct disk_change c;
    struct stat before;
    int rv = begin(&c, cli);
    if (rv != CLI_OK) {
        return end(&c, rv, "");
    }
    bool given = !state_is(&c, "hung") && give_to_service(&c, &before);
    cli->conn.timeout_ms = SCAN_MS;
    rv = post(&c, route, flag);
    if (given && rv == CLI_REFUSED) {
        (void)disk_owner_give(c.path, before.st_uid, before.st_gid);
    }
    if (rv == CLI_OK && state_is(&c, "ok") && disk_owner_is_blank(c.path)) {
        (void)fprintf(
            stderr,
            "tessera: tesserad uses another directory at %s than this command sees, because the "
            "mount has not reached it: drain and remove the disk, and see docs/service.md\n",
            c.path);
        rv = CLI_FAILED;
    }
    if (rv == CLI_OK && state_is(&c, "ok")) {
        warn_if_not_mounted(&c);
        cli->conn.timeout_ms = 0;
        disk_host_await_report(&cli->conn, json_int(c.host, "host_id", 0), c.path);
    }
    char outcome[64];
    (void)snprintf(outcome, sizeof(outcome), "is %s",
                   state_is(&c, "ok") ? "in use" : json_str_or(disk_of(&c), "state", "added"));
    return end(&c, rv, outcome);
}

int cmd_disk_add(struct cli *cli)
{
    return take_disk(cli, DISKS "/add", NULL);
}

int cmd_disk_adopt(struct cli *cli)
{
    return take_disk(cli, DISKS "/adopt", cli_flag(cli, "--host-is-off") ? "host_is_off" : NULL);
}

/* --- drain, remove and refetch -------------------------------------------------------------- */

static int await_drained(struct disk_change *c)
{
    int rv = CLI_OK;
    bool shown = isatty(STDOUT_FILENO) == 1 && !c->cli->quiet && !c->cli->json;
    interrupt_say("\nthe drain continues; `tessera disk list` shows its progress\n");
    while (rv == CLI_OK && state_is(c, "draining") && json_str(disk_of(c), "cause") == NULL) {
        char chunks[COUNT_TEXT];
        if (shown) {
            (void)printf("%s left\033[K\r",
                         str_count(chunks, json_int(disk_of(c), "chunks", 0), "chunk"));
            (void)fflush(stdout);
        }
        progress_wait(0);
        json_decref(c->host);
        c->host = NULL;
        rv = progress_ask(c->cli, DISKS, &c->host);
    }
    if (rv == CLI_OK && !state_is(c, "drained")) {
        const char *state = state_is(c, "ok") ? "the drain was canceled"
                                              : json_str_or(disk_of(c), "state", "it was removed");
        (void)fprintf(stderr, "tessera: disk %s is not drained: %s\n", c->path,
                      json_str_or(disk_of(c), "cause", state));
        return CLI_FAILED;
    }
    return rv;
}

int cmd_disk_drain(struct cli *cli)
{
    struct disk_change c;
    bool cancel = cli_flag(cli, "--cancel"), wait = !cli_flag(cli, "--no-wait") && !cancel;
    int rv = begin(&c, cli);
    if (rv == CLI_OK) {
        rv = post(&c, DISKS "/drain", cancel ? "cancel" : NULL);
    }
    if (rv == CLI_OK && wait) {
        rv = await_drained(&c);
    }
    return end(&c, rv,
               cancel ? "is no longer being drained"
               : wait ? "is drained, and can be removed"
                      : "is being drained");
}

int cmd_disk_remove(struct cli *cli)
{
    struct disk_change c;
    bool accept = cli_flag(cli, "--accept-data-loss");
    int rv = begin(&c, cli);
    if (rv == CLI_OK) {
        rv = post(&c, DISKS "/remove", accept ? "accept_data_loss" : NULL);
    }
    return end(&c, rv, "is removed");
}

int cmd_disk_refetch(struct cli *cli)
{
    struct disk_change c;
    int rv = begin(&c, cli);
    if (rv == CLI_OK) {
        rv = post(&c, DISKS "/refetch", NULL);
    }
    return end(&c, rv, "is no longer waited for: its chunks are being fetched from other hosts");
}
