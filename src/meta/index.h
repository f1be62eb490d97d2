/* Image indexes: which keys an image has in the sort indexes, and how a key is built.
 *
 * idx_<sort> has the key  bucket | 00 | tail  and no value.
 *
 *   bucket = '1' if os_hidden, else '0'; then a letter and its argument:
 *     o<owner>     images of that owner (none if the owner is null)
 *     v<vis>       by visibility; together these have every image
 *     m<project>   shared with that project and accepted;  p pending;  r rejected  (only while
 *                  shared)
 *     w<owner> 00 <vis>, t<tag>     only in idx_created_at
 *   tail = value | BE64 created_at | id   (created_at: without value; id: only the id)
 *   value = 00 for null, else 01 and
 *     text: up to 200 bytes, 00;  longer: 200 bytes, 01, 8 bytes of its SHA-256, 00
 *     size: BE64
 *
 * The byte order of tails is the order of a listing. Null comes first, long texts with the same
 * first 200 bytes are ordered by hash, and ties by created_at and id. Thread: any; no state. */
#ifndef META_INDEX_H
#define META_INDEX_H

#include "meta/schema.h"
#include "meta/apply/writeset.h"

enum { TAIL_TIE_SIZE = 8 + META_IMAGE_ID_SIZE };

/* The bucket with its closing 00. @arg2 is only for 'w'. */
void index_bucket(struct key *k, bool hidden, char letter, const char *arg, const char *arg2);
/* The images that can be undeleted, in the index by id. @owner NULL: those of all projects. */
void index_deleted_bucket(struct key *k, const char *owner);
/* The name of the record's field that @sort orders by. */
const char *index_field(enum meta_sort sort);
/* Appends the value of one sort key of @image, without ties. */
void index_value(struct key *k, const json_t *image, enum meta_sort sort);
/* The same for a text that a filter names. */
void index_value_text(struct key *k, const char *text);
/* Appends the value and the ties, which are created_at and id. */
void index_tail(struct key *k, const json_t *image, enum meta_sort sort);

struct index_key {
    uint8_t db;
    struct kv_val key;
};
/* All index keys of an image, in order, in memory of @w. */
struct index_keys {
    struct index_key *items;
    size_t count, capacity;
};
/* @members: the records of its members, which only count while it is shared. @image NULL gives no
 * keys. */
int index_keys_of(struct writeset *w, const json_t *image, const json_t *members,
                  struct index_keys *out);
/* Writes only the differences. */
void index_change(struct writeset *w, const struct index_keys *before,
                  const struct index_keys *after);

#endif
