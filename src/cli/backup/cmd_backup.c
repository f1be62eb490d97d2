/* tessera backup create | show. A backup gets its name only after it was synced and read back
 * whole, and only its owner can read it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agents/backup/backup_data.h"
#include "agents/backup/backup_dir.h"
#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_folder.h"
#include "cli/backup/commands.h"
#include "cli/backup/data_report.h"
#include "cli/backup/dir_report.h"
#include "tessera/base/assert.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/sys/mounts.h"

/* --- create --------------------------------------------------------------------------------- */

struct creation {
    struct cli *cli;
    struct backup_fetch file;
    struct backup_prune prune;
    bool in_folder;
    bool diverted; /* the named file has a current backup, so the stale one is beside it */
};

/* A file that cannot be read, or is of a newer format, may be a current backup, too. */
static bool may_be_current(const char *path)
{
    struct err err = {0};
    json_auto_t *facts = NULL;
    int rv = backup_facts(fs_real(), path, &facts, &err);
    bool stale = json_bool(facts, "stale", false);
    return rv == 0 ? !stale : rv != TSR_ENOENT && rv != TSR_EINVAL && rv != TSR_ECORRUPT;
}

static void rename_stale(struct creation *c)
{
    if (c->in_folder) {
        backup_folder_stale_name(c->file.to.path);
    } else if (may_be_current(c->file.to.path)) {
        size_t size = strlen(c->file.to.path); /* the kernel took it with ".part" */
        (void)str_copy(c->file.to.path + size, sizeof(c->file.to.path) - size, ".stale");
        c->diverted = true;
    }
}

static int write_backup(struct creation *c, const char *path)
{
    struct output *to = &c->file.to;
    int fd = output_find(to, path) ? output_open(to, 0600) : -1;
    if (fd < 0) {
        return CLI_FAILED;
    }
    interrupt_catch();
    int rv = cli_exit_code(backup_fetch(&c->file, fd));
    if (rv == CLI_OK && !to->direct && c->file.stale) {
        rename_stale(c);
    }
    return output_close(to, fd, rv == CLI_OK) || rv != CLI_OK ? rv : CLI_FAILED;
}

static void print_created(const struct creation *c, const char *path)
{
    char size[32];
    if (c->file.stale) {
        (void)fprintf(stderr,
                      "tessera: warning: the backup in %s may be stale, because this host has no "
                      "quorum, or another host has taken over. %s\n",
                      c->file.to.path,
                      c->diverted ? "The named file keeps its earlier backup"
                                  : "No current backup was deleted for it");
    }
    if (c->file.to.standard) {
        return; /* nothing but the backup goes there */
    }
    if (c->cli->json) {
        json_auto_t *out =
            json_pack("{s:s,s:I,s:b,s:b}", "file", path, "bytes", (json_int_t)c->file.bytes,
                      "secrets", c->file.secrets, "stale", c->file.stale);
        print_json(out);
    } else if (!c->cli->quiet) {
        format_bytes(c->file.bytes, size);
        (void)printf("%s: %s, without image data (--data includes it)\n", path, size);
    }
}

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* Only the last part of the path is created, and the user is told even with --quiet: a missing
 * directory may mean that a disk is not mounted. */
static bool make_directory(const char *path)
{
    char parent[USER_FILE_ROOM + 4];
    if (mkdir(path, 0700) != 0) {
        int error = errno;
        if (is_directory(path)) {
            return true;
        }
        (void)fprintf(stderr, "tessera: the directory %s cannot be created: %s\n", path,
                      strerror(error));
        return false;
    }
    (void)fprintf(stderr, "tessera: created the directory %s\n", path);
    (void)snprintf(parent, sizeof(parent), "%s/..", path);
    int rv = fs_sync_dir(fs_real(), parent);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s cannot be synced: %s\n", parent, err_text(rv));
    }
    return rv == 0;
}

/* Whether @target is a directory, or is missing and can only be meant as one. */
static bool means_directory(const char *target, bool keeps)
{
    if (target[0] == '\0' || user_file_is_standard(target)) {
        return false;
    }
    return is_directory(target) ||
           (access(target, F_OK) != 0 && (keeps || target[strlen(target) - 1] == '/'));
}

static int create_with_data(struct creation *c, const char *target, bool init,
                            struct run_report *run)
{
    int rv = cli_connect(c->cli);
    if (rv != CLI_OK) {
        return rv;
    }
    bool is_new = !backup_dir_is(target);
    bool vanished = is_new && dir_report_had_backup(c->cli, run->subject);
    if (init && vanished) {
        (void)fprintf(stderr,
                      "tessera: warning: %s had backups, which are not there now. If their disk is "
                      "not mounted, this one goes to the wrong disk\n",
                      target);
    }
    if (init && !make_directory(target)) {
        return CLI_FAILED;
    }
    run_report_begin(&c->cli->conn, run);
    struct backup_data job = {.file = &c->file, .prune = &c->prune, .path = target, .init = init};
    int code = backup_data_create(&job);
    if (job.durable) {
        data_report_print(c->cli, &job);
    }
    data_report_end(c->cli, &job, run, code);
    backup_data_free(&job);
    if (code != 0 && is_new && !init && !vanished) {
        (void)fputs("tessera: to make a new directory of backups, add --init\n", stderr);
    }
    return cli_exit_code(code);
}

static int write_and_prune(struct creation *c, const char *target)
{
    char path[USER_FILE_ROOM];
    if (c->in_folder && !make_directory(target)) {
        return CLI_FAILED;
    }
    if (c->in_folder) {
        backup_folder_reserve(target, path);
        c->file.folder = target;
        c->file.metadata_only = true;
    }
    int rv = write_backup(c, c->in_folder ? path : target);
    if (rv != CLI_OK) {
        return rv;
    }
    if (c->in_folder) {
        backup_folder_tidy(target);
    }
    bool pruned = backup_prune_run(&c->prune, target, c->file.to.path, NULL);
    print_created(c, c->in_folder || c->diverted ? c->file.to.path : target);
    if (c->diverted) {
        return CLI_UNAVAILABLE;
    }
    return pruned ? CLI_OK : CLI_FAILED;
}

/* A directory that had backups is not created again. A file may be moved away after each run. */
static bool refuse_vanished(const struct creation *c, const char *target,
                            const struct run_report *run)
{
    bool vanished =
        !user_file_is_standard(target) && access(target, F_OK) != 0 && errno == ENOENT &&
        (c->in_folder
             ? dir_report_had_backup(c->cli, run->subject)
             : run->every_ms > 0 && dir_report_has_fact(c->cli, run->subject, "directory"));
    if (vanished) {
        (void)fprintf(stderr,
                      "tessera: the directory %s had backups, but is missing now. Perhaps its disk "
                      "is not mounted. To begin anew there, create the directory with mkdir\n",
                      target);
    }
    return vanished;
}

static bool is_mount_point(const char *path)
{
    struct mount found;
    char_auto_t *real = realpath(path, NULL);
    return real != NULL && mounts_find(real, &found) == 0 && strcmp(found.path, real) == 0;
}

static int stop_at_backup(void *arg, const char *name, bool is_dir)
{
    (void)arg;
    return !is_dir && backup_folder_is_backup(name);
}

/* A mount point is still there without its disk. Other directories may be emptied after each run.
 */
static bool refuse_unmounted(const struct creation *c, const char *target,
                             const struct run_report *run)
{
    bool unmounted = run->every_ms > 0 && is_directory(target) && !is_mount_point(target) &&
                     fs_list(fs_real(), target, stop_at_backup, NULL) == 0 &&
                     dir_report_has_fact(c->cli, run->subject, "mount_point");
    if (unmounted) {
        (void)fprintf(stderr,
                      "tessera: the disk that had the backups at %s is not mounted. To begin anew "
                      "without that disk, run this command once without --every\n",
                      target);
    }
    return unmounted;
}

/* Such a backup is reported only if it has a schedule, so that it hides no failed one with data. */
static int create_without_data(struct creation *c, const char *target, struct run_report *run)
{
    char parent[USER_FILE_ROOM];
    bool inside = !is_directory(target) && backup_dir_holds(target, parent);
    if (inside || backup_dir_is(target)) {
        (void)fprintf(stderr, "tessera: %s holds backups with image data, so it needs --data\n",
                      inside ? parent : target);
        return CLI_FAILED;
    }
    bool keeps = retention_is_set(&c->prune.retention);
    c->in_folder = means_directory(target, keeps);
    if (keeps && !c->in_folder) {
        (void)fprintf(stderr, "tessera: --keep needs a directory, but %s is not one\n", target);
        return CLI_FAILED;
    }
    if (!c->in_folder && strlen(target) >= USER_FILE_ROOM) {
        return CLI_USAGE;
    }
    int rv = cli_connect(c->cli);
    if (rv != CLI_OK) {
        return rv;
    }
    bool vanished = refuse_vanished(c, target, run);
    bool unmounted = refuse_unmounted(c, target, run);
    run_report_begin(&c->cli->conn, run);
    rv = vanished || unmounted ? CLI_FAILED : write_and_prune(c, target);
    if (rv == CLI_OK && !c->file.to.direct) {
        run_report_count(run,
                         (struct unprotected){.reason = "no_data",
                                              .images = c->file.images,
                                              .why = "a backup without --data has no image data",
                                              .expected = true});
        backup_prune_report(&c->prune, run);
    }
    if (run->every_ms > 0) {
        const char *cause = vanished ? "the directory is missing; perhaps its disk is not mounted"
                            : unmounted    ? "its disk is not mounted"
                            : rv != CLI_OK ? "the command's output has the cause"
                                           : NULL;
        json_t *facts = c->in_folder || vanished ? json_pack("{s:i}", "directory", 1) : NULL;
        if (facts != NULL && (unmounted || is_mount_point(target))) {
            (void)json_set_int(facts, "mount_point", 1);
        }
        run_report_end(&c->cli->conn, run, c->file.stale ? "the backup may be stale" : cause,
                       facts);
    }
    return rv;
}

/* Standard output stays one line, which names the new backup. */
static void tell_deleted(const struct backup_prune *prune, const char *file)
{
    char name[600];
    (void)prune;
    (void)fprintf(stderr, "tessera: deleted the old backup %s\n",
                  quote_log(file, name, sizeof(name)));
}

int cmd_backup_create(struct cli *cli)
{
    struct creation c = {.cli = cli,
                         .file = {.conn = &cli->conn, .secrets = cli_flag(cli, "--with-secrets")}};
    struct run_report run = {.kind = "backup"};
    bool data = cli_flag(cli, "--data"), init = cli_flag(cli, "--init");
    char subject[USER_FILE_ROOM];
    if (!cmd_backup_take_rules(cli, &c.prune) || !cli_take_interval(cli, &run) || cli->argc != 1) {
        return CLI_USAGE;
    }
    if (cli_needs(init && !data, "--init", "--data")) {
        return CLI_USAGE;
    }
    const char *target = cli->argv[0];
    c.prune.tell = cli->quiet ? NULL : tell_deleted;
    run.subject = run_report_path(target, subject);
    return data ? create_with_data(&c, target, init, &run) : create_without_data(&c, target, &run);
}

/* --- show ----------------------------------------------------------------------------------- */

/* The file may come from anywhere, so its texts must not steer the terminal. */
static void print_fact(const char *label, const json_t *value)
{
    char quoted[1024];
    char_auto_t *text = json_is_string(value) || value == NULL ? NULL : json_text(value, NULL);
    const char *plain = json_is_boolean(value)  ? (json_is_true(value) ? "yes" : "no")
                        : json_is_null(value)   ? "not recorded"
                        : json_is_string(value) ? json_string_value(value)
                                                : text;
    if (plain != NULL) {
        (void)printf("%-12s", quote_log(label, quoted, sizeof(quoted)));
        (void)printf(" %s\n", quote_log(plain, quoted, sizeof(quoted)));
    }
}

static void print_facts(json_t *facts)
{
    static const char *const rows[][2] = {
        {"cluster", "name"},      {"cluster id", "cluster_id"}, {"made at", "made_at"},
        {"index", "index"},       {"version", "version"},       {"secrets", "secrets"},
        {"stale", "stale"},       {"hosts", "hosts"},           {"users", "users"},
        {"projects", "projects"}, {"images", "images"},         {"deleted", "deleted_images"}};
    char size[32];
    for (size_t i = 0; i < array_len(rows); i++) {
        print_fact(rows[i][0], json_object_get(facts, rows[i][1]));
    }
    if (json_bool(facts, "whole", false)) {
        format_bytes(json_int(facts, "image_bytes", 0), size);
        (void)printf("%-12s %s (not in this file)\n", "image data", size);
    }
    if (json_str(facts, "generation") != NULL) {
        print_fact("generation", json_object_get(facts, "generation"));
    }
    if (json_bool(facts, "drill", false)) {
        print_fact("drill", json_true());
    }
    print_fact("whole", json_object_get(facts, "whole"));
}

int cmd_backup_show(struct cli *cli)
{
    char path[40];
    struct err err = {0};
    json_auto_t *facts = NULL;
    int64_t size = 0;
    const char *image = cli_option(cli, "--image");
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    if (is_directory(cli->argv[0])) {
        return image != NULL ? cmd_backup_show_image(cli, image) : cmd_backup_show_directory(cli);
    }
    if (cli_needs(image != NULL, "--image", "a directory of backups")) {
        return CLI_USAGE;
    }
    int fd = user_file_read(cli->argv[0], &size);
    if (fd < 0) {
        return CLI_FAILED;
    }
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    int rv = size < 0
                 ? err_set(&err, TSR_EINVAL, "this is not a regular file: save it in one first")
                 : backup_facts(fs_real(), path, &facts, &err);
    (void)close(fd);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", cli->argv[0], err.msg);
    }
    if (facts != NULL && cli->json) {
        (void)json_set_int(facts, "bytes", size);
        (void)json_set_str(facts, "error", rv != 0 ? err.msg : NULL);
        print_json(facts);
    } else if (facts != NULL && !cli->quiet && rv != TSR_EINVAL) {
        print_facts(facts);
    }
    return rv == 0 ? CLI_OK : CLI_FAILED;
}
