/* Parts of metadata definitions. The whole record of a namespace has these fields:
 *
 *   id name version display_name? description? visibility protected owner? created_at updated_at
 *   properties {name: {...}}
 *   objects [{name, description?, required[], properties{}, created_at, updated_at}]
 *   tags [{name, created_at, updated_at}]
 *   resource_types [{name, prefix?, properties_target?, created_at, updated_at}]
 *
 * Fields that were not given are absent. Times are microseconds. It is stored like that, or with
 * its entries (what the last four fields contain) as records of their own: metadef/entries.c. */
#ifndef IMAGE_METADEF_METADEF_H
#define IMAGE_METADEF_METADEF_H

#include "tessera/base/id.h"
#include "tessera/image/metadef.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/metadef.h"

/* --- metadef/validate.c ------------------------------------------------------------------------
 */

/* Checks the body of a request for @op against its schema. *out: its content in the form of the
 * record, without times; NULL for an operation without a body. TSR_EINVAL, TSR_EFORBIDDEN
 * (read-only attribute), TSR_ENOMEM. */
int metadef_check(enum metadef_op op, const json_t *body, json_t **out, struct err *err);
/* 1 .. METADEF_NAME_MAX characters of UTF-8. */
bool metadef_name_ok(const char *name);
/* Finds the first duplicate name in @array (of texts, or of objects with `name`), or NULL. @fold:
 * ignore the case of ASCII letters. 0 or TSR_ENOMEM. */
int metadef_double(const json_t *array, bool fold, const char **name_out);

/* --- metadef/edit.c ------------------------------------------------------------------------- */

struct metadef_edit {
    enum metadef_op op;
    const char *item;
    const json_t *value; /* checked; NULL for an operation without body */
    /* the caller's project, which becomes the owner if the body names none; "" = none */
    const char *project;
    const char *id; /* METADEF_CREATE: of the new record (metadef_id) */
    int64_t now;
};
/* Makes the edit on @record (NULL for METADEF_CREATE), which is whole or has what metadef_load_for
 * added. *next_out: the changed record, or NULL if it
 * must be deleted. *shown_out: the answer, or NULL. TSR_EFORBIDDEN (protected), TSR_ENOENT,
 * TSR_EEXIST, TSR_ETOOBIG. */
int metadef_edit(const json_t *record, const struct metadef_edit *edit, json_t **next_out,
                 json_t **shown_out, struct err *err);
/* Entry of that name in an array of them, or NULL. */
json_t *metadef_find(const json_t *array, const char *name);

/* --- metadef/entries.c ---------------------------------------------------------------------- */

/* Whether the entries of the namespace are records of their own. */
bool metadef_is_divided(const json_t *record);
/* Adds entries to the record of a divided namespace, so that it has them as a whole one: all of
 * @list, or only the one with that @name, if there is one. */
int metadef_load(struct meta_view *view, json_t *record, enum metadef_list list, const char *name);
/* Adds what @edit looks at. */
int metadef_load_for(struct meta_view *view, json_t *record, const struct metadef_edit *edit);
/* Bytes that count for METADEF_BYTES_MAX, of the entries that @record has. */
size_t metadef_size(const json_t *record);
/* Moves the entries out of @next, which an edit made of @record (NULL: a new namespace), and those
 * that have changed into @command. TSR_ENOMEM. */
int metadef_divide(const json_t *record, json_t *next, enum metadef_op op, json_t *command);

/* --- metadef/render.c ----------------------------------------------------------------------- */

/* The namespace with its associations and without its other content. All of these return NULL when
 * out of memory. */
json_t *metadef_render_brief(const json_t *record);
json_t *metadef_render(const json_t *record, const char *resource_type);
json_t *metadef_render_property(const json_t *property, const char *name);
/* @prefix NULL: names as they are. */
json_t *metadef_render_object(const char *ns, const json_t *object, const char *prefix);
json_t *metadef_render_objects(const json_t *record, const char *prefix);
json_t *metadef_render_tag(const json_t *tag);
/* Names alone. */
json_t *metadef_render_tag_names(const json_t *tags);
json_t *metadef_render_association(const json_t *association);
json_t *metadef_render_associations(const json_t *record);
/* {name, created_at, updated_at} */
json_t *metadef_render_type(const char *name, int64_t created_at);
/* "/v2/metadefs/namespaces/<ns>/<kind>/<name>", percent-encoded; @kind NULL: the namespace; @name
 * NULL: the collection. malloc'ed. */
char *metadef_path(const char *ns, const char *kind, const char *name);

/* --- metadef/page.c ------------------------------------------------------------------------- */

struct metadef_page {
    const char *marker; /* name, or NULL */
    size_t limit;       /* SIZE_MAX: none */
    const char *field;  /* sort by this field of the record */
    bool descending;
    /* selects the items to list; NULL: all. The marker may be any item. */
    bool (*keep)(const json_t *item, const void *arg);
    const void *arg;
};
/* Reads the paging parameters of @query. @tags: use the sort keys of tags, and no limit by default.
 * TSR_EINVAL. */
int metadef_page_parse(const struct metadef_query *query, bool tags, struct metadef_page *out,
                       struct err *err);
/* The items of @items that are on the page, in order and not copied. Equal ones are sorted by name.
 * *more_out: more items follow. TSR_ENOENT: unknown marker. */
int metadef_page_cut(const json_t *items, const struct metadef_page *page, json_t **out,
                     bool *more_out, struct err *err);
/* Says that there is no such marker; TSR_ENOENT. */
int metadef_no_marker(const char *marker, struct err *err);
/* @path with all parameters of the query except `marker`, and then @marker unless it is NULL.
 * malloc'ed. */
char *metadef_page_link(const char *path, const struct metadef_query *query, const char *marker);
/* The first value of @name, or NULL if it is absent or empty. */
const char *metadef_param(const struct metadef_query *query, const char *name);
/* Is @word one of the comma-separated @list? */
bool metadef_listed(const char *list, const char *word);

/* --- metadef/order.c ------------------------------------------------------------------------ */

/* The id of a new namespace. */
void metadef_id(int64_t created_at, const uint8_t random[16], char out[UUID_TEXT + 1]);
/* Whether the directory can give the namespaces in the page's order. */
bool metadef_order_exists(const struct metadef_page *page);
/* Open it, take one after the other, and close it, also after an error. Private fields. */
struct metadef_order {
    struct meta_view *view;
    struct meta_dir_order index;
    char after[METADEF_NAME_BYTES + 1]; /* up to here the directory was read */
    size_t step;
    bool end;
    json_t *records; /* read, and taken up to @at */
    size_t at;
    json_t *old, **sorted; /* those with random ids, taken up to @old_at */
    size_t old_count, old_at;
};
/* Begins after @marker, a namespace's record, or NULL. */
int metadef_order_open(struct meta_view *view, const struct metadef_page *page,
                       const json_t *marker, struct metadef_order *o);
/* *out: the next record with nothing that is in the namespace but the associations, and these only
 * if they are in the same record. It lives until the next call. NULL: there are no more. */
int metadef_order_next(struct metadef_order *o, json_t **out);
void metadef_order_close(struct metadef_order *o);

/* --- metadef/read.c ------------------------------------------------------------------------- */

/* The record of the namespace if the caller sees it. Administrators see all; others see public ones
 * and those of their project. TSR_ENOENT. */
int metadef_record(struct meta_view *view, const struct caller *caller, const char *ns,
                   json_t **out, struct err *err);
/* Whether the resource type @name exists, in every cluster or because it was made before. Negative:
 * an error of the store. */
int metadef_type_exists(struct meta_view *view, const char *name, bool *out);

#endif
