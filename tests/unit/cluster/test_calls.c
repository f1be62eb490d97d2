/* Calls that reach the cluster service from another thread. */
#include "service.h"

static void a_call_keeps_no_part_of_its_arguments(void **state)
{
    (void)state;
    service_open(3, 3);
    json_t *name = json_string("host2");
    struct asked asked = {.call = {.loop = w.loop,
                                   .method = "host.drain.show",
                                   .args = json_pack("{s:O}", "host", name),
                                   .cb = asked_cb,
                                   .arg = &asked}};
    cluster_call(w.c, &asked.call);
    check_int(name->refcount, 1);
    json_decref(name);
    passes(3000);
    check(asked.done);
    check_ok(asked.status);
    json_decref(asked.result);
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_call_keeps_no_part_of_its_arguments))
