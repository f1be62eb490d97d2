#include "cli/image/order.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "cli/image/images.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

/* A key has the name of its column. The name of its field, which `openstack` takes, works too. */
static const struct {
    const char *name, *field;
} keys[ORDER_KEYS] = {
    [ORDER_NAME] = {"name", "name"},
    [ORDER_CREATED] = {"created", "created_at"},
    [ORDER_UPDATED] = {"updated", "updated_at"},
    [ORDER_SIZE] = {"size", "size"},
    [ORDER_STATUS] = {"status", "status"},
    [ORDER_OWNER] = {"owner", "owner"},
    [ORDER_FORMAT] = {"format", "disk_format"},
    [ORDER_VISIBILITY] = {"visibility", "visibility"},
    [ORDER_ID] = {"id", "id"},
};

static bool is_word(const char *text, size_t size, const char *word)
{
    return strlen(word) == size && strncasecmp(text, word, size) == 0;
}

bool order_uses(const struct order *order, enum order_key key)
{
    for (size_t i = 0; i < order->count; i++) {
        if (order->keys[i].key == key) {
            return true;
        }
    }
    return false;
}

/* Adds the key in the @size bytes at @text. A repeated key changes nothing. */
static bool add_key(struct order *order, const char *text, size_t size)
{
    size_t name = strcspn(text, ":,");
    bool descending = is_word(text + name, size - name, ":desc");
    if (name < size && !descending && !is_word(text + name, size - name, ":asc")) {
        return false;
    }
    for (enum order_key key = ORDER_NAME; key < ORDER_KEYS; key++) {
        if (!is_word(text, name, keys[key].name) && !is_word(text, name, keys[key].field)) {
            continue;
        }
        if (!order_uses(order, key)) {
            tsr_assert(order->count < ORDER_KEYS); /* each key is there once at most */
            order->keys[order->count].key = key;
            order->keys[order->count++].descending = descending;
        }
        return true;
    }
    return false;
}

bool order_parse(const char *text, struct order *out)
{
    *out = (struct order){0};
    while (add_key(out, text, strcspn(text, ","))) {
        text += strcspn(text, ",");
        if (*text++ == '\0') {
            return true;
        }
    }
    (void)fputs("tessera: --sort takes name, created, updated, size, status, owner, format, "
                "visibility or id, each with an optional :asc or :desc\n",
                stderr);
    return false;
}

/* Ignores the letter case, and compares numbers by their value: debian-9 is before Debian-12. */
static int compare_names(const char *a, const char *b)
{
    static const char digits[] = "0123456789";
    while (*a != '\0' && *b != '\0') {
        size_t a_size = 1, b_size = 1;
        int order = tolower((unsigned char)*a) - tolower((unsigned char)*b);
        if (isdigit((unsigned char)*a) && isdigit((unsigned char)*b)) {
            a += strspn(a, "0");
            b += strspn(b, "0");
            a_size = strspn(a, digits);
            b_size = strspn(b, digits);
            order = a_size == b_size ? memcmp(a, b, a_size) : a_size < b_size ? -1 : 1;
        }
        if (order != 0) {
            return order;
        }
        a += a_size;
        b += b_size;
    }
    return (*a != '\0') - (*b != '\0');
}

struct sorting {
    const struct order *order;
    const json_t *names;
};

static int compare_by(const struct sorting *s, enum order_key key, const json_t *a, const json_t *b)
{
    const char *x = json_str_or(a, keys[key].field, ""), *y = json_str_or(b, keys[key].field, "");
    if (key == ORDER_SIZE) {
        int64_t m = json_int(a, "size", -1), n = json_int(b, "size", -1);
        return (m > n) - (m < n);
    }
    if (key == ORDER_STATUS) {
        return strcmp(images_condition(a), images_condition(b));
    }
    if (key == ORDER_OWNER) {
        return compare_names(json_str_or(s->names, x, x), json_str_or(s->names, y, y));
    }
    return key == ORDER_NAME ? compare_names(x, y) : strcmp(x, y);
}

/* The id decides last, in the direction of the last key. It grows with time, so it also orders the
 * images of one second. */
static int compare(const void *left, const void *right, void *arg)
{
    const struct sorting *s = arg;
    const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;
    bool descending = false;
    int order = 0;
    for (size_t i = 0; i < s->order->count && order == 0; i++) {
        descending = s->order->keys[i].descending;
        order = compare_by(s, s->order->keys[i].key, a, b);
    }
    order = order != 0 ? order : compare_by(s, ORDER_ID, a, b);
    return descending ? -order : order;
}

void order_sort(const struct order *order, const json_t *names, json_t *images)
{
    size_t count = json_array_size(images);
    json_t **items = tsr_need(calloc(count + 1, sizeof(json_t *)));
    for (size_t i = 0; i < count; i++) {
        items[i] = json_incref(json_array_get(images, i));
    }
    qsort_r(items, count, sizeof(json_t *), compare, &(struct sorting){order, names});
    for (size_t i = 0; i < count; i++) {
        (void)json_array_set_new(images, i, items[i]);
    }
    free(items);
}
