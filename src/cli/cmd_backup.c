/* tessera backup create | restore. A backup becomes visible whole or not at all, and only its owner
 * can read it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/interrupt.h"
#include "cli/transfer.h"
#include "cli/user_file.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"

enum { PATH_ROOM = 4096, KEEP_MAX = 10000 };
static const char prefix[] = "tessera-", suffix[] = ".backup", part[] = ".backup.part";

/* --- create --------------------------------------------------------------------------------- */

static int write_backup(struct cli *cli, const char *path, bool secrets, int64_t *size_out)
{
    char url[700];
    struct output to;
    (void)snprintf(url, sizeof(url), "%s/v1/backup%s", cli->base, secrets ? "?secrets=true" : "");
    int fd = output_find(&to, path) ? output_open(&to, 0600) : -1;
    if (fd < 0) {
        return CLI_FAILED;
    }
    interrupt_catch();
    int rv = cli_receive(cli, url, fd, to.path, NULL, size_out);
    return output_close(&to, fd, rv == CLI_OK) || rv != CLI_OK ? rv : CLI_FAILED;
}

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* Makes the part of a backup that nobody else has made or makes. Other errors than the name's are
 * told when it is opened. */
static bool reserve(const char *path)
{
    char name[PATH_ROOM + 8];
    (void)snprintf(name, sizeof(name), "%s.part", path);
    int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return errno != EEXIST;
    }
    (void)close(fd);
    if (access(path, F_OK) == 0) {
        (void)unlink(name);
        return false;
    }
    return true;
}

/* In a directory each has the time in its name, so that the oldest come first. Hosts with the same
 * crontab may begin in the same second: then the others wait for the next one. */
static void name_by_time(const char *dir, char out[PATH_ROOM])
{
    for (;;) {
        char when[32];
        struct tm tm;
        time_t now = time(NULL);
        (void)gmtime_r(&now, &tm);
        (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", &tm);
        (void)snprintf(out, PATH_ROOM, "%.*s/%s%s%s", PATH_ROOM - 64, dir, prefix, when, suffix);
        if (reserve(out)) {
            return;
        }
        (void)usleep(50000);
    }
}

struct names {
    const char *suffix, *made;
    char *items[KEEP_MAX];
    size_t count;
};

static int note_name(void *arg, const char *name, bool is_dir)
{
    struct names *n = arg;
    size_t size = strlen(name), end = strlen(n->suffix);
    if (!is_dir && n->count < KEEP_MAX && strcmp(name, n->made) != 0 && str_starts(name, prefix) &&
        size > end && strcmp(name + size - end, n->suffix) == 0) {
        n->items[n->count++] = strdup(name);
    }
    return 0;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Calls @remove for all backups of a directory but the newest, or for other files with @end. The
 * one that was just @made stays and does not count: clocks that were wrong may have put any time
 * into the names. */
static void remove_old(const char *dir, const char *made, const char *end, size_t keep,
                       void (*remove)(const char *))
{
    struct names *n = calloc(1, sizeof(*n));
    char path[PATH_ROOM];
    if (n == NULL) {
        return;
    }
    n->suffix = end;
    n->made = strrchr(made, '/') + 1;
    (void)fs_list(fs_real(), dir, note_name, n);
    qsort(n->items, n->count, sizeof(n->items[0]), by_name);
    for (size_t i = 0; i < n->count; i++) {
        (void)snprintf(path, sizeof(path), "%.*s/%.255s", PATH_ROOM - 300, dir, n->items[i]);
        if (i + keep < n->count) {
            remove(path);
        }
        free(n->items[i]);
    }
    free(n);
}

static void remove_backup(const char *path)
{
    (void)unlink(path);
}

int cmd_backup_create(struct cli *cli)
{
    const char *keep = cli_option(cli, "--keep");
    bool secrets = cli_flag(cli, "--with-secrets");
    char path[PATH_ROOM], size[32];
    int64_t count = 0, bytes = 0;
    if (cli->argc != 1 || (keep != NULL && str_to_i64(keep, 1, KEEP_MAX, &count) != 0)) {
        return CLI_USAGE;
    }
    const char *target = cli->argv[0];
    bool standard = user_file_is_standard(target), dir = !standard && is_directory(target);
    if (keep != NULL && !dir) {
        (void)fprintf(stderr, "tessera: --keep needs a directory, and %s is none\n", target);
        return CLI_FAILED;
    }
    if (!dir && !str_copy(path, sizeof(path), target)) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv == CLI_OK && dir) {
        name_by_time(target, path);
    }
    if (rv != CLI_OK || (rv = write_backup(cli, path, secrets, &bytes)) != CLI_OK) {
        return rv;
    }
    if (dir) {
        remove_old(target, path, part, 0, part_remove_dead);
    }
    if (keep != NULL) {
        remove_old(target, path, suffix, (size_t)count - 1, remove_backup);
    }
    format_bytes(bytes, size);
    if (standard) {
        return CLI_OK; /* nothing but the backup goes there */
    }
    if (cli->json) {
        json_t *out = json_pack("{s:s,s:I,s:b}", "file", path, "bytes", (json_int_t)bytes,
                                "secrets", secrets);
        print_json(out);
        json_decref(out);
    } else if (!cli->quiet) {
        (void)printf("%s: %s\n", path, size);
    }
    return CLI_OK;
}
