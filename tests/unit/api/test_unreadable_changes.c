/* One look into the store fails while a change is prepared. The host has no majority, so that
 * nothing but the request looks into the store, and no change gets any further. */
#include "site.h"

#include "tessera/base/log.h"

enum { GIVE_UP = 400, LONG_MS = 3600 * 1000 };

static struct member ann;
static char credential[40], rule[40], domain[33];
/* Tokens of another credential and for a domain. */
static char subjects[2][512];
static const char *subject = subjects[0];

void cluster_call(struct cluster *c, struct cluster_call *call)
{
    (void)c;
    fail_msg("nobody answers %s", call->method);
}

void cluster_health(struct cluster *c, struct cluster_health *out)
{
    (void)c;
    *out = (struct cluster_health){.met = true, .stale_ms = 1000, .calm_ms = UINT64_MAX};
}

static void options(struct api_options *o)
{
    o->stale.reads.max_ms = o->stale.rights.max_ms = LONG_MS;
}

static void lose_majority(void)
{
    meta_detach(s.meta);
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

static int open_alone(void **state)
{
    static char service; /* nobody looks into it */
    char path[100], text[300];
    log_set_sink(quiet, NULL);
    site_cluster = (struct cluster *)(void *)&service;
    site_options = options;
    int rv = site_open(state);
    make_member("ann", &ann);
    create("domain", "{'domain':{'name':'d','enabled':false}}", domain);
    snprintf(path, sizeof(path), "/v3/users/%s/application_credentials", ann.user);
    struct answer *a = call("POST", path, ann.token,
                            "{'application_credential':{'name':'c','access_rules':[{'service':"
                            "'image','method':'GET','path':'/v2/images'}]}}");
    check_int(a->status, 201);
    const json_t *made = json_obj(a->body, "application_credential");
    snprintf(credential, sizeof(credential), "%s", json_str_or(made, "id", ""));
    snprintf(rule, sizeof(rule), "%s",
             json_str_or(json_array_get(json_arr(made, "access_rules"), 0), "id", ""));
    a = call("POST", path, ann.token, "{'application_credential':{'name':'b','secret':'s'}}");
    check_int(a->status, 201);
    snprintf(text, sizeof(text),
             "{'auth':{'identity':{'methods':['application_credential'],"
             "'application_credential':{'id':'%s','secret':'s'}}}}",
             json_str_or(json_obj(a->body, "application_credential"), "id", ""));
    a = call("POST", "/v3/auth/tokens", NULL, text);
    check_int(a->status, 201);
    snprintf(subjects[0], sizeof(subjects[0]), "%s", a->subject);
    make_boss("boss", "default", subjects[1]);
    on_loop(lose_majority);
    return rv;
}

/* Whether the answer is an error that names the store. */
static bool names_store(const struct answer *a)
{
    return (a->status == 500 && strcmp(message(a), err_text(TSR_EIO)) == 0) ||
           (a->status == 503 && strcmp(message(a), err_text(TSR_EUNAVAILABLE)) == 0);
}

/* @usual: the status without a failure. */
static void each_look_counts(const char *method, const char *path, const char *body, int usual)
{
    struct answer *a = call_subject(method, path, admin(), subject, body);
    if (a->status != usual || names_store(a)) {
        fail_msg("%s %s: %d %s", method, path, a->status, message(a));
    }
    for (unsigned n = 1, left = 0; left == 0; n += test_stride()) {
        check(n < GIVE_UP);
        (void)kv_mem_fail_after(s.kv, n);
        a = call_subject(method, path, admin(), subject, body);
        left = kv_mem_fail_after(s.kv, 0);
        if (left == 0 && !names_store(a)) {
            fail_msg("%s %s, look %u: %d %s", method, path, n, a->status, message(a));
        }
    }
}

static void no_change_is_made_from_a_part(void **state)
{
    (void)state;
    char path[300];
    const char *const grants[] = {"PUT", "DELETE"};
    for (size_t i = 0; i < 2; i++) {
        snprintf(path, sizeof(path), "/v3/projects/%s/users/%s/roles/%s", ann.project, ann.user,
                 role_id("member"));
        each_look_counts(grants[i], path, NULL, 503);
    }
    snprintf(path, sizeof(path), "/v3/users/%s", ann.user);
    each_look_counts("PATCH", path, "{'user':{'enabled':false}}", 503);
    each_look_counts("DELETE", path, NULL, 503);
    snprintf(path, sizeof(path), "/v3/projects/%s", ann.project);
    each_look_counts("PATCH", path, "{'project':{'enabled':false}}", 503);
    each_look_counts("DELETE", path, NULL, 503);
    each_look_counts("POST", "/v3/projects", "{'project':{'name':'p'}}", 503);
    snprintf(path, sizeof(path), "/v3/domains/%s", domain);
    each_look_counts("PATCH", path, "{'domain':{'enabled':false}}", 503);
    each_look_counts("DELETE", path, NULL, 503);
    snprintf(path, sizeof(path), "/v3/users/%s/access_rules/%s", ann.user, rule);
    each_look_counts("DELETE", path, NULL, 403);
    snprintf(path, sizeof(path), "/v3/users/%s/application_credentials/%s", ann.user, credential);
    each_look_counts("DELETE", path, NULL, 503);
    snprintf(path, sizeof(path), "/v1/quotas/%s", ann.project);
    each_look_counts("PUT", path, "{'limits':{'image_count_total':1}}", 503);
    each_look_counts("DELETE", path, NULL, 503);
    each_look_counts("PUT", "/v1/quotas/ann-project", "{'limits':{'image_count_total':1}}", 503);
    for (size_t i = 0; i < 2; i++) {
        subject = subjects[i];
        each_look_counts("GET", "/v3/auth/tokens", NULL, 200);
    }
    each_look_counts("DELETE", "/v3/auth/tokens", NULL, 503);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_change_is_made_from_a_part),
    };
    return cmocka_run_group_tests(tests, open_alone, site_close);
}
