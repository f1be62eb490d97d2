/* Private parts of a listing: what a caller may see, the order, the filters, and the streams of the
 * indexes. */
#ifndef META_QUERY_QUERY_H
#define META_QUERY_QUERY_H

#include "meta/view.h"

/* --- visibility (query/visibility.c) -------------------------------------------------------- */

enum {
    VISIBLE_PUBLIC = 1,
    VISIBLE_PRIVATE = 2,
    VISIBLE_SHARED = 4,
    VISIBLE_COMMUNITY = 8,
    VISIBLE_ALL = 15,
    MEMBER_ACCEPTED = 1,
    MEMBER_PENDING = 2,
    MEMBER_REJECTED = 4,
};

struct visibility_scope {
    unsigned any;              /* visibilities that the caller sees for every owner */
    unsigned own;              /* visibilities that the caller sees for images of @project */
    unsigned members;          /* membership statuses with which the caller sees a shared image */
    const char *project;       /* NULL: none */
    const char *public_domain; /* NULL: public images are visible everywhere */
};

/* The fields that decide whether an image is visible; @owner may be NULL. */
struct visibility_image {
    const char *id, *visibility, *owner;
};
struct visibility_image visibility_image_of(const json_t *image);

/* TSR_EINVAL: unknown visibility or member status. */
int visibility_scope_of(const struct meta_image_query *q, struct visibility_scope *out);
unsigned visibility_bit(const char *visibility);
/* Whether @image belongs to the listing, before filters. 1 or 0, or an error. */
int visibility_listed(struct meta_view *v, const struct visibility_scope *scope,
                      const struct visibility_image *image);
/* Whether the caller may get @image by its id. 1 or 0, or an error. */
int visibility_by_id(struct meta_view *v, const struct meta_image_query *q,
                     const struct visibility_image *image);

/* --- buckets (query/bucket.c) --------------------------------------------------------------- */

/* The first filter that names exact values of @field, or NULL. */
const struct meta_filter *filter_exact(const struct meta_image_query *q, const char *field);

enum { BUCKETS_MAX = 8 };
struct buckets {
    struct key items[BUCKETS_MAX];
    size_t count;
};
/* Together these buckets have everything that the caller sees; there are at most 3 + 3 or 4 + 3.
 * Only idx_created_at (@fine) separates an owner's images by visibility. */
void buckets_of(const struct meta_image_query *q, const struct visibility_scope *scope, bool fine,
                struct buckets *b);

/* --- filters (query/filter.c) --------------------------------------------------------------- */

/* A filter that is prepared for many records: key and values as a record's text has them. */
struct condition {
    const struct meta_filter *filter;
    char *key;       /* with quotation marks */
    size_t key_size; /* without them */
    bool property, tags;
    char **values; /* NULL: a value that no record can have */
    size_t value_count;
};
struct conditions {
    struct condition *items; /* by key */
    size_t count;
    bool never; /* a key that no record can have */
};

/* The caller owns @filters and keeps them until conditions_free, which must be called after a
 * failure, too. */
int conditions_init(struct conditions *c, const struct meta_filter *filters, size_t count);
void conditions_free(struct conditions *c);
/* Whether all filters match. 1 or 0; TSR_ECORRUPT: the part of the text that was read is
 * damaged. */
int conditions_match(const struct conditions *c, const struct meta_text *record);

/* --- order (query/order.c) ------------------------------------------------------------------ */

struct order {
    struct {
        enum meta_sort key;
        bool descending;
    } keys[SORT_COUNT + 2];
    size_t count;
    bool plain; /* the index of the first key, read in one direction, has this order */
};
void order_of(const struct meta_image_query *q, struct order *out);
/* The order among images whose first keys are equal. @o must have more than one key. */
void order_of_ties(const struct order *o, struct order *out);
/* Parses only the fields that @o compares. NULL: the record is damaged. */
json_t *order_fields(const struct order *o, const struct meta_text *text);

/* An image's place in an order: the values of all keys, for comparison. */
struct place {
    uint8_t *data;
    size_t start[SORT_COUNT + 3];
};
int place_of(const struct order *o, const json_t *image, struct place *out);
int place_compare(const struct order *o, const struct place *a, const struct place *b);

/* --- records (query/record.c) --------------------------------------------------------------- */

/* Whether the image belongs to the listing, before filters. 1 or 0, or an error. */
int record_listed(struct meta_view *v, const struct visibility_scope *scope, bool hidden,
                  const struct meta_text *text);
/* The fields of a record that an order and visibility_by_id need. NULL: the record is damaged. */
json_t *record_order_fields(const struct meta_text *text);
extern const char *const record_order_names[]; /* their names, with a NULL at the end */

/* The same for a recently deleted image, if the caller could get it by its id. TSR_ENOENT. In
 * deleted.c. */
int deleted_find(struct meta_view *v, const struct meta_image_query *q, const char *id,
                 json_t **out);

/* --- the first of many (query/pick.c) ------------------------------------------------------- */

struct pick {
    struct place place;
    struct meta_text text;
};
struct picks {
    struct pick *items; /* sorted */
    size_t count, capacity;
};
/* Keeps the image if it is among the first @most after @after (NULL: all). TSR_ECORRUPT: its record
 * is damaged. */
int picks_offer(struct picks *p, const struct order *o, const struct place *after,
                const struct meta_text *text, size_t most);
void picks_clear(struct picks *p); /* keeps the memory of the list */
void picks_free(struct picks *p);
/* Makes room for one more item in an array of @count, like realloc. */
void *query_room(void *items, size_t count, size_t *capacity, size_t item);

/* --- streams (query/index_stream.c)
 * --------------------------------------------------------------- */

enum { STREAMS_MAX = 64 };

/* The keys of one index that start with a prefix, in one direction. */
struct stream {
    struct kv_cursor *cursor;
    struct key prefix;
    struct kv_val key;
    bool done;
};

/* Several streams, merged by the rest of their keys (the tail). Each tail comes once. */
struct streams {
    struct meta_view *view;
    unsigned db;
    bool descending;
    struct stream items[STREAMS_MAX];
    size_t count;
};

void streams_init(struct streams *s, struct meta_view *v, unsigned db, bool descending);
void streams_close(struct streams *s);
/* TSR_ETOOBIG: more than STREAMS_MAX. */
int streams_add(struct streams *s, const struct key *prefix);
/* Starts after the tail @after (NULL: at the beginning). */
int streams_seek(struct streams *s, const struct key *after);
/* Starts with the first tail that begins with @run, or the one after that. */
int streams_seek_run(struct streams *s, const struct key *run);
/* The next tail; TSR_ENOENT at the end. It is valid as long as the view. */
int streams_next(struct streams *s, struct kv_val *tail_out);

#endif
