/* Lists and their pages. Those that may be long are made in steps, with other clients' requests in
 * between.
 *
 * Without `limit` and `marker` a list is complete. With them it is sorted by ids, begins after the
 * marker, which may have been deleted meanwhile, and has as many entries as the limit says. "links"
 * then has the next page, as in Keystone. openstacksdk asks for the entries after the last id by
 * itself. */
#include "api/identity/face.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

/* How much a step does. It should take less than a millisecond. */
enum { STEP_RECORDS = 16, STEP_SEARCHED = 500 };

struct page {
    const char *marker; /* "" at the beginning */
    size_t limit;       /* SIZE_MAX: none */
};

/* False: the reply was made. A limit of 0 or less means no limit. */
static bool page_of(struct api_req *r, struct page *out)
{
    const char *limit = api_param(r, "limit"), *marker = api_param(r, "marker");
    int64_t number = 0;
    if (limit != NULL && str_to_i64(limit, INT64_MIN, INT64_MAX, &number) != 0) {
        api_errorf(r, TSR_EINVAL, "Invalid value for 'limit': %.40s is not a whole number.", limit);
        return false;
    }
    out->limit = number > 0 ? (size_t)number : SIZE_MAX;
    out->marker = marker != NULL ? marker : "";
    return true;
}

/* Adds the link to the same list after @id. */
static void put_next(struct api_req *r, const char *origin, const char *id, struct buf *out)
{
    const char *query = http_query(r->http);
    (void)buf_printf(out, "%s%s?", origin, http_path(r->http));
    while (*query != '\0') {
        size_t size = strcspn(query, "&");
        if (!str_starts(query, "marker=")) {
            (void)buf_append(out, query, size);
            (void)buf_append_str(out, "&");
        }
        query += size + (query[size] == '&');
    }
    (void)buf_append_str(out, "marker=");
    (void)percent_encode(out, id, false);
}

/* @next: the last id of this page if there is another page, else NULL. */
static json_t *links_json(struct api_req *r, const char *next)
{
    char origin[512];
    const char *query = http_query(r->http);
    buf_auto_t link = {0};
    api_public_url(r, origin, sizeof(origin));
    if (next != NULL) {
        put_next(r, origin, next, &link);
    }
    return json_pack("{s:s+++,s:s?,s:n}", "self", origin, http_path(r->http),
                     query[0] != '\0' ? "?" : "", query, "next",
                     next != NULL && !link.failed ? link.data : NULL, "previous");
}

static const char *id_of(const json_t *item)
{
    return json_str_or(item, "id", "");
}

static int compare_ids(const void *a, const void *b)
{
    return strcmp(id_of(*(json_t *const *)a), id_of(*(json_t *const *)b));
}

/* The part of @items that belongs to the page; *more: others follow. NULL: out of memory. */
static json_t *cut(const json_t *items, const struct page *page, bool *more)
{
    size_t count = json_array_size(items), i;
    json_t **sorted = calloc(count + 1, sizeof(json_t *)), *out = json_array(), *item;
    if (sorted == NULL || out == NULL) {
        free(sorted);
        json_decref(out);
        return NULL;
    }
    json_array_foreach(items, i, item)
    {
        sorted[i] = item;
    }
    qsort(sorted, count, sizeof(json_t *), compare_ids);
    *more = false;
    for (i = 0; i < count && !*more; i++) {
        if (strcmp(id_of(sorted[i]), page->marker) > 0) {
            *more = json_array_size(out) == page->limit;
            (void)(*more ? 0 : json_array_append(out, sorted[i]));
        }
    }
    free(sorted);
    return out;
}

void ident_reply_list(struct api_req *r, const char *kinds, json_t *items)
{
    struct page page;
    bool more = false;
    if (!page_of(r, &page)) {
        json_decref(items);
        return;
    }
    for (size_t i = json_array_size(items); i-- > 0;) {
        if (!ident_filter_parts(r, json_array_get(items, i))) {
            (void)json_array_remove(items, i);
        }
    }
    if (items != NULL && (page.marker[0] != '\0' || page.limit != SIZE_MAX)) {
        json_t *part = cut(items, &page, &more);
        json_decref(items);
        items = part;
    }
    size_t count = json_array_size(items);
    json_t *links = links_json(r, more ? id_of(json_array_get(items, count - 1)) : NULL);
    api_json(r, 200, json_pack("{s:o,s:o}", kinds, items, "links", links));
}

void ident_reply_read(struct api_req *r, int status, const char *kinds, json_t *items)
{
    if (status != 0) {
        api_error(r, status, NULL);
    } else {
        ident_reply_list(r, kinds, items);
    }
}

int ident_add(json_t *items, json_t *item)
{
    return json_array_append_new(items, item) == 0 ? 0 : TSR_ENOMEM;
}

/* --- long lists ----------------------------------------------------------------------------- */

struct long_list {
    struct api_steps steps;
    struct page page;
    struct ident_source from;
    const char *kinds;
    ident_show show;
    /* The page is a part of a list that has another order, so all items are collected first. */
    bool collects;
    char after[META_DIR_ID]; /* the last record that was read, by id or name */
    bool all_read, more;
    json_t *items; /* of which `at` are written */
    size_t at, written;
    char last[META_DIR_ID]; /* the id of the last item that was written */
    struct buf text;
};

static int read_records(struct long_list *l, json_t **out)
{
    const struct ident_source *from = &l->from;
    struct meta_view *view = l->steps.view;
    size_t most = l->page.limit < STEP_RECORDS ? l->page.limit + 1 : STEP_RECORDS;
    enum dir_kind kind = from->by_domain ? DIR_DOMAIN : from->kind;
    if (from->part != NULL) {
        *out = json_array();
        int rv = meta_dir_with_some(view, kind, from->part, l->after, STEP_SEARCHED, *out);
        l->all_read = rv == 0;
        return rv == TSR_EAGAIN ? 0 : rv;
    }
    int rv = from->owner != NULL ? meta_dir_in_page(view, kind, from->owner, l->after, most, out)
                                 : meta_dir_list(view, kind, from->prefix, l->after, most, out);
    size_t count = json_array_size(*out);
    const json_t *last = json_array_get(*out, count - 1);
    l->all_read = count < most;
    (void)str_copy(l->after, sizeof(l->after),
                   from->owner != NULL ? json_str_or(last, "name", "") : id_of(last));
    return rv;
}

/* Adds what the caller sees of the record, or of the entry with the wanted name in that domain. */
static int take(struct long_list *l, const json_t *record)
{
    struct api_req *r = l->steps.r;
    struct meta_view *view = l->steps.view;
    json_auto_t *found = NULL;
    if (!l->from.by_domain) {
        return l->show(r, view, record, l->items);
    }
    int rv = meta_dir_find(view, l->from.kind, id_of(record), api_param(r, "name"), &found);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = l->show(r, view, found, l->items);
    return rv == TSR_ENOENT ? 0 : rv;
}

static int read_step(struct long_list *l)
{
    struct api_req *r = l->steps.r;
    json_auto_t *records = NULL;
    json_t *record;
    size_t i, first = json_array_size(l->items);
    int rv = read_records(l, &records);
    if (rv != 0) {
        return rv;
    }
    json_array_foreach(records, i, record)
    {
        rv = take(l, record);
        if (rv != 0) {
            return rv;
        }
    }
    for (i = json_array_size(l->items); i-- > first;) {
        if (!ident_filter_parts(r, json_array_get(l->items, i))) {
            (void)json_array_remove(l->items, i);
        }
    }
    if (l->all_read && l->collects) {
        json_t *part = cut(l->items, &l->page, &l->more);
        json_decref(l->items);
        l->items = part;
        return part != NULL ? 0 : TSR_ENOMEM;
    }
    return 0;
}

static int write_item(struct long_list *l, const json_t *item)
{
    char_auto_t *text = json_text(item, NULL);
    (void)buf_append_str(&l->text, l->text.size > 0 ? "," : "");
    (void)buf_append_str(&l->text, text != NULL ? text : "");
    (void)str_copy(l->last, sizeof(l->last), id_of(item));
    return text != NULL && !l->text.failed ? 0 : TSR_ENOMEM;
}

static int list_step(struct api_steps *steps)
{
    struct long_list *l = container_of(steps, struct long_list, steps);
    int rv = 0;
    if (!l->all_read && (l->collects || l->at == json_array_size(l->items))) {
        if (!l->collects) {
            (void)json_array_clear(l->items);
            l->at = 0;
        }
        rv = read_step(l);
        if (rv != 0) {
            return rv;
        }
        return TSR_EAGAIN;
    }
    for (size_t i = 0; i < STEP_RECORDS && rv == 0 && l->at < json_array_size(l->items); i++) {
        if (l->written == l->page.limit) {
            l->more = true;
            return 0;
        }
        rv = write_item(l, json_array_get(l->items, l->at++));
        l->written++;
    }
    if (rv != 0) {
        return rv;
    }
    return !l->all_read || l->at < json_array_size(l->items) ? TSR_EAGAIN : rv;
}

/* {"<kinds>": [<items>], "links": {...}}, with the members in order, as all of our JSON. */
static int whole_text(struct api_req *r, const struct long_list *l, struct buf *out)
{
    json_auto_t *links = links_json(r, l->more ? l->last : NULL);
    char_auto_t *text = links != NULL ? json_text(links, NULL) : NULL;
    bool first = strcmp(l->kinds, "links") < 0;
    if (text != NULL && !first) {
        (void)buf_printf(out, "{\"links\":%s,", text);
    }
    (void)buf_printf(out, "%s\"%s\":[", first ? "{" : "", l->kinds);
    (void)buf_append(out, l->text.data, l->text.size);
    (void)buf_append_str(out, "]");
    if (text != NULL && first) {
        (void)buf_printf(out, ",\"links\":%s", text);
    }
    (void)buf_append_str(out, "}");
    return text != NULL && !out->failed ? 0 : TSR_ENOMEM;
}

static void list_end(struct api_steps *steps, struct api_req *r, int status)
{
    struct long_list *l = container_of(steps, struct long_list, steps);
    buf_auto_t text = {0};
    if (r != NULL) {
        status = status == 0 ? whole_text(r, l, &text) : status;
        if (status == 0) {
            api_json_text(r, 200, text.data, text.size);
        } else {
            api_error(r, status, NULL);
        }
    }
    buf_free(&l->text);
    json_decref(l->items);
    free(l);
}

void ident_long_list(struct api_req *r, const char *kinds, const struct ident_source *from,
                     ident_show show)
{
    struct page page;
    struct meta_view *view = page_of(r, &page) ? api_view(r) : NULL;
    if (view == NULL) {
        return;
    }
    struct long_list *l = tsr_need(calloc(1, sizeof(*l)));
    l->steps = (struct api_steps){.r = r, .view = view, .step = list_step, .end = list_end};
    l->page = page;
    l->from = *from;
    l->kinds = kinds;
    l->show = show;
    l->items = json_array();
    l->collects = !from->in_order && (page.marker[0] != '\0' || page.limit != SIZE_MAX);
    if (from->in_order) {
        l->all_read = !str_copy(l->after, sizeof(l->after), page.marker); /* no id is as long */
    }
    api_steps_start(&l->steps);
}

void ident_list_named(struct api_req *r, enum dir_kind kind, const char *kinds, ident_show show)
{
    const char *name = api_param(r, "name");
    const char *domain = kind == DIR_DOMAIN ? "" : api_param(r, "domain_id");
    if (name == NULL) {
        ident_long_list(r, kinds, &(struct ident_source){.kind = kind, .in_order = true}, show);
        return;
    }
    if (domain == NULL) {
        ident_long_list(r, kinds, &(struct ident_source){.kind = kind, .by_domain = true}, show);
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    json_t *list = json_array();
    json_auto_t *found = NULL;
    int rv = meta_dir_find(view, kind, domain, name, &found);
    if (rv == 0) {
        rv = show(r, view, found, list);
    }
    meta_view_close(view);
    ident_reply_read(r, rv == TSR_ENOENT ? 0 : rv, kinds, list);
}
