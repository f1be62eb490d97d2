#include "cli/image/impact.h"

#include <unistd.h>

#include "cli/identity/directory.h"
#include "cli/image/deleted.h"
#include "cli/image/nova.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_status.h"

enum { SPACE_WAIT_MS = 5000, USERS_SHOWN = 10 };

void impact_tell_space(struct cli *cli, json_t *selection, bool purging)
{
    if (cli->quiet || !directory_is_admin(cli)) {
        return;
    }
    json_auto_t *body = tsr_need(json_pack("{s:[]}", "images")), *answer = NULL;
    bool unfinished = false;
    const char *id;
    json_t *image;
    json_object_foreach(selection, id, image)
    {
        (void)json_array_append_new(json_arr(body, "images"), json_string(id));
        unfinished |= !image_status_in(image, IMAGE_COMPLETE | IMAGE_QUEUED);
    }
    (void)fflush(stdout);
    bool kept = !purging && deleted_delay(cli) > 0;
    struct connection brief = cli->conn;
    brief.timeout_ms = SPACE_WAIT_MS;
    int status =
        connection_try_with(&brief, RETRY_NEVER, "POST", "/v1/space/preview", body, &answer);
    int64_t bytes = status == 200 ? json_int(answer, "freed_bytes", -1) : -1;
    if (bytes >= 0) {
        char size[32];
        format_bytes(bytes, size);
        (void)fprintf(stderr, "This frees about %s for each replica%s.%s\n", size,
                      kept && bytes > 0 ? ", but only after a purge or the delete_delay" : "",
                      unfinished ? " The data of unfinished uploads comes on top." : "");
    } else if (status != 403) { /* a fixed token shows no roles */
        (void)fprintf(stderr, "How much disk space this frees is unknown.%s\n",
                      kept ? " It becomes free only after a purge or the delete_delay." : "");
    }
}

static void print_users(const json_t *users, const char *kind)
{
    for (size_t i = 0; i < json_array_size(users) && i < USERS_SHOWN; i++) {
        const json_t *user = json_array_get(users, i);
        const char *uses_as = json_str(user, "uses_as");
        char_auto_t *id = print_safe(json_str(user, "id"));
        char_auto_t *name = print_safe(json_str(user, "name"));
        char_auto_t *status = print_safe(json_str(user, "status"));
        (void)fprintf(stderr, "  %s %s (%s, %s), as its %s\n", kind, name, id, status, uses_as);
    }
    if (json_array_size(users) > USERS_SHOWN) {
        (void)fprintf(stderr, "  and %zu more, which `tessera image servers` lists\n",
                      json_array_size(users) - USERS_SHOWN);
    }
}

void impact_tell_servers(struct cli *cli, struct in_use *use, json_t *selection, bool filtered)
{
    (void)fflush(stdout);
    if (nova_is_absent(cli)) {
        return;
    }
    /* The list of all servers can take minutes. A person sees its progress, and can interrupt it.
     */
    if (!use->known && isatty(STDIN_FILENO) != 1) {
        (void)fprintf(stderr, "Nova was not asked which images are in use. %s does that.\n",
                      filtered ? "The filter --unused" : "`tessera image servers IMAGE`");
        return;
    }
    if (!in_use_ask(cli, use)) {
        in_use_say_unknown(use, stderr);
        return;
    }
    bool any = false;
    const char *id;
    json_t *image;
    json_object_foreach(selection, id, image)
    {
        if (in_use_has(use, image)) {
            json_auto_t *servers = in_use_servers(use, image), *others = in_use_images(use, image);
            char_auto_t *name = print_safe(json_str(image, "name"));
            (void)fprintf(stderr, "Warning: %s (%s) is in use by:\n", name, id);
            print_users(servers, "server");
            print_users(others, "image");
            any = true;
        } else if (in_use_require_for(use, image, stderr) != CLI_OK) {
            any = true;
        }
    }
    if (!any) {
        (void)fprintf(stderr, "Nova has no server that uses %s.\n",
                      json_object_size(selection) > 1 ? "them" : "it");
    }
}
