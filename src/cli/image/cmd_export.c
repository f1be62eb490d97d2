/* tessera image export: an image with all that is known of it, as a directory of two files, to be
 * carried to another cluster: image.json (the image as the API shows it, and its members) and
 * data. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/transfer/download.h"
#include "cli/image/commands.h"
#include "cli/image/images.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/fs.h"

enum { PATH_ROOM = 4096 };

static int read_members(struct cli *cli, const char *id, json_t *image)
{
    char path[600];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.255s/members", id);
    if (strcmp(json_str_or(image, "visibility", ""), "shared") != 0) {
        return CLI_OK;
    }
    int rv = cli_call(cli, "GET", path, NULL, &answer);
    if (rv == CLI_OK) {
        json_object_set(image, "members", json_arr(answer, "members"));
    }
    return rv;
}

/* Only administrators know it. For others the image gets as many as all have. */
static void read_replicas(struct cli *cli, const char *id, json_t *image)
{
    char path[600];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/replicas", id);
    if (cli_try(cli, "GET", path, NULL, &answer) == 200 &&
        json_int(answer, "replicas_wanted", 0) > 0) {
        (void)json_object_set(image, "replicas_wanted", json_object_get(answer, "replicas_wanted"));
    }
}

static int write_data(struct cli *cli, const char *dir, const json_t *image)
{
    char part[PATH_ROOM], path[PATH_ROOM];
    (void)snprintf(path, sizeof(path), "%.4000s/data", dir);
    (void)snprintf(part, sizeof(part), "%.4000s/data.part", dir);
    int rv = cli_download_part(cli, image, part);
    if (rv == CLI_OK && rename(part, path) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, strerror(errno));
        (void)unlink(part);
        rv = CLI_FAILED;
    }
    return rv;
}

static int write_record(const char *dir, json_t *image)
{
    char path[PATH_ROOM];
    (void)snprintf(path, sizeof(path), "%.4000s/image.json", dir);
    char_auto_t *text = json_dumps(image, JSON_INDENT(2) | JSON_SORT_KEYS);
    int rv = text == NULL ? TSR_ENOMEM : fs_write_file(fs_real(), path, text, strlen(text));
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, err_text(rv));
    }
    return rv == 0 ? CLI_OK : CLI_FAILED;
}

/* Whether the directory is empty, or has only the part of the data that an interrupted export left.
 * A new file system has lost+found. Prints why not. */
static bool is_usable(const char *dir)
{
    DIR *list = access(dir, W_OK) == 0 ? opendir(dir) : NULL;
    const struct dirent *entry;
    bool empty = true;
    if (list == NULL) {
        (void)fprintf(stderr, "tessera: %s: %s\n", dir, strerror(errno));
        return false;
    }
    while (empty && (entry = readdir(list)) != NULL) {
        empty = entry->d_name[0] == '.' || strcmp(entry->d_name, "data.part") == 0 ||
                strcmp(entry->d_name, "lost+found") == 0;
    }
    (void)closedir(list);
    if (!empty) {
        (void)fprintf(stderr, "tessera: %s exists, and is not empty\n", dir);
    }
    return empty;
}

static int export_to(struct cli *cli, const char *dir)
{
    json_auto_t *image = NULL;
    int rv = cli_connect(cli);
    if (rv != CLI_OK || (rv = images_read(cli, cli->argv[0], &image)) != CLI_OK) {
        return rv;
    }
    const char *id = json_str_or(image, "id", "");
    if ((rv = read_members(cli, id, image)) != CLI_OK) {
        return rv;
    }
    read_replicas(cli, id, image);
    bool has_data = json_is_integer(json_object_get(image, "size"));
    if (has_data && (rv = write_data(cli, dir, image)) != CLI_OK) {
        return rv;
    }
    return write_record(dir, image);
}

int cmd_image_export(struct cli *cli)
{
    if (cli->argc != 2) {
        return CLI_USAGE;
    }
    const char *dir = cli->argv[1];
    bool made = mkdir(dir, 0777) == 0;
    if (!made && errno != EEXIST) {
        (void)fprintf(stderr, "tessera: %s: %s\n", dir, strerror(errno));
        return CLI_FAILED;
    }
    if (!made && !is_usable(dir)) {
        return CLI_FAILED;
    }
    int rv = export_to(cli, dir);
    if (rv != CLI_OK && made) {
        (void)rmdir(dir); /* if nothing is in it */
    }
    return rv;
}
