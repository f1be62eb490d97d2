/* tessera cache orders | cancel */
#include "cli/cache/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

void cache_print_order(const json_t *order, bool each)
{
    static const char *const titles[] = {"CACHE", "STATE", "FETCHED", "REASON!"};
    const json_t *caches = json_arr(order, "caches");
    if (each && json_array_size(caches) > 0) {
        struct table *t = table_new(titles, array_len(titles));
        for (size_t i = 0; i < json_array_size(caches); i++) {
            const json_t *cache = json_array_get(caches, i);
            char bytes[32];
            format_bytes(json_int(cache, "bytes", -1), bytes);
            const char *cells[] = {json_str(cache, "name"), json_str(cache, "state"), bytes,
                                   json_str_or(cache, "reason", "-")};
            table_row(t, cells);
        }
        table_print(t);
    }
    (void)printf("Order %s: %lld done, %lld running, %lld failed\n", json_str_or(order, "id", "?"),
                 (long long)json_int(order, "done", 0), (long long)json_int(order, "running", 0),
                 (long long)json_int(order, "failed", 0));
    (void)fflush(stdout);
}

bool cache_warn_if_truncated(const json_t *order)
{
    int64_t limit = json_int(order, "truncated_at", 0);
    if (limit > 0) {
        (void)fprintf(
            stderr,
            "tessera: warning: order %s omits images, because a tag covers only the newest %lld "
            "public images and as many of its project. Remove the tag from older images\n",
            json_str_or(order, "id", "?"), (long long)limit);
    }
    return limit > 0;
}

static void warn_if_name_is_gone(const json_t *order)
{
    if (json_str(order, "image_name") != NULL && json_array_size(json_arr(order, "images")) == 0) {
        (void)fprintf(stderr,
                      "tessera: warning: order %s covers nothing, because its name finds no active "
                      "image. If the name or its owner has changed, cancel it, and warm anew\n",
                      json_str_or(order, "id", "?"));
    }
}

static void describe_images(const json_t *order, struct buf *out)
{
    const json_t *images = json_arr(order, "images");
    const char *name = json_str(json_array_get(images, 0), "name");
    if (json_str(order, "tag") != NULL) {
        (void)buf_printf(out, "tag %s (%zu)", json_str(order, "tag"), json_array_size(images));
    } else if (json_str(order, "image_name") != NULL) {
        (void)buf_append_str(out, json_str(order, "image_name"));
    } else if (name != NULL) { /* that name may find another version by now */
        (void)buf_printf(out, "%s (%s)", json_str_or(order, "image", "?"), name);
    } else {
        (void)buf_append_str(out, json_str_or(order, "image", "?"));
    }
}

static void describe_caches(const json_t *order, struct buf *out)
{
    const json_t *names = json_arr(order, "on");
    if (json_str(order, "zone") != NULL) {
        (void)buf_printf(out, "zone %s", json_str(order, "zone"));
    } else if (names == NULL) {
        (void)buf_append_str(out, "all");
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        (void)buf_printf(out, "%s%s", i > 0 ? "," : "", name != NULL ? name : "?");
    }
}

static void print_orders(const json_t *orders)
{
    static const char *const titles[] = {"ORDER", "IMAGES", "CACHES", "DONE", "RUNNING", "FAILED"};
    static const char *const states[] = {"done", "running", "failed"};
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(orders); i++) {
        const json_t *order = json_array_get(orders, i);
        buf_auto_t images = {0}, caches = {0};
        char counts[array_len(states)][32];
        (void)cache_warn_if_truncated(order);
        warn_if_name_is_gone(order);
        describe_images(order, &images);
        describe_caches(order, &caches);
        for (size_t k = 0; k < array_len(states); k++) {
            (void)snprintf(counts[k], sizeof(counts[k]), "%lld",
                           (long long)json_int(order, states[k], 0));
        }
        const char *cells[] = {
            json_str(order, "id"), images.data, caches.data, counts[0], counts[1], counts[2]};
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_cache_orders(struct cli *cli)
{
    json_auto_t *answer = NULL;
    int rv = cli->argc > 1 ? CLI_USAGE : cli_connect(cli);
    if (rv == CLI_OK) {
        rv = cli->argc == 1 ? cache_get(cli, "/v1/cache-orders/", cli->argv[0], &answer)
                            : cli_call(cli, "GET", "/v1/cache-orders", NULL, &answer);
    }
    if (rv == CLI_OK && cli->json) {
        print_json(answer);
    } else if (rv == CLI_OK && cli->argc == 1) {
        cache_print_order(answer, true);
        (void)cache_warn_if_truncated(answer);
        warn_if_name_is_gone(answer);
    } else if (rv == CLI_OK) {
        print_orders(json_arr(answer, "orders"));
    }
    return rv;
}

int cmd_cache_cancel(struct cli *cli)
{
    int rv = cli->argc != 1 ? CLI_USAGE : cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cache_delete(cli, "/v1/cache-orders/", "order", "canceled");
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        json_auto_t *done = json_pack("{s:s}", "canceled", cli->argv[0]);
        print_json(done);
    } else if (!cli->quiet) {
        (void)puts("The order is canceled. Caches keep its images until they need the space.");
    }
    return rv;
}
