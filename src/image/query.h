/* Parses the query of GET /v2/images. Pure. */
#ifndef IMAGE_QUERY_H
#define IMAGE_QUERY_H

#include "tessera/image.h"

/* The largest number of filters, which is more than an image has fields, properties and tags. Each
 * filter is applied to each image. */
enum { QUERY_FILTERS_MAX = 512 };

struct query_text {
    struct query_text *next;
    char text[];
};

/* Zero-initialise it, call query_parse, and always call query_free. */
struct query {
    struct meta_image_query meta; /* without the caller; limit: how many images the page may have */
    bool nothing;                 /* a filter that no image can match */
    /* From visibility=offered:PROJECT. The caller of query_parse must keep only the images of which
     * this project is a member with @member_status. Otherwise NULL. */
    const char *member, *member_status;
    /* private */
    struct meta_filter *filters;
    size_t filter_count, filter_capacity;
    struct query_text *texts;
    size_t sort_key_count, sort_dir_count;
    enum meta_sort *sort_keys;
    bool *sort_dirs; /* descending */
    bool sort_given;
};

/* TSR_EINVAL with the reason, TSR_ENOMEM. Texts of @params are borrowed. */
int query_parse(struct query *q, const struct image_param *params, size_t count,
                size_t limit_default, size_t limit_max, struct err *err);
void query_free(struct query *q);

/* Which of the statuses `queued` and `saving` the filters admit. */
struct query_unfinished {
    bool queued, saving;
    bool differ; /* some filter admits only one of them */
};
/* A record that is `queued` may be shown as `saving`. This makes the filters that admit `saving`
 * admit `queued` too, and says what they admitted before. TSR_ENOMEM. */
int query_admit_queued(struct query *q, struct query_unfinished *out);

/* "/v2/images?..." with every parameter of the request but `marker`, then @marker if not NULL.
 * malloc'ed; NULL when out of memory. */
char *query_link(const struct image_param *params, size_t count, const char *marker);

#endif
