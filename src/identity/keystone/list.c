/* Reads Keystone's answers, and its lists of any size.
 *
 * Keystone cuts a list at its `list_limit`, and says `truncated`. From version 27 on it also links
 * to a next page, but for most lists that link returns the first page again. So we follow links
 * while they bring something new, and then ask for the list in parts. */
#include <stdio.h>
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/buf.h"
#include "tessera/base/str.h"

enum {
    PAGES_MAX = 10000,
    ITEMS_MAX = 1000000,
};

static int refusal(const struct keystone_request *q, int status, const json_t *answer,
                   struct err *err)
{
    if (status == 404) {
        return err_set(err, TSR_ENOENT, "Keystone knows no %.100s", q->path);
    }
    if (status == 409) {
        return err_set(err, TSR_EEXIST, "Keystone has this already: %s %.100s", q->method, q->path);
    }
    return err_set(err, status == 401 ? TSR_EUNAUTHORIZED : TSR_EFORBIDDEN,
                   "Keystone refuses %s %.80s (HTTP %d): %.100s", q->method, q->path, status,
                   json_str_or(json_obj(answer, "error"), "message", "no reason given"));
}

int keystone_ask(struct keystone *k, const struct keystone_request *q, const char *key,
                 json_t **answer_out, struct err *err)
{
    struct http_client_reply reply;
    int rv = keystone_call(k, q, &reply, err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *answer = json_parse(reply.body.data, reply.body.size);
    if (reply.status < 200 || reply.status >= 300) {
        rv = refusal(q, reply.status, answer, err);
    } else if (key != NULL && json_object_get(answer, key) == NULL) {
        rv = err_set(err, TSR_EPROTO, "Keystone's answer to %s %.100s is not understood", q->method,
                     q->path);
    } else {
        *answer_out = json_incref(answer);
    }
    http_client_reply_free(&reply);
    return rv;
}

struct reading {
    struct keystone *keystone;
    struct keystone_list *list;
    json_t *taken; /* the ids in list->items, as keys */
    struct err *err;
};

static int take_page(struct reading *r, const json_t *page)
{
    json_t *item;
    size_t i;
    if (!json_is_array(page)) {
        return err_set(r->err, TSR_EPROTO, "Keystone's list of %s is not understood", r->list->key);
    }
    json_array_foreach(page, i, item)
    {
        const char *id = json_str(item, "id");
        if (id != NULL && json_object_get(r->taken, id) != NULL) {
            continue;
        }
        if (json_array_append(r->list->items, item) != 0 ||
            (id != NULL && json_set_bool(r->taken, id, true) != 0)) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

/* Changes @path to that of the next page. Only the query of @link is used, because our token must
 * not go to another address than keystone_url. False: the link leads no further. */
static bool turn_page(char path[KEYSTONE_PATH_MAX], const char *link)
{
    const char *query = link != NULL ? strchr(link, '?') : NULL;
    size_t at = strcspn(path, "?");
    return query != NULL && strcmp(path + at, query) != 0 &&
           str_copy(path + at, KEYSTONE_PATH_MAX - at, query);
}

/* Reads the list, or its part for one @value of list->part_by. */
static int read_pages(struct reading *r, const char *value, bool *cut_out)
{
    const struct keystone_list *list = r->list;
    char path[KEYSTONE_PATH_MAX];
    int size = value != NULL
                   ? snprintf(path, sizeof(path), "%s&%s=%s", list->path, list->part_by, value)
                   : snprintf(path, sizeof(path), "%s", list->path);
    int rv = size > 0 && (size_t)size < sizeof(path) ? 0 : TSR_EINVAL;
    bool more = true;
    for (unsigned pages = 0; rv == 0 && more && pages < PAGES_MAX; pages++) {
        json_auto_t *answer = NULL;
        struct keystone_request q = {.method = "GET",
                                     .path = path,
                                     .token = list->token,
                                     .for_client = list->for_client,
                                     .large = true,
                                     .deadline_ms =
                                         keystone_deadline(r->keystone) + list->extra_ms};
        rv = keystone_ask(r->keystone, &q, list->key, &answer, r->err);
        if (rv == 0) {
            rv = take_page(r, json_object_get(answer, list->key));
        }
        const char *link = json_str(json_obj(answer, "links"), "next");
        *cut_out = link != NULL || json_bool(answer, "truncated", false);
        more = json_array_size(list->items) < ITEMS_MAX && turn_page(path, link);
    }
    return rv;
}

int keystone_list_read(struct keystone *k, struct keystone_list *list, struct err *err)
{
    struct reading r = {.keystone = k, .list = list, .taken = json_object(), .err = err};
    list->items = json_array();
    int rv = r.taken != NULL && list->items != NULL ? read_pages(&r, NULL, &list->cut) : TSR_ENOMEM;
    if (rv == 0 && list->cut && list->part_count > 0) {
        list->cut = false;
        for (size_t i = 0; rv == 0 && i < list->part_count; i++) {
            bool cut = false;
            rv = read_pages(&r, list->parts[i], &cut);
            list->cut = list->cut || cut;
        }
    }
    if (rv == 0 && list->cut && !list->may_be_cut) {
        rv = err_set(err, TSR_EPROTO,
                     "Keystone truncates its list of %s: raise list_limit in keystone.conf",
                     list->key);
    }
    if (rv != 0) {
        json_decref(list->items);
        list->items = NULL;
    }
    json_decref(r.taken);
    return rv;
}
