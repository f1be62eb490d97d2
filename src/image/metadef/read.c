/* Reads metadata definitions, with one view for each request. */
#include <stdlib.h>
#include <string.h>

#include "image/fields.h"
#include "image/metadef/metadef.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

enum { WALK = 32 }; /* how many complete namespaces are in memory at once */

/* Resource types that every cluster has. */
static const char *const default_types[] = {
    "OS::Cinder::Volume", "OS::Glance::Image", "OS::Nova::Aggregate",
    "OS::Nova::Flavor",   "OS::Nova::Server",  "OS::Trove::Instance",
};

static bool visible(const struct caller *caller, const json_t *record)
{
    const char *owner = json_str(record, "owner");
    if (policy_image(caller, ACT_METADEF_WRITE, NULL, false, NULL) == 0) {
        return true; /* users who may change all of them also see them */
    }
    if (policy_image(caller, ACT_METADEF_READ, NULL, false, NULL) != 0) {
        return false;
    }
    return strcmp(json_str_or(record, "visibility", ""), "public") == 0 ||
           (owner != NULL && strcmp(owner, caller->project_id) == 0);
}

int metadef_record(struct meta_view *view, const struct caller *caller, const char *ns,
                   json_t **out, struct err *err)
{
    char shown[IMAGE_SHORT];
    json_t *record = NULL;
    int rv = metadef_name_ok(ns) ? meta_dir_find(view, DIR_METADEF, "", ns, &record) : TSR_ENOENT;
    if (rv == 0 && !visible(caller, record)) {
        json_decref(record);
        rv = TSR_ENOENT;
    }
    if (rv == TSR_ENOENT) {
        return err_set(err, TSR_ENOENT, "Namespace %s not found", field_short(ns, shown));
    }
    if (rv == 0) {
        *out = record;
    }
    return rv;
}

/* The same with all entries of @list, or with the one that has this name. */
static int record_with(struct meta_view *view, const struct caller *caller, const char *ns,
                       enum metadef_list list, const char *name, json_t **out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = metadef_record(view, caller, ns, &record, err);
    if (rv != 0) {
        return rv;
    }
    rv = metadef_load(view, record, list, name);
    if (rv != 0) {
        return rv;
    }
    *out = json_incref(record);
    return 0;
}

/* --- namespaces ----------------------------------------------------------------------------- */

/* Adds the namespaces of @records that the caller sees to @items, with nothing that is in them but
 * the associations, and these only if they are in the same record. */
static int add_visible(const struct caller *caller, const json_t *records, json_t *items)
{
    json_t *record;
    size_t i;
    json_array_foreach(records, i, record)
    {
        if (!visible(caller, record)) {
            continue;
        }
        for (enum metadef_list list = 0; list < METADEF_TYPES; list++) {
            (void)json_object_del(record, metadef_list_key(list));
        }
        if (json_array_append(items, record) != 0) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

static int load_associations(struct meta_view *view, const json_t *records)
{
    json_t *record;
    size_t i;
    int rv = 0;
    json_array_foreach(records, i, record)
    {
        rv = metadef_load(view, record, METADEF_TYPES, NULL);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int walk_visible(struct meta_view *view, const struct caller *caller, json_t *items)
{
    char after[64] = "";
    size_t n = WALK;
    int rv = 0;
    while (rv == 0 && n == WALK) {
        json_auto_t *records = NULL;
        rv = meta_dir_list(view, DIR_METADEF, "", after, WALK, &records);
        n = json_array_size(records);
        if (rv == 0 && n > 0) {
            const char *last = json_str_or(json_array_get(records, n - 1), "id", "");
            rv = str_copy(after, sizeof(after), last) ? add_visible(caller, records, items)
                                                      : TSR_ECORRUPT;
        }
    }
    return rv;
}

struct filter {
    const char *visibility, *resource_types;
};

static bool filter_keeps(const json_t *record, const void *arg)
{
    const struct filter *f = arg;
    json_t *association;
    size_t i;
    if (f->visibility != NULL &&
        strcmp(json_str_or(record, "visibility", ""), f->visibility) != 0) {
        return false;
    }
    json_array_foreach(json_arr(record, "resource_types"), i, association)
    {
        if (f->resource_types != NULL &&
            metadef_listed(f->resource_types, json_str_or(association, "name", ""))) {
            return true;
        }
    }
    return f->resource_types == NULL;
}

/* {"<name>": the page, "first", "next"?, "schema"}; takes @list. */
static int page_reply(const char *name, json_t *list, const char *path,
                      const struct metadef_query *query, const char *marker, json_t **out)
{
    char schema[64];
    char_auto_t *first = metadef_page_link(path, query, NULL);
    char_auto_t *next = marker != NULL ? metadef_page_link(path, query, marker) : NULL;
    (void)str_copy(schema, sizeof(schema), "/v2/schemas/metadefs/");
    strncat(schema, name, sizeof(schema) - strlen(schema) - 1);
    json_t *reply = first != NULL && list != NULL && (marker == NULL || next != NULL)
                        ? json_pack("{s:O, s:s, s:s, s:s*}", name, list, "first", first, "schema",
                                    schema, "next", next)
                        : NULL;
    json_decref(list);
    *out = reply;
    return reply != NULL ? 0 : TSR_ENOMEM;
}

static json_t *render_briefs(const json_t *records)
{
    json_t *out = json_array(), *record;
    size_t i;
    json_array_foreach(records, i, record)
    {
        if (out != NULL && json_array_append_new(out, metadef_render_brief(record)) != 0) {
            json_decref(out);
            return NULL;
        }
    }
    return out;
}

static const char *last_name(const json_t *items)
{
    size_t n = json_array_size(items);
    return n > 0 ? json_str(json_array_get(items, n - 1), "name") : NULL;
}

/* In an order that the directory does not have: reads and sorts all namespaces. */
static int page_sorted(struct meta_view *view, const struct caller *caller,
                       struct metadef_page *page, const struct filter *filter, json_t **cut,
                       bool *more, struct err *err)
{
    json_auto_t *items = json_array();
    int rv = items != NULL ? walk_visible(view, caller, items) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    if (filter->resource_types != NULL) {
        rv = load_associations(view, items);
    }
    if (rv != 0) {
        return rv;
    }
    page->keep = filter_keeps;
    page->arg = filter;
    return metadef_page_cut(items, page, cut, more, err);
}

/* Adds namespaces to the page until it is full. */
static int page_fill(struct metadef_order *o, const struct caller *caller,
                     const struct metadef_page *page, const struct filter *filter, json_t *cut,
                     bool *more)
{
    json_t *record = NULL;
    int rv = metadef_order_next(o, &record);
    while (rv == 0 && record != NULL) {
        bool seen = visible(caller, record);
        if (seen && filter->resource_types != NULL) {
            rv = metadef_load(o->view, record, METADEF_TYPES, NULL);
            if (rv != 0) {
                return rv;
            }
        }
        if (seen && filter_keeps(record, filter)) {
            if (json_array_size(cut) >= page->limit) {
                *more = page->limit > 0;
                return 0;
            }
            if (json_array_append(cut, record) != 0) {
                return TSR_ENOMEM;
            }
        }
        rv = metadef_order_next(o, &record);
    }
    return rv;
}

static int page_in_order(struct meta_view *view, const struct caller *caller,
                         const struct metadef_page *page, const struct filter *filter, json_t **cut,
                         bool *more, struct err *err)
{
    struct metadef_order o = {0};
    json_auto_t *marker = NULL;
    if (page->marker != NULL) {
        int found = metadef_record(view, caller, page->marker, &marker, err);
        if (found != 0) {
            return found == TSR_ENOENT ? metadef_no_marker(page->marker, err) : found;
        }
    }
    int rv = metadef_order_open(view, page, marker, &o);
    if (rv == 0) {
        *cut = json_array();
        rv = *cut != NULL ? page_fill(&o, caller, page, filter, *cut, more) : TSR_ENOMEM;
    }
    metadef_order_close(&o);
    return rv;
}

int metadef_namespaces(struct meta_view *view, const struct caller *caller,
                       const struct metadef_query *query, json_t **out, struct err *err)
{
    struct filter filter = {metadef_param(query, "visibility"),
                            metadef_param(query, "resource_types")};
    struct metadef_page page;
    char shown[IMAGE_SHORT];
    bool more = false;
    json_auto_t *cut = NULL;
    int rv = metadef_page_parse(query, false, &page, err);
    if (rv != 0) {
        return rv;
    }
    if (filter.visibility != NULL && strcmp(filter.visibility, "public") != 0 &&
        strcmp(filter.visibility, "private") != 0) {
        return err_set(err, TSR_EINVAL, "Invalid visibility value: %s",
                       field_short(filter.visibility, shown));
    }
    rv = policy_image(caller, ACT_METADEF_READ, NULL, false, err);
    if (rv != 0) {
        return rv;
    }
    rv = metadef_order_exists(&page) ? page_in_order(view, caller, &page, &filter, &cut, &more, err)
                                     : page_sorted(view, caller, &page, &filter, &cut, &more, err);
    if (rv != 0) {
        return rv;
    }
    if (filter.resource_types == NULL) { /* otherwise they are there */
        rv = load_associations(view, cut);
    }
    if (rv != 0) {
        return rv;
    }
    return page_reply("namespaces", render_briefs(cut), "/v2/metadefs/namespaces", query,
                      more ? last_name(cut) : NULL, out);
}

int metadef_namespace(struct meta_view *view, const struct caller *caller, const char *ns,
                      const char *resource_type, json_t **out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = metadef_record(view, caller, ns, &record, err);
    for (enum metadef_list list = 0; rv == 0 && list < METADEF_LISTS; list++) {
        rv = metadef_load(view, record, list, NULL);
    }
    if (rv == 0) {
        *out = metadef_render(record, resource_type);
        rv = *out != NULL ? 0 : TSR_ENOMEM;
    }
    return rv;
}

/* --- what is in one ------------------------------------------------------------------------- */

static int no_such(const char *what, const char *name, struct err *err)
{
    char shown[IMAGE_SHORT];
    return err_set(err, TSR_ENOENT, "The %s '%s' was not found.", what, field_short(name, shown));
}

int metadef_properties(struct meta_view *view, const struct caller *caller, const char *ns,
                       json_t **out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = record_with(view, caller, ns, METADEF_PROPERTIES, NULL, &record, err);
    if (rv != 0) {
        return rv;
    }
    *out = json_pack("{s:O}", "properties", json_object_get(record, "properties"));
    return *out != NULL ? 0 : TSR_ENOMEM;
}

/* Removes the prefix that the association with @resource_type requires from the name. */
static int strip_prefix(const json_t *record, const char *resource_type, const char **name,
                        struct err *err)
{
    char shown[IMAGE_SHORT];
    const json_t *association = metadef_find(json_arr(record, "resource_types"), resource_type);
    const char *prefix = json_str_or(association, "prefix", "");
    if (association == NULL) {
        return no_such("resource type association", resource_type, err);
    }
    if (prefix[0] == '\0' || !str_starts(*name, prefix)) {
        return err_set(err, TSR_ENOENT,
                       "Property %s does not start with the prefix of its resource type.",
                       field_short(*name, shown));
    }
    *name += strlen(prefix);
    return 0;
}

int metadef_property(struct meta_view *view, const struct caller *caller, const char *ns,
                     const char *name, const char *resource_type, json_t **out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = record_with(view, caller, ns, METADEF_TYPES,
                         resource_type != NULL ? resource_type : "", &record, err);
    if (rv != 0) {
        return rv;
    }
    if (resource_type != NULL && resource_type[0] != '\0') {
        rv = strip_prefix(record, resource_type, &name, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = metadef_load(view, record, METADEF_PROPERTIES, name);
    if (rv != 0) {
        return rv;
    }
    json_t *property = json_object_get(json_obj(record, "properties"), name);
    *out = property != NULL ? metadef_render_property(property, name) : NULL;
    return *out != NULL ? 0 : property != NULL ? TSR_ENOMEM : no_such("property", name, err);
}

/* Returns every object. There are no pages here, but an invalid limit is refused. */
int metadef_objects(struct meta_view *view, const struct caller *caller, const char *ns,
                    const struct metadef_query *query, json_t **out, struct err *err)
{
    int64_t limit = 1;
    json_auto_t *record = NULL, *objects = NULL;
    const char *text = metadef_param(query, "limit");
    if (text != NULL && (str_to_i64(text, 1, INT64_MAX, &limit) != 0)) {
        return err_set(err, TSR_EINVAL, "The limit must be a number greater than 0.");
    }
    int rv = record_with(view, caller, ns, METADEF_OBJECTS, NULL, &record, err);
    if (rv != 0) {
        return rv;
    }
    objects = metadef_render_objects(record, NULL);
    *out = objects != NULL ? json_pack("{s:O, s:s}", "objects", objects, "schema",
                                       "v2/schemas/metadefs/objects")
                           : NULL;
    return *out != NULL ? 0 : TSR_ENOMEM;
}

int metadef_object(struct meta_view *view, const struct caller *caller, const char *ns,
                   const char *name, json_t **out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = record_with(view, caller, ns, METADEF_OBJECTS, name, &record, err);
    if (rv != 0) {
        return rv;
    }
    json_t *object = metadef_find(json_arr(record, "objects"), name);
    *out = object != NULL ? metadef_render_object(ns, object, NULL) : NULL;
    return *out != NULL ? 0 : object != NULL ? TSR_ENOMEM : no_such("object", name, err);
}

int metadef_tags(struct meta_view *view, const struct caller *caller, const char *ns,
                 const struct metadef_query *query, json_t **out, struct err *err)
{
    struct metadef_page page;
    bool more = false;
    json_auto_t *record = NULL, *cut = NULL;
    char_auto_t *path = metadef_path(ns, "tags", NULL);
    int rv = metadef_page_parse(query, true, &page, err);
    if (rv != 0) {
        return rv;
    }
    rv =
        path != NULL ? record_with(view, caller, ns, METADEF_TAGS, NULL, &record, err) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    rv = metadef_page_cut(json_arr(record, "tags"), &page, &cut, &more, err);
    if (rv != 0) {
        return rv;
    }
    return page_reply("tags", metadef_render_tag_names(cut), path, query,
                      more ? last_name(cut) : NULL, out);
}

int metadef_tag(struct meta_view *view, const struct caller *caller, const char *ns,
                const char *name, json_t **out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = record_with(view, caller, ns, METADEF_TAGS, name, &record, err);
    if (rv != 0) {
        return rv;
    }
    json_t *tag = metadef_find(json_arr(record, "tags"), name);
    *out = tag != NULL ? metadef_render_tag(tag) : NULL;
    return *out != NULL ? 0 : tag != NULL ? TSR_ENOMEM : no_such("tag", name, err);
}

int metadef_associations(struct meta_view *view, const struct caller *caller, const char *ns,
                         json_t **out, struct err *err)
{
    json_auto_t *record = NULL, *list = NULL;
    int rv = record_with(view, caller, ns, METADEF_TYPES, NULL, &record, err);
    if (rv != 0) {
        return rv;
    }
    list = metadef_render_associations(record);
    *out = list != NULL ? json_pack("{s:O}", "resource_type_associations", list) : NULL;
    return *out != NULL ? 0 : TSR_ENOMEM;
}

/* --- resource types ------------------------------------------------------------------------- */

int metadef_type_exists(struct meta_view *view, const char *name, bool *out)
{
    json_auto_t *record = NULL;
    *out = true;
    for (size_t i = 0; i < array_len(default_types); i++) {
        if (strcmp(default_types[i], name) == 0) {
            return 0;
        }
    }
    int rv = meta_dir_get(view, DIR_METADEF_TYPE, name, &record);
    *out = rv == 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

static int default_types_list(struct meta_view *view, json_t *list)
{
    json_auto_t *cluster = NULL;
    int rv = meta_cluster_get(view, &cluster);
    int64_t created = json_int(cluster, "created_at", 0);
    rv = rv == TSR_ENOENT ? 0 : rv;
    for (size_t i = 0; rv == 0 && i < array_len(default_types); i++) {
        rv = json_array_append_new(list, metadef_render_type(default_types[i], created)) == 0
                 ? 0
                 : TSR_ENOMEM;
    }
    return rv;
}

static int made_types_list(struct meta_view *view, json_t *list)
{
    json_auto_t *records = NULL;
    json_t *record;
    size_t i;
    int rv = meta_dir_list(view, DIR_METADEF_TYPE, "", "", SIZE_MAX, &records);
    json_array_foreach(records, i, record)
    {
        if (rv == 0 && json_array_append_new(
                           list, metadef_render_type(json_str_or(record, "id", ""),
                                                     json_int(record, "created_at", 0))) != 0) {
            rv = TSR_ENOMEM;
        }
    }
    return rv;
}

int metadef_resource_types(struct meta_view *view, const struct caller *caller, json_t **out,
                           struct err *err)
{
    json_auto_t *list = json_array();
    int rv = list != NULL ? policy_image(caller, ACT_METADEF_READ, NULL, false, err) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    rv = default_types_list(view, list);
    if (rv != 0) {
        return rv;
    }
    rv = made_types_list(view, list);
    if (rv != 0) {
        return rv;
    }
    *out = json_pack("{s:O}", "resource_types", list);
    return *out != NULL ? 0 : TSR_ENOMEM;
}
