/* tessera image download: chooses where the data goes, and protects what is there. The transfer
 * itself is in transfer/download.c, and that of --salvage in transfer/extract.c. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cli/change.h"
#include "cli/image/salvage_report.h"
#include "cli/image/commands.h"
#include "cli/image/images.h"
#include "client/transfer/download.h"
#include "tessera/client/user_file.h"

static int say_failure(const struct err *err)
{
    (void)fprintf(stderr, "tessera: %s\n", err->msg);
    return cli_exit_code(err->code);
}

static int write_salvage(struct extract *salvage, const struct output *to, int fd)
{
    struct err err = {0};
    return extract_write(salvage, to, fd, &err) == 0 ? CLI_OK : say_failure(&err);
}

/* --- into a file ---------------------------------------------------------------------------- */

/* QEMU locks the disks of a running guest, which would go on writing to a file without a name. */
static bool refuse_locked(const char *path)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool locked = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (locked) {
        (void)fprintf(
            stderr,
            "tessera: %s is in use: another program, such as a running guest, has locked it\n",
            path);
    }
    return locked;
}

/* Returns false if the old file has the attribute, and the new one did not get it. */
static bool copy_attribute(const char *from, int to, const char *name)
{
    static char value[65536]; /* the limit of Linux */
    ssize_t size = getxattr(from, name, value, sizeof(value));
    return size < 0 || fsetxattr(to, name, value, (size_t)size, 0) == 0;
}

/* Gives the new file the owner and permissions of the old one, as far as we may. What the old group
 * could do is never given to another group. */
static void inherit_access(const struct output *to, const struct stat *old)
{
    int fd = open(to->part, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return; /* it stays private */
    }
    bool same_group =
        fchown(fd, old->st_uid, old->st_gid) == 0 || fchown(fd, (uid_t)-1, old->st_gid) == 0;
    bool same_list = copy_attribute(to->path, fd, "system.posix_acl_access");
    mode_t like_others = (old->st_mode & 0707) | (old->st_mode & 07) << 3;
    (void)copy_attribute(to->path, fd, "security.selinux");
    (void)fchmod(fd, same_group && same_list ? old->st_mode & 0777 : like_others);
    (void)close(fd);
}

static int salvage_to_part(struct extract *salvage, const struct output *to)
{
    int fd = output_open(to, 0600);
    if (fd < 0) {
        return CLI_FAILED;
    }
    int rv = write_salvage(salvage, to, fd);
    if (rv == CLI_OK && fsync(fd) != 0) {
        user_file_complain(to->path, errno);
        rv = CLI_FAILED;
    }
    if (rv != CLI_OK) {
        (void)unlink(to->part);
    }
    (void)close(fd);
    return rv;
}

/* @salvage is NULL for an ordinary download, here and in into_stream. */
static int into_file(struct cli *cli, const json_t *image, struct extract *salvage,
                     const struct output *to)
{
    struct stat old;
    bool replaces = stat(to->path, &old) == 0;
    if (refuse_locked(to->path)) {
        return CLI_FAILED;
    }
    if (replaces) {
        (void)umask(077); /* the old file may be private */
    }
    int rv = salvage != NULL ? salvage_to_part(salvage, to)
                             : cli_exit_code(download_to_part(&cli->conn, image, to->part));
    if (rv != CLI_OK) {
        return rv;
    }
    if (refuse_locked(to->path)) { /* a guest was started meanwhile */
        return CLI_FAILED;
    }
    if (replaces) {
        inherit_access(to, &old);
    }
    return output_name(to) ? CLI_OK : CLI_FAILED;
}

/* --- into a device or a pipe ---------------------------------------------------------------- */

static int check_disk(struct cli *cli, int fd, const struct output *to, const json_t *image,
                      bool yes)
{
    const char *format = json_str_or(image, "disk_format", "raw");
    off_t at = lseek(fd, 0, SEEK_CUR), end = lseek(fd, 0, SEEK_END);
    if (at < 0 || end < 0 || lseek(fd, at, SEEK_SET) != at) {
        (void)fprintf(stderr, "tessera: %s: %s\n", to->path, strerror(errno));
        return CLI_FAILED;
    }
    if (end - at < json_int(image, "size", 0)) {
        (void)fprintf(stderr,
                      "tessera: %s is too small: it holds %lld bytes, and the image has %lld. "
                      "Nothing was written\n",
                      to->path, (long long)(end - at), (long long)json_int(image, "size", 0));
        return CLI_FAILED;
    }
    if (!to->standard && refuse_locked(to->path)) {
        return CLI_FAILED;
    }
    if (strcmp(format, "raw") != 0 && strcmp(format, "iso") != 0 && strcmp(format, "gpt") != 0) {
        (void)fprintf(
            stderr,
            "tessera: warning: the image is written as %s, and not converted to a raw disk\n",
            format);
    }
    change_auto_t c = {.cli = cli, .yes = yes || to->standard};
    change_question(&c, CHANGE_ASKS_PERSON, "This overwrites the data on %s with image %s (%s).",
                    to->path, json_str_or(image, "name", "-"), json_str_or(image, "id", ""));
    return change_ask(&c);
}

static int into_stream(struct cli *cli, const json_t *image, struct extract *salvage,
                       const struct output *to, bool yes)
{
    struct stat st;
    int fd = output_open(to, 0);
    if (fd < 0) {
        return CLI_FAILED;
    }
    bool disk = fstat(fd, &st) == 0 && S_ISBLK(st.st_mode);
    int rv = disk ? check_disk(cli, fd, to, image, yes) : CLI_OK;
    if (isatty(fd) == 1) {
        (void)fputs("tessera: image data would garble the terminal. Use --file FILE, or redirect "
                    "the output\n",
                    stderr);
        rv = CLI_USAGE;
    }
    if (rv == CLI_OK) {
        rv = salvage != NULL ? write_salvage(salvage, to, fd)
                             : cli_exit_code(download_to_stream(&cli->conn, image, fd, to->path));
        if (rv != CLI_OK && disk) {
            (void)fprintf(stderr, "tessera: %s may be partly overwritten\n", to->path);
        }
    }
    return output_close(to, fd, rv == CLI_OK) || rv != CLI_OK ? rv : CLI_FAILED;
}

/* --- the command ---------------------------------------------------------------------------- */

static bool holds_data(const struct output *to)
{
    struct stat st;
    int rv = to->standard ? fstat(STDOUT_FILENO, &st) : stat(to->path, &st);
    return rv == 0 && (S_ISBLK(st.st_mode) || (S_ISREG(st.st_mode) && st.st_size > 0));
}

static int salvage_image(struct cli *cli, const json_t *image, const struct output *to, bool yes)
{
    struct site site;
    struct err err = {0};
    connection_site(&site, &cli->conn);
    site_link_auto_t link = site_link_new(&site);
    struct extract x __attribute__((cleanup(extract_close))) = {.image = image, .salvages = true};
    int rv = extract_open_cluster(&x, &link, &err);
    if (rv == TSR_EFORBIDDEN) {
        (void)err_wrap(&err, rv, "--salvage is for administrators");
    }
    if (rv != 0) {
        return say_failure(&err);
    }
    if (x.all_lost && holds_data(to)) {
        (void)fprintf(stderr, "tessera: nothing can be saved, so %s stays as it is: %s\n", to->path,
                      x.cause.msg);
        return CLI_FAILED;
    }
    rv = to->direct ? into_stream(cli, image, &x, to, yes) : into_file(cli, image, &x, to);
    if (rv == CLI_OK && cli->json && !to->direct) {
        json_auto_t *result = json_pack("{s:s?}", "id", json_str(image, "id"));
        salvage_report_add(&x, result);
        print_json(result);
    }
    return rv != CLI_OK ? rv : salvage_report_print(&x);
}

int cmd_image_download(struct cli *cli)
{
    const char *file = cli_option(cli, "--file");
    bool yes = cli_flag(cli, "--yes"), salvages = cli_flag(cli, "--salvage");
    json_auto_t *image = NULL;
    struct output to;
    int rv = cli->argc == 1 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = images_read(cli, cli->argv[0], &image)) != CLI_OK) {
        return rv;
    }
    if (json_int(image, "size", -1) < 0) {
        (void)fprintf(stderr, "tessera: the image has no data\n");
        return CLI_REFUSED;
    }
    if (!output_find(&to, file != NULL ? file : "-")) {
        return CLI_FAILED;
    }
    if (salvages) {
        /* The part that an earlier download has left may have bytes that the cluster has lost. */
        (void)snprintf(to.part, sizeof(to.part), "%s.partial", to.path);
        return salvage_image(cli, image, &to, yes);
    }
    return to.direct ? into_stream(cli, image, NULL, &to, yes) : into_file(cli, image, NULL, &to);
}
