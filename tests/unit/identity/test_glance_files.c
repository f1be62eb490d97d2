/* Rules that were written for Glance do the same here, or the operator gets a warning. */
#include "test.h"

#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/identity/rules.h"

static const struct caller admin = {.scope = SCOPE_PROJECT, .project_id = "p", .roles = ROLE_ADMIN};
static const struct caller member = {
    .scope = SCOPE_PROJECT, .project_id = "p", .roles = ROLE_MEMBER};

static struct policy_rules *policy_of(const char *text)
{
    struct policy_rules *rules = NULL;
    struct err err = {0};
    check_ok(policy_rules_parse(text, strlen(text), &rules, &err));
    return rules;
}

/* One section, in which @who may update. */
static struct property_rules *section_of(const char *expression, const char *who, bool policies,
                                         const struct policy_rules *policy)
{
    struct property_rules *rules = NULL;
    struct err err = {0};
    char text[400];
    (void)snprintf(text, sizeof(text), "[%s]\ncreate = @\nread = @\nupdate = %s\ndelete = !\n",
                   expression, who);
    check_ok(property_rules_parse(text, strlen(text), policies, policy, &rules, &err));
    return rules;
}

static void collect(void *arg, const char *sentence)
{
    check_ok(buf_printf(arg, "%s\n", sentence));
}

/* There is one warning, which has @words; or none if that is NULL. */
static void check_doubts(const struct policy_rules *policy, const struct property_rules *properties,
                         const char *words)
{
    struct buf said = {0};
    policy_rules_doubts(policy, collect, &said);
    property_rules_doubts(properties, collect, &said);
    const char *text = said.size > 0 ? (const char *)said.data : "";
    if (words == NULL ? said.size > 0
                      : strstr(text, words) == NULL || strcspn(text, "\n") != said.size - 1) {
        fail_msg("not \"%s\": %s", words != NULL ? words : "", text);
    }
    buf_free(&said);
}

static void expressions_that_are_found_within_a_name_are_named(void **state)
{
    (void)state;
    static const char *const floating[] = {"_secret$", "x_.*", "^a|b", "(^a|b)c", "^(a|b)|c",
                                           "[\\^]",    "\\^a", ".a",   "(?:a)",   "((^a)|b)"};
    static const char *const fixed[] = {"^x_.*",  "\\Ax",   ".*_secret",    ".+a",
                                        "^a|^b",  "^(a|b)", "(^a|^b)(c|d)", "(?:^a)",
                                        "^a[|]b", "^a\\|b", "(^(a|b)|^c)",  ".*(^a|b)"};
    for (size_t n = 0; n < array_len(floating); n++) {
        char advice[60];
        struct property_rules *rules = section_of(floating[n], "@", false, NULL);
        (void)snprintf(advice, sizeof(advice), "write [^(%s)]", floating[n]);
        check_doubts(NULL, rules, advice);
        property_rules_free(rules);
    }
    for (size_t n = 0; n < array_len(fixed); n++) {
        struct property_rules *rules = section_of(fixed[n], "@", false, NULL);
        check_doubts(NULL, rules, NULL);
        property_rules_free(rules);
    }
}

static void the_advice_finds_a_name_anywhere_or_at_its_beginning(void **state)
{
    (void)state;
    struct property_rules *rules = section_of(".*(^a|_secret$)", "@", false, NULL);
    check(property_allowed(rules, PROPERTY_READ, "db_secret", &member, NULL));
    check(property_allowed(rules, PROPERTY_READ, "ab", &member, NULL));
    check(!property_allowed(rules, PROPERTY_READ, "ba", &member, NULL));
    property_rules_free(rules);
    rules = section_of("^(a|_secret$)", "@", false, NULL);
    check(property_allowed(rules, PROPERTY_READ, "_secret", &member, NULL));
    check(!property_allowed(rules, PROPERTY_READ, "db_secret", &member, NULL));
    property_rules_free(rules);
}

static void lines_let_in_whom_they_let_in_there(void **state)
{
    (void)state;
    static const struct {
        const char *who;
        bool policies, admin, member;
        const char *warning;
    } rows[] = {
        {"admin,reader", false, true, false, NULL},
        {"admin,!", false, false, false, NULL},
        {"!, admin", false, false, false, NULL},
        {"@,!", false, false, false, NULL},
        {"context_is_admin", true, true, false, NULL},
        {"mine", true, false, true, NULL},
        {"default", true, true, true, NULL},
        {"service_api", true, true, false, NULL},
        {"context_is_admin or rule:mine", true, true, true, NULL},
        {"misspelt", true, false, false, "[.*] update: nobody passes rule:misspelt,"},
        {"", true, false, false, NULL},
        {"# nobody", true, false, false, NULL},
        {"Billing Member", false, false, false, NULL},
        {"admin member", false, false, false, "only commas separate roles"},
        {"admin, # and\n  member", false, true, true, NULL},
        {"%(who)s\nWho = member", false, false, true, NULL},
        {"not user_name:bob", true, true, true, "[.*] update: nobody passes user_name:bob,"},
    };
    struct policy_rules *policy = policy_of("mine: role:member\n");
    for (size_t n = 0; n < array_len(rows); n++) {
        struct property_rules *rules = section_of(".*", rows[n].who, rows[n].policies, policy);
        check_int(property_allowed(rules, PROPERTY_UPDATE, "x", &admin, NULL), rows[n].admin);
        check_int(property_allowed(rules, PROPERTY_UPDATE, "x", &member, NULL), rows[n].member);
        check_doubts(policy, rules, rows[n].warning);
        property_rules_free(rules);
    }
    policy_rules_free(policy);
}

static void administrators_need_no_policy_file(void **state)
{
    (void)state;
    struct property_rules *rules = section_of(".*", "context_is_admin", true, NULL);
    check(property_allowed(rules, PROPERTY_UPDATE, "x", &admin, NULL));
    check(!property_allowed(rules, PROPERTY_UPDATE, "x", &member, NULL));
    check_doubts(NULL, rules, NULL);
    property_rules_free(rules);
}

static void rules_that_do_less_than_in_glance_are_named(void **state)
{
    (void)state;
    static const struct {
        const char *file, *warning;
    } rows[] = {
        {"get_image: not project_name:guest", "get_image: nobody passes project_name:guest,"},
        {"get_image: role:admin or roles:x", "callers have no field roles"},
        {"get_image: false:%(protected)s", "callers have no field false"},
        {"get_image: False:%(protected)s and 0:%(min_ram)s and 'a':%(name)s", NULL},
        {"get_image: domain_id:d or system_scope:all or is_admin:True or tenant:%(owner)s", NULL},
        {"context_is_admin: role:Admin", NULL},
        {"context_is_admin: role:cloud_admin", NULL},
        {"context_is_admin: role:admin and user_id:%(x)s", "may exclude every administrator"},
        {"admin_api: role:cloud_admin", NULL},
    };
    for (size_t n = 0; n < array_len(rows); n++) {
        struct policy_rules *policy = policy_of(rows[n].file);
        check_doubts(policy, NULL, rows[n].warning);
        policy_rules_free(policy);
    }
}

static void a_rule_may_refer_to_those_in_glances_code(void **state)
{
    (void)state;
    static const struct {
        const char *file;
        int admin, member;
    } rows[] = {
        {"copy_image: rule:service_api", 1, 0},
        {"copy_image: rule:add_metadef_tag", 1, 0},
        {"copy_image: rule:get_task", 1, 1},
        {"copy_image: rule:get_task\ndefault: '!'", 0, 0},
        {"copy_image: rule:fetch_image_location\nservice_api: role:member and not role:admin", 0,
         1},
        {"get_image: rule:copy_image", -1, -1},
    };
    for (size_t n = 0; n < array_len(rows); n++) {
        struct policy_rules *policy = policy_of(rows[n].file);
        check_int(policy_rules_ask(policy, "copy_image", &admin, NULL), rows[n].admin);
        check_int(policy_rules_ask(policy, "copy_image", &member, NULL), rows[n].member);
        check_str(policy_rules_unused(policy, NULL, &(size_t){0}), NULL);
        policy_rules_free(policy);
    }
    static const char circle[] = "default: rule:get_task";
    struct policy_rules *policy = NULL;
    check_code(policy_rules_parse(circle, strlen(circle), &policy, NULL), TSR_EINVAL);
}

TEST_MAIN(cmocka_unit_test(a_rule_may_refer_to_those_in_glances_code),
          cmocka_unit_test(expressions_that_are_found_within_a_name_are_named),
          cmocka_unit_test(the_advice_finds_a_name_anywhere_or_at_its_beginning),
          cmocka_unit_test(lines_let_in_whom_they_let_in_there),
          cmocka_unit_test(administrators_need_no_policy_file),
          cmocka_unit_test(rules_that_do_less_than_in_glance_are_named))
