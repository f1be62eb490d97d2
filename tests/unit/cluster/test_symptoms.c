/* What hosts say of themselves, compared. */
#include "cluster/internal.h"
#include "test.h"

static const char *differs(const char *a, const char *b)
{
    static char name[64];
    json_t *left = json_parse(a, strlen(a)), *right = json_parse(b, strlen(b));
    const char *found = symptoms_setting_differs(left, right);
    (void)snprintf(name, sizeof(name), "%s", found != NULL ? found : "none");
    json_decref(left);
    json_decref(right);
    return name;
}

static void a_setting_that_differs_is_named(void **state)
{
    (void)state;
    check_str(differs("{}", "{}"), "none");
    check_str(differs("{\"a\":1,\"b\":2}", "{\"b\":2,\"a\":1}"), "none");
    check_str(differs("{\"a\":1,\"b\":2}", "{\"a\":1,\"b\":3}"), "b");
    check_str(differs("{\"a\":1}", "{}"), "a"); /* at its default on the other host */
    check_str(differs("{}", "{\"a\":1}"), "a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_setting_that_differs_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
