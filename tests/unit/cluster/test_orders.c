/* Orders for hosts and for evening them out: what each writes into the records, that an order which
 * changes nothing writes nothing, and the numbers that operators decide by. */
#include "service.h"

/* What the last order set in the host's record, without times. */
static const char *last_set(void)
{
    static const char *const times[] = {"drain_since", "maintenance_since"};
    static char text[256];
    json_t *set = json_deep_copy(json_obj(command("host.update"), "set"));
    for (size_t i = 0; i < array_len(times); i++) {
        int64_t at = json_int(set, times[i], loop_wall_us(w.loop));
        check(llabs(at - loop_wall_us(w.loop)) < 1000000);
        (void)json_object_del(set, times[i]);
    }
    char *have = json_text(set, NULL);
    snprintf(text, sizeof(text), "%s", have);
    free(have);
    json_decref(set);
    return text;
}

static void open_with_two_replicas(unsigned hosts)
{
    service_open(hosts, 3);
    w.o.replicas = 2;
    cluster_reconfigure(w.c, &w.o);
}

static void an_order_is_written_once(void **state)
{
    (void)state;
    static const struct {
        const char *method, *args, *set; /* NULL: nothing is written */
    } rows[] = {
        {"host.maintenance", "{'host':'host2'}", "{\"maintenance\":true}"},
        {"host.maintenance", "{'host':'host2','maintenance':true}", NULL},
        {"host.maintenance", "{'host':'host2','maintenance':false}", "{\"maintenance\":false}"},
        {"host.maintenance", "{'host':'host2','maintenance':false}", NULL},
        {"host.drain", "{'host':'host3','drain':false}", NULL},
        {"host.drain", "{'host':'host3','who':{'user':'ann','host':1}}",
         "{\"drain\":true,\"drain_by\":\"ann\",\"drain_bytes\":10485760,\"drain_paused\":false}"},
        {"host.drain", "{'host':'host3'}", NULL},
        {"job.change", "{'id':'drain-3','action':'pause'}",
         "{\"drain\":false,\"drain_paused\":true}"},
        {"job.change", "{'id':'drain-3','action':'pause'}", NULL},
        {"job.change", "{'id':'drain-3','action':'resume'}",
         "{\"drain\":true,\"drain_paused\":false}"}, /* whoever began it did */
        {"job.change", "{'id':'drain-3','action':'pause'}",
         "{\"drain\":false,\"drain_paused\":true}"},
        {"host.drain", "{'host':'host3','drain':false}",
         "{\"drain\":false,\"drain_paused\":false}"},
        {"host.drain", "{'host':'host3','drain':false}", NULL},
    };
    open_with_two_replicas(4);
    image_on(1, 10, "[3,1]");
    for (size_t i = 0; i < array_len(rows); i++) {
        unsigned before = applied("host.update");
        ask(rows[i].method, "%s", rows[i].args);
        check_ok(answered(9000));
        check_int(applied("host.update"), before + (rows[i].set != NULL));
        if (rows[i].set != NULL) {
            check_str(last_set(), rows[i].set);
        }
    }
    service_close();
}

/* A user, or else the host at which somebody typed it. */
static void an_order_says_who_gave_it(void **state)
{
    (void)state;
    static const char *const rows[][2] = {{"{'user':'ann','host':2}", "ann"},
                                          {"{'host':2}", "host2"},
                                          {"{'host':2,'host_name':'far'}", "far"},
                                          {"{'host':9}", NULL},
                                          {"null", NULL}};
    open_with_two_replicas(4);
    for (size_t i = 0; i < array_len(rows); i++) {
        ask("host.drain", "{'host':'host3','who':%s}", rows[i][0]);
        check_ok(answered(9000));
        check_str(json_str(json_obj(command("host.update"), "set"), "drain_by"), rows[i][1]);
        check_int(json_obj(command("host.update"), "who") != NULL, i < 4); /* for the event */
        ask("host.drain", "{'host':'host3','drain':false}");
        check_ok(answered(9000));
    }
    service_close();
}

/* Hosts 1 and 2 have 500 GiB each. */
static void a_drain_is_refused_for_images_that_fit_nowhere(void **state)
{
    (void)state;
    enum { GIB_IN_MIB = 1024 };
    open_with_two_replicas(3);
    refuses(2, 4, 800 * GIB_IN_MIB);
    refuses(3, 4, 800 * GIB_IN_MIB);
    passes(2000);
    image_on(1, 600 * GIB_IN_MIB, "[1,3]");
    image_on(2, 700 * GIB_IN_MIB, "[1,3]");
    image_on(3, 10, "[1,3]");
    image_on(4, 800 * GIB_IN_MIB, "[1]"); /* lacks room, too, but not because of host 3 */
    ask("host.drain", "{'host':'host3'}");
    check_code(answered(9000), TSR_ECONFLICT);
    check_str(last.why,
              "the other hosts have no room for 2 images (1331200 MiB) of host host3: add "
              "a disk or a host first");
    ask("host.drain.show", "{'host':'host3'}");
    check_ok(answered(9000));
    static const struct {
        const char *key;
        int64_t value;
    } rows[] = {{"images_left", 3},
                {"bytes_left", (1300ll * GIB_IN_MIB + 10) << 20},
                {"copies", 1},
                {"bytes", 10 << 20},
                {"room_bytes", 2 * (500ll * GIB - (64 << 20))},
                {"images_without_room", 2},
                {"replicas", 2},
                {"replicas_then", 2}};
    for (size_t i = 0; i < array_len(rows); i++) {
        check_int(json_int(last.result, rows[i].key, -1), rows[i].value);
    }
    check(!json_bool(last.result, "drain", true) && !json_bool(last.result, "may_stop", true));
    check_int(applied("host.update"), 0);
    service_close();
}

/* Host 2 lacks 100 GiB for the image, whose chunks come in three pages. */
static void a_drain_begins_if_another_host_has_enough_of_the_chunks(void **state)
{
    (void)state;
    static const struct {
        int64_t gib_of_a_page;
        int source_code, result;
    } rows[] = {
        {0, 0, TSR_ECONFLICT}, {30, 0, TSR_ECONFLICT}, {40, TSR_EIO, TSR_ECONFLICT}, {40, 0, 0}};
    open_with_two_replicas(3);
    image_on(1, 600 * 1024, "[1,3]");
    passes(3000);
    for (size_t i = 0; i < array_len(rows); i++) {
        w.hosts[2].used_bytes = rows[i].gib_of_a_page * GIB;
        w.hosts[3].check_code = rows[i].source_code;
        ask("host.drain.show", "{'host':'host3'}");
        check_ok(answered(9000));
        check_int(json_int(last.result, "images_without_room", -1), rows[i].result != 0);
        ask("host.drain", "{'host':'host3'}");
        check_code(answered(9000), rows[i].result);
    }
    service_close();
}

static void a_drain_may_cost_a_replica_of_each_image(void **state)
{
    (void)state;
    service_open(3, 3);
    image_on(1, 10, "[1,2,3]");
    ask("host.drain.show", "{'host':'host3'}");
    check_ok(answered(9000));
    check_int(json_int(last.result, "replicas", 0), 3);
    check_int(json_int(last.result, "replicas_then", 0), 2);
    check_int(json_int(last.result, "images_left", -1), 0); /* the others have it */
    check(!json_bool(last.result, "may_stop", true));       /* it was only asked */
    ask("host.drain", "{'host':'host3'}");
    check_ok(answered(9000));
    ask("host.drain.show", "{'host':'host3'}");
    check_ok(answered(9000));
    check(json_bool(last.result, "drain", false) && json_bool(last.result, "may_stop", false));
    service_close();
}

/* Neither those that were removed nor those that are to go themselves. */
static void hosts_that_are_gone_take_over_nothing(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
    passes(1000);
    ask("host.drain", "{'host':'host2'}");
    check_code(answered(9000), TSR_ECONFLICT);
    check_str(last.why, "each image needs 2 replicas, but draining host host2 would leave only 1 "
                        "host to store them: add a host first");
    ask("status", "{}"); /* nor are they shown */
    check_ok(answered(100));
    check_int(json_array_size(json_arr(last.result, "hosts")), 2);
    service_close();
}

/* images, images_at_risk and images_unavailable without that host. */
static void check_without(const char *host, int images, int at_risk, int unavailable,
                          const char *first)
{
    ask("host.stop_check", "{'host':'%s'}", host);
    check_ok(answered(9000));
    check_int(json_int(last.result, "images", -1), images);
    check_int(json_int(last.result, "images_at_risk", -1), at_risk);
    check_int(json_int(last.result, "images_unavailable", -1), unavailable);
    check_str(json_str(last.result, "unavailable_image"), first);
    check_int(json_bool(last.result, "ok", false), unavailable == 0);
}

static void what_a_host_alone_has_is_counted(void **state)
{
    (void)state;
    static const char *const replicas[] = {"[2]", "[2,3]", "[1,2]", "[2]", "[1]", "[1,2,3]"};
    service_open(3, 3);
    for (unsigned i = 0; i < array_len(replicas); i++) {
        image_on(i + 1, 1, replicas[i]);
    }
    check_without("host1", 3, 1, 1, uuid(5));
    check_without("host2", 5, 2, 2, uuid(1));
    check_without("host3", 2, 1, 0, NULL);
    w.disk.disk = CHUNK_DISK_GONE; /* what is on it cannot be read now */
    w.disk.disk_bad_ms = sim_now_ms(w.sim);
    passes(1000);
    check_without("host2", 5, 2, 3, uuid(1));
    service_close();
}

/* --- evening out -------------------------------------------------------------------------------
 */

static void begin_rebalance(void)
{
    char version[64];
    ask("rebalance.show", "{}");
    check_ok(answered(9000));
    snprintf(version, sizeof(version), "%s", json_str_or(last.result, "version", ""));
    ask("rebalance.start", "{'version':'%s'}", version);
}

/* What moves then would not be what the operator saw. */
static void a_plan_is_run_only_while_it_is_true(void **state)
{
    (void)state;
    static const char *const changes[][2] = {
        {"setting.put", "{'name':'replicas','value':3}"},
        {"setting.put", "{'name':'replicas','value':null}"},
        {"host.drain", "{'host':'host4'}"},
        {"host.drain", "{'host':'host4','drain':false}"},
        {"host.remove", "{'host':'host4','force':true}"},
    };
    char version[64];
    open_with_two_replicas(4);
    for (unsigned n = 1; n <= 12; n++) {
        image_on(n, 10, "[1,2]");
    }
    for (size_t i = 0; i < array_len(changes); i++) {
        ask("rebalance.show", "{}");
        check_ok(answered(9000));
        snprintf(version, sizeof(version), "%s", json_str_or(last.result, "version", ""));
        ask(changes[i][0], "%s", changes[i][1]);
        check_ok(answered(9000));
        ask("rebalance.start", "{'version':'%s'}", version);
        check_code(answered(9000), TSR_ECONFLICT);
        check(strstr(last.why, "hosts or settings changed since that plan was made") != NULL);
    }
    service_close();
}

static void a_plan_that_would_copy_more_by_now_is_refused(void **state)
{
    (void)state;
    char version[64];
    open_with_two_replicas(4);
    ask("rebalance.show", "{}");
    check_ok(answered(9000));
    snprintf(version, sizeof(version), "%s", json_str_or(last.result, "version", ""));
    for (unsigned n = 1; n <= 12; n++) {
        image_on(n, 10, "[1,2]");
    }
    ask("rebalance.start", "{'version':'%s'}", version);
    check_code(answered(9000), TSR_ECONFLICT);
    service_close();
}

static void a_host_that_returns_during_a_rebalance_gets_nothing(void **state)
{
    (void)state;
    open_with_two_replicas(4);
    w.hosts[4].silent = true;
    passes(DOWN_MS + 1000);
    for (unsigned n = 1; n <= 12; n++) {
        image_on(n, 10, "[1,2]");
    }
    begin_rebalance();
    check_ok(answered(9000));
    w.hosts[4].silent = false;
    passes(3000);
    ask("rebalance.show", "{}");
    check_ok(answered(9000));
    const json_t *hosts = json_arr(last.result, "hosts");
    check_str(json_str(last.result, "state"), "running");
    check(json_int(json_array_get(hosts, 2), "bytes_to_fetch", 0) > 0);
    check_int(json_int(json_array_get(hosts, 3), "bytes_to_fetch", -1), 0);
    service_close();
}

static void a_rebalance_changes_its_state_once(void **state)
{
    (void)state;
    static const struct {
        const char *action, *state; /* NULL: it was so already, or it is refused */
        int code;
        const char *why;
    } rows[] = {
        {"resume", NULL, 0, ""},
        {"pause", "paused", 0, ""},
        {"pause", NULL, 0, ""},
        {"resume", "running", 0, ""},
        {"pause", "paused", 0, ""},
        {"cancel", "canceled", 0, ""},
        {"cancel", NULL, TSR_ECONFLICT, "no rebalance is running"},
        {"pause", NULL, TSR_ECONFLICT, "no rebalance is running"},
        {"resume", NULL, TSR_ECONFLICT, "no rebalance is paused"},
    };
    open_with_two_replicas(4);
    for (unsigned n = 1; n <= 12; n++) {
        image_on(n, 10, "[1,2]");
    }
    begin_rebalance();
    check_ok(answered(9000));
    for (size_t i = 0; i < array_len(rows); i++) {
        unsigned before = applied("dir.put");
        ask("job.change", "{'id':'rebalance','action':'%s'}", rows[i].action);
        check_code(answered(9000), rows[i].code);
        check_str(last.why, rows[i].why);
        check_int(applied("dir.put"), before + (rows[i].state != NULL));
        if (rows[i].state != NULL) {
            check_str(json_str(json_obj(command("dir.put"), "value"), "state"), rows[i].state);
        }
    }
    service_close();
}

/* The next leader looks at the images itself. */
static void a_question_ends_with_the_leadership(void **state)
{
    (void)state;
    static const char *const methods[] = {"rebalance.show", "host.stop_check", "host.drain.show"};
    open_with_two_replicas(4);
    for (size_t i = 0; i < array_len(methods); i++) {
        leads(true); /* anew, so that the question waits for the reports */
        ask(methods[i], "{'host':'host2'}");
        sim_run_for(w.sim, 500);
        check(!last.done);
        leads(false);
        check_code(answered(200), TSR_ENOTLEADER);
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(an_order_is_written_once), cmocka_unit_test(an_order_says_who_gave_it),
          cmocka_unit_test(a_drain_is_refused_for_images_that_fit_nowhere),
          cmocka_unit_test(a_drain_begins_if_another_host_has_enough_of_the_chunks),
          cmocka_unit_test(a_drain_may_cost_a_replica_of_each_image),
          cmocka_unit_test(hosts_that_are_gone_take_over_nothing),
          cmocka_unit_test(what_a_host_alone_has_is_counted),
          cmocka_unit_test(a_plan_is_run_only_while_it_is_true),
          cmocka_unit_test(a_plan_that_would_copy_more_by_now_is_refused),
          cmocka_unit_test(a_host_that_returns_during_a_rebalance_gets_nothing),
          cmocka_unit_test(a_rebalance_changes_its_state_once),
          cmocka_unit_test(a_question_ends_with_the_leadership))
