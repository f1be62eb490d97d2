/* tessera image inspect ID|FILE | --all: what an image contains, and whether it is safe. The host
 * that gets the call inspects a stored image. A local file is inspected here, by the same code. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/image/commands.h"
#include "cli/image/file_format.h"
#include "cli/image/image_patch.h"
#include "cli/image/images.h"
#include "cli/image/wrong_format.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/user_file.h"
#include "tessera/inspect.h"

/* The results of --all. */
struct tally {
    unsigned looked, found;
    bool mark;
    json_t *list; /* for -o json */
};

/* One as it is shown, or put into @list (may be NULL). Returns CLI_OK, or CLI_FAILED with findings.
 */
static int show(struct cli *cli, const char *name, json_t *found, json_t *list)
{
    struct format_offer offer = {.cli = cli};
    bool ok = json_bool(found, "ok", false);
    const char *format = json_str_or(found, "format", "?"), *is = json_str(found, "data_is");
    if (cli->json && list != NULL) {
        (void)json_array_append(list, found);
    } else if (cli->json) {
        print_json(found);
    } else if (ok && is != NULL && strcmp(format, "raw") == 0 && uuid_valid(name)) {
        char advice[160];
        wrong_format_advice(inspect_type_named(is), name, &offer, advice);
        (void)printf("%s: declared raw, but is %s; to fix it: %s\n", name, is, advice);
    } else if (ok && strcmp(json_str_or(found, "disk_format", ""), "raw") == 0 &&
               ((is != NULL && uuid_valid(name)) || inspect_raw_refuses(format))) {
        char advice[160] = "";
        if (uuid_valid(name)) { /* a stored image */
            wrong_format_advice(inspect_type_named(format), name, &offer, advice);
        }
        (void)printf("%s: declared raw, but holds %s%s%s\n", name, format,
                     advice[0] != '\0' ? "; to fix it: " : "", advice);
    } else if (ok) {
        char size[32];
        format_bytes(json_int(found, "virtual_size", -1), size);
        (void)printf("%s: %s, format %s, virtual size %s\n", name,
                     json_int(found, "missing_bytes", 0) > 0 ? "incomplete" : "ok", format, size);
        if (json_str(found, "nova") != NULL) {
            (void)printf("%s: Nova does not boot it, as %s\n", name, json_str(found, "nova"));
        }
        if (json_str(found, "warning") != NULL) {
            (void)printf("%s: %s\n", name, json_str(found, "warning"));
        }
    } else {
        (void)printf("%s: %s\n", name, json_str_or(found, "finding", "?"));
    }
    if (ok && !cli->json && json_int(found, "missing_bytes", 0) > 0) {
        char missing[MISSING_TEXT];
        wrong_format_missing_text(json_int(found, "missing_bytes", 0), missing);
        (void)printf("%s: %s, as after an interrupted download\n", name, missing);
    }
    return ok ? CLI_OK : CLI_FAILED;
}

/* --- a file --------------------------------------------------------------------------------- */

/* Opens a regular file. -1, with the reason in @err. */
static int open_file(const char *path, uint64_t *size_out, struct err *err)
{
    struct stat st = {0};
    int fd = user_file_open(path, O_RDONLY | O_NONBLOCK);
    const char *why = fd < 0 && errno == ENOENT
                          ? "No such file (a stored image is inspected by its ID)"
                      : fd < 0 || fstat(fd, &st) != 0 ? strerror(errno)
                      : S_ISDIR(st.st_mode)           ? strerror(EISDIR)
                      : !S_ISREG(st.st_mode)          ? "it is not a regular file"
                                                      : NULL;
    *size_out = (uint64_t)st.st_size;
    if (why != NULL) {
        (void)err_set(err, TSR_EIO, "%s", why);
        if (fd >= 0) {
            (void)close(fd);
        }
        return -1;
    }
    return fd;
}

static int inspect_file(struct cli *cli, const char *path, const char *format)
{
    struct err err = {0};
    char doubt[DOUBT_TEXT] = "";
    uint64_t size;
    int64_t virtual_size = -1;
    int fd = open_file(path, &size, &err);
    struct inspect *i = tsr_need(inspect_new(format, "bare"));
    int rv = fd >= 0 ? file_format_inspect(FILE_VIEW_OF(fd), size, i, &err) : TSR_EIO;
    if (rv == 0) {
        rv = inspect_finish(i, size, &virtual_size, &err);
    }
    if (rv == 0 && strcmp(inspect_found_name(i), "raw") == 0) {
        file_format_doubt(fd, size, inspect_found_other(i), doubt);
    }
    if (rv == 0 || rv == TSR_EMEDIA) {
        const struct inspect_verdict *v = inspect_verdict(i);
        json_auto_t *found =
            json_pack("{s:s, s:s?, s:I, s:o, s:s, s:b, s:s?, s:s?, s:s?, s:b, s:I, s:s?}", "file",
                      path, "disk_format", format, "size", (json_int_t)size, "virtual_size",
                      virtual_size >= 0 ? json_integer((json_int_t)virtual_size) : json_null(),
                      "format", inspect_found_name(i), "ok", rv == 0, "finding",
                      rv != 0 ? err.msg : NULL, "nova", inspect_nova(i), "warning",
                      doubt[0] != '\0' ? doubt : NULL, "cut_off", v->missing_bytes > 0,
                      "missing_bytes", (json_int_t)v->missing_bytes, "data_is", v->data_is.name);
        rv = show(cli, path, found, NULL);
    } else {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, err.msg);
        rv = CLI_FAILED;
    }
    inspect_free(i);
    if (fd >= 0) {
        (void)close(fd);
    }
    return rv;
}

/* --- stored images -------------------------------------------------------------------------- */

static void mark_add(json_t *changes, const json_t *image, const char *path, const char *value)
{
    if (value != NULL && strcmp(json_str_or(image, path + 1, ""), value) != 0) {
        (void)json_array_append_new(
            changes, json_pack("{s:s, s:s, s:s}", "op", "add", "path", path, "value", value));
    }
}

/* Gives the image the marks that an upload would give it today. */
static int mark_stored(struct cli *cli, const char *id, const json_t *found)
{
    char path[600], missing[24];
    json_auto_t *image = NULL;
    int64_t bytes = json_int(found, "missing_bytes", 0);
    (void)snprintf(path, sizeof(path), "/v2/images/%.255s", id);
    (void)snprintf(missing, sizeof(missing), "%lld", (long long)bytes);
    int rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv != CLI_OK) {
        return rv;
    }
    json_t *changes = json_array();
    mark_add(changes, image, "/tessera_data_is", json_str(found, "data_is"));
    mark_add(changes, image, "/tessera_missing_bytes", bytes > 0 ? missing : NULL);
    mark_add(changes, image, "/tessera_unbootable", json_str(found, "nova"));
    return image_patch_send(cli, id, changes, "the image could not be marked");
}

static int inspect_stored(struct cli *cli, const char *id, bool mark, json_t *list)
{
    char path[600];
    json_auto_t *found = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/inspect", id);
    int rv = cli_call(cli, "GET", path, NULL, &found);
    if (rv == CLI_OK) {
        int marked = mark ? mark_stored(cli, id, found) : CLI_OK;
        rv = show(cli, id, found, list);
        rv = marked != CLI_OK ? marked : rv;
    }
    return rv;
}

/* Continues after a finding; the exit code then says that there was one. */
static int inspect_one(struct cli *cli, const json_t *image, void *arg)
{
    struct tally *t = arg;
    int rv = inspect_stored(cli, json_str_or(image, "id", ""), t->mark, t->list);
    if (rv == CLI_UNAVAILABLE || rv == CLI_REFUSED) {
        return rv;
    }
    t->looked++;
    t->found += rv != CLI_OK;
    return CLI_OK;
}

static int inspect_all(struct cli *cli, bool mark)
{
    struct tally t = {.mark = mark, .list = json_array()};
    int rv = cli_each_image(cli, inspect_one, &t);
    if (cli->json) {
        print_json(t.list);
    } else if (rv == CLI_OK) {
        char images[COUNT_TEXT];
        (void)printf("%s inspected, %u with a finding\n", str_count(images, t.looked, "image"),
                     t.found);
    }
    json_decref(t.list);
    return rv != CLI_OK ? rv : t.found > 0 ? CLI_FAILED : CLI_OK;
}

int cmd_image_inspect(struct cli *cli)
{
    const char *format = cli_option(cli, "--disk-format");
    bool all = cli_flag(cli, "--all"), mark = cli_flag(cli, "--mark");
    const char *word = cli->argc == 1 ? cli->argv[0] : "";
    bool id_part = images_may_be_id_part(word) && access(word, F_OK) != 0;
    bool is_file = !all && !id_part && !uuid_valid(word);
    if (cli->argc != (all ? 0 : 1) || (mark && is_file)) {
        return CLI_USAGE;
    }
    if (is_file) {
        return inspect_file(cli, cli->argv[0], format);
    }
    int rv = cli_connect(cli);
    if (rv == CLI_OK && id_part) {
        rv = cli_take_image(cli);
    }
    if (rv != CLI_OK) {
        return rv;
    }
    return all ? inspect_all(cli, mark) : inspect_stored(cli, cli->argv[0], mark, NULL);
}
