/* How long the memory of a request lives. */
#include "api/request.h"

#include <stdlib.h>

#include "test.h"

static struct api api;
static struct api_route route = {.method = HTTP_METHOD_GET, .pattern = "/health"};

static struct api_req *request_for(api_fn handler)
{
    struct api_req *r = calloc(1, sizeof(*r));
    check(r != NULL);
    route.fn = handler;
    *r = (struct api_req){.api = &api, .o = &api.o, .route = &route, .refs = 1};
    check_ok(http_params_parse("listing=abc", &r->params));
    api.live++;
    return r;
}

static void reply_and_read_on(struct api_req *r)
{
    api_replied(r);
    check(api_busy(&api));
    check_str(api_param(r, "listing"), "abc");
}

static void a_request_outlives_its_reply_until_the_handler_returns(void **state)
{
    (void)state;
    api_run_handler(request_for(reply_and_read_on));
    check(!api_busy(&api));
}

static void a_request_that_waits_for_a_service_outlives_its_handler(void **state)
{
    (void)state;
    struct api_req *r = request_for(api_hold);
    api_run_handler(r);
    check(!api_release(r));
    check(api_busy(&api));
    api_replied(r);
    check(!api_busy(&api));
}

TEST_MAIN(cmocka_unit_test(a_request_outlives_its_reply_until_the_handler_returns),
          cmocka_unit_test(a_request_that_waits_for_a_service_outlives_its_handler))
