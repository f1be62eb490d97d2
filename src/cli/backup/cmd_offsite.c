/* tessera backup offsite: guards the operator's program that copies a directory of backups, and
 * tells the status how it went. */
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/backup/commands.h"
#include "cli/backup/dir_report.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/time_zone.h"

/* Unlike process_run, this leaves the program its environment and its terminal. It inherits the
 * @lock, so backups wait for it even if this process is killed. Returns 0 or errno. */
static int start(const struct cli *cli, char *const *argv, int lock, pid_t *pid_out)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t ignored_here;
    (void)sigemptyset(&ignored_here);
    (void)sigaddset(&ignored_here, SIGPIPE);
    (void)sigaddset(&ignored_here, SIGXFSZ);
    tsr_assert(posix_spawnattr_init(&attributes) == 0);
    (void)posix_spawnattr_setsigdefault(&attributes, &ignored_here);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    tsr_assert(posix_spawn_file_actions_init(&files) == 0);
    if (lock >= 0) {
        tsr_assert(posix_spawn_file_actions_adddup2(&files, lock, lock) == 0);
    }
    if (cli->json) {
        tsr_assert(posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO) == 0);
    }
    char **environment = time_zone_users_environment();
    int error = posix_spawnp(pid_out, argv[0], &files, &attributes, argv, environment);
    free((void *)environment);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return error;
}

/* The errors name only the program, because its arguments and its output may hold secrets. */
static int run_program(const struct cli *cli, char *const *argv, int lock, struct err *err)
{
    pid_t pid = 0;
    int status = 0, error = start(cli, argv, lock, &pid);
    if (error != 0) {
        return err_set(err, TSR_ENOENT, "%s cannot be started: %s", argv[0], strerror(error));
    }
    while (waitpid(pid, &status, 0) < 0) {
        if (errno != EINTR) {
            return err_set(err, TSR_EIO, "the result of %s is unknown: %s", argv[0],
                           strerror(errno));
        }
    }
    if (WIFSIGNALED(status)) {
        return err_set(err, TSR_EIO, "%s was ended by signal %d", argv[0], WTERMSIG(status));
    }
    if (WEXITSTATUS(status) != 0) {
        return err_set(err, TSR_EIO, "%s exited with %d, and its output says why", argv[0],
                       WEXITSTATUS(status));
    }
    return 0;
}

/* restic, tar and rsync save a symbolic link as a link, and report success. So the last argument
 * that names @dir is replaced by its real path. Returns that text for the caller to free, or NULL.
 */
static char *resolve_links(const char *dir, char **argv)
{
    char named[USER_FILE_ROOM], other[USER_FILE_ROOM], *path = NULL, **word = NULL;
    struct stat st;
    bool is_link = lstat(run_report_path(dir, named), &st) == 0 && S_ISLNK(st.st_mode);
    char_auto_t *real = realpath(dir, NULL);
    for (char **at = argv + 1; *at != NULL; at++) {
        if ((is_link || **at == '/') && strcmp(run_report_path(*at, other), named) == 0) {
            word = at;
        }
    }
    if (word == NULL && is_link) {
        (void)fprintf(stderr,
                      "tessera: warning: %s is a symbolic link. Make sure that %s follows it, or "
                      "it copies no backup\n",
                      named, argv[0]);
    }
    if (word == NULL || real == NULL || strcmp(real, named) == 0) {
        return NULL;
    }
    bool slash = (*word)[strlen(*word) - 1] == '/'; /* it has a meaning for rsync */
    if (asprintf(&path, "%s%s", real, slash ? "/" : "") < 0) {
        tsr_out_of_memory();
    }
    *word = path;
    return path;
}

static int copy(const struct cli *cli, char **argv, int64_t *lacking_out, struct err *err)
{
    backup_dir_auto_t dir = {.lock = -1};
    int rv;
    if ((rv = backup_dir_open(&dir, cli->argv[0], BACKUP_DIR_READ, err)) != 0 ||
        (rv = cmd_backup_verify_for_copy(cli, &dir, lacking_out, err)) != 0) {
        return rv;
    }
    char_auto_t *real = resolve_links(dir.path, argv);
    rv = run_program(cli, argv, dir.lock, err);
    if (dir.lock < 0) {
        return rv;
    }
    (void)flock(dir.lock, LOCK_UN); /* the program may have left a process behind, as ssh does */
    return rv != 0 ? rv : backup_dir_check_lock(&dir, err);
}

static const char *program_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

int cmd_backup_offsite(struct cli *cli)
{
    struct dir_report report = {.cli = cli, .run.kind = "offsite"};
    struct err err = {0};
    const char *name = cli_option(cli, "--name");
    if (!cli_take_interval(cli, &report.run) || cli->plain == 0 || cli->argc != cli->plain + 1) {
        return CLI_USAGE;
    }
    char **argv = tsr_need(calloc((size_t)cli->plain + 1, sizeof(*argv)));
    memcpy(argv, cli->argv + 1, (size_t)cli->plain * sizeof(*argv));
    dir_report_begin(&report, cli->argv[0], name != NULL ? name : program_name(argv[0]));
    struct unprotected partial = {
        .reason = "partial",
        .why = "the newest backup was partial. Copy again after a complete one"};
    int rv = copy(cli, argv, &partial.images, &err);
    free(argv);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s was not copied: %s\n", cli->argv[0], err.msg);
    } else {
        run_report_count(&report.run, partial);
    }
    dir_report_end(&report, rv != 0 ? err.msg : NULL, NULL);
    return rv == 0 ? CLI_OK : CLI_FAILED;
}
