#include "cli/host/hosts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/change.h"
#include "cli/replica/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

char *host_path(const char *host, const char *more)
{
    char_auto_t *name = connection_encode(host);
    char *path = NULL;
    tsr_assert(asprintf(&path, "/v1/hosts/%s%s", name, more) >= 0);
    return path;
}

int host_set_flag(struct cli *cli, const char *host, const char *flag, bool value)
{
    char_auto_t *path = host_path(host, "");
    json_auto_t *body = json_pack("{s:b}", flag, value);
    return change_send(cli, &(struct change_request){"host", host, "changed", "PATCH", path, body},
                       NULL);
}

void hosts_print_names(const json_t *names, int64_t count)
{
    int64_t named = (int64_t)json_array_size(names);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        (void)printf("    %s\n", name != NULL ? name : "?");
    }
    if (named > 0 && count > named) {
        (void)printf("    and %lld more\n", (long long)(count - named));
    }
}

bool hosts_print_unrecorded(const json_t *answer)
{
    char text[COUNT_TEXT];
    int64_t chunks = json_int(answer, "orphan_chunks", 0), uploads = json_int(answer, "uploads", 0);
    bool orphans = cmd_orphans_print_sole(answer);
    if (chunks > 0) {
        (void)printf("  The host keeps %s of no known image. `tessera orphans` shows them.\n",
                     str_count(text, chunks, "chunk"));
    }
    if (uploads > 0) {
        (void)printf("  No other host has some pieces of %s. Wait for the uploads of\n"
                     "  these images, or their clients must send those pieces again:\n",
                     str_count(text, uploads, "unfinished upload"));
        hosts_print_names(json_arr(answer, "upload_images"), uploads);
    }
    return orphans || chunks > 0 || uploads > 0;
}

static const char *first_failed_disk(const json_t *status, const char *name)
{
    json_t *host, *disk;
    size_t i, k;
    json_array_foreach(json_arr(status, "hosts"), i, host)
    {
        bool meant = strcmp(json_str_or(host, "name", ""), name) == 0;
        json_array_foreach(meant ? json_arr(host, "disks") : NULL, k, disk)
        {
            if (!json_bool(disk, "usable", true)) {
                return json_str_or(disk, "path", "?");
            }
        }
    }
    return NULL;
}

void host_warn_of_failed_disks(struct cli *cli, const json_t *status, const char *name)
{
    const char *disk = first_failed_disk(status, name);
    if (disk == NULL) {
        return;
    }
    json_auto_t *answer = NULL;
    json_t *id;
    size_t i;
    char_auto_t *path = host_path(name, "/ok-to-stop");
    bool known = connection_try(&cli->conn, "GET", path, NULL, &answer) == 200;
    json_t *images = json_arr(answer, "unseen_images");
    if (!known || images == NULL || json_array_size(images) > 0) {
        (void)fprintf(
            stderr,
            "tessera: warning: the failed disk %s of host %s may have the only copy of %s\n", disk,
            name, json_array_size(images) > 0 ? "these images:" : "some images");
    }
    json_array_foreach(images, i, id)
    {
        (void)fprintf(stderr, "    %s\n", json_is_string(id) ? json_string_value(id) : "?");
    }
}
