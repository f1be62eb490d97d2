/* Which keys of an index can hold what a caller sees. docs/internals/metadata.md describes the
 * buckets, under "Image indexes". */
#include <string.h>

#include "meta/index.h"
#include "meta/query/query.h"

static bool is(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

const struct meta_filter *filter_exact(const struct meta_image_query *q, const char *field)
{
    for (size_t i = 0; i < q->filter_count; i++) {
        const struct meta_filter *f = &q->filters[i];
        if (is(f->field, field) && !f->numeric &&
            (f->compare == CMP_IN || (f->compare == CMP_EQ && f->value_count == 1))) {
            return f;
        }
    }
    return NULL;
}

static const struct {
    unsigned bit;
    const char *name;
} visibilities[] = {{VISIBLE_PUBLIC, "public"},
                    {VISIBLE_PRIVATE, "private"},
                    {VISIBLE_SHARED, "shared"},
                    {VISIBLE_COMMUNITY, "community"}};

static void bucket_add(struct buckets *b, bool hidden, char letter, const char *arg,
                       const char *arg2)
{
    index_bucket(&b->items[b->count++], hidden, letter, arg, arg2);
}

/* Images of @owner with these visibilities. Only idx_created_at (@fine) separates them. */
static void buckets_owner(struct buckets *b, bool hidden, const char *owner, unsigned mask,
                          bool whole, bool fine)
{
    if (mask == 0) {
        return;
    }
    if (whole || !fine) {
        bucket_add(b, hidden, 'o', owner, NULL);
        return;
    }
    for (int i = 0; i < 4; i++) {
        if ((mask & visibilities[i].bit) != 0) {
            bucket_add(b, hidden, 'w', owner, visibilities[i].name);
        }
    }
}

static void buckets_members(struct buckets *b, bool hidden, const struct visibility_scope *scope)
{
    static const char letters[] = {'m', 'p', 'r'}; /* in the order of the MEMBER_ bits */
    for (int i = 0; i < 3; i++) {
        if ((scope->members & 1u << i) != 0) {
            bucket_add(b, hidden, letters[i], scope->project, NULL);
        }
    }
}

void buckets_of(const struct meta_image_query *q, const struct visibility_scope *scope, bool fine,
                struct buckets *b)
{
    const struct meta_filter *f = filter_exact(q, "owner");
    bool hidden = q->hidden;
    b->count = 0;
    if (f != NULL && f->value_count == 1) {
        unsigned mask = scope->any | (is(scope->project, f->values[0]) ? scope->own : 0);
        buckets_owner(b, hidden, f->values[0], mask, mask == VISIBLE_ALL, fine);
        buckets_members(b, hidden, scope);
        return;
    }
    for (int i = 0; i < 4; i++) {
        if ((scope->any & visibilities[i].bit) != 0) {
            bucket_add(b, hidden, 'v', visibilities[i].name, NULL);
        }
    }
    if (scope->project != NULL) {
        buckets_owner(b, hidden, scope->project, scope->own,
                      (scope->own | scope->any) == VISIBLE_ALL, fine);
        buckets_members(b, hidden, scope);
    }
}
