/* All questions to the metadata store, each with an answer that can be compared. */
#ifndef TEST_META_QUESTIONS_H
#define TEST_META_QUESTIONS_H

#include "life.h"

#include "tessera/meta/directory.h"
#include "tessera/meta/tasks.h"
#include "tessera/meta/usage.h"

/* Commands of life.h up to the one from which on things are deleted, and some more images. */
static inline void questions_fill(struct store *s)
{
    unsigned n = 0;
    for (; strstr(life[n].text, "'op':'batch'") == NULL; n++) {
        struct fsm_command c;
        char *text = life_text(&life[n], n > 0 ? life_now(n - 1) : 0);
        check_ok(life_apply(s, n, life_now(n), text, &c));
        free(c.result);
        free(text);
    }
    s->index = n;
    s->next_id = 1000;
    s->now = life_now(n);
    for (unsigned i = 10; i < 40; i++) {
        check_ok(run(s,
                     "{'op':'image.create','image':{'id':'%s','owner':'p%u','name':'n%u',"
                     "'disk_format':'%s','min_disk':%u,'visibility':'%s','tags':['t%u','u%u']}}",
                     uuid(i), 3 + i % 5, i % 6, i % 3 == 0 ? "iso" : "raw", i % 4,
                     i % 7 == 0 ? "public" : "private", i % 4, i % 3));
    }
}

static inline bool question_text(void *arg, const struct meta_text *record)
{
    check_ok(json_array_append_new(arg, json_stringn(record->text, record->size)));
    return true;
}

static inline int read_point(struct meta_view *v, unsigned arg, json_t **out)
{
    (void)arg;
    *out = json_integer((json_int_t)meta_view_index(v));
    return 0;
}

/* The second page of a walk. */
static inline int read_walk(struct meta_view *v, unsigned arg, json_t **out)
{
    char after[64] = "";
    (void)arg;
    int rv = meta_image_walk(v, after, 5, out);
    if (rv == 0) {
        json_decref(*out);
        *out = NULL;
        rv = meta_image_walk(v, after, 5, out);
    }
    return rv;
}

/* Records by id, and lists of them. */
static inline int read_record(struct meta_view *v, unsigned arg, json_t **out)
{
    switch (arg) {
    case 0:
        return meta_image_get(v, IMAGE(1), out);
    case 1:
        return meta_member_get(v, IMAGE(1), "m1", out);
    case 2:
        return meta_member_list(v, IMAGE(1), out);
    case 3:
        return meta_host_get(v, 2, out);
    case 4:
        return meta_host_list(v, out);
    case 5:
        return meta_endpoint_get(v, out);
    case 6:
        return meta_cluster_get(v, out);
    case 7:
        return meta_setting_get(v, "b", out);
    case 8:
        return meta_dir_get(v, DIR_USER, "u1", out);
    case 9:
        return meta_dir_find(v, DIR_USER, "d1", "ann", out);
    case 10:
        return meta_dir_find(v, DIR_DOMAIN, NULL, "D", out);
    case 11:
        return meta_dir_list(v, DIR_ASSIGNMENT, "", "a1", 5, out);
    default:
        return meta_dir_in(v, DIR_PROJECT, "d1", out);
    }
}
enum { READ_RECORDS = 13 };

static inline int read_scan(struct meta_view *v, unsigned arg, json_t **out)
{
    char after[64] = "";
    size_t count = 0;
    *out = json_array();
    struct meta_task_place place = {0};
    struct meta_task_query tasks = {.image = arg == 3 ? IMAGE(4) : NULL,
                                    .owner = arg == 4 ? "p1" : NULL,
                                    .ascending = arg == 5};
    int rv = arg == 0   ? meta_manifest_scan(v, MANIFEST_A, question_text, *out)
             : arg == 1 ? meta_image_scan(v, after, 20, question_text, *out, &count)
             : arg == 2 ? meta_images_by_status(v, "queued", *out)
                        : meta_task_scan(v, &tasks, &place, 4, question_text, *out, &count);
    check_ok(json_array_append_new(*out, json_integer((json_int_t)count)));
    check_ok(json_array_append_new(*out, json_string(arg < 3 ? after : place.id)));
    return rv;
}
enum { READ_SCANS = 7 };

static inline int read_counters(struct meta_view *v, unsigned arg, json_t **out)
{
    struct meta_usage usage = {0};
    struct meta_quota quota = {0};
    int rv = arg == 0 ? meta_usage_get(v, "p1", &usage)
                      : meta_quota_get(v, arg == 1 ? "p1" : NULL, &quota);
    *out = json_pack("[IIIIIII]", (json_int_t)usage.size, (json_int_t)usage.stage,
                     (json_int_t)usage.count, (json_int_t)usage.uploading,
                     (json_int_t)quota.limit[LIMIT_SIZE], (json_int_t)quota.limit[LIMIT_COUNT],
                     (json_int_t)quota.limit[LIMIT_UPLOADING]);
    return rv;
}
enum { READ_COUNTERS = 3 };

static inline int read_outcome(struct meta_view *v, unsigned arg, json_t **out)
{
    uint8_t id[COMMAND_ID_SIZE];
    int code = 1;
    json_t *result = NULL;
    store_command_id(35, id); /* the first image.create */
    int rv = arg == 0 ? meta_outcome(v, id, &code, &result)
                      : meta_result_get(v, id, NULL, &code, &result);
    *out = json_pack("[io*]", code, result);
    return rv;
}
enum { READ_OUTCOMES = 2 };

static inline int read_list(struct meta_view *v, unsigned arg, json_t **out)
{
    static const char *const name[] = {"n1", "n2"}, *const tag[] = {"t1", "t3"},
                             *const raw[] = {"raw"}, *const queued[] = {"queued"},
                             *const id[] = {IMAGE(1), IMAGE(2)};
    static const struct meta_filter by_name = {"name", CMP_IN, name, 2, 0, false},
                                    by_tag = {"tag", CMP_EQ, tag, 1, 0, false},
                                    by_tags = {"tag", CMP_IN, tag, 2, 0, false},
                                    by_format = {"disk_format", CMP_EQ, raw, 1, 0, false},
                                    by_status = {"status", CMP_EQ, queued, 1, 0, false},
                                    by_id = {"id", CMP_IN, id, 2, 0, false};
    static const struct meta_image_query queries[] = {
        {.admin = true, .visibility = "all", .limit = 7},
        {.project = "p3", .limit = 50},
        {.project = "m1", .visibility = "shared", .member_status = "all", .limit = 5},
        {.admin = true, .visibility = "all", .limit = 3, .filters = &by_name, .filter_count = 1},
        {.admin = true, .visibility = "all", .limit = 3, .filters = &by_tag, .filter_count = 1},
        {.admin = true, .visibility = "all", .limit = 3, .filters = &by_format, .filter_count = 1},
        {.admin = true, .visibility = "all", .limit = 3, .filters = &by_status, .filter_count = 1},
        {.admin = true, .visibility = "all", .limit = 3, .filters = &by_id, .filter_count = 1},
        {.admin = true,
         .visibility = "all",
         .limit = 4,
         .sort = {{SORT_NAME, false}},
         .sort_count = 1,
         .filters = &by_tag,
         .filter_count = 1},
        {.admin = true,
         .visibility = "all",
         .limit = 9,
         .sort = {{SORT_NAME, false}, {SORT_ID, true}},
         .sort_count = 2,
         .marker = "00000000-0000-4000-8000-00000000000f"},
        {.admin = true,
         .visibility = "all",
         .limit = 9,
         .sort = {{SORT_STATUS, true}},
         .sort_count = 1,
         .marker = "00000000-0000-4000-8000-00000000000f"},
        {.project = "p3", .public_domain = "d1", .limit = 50},
        {.admin = true, .visibility = "all", .limit = 3, .filters = &by_tags, .filter_count = 1},
    };
    bool more = false;
    int rv = arg < array_len(queries) ? meta_image_list(v, &queries[arg], out, &more) : 1;
    if (rv == 0) {
        check_ok(json_array_append_new(*out, json_boolean(more)));
    }
    return rv;
}
enum { READ_LISTS = 13 };

static const struct question {
    const char *name;
    int (*read)(struct meta_view *v, unsigned arg, json_t **out);
    unsigned args;
} questions[] = {{"point", read_point, 1},
                 {"record", read_record, READ_RECORDS},
                 {"scan", read_scan, READ_SCANS},
                 {"counters", read_counters, READ_COUNTERS},
                 {"outcome", read_outcome, READ_OUTCOMES},
                 {"walk", read_walk, 1},
                 {"list", read_list, READ_LISTS}};

/* The whole answer as text, NULL for none; what the call returned in *rv. */
static inline char *answer(struct store *s, const struct question *r, unsigned arg, int *rv)
{
    struct meta_view *v;
    json_t *out = NULL;
    char *text = NULL;
    *rv = meta_view_open(s->m, &v);
    if (*rv == 0) {
        *rv = r->read(v, arg, &out);
        meta_view_close(v);
    }
    if (*rv == 0) {
        json_t *whole = json_pack("[o]", out);
        text = json_text(whole, NULL);
        json_decref(whole);
        assert_non_null(text);
    } else if (r->read == read_scan || r->read == read_counters || r->read == read_outcome) {
        json_decref(out); /* made by the probe, not by the call */
    }
    return text;
}

#endif
