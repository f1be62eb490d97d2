/* Which versions may run beside this one. */
#include "tessera/base/assert.h"
#include "tessera/base/version.h"
#include "test.h"

static void versions_are_compared_by_their_numbers(void **state)
{
    (void)state;
    static const char *const too_old[] = {
        "0.1.0", "0.10.0", "1.0.0", "1.10.0", "2.0.0", "2.0.1", "2.0.0+git3001.1a2b3c4d"};
    static const char *const fit[] = {
        "2.1.0", "2.1.0+git3001.1a2b3c4d", "2.1.1", "2.10.0", "10.0.0", tsr_version};
    for (size_t i = 0; i < array_len(too_old); i++) {
        check(version_is_too_old(too_old[i]));
    }
    for (size_t i = 0; i < array_len(fit); i++) {
        check(!version_is_too_old(fit[i]));
    }
}

static void an_unknown_version_is_not_called_too_old(void **state)
{
    (void)state;
    check(!version_is_too_old(NULL));
    check(!version_is_too_old(""));
}

TEST_MAIN(cmocka_unit_test(versions_are_compared_by_their_numbers),
          cmocka_unit_test(an_unknown_version_is_not_called_too_old))
