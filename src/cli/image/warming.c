#include "cli/image/warming.h"

#include <string.h>

#include "cli/outcome.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

json_t *warming_orders_of(struct cli *cli, const json_t *image)
{
    json_auto_t *answer = NULL;
    json_t *found = tsr_need(json_array()), *order;
    size_t n;
    (void)connection_try(&cli->conn, "GET", "/v1/cache-orders", NULL, &answer);
    json_array_foreach(json_arr(answer, "orders"), n, order)
    {
        const json_t *covered = json_array_get(json_arr(order, "images"), 0);
        if (json_equal(json_object_get(order, "image_name"), json_object_get(image, "name")) &&
            json_equal(json_object_get(covered, "id"), json_object_get(image, "id"))) {
            (void)json_array_append(found, order);
        }
    }
    return found;
}

/* The new order comes first, so that the caches never stop keeping the image. */
static int hand_over(struct cli *cli, const json_t *order, const char *id)
{
    char label[96], path[96];
    const char *former = json_str_or(order, "id", "");
    json_auto_t *next = NULL;
    json_auto_t *request = tsr_need(json_pack(
        "{s:s, s:b, s:O*, s:O*, s:O*}", "image", id, "follow", true, "on", json_arr(order, "on"),
        "zone", json_object_get(order, "zone"), "all", json_object_get(order, "all")));
    (void)snprintf(label, sizeof(label), "the image was changed, but the cache order %.32s",
                   former);
    (void)snprintf(path, sizeof(path), "/v1/cache-orders/%.32s", former);
    const struct outcome_subject subject = {label, "handed to its new owner", true};
    int rv = outcome_call(cli, &subject, "POST", "/v1/cache-orders", request, &next);
    if (rv != CLI_OK || strcmp(json_str_or(next, "id", ""), former) == 0 ||
        (rv = outcome_call(cli, &subject, "DELETE", path, NULL, NULL)) != CLI_OK) {
        return rv;
    }
    (void)fprintf(stderr, "tessera: the cache order %s is now %s, and follows the new owner\n",
                  former, json_str_or(next, "id", ""));
    return CLI_OK;
}

int warming_hand_over(struct cli *cli, const json_t *orders, const char *id)
{
    int first = CLI_OK;
    for (size_t n = 0; n < json_array_size(orders); n++) {
        int rv = hand_over(cli, json_array_get(orders, n), id);
        first = first == CLI_OK ? rv : first;
    }
    return first;
}
