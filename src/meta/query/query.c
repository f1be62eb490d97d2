/* Listing images.
 *
 * The caller and the filters determine which keys of which index can contain matches (buckets, see
 * query/bucket.c). Their streams are merged in order, and the record of each candidate decides.
 * There are four ways:
 *
 *   page  The index has the requested order: read until the page is full.
 *   runs  There are several sort keys, and the index has the order of the first. Images with equal
 *         first values are a run, and are sorted together, holding no more than a page of them.
 *   pick  A filter names few images (name, tag): read them all and keep the first page. After
 *         PICK_MAX candidates, one of the ways above takes over.
 *   ids   The filter names the images themselves.
 *
 * A run may be the whole library, as with `status`. So a long run gets an inner listing, which
 * looks for the same images in the index of the next key, and may have long runs itself. That is
 * quick if the run has many of the images there, and slow if it has few. Nothing tells which is the
 * case, so both take turns, and the one that ends first supplies the run's part of the page.
 *
 * The merge returns each image once, so buckets may overlap.
 *
 * A listing works in steps, which are limited by the number of candidates and the bytes of their
 * records. A request that no index answers reads every image, and a record can have a megabyte. No
 * record is parsed: filters, rights and orders read the few fields that they need from its text. */
#include <stdlib.h>
#include <string.h>

#include "meta/index.h"
#include "meta/query/query.h"
#include "tessera/base/scoped.h"

enum {
    PICK_MAX = 4096,
    LONG_RUN = 32,  /* images that match */
    INNER_TURN = 4, /* the inner listing gets every fourth step */
};

enum way { WAY_DONE, WAY_PAGE, WAY_PICK, WAY_RUNS, WAY_IDS };

struct meta_list {
    struct meta_view *v;
    const struct meta_image_query *q;
    struct visibility_scope scope;
    struct order order;
    struct conditions conditions;
    json_t *marker; /* the marker's order fields, or NULL */
    struct place marker_place;
    struct meta_text *page; /* up to limit + 1 images */
    size_t count, capacity;
    size_t want;        /* limit + 1 */
    struct picks picks; /* for pick, runs and ids */
    struct streams streams;
    enum way way;
    unsigned tried;    /* the number of candidates of WAY_PICK */
    struct kv_val run; /* for WAY_RUNS: the present value of the first key, in the store's memory */
    size_t run_matches;            /* so far, also before the marker */
    unsigned turn;                 /* counts the steps in long runs */
    struct meta_list *inner;       /* of that run, or NULL */
    const struct meta_list *outer; /* of an inner listing: only its present run is listed */
    const struct meta_filter *ids; /* for WAY_IDS ... */
    size_t id_next;                /* ... which of them comes next */
    size_t read;                   /* total size of the records so far */
};

static bool is(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

/* --- candidates ----------------------------------------------------------------------------- */

/* The part of a tail that comes from the first sort key. */
static struct kv_val run_of(const struct meta_list *r, struct kv_val tail)
{
    if (r->order.keys[0].key == SORT_CREATED_AT) {
        return kv_val_of(tail.data, 8);
    }
    return kv_val_of(tail.data, tail.size < TAIL_TIE_SIZE ? 0 : tail.size - TAIL_TIE_SIZE);
}

static void run_of_image(const struct meta_list *r, const json_t *image, struct key *out)
{
    key_init(out);
    index_tail(out, image, r->order.keys[0].key);
    out->size = run_of(r, key_val(out)).size;
}

static bool is_present_run(const struct meta_list *r, struct kv_val run)
{
    return r->run.data != NULL && bytes_compare(r->run.data, r->run.size, run.data, run.size) == 0;
}

static bool in_present_run(const struct meta_list *r, const json_t *image)
{
    struct key run;
    run_of_image(r, image, &run);
    return is_present_run(r, key_val(&run));
}

/* 1 or 0, or an error. */
static int in_outer_runs(const struct meta_list *r, const struct meta_text *text)
{
    for (const struct meta_list *outer = r->outer; outer != NULL; outer = outer->outer) {
        json_auto_t *image = order_fields(&outer->order, text);
        if (image == NULL) {
            return meta_report_damage(r->v->meta, DB_IMAGE);
        }
        if (!in_present_run(outer, image)) {
            return 0;
        }
    }
    return 1;
}

/* 1 and *out if the record of @id belongs to the listing, 0 if not, or an error. */
static int candidate(struct meta_list *r, const struct key *id, struct meta_text *out)
{
    struct meta_view *v = r->v;
    struct kv_val value;
    int rv = kv_get(v->meta->kv, v->txn, DB_IMAGE, key_val(id), &value);
    if (rv != 0) {
        return rv;
    }
    r->read += value.size;
    if (record_decode(key_val(id), value, &out->text, &out->size) != 0) {
        return meta_report_damage(v->meta, DB_IMAGE);
    }
    rv = r->conditions.count > 0 ? conditions_match(&r->conditions, out) : 1;
    if (rv == TSR_ECORRUPT) {
        return meta_report_damage(v->meta, DB_IMAGE);
    }
    rv = rv == 1 ? record_listed(v, &r->scope, r->q->hidden, out) : rv;
    rv = rv == 1 ? in_outer_runs(r, out) : rv;
    return rv == 1 && r->q->also != NULL ? r->q->also(r->q->also_arg, v, out) : rv;
}

/* The image that an index key names. */
static int tail_candidate(struct meta_list *r, struct kv_val tail, struct meta_text *out)
{
    struct key id;
    if (tail.size < META_IMAGE_ID_SIZE) {
        return meta_report_damage(r->v->meta, r->streams.db);
    }
    key_init(&id);
    key_bytes(&id, (const uint8_t *)tail.data + tail.size - META_IMAGE_ID_SIZE, META_IMAGE_ID_SIZE);
    int rv = candidate(r, &id, out);
    return rv == TSR_ENOENT ? meta_report_damage(r->v->meta, r->streams.db) : rv;
}

/* --- the page ------------------------------------------------------------------------------- */

static int page_add(struct meta_list *r, const struct meta_text *text)
{
    struct meta_text *page = query_room(r->page, r->count, &r->capacity, sizeof(*page));
    if (page == NULL) {
        return TSR_ENOMEM;
    }
    r->page = page;
    page[r->count++] = *text;
    return 0;
}

/* Keeps the image if it is among the first @most after the marker. */
static int pick_offer(struct meta_list *r, const struct meta_text *text, size_t most)
{
    const struct place *after = r->marker == NULL ? NULL : &r->marker_place;
    int rv = picks_offer(&r->picks, &r->order, after, text, most);
    return rv == TSR_ECORRUPT ? meta_report_damage(r->v->meta, DB_IMAGE) : rv;
}

static int picks_flush(struct meta_list *r)
{
    int rv = 0;
    for (size_t i = 0; i < r->picks.count && rv == 0; i++) {
        rv = page_add(r, &r->picks.items[i].text);
    }
    picks_clear(&r->picks);
    return rv;
}

/* --- streams -------------------------------------------------------------------------------- */

/* Streams over all buckets, or with @f over the ranges of the values that it names. */
static int open_streams(struct meta_list *r, enum meta_sort sort, const struct meta_filter *f)
{
    struct buckets b;
    int rv = 0;
    streams_init(&r->streams, r->v, DB_INDEX + (unsigned)sort, r->order.keys[0].descending);
    buckets_of(r->q, &r->scope, sort == SORT_CREATED_AT, &b);
    for (size_t i = 0; i < b.count && rv == 0; i++) {
        for (size_t n = 0; n < (f == NULL ? 1 : f->value_count) && rv == 0; n++) {
            struct key prefix = b.items[i];
            if (f != NULL) {
                index_value_text(&prefix, f->values[n]);
            }
            rv = streams_add(&r->streams, &prefix);
        }
    }
    if (rv != 0) {
        streams_close(&r->streams);
    }
    return rv;
}

static int open_tag_streams(struct meta_list *r, const struct meta_filter *f)
{
    int rv = 0;
    streams_init(&r->streams, r->v, DB_INDEX + SORT_CREATED_AT, r->order.keys[0].descending);
    for (size_t n = 0; n < f->value_count && rv == 0; n++) {
        struct key prefix;
        index_bucket(&prefix, r->q->hidden, 't', f->values[n], NULL);
        rv = streams_add(&r->streams, &prefix);
    }
    if (rv != 0) {
        streams_close(&r->streams);
    }
    return rv;
}

/* Streams over the present run of the outer listing, in which the index orders by created_at. */
static int open_run_streams(struct meta_list *r)
{
    const struct streams *outer = &r->outer->streams;
    streams_init(&r->streams, r->v, outer->db, r->order.keys[0].descending);
    for (size_t i = 0; i < outer->count; i++) {
        struct key prefix = outer->items[i].prefix;
        key_bytes(&prefix, r->outer->run.data, r->outer->run.size);
        int rv = streams_add(&r->streams, &prefix);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* --- the three ways: each starts on open streams, then steps. A step is 0, or 1 at the end --- */

static int page_start(struct meta_list *r)
{
    struct key after;
    key_init(&after);
    if (r->marker != NULL) {
        index_tail(&after, r->marker, r->order.keys[0].key);
    }
    r->way = WAY_PAGE;
    return streams_seek(&r->streams, r->marker == NULL ? NULL : &after);
}

static int page_step(struct meta_list *r)
{
    struct kv_val tail;
    struct meta_text text = {0};
    if (r->count >= r->want) {
        return 1;
    }
    int rv = streams_next(&r->streams, &tail);
    if (rv == TSR_ENOENT) {
        return 1;
    }
    if (rv == 0) {
        rv = tail_candidate(r, tail, &text);
    }
    return rv == 1 ? page_add(r, &text) : rv;
}

static int pick_start(struct meta_list *r)
{
    r->way = WAY_PICK;
    return streams_seek(&r->streams, NULL);
}

static int go_by_order(struct meta_list *r);

static int pick_step(struct meta_list *r)
{
    struct kv_val tail;
    struct meta_text text = {0};
    if (r->tried++ == PICK_MAX) { /* there are more than expected */
        picks_clear(&r->picks);
        streams_close(&r->streams);
        return go_by_order(r);
    }
    int rv = streams_next(&r->streams, &tail);
    if (rv == TSR_ENOENT) {
        rv = picks_flush(r);
        return rv == 0 ? 1 : rv;
    }
    if (rv == 0) {
        rv = tail_candidate(r, tail, &text);
    }
    return rv == 1 ? pick_offer(r, &text, r->want) : rv;
}

/* Whether this id was named before. */
static bool id_again(const struct meta_filter *f, size_t i)
{
    for (size_t n = 0; n < i; n++) {
        if (is(f->values[n], f->values[i])) {
            return true;
        }
    }
    return false;
}

static int ids_step(struct meta_list *r)
{
    const struct meta_filter *f = r->ids;
    struct meta_text text = {0};
    struct key id;
    if (r->id_next == f->value_count) {
        int rv = picks_flush(r);
        return rv == 0 ? 1 : rv;
    }
    size_t i = r->id_next++;
    if (strlen(f->values[i]) != META_IMAGE_ID_SIZE || id_again(f, i)) {
        return 0;
    }
    key_of_text(&id, f->values[i]);
    int rv = view_check_live(r->v, &id);
    if (rv == 0) {
        rv = candidate(r, &id, &text);
    }
    return rv == 1 ? pick_offer(r, &text, r->want) : rv == TSR_ENOENT ? 0 : rv;
}

/* --- runs ----------------------------------------------------------------------------------- */

static int step(struct meta_list *r);

static int runs_start(struct meta_list *r)
{
    r->way = WAY_RUNS;
    r->run = (struct kv_val){0};
    if (r->marker == NULL) {
        return streams_seek(&r->streams, NULL);
    }
    struct key run;
    run_of_image(r, r->marker, &run);
    return streams_seek_run(&r->streams, &run);
}

/* After a failure, too, r->inner is closed with @r. */
static int inner_open(struct meta_list *r)
{
    struct meta_list *inner = calloc(1, sizeof(*inner));
    if (inner == NULL) {
        return TSR_ENOMEM;
    }
    r->inner = inner;
    inner->outer = r;
    inner->v = r->v;
    inner->q = r->q;
    inner->scope = r->scope;
    inner->want = r->want - r->count;
    order_of_ties(&r->order, &inner->order);
    if (r->marker != NULL && in_present_run(r, r->marker)) {
        inner->marker = json_incref(r->marker);
        int rv = place_of(&inner->order, inner->marker, &inner->marker_place);
        if (rv != 0) {
            return rv;
        }
    }
    int rv = conditions_init(&inner->conditions, r->q->filters, r->q->filter_count);
    return rv == 0 ? go_by_order(inner) : rv;
}

static void inner_close(struct meta_list *r)
{
    meta_list_close(r->inner);
    r->inner = NULL;
}

static int skip_run(struct meta_list *r)
{
    struct key last;
    key_init(&last);
    key_bytes(&last, r->run.data, r->run.size);
    for (size_t i = 0; !r->streams.descending && i < TAIL_TIE_SIZE; i++) {
        key_byte(&last, 0xff);
    }
    return streams_seek(&r->streams, &last);
}

/* The inner listing has ended first, so its images replace those that were picked so far. */
static int inner_take(struct meta_list *r)
{
    picks_clear(&r->picks);
    for (size_t i = 0; i < r->inner->count; i++) {
        int rv = page_add(r, &r->inner->page[i]);
        if (rv != 0) {
            return rv;
        }
    }
    inner_close(r);
    r->run_matches = 0;
    return r->count >= r->want ? 1 : skip_run(r);
}

static int inner_step(struct meta_list *r)
{
    if (r->inner == NULL) {
        return inner_open(r);
    }
    size_t before = r->inner->read;
    int rv = step(r->inner);
    r->read += r->inner->read - before;
    return rv == 1 ? inner_take(r) : rv;
}

static int runs_step(struct meta_list *r)
{
    struct kv_val tail;
    struct meta_text text = {0};
    /* Unless the run fills the page, an inner listing would have to read its whole index. */
    bool is_long = r->run_matches > LONG_RUN && r->run_matches > r->want - r->count;
    if (is_long && ++r->turn % INNER_TURN == 0) {
        return inner_step(r);
    }
    int rv = streams_next(&r->streams, &tail);
    if (rv == TSR_ENOENT) {
        rv = picks_flush(r);
        return rv == 0 ? 1 : rv;
    }
    if (rv != 0) {
        return rv;
    }
    struct kv_val next = run_of(r, tail);
    if (!is_present_run(r, next)) {
        inner_close(r);
        rv = picks_flush(r);
        if (rv != 0 || r->count >= r->want) {
            return rv != 0 ? rv : 1;
        }
        r->run = next;
        r->run_matches = 0;
    }
    rv = tail_candidate(r, tail, &text);
    r->run_matches += rv == 1;
    return rv == 1 ? pick_offer(r, &text, r->want - r->count) : rv;
}

/* --- choosing ------------------------------------------------------------------------------- */

/* Only for the order by created_at, which the ranges of a name, a status or a tag have, too. */
static int go_by_created(struct meta_list *r)
{
    static const struct {
        const char *field;
        enum meta_sort sort;
    } ranges[] = {{"name", SORT_NAME}, {"status", SORT_STATUS}};
    for (size_t i = 0; i < 2; i++) {
        const struct meta_filter *f = filter_exact(r->q, ranges[i].field);
        int rv = f == NULL ? TSR_ETOOBIG : open_streams(r, ranges[i].sort, f);
        if (rv != TSR_ETOOBIG) {
            return rv == 0 ? page_start(r) : rv;
        }
    }
    const struct meta_filter *tag = filter_exact(r->q, "tag");
    int rv = tag == NULL ? TSR_ETOOBIG : open_tag_streams(r, tag);
    if (rv == TSR_ETOOBIG) {
        rv = open_streams(r, SORT_CREATED_AT, NULL);
    }
    return rv == 0 ? page_start(r) : rv;
}

static int go_by_order(struct meta_list *r)
{
    enum meta_sort first = r->order.keys[0].key;
    bool within_run = r->outer != NULL && first == SORT_CREATED_AT;
    int rv = within_run ? open_run_streams(r) : open_streams(r, first, NULL);
    if (rv != 0) {
        return rv;
    }
    return r->order.plain ? page_start(r) : runs_start(r);
}

/* For filters that may name few images, in any order. */
static int go(struct meta_list *r)
{
    const struct meta_filter *id = filter_exact(r->q, "id");
    if (id != NULL) {
        r->ids = id;
        r->way = WAY_IDS;
        return 0;
    }
    if (r->order.plain && r->order.keys[0].key == SORT_CREATED_AT) {
        return go_by_created(r);
    }
    const struct meta_filter *name = filter_exact(r->q, "name"), *tag = filter_exact(r->q, "tag");
    int rv = name != NULL  ? open_streams(r, SORT_NAME, name)
             : tag != NULL ? open_tag_streams(r, tag)
                           : TSR_ETOOBIG;
    if (rv == 0) {
        return pick_start(r);
    }
    return rv == TSR_ETOOBIG ? go_by_order(r) : rv;
}

/* The marker's order fields, if the caller may know about the image. TSR_ENOENT. */
static int marker_fields(struct meta_list *r, const char *id, json_t **out)
{
    struct meta_text text;
    int rv = meta_image_text(r->v, id, &text);
    if (rv == TSR_ENOENT) {
        return deleted_find(r->v, r->q, id, out);
    }
    json_t *fields = rv == 0 ? record_order_fields(&text) : NULL;
    if (fields == NULL) {
        return rv != 0 ? rv : meta_report_damage(r->v->meta, DB_IMAGE);
    }
    struct visibility_image image = visibility_image_of(fields);
    rv = visibility_by_id(r->v, r->q, &image);
    if (rv != 1) {
        json_decref(fields);
        return rv == 0 ? TSR_ENOENT : rv;
    }
    *out = fields;
    return 0;
}

static int find_marker(struct meta_list *r)
{
    if (r->q->marker == NULL) {
        return 0;
    }
    int rv = marker_fields(r, r->q->marker, &r->marker);
    return rv == 0            ? place_of(&r->order, r->marker, &r->marker_place)
           : rv == TSR_ENOENT ? TSR_EINVAL
                              : rv;
}

/* --- life ----------------------------------------------------------------------------------- */

int meta_list_open(struct meta_view *v, const struct meta_image_query *query,
                   struct meta_list **out)
{
    struct meta_list *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        return TSR_ENOMEM;
    }
    r->v = v;
    r->q = query;
    r->want = query->limit == SIZE_MAX ? SIZE_MAX : query->limit + 1;
    order_of(query, &r->order);
    int rv = visibility_scope_of(query, &r->scope);
    if (rv == 0) {
        rv = find_marker(r);
    }
    if (rv == 0) {
        rv = conditions_init(&r->conditions, query->filters, query->filter_count);
    }
    bool nothing = (r->scope.any | r->scope.own | r->scope.members) == 0;
    if (rv == 0 && query->limit > 0 && !nothing) {
        rv = go(r);
    }
    if (rv != 0) {
        meta_list_close(r);
        return rv;
    }
    *out = r;
    return 0;
}

static int step(struct meta_list *r)
{
    switch (r->way) {
    case WAY_PAGE:
        return page_step(r);
    case WAY_PICK:
        return pick_step(r);
    case WAY_RUNS:
        return runs_step(r);
    case WAY_IDS:
        return ids_step(r);
    default:
        return 1;
    }
}

int meta_list_step(struct meta_list *r, size_t candidates, size_t bytes)
{
    size_t start = r->read;
    for (size_t i = 0; i < candidates && r->read - start < bytes && r->way != WAY_DONE; i++) {
        int rv = step(r);
        if (rv < 0) {
            return rv;
        }
        r->way = rv == 1 ? WAY_DONE : r->way;
    }
    return r->way == WAY_DONE ? 0 : TSR_EAGAIN;
}

size_t meta_list_read(const struct meta_list *r)
{
    return r->read;
}

const struct meta_text *meta_list_page(const struct meta_list *r, size_t *count_out, bool *more_out)
{
    bool more = r->count >= r->want;
    *more_out = more;
    *count_out = more ? r->want - 1 : r->count;
    return r->page;
}

void meta_list_close(struct meta_list *r)
{
    if (r == NULL) {
        return;
    }
    meta_list_close(r->inner);
    streams_close(&r->streams);
    picks_free(&r->picks);
    free(r->page);
    free(r->marker_place.data);
    conditions_free(&r->conditions);
    json_decref(r->marker);
    free(r);
}

static int parse_page(const struct meta_list *r, json_t **array_out, bool *more_out)
{
    size_t count;
    const struct meta_text *page = meta_list_page(r, &count, more_out);
    json_t *array = json_array();
    int rv = array == NULL ? TSR_ENOMEM : 0;
    for (size_t i = 0; i < count && rv == 0; i++) {
        json_t *image = json_parse(page[i].text, page[i].size);
        if (image == NULL) {
            rv = meta_report_damage(r->v->meta, DB_IMAGE);
        } else if (json_array_append_new(array, image) != 0) {
            rv = TSR_ENOMEM;
        }
    }
    if (rv != 0) {
        json_decref(array);
        return rv;
    }
    *array_out = array;
    return 0;
}

int meta_image_list(struct meta_view *v, const struct meta_image_query *query, json_t **array_out,
                    bool *more_out)
{
    struct meta_list *list;
    int rv = meta_list_open(v, query, &list);
    if (rv != 0) {
        return rv;
    }
    rv = meta_list_step(list, SIZE_MAX, SIZE_MAX);
    if (rv == 0) {
        rv = parse_page(list, array_out, more_out);
    }
    meta_list_close(list);
    return rv;
}
