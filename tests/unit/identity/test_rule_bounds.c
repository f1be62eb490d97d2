/* Each limit of the operator's files: what is as large as it may be works, and one more is refused
 * with a reason. */
#include "test.h"

#include <stdlib.h>

#include "identity/rule.h"

static char text[1 << 20];
static size_t used;

static void begin(void)
{
    used = 0;
    text[0] = '\0';
}

static void add(const char *part, size_t times)
{
    size_t size = strlen(part);
    check(used + size * times < sizeof(text));
    for (size_t i = 0; i < times; i++) {
        memcpy(text + used, part, size + 1);
        used += size;
    }
}

static bool is_refused(int rv, const struct err *err)
{
    if (rv != 0) {
        check_code(rv, TSR_EINVAL);
        check(err->msg[0] != '\0');
    }
    return rv != 0;
}

static bool rule_refused(void)
{
    struct rule_tree tree;
    struct err err = {0};
    int rv = rule_parse(text, &tree, &err);
    if (rv == 0) {
        rule_free(&tree);
    }
    return is_refused(rv, &err);
}

static bool policy_refused(void)
{
    struct policy_rules *r = NULL;
    struct err err = {0};
    int rv = policy_rules_parse(text, used, &r, &err);
    policy_rules_free(r);
    return is_refused(rv, &err);
}

static bool properties_refused(void)
{
    struct property_rules *r = NULL;
    struct err err = {0};
    int rv = property_rules_parse(text, used, false, NULL, &r, &err);
    property_rules_free(r);
    return is_refused(rv, &err);
}

/* --- one rule -----------------------------------------------------------------------------------
 */

static void a_rule_may_be_so_long_so_wide_and_so_deep(void **state)
{
    (void)state;
    for (size_t more = 0; more < 2; more++) {
        begin();
        add("role:", 1);
        add("x", RULE_TEXT_MAX - 5 + more);
        check_int(rule_refused(), more != 0);
        begin(); /* each check and each word between them is a node */
        add("not ", 1 + more);
        add("role:a", 1);
        add(" or role:a", RULE_NODES_MAX / 2 - 1);
        check_int(rule_refused(), more != 0);
        begin();
        add("(", RULE_DEPTH_MAX - 1 + more);
        add("role:a", 1);
        add(")", RULE_DEPTH_MAX - 1 + more);
        check_int(rule_refused(), more != 0);
        begin();
        add("not ", RULE_DEPTH_MAX - 1 + more);
        add("@", 1);
        check_int(rule_refused(), more != 0);
    }
}

/* What `x: 'TEXT':%(p)s` says of an image whose property p is TEXT, with @size bytes. */
static int literal_holds(size_t size, bool quoted_too)
{
    struct policy_rules *r = NULL;
    struct err err = {0};
    struct caller c = {.scope = SCOPE_PROJECT};
    begin();
    add("x: \"'", 1);
    add("v", size);
    add("':", 1);
    if (quoted_too) {
        add("'", 1);
        add("v", size);
        add("'\"\n", 1);
    } else {
        add("%(p)s\"\n", 1);
    }
    check_ok(policy_rules_parse(text, used, &r, &err));
    begin();
    add("v", size);
    json_t *image = json_pack("{s:{s:s}}", "props", "p", text);
    int says = policy_rules_ask(r, "x", &c, image);
    json_decref(image);
    policy_rules_free(r);
    return says;
}

static void texts_up_to_255_bytes_are_compared(void **state)
{
    (void)state;
    static const struct {
        size_t size;
        int holds;
    } rows[] = {{0, 1}, {1, 1}, {2, 1}, {254, 1}, {255, 1}, {256, 0}, {257, 0}, {1000, 0}};
    for (size_t i = 0; i < array_len(rows); i++) {
        check_int(literal_holds(rows[i].size, false), rows[i].holds);
        check_int(literal_holds(rows[i].size, true), rows[i].holds);
    }
}

/* --- files of rules -----------------------------------------------------------------------------
 */

static void a_file_has_up_to_512_rules(void **state)
{
    (void)state;
    for (unsigned count = 511; count <= 513; count++) {
        char line[32];
        begin();
        for (unsigned i = 0; i < count; i++) {
            snprintf(line, sizeof(line), "r%u: '@'\n", i);
            add(line, 1);
        }
        check_int(policy_refused(), count > 512);
    }
}

/* What a second line is, by its form and how far it is indented. */
static void a_line_continues_a_rule_or_begins_one(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        int indented, flush; /* what `b` says then; -1: there is no b, -2: the file is refused */
    } rows[] = {
        {"b: '!'", -2, 0},
        {"b:", -2, 1},
        {"'b': '!'", -2, 0},
        {"\"b\":", -2, 1},
        {"or role:y", -1, -2},
        {"# b: '!'", -1, -1},
        {"b: \"role:x\" # y", -2, 0},
        {"and not role:b:c", -1, -2},
        {"b", -2, -2},
    };
    struct caller c = {.scope = SCOPE_PROJECT};
    for (size_t i = 0; i < array_len(rows); i++) {
        for (int indent = 0; indent < 4; indent++) {
            struct policy_rules *r = NULL;
            struct err err = {0};
            int want = indent > 0 ? rows[i].indented : rows[i].flush;
            begin();
            add("a: role:x\n", 1);
            add(" ", (size_t)indent);
            add(rows[i].line, 1);
            add("\nc: '@'\n", 1);
            int rv = policy_rules_parse(text, used, &r, &err);
            if ((rv != 0) != (want == -2)) {
                fail_msg("%s: %s", text, err.msg);
            }
            if (rv == 0) {
                check_int(policy_rules_ask(r, "b", &c, NULL), want);
                check_int(policy_rules_ask(r, "c", &c, NULL), 1);
            }
            policy_rules_free(r);
        }
    }
}

/* --- protected properties -----------------------------------------------------------------------
 */

static const char whole[] = "create = @\nread = @\nupdate = @\ndelete = @\n";

static void protected_properties_have_limits_too(void **state)
{
    (void)state;
    for (size_t more = 0; more < 2; more++) {
        begin();
        for (size_t i = 0; i < 128 + more; i++) {
            add("[a]\n", 1);
            add(whole, 1);
        }
        check_int(properties_refused(), more != 0);
        begin();
        add("[a]\n", 1);
        add(whole, 1);
        add("#", 2047 + more);
        add("\n", 1);
        check_int(properties_refused(), more != 0);
    }
}

/* The operator looks for it in an editor. */
static void the_line_of_a_mistake_is_named(void **state)
{
    (void)state;
    static const struct {
        const char *text, *line;
    } policies[] = {{"x: (", "line 1: "},
                    {"# a\n\na: role:b\nx: (", "line 4: "},
                    {"a: role:b or\n  role:c\nx: (\n  role:d", "line 3: "}},
      properties[] = {{"x", "line 1: "},
                      {"# a\n; b\n\n[a]\ncreate = @\nx", "line 6: "},
                      {"[a]\ncreate = @\ncreate = @\n", "line 3: "}};
    for (size_t i = 0; i < array_len(policies); i++) {
        struct policy_rules *r = NULL;
        struct property_rules *p = NULL;
        struct err err = {0};
        check_code(policy_rules_parse(policies[i].text, strlen(policies[i].text), &r, &err),
                   TSR_EINVAL);
        check(strncmp(err.msg, policies[i].line, 8) == 0);
        check_code(property_rules_parse(properties[i].text, strlen(properties[i].text), false, NULL,
                                        &p, &err),
                   TSR_EINVAL);
        check(strncmp(err.msg, properties[i].line, 8) == 0);
    }
}

TEST_MAIN(cmocka_unit_test(the_line_of_a_mistake_is_named),
          cmocka_unit_test(a_rule_may_be_so_long_so_wide_and_so_deep),
          cmocka_unit_test(texts_up_to_255_bytes_are_compared),
          cmocka_unit_test(a_file_has_up_to_512_rules),
          cmocka_unit_test(a_line_continues_a_rule_or_begins_one),
          cmocka_unit_test(protected_properties_have_limits_too))
