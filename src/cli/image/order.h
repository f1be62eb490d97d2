/* The order of `image list --sort`. The command sorts by itself, because it joins two lists, and
 * because the API knows neither the names of owners nor failed imports. */
#ifndef CLI_IMAGE_ORDER_H
#define CLI_IMAGE_ORDER_H

#include "cli/cli.h"

enum order_key {
    ORDER_NAME,
    ORDER_CREATED,
    ORDER_UPDATED,
    ORDER_SIZE,
    ORDER_STATUS,
    ORDER_OWNER,
    ORDER_FORMAT,
    ORDER_VISIBILITY,
    ORDER_ID,
    ORDER_KEYS
};

struct order {
    size_t count;
    struct {
        enum order_key key;
        bool descending;
    } keys[ORDER_KEYS];
};

/* Reads "KEY[:asc|:desc],...". False: the reason was printed. */
bool order_parse(const char *text, struct order *out);
bool order_uses(const struct order *order, enum order_key key);
/* Sorts @images in place. @names has the names of owners by id, and may be NULL. */
void order_sort(const struct order *order, const json_t *names, json_t *images);

#endif
