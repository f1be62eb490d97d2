/* tessera replica list | image locate: which hosts have which images. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/image/image_change.h"
#include "cli/replica/commands.h"
#include "cli/replica/replica_loss.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/width.h"

/* Nobody can see what a host has that is not up, so its replica is not called present. */
const char *cmd_replica_state(const json_t *replica)
{
    const char *state = json_str_or(replica, "state", "?"), *host = json_str(replica, "host_state");
    if (json_str(replica, "unavailable") != NULL) {
        return "unavailable";
    }
    if (json_bool(replica, "damaged", false)) {
        return "damaged";
    }
    if (host != NULL && strcmp(state, "present") == 0) {
        return strcmp(host, "down") == 0 ? "host down" : "host silent";
    }
    return state;
}

/* "a b (missing) c (surplus)". A surplus replica stays while another image needs its data. */
static void name_hosts(const json_t *replicas, struct buf *out)
{
    size_t i;
    json_t *r;
    json_array_foreach((json_t *)(uintptr_t)replicas, i, r)
    {
        (void)buf_printf(out, "%s%s", i > 0 ? " " : "", json_str_or(r, "host", "?"));
        if (strcmp(cmd_replica_state(r), "present") != 0) {
            (void)buf_printf(out, " (%s)", cmd_replica_state(r));
        } else if (!json_bool(r, "placed", true)) {
            (void)buf_printf(out, " (surplus)");
        }
    }
}

static void tell_wanted(const json_t *answer)
{
    int64_t own = json_int(answer, "replicas_wanted", 0);
    if (own > 0) {
        (void)printf("\nThis image has its own number of replicas, %lld. The others have %lld.\n",
                     (long long)own, (long long)json_int(answer, "replicas_of_others", 0));
    }
}

int cmd_image_locate(struct cli *cli)
{
    static const char *const titles[] = {"HOST", "ID", "STATE"};
    json_auto_t *answer = NULL;
    json_t *r;
    size_t i;
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_take_image(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    char_auto_t *id = connection_encode(cli->argv[0]), *path = NULL;
    tsr_assert(asprintf(&path, "/v1/images/%s/replicas", id) >= 0);
    rv = cli_call(cli, "GET", path, NULL, &answer);
    if (rv == CLI_OK && cli->json) {
        print_json(answer);
    } else if (rv == CLI_OK) {
        struct table *t = table_new(titles, array_len(titles));
        json_array_foreach(json_arr(answer, "replicas"), i, r)
        {
            char number[24];
            (void)snprintf(number, sizeof(number), "%lld", (long long)json_int(r, "host_id", 0));
            const char *cells[] = {json_str(r, "host"), number, cmd_replica_state(r)};
            table_row(t, cells);
        }
        table_print(t);
        if (json_str(answer, "unavailable") != NULL) {
            (void)printf("\nData of this image may be unavailable while %s.\n",
                         json_str(answer, "unavailable"));
        }
        tell_wanted(answer);
    }
    return rv;
}

/* One replica is as good as none when its host is lost. */
static void warn_single(struct cli *cli, const char *id)
{
    json_auto_t *hosts = NULL;
    json_t *h;
    size_t i, count = 0;
    if (cli_call(cli, "GET", "/v1/hosts", NULL, &hosts) == CLI_OK) {
        json_array_foreach(json_arr(hosts, "hosts"), i, h)
        {
            const char *role = json_string_value(json_array_get(json_arr(h, "roles"), 0));
            count += role != NULL && strcmp(role, "image") == 0;
        }
    }
    if (count > 1) {
        (void)fprintf(stderr,
                      "tessera: warning: only one host keeps image %s: if that host is lost, the "
                      "image is lost\n",
                      id);
    }
}

static int select_image(struct change *c)
{
    const json_t *wanted = json_object_get(c->arg, "replicas");
    int64_t number = json_integer_value(wanted);
    buf_auto_t loss = {0};
    int rv = image_change_select_first(c, LOOKUP_TO_CHANGE);
    json_auto_t *records = change_records(c);
    if (rv == CLI_OK && c->shown == NULL && change_has_person(c)) {
        rv = replica_loss_of_image(c->cli, json_object_iter_key(json_object_iter(records)),
                                   json_is_integer(wanted) ? &number : NULL, &loss);
    }
    if (loss.size > 0) {
        change_question(c, CHANGE_ASKS_PERSON, "%s", loss.data);
    }
    return rv;
}

static int set_replicas(struct change *c, json_t *image)
{
    const json_t *body = c->arg;
    const char *id = json_str_or(image, "id", "");
    char path[128];
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replicas", id);
    int rv = change_call(c, "PUT", path, body, NULL);
    if (rv == CLI_OK && json_int(body, "replicas", 0) == 1) {
        warn_single(c->cli, id);
    }
    return rv;
}

int cmd_image_set_replicas(struct cli *cli)
{
    static const struct change_verb verb = {
        .done = "changed", .select = select_image, .act = set_replicas};
    bool yes = cli_flag(cli, "--yes");
    int64_t number = 0;
    if (cli->argc != 2) {
        return CLI_USAGE;
    }
    bool reset = strcmp(cli->argv[1], "default") == 0;
    if (!reset && str_to_i64(cli->argv[1], INT64_MIN, INT64_MAX, &number) != 0) {
        (void)fprintf(stderr, "tessera: %s is neither a number nor `default`\n", cli->argv[1]);
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *body =
        json_pack("{s:o}", "replicas", reset ? json_null() : json_integer((json_int_t)number));
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = body, .yes = yes};
    return change_run(&c);
}

/* --- replica list --------------------------------------------------------------------------- */

enum { ID_WIDTH = 36, NAME_WIDTH = 12, SIZE_COLUMNS = 9, HOSTS_AT = 63 };

/* On a terminal, hosts for which there is no room follow on further lines. */
static void print_host_names(char *hosts)
{
    size_t screen = table_screen_width(), used = HOSTS_AT;
    char *rest = hosts, *word;
    while ((word = strsep(&rest, " ")) != NULL) {
        size_t width = text_width(word);
        if (used > HOSTS_AT && screen > 0 && used + 1 + width > screen) {
            (void)printf("\n%*s", HOSTS_AT, "");
            used = HOSTS_AT;
        } else if (used > HOSTS_AT) {
            (void)putchar(' ');
            used++;
        }
        print_text(word);
        used += width;
    }
    (void)putchar('\n');
}

static void print_image(const json_t *image)
{
    buf_auto_t hosts = {0};
    char size[32];
    const char *name = json_str_or(image, "name", "-");
    name_hosts(json_arr(image, "replicas"), &hosts);
    if (json_int(image, "replicas_wanted", 0) > 0) {
        (void)buf_printf(&hosts, " (%lld wanted)",
                         (long long)json_int(image, "replicas_wanted", 0));
    }
    for (size_t i = 0; i < json_array_size(json_arr(image, "lacks")); i++) {
        const char *lack = json_string_value(json_array_get(json_arr(image, "lacks"), i));
        if (lack != NULL && strcmp(lack, "host") == 0) {
            (void)buf_printf(&hosts, " (unavailable)");
        } else if (lack != NULL) {
            (void)buf_printf(&hosts, " (too few %s)", lack);
        }
    }
    format_bytes(json_int(image, "size", -1), size);
    (void)printf("%-*s  ", ID_WIDTH, json_str_or(image, "id", "?"));
    print_column(name, NAME_WIDTH);
    (void)printf("  %*s  ", SIZE_COLUMNS, size);
    print_host_names(hosts.data != NULL ? hosts.data : (char[]){""});
}

/* "/v1/replicas?host=H&missing=true&marker=M"; the caller frees. */
static char *list_path(const char *host, bool missing, const char *marker)
{
    struct buf path = {0};
    char_auto_t *name = connection_encode(host != NULL ? host : ""),
                *after = connection_encode(marker);
    (void)buf_printf(&path, "/v1/replicas?marker=%s%s%s%s", after, host != NULL ? "&host=" : "",
                     host != NULL ? name : "", missing ? "&missing=true" : "");
    tsr_assert(!path.failed);
    return buf_detach(&path, NULL);
}

/* Page by page, so that a large library needs no memory here. */
int cmd_replica_list(struct cli *cli)
{
    bool missing = cli_flag(cli, "--missing");
    const char *host = cli_option(cli, "--host");
    json_auto_t *page = NULL, *all = json_array();
    json_t *image;
    size_t i;
    char marker[64] = "";
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    bool first = true;
    do {
        char_auto_t *path = list_path(host, missing, marker);
        json_decref(page);
        page = NULL;
        rv = cli_call(cli, "GET", path, NULL, &page);
        if (rv != CLI_OK) {
            return rv;
        }
        if (!cli->json && first) {
            (void)printf("%-*s  %-*s  %*s  %s\n", ID_WIDTH, "IMAGE", NAME_WIDTH, "NAME",
                         SIZE_COLUMNS, "SIZE", "HOSTS");
        }
        first = false;
        json_array_foreach(json_arr(page, "images"), i, image)
        {
            if (cli->json) {
                json_array_append(all, image);
            } else {
                print_image(image);
            }
        }
        (void)snprintf(marker, sizeof(marker), "%s", json_str_or(page, "next", ""));
    } while (marker[0] != '\0');
    if (cli->json) {
        print_json(all);
    }
    return rv;
}
