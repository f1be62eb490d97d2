/* How a namespace of metadata definitions is stored: one record for itself, and one for each entry
 * in it, so that a change costs the same in a small and in a large namespace. Older records have
 * the entries inside (docs/internals/metadata.md). */
#ifndef TESSERA_META_METADEF_H
#define TESSERA_META_METADEF_H

#include <stdbool.h>

enum metadef_list {
    METADEF_PROPERTIES,
    METADEF_OBJECTS,
    METADEF_TAGS,
    METADEF_TYPES,
    METADEF_LISTS /* how many */
};
enum { METADEF_ENTRY_ID = 401 }; /* bytes, with the 0 byte */
/* The member of a whole record: "properties" (an object by name), "objects", "tags",
 * "resource_types" (arrays). */
const char *metadef_list_key(enum metadef_list list);
/* The id of an entry. Without @name, that with which all ids of the list begin. Tags that differ
 * only in the case of ASCII letters have the same id. False: it would be too long. */
bool metadef_entry_id(const char *namespace_id, enum metadef_list list, const char *name,
                      char out[METADEF_ENTRY_ID]);

#endif
