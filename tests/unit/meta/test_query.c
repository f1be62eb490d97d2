/* Listings against a model that looks at every image, on random data and random questions. */
#include "fixture.h"

#include "meta/query/query.h"
#include "meta/view.h"

enum { IMAGES = 500, PROJECTS = 4 };

static uint64_t seed;

static unsigned below(unsigned n)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % n;
}

static const char *const projects[PROJECTS] = {"p0", "p1", "p2", "p3"};
static const char *const visibilities[] = {"public", "private", "shared", "community"};
static const char *const statuses[] = {"accepted", "pending", "rejected"};
static const char *const formats[] = {"raw", "qcow2", "iso"};

/* Few names, so that equal ones are many; some long with a common beginning. */
static const char *name_of(unsigned n)
{
    static char name[300];
    if (n % 10 < 8) {
        snprintf(name, sizeof(name), "name-%u", n % 10);
    } else {
        memset(name, 'x', 198);
        snprintf(name + 198, sizeof(name) - 198, n % 10 == 8 ? "y" : "yy");
    }
    return name;
}

static void fill_one(struct store *s, unsigned i)
{
    const char *id = uuid(i * 7919 % 100003);
    char owner[16] = "null", name[310] = "null";
    if (below(20) != 0) {
        snprintf(owner, sizeof(owner), "'%s'", projects[below(PROJECTS)]);
    }
    if (below(10) != 0) {
        snprintf(name, sizeof(name), "'%s'", name_of(below(100)));
    }
    s->now += below(3) * 400000;
    s->now -= below(3) * 300000; /* clocks of leaders differ; equal times come too */
    check_ok(run(s,
                 "{'op':'image.create','image':{'id':'%s','owner':%s,'name':%s,"
                 "'visibility':'%s','os_hidden':%s,'protected':%s,'disk_format':%s%s%s,"
                 "'container_format':'bare','tags':['t%u','u%u'],'min_disk':%u,"
                 "'props':{'k':'v%u'}}}",
                 id, owner, name, visibilities[below(4)], below(8) == 0 ? "true" : "false",
                 below(2) == 0 ? "true" : "false", "'", formats[below(3)], "'", below(4), below(50),
                 below(5), below(3)));
    const char *visibility = json_str(json_obj(s->result, "image"), "visibility");
    if (strcmp(visibility, "shared") == 0) {
        for (unsigned p = 0; p < PROJECTS; p++) {
            if (below(3) == 0) {
                check_ok(run(s, "{'op':'member.add','id':'%s','member':'%s'}", id, projects[p]));
                check_ok(run(s, "{'op':'member.status','id':'%s','member':'%s','status':'%s'}", id,
                             projects[p], statuses[below(3)]));
            }
        }
    }
    if (below(2) == 0) {
        check_ok(run(s, "{'op':'image.saving','id':'%s','session':'s','host':1}", id));
        check_ok(run(s,
                     "{'op':'image.activate','id':'%s','session':'s','manifest':'%s','size':%u,"
                     "'replicas':[1],'placement':[1],'write_replicas':1}",
                     id, MANIFEST_A, below(20)));
    }
    if (below(6) == 0) { /* hides its members until it is shared again */
        check_ok(run(s, "{'op':'image.update','id':'%s','set':{'visibility':'%s'}}", id,
                     visibilities[below(4)]));
    }
    if (below(12) == 0) {
        run(s, "{'op':'image.update','id':'%s','set':{'protected':false}}", id);
        check_ok(run(s, "{'op':'image.delete','id':'%s'}", id));
    }
}

static void fill(struct store *s, uint64_t start)
{
    seed = start;
    add_hosts(s, 1);
    for (unsigned i = 0; i < IMAGES; i++) {
        fill_one(s, i);
    }
}

/* --- the model ------------------------------------------------------------------------------ */

static const char *const sort_fields[SORT_COUNT] = {
    [SORT_CREATED_AT] = "created_at",
    [SORT_UPDATED_AT] = "updated_at",
    [SORT_NAME] = "name",
    [SORT_STATUS] = "status",
    [SORT_SIZE] = "size",
    [SORT_CONTAINER_FORMAT] = "container_format",
    [SORT_ID] = "id",
    [SORT_DISK_FORMAT] = "disk_format",
};

static const struct meta_image_query *asked;

static int compare_value(const json_t *a, const json_t *b)
{
    if (json_is_null(a) || json_is_null(b)) {
        return json_is_null(b) - json_is_null(a);
    }
    if (json_is_integer(a)) {
        json_int_t x = json_integer_value(a), y = json_integer_value(b);
        return x < y ? -1 : x > y;
    }
    return strcmp(json_string_value(a), json_string_value(b));
}

static int compare_field(const json_t *a, const json_t *b, enum meta_sort key, bool descending)
{
    int c =
        compare_value(json_object_get(a, sort_fields[key]), json_object_get(b, sort_fields[key]));
    return descending ? -c : c;
}

static int compare_images(const void *pa, const void *pb)
{
    const json_t *a = *(json_t *const *)pa, *b = *(json_t *const *)pb;
    bool any_descending = asked->sort_count == 0;
    for (size_t i = 0; i < asked->sort_count; i++) {
        int c = compare_field(a, b, asked->sort[i].key, asked->sort[i].descending);
        any_descending = any_descending || asked->sort[i].descending;
        if (c != 0) {
            return c;
        }
    }
    int c = compare_field(a, b, SORT_CREATED_AT, any_descending);
    return c != 0 ? c : compare_field(a, b, SORT_ID, any_descending);
}

static bool eq(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

static bool shared_with(struct meta_view *v, const struct meta_image_query *q, const json_t *i,
                        const char *status)
{
    json_t *m;
    if (q->project == NULL || q->shares_ended || json_str(i, "owner") == NULL ||
        !eq(json_str(i, "visibility"), "shared") ||
        meta_member_get(v, json_str(i, "id"), q->project, &m) != 0) {
        return false;
    }
    bool yes = eq(status, "all") || eq(json_str(m, "status"), status);
    json_decref(m);
    return yes;
}

static bool model_sees(struct meta_view *v, const struct meta_image_query *q, const json_t *i)
{
    const char *vis = json_str(i, "visibility"), *want = q->visibility;
    bool own = eq(json_str(i, "owner"), q->project);
    bool shared = shared_with(v, q, i, q->member_status == NULL ? "accepted" : q->member_status);
    if (q->admin) {
        return want == NULL ? !eq(vis, "community") || own : eq(want, "all") || eq(want, vis);
    }
    if (q->project == NULL) {
        return eq(vis, "public") && (want == NULL || eq(want, "public") || eq(want, "all"));
    }
    if (want == NULL) {
        return own || eq(vis, "public") || shared;
    }
    if (eq(want, "all")) {
        return own || eq(vis, "public") || eq(vis, "community") || shared;
    }
    if (!eq(want, vis)) {
        return false;
    }
    return eq(vis, "public") || eq(vis, "community") || own || shared;
}

static bool model_filter(const struct meta_filter *f, const json_t *i)
{
    const json_t *v = strncmp(f->field, "prop:", 5) == 0
                          ? json_object_get(json_obj(i, "props"), f->field + 5)
                          : json_object_get(i, f->field);
    if (eq(f->field, "tag")) {
        size_t n;
        json_t *t;
        json_array_foreach(json_arr(i, "tags"), n, t)
        {
            for (size_t k = 0; k < f->value_count; k++) {
                if (eq(json_string_value(t), f->values[k])) {
                    return true;
                }
            }
        }
        return false;
    }
    if (f->numeric) {
        if (!json_is_integer(v)) {
            return false;
        }
        int64_t x = json_integer_value(v), y = f->number;
        if (strstr(f->field, "_at") != NULL) {
            x /= 1000000;
            y /= 1000000;
        }
        return f->compare == CMP_GTE ? x >= y : f->compare == CMP_LT ? x < y : x == y;
    }
    if (json_is_boolean(v)) {
        return eq(json_is_true(v) ? "true" : "false", f->values[0]);
    }
    for (size_t n = 0; n < f->value_count; n++) {
        if (eq(json_string_value(v), f->values[n])) {
            return true;
        }
    }
    return false;
}

/* --- the questions -------------------------------------------------------------------------- */

struct question {
    struct meta_image_query q;
    struct meta_filter filters[3];
    const char *values[3][3];
    char texts[3][300];
};

static void ask_filter(struct question *x, struct store *s)
{
    size_t n = x->q.filter_count++;
    struct meta_filter *f = &x->filters[n];
    *f = (struct meta_filter){.values = x->values[n], .value_count = 1};
    char *text = x->texts[n];
    x->values[n][0] = text;
    switch (below(9)) {
    case 0:
        f->field = "name";
        strcpy(text, name_of(below(100)));
        break;
    case 1:
        f->field = "status";
        strcpy(text, below(2) ? "active" : "queued");
        break;
    case 2:
        f->field = "owner";
        strcpy(text, projects[below(PROJECTS)]);
        break;
    case 3:
        f->field = "tag";
        snprintf(text, 300, "%s%u", below(2) ? "t" : "u", below(5));
        break;
    case 4:
        f->field = "prop:k";
        snprintf(text, 300, "v%u", below(4));
        break;
    case 5:
        f->field = below(2) ? "size" : "created_at";
        f->numeric = true;
        f->number = f->field[0] == 's' ? below(20) : s->now - below(200) * 1000000;
        f->compare = below(2) ? CMP_GTE : CMP_LT;
        break;
    case 6:
        f->field = "status";
        f->compare = CMP_IN;
        f->value_count = 3;
        x->values[n][0] = "active";
        x->values[n][1] = "queued";
        x->values[n][2] = "active";
        break;
    case 7:
        f->field = "name";
        f->compare = CMP_IN;
        f->value_count = 2;
        x->values[n][0] = "name-3";
        x->values[n][1] = "name-1";
        break;
    default:
        f->field = "protected";
        strcpy(text, below(2) ? "true" : "false");
        break;
    }
}

static void ask(struct question *x, struct store *s)
{
    static const char *const asks[] = {"public", "private", "shared", "community", "all"};
    static const char *const members[] = {"accepted", "pending", "rejected", "all"};
    *x = (struct question){.q = {.filters = x->filters}};
    x->q.admin = below(4) == 0;
    x->q.project = below(8) == 0 ? NULL : projects[below(PROJECTS)];
    x->q.visibility = below(2) ? NULL : asks[below(5)];
    x->q.member_status = below(3) ? NULL : members[below(4)];
    x->q.hidden = below(8) == 0;
    x->q.shares_ended = below(8) == 0;
    x->q.limit = 1 + below(below(2) ? 5 : 100);
    unsigned filters = below(3);
    for (unsigned i = 0; i < filters; i++) {
        ask_filter(x, s);
    }
    unsigned sorts = below(4);
    unsigned direction = below(2);
    for (unsigned i = 0; i < sorts; i++) {
        x->q.sort[i].key = (enum meta_sort)below(SORT_COUNT);
        x->q.sort[i].descending = below(3) == 0 ? below(2) : direction;
    }
    x->q.sort_count = sorts;
}

static size_t model_list(struct meta_view *v, const struct meta_image_query *q, json_t *all,
                         json_t **out)
{
    size_t n = 0, i;
    json_t *image;
    json_array_foreach(all, i, image)
    {
        bool yes = json_bool(image, "os_hidden", false) == q->hidden && model_sees(v, q, image);
        for (size_t f = 0; f < q->filter_count; f++) {
            yes = yes && model_filter(&q->filters[f], image);
        }
        if (yes) {
            out[n++] = image;
        }
    }
    asked = q;
    qsort(out, n, sizeof(*out), compare_images);
    return n;
}

/* The same page a few candidates at a time. */
static void check_steps(struct meta_view *v, const struct meta_image_query *q, const json_t *page,
                        bool more)
{
    struct meta_list *list;
    size_t count, steps = 0;
    bool more_here;
    int rv;
    check_ok(meta_list_open(v, q, &list));
    while ((rv = meta_list_step(list, 1 + steps % 5, SIZE_MAX)) == TSR_EAGAIN) {
        steps++;
    }
    check_ok(rv);
    const struct meta_text *texts = meta_list_page(list, &count, &more_here);
    check_int(count, json_array_size(page));
    check(more == more_here);
    for (size_t i = 0; i < count; i++) {
        json_t *image = json_parse(texts[i].text, texts[i].size);
        check(json_equal(image, json_array_get(page, i)));
        json_decref(image);
    }
    meta_list_close(list);
}

/* All pages of one question, each starting at the last image of the one before. */
static void check_question(struct meta_view *v, struct question *x, json_t *all)
{
    json_t *want[IMAGES];
    size_t n = model_list(v, &x->q, all, want), at = 0;
    char marker[40];
    bool more = true;
    x->q.marker = NULL;
    while (more) {
        json_t *page;
        check_ok(meta_image_list(v, &x->q, &page, &more));
        check_steps(v, &x->q, page, more);
        for (size_t i = 0; i < json_array_size(page); i++, at++) {
            check(at < n);
            check_str(json_str(json_array_get(page, i), "id"), json_str(want[at], "id"));
        }
        check(!more || json_array_size(page) == x->q.limit);
        check(more == (at < n));
        if (json_array_size(page) > 0) {
            snprintf(marker, sizeof(marker), "%s",
                     json_str(json_array_get(page, json_array_size(page) - 1), "id"));
            x->q.marker = marker;
        }
        json_decref(page);
    }
    x->q.marker = NULL; /* it ends here */
    check_int(at, n);
}

static void check_store(struct store *s, unsigned questions)
{
    struct meta_view *v = view(s);
    struct question x;
    char after[64] = "";
    json_t *all;
    check_ok(meta_image_walk(v, after, IMAGES, &all));
    check(json_array_size(all) > IMAGES / 2);
    for (unsigned i = 0; i < questions; i += test_stride()) {
        ask(&x, s);
        check_question(v, &x, all);
    }
    json_decref(all);
    meta_view_close(v);
    check_int(meta_damaged(s->m), 0);
}

static void listings_equal_the_model_in_memory(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    fill(&s, 42);
    check_store(&s, 200);
    store_close(&s);
}

static void listings_equal_the_model_in_lmdb(void **state)
{
    (void)state;
    struct store s;
    store_open_lmdb(&s, test_dir());
    fill(&s, 7);
    check_store(&s, 200);
    store_close(&s);
}

/* --- long runs of equal first keys ---------------------------------------------------------- */

/* The page behind any image, which need not be listed itself. */
static void check_page_behind(struct meta_view *v, struct meta_image_query *q, json_t *all,
                              json_t *marker)
{
    json_t *want[IMAGES], *page;
    size_t count = model_list(v, q, all, want), at = 0;
    bool more;
    while (marker != NULL && at < count && compare_images(&want[at], &marker) <= 0) {
        at++;
    }
    q->marker = json_str(marker, "id");
    check_ok(meta_image_list(v, q, &page, &more));
    check(more == (count - at > q->limit));
    check_int(json_array_size(page), more ? q->limit : count - at);
    for (size_t i = 0; i < json_array_size(page); i++) {
        check_str(json_str(json_array_get(page, i), "id"), json_str(want[at + i], "id"));
    }
    json_decref(page);
}

static void long_runs_equal_the_full_sort(void **state)
{
    (void)state;
    struct store s;
    struct question x;
    char after[64] = "";
    json_t *all;
    store_open(&s);
    fill(&s, 64);
    struct meta_view *v = view(&s);
    check_ok(meta_image_walk(v, after, IMAGES, &all));
    for (unsigned n = 0; n < 6 * SORT_COUNT * SORT_COUNT * 4; n += test_stride()) {
        ask(&x, &s);
        x.q.admin = true; /* so that every marker is known */
        x.q.hidden = false;
        x.q.visibility = below(4) == 0 ? x.q.visibility : "all";
        x.q.filter_count = below(3) == 0 ? x.q.filter_count : 0;
        x.q.limit = 1 + below(12);
        x.q.sort_count = 2 + below(3);
        for (unsigned i = 0, digits = n; i < x.q.sort_count; i++, digits /= 2 * SORT_COUNT) {
            unsigned pick = i < 2 ? digits : below(2 * SORT_COUNT); /* all pairs, in turn */
            x.q.sort[i].key = (enum meta_sort)(pick / 2 % SORT_COUNT);
            x.q.sort[i].descending = pick % 2 != 0;
        }
        json_t *marker = json_array_get(all, below((unsigned)json_array_size(all)));
        check_page_behind(v, &x.q, all, below(6) == 0 ? NULL : marker);
    }
    json_decref(all);
    meta_view_close(v);
    store_close(&s);
}

/* How many bytes of records a listing reads. */
static size_t read_for(struct meta_view *v, const struct meta_image_query *q)
{
    struct meta_list *list;
    check_ok(meta_list_open(v, q, &list));
    check_ok(meta_list_step(list, SIZE_MAX, SIZE_MAX));
    size_t read = meta_list_read(list);
    meta_list_close(list);
    return read;
}

/* All images are queued, and none has a size or a format. */
static void a_long_run_is_not_read_to_its_end(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    for (unsigned i = 0; i < 3 * IMAGES; i++) {
        s.now += 1000;
        check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','name':'n%u'}}", uuid(i), i));
    }
    struct meta_view *v = view(&s);
    size_t whole = read_for(v, &(struct meta_image_query){.admin = true, .limit = SIZE_MAX});
    for (unsigned n = 0; n < 4 * SORT_COUNT; n++) {
        struct meta_image_query q = {
            .admin = true,
            .sort = {{SORT_STATUS, (n & 1) != 0}, {(enum meta_sort)(n / 4), (n & 2) != 0}},
            .sort_count = 2,
            .marker = uuid(IMAGES),
            .limit = 3};
        check(read_for(v, &q) < whole / 4);
    }
    const char *none = "none";
    struct meta_filter filter = {.field = "prop:k", .values = &none, .value_count = 1};
    struct meta_image_query in_vain = {.admin = true,
                                       .filters = &filter,
                                       .filter_count = 1,
                                       .sort = {{SORT_STATUS, false}, {SORT_NAME, true}},
                                       .sort_count = 2,
                                       .limit = 3};
    check_int(read_for(v, &in_vain), whole); /* each image once */
    meta_view_close(v);
    store_close(&s);
}

/* One stream an index range, until there would be too many. */
static void a_filter_may_name_many_values(void **state)
{
    (void)state;
    static const char *const fields[] = {"name", "status", "tag", "owner"};
    static const char *const found[] = {"name-3", "active", "t1", "p2", "name-1", "queued", "u7"};
    static const size_t counts[] = {2, STREAMS_MAX, STREAMS_MAX + 1};
    const char *values[STREAMS_MAX + 1];
    char after[64] = "", other[STREAMS_MAX + 1][32];
    json_t *all;
    struct store s;
    store_open(&s);
    fill(&s, 3);
    struct meta_view *v = view(&s);
    check_ok(meta_image_walk(v, after, IMAGES, &all));
    for (size_t i = 0; i < array_len(counts) * array_len(fields) * 4; i++) {
        size_t count = counts[i / 4 / array_len(fields)];
        struct meta_filter f = {.field = fields[i / 4 % array_len(fields)],
                                .compare = CMP_IN,
                                .values = values,
                                .value_count = count};
        struct question x = {.q = {.admin = i % 2 == 0,
                                   .project = "p1",
                                   .limit = 40,
                                   .sort = {{SORT_NAME, false}},
                                   .sort_count = i / 2 % 2,
                                   .filters = &f,
                                   .filter_count = 1}};
        for (size_t k = 0; k < count; k++) {
            (void)snprintf(other[k], sizeof(other[k]), "none %zu", k);
            size_t from_end = count - 1 - k;
            values[k] = from_end < array_len(found) ? found[from_end] : other[k];
        }
        check_question(v, &x, all);
    }
    json_decref(all);
    meta_view_close(v);
    store_close(&s);
}

static void a_marker_must_be_visible_and_need_not_be_listed(void **state)
{
    (void)state;
    struct store s;
    json_t *out;
    bool more;
    store_open(&s);
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':'a','visibility':'private'}}",
                 uuid(1)));
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':'a','name':'n'}}", uuid(2)));
    check_ok(run(&s,
                 "{'op':'image.create','image':{'id':'%s','owner':'b','visibility':'community',"
                 "'name':'n'}}",
                 uuid(3)));
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':null}}", uuid(4)));
    struct meta_view *v = view(&s);
    struct meta_image_query q = {.project = "b", .limit = 10, .marker = uuid(1)};
    check_code(meta_image_list(v, &q, &out, &more), TSR_EINVAL);
    q.marker = uuid(4); /* nobody's, and not for all */
    check_code(meta_image_list(v, &q, &out, &more), TSR_EINVAL);
    q.marker = uuid(9);
    check_code(meta_image_list(v, &q, &out, &more), TSR_EINVAL);
    q.marker = "";
    check_code(meta_image_list(v, &q, &out, &more), TSR_EINVAL);
    q.project = "a";
    q.marker = uuid(3); /* seen by its id only */
    check_ok(meta_image_list(v, &q, &out, &more));
    check_int(json_array_size(out), 2);
    check_str(json_str(json_array_get(out, 0), "id"), uuid(2));
    json_decref(out);
    q.project = NULL;
    check_code(meta_image_list(v, &q, &out, &more), TSR_EINVAL);
    meta_view_close(v);
    store_close(&s);
}

/* --- long records --------------------------------------------------------------------------- */

enum { LONG_IMAGES = 12, LONG_BYTES = 60000 };

static void create_long(struct store *s, unsigned n)
{
    char text[LONG_BYTES + 1];
    memset(text, 'x', LONG_BYTES);
    text[LONG_BYTES] = 0;
    check_ok(run(s,
                 "{'op':'image.create','image':{'id':'%s','owner':'a','visibility':'public',"
                 "'name':'n%u','props':{'long':'%s','odd':'%u'}}}",
                 uuid(n), n % 3, text, n % 2));
}

/* However a listing goes about it, a step ends behind the record with which it has its bytes. */
static void a_step_is_bounded_by_bytes(void **state)
{
    (void)state;
    static const char *const one[] = {"1"}, *const name[] = {"n1"};
    const struct meta_filter odd = {.field = "prop:odd", .values = one, .value_count = 1};
    const struct meta_filter named = {.field = "name", .values = name, .value_count = 1};
    const char *ids[LONG_IMAGES];
    char texts[LONG_IMAGES][40];
    const struct meta_filter by_id = {
        .field = "id", .compare = CMP_IN, .values = ids, .value_count = LONG_IMAGES};
    const struct meta_filter *const filters[] = {&odd, &odd, &named, &by_id};
    const size_t found[] = {LONG_IMAGES / 2, LONG_IMAGES / 2, LONG_IMAGES / 3, LONG_IMAGES};
    struct store s;
    store_open(&s);
    for (unsigned i = 0; i < LONG_IMAGES; i++) {
        create_long(&s, i);
        ids[i] = strcpy(texts[i], uuid(i));
    }
    struct meta_view *v = view(&s);
    for (unsigned i = 0; i < 4; i++) { /* page, runs, pick, ids */
        struct meta_image_query q = {.admin = true,
                                     .filters = filters[i],
                                     .filter_count = 1,
                                     .sort = {{SORT_STATUS, true}, {SORT_NAME, false}},
                                     .sort_count = i == 0 ? 0 : 2,
                                     .limit = 100};
        struct meta_list *list;
        size_t steps = 0, read = 0, count;
        bool more;
        int rv;
        check_ok(meta_list_open(v, &q, &list));
        check_int(meta_list_read(list), 0); /* no work before the first step */
        while ((rv = meta_list_step(list, SIZE_MAX, LONG_BYTES)) == TSR_EAGAIN) {
            check(meta_list_read(list) - read < LONG_BYTES + 2000);
            read = meta_list_read(list);
            steps++;
        }
        check_ok(rv);
        check(steps >= found[i]);
        (void)meta_list_page(list, &count, &more);
        check_int(count, found[i]);
        meta_list_close(list);
    }
    meta_view_close(v);
    store_close(&s);
}

static void a_step_is_bounded_by_candidates(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    for (unsigned i = 0; i < LONG_IMAGES; i++) {
        create_long(&s, i);
    }
    struct meta_view *v = view(&s);
    for (size_t candidates = 1; candidates <= 3; candidates++) {
        struct meta_image_query q = {.admin = true, .limit = 100};
        struct meta_list *list;
        check_ok(meta_list_open(v, &q, &list));
        for (unsigned step = 1; step * candidates <= LONG_IMAGES; step++) {
            check_code(meta_list_step(list, candidates, SIZE_MAX), TSR_EAGAIN);
            check_int(meta_list_read(list) / LONG_BYTES, step * candidates);
        }
        meta_list_close(list);
    }
    meta_view_close(v);
    store_close(&s);
}

/* With many images, all others would be read for nothing. */
static void a_full_page_ends_the_reading(void **state)
{
    (void)state;
    enum { PAGE = 3 };
    struct store s;
    store_open(&s);
    for (unsigned i = 0; i < LONG_IMAGES; i++) {
        create_long(&s, i);
        check_ok(run(&s, "{'op':'image.update','id':'%s','set':{'name':'m%02u'}}", uuid(i), i));
    }
    struct meta_view *v = view(&s);
    for (unsigned sorts = 0; sorts <= 2; sorts++) { /* page, page, runs */
        struct meta_image_query q = {.admin = true,
                                     .sort = {{SORT_NAME, false}, {SORT_STATUS, true}},
                                     .sort_count = sorts,
                                     .limit = PAGE};
        struct meta_list *list;
        size_t count;
        bool more;
        check_ok(meta_list_open(v, &q, &list));
        check_ok(meta_list_step(list, SIZE_MAX, SIZE_MAX));
        (void)meta_list_page(list, &count, &more);
        check_int(count, PAGE);
        check(more);
        check(meta_list_read(list) < (PAGE + 2) * (size_t)(LONG_BYTES + 2000));
        meta_list_close(list);
    }
    meta_view_close(v);
    store_close(&s);
}

/* Its checksum is right, so a program wrote it so. */
static void a_record_that_is_no_json_is_damage(void **state)
{
    (void)state;
    struct store s;
    struct meta_text text;
    struct kv_txn *txn;
    struct key key;
    json_t *out;
    bool more;
    store_open(&s);
    create(&s, uuid(1));
    create(&s, uuid(2));
    struct meta_view *v = view(&s);
    check_ok(meta_image_text(v, uuid(1), &text));
    uint8_t *value = malloc(text.size + 4);
    assert_non_null(value);
    key_of_text(&key, uuid(1));
    record_encode(key_val(&key), text.text, text.size - 1, value); /* without its last brace */
    meta_view_close(v);
    check_ok(kv_begin(s.kv, true, &txn));
    check_ok(kv_put(s.kv, txn, DB_IMAGE, key_val(&key), kv_val_of(value, text.size + 3)));
    check_ok(kv_commit(s.kv, txn));
    v = view(&s);
    struct meta_image_query q = {.admin = true, .limit = 10};
    check_code(meta_image_list(v, &q, &out, &more), TSR_ECORRUPT);
    check_int(meta_damaged(s.m), 1);
    meta_view_close(v);
    free(value);
    store_close(&s);
}

/* --- markers that were deleted -------------------------------------------------------------- */

enum { DELETED_IMAGES = 60, DELETED_PAGE = 7 };

/* `for image in images(): delete(image)`: every image comes once, in any order. */
static void delete_all(struct store *s, struct meta_image_query *q)
{
    char marker[40];
    unsigned seen = 0;
    bool more = true;
    while (more) {
        json_t *page, *item;
        size_t i;
        struct meta_view *v = view(s);
        check_ok(meta_image_list(v, q, &page, &more));
        meta_view_close(v);
        json_array_foreach(page, i, item)
        {
            q->marker = strcpy(marker, json_str(item, "id"));
            check_ok(run(s, "{'op':'image.delete','id':'%s'}", marker));
            seen++;
        }
        json_decref(page);
    }
    check_int(seen, DELETED_IMAGES);
}

static void a_listing_goes_on_behind_a_deleted_image(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    unsigned next = 0;
    for (unsigned sort = 0; sort < 4 * SORT_COUNT; sort++) {
        seed = sort;
        for (unsigned i = 0; i < DELETED_IMAGES; i++) {
            check_ok(run(&s,
                         "{'op':'image.create','image':{'id':'%s','owner':'a','name':'%s',"
                         "'visibility':'%s'}}",
                         uuid(next++), name_of(below(100)), visibilities[below(4)]));
        }
        struct meta_image_query q = {
            .project = "a",
            .visibility = "all",
            .sort = {{(enum meta_sort)(sort / 4), (sort & 1) != 0}, {SORT_NAME, (sort & 2) != 0}},
            .sort_count = 2,
            .limit = DELETED_PAGE};
        delete_all(&s, &q);
    }
    store_close(&s);
}

static void a_deleted_image_tells_strangers_nothing(void **state)
{
    (void)state;
    struct store s;
    json_t *out;
    bool more;
    store_open(&s);
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':'a','visibility':'private'}}",
                 uuid(1)));
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':'a','visibility':'shared'}}",
                 uuid(2)));
    check_ok(run(&s, "{'op':'member.add','id':'%s','member':'b'}", uuid(2)));
    check_ok(run(&s, "{'op':'image.delete','id':'%s'}", uuid(1)));
    check_ok(run(&s, "{'op':'image.delete','id':'%s'}", uuid(2)));
    struct meta_view *v = view(&s);
    static const struct {
        const char *project;
        bool admin, first, second;
    } cases[] = {{"a", false, true, true},
                 {"b", false, false, true}, /* a member of the second */
                 {"c", false, false, false},
                 {NULL, false, false, false},
                 {"c", true, true, true}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        for (unsigned n = 1; n <= 2; n++) {
            struct meta_image_query q = {.project = cases[i].project,
                                         .admin = cases[i].admin,
                                         .marker = uuid(n),
                                         .limit = 5};
            bool known = n == 1 ? cases[i].first : cases[i].second;
            int rv = meta_image_list(v, &q, &out, &more);
            check_code(rv, known ? 0 : TSR_EINVAL); /* as for an id that never was */
            if (rv == 0) {
                json_decref(out);
            }
        }
    }
    meta_view_close(v);
    store_close(&s);
}

/* Each host keeps places for itself: hosts that do not, or keep fewer, have the same digest. */
static void few_places_of_deleted_images_are_kept(void **state)
{
    (void)state;
    struct store s[2];
    uint64_t count[2];
    for (unsigned k = 0; k < 2; k++) {
        store_open(&s[k]);
        s[k].m->deleted_max = k == 0 ? 5 : 1000;
        for (unsigned i = 0; i < 30; i++) {
            create(&s[k], uuid(i));
            check_ok(run(&s[k], "{'op':'image.delete','id':'%s'}", uuid(i)));
        }
        struct meta_view *v = view(&s[k]);
        json_t *out;
        bool more;
        struct meta_image_query q = {.admin = true, .limit = 1, .marker = uuid(29)};
        check_ok(meta_image_list(v, &q, &out, &more));
        json_decref(out);
        q.marker = uuid(0);
        check_code(meta_image_list(v, &q, &out, &more), k == 0 ? TSR_EINVAL : 0);
        if (k == 1) {
            json_decref(out);
        }
        check_ok(kv_count(s[k].kv, v->txn, DB_DELETED, &count[k]));
        meta_view_close(v);
    }
    check_int(count[0], 10); /* two keys each */
    check_int(count[1], 60);
    check(memcmp(point(&s[0]).digest, point(&s[1]).digest, FSM_DIGEST_SIZE) == 0);
    store_close(&s[0]);
    store_close(&s[1]);
}

static void odd_questions_have_clear_answers(void **state)
{
    (void)state;
    struct store s;
    json_t *out;
    bool more;
    store_open(&s);
    create(&s, uuid(1));
    struct meta_view *v = view(&s);
    struct meta_image_query q = {.admin = true, .limit = 10, .visibility = ""};
    check_ok(meta_image_list(v, &q, &out, &more));
    check_int(json_array_size(out), 0);
    json_decref(out);
    q.visibility = "Public";
    check_code(meta_image_list(v, &q, &out, &more), TSR_EINVAL);
    q.visibility = NULL;
    q.member_status = "maybe";
    check_code(meta_image_list(v, &q, &out, &more), TSR_EINVAL);
    q.member_status = NULL;
    q.limit = 0;
    more = true;
    check_ok(meta_image_list(v, &q, &out, &more));
    check_int(json_array_size(out), 0);
    check(!more);
    json_decref(out);
    q.limit = 10;
    const char *ids[] = {uuid(5), uuid(1), uuid(1)};
    struct meta_filter f = {.field = "id", .compare = CMP_IN, .values = ids, .value_count = 3};
    q.filters = &f;
    q.filter_count = 1;
    check_ok(meta_image_list(v, &q, &out, &more));
    check_int(json_array_size(out), 1);
    json_decref(out);
    f = (struct meta_filter){.field = "size", .values = ids, .value_count = 1}; /* size=text */
    check_ok(meta_image_list(v, &q, &out, &more));
    check_int(json_array_size(out), 0);
    json_decref(out);
    meta_view_close(v);
    store_close(&s);
}

static void images_are_walked_in_order_of_id(void **state)
{
    (void)state;
    struct store s;
    json_t *out;
    char after[64] = "";
    store_open(&s);
    for (unsigned i = 10; i > 0; i--) {
        create(&s, uuid(i));
    }
    struct meta_view *v = view(&s);
    unsigned next = 1;
    for (;;) {
        check_ok(meta_image_walk(v, after, 3, &out));
        size_t n = json_array_size(out);
        for (size_t i = 0; i < n; i++) {
            check_str(json_str(json_array_get(out, i), "id"), uuid(next++));
        }
        json_decref(out);
        if (n == 0) {
            break;
        }
    }
    check_int(next, 11);
    meta_view_close(v);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(listings_equal_the_model_in_memory),
          cmocka_unit_test(listings_equal_the_model_in_lmdb),
          cmocka_unit_test(long_runs_equal_the_full_sort),
          cmocka_unit_test(a_long_run_is_not_read_to_its_end),
          cmocka_unit_test(a_filter_may_name_many_values),
          cmocka_unit_test(a_marker_must_be_visible_and_need_not_be_listed),
          cmocka_unit_test(a_step_is_bounded_by_bytes),
          cmocka_unit_test(a_step_is_bounded_by_candidates),
          cmocka_unit_test(a_full_page_ends_the_reading),
          cmocka_unit_test(a_record_that_is_no_json_is_damage),
          cmocka_unit_test(a_listing_goes_on_behind_a_deleted_image),
          cmocka_unit_test(a_deleted_image_tells_strangers_nothing),
          cmocka_unit_test(few_places_of_deleted_images_are_kept),
          cmocka_unit_test(odd_questions_have_clear_answers),
          cmocka_unit_test(images_are_walked_in_order_of_id))
