/* A consistent read: one read transaction and its point. */
#ifndef META_VIEW_H
#define META_VIEW_H

#include "meta/internal.h"

struct meta_view {
    struct meta *meta;
    struct kv_txn *txn;
    uint64_t index, directory;
    json_t *pending; /* may be NULL */
};

/* Reads a record, and counts it if it is damaged. */
int view_get(struct meta_view *v, unsigned db, const struct key *key, json_t **out);
/* The same, but gives the record's text, which is valid until the view ends. */
int view_text(struct meta_view *v, unsigned db, const struct key *key, struct meta_text *out);
/* TSR_ENOENT if the image with this key is deleted and can be undeleted. */
int view_check_live(struct meta_view *v, const struct key *id);
/* Parses a record that a cursor returned, and counts it if it is damaged. */
int view_parse(struct meta_view *v, unsigned db, struct kv_val key, struct kv_val value,
               json_t **out);

#endif
