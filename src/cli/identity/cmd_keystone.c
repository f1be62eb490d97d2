/* tessera keystone register: makes the cluster register the image service and its endpoints in an
 * external Keystone's catalog, or undo that. With --url the cluster acts as the user of the RC
 * file, and over the local socket as its service user. */
#include <stdio.h>

#include "cli/change.h"
#include "cli/identity/commands.h"

static void print_lines(const json_t *lines)
{
    for (size_t i = 0; i < json_array_size(lines); i++) {
        (void)printf("%s\n", json_string_value(json_array_get(lines, i)));
    }
}

static void print_warnings(const json_t *lines)
{
    (void)fflush(stdout); /* they come last, where they are seen */
    for (size_t i = 0; i < json_array_size(lines); i++) {
        (void)fprintf(stderr, "tessera: warning: %s\n",
                      json_string_value(json_array_get(lines, i)));
    }
}

static const char *url_of(const json_t *answer, const char *interface)
{
    return json_str_or(json_obj(json_obj(answer, "endpoints"), interface), "url", "?");
}

static void print_overrides(const char *url)
{
    (void)printf(
        "\nPlatform9 may write its own hosts into the catalog again, and its override files\ntake "
        "precedence over the catalog. So put these lines "
        "into\n/opt/pf9/etc/nova/conf.d/nova_override.conf "
        "and\n/opt/pf9/etc/pf9-cindervolume-base/conf.d/cinder_override.conf on its hosts, "
        "and\nrestart pf9-ostackhost and pf9-cindervolume-base. The URL should reach all "
        "of\nTessera's hosts (docs/openstack.md).\n\n[glance]\nendpoint_override = "
        "%s\n\n[pf9_glance]\nglance_cluster = false\n",
        url);
}

static void print_registration(struct cli *cli, const json_t *answer, bool undo)
{
    static const char *const interfaces[] = {"public", "internal", "admin"};
    if (cli->json) {
        print_json(answer);
        return;
    }
    print_lines(json_arr(answer, "done"));
    if (json_array_size(json_arr(answer, "done")) == 0) {
        (void)puts(undo ? "there was nothing to undo" : "everything was there already");
    }
    for (size_t i = 0; !undo && i < 3; i++) {
        (void)printf("%-8s  %s\n", interfaces[i], url_of(answer, interfaces[i]));
    }
    print_lines(json_arr(answer, "notes"));
    if (json_str(answer, "image_cluster_service_id") != NULL) {
        print_overrides(url_of(answer, "internal"));
    }
}

int cmd_keystone_register(struct cli *cli)
{
    static const char *const options[][2] = {{"--region", "region"},
                                             {"--public-url", "public_url"},
                                             {"--internal-url", "internal_url"},
                                             {"--admin-url", "admin_url"}};
    json_auto_t *body = json_object(), *answer = NULL;
    bool undo = cli_flag(cli, "--undo");
    size_t allowed = undo ? 1 : 4; /* the way back takes no URLs */
    for (size_t i = 0; i < allowed; i++) {
        const char *value = cli_option(cli, options[i][0]);
        if (value != NULL) {
            (void)json_set_str(body, options[i][1], value);
        }
    }
    int rv = cli->argc == 0 ? cli_connect(cli) : CLI_USAGE;
    if (rv == CLI_OK && !undo && !cli->quiet && !cli->json) {
        (void)fputs("tessera: note: the control plane must reach Tessera, because nova-api and "
                    "cinder-api read image records. If it runs outside your site, as Platform9's "
                    "hosted one does, new servers and volumes will probably fail. The option "
                    "--undo restores the catalog.\n",
                    stderr);
    }
    if (rv == CLI_OK) {
        const char *path = undo ? "/v1/keystone/unregister" : "/v1/keystone/register";
        rv = change_send(
            cli, &(struct change_request){"the catalog", NULL, "changed", "POST", path, body},
            &answer);
    }
    if (rv == CLI_OK) {
        print_registration(cli, answer, undo);
        print_warnings(json_arr(answer, "warnings"));
    }
    return rv;
}
