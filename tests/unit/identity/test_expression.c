/* The expressions of protected properties mean what they mean in Glance, which is Python's. */
#include "test.h"

#include <stdlib.h>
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
    /* The names up to NULL match, and those behind it do not, as with Python's re.search. Classes
     * of POSIX, which Python lacks, work too. */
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
        {"x[[:digit:]z]$", {"x5", "xz", NULL, "xa"}},
        {"_secret$", {"db_secret", "_secret", "db_secret\n", NULL, "db_secrets"}},
        {"^billing_\\w+$", {"billing_größe", "billing_цена", NULL, "billing_€", "x_billing_a"}},
        {"^x.$", {"xö", "x🐧", NULL, "xab"}},
        {"(?i)^größe", {"GRÖßE", NULL, "grosse"}},
        {"^(?!os_)", {"x_os_", NULL, "os_distro"}},
        {"^(?P<a>.)(?P=a)\\1", {"aaa", NULL, "aab"}},
        {"^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$",
         {"0f8fad5b-d9cb-469f-a165-70867728950e", NULL, "0f8fad5b-d9cb-469f-a165-7086"}},
        {"^a{,2}b{,}$", {"", "aa", "abbb", NULL, "aaa", "a{,2}b{,}"}},
        {"^[]{,}]\\{,2}$", {"]{,2}", ",{,2}", NULL, "0{,2}"}},
        {"^a\\\\Z", {"a\\Z", NULL, "a\\z"}},
        {"(?:x|y)_a$", {"x_a", "y_a", NULL, "z_a"}},
        {"x_.*?_y\\Z", {"x_a_y", NULL, "x_a_yz", "x_a_y\n"}},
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

static void a_malformed_expression_is_refused_with_the_reason(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"[a", "missing terminating ]"},
        {"x\\", "\\ at end of pattern"},
        {"a)|(b", "unmatched closing parenthesis"},
        {"a*++++;*+)+++", "quantifier does not follow a repeatable item"},
        {"((a{999}){999}){999}", "too large"},
        {"\\C", "\\C is disabled"},
    };
    for (size_t n = 0; n < array_len(rows); n++) {
        struct err err = {0};
        check(rules_of(rows[n][0], &err) == NULL);
        check(strstr(err.msg, "line 1") != NULL);
        if (strstr(err.msg, rows[n][1]) == NULL) {
            fail_msg("%s: %s", rows[n][0], err.msg);
        }
    }
}

static void a_search_that_gives_up_denies(void **state)
{
    (void)state;
    static const char text[] = "[^(a+)+$] # hours\ncreate = @\nread = @\nupdate = @\ndelete = @\n"
                               "[.*]\ncreate = @\nread = @\nupdate = @\ndelete = @\n";
    static const struct caller caller;
    struct property_rules *rules = NULL;
    char name[256] = "";
    check_ok(property_rules_parse(text, strlen(text), false, NULL, &rules, NULL));
    memset(name, 'a', 255);
    check(property_allowed(rules, PROPERTY_READ, name, &caller, NULL));
    name[254] = '-';
    check(!property_allowed(rules, PROPERTY_READ, name, &caller, NULL));
    check(property_allowed(rules, PROPERTY_READ, "aaa-", &caller, NULL));
    check(!property_allowed(rules, PROPERTY_READ, "gr\xfcn", &caller, NULL));
    property_rules_free(rules);
}

/* With names of up to 255 characters, which is the most that a property has. */
static void a_word_is_found_wherever_it_is(void **state)
{
    (void)state;
    static const char *const expressions[] = {"ö_b", ".*ö_b.*", "^\\w*ö_b"};
    static const char *const letters[] = {"a", "b", "_", "ö"};
    static const struct caller caller;
    for (unsigned round = 0; round < 600; round++) {
        unsigned seed = round;
        char name[2 * 255 + 1] = "", *end = name;
        for (int n = rand_r(&seed) % 256; n > 0; n--) {
            end = stpcpy(end, letters[rand_r(&seed) % 4]);
        }
        struct property_rules *rules = rules_of(expressions[round % 3], NULL);
        check_int(property_allowed(rules, PROPERTY_READ, name, &caller, NULL),
                  strstr(name, "ö_b") != NULL);
        property_rules_free(rules);
    }
}

TEST_MAIN(cmocka_unit_test(expressions_match_the_names_that_they_match_in_glance),
          cmocka_unit_test(a_malformed_expression_is_refused_with_the_reason),
          cmocka_unit_test(a_search_that_gives_up_denies),
          cmocka_unit_test(a_word_is_found_wherever_it_is))
