/* Reads entries of the directory. The cost depends on the entries that are found, and not on all
 * entries of the kind. */
#ifndef TESSERA_META_DIRECTORY_H
#define TESSERA_META_DIRECTORY_H

#include "tessera/meta.h"
#include "tessera/meta/kinds.h"

/* The directory has the records of identity and cluster by kind and id. Records with a "name" are
 * unique by (kind, domain, name). */
int meta_dir_get(struct meta_view *v, enum dir_kind kind, const char *id, json_t **out);
/* Finds a record by name within a domain ("" if the kind has none; the user's id for DIR_APPCRED).
 */
int meta_dir_find(struct meta_view *v, enum dir_kind kind, const char *domain, const char *name,
                  json_t **out);
/* Lists all records of a kind whose id starts with @prefix ("" = all), in order of id. after and
 * limit work as for meta_image_walk. */
int meta_dir_list(struct meta_view *v, enum dir_kind kind, const char *prefix, const char *after,
                  size_t limit, json_t **array_out);
/* Whether the cluster only tries a backup, and so must not act on the outside. */
int meta_is_drill(struct meta_view *v, bool *drill_out);
/* When the cluster was last restored from a backup; 0: never. */
int meta_last_restore(struct meta_view *v, int64_t *at_out);

/* The named entries of @kind in @domain, in order of name. For DIR_APPCRED, @domain is the id of
 * the user. A new reference. TSR_ECORRUPT, TSR_EIO, TSR_ENOMEM. Thread: the view's owner. */
int meta_dir_in(struct meta_view *v, enum dir_kind kind, const char *domain, json_t **array_out);
/* At most @limit of them that follow the name @after; "": from the start. */
int meta_dir_in_page(struct meta_view *v, enum dir_kind kind, const char *domain, const char *after,
                     size_t limit, json_t **array_out);

struct meta_dir_order {
    enum dir_kind kind;
    /* In order of name, of the entries without a domain. Names over 128 bytes that begin with the
     * same 100 bytes are in no particular order. False: in order of id. */
    bool by_name;
    const char *prefix; /* only ids that begin with it; "" with by_name */
    bool descending;
};
/* At most @limit entries that follow the id or name @after in that order. It need not exist; "":
 * from the start. As meta_dir_in. */
int meta_dir_page(struct meta_view *v, const struct meta_dir_order *order, const char *after,
                  size_t limit, json_t **array_out);

/* The following look at each entry of @kind, but parse none that they do not return. */

/* How many there are, but at most @max. */
int meta_dir_count(struct meta_view *v, enum dir_kind kind, size_t max, size_t *count_out);
/* Those whose record has the text @part somewhere, in order of id. It must be one that JSON writes
 * as it is, such as another entry's id. The caller checks in which field it is. As meta_dir_in. */
int meta_dir_with(struct meta_view *v, enum dir_kind kind, const char *part, json_t **array_out);
/* The same in steps: looks at @count entries after the id @after, which is "" at first, and adds
 * what it finds to @array. TSR_EAGAIN: there may be more, and @after is where to go on. */
enum { META_DIR_ID = 401 }; /* bytes of the longest id, and a 0 */
int meta_dir_with_some(struct meta_view *v, enum dir_kind kind, const char *part,
                       char after[META_DIR_ID], size_t count, json_t *array);

#endif
