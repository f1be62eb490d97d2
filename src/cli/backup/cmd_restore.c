/* tessera restore: sends a backup to a host that is in no cluster, over its local socket, and then
 * the image data, if the backup's directory has it. The cluster's generation says from which backup
 * it began, so a second run recognizes its own work without a file of its own. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_kept.h"
#include "agents/backup/backup_survey.h"
#include "cli/backup/commands.h"
#include "cli/backup/restore_choice.h"
#include "cli/host/sandbox.h"
#include "client/transfer/transfer.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/retry.h"
#include "tessera/client/run_report.h"
#include "tessera/client/user_file.h"
#include "tessera/model/reason.h"

enum { RESTART_MS = 5000, LOOK_MS = 100 };

struct restore {
    struct cli *cli;
    const struct backup_dir *dir; /* NULL: the backup has no image data */
    char file[USER_FILE_ROOM];
    bool drill, no_data, yes;
};

static void print_restored(const struct restore *r, const json_t *a)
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
    } else if (r->dir == NULL) {
        (void)printf(
            "Next: run `tessera host reset` and then `tessera cluster join TOKEN` on each other "
            "host. Then\n`tessera image verify --all --quick` lists the images whose data is "
            "missing, and `tessera orphans`\nshows data that is newer than the backup.\n");
    }
}

/* --- the metadata --------------------------------------------------------------------------- */

/* *answer_out is set even if the host is slow to start: nothing else has the new password. */
static int send_backup(const struct restore *r, int fd, int64_t size, json_t **answer_out)
{
    char url[700];
    json_auto_t *answer = NULL;
    (void)snprintf(url, sizeof(url), "%s/v1/restore%s", r->cli->conn.base,
                   r->drill ? "/drill" : "");
    /* The backup may hold back a virtual IP, which a drill never takes. */
    int rv = r->drill ? CLI_OK : sandbox_prepare(r->cli, false);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_exit_code(transfer_send(&r->cli->conn, "POST", url, fd, r->file, size, &answer));
    if (rv != CLI_OK) {
        return rv;
    }
    if (!r->cli->json) {
        print_restored(r, answer);
        (void)fflush(stdout);
    }
    *answer_out = json_incref(answer);
    return cli_wait_ready(r->cli);
}

/* NULL: the host is in no cluster, or does not answer. An earlier run may have just made it
 * restart. */
static json_t *ask_status(struct cli *cli)
{
    for (unsigned ms = 0; ms < RESTART_MS; ms += LOOK_MS) {
        json_auto_t *answer = NULL;
        int status = connection_try(&cli->conn, "GET", "/v1/status", NULL, &answer);
        enum reason reason = reason_of_reply(status, answer);
        if (status == 200 || reason == REASON_NO_CLUSTER || reason == REASON_NEW_HOST) {
            return status == 200 ? json_incref(answer) : NULL;
        }
        retry_pause(LOOK_MS);
    }
    return NULL;
}

static bool began_from(const struct restore *r, const json_t *status, const json_t *facts)
{
    return restore_choice_began(status, facts) &&
           json_bool(json_obj(status, "generation"), "drill", false) == r->drill;
}

/* What a restore would answer, if the host was restored from this backup already; or NULL. */
static json_t *find_earlier_run(const struct restore *r, const json_t *starting)
{
    struct err err = {0};
    json_auto_t *facts = NULL;
    if (starting == NULL || backup_facts(fs_real(), r->file, &facts, &err) != 0 ||
        !began_from(r, starting, facts) || cli_wait_ready(r->cli) != CLI_OK) {
        return NULL;
    }
    json_auto_t *status = ask_status(r->cli);
    if (!began_from(r, status, facts) ||
        !json_equal(json_object_get(status, "cluster_id"), json_object_get(facts, "cluster_id"))) {
        return NULL;
    }
    if (!r->cli->json) {
        (void)printf("The metadata was restored from this backup at %s, and stays as it is now.\n",
                     json_str_or(json_obj(status, "generation"), "at", "?"));
        if (!json_bool(facts, "secrets", false)) {
            (void)puts(
                "The backup has no secrets, so users need new passwords and clients the new CA. If "
                "you did not get the password of user admin then, set one too (docs/restore.md).");
        }
    }
    return json_pack("{s:s?,s:s?,s:O?,s:O?,s:b,s:b}", "cluster_id", json_str(status, "cluster_id"),
                     "host", json_str(status, "answered_by"), "made_at_us",
                     json_object_get(facts, "made_at_us"), "images",
                     json_object_get(facts, "images"), "drill", r->drill, "continued", true);
}

/* --- the last backup in the status ---------------------------------------------------------- */

static bool knows_later_backup(const json_t *status, const json_t *facts)
{
    const json_t *runs = json_arr(status, "runs");
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        if (strcmp(json_str_or(run, "kind", ""), "backup") == 0 &&
            strcmp(json_str_or(run, "ended_at", ""), json_str_or(facts, "made_at", "")) > 0) {
            return true;
        }
    }
    return false;
}

/* A backup is older than the report of its own run, so the restored cluster has not heard of it. */
static void report_backup(const struct restore *r)
{
    char subject[USER_FILE_ROOM], folder[USER_FILE_ROOM], name[USER_FILE_ROOM];
    struct err err = {0};
    struct timespec now;
    backup_survey_auto_t survey = {.dir = r->dir};
    json_auto_t *facts = NULL, *status = ask_status(r->cli);
    if (status == NULL || backup_facts(fs_real(), r->file, &facts, &err) != 0 ||
        json_bool(facts, "stale", false) || knows_later_backup(status, facts) ||
        !backup_kept_find_dir(r->file, folder, name) || !backup_survey_is_complete(&survey, name) ||
        clock_gettime(CLOCK_REALTIME, &now) != 0) {
        return;
    }
    struct run_report run = {.kind = "backup", .subject = run_report_path(r->dir->path, subject)};
    run_report_past(
        &r->cli->conn, &run, (backup_dir_time_us(&now) - json_int(facts, "made_at_us", 0)) / 1000,
        json_pack("{s:O,s:i}", "images", json_object_get(facts, "images"), "lacking_images", 0));
}

/* --- all of it ------------------------------------------------------------------------------ */

static bool stores_images(const json_t *host)
{
    const json_t *roles = json_arr(host, "roles");
    for (size_t i = 0; i < json_array_size(roles); i++) {
        const char *role = json_string_value(json_array_get(roles, i));
        if (role != NULL && strcmp(role, "image") == 0) {
            return true;
        }
    }
    return false;
}

/* That is so after a restore on a witness, until another host has joined. */
static bool all_image_hosts_are_down(struct cli *cli)
{
    json_auto_t *status = ask_status(cli);
    const json_t *hosts = json_arr(status, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (stores_images(host) && strcmp(json_str_or(host, "state", ""), "down") != 0) {
            return false;
        }
    }
    return json_array_size(hosts) > 0;
}

static int fill(const struct restore *r, json_t **data_out)
{
    if (!all_image_hosts_are_down(r->cli)) {
        return cmd_backup_fill_from(r->cli, r->dir, false, data_out);
    }
    (void)fprintf(stderr,
                  "tessera: the image data was not restored, because no host that stores images is "
                  "up. Let an image host join, and then run `tessera backup fill %s`\n",
                  r->dir->path);
    return CLI_FAILED;
}

/* A spare keeps its images when it is reset, so a drill may serve what the backup lacks. */
static int check_drilled_backup(const struct restore *r)
{
    char folder[USER_FILE_ROOM], name[USER_FILE_ROOM];
    struct err err = {.msg = "its directory has gone"};
    backup_survey_auto_t survey = {.dir = r->dir};
    json_auto_t *lacking = NULL;
    if (!backup_kept_find_dir(r->file, folder, name) ||
        backup_survey_lacking(&survey, name, &lacking, &err) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", r->file, err.msg);
        return CLI_FAILED;
    }
    if (json_array_size(lacking) == 0) {
        return CLI_OK;
    }
    backup_survey_tell(r->file, lacking);
    (void)fputs("tessera: the drill has failed. It serves these images only because this host had "
                "their data already\n",
                stderr);
    return CLI_FAILED;
}

static int restore_data(const struct restore *r, json_t *answer)
{
    json_t *data = NULL;
    int rv = r->no_data ? CLI_OK : fill(r, &data);
    if (rv == CLI_OK && r->drill && !r->no_data) {
        rv = check_drilled_backup(r);
    }
    json_object_set_new(answer, "data", data != NULL ? data : json_null());
    if (utf8_valid(r->file, strlen(r->file))) {
        json_set_str(answer, "file", r->file);
    }
    if (rv == CLI_OK) {
        report_backup(r);
    }
    if (rv == CLI_OK && !r->cli->json && (!r->drill || r->no_data)) {
        (void)printf("Next: let the other hosts join%s (docs/restore.md).\n",
                     r->no_data ? ", and then fill in the image data" : "");
    }
    return rv;
}

/* Most people who try this on a running cluster miss only an image, so that advice comes first. */
static int refuse_in_cluster(const struct backup_dir *dir, const json_t *status)
{
    if (json_bool(json_obj(status, "generation"), "drill", false)) {
        (void)fputs("tessera: this host is still part of a drill with another backup, so nothing "
                    "was restored. Run `tessera host reset`, and repeat this\n",
                    stderr);
        return CLI_REFUSED;
    }
    (void)fputs("tessera: this host is part of a cluster already, so nothing was restored\n",
                stderr);
    (void)fprintf(stderr,
                  "To get one image back, run `tessera backup extract %s IMAGE OUT`, and then "
                  "`tessera image import OUT --new-id`.\n",
                  dir->path);
    (void)fprintf(
        stderr, "To give this cluster's images their missing data, run `tessera backup fill %s`.\n",
        dir->path);
    (void)fputs("To replace the whole cluster, which undoes all changes since the backup, follow "
                "docs/restore.md.\n",
                stderr);
    return CLI_REFUSED;
}

static int restore_from(const struct restore *r, const json_t *status, int fd, int64_t size)
{
    struct cli *cli = r->cli;
    int rv = CLI_OK;
    json_auto_t *answer = r->dir != NULL ? find_earlier_run(r, status) : NULL;
    if (answer == NULL && r->dir != NULL && status != NULL) {
        return refuse_in_cluster(r->dir, status);
    }
    if (r->dir != NULL && !cli->json) {
        (void)printf("Restoring %s\n", r->file);
        (void)fflush(stdout);
    }
    if (answer == NULL) {
        rv = send_backup(r, fd, size, &answer);
    }
    bool fills = rv == CLI_OK && r->dir != NULL;
    if (fills) { /* the cluster exists now, and the JSON says so after a signal too */
        interrupt_say("\ntessera: interrupted. Run the same command again to continue\n");
        interrupt_hold();
        rv = restore_data(r, answer);
    }
    if (answer != NULL && cli->json) {
        print_json(answer);
    }
    if (fills) {
        (void)fflush(stdout);
        interrupt_release();
    }
    return rv;
}

static int restore_file(const struct restore *r, const json_t *status)
{
    int64_t size = 0;
    int fd = user_file_read(r->file, &size);
    if (fd < 0) {
        return CLI_FAILED;
    }
    if (size < 0) {
        (void)fprintf(stderr, "tessera: %s is not a regular file: save the backup in one first\n",
                      r->file);
        (void)close(fd);
        return CLI_FAILED;
    }
    int rv = r->dir == NULL ? cli_connect_locally(r->cli) : CLI_OK;
    if (rv == CLI_OK) {
        rv = restore_from(r, status, fd, size);
    }
    (void)close(fd);
    return rv;
}

static int restore_directory(struct restore *r, bool chooses)
{
    int rv = cli_connect_locally(r->cli);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *status = ask_status(r->cli);
    if (!r->drill && json_bool(json_obj(status, "generation"), "drill", false)) {
        (void)fputs("tessera: this host is part of a drill. To continue the drill's restore, add "
                    "--drill. For a real restore, end the drill first (docs/restore.md)\n",
                    stderr);
        return CLI_REFUSED;
    }
    if (chooses && (rv = restore_choice_make(r->dir, status, r->yes, r->file)) != CLI_OK) {
        r->cli->own_codes = true; /* the command's usage would not help */
        return rv;
    }
    return restore_file(r, status);
}

int cmd_restore(struct cli *cli)
{
    struct restore r = {.cli = cli,
                        .drill = cli_flag(cli, "--drill"),
                        .no_data = cli_flag(cli, "--no-data"),
                        .yes = cli_flag(cli, "--yes")};
    char parent[USER_FILE_ROOM], name[USER_FILE_ROOM];
    struct stat st;
    struct err err = {0};
    if (cli->argc == 2) {
        (void)fputs("tessera: a restore brings back a whole cluster. For one image, use `tessera "
                    "backup extract DIRECTORY IMAGE OUT`\n",
                    stderr);
    }
    if (cli->argc != 1 || !str_copy(r.file, sizeof(r.file), cli->argv[0])) {
        return CLI_USAGE;
    }
    bool chooses = !user_file_is_standard(r.file) && stat(r.file, &st) == 0 && S_ISDIR(st.st_mode);
    const char *folder = chooses ? cli->argv[0] : parent;
    if (!chooses && !backup_kept_find_dir(r.file, parent, name)) {
        return restore_file(&r, NULL);
    }
    backup_dir_auto_t dir = {.lock = -1};
    int rv = backup_dir_open(&dir, folder, BACKUP_DIR_READ, &err);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s: %s%s\n", folder, err.msg,
                      rv == TSR_ENOENT ? " To restore only the metadata, name a backup's file."
                                       : "");
        return CLI_FAILED;
    }
    r.dir = &dir;
    return restore_directory(&r, chooses);
}
