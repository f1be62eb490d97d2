/* A reload reaches the API whole: what was left out would count only after the next start, and
 * nothing would say so. */
#include <string.h>

#include "tessera/api.h"
#include "test.h"

static void each_setting_that_can_change_is_taken_over(void **state)
{
    (void)state;
    const struct api_options none = {0};
    struct api_options given;
    struct api *api = NULL;
    check_ok(api_new(&none, &api));
    const struct api_options *now = (const struct api_options *)(const void *)api; /* its start */
    memset(&given, 1, sizeof(given));
    api_reconfigure(api, &given);
#define taken(field) check(memcmp(&now->field, &given.field, sizeof(given.field)) == 0)
    taken(public_endpoint);
    taken(internal_endpoint);
    taken(region);
    taken(cors_origins);
    taken(ui);
    taken(own_authority);
    taken(trusted_proxies);
    taken(rules);
    taken(properties);
    taken(public_in_domain);
    taken(json_body_max);
    taken(limit_default);
    taken(limit_max);
    taken(stale.reads.max_ms);
    taken(stale.rights.max_ms);
    taken(read_local);
    check(now->loop == NULL && now->meta == NULL && now->self == 0); /* these stay */
    api_free(api);
}

TEST_MAIN(cmocka_unit_test(each_setting_that_can_change_is_taken_over))
