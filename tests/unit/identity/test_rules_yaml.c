/* A policy file in YAML gives the rules that were written into it, or the line of its mistake. */
#include "test.h"

#include <stdlib.h>

#include "identity/rules_yaml.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

static int note(void *arg, const char *name, const char *rule, struct err *err)
{
    (void)err;
    return buf_printf(arg, "%s=%s\n", name, rule);
}

static void check_rules(const char *file, const char *want)
{
    buf_auto_t got = {0};
    struct err err = {0};
    int rv = rules_yaml_read(&(struct rules_sink){note, &got}, file, &err);
    const char *rules = got.size > 0 ? got.data : "";
    if (rv != 0 || strcmp(rules, want) != 0) {
        fail_msg("%s\ngives:\n%s%s", file, rules, err.msg);
    }
}

#define PICK(choices, seed) ((size_t)rand_r(seed) % array_len(choices))

static void each_spelling_of_a_rule_gives_that_rule(void **state)
{
    (void)state;
    static const char *const heads[] = {"", "---\n", "# ours\n\n", "%YAML 1.1\n--- # ours\n"};
    static const char *const indents[] = {"", "  "};
    static const char *const quotes[][2] = {{"", ""}, {"\"", "\""}, {"'", " '"}, {"“", "”"}};
    static const char *const colons[] = {": ", " :  ", ":\n    ", ": # why\n    "};
    static const char *const ends[] = {"\n", " \n\n", " # not: this\n", "\n# a: '@'\n"};
    static const char *const rules[][2] = {
        {"role:a", "role:a"},
        {"‘role:a’", "role:a"},
        {"role:a\n    or role:b#c", "role:a or role:b#c"},
        {"\"role:a\\\n    \\ or role:b\"", "role:a or role:b"},
        {"'''x'':%(name)s'", "'x':%(name)s"},
        {"'@'", "@"},
        {"\"\"", ""},
        {"", ""}, /* everybody, as in Glance */
        {"'!'", "!"},
        {"!", "!"}, /* to YAML a tag before an empty text, which would be everybody */
        {"! or role:a", "! or role:a"},
    };
    for (unsigned round = 0; round < 5000; round++) {
        unsigned seed = round;
        buf_auto_t file = {0}, want = {0};
        const char *indent = indents[PICK(indents, &seed)];
        check_ok(buf_printf(&file, "%s# rules\n", heads[PICK(heads, &seed)]));
        for (int n = rand_r(&seed) % 4; n > 0; n--) {
            const char *const *quote = quotes[PICK(quotes, &seed)];
            const char *const *rule = rules[PICK(rules, &seed)];
            check_ok(buf_printf(&file, "%s%sr:%d%s%s%s", indent, quote[0], n, quote[1],
                                colons[PICK(colons, &seed)], rule[0]));
            check_ok(buf_append_str(&file, ends[PICK(ends, &seed)]));
            check_ok(buf_printf(&want, "r:%d=%s\n", n, rule[1]));
        }
        check_rules(file.data, want.size > 0 ? want.data : "");
    }
}

static void a_bare_exclamation_mark_stays_one_through_an_alias(void **state)
{
    (void)state;
    check_rules("a: &nobody !\nb: *nobody", "a=!\nb=!\n");
    check_rules("a: !", "a=!\n");
}

static void what_only_looks_like_yaml_is_refused_with_line_and_correction(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        {"a: role:x\nö: @\n", "line 2: ", "write \"@\" in quotes"},
        {"a: 'role:x'\n\tb: role:y\n", "line 2: ", "not tabs"},
        {"a: role:x\n\tb: role:y\n", "line ", "not tabs"},
        {"a: role:x\n  b: role:y\n", "line 2: ", "indent all names alike"},
        {"a: 'role:x'\n  b: role:y\n", "line 2: ", "indent all names alike"},
        {"a:\n  b: role:y\n", "line 1: ", "indent all names alike"},
        {"a: role:x\n\"b\":\"role:y\"\n", "line 2: ", "invalid YAML"},
        {"a: role:x\nb: \"role:y\n\n", "line 2: ", "quoted scalar"},
        {"a: role:x\n\n# \033\n", "line 3: ", "control characters"},
        {"a: role:x\nb: !role:y\n", "line 2: ", "needs quotes"},
        {"a: ! ''\n", "line 1: ", "needs quotes"},
        {"a: !!null\n", "line 1: ", "needs quotes"},
        {"“a: role:x\n", "line 1: ", "straight quotes"},
    };
    for (size_t n = 0; n < array_len(rows); n++) {
        buf_auto_t got = {0};
        struct err err = {0};
        int rv = rules_yaml_read(&(struct rules_sink){note, &got}, rows[n][0], &err);
        if (rv != TSR_EINVAL || strstr(err.msg, rows[n][1]) != err.msg ||
            strstr(err.msg, rows[n][2]) == NULL) {
            fail_msg("%s\ngives: %s", rows[n][0], err.msg);
        }
    }
}

TEST_MAIN(cmocka_unit_test(each_spelling_of_a_rule_gives_that_rule),
          cmocka_unit_test(a_bare_exclamation_mark_stays_one_through_an_alias),
          cmocka_unit_test(what_only_looks_like_yaml_is_refused_with_line_and_correction))
