/* Administrators set limits of projects, projects can read their own, and the limits hold. */
#include "site.h"

#include "tessera/meta/directory.h"

static struct member one, two;

static int open_projects(void **state)
{
    int rv = site_open(state);
    make_member("one", &one);
    make_member("two", &two);
    return rv;
}

static struct answer *set_limits(const char *project, const char *text)
{
    char path[200], body[300];
    snprintf(path, sizeof(path), "/v1/quotas/%s", project);
    snprintf(body, sizeof(body), "{'limits':%s}", text);
    return call("PUT", path, admin(), body);
}

static int64_t number(const json_t *object, const char *a, const char *b, const char *c)
{
    const json_t *inner = json_obj(json_obj(object, a), b);
    return json_int(inner, c, -99);
}

static void limits_are_set_for_all_and_for_one(void **state)
{
    (void)state;
    check_int(set_limits("default", "{'image_count_total':7,'image_size_total':2}")->status, 200);
    check_int(set_limits("two-project", "{'image_count_total':-1}")->status, 200); /* by name */
    struct answer *a = get(admin(), 200, "/v1/quotas/%s", one.project);
    check_int(number(a->body, "quota", "limits", "image_count_total"), 7);
    check_int(number(a->body, "quota", "limits", "image_stage_total"), -1);
    check_int(json_object_size(json_obj(json_obj(a->body, "quota"), "own")), 0);
    a = get(admin(), 200, "/v1/quotas/%s", two.project);
    check_int(number(a->body, "quota", "limits", "image_count_total"), -1);
    check_int(number(a->body, "quota", "limits", "image_size_total"), 2);
    check_int(number(a->body, "quota", "own", "image_count_total"), -1);
    check_int(json_array_size(json_arr(get(admin(), 200, "/v1/quotas")->body, "quotas")), 2);

    check_int(set_limits("two-project", "{'image_count_total':null}")->status, 200);
    struct meta_view *view;
    json_t *record = NULL;
    check_ok(meta_view_open(s.meta, &view));
    check_ok(meta_dir_get(view, DIR_QUOTA, two.project, &record));
    meta_view_close(view);
    check_int(json_int(record, "version", 0), 2); /* so that two changes at once do not mix */
    json_decref(record);
    a = get(admin(), 200, "/v1/quotas/%s", two.project);
    check_int(number(a->body, "quota", "limits", "image_count_total"), 7);
    check_int(call("DELETE", "/v1/quotas/two-project", admin(), NULL)->status, 204);
    check_int(call("DELETE", "/v1/quotas/two-project", admin(), NULL)->status, 404);
    check_int(call("DELETE", "/v1/quotas/default", admin(), NULL)->status, 204);
    a = get(admin(), 200, "/v1/quotas/default");
    check_int(number(a->body, "quota", "limits", "image_count_total"), -1);
    check(json_obj(json_obj(a->body, "quota"), "usage") == NULL);
    check_int(json_array_size(json_arr(get(admin(), 200, "/v1/quotas")->body, "quotas")), 1);
}

static void a_limit_is_a_whole_number(void **state)
{
    (void)state;
    static const char *const bad[] = {"{'image_count_total':-2}",
                                      "{'image_count_total':1.5}",
                                      "{'image_count_total':'1'}",
                                      "{'image_count':1}",
                                      "[]",
                                      "null"};
    for (size_t n = 0; n < array_len(bad); n++) {
        check_int(set_limits("default", bad[n])->status, 400);
    }
    check_int(set_limits("nobody", "{'image_count_total':1}")->status, 404);
    (void)get(admin(), 404, "/v1/quotas/nobody");
}

static void a_project_makes_as_many_images_as_it_may(void **state)
{
    (void)state;
    check_int(json_object_size(json_obj(get(one.token, 200, "/v2/info/usage")->body, "usage")), 0);
    check_int(set_limits(one.project, "{'image_count_total':2}")->status, 200);
    for (int n = 0; n < 3; n++) {
        struct answer *a = get(one.token, 200, "/v2/info/usage");
        check_int(number(a->body, "usage", "image_count_total", "usage"), n < 2 ? n : 2);
        check_int(number(a->body, "usage", "image_count_total", "limit"), 2);
        check_int(number(a->body, "usage", "image_size_total", "limit"), -1);
        a = call("POST", "/v2/images", one.token, "{}");
        check_int(a->status, n < 2 ? 201 : 413);
    }
    check_int(call("POST", "/v2/images", two.token, "{}")->status, 201);
    struct answer *a = get(admin(), 200, "/v1/quotas/%s", one.project);
    check_int(number(a->body, "quota", "usage", "images"), 2);
    check_int(json_object_size(json_obj(get(two.token, 200, "/v2/info/usage")->body, "usage")), 0);
}

/* Projects see sizes in MiB, and what they have begun counts as a whole one. */
static void sizes_are_told_in_whole_mebibytes(void **state)
{
    (void)state;
    static const struct {
        int size, shown;
    } sizes[] = {{0, 0}, {1, 1}, {1 << 20, 2}, {(1 << 20) - 1, 2}};
    char text[900], id[40];
    check_int(set_limits(two.project, "{'image_size_total':100}")->status, 200);
    for (size_t n = 0; n < array_len(sizes); n++) { /* the sizes add up */
        struct answer *a = call("POST", "/v2/images", two.token,
                                "{'disk_format':'raw','container_format':'bare'}");
        check_int(a->status, 201);
        snprintf(id, sizeof(id), "%s", json_str_or(a->body, "id", ""));
        snprintf(text, sizeof(text),
                 "{'op':'image.saving','id':'%s','session':'s','host':1,'kind':'upload'}", id);
        store_now(text);
        snprintf(text, sizeof(text),
                 "{'op':'image.activate','id':'%s','session':'s','manifest':'%064d','size':%d,"
                 "'virtual_size':null,'checksum':'%032d','os_hash_algo':'sha512',"
                 "'os_hash_value':'ab','replicas':[1],'placement':[1],'write_replicas':1}",
                 id, 1, sizes[n].size, 2);
        store_now(text);
        a = get(two.token, 200, "/v2/info/usage");
        check_int(number(a->body, "usage", "image_size_total", "usage"), sizes[n].shown);
    }
}

static void two_who_change_limits_do_not_undo_each_other(void **state)
{
    (void)state;
    struct writer w = {.method = "PUT", .body = "{\"limits\":{\"image_size_total\":5}}"};
    char text[60];
    int lost = 0;
    snprintf(w.url, sizeof(w.url), "%s/v1/quotas/%s", s.url, two.project);
    writer_start(&w);
    for (int i = 1; i <= 50; i++) {
        snprintf(text, sizeof(text), "{'image_count_total':%d}", i);
        int status = set_limits(two.project, text)->status;
        const struct answer *a = get(admin(), 200, "/v1/quotas/%s", two.project);
        check(status == 200 || status == 409); /* 409: the other one was first, eight times */
        lost += status == 200 && number(a->body, "quota", "own", "image_count_total") != i;
    }
    writer_stop(&w);
    check_int(lost, 0);
}

/* The limits count an upload in pieces from its beginning, so the project's usage has it as well.
 * While it is checked, its image counts instead. */
static void uploads_in_pieces_count_from_their_beginning(void **state)
{
    (void)state;
    static const struct {
        const char *state;
        int size; /* MiB that count */
    } uploads[] = {{"uploading", 3}, {"failed", 5}, {"checking", 0}, {"complete", 0}};
    struct member three;
    char text[500];
    int size = 0, count = 0;
    make_member("three", &three);
    check_int(set_limits(three.project, "{'image_size_total':100}")->status, 200);
    for (size_t n = 0; n < array_len(uploads); n++) {
        int mib = uploads[n].size != 0 ? uploads[n].size : 7;
        snprintf(text, sizeof(text),
                 "{'op':'dir.put','kind':'upload','id':'00000000-0000-4000-8000-00000000000%zu',"
                 "'value':{'name':'image%zu','project_id':'%s','size':%d,'piece_bytes':33554432,"
                 "'state':'%s'},'if':'absent'}",
                 n, n, three.project, mib << 20, uploads[n].state);
        store_now(text);
        size += uploads[n].size;
        count += uploads[n].size != 0;
        struct answer *a = get(three.token, 200, "/v2/info/usage");
        check_int(number(a->body, "usage", "image_size_total", "usage"), size);
        check_int(number(a->body, "usage", "image_count_uploading", "usage"), count);
        a = get(admin(), 200, "/v1/quotas/%s", three.project);
        check_int(number(a->body, "quota", "usage", "size_bytes"), size << 20);
        check_int(number(a->body, "quota", "usage", "uploading"), count);
        const json_t *list = json_arr(get(admin(), 200, "/v1/quotas")->body, "quotas"), *quota;
        size_t i;
        json_array_foreach(list, i, quota)
        {
            bool its = strcmp(json_str_or(quota, "project_id", ""), three.project) == 0;
            const json_t *usage = json_obj(quota, "usage");
            check_int(json_int(usage, "uploading", 0), its ? count : 0);
        }
    }
}

static void every_owner_is_listed_once_on_request(void **state)
{
    (void)state;
    enum { OWNERS = 40 }; /* more than two steps */
    char body[64];
    check_int(set_limits(one.project, "{'image_count_total':-1}")->status, 200);
    check_int(call("POST", "/v2/images", one.token, "{}")->status, 201);
    for (int n = 0; n < OWNERS; n++) {
        snprintf(body, sizeof(body), "{'owner':'gone-%d'}", n);
        check_int(call("POST", "/v2/images", admin(), body)->status, 201);
    }
    const json_t *list = json_arr(get(admin(), 200, "/v1/quotas?owners=true")->body, "quotas");
    int64_t images = 0, with_quota = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *quota = json_array_get(list, i);
        const char *id = json_str_or(quota, "project_id", "");
        images +=
            strncmp(id, "gone-", 5) == 0 ? json_int(json_obj(quota, "usage"), "images", 0) : 0;
        with_quota += strcmp(id, one.project) == 0;
    }
    check_int(images, OWNERS);
    check_int(with_quota, 1);
    check(json_array_size(json_arr(get(admin(), 200, "/v1/quotas")->body, "quotas")) < OWNERS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits_are_set_for_all_and_for_one),
        cmocka_unit_test(a_limit_is_a_whole_number),
        cmocka_unit_test(a_project_makes_as_many_images_as_it_may),
        cmocka_unit_test(sizes_are_told_in_whole_mebibytes),
        cmocka_unit_test(two_who_change_limits_do_not_undo_each_other),
        cmocka_unit_test(uploads_in_pieces_count_from_their_beginning),
        cmocka_unit_test(every_owner_is_listed_once_on_request),
    };
    return cmocka_run_group_tests(tests, open_projects, site_close);
}
