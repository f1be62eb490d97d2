/* One call of the metadata store fails while an operator orders something: what is answered as done
 * was done. */
#include "service.h"

static const struct {
    const char *method, *args, *op; /* the command that carries it out */
} orders[] = {
    {"host.drain", "{'host':'host2'}", "host.update"},
    {"host.maintenance", "{'host':'host2','maintenance':true}", "host.update"},
    {"host.name", "{'host':'host1','name':'other'}", "host.update"},
    {"setting.put", "{'name':'replicas','value':2}", "setting.put"},
    {"scrub.start", "{}", "dir.put"},
    {"image.replicas", "{'id':'00000000-0000-4000-8000-000000000001','replicas':1}",
     "image.replicas"},
    {"token.create", "{}", "dir.put"},
    {"endpoint.move", "{'host':'host2'}", "endpoint.grant"},
    {"orphans.remove", "{}", NULL},
    {"host.drain.show", "{'host':'host2'}", NULL},
    {"host.stop_check", "{'host':'host2'}", NULL},
    {"rebalance.show", "{}", NULL},
    {"job.list", "{}", NULL},
    {"setting.list", "{}", NULL},
    {"cert.list", "{}", NULL},
};

static void begin(void)
{
    service_open(4, 3);
    w.o.replicas = 2;
    cluster_reconfigure(w.c, &w.o);
    image_on(1, 10, "[1,3]");
    passes(1000);
    w.store_fails = true;
    json_array_clear(w.commands);
}

static void what_is_answered_as_done_was_done(void **state)
{
    (void)state;
    unsigned failed = 0;
    for (size_t i = 0; i < array_len(orders); i++) {
        bool more = true;
        begin();
        for (unsigned after = 1; more && after < 12; after++) {
            unsigned before = orders[i].op != NULL ? applied(orders[i].op) : 0;
            (void)kv_mem_fail_after(w.s.kv, after);
            ask(orders[i].method, "%s", orders[i].args);
            int code = answered(9000);
            more = kv_mem_failed(w.s.kv);
            (void)kv_mem_fail_after(w.s.kv, 0);
            if (code == 0 && orders[i].op != NULL) {
                check_int(applied(orders[i].op), before + 1);
                more = false;
            }
            failed += code != 0;
        }
        service_close();
    }
    check(failed > 20);
}

static void hosts_that_cannot_be_read_are_not_absent(void **state)
{
    static const char *const calls[][2] = {
        {"host.drain.show", "{'host':'host2'}"},
        {"host.name", "{'host':'host1','name':'host1'}"},
        {"host.role", "{'host':'host2','role':'image'}"},
        {"host.remove", "{'host':'host2'}"},
        {"job.change", "{'id':'scrub-2','action':'pause'}"},
        {"image.replicas", "{'id':'00000000-0000-4000-8000-000000000001','replicas':2}"},
    };
    (void)state;
    for (size_t i = 0; i < array_len(calls); i++) {
        unsigned unreadable = 0;
        begin();
        for (unsigned after = 1; after < 12; after++) {
            (void)kv_mem_fail_after(w.s.kv, after);
            ask(calls[i][0], "%s", calls[i][1]);
            int code = answered(9000);
            (void)kv_mem_fail_after(w.s.kv, 0);
            check(code != TSR_ENOENT && code != TSR_EINVAL);
            unreadable +=
                code != 0 && strcmp(last.why, "the records of the hosts cannot be read") == 0;
        }
        check(unreadable > 0);
        service_close();
    }
}

TEST_MAIN(cmocka_unit_test(what_is_answered_as_done_was_done),
          cmocka_unit_test(hosts_that_cannot_be_read_are_not_absent))
