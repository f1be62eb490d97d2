/* tessera image servers */
#include "cli/image/commands.h"
#include "cli/image/deleted.h"
#include "cli/image/images.h"
#include "cli/image/in_use.h"
#include "cli/image/project.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"

static void print_servers(struct cli *cli, const json_t *servers)
{
    static const char *const titles[] = {"ID", "NAME", "STATUS", "USES IT AS?", "PROJECT?"};
    json_auto_t *names = project_names(cli, NULL);
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        const char *project = json_str_or(server, "project_id", "-");
        const char *cells[] = {json_str(server, "id"), json_str(server, "name"),
                               json_str(server, "status"), json_str(server, "uses_as"),
                               json_str_or(names, project, project)};
        table_row(t, cells);
    }
    table_print(t);
}

static int read_image(struct cli *cli, const char *word, json_t **image_out)
{
    if (!uuid_valid(word) || !deleted_is_kept(cli, word)) {
        return images_read(cli, word, image_out);
    }
    json_auto_t *entries = json_array();
    int rv = deleted_read_all(cli, entries);
    *image_out =
        rv == CLI_OK ? json_incref(deleted_find(cli, LOOKUP_TO_READ, entries, word)) : NULL;
    return rv == CLI_OK && *image_out == NULL ? CLI_REFUSED : rv;
}

int cmd_image_servers(struct cli *cli)
{
    json_auto_t *image = NULL;
    in_use_auto_t use = {0};
    int rv = cli->argc == 1 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK) {
        return rv;
    }
    rv = read_image(cli, cli->argv[0], &image);
    if (rv != CLI_OK || (rv = in_use_require(cli, &use)) != CLI_OK ||
        (rv = in_use_require_for(&use, image, stderr)) != CLI_OK) {
        return rv;
    }
    json_auto_t *servers = in_use_servers(&use, image), *others = in_use_images(&use, image);
    if (cli->json) {
        print_json(servers);
    } else if (json_array_size(servers) > 0) {
        print_servers(cli, servers);
    } else if (use.parts_hidden && json_array_size(others) > 0) {
        (void)puts("Nova does not tell which servers have this kernel or ramdisk.");
    } else {
        (void)puts("No server uses this image.");
    }
    for (size_t i = 0; i < json_array_size(others); i++) {
        const json_t *other = json_array_get(others, i);
        char_auto_t *name = print_safe(json_str(other, "name"));
        (void)fprintf(stderr, "tessera: it is the %s of the image %s (%s)\n",
                      json_str(other, "uses_as"), name, json_str(other, "id"));
    }
    return CLI_OK;
}
