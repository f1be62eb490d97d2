/* The expressions of protected properties mean what they mean in Glance, which is Python's. */
#include "test.h"

#include <string.h>

#include "tessera/identity/rules.h"

static struct property_rules *rules_of(const char *expression, struct err *err)
{
    struct property_rules *rules = NULL;
    char text[2200];
    (void)snprintf(text, sizeof(text),
                   "[%s]\ncreate = @\nread = @\nupdate = @\ndelete = @\n"
                   "[.*]\ncreate = !\nread = !\nupdate = !\ndelete = !\n",
                   expression);
    int rv = property_rules_parse(text, strlen(text), false, NULL, &rules, err);
    check((rv == 0) == (rules != NULL));
    return rules;
}

static void expressions_match_the_names_that_they_match_in_glance(void **state)
{
    (void)state;
    /* The names up to NULL match, and those behind it do not, as with Python's re.match. Classes of
     * POSIX, which Python lacks, work too. */
    static const struct {
        const char *expression, *names[8];
    } rows[] = {
        {"x_\\d+$", {"x_1", "x_42", NULL, "x_d", "x_"}},
        {"x_\\D$", {"x_d", NULL, "x_1"}},
        {"x_[\\d]$", {"x_7", NULL, "x_d", "x_\\"}},
        {"x_[\\w.]+$", {"x_a.b_9", NULL, "x_-", "x_\\"}},
        {"x[\\w-]+$", {"x-a", "x_b", NULL, "x.", "x\\"}},
        {"x[\\w.-]+$", {"x-a", "x.b", NULL, "x:", "x/"}},
        {"x[a\\-c]$", {"xa", "x-", "xc", NULL, "xb", "x\\"}},
        {"x[\\]a]$", {"x]", "xa", NULL, "x\\"}},
        {"x[]a]$", {"x]", "xa", NULL, "x["}},
        {"x[\\^]$", {"x^", NULL, "x\\", "xa"}},
        {"x[\\^\\-]$", {"x^", "x-", NULL, "x\\", "xa"}},
        {"x[^\\^\\-]$", {"xa", "x\\", NULL, "x^", "x-"}},
        {"x[\\.]$", {"x.", NULL, "x\\", "xa"}},
        {"x[[:digit:]-z]$", {"x5", "x-", "xz", NULL, "xa"}},
        {"(?:x|y)_a$", {"x_a", "y_a", NULL, "z_a"}},
        {"x_.*?_y\\Z", {"x_a_y", NULL, "x_a_yz"}},
        {"\\Ax\\.y", {"x.y", "x.yz", NULL, "x_y"}},
        {"x\\[\\]", {"x[]", NULL, "x"}},
    };
    static const struct caller caller;
    for (size_t n = 0; n < array_len(rows); n++) {
        struct err err = {0};
        struct property_rules *rules = rules_of(rows[n].expression, &err);
        check_str(err.msg, "");
        bool want = true;
        for (size_t i = 0; i < array_len(rows[n].names); i++) {
            const char *name = rows[n].names[i];
            if (name == NULL && !want) {
                break;
            }
            if (name == NULL) {
                want = false;
            } else if (property_allowed(rules, PROPERTY_READ, name, &caller, NULL) != want) {
                fail_msg("%s and %s: not as in Glance", rows[n].expression, name);
            }
        }
        property_rules_free(rules);
    }
}

static void what_has_no_equivalent_is_refused_by_name(void **state)
{
    (void)state;
    static const struct {
        const char *expression, *why;
    } rows[] = {{"x(?!y)", "(?!"}, {"(?i)x", "(?i"}, {"(x)\\1", "\\1"},    {"x\\n", "\\n"},
                {"[\\D]", "\\D"},  {"[a", "[a"},     {"[+-\\]]", "range"}, {"x\\", "x\\"}};
    for (size_t n = 0; n < array_len(rows); n++) {
        struct err err = {0};
        check(rules_of(rows[n].expression, &err) == NULL);
        check(strstr(err.msg, "line 1") != NULL);
        if (strstr(err.msg, rows[n].why) == NULL) {
            fail_msg("%s: %s", rows[n].expression, err.msg);
        }
    }
}

static void only_repeats_that_would_not_compile_in_time_are_refused(void **state)
{
    (void)state;
    static const char *const endless[] = {"a*+++++",        "x((((((?:a*))+)+)+)+)+y",
                                          "(a|)+++++",      "(||||||||)+++",
                                          "((a*|b*)*){12}", "(a?){1,}{1,}{1,}++"};
    static const char *const quick[] = {"(a*)+",       "a*+++",      "a++++++++",
                                        "(a*|b*){20}", "(a?){100}*", "^x_(.*|[a-z]*_?)+$",
                                        "[*+++++]",    "a*\\+++++"};
    struct err err = {0};
    for (size_t i = 0; i < array_len(endless); i++) {
        check(rules_of(endless[i], &err) == NULL);
        check(strstr(err.msg, "a part that may be empty") != NULL);
    }
    for (size_t i = 0; i < array_len(quick); i++) {
        struct property_rules *rules = rules_of(quick[i], &err);
        check_str(rules != NULL ? "" : err.msg, "");
        property_rules_free(rules);
    }
}

static void a_class_whose_name_exceeds_the_room_for_a_set_is_refused(void **state)
{
    (void)state;
    for (int length = 1020; length < 2000; length++) {
        char expression[2048];
        struct err err = {0};
        (void)snprintf(expression, sizeof(expression), "[[:%0*d:]]", length, 0);
        check(rules_of(expression, &err) == NULL);
        check(strstr(err.msg, "is too long") != NULL);
    }
}

TEST_MAIN(cmocka_unit_test(a_class_whose_name_exceeds_the_room_for_a_set_is_refused),
          cmocka_unit_test(only_repeats_that_would_not_compile_in_time_are_refused),
          cmocka_unit_test(expressions_match_the_names_that_they_match_in_glance),
          cmocka_unit_test(what_has_no_equivalent_is_refused_by_name))
