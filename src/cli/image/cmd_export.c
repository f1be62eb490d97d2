/* tessera image export: an image with all that is known of it, as a directory of two files, to be
 * carried to another cluster: image.json (the image as the API shows it, and its members) and
 * data. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/commands.h"
#include "cli/image/export_folder.h"
#include "cli/image/images.h"
#include "client/transfer/download.h"
#include "client/transfer/pieces.h"
#include "tessera/model/image_status.h"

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
    if (connection_try(&cli->conn, "GET", path, NULL, &answer) == 200 &&
        json_int(answer, "replicas_wanted", 0) > 0) {
        (void)json_object_set(image, "replicas_wanted", json_object_get(answer, "replicas_wanted"));
    }
}

static int write_data(struct cli *cli, const char *dir, const json_t *image)
{
    char part[PATH_ROOM], path[PATH_ROOM];
    (void)snprintf(path, sizeof(path), "%.4000s/data", dir);
    (void)snprintf(part, sizeof(part), "%.4000s/data.part", dir);
    int rv = cli_exit_code(download_to_part(&cli->conn, image, part));
    if (rv == CLI_OK && rename(part, path) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, strerror(errno));
        (void)unlink(part);
        rv = CLI_FAILED;
    }
    return rv;
}

/* An image is still queued while it gets its data in pieces. */
static bool has_upload(struct cli *cli, const json_t *image)
{
    json_auto_t *answer = NULL;
    (void)pieces_list_uploads(&cli->conn, json_str_or(image, "owner", ""), &answer);
    const json_t *uploads = json_arr(answer, "uploads");
    for (size_t i = 0; i < json_array_size(uploads); i++) {
        if (json_equal(json_object_get(json_array_get(uploads, i), "image"),
                       json_object_get(image, "id"))) {
            return true;
        }
    }
    return false;
}

/* Users delete an image after its export, so one whose data is still on its way has none. */
static int check_settled(struct cli *cli, const json_t *image)
{
    if (image_status_in(image, IMAGE_COMPLETE) ||
        (image_status_in(image, IMAGE_QUEUED) && !has_upload(cli, image))) {
        return CLI_OK;
    }
    (void)fprintf(stderr,
                  "tessera: image %s does not have all its data yet (it is %s), so nothing was "
                  "exported. Try again when it is active\n",
                  json_str_or(image, "id", ""), json_str_or(image, "status", "?"));
    return CLI_REFUSED;
}

static int export_to(void *arg, const char *dir)
{
    struct cli *cli = arg;
    json_auto_t *image = NULL;
    int rv = cli_connect(cli);
    if (rv != CLI_OK || (rv = images_read(cli, cli->argv[0], &image)) != CLI_OK) {
        return rv;
    }
    const char *id = json_str_or(image, "id", "");
    if ((rv = check_settled(cli, image)) != CLI_OK ||
        (rv = read_members(cli, id, image)) != CLI_OK) {
        return rv;
    }
    read_replicas(cli, id, image);
    bool has_data = json_is_integer(json_object_get(image, "size"));
    if (has_data && (rv = write_data(cli, dir, image)) != CLI_OK) {
        return rv;
    }
    if (!has_data) {
        (void)fprintf(
            stderr,
            "tessera: warning: image %s is queued and has no data, so the export has only "
            "its record\n",
            id);
    }
    return export_folder_write_record(dir, image);
}

int cmd_image_export(struct cli *cli)
{
    if (cli->argc != 2) {
        return CLI_USAGE;
    }
    return export_folder_fill(cli->argv[1], export_to, cli);
}
