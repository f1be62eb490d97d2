/* tessera backup create | show. A backup gets its name only after it was synced and read back
 * whole, and only its owner can read it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/backup_facts.h"
#include "cli/backup/backup_folder.h"
#include "cli/terminal/interrupt.h"
#include "cli/transfer/transfer.h"
#include "cli/backup/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { KEEP_MAX = 10000 };

/* --- create --------------------------------------------------------------------------------- */

struct creation {
    struct cli *cli;
    struct output to;
    bool in_folder, secrets, stale;
    bool diverted; /* the named file has a current backup, so the stale one is beside it */
    int64_t bytes;
};

/* An older host says only in its reply that a backup may be stale. */
static int mark_stale(struct creation *c)
{
    char copy[USER_FILE_ROOM + 16];
    (void)snprintf(copy, sizeof(copy), "%s.head", c->to.part);
    int rv = backup_facts_copy_as_stale(fs_real(), c->to.part, copy, &c->bytes);
    if (rv == 0) {
        rv = fs_rename(fs_real(), copy, c->to.part);
    }
    if (rv != 0) {
        (void)unlink(copy);
    }
    return rv;
}

/* Reads the part from the disk, not from the page cache. One of a newer format cannot be checked,
 * and `--keep` then deletes nothing. */
static bool read_back(struct creation *c, int fd)
{
    struct err err = {0};
    json_auto_t *facts = NULL;
    if (fdatasync(fd) != 0 && errno != EINVAL && errno != ENOTSUP) {
        (void)fprintf(stderr, "tessera: %s: %s\n", c->to.path, strerror(errno));
        return false;
    }
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    int rv = backup_facts(fs_real(), c->to.part, &facts, &err);
    bool marked = json_bool(facts, "stale", false);
    if (rv == 0 && c->stale && !marked && (rv = mark_stale(c)) != 0) {
        (void)err_set(&err, rv, "its header cannot be written: %s", err_text(rv));
    }
    c->stale = c->stale || marked;
    if (rv != 0 && rv != TSR_ENOTSUP) {
        (void)fprintf(stderr, "tessera: %s was not written: %s\n", c->to.path, err.msg);
    }
    return rv == 0 || rv == TSR_ENOTSUP;
}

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
        backup_folder_stale_name(c->to.path);
    } else if (may_be_current(c->to.path)) {
        size_t size = strlen(c->to.path); /* the kernel took it with ".part" */
        (void)str_copy(c->to.path + size, sizeof(c->to.path) - size, ".stale");
        c->diverted = true;
    }
}

static int write_backup(struct creation *c, const char *path)
{
    struct cli *cli = c->cli;
    char url[700];
    (void)snprintf(url, sizeof(url), "%s/v1/backup%s", cli->base,
                   c->secrets ? "?secrets=true" : "");
    int fd = output_find(&c->to, path) ? output_open(&c->to, 0600) : -1;
    if (fd < 0) {
        return CLI_FAILED;
    }
    interrupt_catch();
    cli->told_age = true; /* the warning about a stale backup says more */
    int rv = cli_receive(cli, url, fd, c->to.path, &c->bytes);
    c->stale = cli->stale;
    if (rv == CLI_OK && cli->removed) { /* an older host sends a backup all the same */
        (void)fputs("tessera: this host was removed from the cluster, so what it knows is out of "
                    "date: make the backup on another host\n",
                    stderr);
        rv = CLI_UNAVAILABLE;
    }
    if (rv == CLI_OK && !c->to.direct && !read_back(c, fd)) {
        rv = CLI_FAILED;
    }
    if (rv == CLI_OK && !c->to.direct && c->stale) {
        rename_stale(c);
    }
    return output_close(&c->to, fd, rv == CLI_OK) || rv != CLI_OK ? rv : CLI_FAILED;
}

static void print_created(const struct creation *c, const char *path)
{
    char size[32];
    if (c->stale) {
        (void)fprintf(stderr,
                      "tessera: warning: the backup in %s may be stale, because this host has no "
                      "quorum. %s\n",
                      c->to.path,
                      c->diverted ? "The named file keeps its earlier backup"
                                  : "No current backup was deleted for it");
    }
    if (c->to.standard) {
        return; /* nothing but the backup goes there */
    }
    if (c->cli->json) {
        json_auto_t *out =
            json_pack("{s:s,s:I,s:b,s:b}", "file", path, "bytes", (json_int_t)c->bytes, "secrets",
                      c->secrets, "stale", c->stale);
        print_json(out);
    } else if (!c->cli->quiet) {
        format_bytes(c->bytes, size);
        (void)printf("%s: %s\n", path, size);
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

int cmd_backup_create(struct cli *cli)
{
    const char *keep = cli_option(cli, "--keep");
    struct creation c = {.cli = cli, .secrets = cli_flag(cli, "--with-secrets")};
    char path[USER_FILE_ROOM];
    int64_t count = 0;
    if (cli->argc != 1 || (keep != NULL && str_to_i64(keep, 1, KEEP_MAX, &count) != 0)) {
        return CLI_USAGE;
    }
    const char *target = cli->argv[0];
    c.in_folder = means_directory(target, keep != NULL);
    if (keep != NULL && !c.in_folder) {
        (void)fprintf(stderr, "tessera: --keep needs a directory, but %s is not one\n", target);
        return CLI_FAILED;
    }
    if (!c.in_folder && !str_copy(path, sizeof(path), target)) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv == CLI_OK && c.in_folder) {
        if (!make_directory(target)) {
            return CLI_FAILED;
        }
        backup_folder_reserve(target, path);
    }
    if (rv != CLI_OK || (rv = write_backup(&c, path)) != CLI_OK) {
        return rv;
    }
    if (c.in_folder) {
        backup_folder_tidy(target);
    }
    bool pruned = keep == NULL || backup_folder_prune(target, c.to.path, (size_t)count);
    print_created(&c, c.in_folder || c.diverted ? c.to.path : path);
    return c.diverted ? CLI_UNAVAILABLE : pruned ? CLI_OK : CLI_FAILED;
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
        {"projects", "projects"}, {"images", "images"}};
    char size[32];
    for (size_t i = 0; i < array_len(rows); i++) {
        print_fact(rows[i][0], json_object_get(facts, rows[i][1]));
    }
    if (json_bool(facts, "whole", false)) {
        format_bytes(json_int(facts, "image_bytes", 0), size);
        (void)printf("%-12s %s (not in the backup)\n", "image data", size);
    }
    if (json_str(facts, "generation") != NULL) {
        print_fact("generation", json_object_get(facts, "generation"));
    }
    print_fact("whole", json_object_get(facts, "whole"));
}

int cmd_backup_show(struct cli *cli)
{
    char path[40];
    struct err err = {0};
    json_auto_t *facts = NULL;
    int64_t size = 0;
    if (cli->argc != 1) {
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
