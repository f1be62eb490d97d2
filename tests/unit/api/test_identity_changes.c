/* Changes of projects, users and domains: what they keep, and what they refuse. */
#include "site.h"

#include "identity/internal.h"
#include "tessera/meta/directory.h"

static const char *const kinds[] = {"project", "user", "domain"};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

/* How often the thing was changed: a change that was made from an older version does not apply. */
static int64_t version_of(const char *kind, const char *id)
{
    struct meta_view *view;
    json_t *record = NULL;
    check_ok(meta_view_open(s.meta, &view));
    check_ok(meta_dir_get(view, dir_kind_find(kind), id, &record));
    meta_view_close(view);
    int64_t version = json_int(record, "version", 0);
    json_decref(record);
    return version;
}

static const json_t *patch(const char *kind, const char *id, const char *fields, int want)
{
    char path[100], text[300];
    snprintf(path, sizeof(path), "/v3/%ss/%s", kind, id);
    snprintf(text, sizeof(text), "{'%s':{%s}}", kind, fields);
    struct answer *a = call("PATCH", path, admin(), text);
    if (a->status != want) {
        print_message("%s %s\n", kind, fields);
    }
    check_int(a->status, want);
    return json_obj(a->body, kind);
}

static void a_change_keeps_what_it_does_not_name(void **state)
{
    (void)state;
    for (size_t i = 0; i < KINDS; i++) {
        char text[100], id[33], path[100];
        snprintf(text, sizeof(text), "{'%s':{'name':'first','description':'d'}}", kinds[i]);
        create(kinds[i], text, id);
        const json_t *shown = patch(kinds[i], id, "'description':null", 200);
        check_str(json_str(shown, "name"), "first");
        bool kept = json_str(shown, "description") != NULL;
        check(kept == (strcmp(kinds[i], "user") != 0));
        check(json_bool(shown, "enabled", false));
        check_int(version_of(kinds[i], id), 1);
        shown = patch(kinds[i], id, "'name':'second','options':{}", 200);
        check_str(json_str(shown, "name"), "second");
        check_int(version_of(kinds[i], id), 2);
        (void)patch(kinds[i], id, "'enabled':'yes'", 400);
        (void)patch(kinds[i], id, "'enabled':null", 400);
        (void)patch(kinds[i], id, "'name':' '", 400);
        (void)patch(kinds[i], id, "'name':null", 400);
        (void)patch(kinds[i], id, "'name':'a\\nb'", 400);
        (void)patch(kinds[i], id, "'options':1", 400);
        snprintf(path, sizeof(path), "/v3/%ss/%s", kinds[i], id);
        check_int(call("PATCH", path, admin(), "{}")->status, 400);
        (void)patch(kinds[i], "none", "'name':'x'", 404);
        check_int(version_of(kinds[i], id), 2);
    }
}

static void a_user_without_a_password_does_not_log_in(void **state)
{
    (void)state;
    char id[33], token[512];
    make_user("leaver", "default", id);
    check_int(login("leaver", "pw", NULL)->status, 201);
    (void)patch("user", id, "'description':'d'", 200); /* keeps the password */
    check_int(login("leaver", "pw", NULL)->status, 201);
    snprintf(token, sizeof(token), "%s", login("leaver", "pw", NULL)->subject);
    (void)patch("user", id, "'password':null", 200);
    check_int(login("leaver", "pw", NULL)->status, 401);
    check_int(login("leaver", "", NULL)->status, 401);
    (void)get(token, 401, "/v3/auth/projects");
    (void)patch("user", id, "'password':'next'", 200);
    check_int(login("leaver", "next", NULL)->status, 201);
}

static void an_empty_password_is_none(void **state)
{
    (void)state;
    char id[33], hash[PASSWORD_TEXT_MAX];
    create("user", "{'user':{'name':'blank','password':''}}", id);
    check_int(login("blank", "", NULL)->status, 401);
    (void)patch("user", id, "'password':'pw'", 200);
    (void)patch("user", id, "'password':''", 200);
    check_int(login("blank", "pw", NULL)->status, 401);
    check_int(login("blank", "", NULL)->status, 401);
    /* Earlier releases stored its hash. */
    check_ok(password_text("", (const uint8_t[16]){0}, hash));
    store_command(NULL, json_pack("{s:s,s:s,s:s,s:{s:s,s:s,s:s}}", "op", "dir.put", "kind", "user",
                                  "id", id, "value", "name", "blank", "domain_id", "default",
                                  "password", hash));
    check_int(login("blank", "", NULL)->status, 401);
}

/* It was stored after the command that disables was made, and before that was applied. */
static void a_credential_of_a_disabled_user_does_not_come_back(void **state)
{
    (void)state;
    char id[33];
    make_user("paused", "default", id);
    (void)patch("user", id, "'enabled':false", 200);
    store_command(NULL,
                  json_pack("{s:s,s:s,s:s,s:{s:s,s:s,s:s}}", "op", "dir.put", "kind", "appcred",
                            "id", "late", "value", "name", "late", "domain", id, "user_id", id));
    (void)get(admin(), 200, "/v3/users/%s/application_credentials/late", id);
    (void)patch("user", id, "'enabled':true", 200);
    (void)get(admin(), 404, "/v3/users/%s/application_credentials/late", id);
}

static void a_creation_leaves_the_version_of_its_parent(void **state)
{
    (void)state;
    char domain[33], user[33];
    create("domain", "{'domain':{'name':'parent'}}", domain);
    make_user("child", domain, user);
    give("system", user, "reader");
    check_int(version_of("domain", domain), 0);
    check_int(version_of("user", user), 0);
}

static size_t projects(const char *token, const char *path)
{
    return json_array_size(json_arr(get(token, 200, "%s", path)->body, "projects"));
}

/* Nobody gets a token for a disabled project, but its users are still told of it. */
static void a_disabled_project_is_no_scope(void **state)
{
    (void)state;
    struct member m;
    char path[100], token[512];
    make_member("held", &m);
    snprintf(token, sizeof(token), "%s", login("held", "pw", NULL)->subject);
    snprintf(path, sizeof(path), "/v3/users/%s/projects", m.user);
    check_int(projects(token, "/v3/auth/projects"), 1);
    (void)patch("project", m.project, "'enabled':false", 200);
    check_int(projects(token, "/v3/auth/projects"), 0);
    check_int(projects(token, path), 1);
    check_int(login("held", "pw", "held-project")->status, 401);
}

/* Somebody may have its tokens. They must not be valid again with the user. */
static void tokens_of_a_disabled_user_stay_invalid(void **state)
{
    (void)state;
    struct member m;
    make_member("away", &m);
    (void)get(m.token, 200, "/v3/auth/projects");
    (void)patch("user", m.user, "'enabled':false", 200);
    (void)get(m.token, 401, "/v3/auth/projects");
    (void)patch("user", m.user, "'enabled':true", 200);
    (void)get(m.token, 401, "/v3/auth/projects");
    check_int(login("away", "pw", "away-project")->status, 201);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_keeps_what_it_does_not_name),
        cmocka_unit_test(a_user_without_a_password_does_not_log_in),
        cmocka_unit_test(an_empty_password_is_none),
        cmocka_unit_test(a_credential_of_a_disabled_user_does_not_come_back),
        cmocka_unit_test(a_creation_leaves_the_version_of_its_parent),
        cmocka_unit_test(a_disabled_project_is_no_scope),
        cmocka_unit_test(tokens_of_a_disabled_user_stay_invalid),
    };
    return cmocka_run_group_tests(tests, site_open, site_close);
}
