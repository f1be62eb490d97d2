/* Memory runs out at each allocation while rules are read: they are refused as a whole, or they are
 * complete. Half of the rules would open what an operator has closed. Protected properties are left
 * out, because regcomp of the C library frees memory twice then. */
#include <stdlib.h>

#include "heap.h"
#include "identity/access.h"
#include "identity/rule.h"
#include "test.h"

static const struct caller caller = {
    .user_id = "ann", .scope = SCOPE_PROJECT, .project_id = "p1", .roles = ROLE_MEMBER};

static bool unnamed(const void *arg, const char *name, const struct caller *who,
                    const json_t *image)
{
    (void)arg, (void)name, (void)who, (void)image;
    return false;
}

static int one_rule(struct err *err)
{
    struct rule_tree tree = {0};
    int rv = rule_parse("role:member and not (user_id:bob or 'x':%(owner)s)", &tree, err);
    if (rv == 0) {
        (void)heap_ok();
        check(rule_ask(&tree, unnamed, NULL, &caller, NULL));
        rule_free(&tree);
    }
    return rv;
}

static int policies(struct err *err)
{
    static const char text[] = "\"get_image\": \"rule:own\"\n\"own\": \"user_id:bob\"\n"
                               "add_image: role:member and user_id:ann\n";
    struct policy_rules *rules = NULL;
    int rv = policy_rules_parse(text, sizeof(text) - 1, &rules, err);
    if (rv == 0) {
        (void)heap_ok();
        check_int(policy_rules_ask(rules, "get_image", &caller, NULL), 0);
        check_int(policy_rules_ask(rules, "add_image", &caller, NULL), 1);
        check_int(policy_rules_ask(rules, "delete_image", &caller, NULL), -1);
        policy_rules_free(rules);
    }
    return rv;
}

static int protections(struct err *err)
{
    static const char text[] = "[_secret$]\ncreate = !\nread = @\nupdate = !\ndelete = !\n";
    struct property_rules *rules = NULL;
    int rv = property_rules_parse(text, sizeof(text) - 1, false, NULL, &rules, err);
    property_rules_free(rules);
    return rv;
}

static json_t *credential;

static int access_rules(struct err *err)
{
    struct access_rules rules = {0};
    int rv = access_rules_parse(credential, &rules, err);
    if (rv == 0) {
        (void)heap_ok();
        check(access_rules_allow(&rules, "image", "GET", "/v2/images/1"));
        check(!access_rules_allow(&rules, "image", "DELETE", "/v2/images/1"));
    }
    access_rules_free(&rules);
    return rv;
}

static void rules_are_whole_or_refused(void **state)
{
    (void)state;
    static int (*const reads[])(struct err *) = {one_rule, policies, protections, access_rules};
    if (!heap_can_fail()) {
        skip();
    }
    credential = json_pack("{s:[{s:s,s:s,s:s},{s:s,s:s,s:s}]}", "access_rules", "service", "image",
                           "method", "GET", "path", "/v2/images/*", "service", "image", "method",
                           "PUT", "path", "/v2/images/**");
    for (size_t i = 0; i < 2 * array_len(reads); i++) {
        unsigned refused = 0;
        bool hit = true;
        for (unsigned n = 0; hit; n++) {
            struct err err = {0};
            heap_fail(n, i % 2 == 1);
            int rv = reads[i / 2](&err);
            hit = heap_ok();
            check_code(rv, hit ? TSR_ENOMEM : 0);
            refused += hit;
        }
        check(refused > 3);
    }
    json_decref(credential);
}

int main(void)
{
    heap_spare_libraries();
    const struct CMUnitTest tests[] = {cmocka_unit_test(rules_are_whole_or_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
