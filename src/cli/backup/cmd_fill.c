/* tessera backup fill */
#include <string.h>

#include "agents/backup/fill.h"
#include "cli/backup/commands.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"

/* It is not refused, because a mirror or an import has the same data as its source. */
static void warn_if_foreign(struct cli *cli, const struct backup_dir *dir)
{
    json_auto_t *status = NULL;
    if (dir->cluster_id[0] != '\0' &&
        connection_try(&cli->conn, "GET", "/v1/status", NULL, &status) == 200 &&
        strcmp(json_str_or(status, "cluster_id", dir->cluster_id), dir->cluster_id) != 0) {
        (void)fprintf(stderr,
                      "tessera: warning: %s belongs to another cluster, %s. Only images that this "
                      "cluster lists get data from it\n",
                      dir->path, dir->cluster_id);
    }
}

static void print_result(const struct cli *cli, const struct backup_dir *dir,
                         const struct fill_result *r)
{
    char name[256], images[COUNT_TEXT], size[32];
    size_t unserved = json_array_size(r->unserved), all = (size_t)r->images;
    size_t unchecked = json_array_size(r->unchecked);
    (void)fflush(stdout);
    for (size_t i = 0; i < unserved; i++) {
        const json_t *image = json_array_get(r->unserved, i);
        (void)fprintf(stderr, "tessera: image %s (%s) cannot be served: %s\n",
                      json_str(image, "id"),
                      quote_log(json_str_or(image, "name", ""), name, sizeof(name)),
                      json_str(image, "cause"));
    }
    if (unserved > 0 && r->lacks_data) {
        (void)fprintf(
            stderr,
            "tessera: no other backup in this directory has that data, because they "
            "share their files. "
            "`tessera backup verify %s` moves damaged files aside, and shows which "
            "backups are complete without those images. "
            "Then copy the missing files back from another site (docs/offsite.md), and "
            "run this command again. If no file is missing, no backup here has those images. "
            "To go back to an older backup instead, see docs/restore.md\n",
            dir->path);
    }
    if (unserved > 0 && r->no_room) {
        (void)fputs("tessera: add a disk or let more hosts join, and run this command again\n",
                    stderr);
    }
    if (!cli->json && !cli->quiet) {
        format_bytes(r->bytes, size);
        (void)printf("%s came from the backup, and %zu of %s can be served.\n", size,
                     all - unserved - unchecked, str_count(images, (int64_t)all, "image"));
        if (unchecked > 0) {
            (void)printf("The state of %s is unknown.\n",
                         str_count(images, (int64_t)unchecked, "image"));
        } else if (r->deleted > 0) {
            (void)printf("That count includes %s, which can be undeleted.\n",
                         str_count(images, r->deleted, "deleted image"));
        }
    }
}

int cmd_backup_fill_from(struct cli *cli, const struct backup_dir *dir, bool quick,
                         json_t **json_out)
{
    struct site site;
    struct fill_result r;
    struct err err = {0};
    *json_out = NULL;
    connection_site(&site, &cli->conn);
    site.interruptible = true;
    int rv = fill_run(&site, dir, quick, &r, &err);
    if (rv != 0 && interrupt_came()) {
        return CLI_FAILED;
    }
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s\ntessera: run the same command again to continue\n",
                      err.msg);
        return cli_exit_code(rv) == CLI_REFUSED ? CLI_REFUSED : CLI_UNAVAILABLE;
    }
    print_result(cli, dir, &r);
    (void)json_array_extend(r.unserved, r.unchecked); /* scripts trust all other images */
    json_decref(r.unchecked);
    *json_out = tsr_need(json_pack("{s:I,s:I,s:o}", "images", (json_int_t)r.images, "bytes",
                                   (json_int_t)r.bytes, "unserved", r.unserved));
    return json_array_size(r.unserved) == 0 ? CLI_OK : CLI_FAILED;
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
    if (rv != CLI_OK) {
        return rv;
    }
    warn_if_foreign(cli, &dir);
    interrupt_say("\ntessera: interrupted. Run the same command again to continue\n");
    interrupt_hold();
    rv = cmd_backup_fill_from(cli, &dir, quick, &result);
    if (result == NULL && interrupt_came()) { /* it has not even listed the images */
        result = tsr_need(json_pack("{s:n,s:i,s:n}", "images", "bytes", 0, "unserved"));
    }
    if (result != NULL && cli->json) {
        print_json(result);
    }
    (void)fflush(stdout);
    interrupt_release();
    return rv;
}
