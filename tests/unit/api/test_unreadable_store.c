/* One read of the store fails while the API serves a request. The client gets an error. It does not
 * get a part of the answer, and the API does not refuse its token. */
#include "site.h"

#include "tessera/base/log.h"

enum { PATHS = 40, GIVE_UP = 400 };

static char paths[PATHS][200];
static size_t path_count;
static struct member ann;

__attribute__((format(printf, 1, 2))) static void add(const char *path, ...)
{
    va_list args;
    check(path_count < PATHS);
    va_start(args, path);
    vsnprintf(paths[path_count++], sizeof(paths[0]), path, args);
    va_end(args);
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* Two imports: one that has ended, and one that runs. */
static void make_imports(void)
{
    for (int i = 0; i < 2; i++) {
        char image[40], text[500];
        struct answer *a = call("POST", "/v2/images", ann.token,
                                "{'name':'j','disk_format':'raw','container_format':'bare'}");
        check_int(a->status, 201);
        snprintf(image, sizeof(image), "%s", json_str_or(a->body, "id", ""));
        snprintf(text, sizeof(text),
                 "{'op':'import.start','id':'%s','session':'s','host':1,'method':'web-download',"
                 "'store':'s','task':{'id':'00000000-0000-4000-8000-00000000000%d','type':"
                 "'api_image_import','owner':'%s','user_id':'%s','input':{}}}",
                 image, i, ann.project, ann.user);
        store_now(text);
        snprintf(text, sizeof(text), "{'op':'import.fail','id':'%s','session':'s','message':'m'}",
                 image);
        if (i == 0) {
            store_now(text);
        }
    }
    check_int(json_array_size(json_arr(get(ann.token, 200, "/v1/jobs?all=true")->body, "jobs")), 2);
}

static int open_things(void **state)
{
    char image[40], text[700];
    log_set_sink(quiet, NULL);
    int rv = site_open(state);
    make_member("ann", &ann);
    make_imports();
    give("system", ann.user, "reader");
    give("domains/default", ann.user, "reader");
    struct answer *a = call("POST", "/v2/images", ann.token, "{'name':'i'}");
    check_int(a->status, 201);
    snprintf(image, sizeof(image), "%s", json_str_or(a->body, "id", ""));
    snprintf(text, sizeof(text), "/v2/images/%s/members", image);
    check_int(call("POST", text, ann.token, "{'member':'p2'}")->status, 200);
    a = call("POST", "/v2/metadefs/namespaces", admin(),
             "{'namespace':'n','visibility':'public','tags':[{'name':'t'}],"
             "'resource_type_associations':[{'name':'OS::Nova::Flavor'}]}");
    check_int(a->status, 201);
    snprintf(text, sizeof(text), "/v3/users/%s/application_credentials", ann.user);
    a = call("POST", text, ann.token,
             "{'application_credential':{'name':'c','access_rules':[{'service':'image',"
             "'method':'GET','path':'/v2/images'}]}}");
    check_int(a->status, 201);
    const char *credential = json_str_or(json_obj(a->body, "application_credential"), "id", "");
    add("%s/%s", text, credential);
    add("%s", text);
    add("/v3/users/%s/access_rules", ann.user);
    add("/v3/users/%s", ann.user);
    add("/v2/images");
    add("/v2/images/%s", image);
    add("/v2/images/%s/members", image);
    add("/v2/images/%s/members/p2", image);
    add("/v2/images/%s/tasks", image);
    add("/v2/info/usage");
    add("/v1/uploads");
    add("/v1/rights?images=%s", image);
    add("/v1/images/%s/about", image);
    add("/v1/jobs?all=true");
    add("/v1/events");
    add("/v1/openrc?format=json");
    add("/v1/openrc?format=json&project=ann-project");
    add("/v3/auth/projects");
    add("/v3/auth/domains");
    add("/v3/auth/system");
    add("/v3/auth/catalog");
    add("/v2/metadefs/namespaces");
    add("/v2/metadefs/namespaces/n");
    add("/v2/metadefs/namespaces/n/tags/t");
    add("/v2/metadefs/namespaces/n/resource_types");
    add("/v2/metadefs/resource_types");
    return rv;
}

/* The text of the answer; NULL: an error of the server's, which is named as what it is. */
static char *ask(const char *token, const char *path)
{
    struct answer *a = call("GET", path, token, NULL);
    if (strcmp(message(a), err_text(a->status == 500 ? TSR_EIO : TSR_EUNAVAILABLE)) == 0) {
        return NULL;
    }
    if (a->status != 200) {
        fail_msg("%s: %d %s", path, a->status, message(a));
    }
    return json_text(a->body, NULL);
}

static void each_answer_is_whole_or_an_error(const char *token)
{
    for (size_t i = 0; i < path_count; i++) {
        char *good = ask(token, paths[i]);
        unsigned left = 0, errors = 0;
        check(good != NULL);
        for (unsigned n = 1; left == 0; n += test_stride()) {
            check(n < GIVE_UP);
            (void)kv_mem_fail_after(s.kv, n);
            char *text = ask(token, paths[i]);
            left = kv_mem_fail_after(s.kv, 0);
            if (text != NULL && (good == NULL || strcmp(text, good) != 0)) {
                fail_msg("%s, look %u: %s, not %s", paths[i], n, text, good);
            }
            errors += text == NULL;
            free(text);
        }
        check(errors > 0);
        free(good);
    }
}

static void members_get_whole_answers_or_errors(void **state)
{
    (void)state;
    each_answer_is_whole_or_an_error(ann.token);
}

static void administrators_get_whole_answers_or_errors(void **state)
{
    (void)state;
    path_count = 0;
    add("/v3/users");
    add("/v3/projects");
    add("/v3/projects/%s", ann.project);
    add("/v3/projects/%s/users/%s/roles", ann.project, ann.user);
    add("/v3/domains");
    add("/v3/roles");
    add("/v3/role_assignments");
    add("/v3/services");
    add("/v2/tasks");
    add("/v1/jobs/00000000-0000-4000-8000-000000000001");
    add("/v1/replicas");
    add("/v1/origins");
    add("/v1/quotas");
    add("/v1/quotas/%s", ann.project);
    add("/v3/users/%s/projects", ann.user);
    add("/v3/endpoints");
    add("/v3/regions");
    each_answer_is_whole_or_an_error(admin());
}

static void who_has_no_project_gets_whole_answers_or_errors(void **state)
{
    (void)state;
    char token[512];
    struct answer *a = login("ann", "pw", NULL);
    check_int(a->status, 201);
    snprintf(token, sizeof(token), "%s", a->subject);
    path_count = 0;
    add("/v1/openrc?format=json");
    add("/v3/auth/projects");
    each_answer_is_whole_or_an_error(token);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_get_whole_answers_or_errors),
        cmocka_unit_test(administrators_get_whole_answers_or_errors),
        cmocka_unit_test(who_has_no_project_gets_whole_answers_or_errors),
    };
    return cmocka_run_group_tests(tests, open_things, site_close);
}
