/* tessera cache list | remove */
#include <stdlib.h>
#include <string.h>

#include "cli/cache/commands.h"
#include "cli/change.h"
#include "cli/health/event_image.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

enum { CACHE_PATH = 1024 };

static bool make_path(const char *prefix, const char *word, char path[CACHE_PATH])
{
    char_auto_t *encoded = connection_encode(word);
    int size = encoded != NULL ? snprintf(path, CACHE_PATH, "%s%s", prefix, encoded) : -1;
    if (word[0] == '\0' || size < 0 || size >= CACHE_PATH) {
        (void)fputs("tessera: the name is empty or too long\n", stderr);
        return false;
    }
    return true;
}

int cache_get(struct cli *cli, const char *prefix, const char *word, json_t **out)
{
    char path[CACHE_PATH];
    return make_path(prefix, word, path) ? cli_call(cli, "GET", path, NULL, out) : CLI_USAGE;
}

int cache_delete(struct cli *cli, const char *prefix, const char *kind, const char *done)
{
    char path[CACHE_PATH];
    const struct change_request request = {kind, cli->argv[0], done, "DELETE", path, NULL};
    return make_path(prefix, cli->argv[0], path) ? change_send(cli, &request, NULL) : CLI_USAGE;
}

static void add_row(struct table *t, const json_t *cache)
{
    char used[32] = "-", limit[32] = "-", images[32] = "-", seen[40] = "-", age[32];
    if (json_int(cache, "last_seen_s", -1) >= 0) {
        int64_t limit_bytes = json_int(cache, "limit_bytes", 0);
        format_bytes(json_int(cache, "bytes", -1), used);
        format_bytes(limit_bytes > 0 ? limit_bytes : -1, limit);
        format_duration((uint64_t)json_int(cache, "last_seen_s", 0), age);
        (void)snprintf(seen, sizeof(seen), "%s ago", age);
        (void)snprintf(images, sizeof(images), "%lld", (long long)json_int(cache, "images", 0));
    }
    buf_auto_t codes = {0};
    const json_t *troubles = json_arr(cache, "troubles");
    for (size_t i = 0; i < json_array_size(troubles); i++) {
        (void)buf_printf(&codes, "%s%s", i > 0 ? "," : "",
                         json_str_or(json_array_get(troubles, i), "code", "?"));
    }
    const char *zone = json_str_or(cache, "zone", "");
    const char *cells[] = {json_str(cache, "name"),
                           zone[0] != '\0' ? zone : "-",
                           json_str(cache, "state"),
                           json_str(cache, "version"),
                           images,
                           used,
                           limit,
                           seen,
                           codes.size > 0 ? codes.data : "-"};
    table_row(t, cells);
}

static void explain_troubles(const json_t *caches)
{
    bool first = true;
    for (size_t i = 0; i < json_array_size(caches); i++) {
        const json_t *cache = json_array_get(caches, i), *troubles = json_arr(cache, "troubles");
        for (size_t k = 0; k < json_array_size(troubles); k++) {
            (void)fputs(first ? "\n" : "", stdout);
            print_text(json_str_or(cache, "name", "?"));
            (void)fputs(": ", stdout);
            print_text(json_str_or(json_array_get(troubles, k), "message", "?"));
            (void)putchar('\n');
            first = false;
        }
    }
}

static void print_caches(const json_t *caches)
{
    static const char *const titles[] = {"CACHE", "ZONE",   "STATE", "VERSION?", "IMAGES",
                                         "USED",  "LIMIT?", "SEEN",  "TROUBLE!"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(caches); i++) {
        add_row(t, json_array_get(caches, i));
    }
    table_print(t);
    explain_troubles(caches);
}

/* Hosts keep the reports in memory, so after a restart they know nothing of a cache that is off. */
static int name_unheard(struct cli *cli, const char *zone)
{
    json_auto_t *answer = NULL;
    int rv = cli_call(cli, "GET", "/v1/caches", NULL, &answer);
    const json_t *caches = json_arr(answer, "caches");
    for (size_t i = 0; rv == CLI_OK && i < json_array_size(caches); i++) {
        const json_t *cache = json_array_get(caches, i);
        if (json_str(cache, "last_seen") == NULL &&
            (zone == NULL || strcmp(json_str_or(cache, "zone", ""), zone) == 0)) {
            char_auto_t *name = print_safe(json_str_or(cache, "name", ""));
            (void)fprintf(
                stderr, "tessera: cache %s may hold the image too: this host has no report of it\n",
                name);
        }
    }
    return rv;
}

static int read_caches(struct cli *cli, const char *image, const char *tag, json_t **out)
{
    if (image != NULL) {
        char id[CLI_IMAGE_ID];
        int rv = event_image_find(cli, image, id);
        return rv == CLI_OK ? cache_get(cli, "/v1/caches?image=", id, out) : rv;
    }
    return tag != NULL ? cache_get(cli, "/v1/caches?tag=", tag, out)
                       : cli_call(cli, "GET", "/v1/caches", NULL, out);
}

int cmd_cache_list(struct cli *cli)
{
    const char *zone = cli_option(cli, "--zone");
    const char *image = cli_option(cli, "--image");
    const char *tag = cli_option(cli, "--tag");
    if (image != NULL && tag != NULL) {
        (void)fputs("tessera: name either an image or a tag\n", stderr);
        return CLI_USAGE;
    }
    json_auto_t *answer = NULL;
    int rv = cli->argc != 0 ? CLI_USAGE : cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = read_caches(cli, image, tag, &answer);
    if (rv != CLI_OK) {
        return rv;
    }
    json_t *caches = json_arr(answer, "caches");
    for (size_t i = json_array_size(caches); zone != NULL && i > 0; i--) {
        if (strcmp(json_str_or(json_array_get(caches, i - 1), "zone", ""), zone) != 0) {
            (void)json_array_remove(caches, i - 1);
        }
    }
    if (cli->json) {
        print_json(answer);
    } else {
        print_caches(caches);
    }
    (void)fflush(stdout);
    return image != NULL ? name_unheard(cli, zone) : rv;
}

int cmd_cache_remove(struct cli *cli)
{
    int rv = cli->argc != 1 ? CLI_USAGE : cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cache_delete(cli, "/v1/caches/", "cache", "removed");
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        json_auto_t *done = json_pack("{s:s}", "removed", cli->argv[0]);
        print_json(done);
    } else if (!cli->quiet) {
        (void)printf("Cache %s is removed.\n", cli->argv[0]);
    }
    return rv;
}
