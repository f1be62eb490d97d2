/* What hosts say of themselves, compared. */
#include "cluster/internal.h"
#include "test.h"
#include "cluster/status/symptoms.h"

static const char *differs(const char *a, const char *b)
{
    static char name[64];
    json_t *left = json_parse(a, strlen(a)), *right = json_parse(b, strlen(b));
    json_auto_t *found = symptoms_differing_settings(left, right);
    name[json_dumpb(found, name, sizeof(name) - 1, JSON_COMPACT)] = '\0';
    json_decref(left);
    json_decref(right);
    return name;
}

static void a_setting_that_differs_is_named(void **state)
{
    (void)state;
    check_str(differs("{\"a\":1,\"b\":2}", "{\"b\":3,\"c\":1}"), "[\"a\",\"b\",\"c\"]");
    check_str(differs("{}", "{}"), "[]");
    check_str(differs("{\"a\":1,\"b\":2}", "{\"b\":2,\"a\":1}"), "[]");
    check_str(differs("{\"a\":1,\"b\":2}", "{\"a\":1,\"b\":3}"), "[\"b\"]");
    check_str(differs("{\"a\":1}", "{}"), "[\"a\"]"); /* at its default on the other host */
    check_str(differs("{}", "{\"a\":1}"), "[\"a\"]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_setting_that_differs_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
