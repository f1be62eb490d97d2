/* No host may stop or leave on the word of the records: the hosts that stay must confirm it. */
#include "service.h"

static int waited(void)
{
    for (unsigned i = 0; !last.done && i < 80; i++) {
        passes(100);
    }
    check(last.done); /* before the host that passed it on gives up */
    return last.status;
}

/* Image 1 is on hosts 2 and 3, and stays there. */
static void begin(void)
{
    service_open(5, 5);
    w.c->o.replicas = 2;
    image_on(1, 1, "[2,3]");
}

static void mark(unsigned image, unsigned host, const char *state)
{
    check_ok(run(&w.s, "{'op':'image.replica','manifest':'%s%08x','host':%u,'state':'%s'}",
                 "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", image, host, state));
}

static const char *first_of(const char *list)
{
    const char *name = json_string_value(json_array_get(json_arr(last.result, list), 0));
    return name != NULL ? name : "";
}

static bool may_stop(void)
{
    ask("host.stop_check", "{'host':'host2'}");
    check_ok(waited());
    return json_bool(last.result, "ok", false);
}

static int removed(void)
{
    do {
        ask("host.remove", "{'host':'host2','force':true}");
    } while (waited() == TSR_EAGAIN);
    return last.status;
}

static bool drained(void)
{
    do {
        ask("host.drain.show", "{'host':'host2'}");
        check_ok(waited());
    } while (json_bool(last.result, "checking", false));
    return json_bool(last.result, "may_stop", false);
}

static const json_t *drain_job(void)
{
    for (unsigned i = 0; i < 2; i++) { /* the first look may only begin a check */
        ask("job.list", "{'all':true}");
        check_ok(waited());
    }
    return json_array_get(json_arr(last.result, "jobs"), 0);
}

static const struct played_host failures[] = {
    {.wiped = true},
    {.gone = 1 << 7},
    {.silent = true},
    {.check_ms = 60000},
    {.check_code = TSR_EIO},
    {.check_code = TSR_ENOENT},
    {.check_answer = "{}"},
    {.check_answer = "{'states':'ww','next':0}"},
    {.check_answer = "{'states':'','next':5}"},
    {.check_answer = "{'states':'x','next':0}"},
};

static void no_kind_of_failure_lets_a_host_stop_or_leave(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2 * array_len(failures); i++) {
        begin();
        check(may_stop());
        json_decref(w.hosts[3].answer);
        w.hosts[3] = failures[i / 2];
        if (i % 2 == 0) {
            check(!may_stop());
            check_str(first_of("unavailable_images"), uuid(1));
        } else {
            check_code(removed(), TSR_ECONFLICT);
            check(strstr(last.why, uuid(1)) != NULL && strstr(last.why, "--lose-images") != NULL);
        }
        service_close();
    }
}

static void a_replica_that_is_not_there_is_struck_from_the_record(void **state)
{
    (void)state;
    begin();
    w.hosts[3].wiped = true;
    check(!may_stop());
    check_int(json_int(command("image.replica"), "host", 0), 3);
    check_str(json_str(command("image.replica"), "state"), "missing");
    service_close();
}

static void a_silent_host_is_needed_until_it_is_recorded_as_down(void **state)
{
    (void)state;
    begin();
    w.hosts[3].wiped = true;
    w.hosts[2].silent = true;
    passes(3000);
    check(!may_stop());
    passes(4000);
    check(may_stop());
    service_close();
}

static void the_leader_checks_its_own_disk_too(void **state)
{
    (void)state;
    begin();
    image_on(2, 1, "[1,2]");
    check(may_stop());
    w.hosts[SELF].wiped = true;
    check(!may_stop());
    check_str(first_of("unavailable_images"), uuid(2));
    service_close();
}

static void data_is_read_before_a_host_is_given_up(void **state)
{
    (void)state;
    begin();
    w.hosts[3].rotten = 1;
    check(may_stop());
    check_code(removed(), TSR_ECONFLICT);
    ask("host.role", "{'host':'host2','role':'witness'}"); /* its report counts no replicas */
    check_code(waited(), TSR_ECONFLICT);
    w.hosts[3] = (struct played_host){.answer = w.hosts[3].answer};
    check_ok(removed());
    service_close();
}

static void the_next_holder_is_asked_when_one_fails(void **state)
{
    (void)state;
    for (unsigned bad = 3; bad <= 4; bad++) {
        service_open(5, 5);
        for (unsigned n = 1; n <= 10; n++) {
            image_on(n, 1, "[2,3,4]");
        }
        w.hosts[bad].check_code = TSR_EIO;
        check(may_stop());
        check_int(json_int(last.result, "images_at_risk", 0), 10);
        check_ok(removed());
        service_close();
    }
}

static void many_images_take_few_calls(void **state)
{
    (void)state;
    begin();
    for (unsigned n = 2; n <= 1100; n++) {
        image_on(n, 1, "[2,3]");
    }
    check(may_stop());
    check_int(json_int(last.result, "images", 0), 1100);
    check_int(w.hosts[3].checks, 5);
    w.hosts[3].gone = 1;
    check(!may_stop());
    check_int(json_int(last.result, "images_unavailable", 0), 1100);
    check_int(json_array_size(json_arr(last.result, "unavailable_images")), 20);
    service_close();
}

static void a_long_check_goes_on_between_requests(void **state)
{
    (void)state;
    for (unsigned restarts = 0; restarts < 2; restarts++) {
        begin();
        w.hosts[3].check_ms = 12000;
        ask("host.remove", "{'host':'host2','force':true}");
        check_code(waited(), TSR_EAGAIN);
        passes(10000);
        check_int(applied("host.remove"), 0);
        w.hosts[3].told = json_pack("{s:i}", "life", restarts); /* perhaps with another disk */
        passes(500);
        check_ok(removed());
        check_int(w.hosts[3].checks, 1 + restarts);
        service_close();
    }
}

static void a_check_ends_with_leadership(void **state)
{
    (void)state;
    begin();
    w.hosts[3].check_ms = 3000;
    ask("host.stop_check", "{'host':'host2'}");
    passes(500);
    leads(false);
    check_code(waited(), TSR_ENOTLEADER);
    service_close();
}

static void two_hosts_cannot_leave_on_each_other_s_word(void **state)
{
    (void)state;
    struct asked other = {.call = {.method = "host.remove", .cb = asked_cb, .arg = &other}};
    begin();
    other.call.loop = w.loop;
    other.call.args = json_pack("{s:s,s:b}", "host", "host3", "force", 1);
    cluster_call(w.c, &other.call);
    int status = removed();
    passes(1000);
    check(other.done && (status == 0) != (other.status == 0));
    json_decref(other.result);
    service_close();
}

static void drain_begins(void)
{
    ask("host.drain", "{'host':'host2'}");
    check_ok(waited());
    passes(1000);
}

static void a_drain_ends_when_two_hosts_have_read_the_image(void **state)
{
    (void)state;
    begin();
    check_ok(run(&w.s, "{'op':'image.place','id':'%s','placement':[3,4,2]}", uuid(1)));
    mark(1, 4, "present");
    w.hosts[4].rotten = 1;
    drain_begins();
    check(!drained());
    check_str(first_of("unconfirmed_images"), uuid(1));
    check_str(json_str(drain_job(), "state"), "waiting");
    check(strstr(json_str_or(drain_job(), "message", ""), uuid(1)) != NULL);
    w.hosts[4].rotten = 0;
    check(drained());
    check_str(json_str(drain_job(), "state"), "done");
    service_close();
}

/* While the host drops its replicas, the others read them for that. */
static void a_drain_has_only_what_is_not_dropped_read_again(void **state)
{
    (void)state;
    for (unsigned dropped = 0; dropped < 2; dropped++) {
        begin();
        check_ok(run(&w.s, "{'op':'image.place','id':'%s','placement':[3,4,2]}", uuid(1)));
        mark(1, 4, "present");
        w.hosts[4].rotten = 1;
        w.hosts[2].told = json_pack("{s:i,s:b}", "replicas_present", 1, "replicas_dropping", 1);
        drain_begins();
        for (unsigned i = 0; i < 5; i++) {
            ask("host.drain.show", "{'host':'host2'}");
            check_ok(waited());
            check(json_bool(last.result, "checking", false));
            check(!json_bool(last.result, "may_stop", true));
        }
        check_int(w.hosts[3].checks + w.hosts[4].checks, 0);
        if (dropped) {
            mark(1, 2, "missing");
        }
        json_set_bool(w.hosts[2].told, "replicas_dropping", false);
        check_int(drained(), dropped);
        check_int(w.hosts[4].checks > 0, !dropped);
        service_close();
    }
}

/* Every chunk in turn is the one that only the drained host has. */
static void a_drain_waits_for_what_is_left_of_an_incomplete_image(void **state)
{
    (void)state;
    begin();
    check_ok(run(&w.s, "{'op':'image.place','id':'%s','placement':[2,3,4]}", uuid(1)));
    mark(1, 2, "missing");
    mark(1, 3, "missing");
    drain_begins();
    for (unsigned n = 0; n < PLAYED_CHUNKS; n++) {
        uint64_t lost = UINT64_C(1) << (n + 7) % PLAYED_CHUNKS, rare = UINT64_C(1) << n;
        w.hosts[2].gone = w.hosts[3].gone = w.hosts[4].gone = lost;
        w.hosts[3].gone |= rare;
        w.hosts[4].rotten = rare;
        check(!drained() && !may_stop());
        check_code(removed(), TSR_ECONFLICT);
        w.hosts[4].rotten = 0;
        check(drained());
        check_str(first_of("incomplete_images"), uuid(1));
    }
    check(strstr(json_str_or(drain_job(), "message", ""), uuid(1)) != NULL);
    w.hosts[2].check_code = TSR_EIO; /* it may have the lost chunk after all */
    check(!drained());
    service_close();
}

/* A replica that lacks a chunk stays `present` in the record. */
static void a_drain_ends_although_a_damaged_image_cannot_be_copied(void **state)
{
    (void)state;
    begin();
    check_ok(run(&w.s, "{'op':'image.place','id':'%s','placement':[2,3,4]}", uuid(1)));
    w.hosts[2].gone = 1;
    w.hosts[3].gone = w.hosts[4].gone = 3;
    drain_begins();
    check(!drained() && w.hosts[3].checks == 0); /* the copy is believed to be on its way */
    w.hosts[4].told =
        json_pack("{s:i,s:[s+]}", "data_lost", 1, "data_lost_names",
                  "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "00000001");
    passes(500);
    check(!drained() && !may_stop());
    check(strstr(json_str_or(drain_job(), "message", ""), "No host has all the data") != NULL);
    w.hosts[4].gone = 1;
    check(may_stop() && drained());
    check_str(first_of("incomplete_images"), uuid(1));
    check_str(json_str(drain_job(), "state"), "done");
    image_on(2, 1, "[2,3]"); /* that excuses no other image */
    check(!drained());
    service_close();
}

/* --- failed disks --------------------------------------------------------------------------- */

static void disk_is(unsigned host, const char *state)
{
    bool usable = strcmp(state, "ok") == 0;
    json_decref(w.hosts[host].told);
    w.hosts[host].told = json_pack("{s:[{s:s,s:s,s:s,s:b}]}", "disks", "path", "/d", "id", "d",
                                   "state", state, "usable", usable);
    passes(500);
}

static void disk_of_host_2_fails(const char *state)
{
    w.hosts[2].gone = UINT64_MAX;
    disk_is(2, state);
}

static void a_missing_replica_on_a_failed_disk_may_be_the_last(void **state)
{
    static const char *const states[] = {"missing", "read-only", "failing", "hung", "refused"};
    (void)state;
    for (size_t i = 0; i < array_len(states); i++) {
        begin();
        disk_of_host_2_fails(states[i]);
        mark(1, 2, "missing");
        w.hosts[3].gone = 1;
        check(!may_stop());
        check_str(first_of("unseen_images"), uuid(1));
        check_str(first_of("failed_disks"), "/d");
        check_code(removed(), TSR_ECONFLICT);
        drain_begins();
        check(!drained());
        w.hosts[3].gone = 0;
        check(may_stop());
        check_ok(removed());
        service_close();
    }
}

/* The leader reads the record while it has the replica, and the host after it has lost it. */
static void an_image_counts_once_although_its_record_changes(void **state)
{
    (void)state;
    begin();
    char *item = quoted("{'manifest':'%s00000001','image':'%s'}",
                        "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", uuid(1));
    disk_of_host_2_fails("missing");
    w.hosts[2].unrecorded = item;
    for (unsigned host = 3; host <= 5; host++) {
        w.hosts[host].gone = 1;
    }
    w.hosts[SELF].wiped = true;
    check(!may_stop());
    check_int(json_array_size(json_arr(last.result, "unseen_images")), 1);
    service_close();
    free(item);
}

static void an_answer_tells_of_a_failed_disk_before_the_report_does(void **state)
{
    (void)state;
    begin();
    w.hosts[2].gone = w.hosts[3].gone = 1;
    check(may_stop());
    w.hosts[2].failed_disk = true;
    check(!may_stop());
    check_code(removed(), TSR_ECONFLICT);
    service_close();
}

static void the_index_says_what_a_failed_disk_has_if_the_records_do_not(void **state)
{
    (void)state;
    service_open(5, 5);
    w.c->o.replicas = 1;
    image_on(1, 1, "[3]");
    disk_of_host_2_fails("missing");
    w.hosts[3].rotten = 1;
    check_code(removed(), TSR_ECONFLICT);
    check(strstr(last.why, "failed disk") != NULL && strstr(last.why, uuid(1)) != NULL);
    w.hosts[2].unindexed = true;
    check_ok(removed());
    check_int(w.hosts[3].checks, 1);
    service_close();
}

static void a_host_that_is_down_may_have_what_no_other_one_has(void **state)
{
    (void)state;
    service_open(5, 5);
    w.c->o.replicas = 1;
    image_on(1, 1, "[3]");
    mark(1, 3, "missing");
    w.hosts[3].wiped = w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check_code(removed(), TSR_ECONFLICT);
    service_close();
}

static void a_failed_disk_stays_in_the_placement_until_its_replica_is_replaced(void **state)
{
    (void)state;
    begin();
    disk_of_host_2_fails("read-only");
    mark(1, 2, "missing");
    drain_begins();
    const json_t *placement = json_arr(command("image.place"), "placement");
    check_int(json_array_size(placement), 3);
    check_int(json_integer_value(json_array_get(placement, 0)), 2);
    check(!drained());
    check_int(json_int(last.result, "images_left", 0), 1);
    mark(1, (unsigned)json_integer_value(json_array_get(placement, 2)), "present");
    passes(2000);
    check_int(json_array_size(json_arr(command("image.place"), "placement")), 2);
    check(drained());
    service_close();
}

/* --- results that are kept ------------------------------------------------------------------ */

static void leaves_a_yes_behind(void)
{
    begin();
    w.hosts[3].check_ms = 5000;
    ask("host.remove", "{'host':'host2','force':true}");
    check_code(waited(), TSR_EAGAIN);
    passes(3000);
    w.hosts[3].check_ms = 0;
}

static void a_kept_result_ends_with_a_disk(void **state)
{
    (void)state;
    leaves_a_yes_behind();
    w.hosts[3].gone = 1;
    disk_is(3, "missing");
    check_code(removed(), TSR_ECONFLICT);
    service_close();
}

static void a_kept_result_catches_up_with_the_records(void **state)
{
    (void)state;
    leaves_a_yes_behind();
    image_on(2, 1, "[2,4]");
    w.hosts[4].rotten = 1;
    check_code(removed(), TSR_ECONFLICT);
    check(strstr(last.why, uuid(2)) != NULL);
    check_int(w.hosts[3].checks, 1);
    service_close();
}

static void a_check_for_one_disk_does_not_answer_for_another(void **state)
{
    (void)state;
    for (unsigned same = 0; same < 2; same++) {
        begin();
        image_on(2, 1, "[1,3]");
        mark(2, SELF, "missing");
        w.hosts[3].check_ms = 5000;
        ask("disk.loss_check", "{'disks':'first'}");
        check_code(waited(), TSR_EAGAIN);
        passes(8000);
        w.hosts[3] = (struct played_host){.rotten = 1, .answer = w.hosts[3].answer};
        ask("disk.loss_check", "{'disks':'%s'}", same ? "first" : "second");
        check_code(waited(), same ? 0 : TSR_ECONFLICT);
        ask("disk.loss_check", "{'disks':'first'}"); /* a result is given out once */
        check_code(waited(), TSR_ECONFLICT);
        service_close();
    }
}

static void a_host_refuses_lists_that_it_cannot_use(void **state)
{
    (void)state;
    static const char *const lists[] = {"'more':[1]", "'more':['ab']", "'ids':[null]",
                                        "'ids':['']", "'indexed':[1]", "'upload':'x'"};
    begin();
    for (size_t i = 0; i < array_len(lists); i++) {
        ask("replica.check", "{'host':1,'manifest':'%064d',%s}", 1, lists[i]);
        check_code(waited(), TSR_EINVAL);
    }
    for (unsigned count = 255; count <= 256; count++) {
        ask("replica.check", "{'host':1,'manifest':'%064d','more':[]}", 1);
        for (unsigned n = 0; n < count; n++) {
            json_array_append_new(json_arr(last.call.args, "more"), json_sprintf("%064u", n));
        }
        check_code(waited(), count < 256 ? 0 : TSR_EINVAL);
        check(count == 256 || strspn(json_str_or(last.result, "states", ""), "w") == 256);
    }
    service_close();
}

static void a_host_that_is_still_checking_has_said_neither_yes_nor_no(void **state)
{
    (void)state;
    for (int wiped = 0; wiped < 2; wiped++) {
        begin();
        w.hosts[3].check_answer = "{'checking':true}";
        ask("host.stop_check", "{'host':'host2'}");
        check_code(waited(), TSR_EAGAIN);
        w.hosts[3].check_answer = NULL;
        w.hosts[3].wiped = wiped;
        check_int(may_stop(), !wiped);
        service_close();
    }
}

static void nobody_waits_for_a_checking_host_if_another_one_confirms(void **state)
{
    (void)state;
    service_open(5, 5);
    image_on(1, 1, "[2,3,4]");
    w.hosts[3].check_answer = "{'checking':true}";
    check(may_stop());
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_host_that_is_still_checking_has_said_neither_yes_nor_no),
          cmocka_unit_test(nobody_waits_for_a_checking_host_if_another_one_confirms),
          cmocka_unit_test(a_missing_replica_on_a_failed_disk_may_be_the_last),
          cmocka_unit_test(an_image_counts_once_although_its_record_changes),
          cmocka_unit_test(an_answer_tells_of_a_failed_disk_before_the_report_does),
          cmocka_unit_test(the_index_says_what_a_failed_disk_has_if_the_records_do_not),
          cmocka_unit_test(a_host_that_is_down_may_have_what_no_other_one_has),
          cmocka_unit_test(a_failed_disk_stays_in_the_placement_until_its_replica_is_replaced),
          cmocka_unit_test(a_kept_result_ends_with_a_disk),
          cmocka_unit_test(a_kept_result_catches_up_with_the_records),
          cmocka_unit_test(a_check_for_one_disk_does_not_answer_for_another),
          cmocka_unit_test(a_host_refuses_lists_that_it_cannot_use),
          cmocka_unit_test(a_drain_ends_although_a_damaged_image_cannot_be_copied),
          cmocka_unit_test(no_kind_of_failure_lets_a_host_stop_or_leave),
          cmocka_unit_test(a_replica_that_is_not_there_is_struck_from_the_record),
          cmocka_unit_test(a_silent_host_is_needed_until_it_is_recorded_as_down),
          cmocka_unit_test(the_leader_checks_its_own_disk_too),
          cmocka_unit_test(data_is_read_before_a_host_is_given_up),
          cmocka_unit_test(the_next_holder_is_asked_when_one_fails),
          cmocka_unit_test(many_images_take_few_calls),
          cmocka_unit_test(a_long_check_goes_on_between_requests),
          cmocka_unit_test(a_check_ends_with_leadership),
          cmocka_unit_test(two_hosts_cannot_leave_on_each_other_s_word),
          cmocka_unit_test(a_drain_has_only_what_is_not_dropped_read_again),
          cmocka_unit_test(a_drain_ends_when_two_hosts_have_read_the_image),
          cmocka_unit_test(a_drain_waits_for_what_is_left_of_an_incomplete_image))
