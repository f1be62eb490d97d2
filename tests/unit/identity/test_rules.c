/* Files of rules: what they let who do, and what is refused as a file. */
#include "test.h"

#include <stdlib.h>

#include "tessera/identity/rules.h"

static struct caller caller(unsigned roles, const char *project)
{
    struct caller c = {.scope = SCOPE_PROJECT, .roles = identity_roles_implied(roles)};
    snprintf(c.user_id, sizeof(c.user_id), "u");
    snprintf(c.project_id, sizeof(c.project_id), "%s", project);
    return c;
}

static struct policy_rules *rules(const char *text)
{
    struct policy_rules *r = NULL;
    struct err err = {0};
    int rv = policy_rules_parse(text, strlen(text), &r, &err);
    if (rv != 0) {
        print_error("%s\n", err.msg);
    }
    check_ok(rv);
    return r;
}

/* What `x: RULE` says to a member of p about an image of p. */
static int says(const char *rule)
{
    char text[1024];
    snprintf(text, sizeof(text), "{\"x\": \"%s\", \"yes\": \"@\", \"no\": \"!\"}", rule);
    struct policy_rules *r = rules(text);
    struct caller c = caller(ROLE_MEMBER, "p");
    json_t *image =
        json_pack("{s:s,s:s,s:b,s:i,s:{s:s,s:s}}", "owner", "p", "visibility", "shared",
                  "protected", 1, "min_disk", 7, "props", "team", "u", "member_id", "p");
    int out = policy_rules_ask(r, "x", &c, image);
    json_decref(image);
    policy_rules_free(r);
    return out;
}

static void rules_say_what_they_say(void **state)
{
    (void)state;
    static const struct {
        const char *rule;
        int want;
    } rows[] = {
        {"", 1},
        {"@", 1},
        {"!", 0},
        {"role:member", 1},
        {"role:MEMBER", 1},
        {"role:reader", 1},
        {"role:admin", 0},
        {"role:unheard_of", 0},
        {"rule:yes", 1},
        {"rule:no", 0},
        {"not role:admin", 1},
        {"not not role:admin", 0},
        {"role:admin or role:member", 1},
        {"role:admin and role:member", 0},
        {"role:member and not rule:no", 1},
        {"rule:no and rule:no or rule:yes", 1},
        {"rule:no and (rule:no or rule:yes)", 0},
        {"(role:member)", 1},
        {"((role:member) AND (rule:yes))", 1},
        {"project_id:%(owner)s", 1},
        {"project_id:%(project_id)s", 1},
        {"tenant:%(owner)s", 1},
        {"user_id:%(owner)s", 0},
        {"user_id:%(team)s", 1},
        {"user_id:u", 1},
        {"user_id:'u'", 1},
        {"user_id:xux", 0}, /* only quotes are taken off */
        {"user_id:%(nothing)s", 0},
        {"nothing:%(owner)s", 0},
        {"domain_id:x", 0},
        {"'shared':%(visibility)s", 1},
        {"'public':%(visibility)s", 0},
        {"'True':%(protected)s", 1},
        {"'7':%(min_disk)s", 1},
        {"True:%(protected)s", 1},
        {"False:%(protected)s", 0},
        {"not True:%(protected)s", 0},
        {"true:%(protected)s", 0},
        {"7:%(min_disk)s", 1},
        {"77:%(min_disk)s", 0},
        {"7x:7x", 0},
        {"'':''", 1},
        {"domain_id:''", 0}, /* this caller has none */
        {"project_id:%(member_id)s", 0},
        {"is_admin:True", 0},
        {"is_admin:False", 1},
        {"rule:context_is_admin", 0},
        {"system_scope:all", 0},
        {"role:reader and (project_id:%(project_id)s or project_id:%(member_id)s or "
         "'community':%(visibility)s or 'public':%(visibility)s or 'shared':%(visibility)s)",
         1},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (says(rows[i].rule) != rows[i].want) {
            fail_msg("%s", rows[i].rule);
        }
    }
}

static void a_file_may_be_yaml(void **state)
{
    (void)state;
    struct policy_rules *r =
        rules("# comment\n---\n\"get_image\": \"role:admin\"  # why\n\n"
              "'delete_image': '!'\nadd_image: role:member # all\n"
              "publicize_image:   \"rule:get_image or \\\"x\\\":x\"\r\nempty:\n");
    struct caller c = caller(ROLE_MEMBER, "p");
    check_int(policy_rules_ask(r, "get_image", &c, NULL), 0);
    check_int(policy_rules_ask(r, "delete_image", &c, NULL), 0);
    check_int(policy_rules_ask(r, "add_image", &c, NULL), 1);
    check_int(policy_rules_ask(r, "publicize_image", &c, NULL), 1);
    check_int(policy_rules_ask(r, "empty", &c, NULL), 1);
    check_int(policy_rules_ask(r, "upload_image", &c, NULL), -1);
    check_int(policy_rules_ask(NULL, "upload_image", &c, NULL), -1);
    policy_rules_free(r);
}

/* As PyYAML writes long rules, and as editors save files. */
static void a_rule_may_go_on_in_the_next_line(void **state)
{
    (void)state;
    struct policy_rules *r = rules("\xef\xbb\xbf\"get_image\": \"role:admin\"\r\n"
                                   "delete_image: role:admin or (role:member and\n"
                                   "  project_id:%(owner)s)\n  or role:service\n  # why\n"
                                   "add_image: \"role:admin\\\n  \\ or role:member\"\n");
    struct caller member = caller(ROLE_MEMBER, "p"), service = caller(ROLE_SERVICE, "q");
    json_t *own = json_pack("{s:s}", "owner", "p"), *other = json_pack("{s:s}", "owner", "x");
    check_int(policy_rules_ask(r, "get_image", &member, NULL), 0);
    check_int(policy_rules_ask(r, "delete_image", &member, own), 1);
    check_int(policy_rules_ask(r, "delete_image", &member, other), 0);
    check_int(policy_rules_ask(r, "delete_image", &service, other), 1);
    check_int(policy_rules_ask(r, "add_image", &member, NULL), 1);
    json_decref(own);
    json_decref(other);
    policy_rules_free(r);
    r = rules("add_image: role:admin\n  or role:member\n"); /* the first one, too */
    check_int(policy_rules_ask(r, "add_image", &member, NULL), 1);
    policy_rules_free(r);
}

/* In curly quotes, as from a word processor, and JSON below a comment. */
static void quotes_and_comments_do_not_change_a_rule(void **state)
{
    (void)state;
    static const char *const same[] = {
        "“add_image”: “role:admin”  # nobody else\n", "add_image: ‘role:admin’\n",
        "# ours\n\n# {\n{\"add_image\": \"role:admin\"}", "\"add_image\": “role:admin”\n"};
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
        struct policy_rules *r = rules(same[i]);
        struct caller c = caller(ROLE_ADMIN, "p");
        size_t at = 0;
        check_int(policy_rules_ask(r, "add_image", &c, NULL), 1);
        c.roles = ROLE_MEMBER;
        check_int(policy_rules_ask(r, "add_image", &c, NULL), 0);
        check_str(policy_rules_unused(r, NULL, &at), NULL);
        policy_rules_free(r);
    }
    static const char comma[] = "# ours\n{\n\"add_image\": \"role:admin\",\n}";
    struct policy_rules *r = NULL;
    struct err err = {0};
    check_code(policy_rules_parse(comma, strlen(comma), &r, &err), TSR_EINVAL);
    check(strstr(err.msg, "line 4") != NULL); /* the line and the reason, and not only "no JSON" */
}

/* In each file, the rule a allows a member, and b does not. */
static void the_forms_of_yaml_mean_the_same(void **state)
{
    (void)state;
    static const char *const same[] = {
        "a: >-\n  role:admin or\n  role:member\nb: |\n  role:member and\n  role:admin\n",
        "x: &boss role:admin\na: not rule:x\nb: *boss\n",
        "%YAML 1.1\n--- {a: '@', b: '!'}\n...\n",
        "a: \"role:m\\x65mber\"\nb: # why\n  role:admin\n",
        "a: role:member\nb: !\n", /* in YAML, this is a tag before an empty text */
        "a: role:member\nb: ! and role:member\n",
        "a:\nb: role:admin\n", /* everybody, as in Glance */
        "a: >\n  role:member\nb: !\n---\n",
    };
    struct caller member = caller(ROLE_MEMBER, "p");
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
        struct policy_rules *r = rules(same[i]);
        if (policy_rules_ask(r, "a", &member, NULL) != 1 ||
            policy_rules_ask(r, "b", &member, NULL) != 0) {
            fail_msg("%s", same[i]);
        }
        policy_rules_free(r);
    }
}

static void bad_files_are_refused_whole(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "{",
        "[]",
        "{\"a\": 1}",
        "{\"a\": \"role\"}",
        "{\"a\": \"role:\"}",
        "{\"a\": \":x\"}",
        "{\"a\": \"role:x and\"}",
        "{\"a\": \"and role:x\"}",
        "{\"a\": \"(role:x\"}",
        "{\"a\": \"role:x)\"}",
        "{\"a\": \"role:x role:y\"}",
        "{\"a\": \"not\"}",
        "{\"a\": \"rule:b\"}",
        "{\"a\": \"rule:a\"}",
        "{\"a\": \"rule:b\", \"b\": \"rule:a\"}",
        "a\n",
        "\"a: x\n",
        "a: |\n",
        "a: \"role:x\n",
        "a: role:x\na: role:y\n",
        "a: \"x:y\" z\n",
        ": x:y\n",
        "a: *nothing\n",
        "a: @\n",
        "a: role:x \\\n  or role:y\n",
        "a: ! role:x\n",
        "a:\n  b: role:admin\n",
        "a: \"\\0\"\n",
        "a: [x]\n",
        "\xff: x:y\n",
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct policy_rules *r = NULL;
        struct err err = {0};
        if (policy_rules_parse(bad[i], strlen(bad[i]), &r, &err) != TSR_EINVAL || err.msg[0] == 0 ||
            r != NULL) {
            fail_msg("%s", bad[i]);
        }
    }
    char deep[4096] = "a: ";
    memset(deep + 3, '(', 2000);
    struct policy_rules *r = NULL;
    struct err err = {0};
    check_code(policy_rules_parse(deep, strlen(deep), &r, &err), TSR_EINVAL);
}

static void the_policy_of_images_asks_the_rules_first(void **state)
{
    (void)state;
    struct policy_rules *r = rules("delete_image: '!'\npublicize_image: role:member\n"
                                   "get_image: \"'public':%(visibility)s\"\n"
                                   "modify_member: project_id:%(member_id)s\n");
    struct caller member = caller(ROLE_MEMBER, "p"), admin = caller(ROLE_ADMIN, "a");
    struct err err = {0};
    json_t *image = json_pack("{s:s,s:s,s:s,s:s}", "id", "i", "owner", "p", "visibility", "shared",
                              "status", "active");
    check_ok(policy_image(&admin, ACT_DELETE, image, false, &err));
    check_code(policy_image(&member, ACT_PUBLICIZE, image, false, &err), TSR_EFORBIDDEN);
    member.rules = admin.rules = r;
    check_code(policy_image(&admin, ACT_DELETE, image, false, &err), TSR_ENOENT);
    check_ok(policy_image(&member, ACT_PUBLICIZE, image, false, &err));
    check_code(policy_image(&member, ACT_SHOW, image, false, &err), TSR_ENOENT);
    check_ok(policy_image(&member, ACT_MODIFY, image, false, &err)); /* not in the file */
    struct caller other = caller(ROLE_MEMBER, "q");
    other.rules = r;
    check_ok(policy_image(&other, ACT_MEMBER_STATUS, image, true, &err));
    check_code(policy_image(&member, ACT_MEMBER_STATUS, image, false, &err), TSR_ENOENT);
    admin.local_admin = true;
    check_ok(policy_image(&admin, ACT_DELETE, image, false, &err)); /* the way in that always is */
    json_decref(image);
    policy_rules_free(r);
}

/* No answer may tell that the image exists. */
static void an_image_that_a_rule_hides_does_not_exist(void **state)
{
    (void)state;
    struct policy_rules *r = rules("get_image: role:admin or project_id:%(owner)s\n"
                                   "add_member: project_id:q\n");
    struct caller other = caller(ROLE_MEMBER, "q"), owner = caller(ROLE_MEMBER, "p");
    json_t *image = json_pack("{s:s,s:s,s:s,s:s}", "id", "i", "owner", "p", "visibility", "public",
                              "status", "active");
    other.rules = owner.rules = r;
    for (int a = ACT_SHOW; a <= ACT_METRICS; a++) {
        bool imageless = a == ACT_CREATE || a == ACT_LIST || a == ACT_METADEF_READ;
        if (!imageless) {
            check_code(policy_image(&other, (enum image_action)a, image, false, NULL),
                       a == ACT_MEMBER_ADD ? 0 : TSR_ENOENT);
        }
    }
    check_ok(policy_image(&owner, ACT_DOWNLOAD, image, false, NULL));
    check_code(policy_image(&owner, ACT_PUBLICIZE, image, false, NULL), TSR_EFORBIDDEN);
    json_decref(image);
    policy_rules_free(r);
}

static void a_role_on_a_domain_is_none_on_images(void **state)
{
    (void)state;
    struct policy_rules *r = rules("modify_metadef: role:admin\nfetch_image_location: role:admin\n"
                                   "add_image: role:member\n");
    struct caller boss = {.scope = SCOPE_DOMAIN,
                          .roles = ROLE_ADMIN | ROLE_MEMBER | ROLE_READER,
                          .domain_id = "d",
                          .rules = r};
    struct err err = {0};
    json_t *image = json_pack("{s:s,s:s,s:s,s:s}", "id", "i", "owner", "p", "visibility", "private",
                              "status", "active");
    check_code(policy_image(&boss, ACT_METADEF_WRITE, NULL, false, &err), TSR_EFORBIDDEN);
    check_code(policy_image(&boss, ACT_CREATE, NULL, false, &err), TSR_EFORBIDDEN);
    check_code(policy_image(&boss, ACT_LOCATIONS_READ, image, false, &err), TSR_ENOENT);
    boss.scope = SCOPE_SYSTEM;
    check_ok(policy_image(&boss, ACT_METADEF_WRITE, NULL, false, &err));
    json_decref(image);
    policy_rules_free(r);
}

static struct property_rules *properties(const char *text, bool policies)
{
    struct property_rules *r = NULL;
    struct err err = {0};
    int rv = property_rules_parse(text, strlen(text), policies, NULL, &r, &err);
    if (rv != 0) {
        print_error("%s\n", err.msg);
    }
    check_ok(rv);
    return r;
}

/* Names that @text has in vain, each with a blank behind it. */
static void check_unused(const char *text, const struct property_rules *p, const char *want)
{
    char names[256] = "";
    const char *name;
    struct policy_rules *r = rules(text);
    for (size_t at = 0; (name = policy_rules_unused(r, p, &at)) != NULL;) {
        size_t n = strlen(names);
        snprintf(names + n, sizeof(names) - n, "%s ", name);
    }
    check_str(names, want);
    policy_rules_free(r);
}

static void names_that_nothing_asks_for_are_told(void **state)
{
    (void)state;
    struct property_rules *p = properties(
        "[.*]\ncreate = sellers\nread = @\nupdate = rule:buyers or role:x\ndelete = !\n", true);
    check_unused("delete_imagee: role:admin\ndelete_image: role:admin\nget_imag: '@'\n", NULL,
                 "delete_imagee get_imag ");
    check_unused("delete_image: role:x or not rule:mine\nmine: '!'\nadmin_api: role:y\n", NULL, "");
    check_unused("default: ''\nmanage_image_cache: role:admin\nadd_task: rule:default\n"
                 "get_metadef_namespace: rule:metadef_default\nmetadef_default: ''\n",
                 NULL, "");
    check_unused("sellers: role:s\nbuyers: role:b\n", p, "");
    check_unused("sellers: role:s\nbuyers: role:b\n", NULL, "sellers buyers ");
    check_str(policy_rules_unused(NULL, p, &(size_t){0}), NULL);
    property_rules_free(p);
}

static void properties_belong_to_roles(void **state)
{
    (void)state;
    struct property_rules *r =
        properties("# who\n[^x_owner_.*]\ncreate = admin,member\nread = @\nupdate = admin\n"
                   "delete = !\n[.*]\ncreate = @\nread = @\nupdate = @\ndelete = @\n",
                   false);
    struct caller member = caller(ROLE_MEMBER, "p"), reader = caller(ROLE_READER, "p");
    check(property_allowed(r, PROPERTY_CREATE, "x_owner_a", &member, NULL));
    check(!property_allowed(r, PROPERTY_CREATE, "x_owner_a", &reader, NULL));
    check(property_allowed(r, PROPERTY_READ, "x_owner_a", &reader, NULL));
    check(!property_allowed(r, PROPERTY_UPDATE, "x_owner_a", &member, NULL));
    check(!property_allowed(r, PROPERTY_DELETE, "x_owner_a", &member, NULL));
    check(property_allowed(r, PROPERTY_DELETE, "other", &reader, NULL));
    check(property_allowed(NULL, PROPERTY_DELETE, "x", &reader, NULL));
    property_rules_free(r);
    r = properties("[a]\ncreate=@\nread=@\nupdate=@\ndelete=@\n", false);
    check(property_allowed(r, PROPERTY_READ, "abc", &member, NULL));
    check(property_allowed(r, PROPERTY_READ, "ba", &member, NULL));
    check(!property_allowed(r, PROPERTY_READ, "zz", &member, NULL)); /* nobody's */
    property_rules_free(r);
}

static void comments_and_quotes_are_no_roles(void **state)
{
    (void)state;
    struct property_rules *r = properties("[.*]\r\ncreate = admin\r\nread = @\r\n"
                                          "update = admin   # not member\r\n"
                                          "delete = \"admin\", 'member'\r\n",
                                          false);
    struct caller member = caller(ROLE_MEMBER, "p"), admin = caller(ROLE_ADMIN, "p");
    check(!property_allowed(r, PROPERTY_UPDATE, "a", &member, NULL));
    check(property_allowed(r, PROPERTY_UPDATE, "a", &admin, NULL));
    check(property_allowed(r, PROPERTY_DELETE, "a", &admin, NULL));
    check(property_allowed(r, PROPERTY_DELETE, "a", &member, NULL));
    property_rules_free(r);
}

static void properties_belong_to_rules(void **state)
{
    (void)state;
    struct property_rules *r =
        properties("[secret]\ncreate = role:admin\nread = project_id:%(owner)s\n"
                   "update = @\ndelete = !\n",
                   true);
    struct caller member = caller(ROLE_MEMBER, "p"), other = caller(ROLE_MEMBER, "q");
    json_t *image = json_pack("{s:s}", "owner", "p");
    check(property_allowed(r, PROPERTY_READ, "secret", &member, image));
    check(!property_allowed(r, PROPERTY_READ, "secret", &other, image));
    check(!property_allowed(r, PROPERTY_CREATE, "secret", &member, image));
    json_decref(image);
    property_rules_free(r);
    static const char *const bad[] = {"create = @\n",
                                      "[a\n",
                                      "[]\ncreate = @\nread = @\nupdate = @\ndelete = @\n",
                                      "[a(]\n",
                                      "[a]\nread = @\n",
                                      "[a]\nfly = @\n",
                                      "[a]\nread @\n",
                                      "[a]\nread = @\nread = @\n"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct err err = {0};
        check_code(property_rules_parse(bad[i], strlen(bad[i]), false, NULL, &r, &err), TSR_EINVAL);
        check(err.msg[0] != 0);
    }
    property_rules_free(properties("[x_[a-z]{1,64}_[a-z]+_.*]\ncreate = @\nread = @\n"
                                   "update = @\ndelete = @\n",
                                   false));
}

TEST_MAIN(cmocka_unit_test(rules_say_what_they_say), cmocka_unit_test(a_file_may_be_yaml),
          cmocka_unit_test(quotes_and_comments_do_not_change_a_rule),
          cmocka_unit_test(a_rule_may_go_on_in_the_next_line),
          cmocka_unit_test(comments_and_quotes_are_no_roles),
          cmocka_unit_test(the_forms_of_yaml_mean_the_same),
          cmocka_unit_test(bad_files_are_refused_whole),
          cmocka_unit_test(the_policy_of_images_asks_the_rules_first),
          cmocka_unit_test(an_image_that_a_rule_hides_does_not_exist),
          cmocka_unit_test(a_role_on_a_domain_is_none_on_images),
          cmocka_unit_test(names_that_nothing_asks_for_are_told),
          cmocka_unit_test(properties_belong_to_roles),
          cmocka_unit_test(properties_belong_to_rules))
