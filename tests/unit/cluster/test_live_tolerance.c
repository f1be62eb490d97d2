/* The status, ok-to-stop and the end of a drain in the whole service: they name what is lacking,
 * and agree about what may be lost. */
#include "service.h"

/* Asks for the status, and returns the text of its first warning with that code, or "". */
static const char *warning(const char *code)
{
    size_t i;
    json_t *one;
    ask("status", "{}");
    check_ok(answered(1000));
    json_array_foreach(json_arr(last.result, "warnings"), i, one)
    {
        if (strcmp(json_str_or(one, "code", ""), code) == 0) {
            return json_str(one, "text");
        }
    }
    return "";
}

static int64_t images_counted(const char *kind)
{
    (void)warning("");
    return json_int(json_obj(json_obj(last.result, "tolerance"), "images"), kind, -1);
}

static void reports(uint64_t id, const char *members)
{
    char *text = quoted("{%s}", members);
    json_decref(w.hosts[id].told);
    w.hosts[id].told = json_parse(text, strlen(text));
    free(text);
}

static void set_host(unsigned id, const char *members)
{
    check_ok(run(&w.s, "{'op':'host.update','id':%u,'set':{%s}}", id, members));
}

static void open_with_two_replicas(unsigned hosts)
{
    service_open(hosts, hosts < 3 ? hosts : hosts < 5 ? 3 : 5);
    w.o.replicas = 2;
    cluster_reconfigure(w.c, &w.o);
}

static void an_image_without_room_for_a_replica_is_named(void **state)
{
    (void)state;
    open_with_two_replicas(3);
    reports(2, "'available_bytes':1000");
    reports(3, "'available_bytes':1000");
    passes(1000);
    image_on(1, 10, "[1]");
    passes(31000);
    check(strstr(warning("REPLICAS_LOW"), uuid(1)) != NULL);
    check(strstr(warning("REPLICAS_LOW"), "no room: host2, host3") != NULL);
    check_int(images_counted("few_replicas"), 1);
    reports(3, "");
    passes(31000);
    check_int(images_counted("few_replicas"), 0);
    reports(3, "'replicas_no_room':1");
    passes(1000);
    check(strstr(warning("REPLICAS_LOW"), "no room: host2, host3") != NULL);
    service_close();
}

static void a_host_with_room_is_not_called_full(void **state)
{
    (void)state;
    open_with_two_replicas(3);
    reports(3, "'available_bytes':-1");
    passes(7000);
    w.no_majority = true; /* so the plan cannot be recorded */
    image_on(1, 10, "[1]");
    passes(1500);
    check(strstr(warning("REPLICAS_LOW"), "not copied yet to: host2, host3") != NULL);
    check(strstr(warning("REPLICAS_LOW"), "room") == NULL);
    service_close();
}

static void a_voter_that_has_just_died_is_not_counted_on(void **state)
{
    (void)state;
    open_with_two_replicas(3);
    for (int silent = 0; silent < 3; silent++) {
        w.hosts[3].silent = false;
        passes(1000);
        w.hosts[3].silent = silent == 1;
        ask("host.stop_check", "{'host':'host2'}");
        check_ok(answered(9000));
        check_int(json_bool(last.result, "ok", false), silent != 1);
    }
    service_close();
}

static void two_voters_among_three_members_need_each_other(void **state)
{
    (void)state;
    for (unsigned hosts = 2; hosts <= 3; hosts++) {
        service_open(hosts, 2);
        w.group.members[2].role = CONSENSUS_STANDBY;
        w.behind = 3 << 16 | 1; /* so it gets no vote */
        reports(2, "'fences':true");
        passes(1000);
        ask("host.stop_check", "{'host':'host2'}");
        check_ok(answered(9000));
        check_int(json_bool(last.result, "majority", false), hosts == 2);
        consensus_member_give_up(NULL, w.behind);
        service_close();
    }
}

static const char *crash_text(size_t index)
{
    (void)warning("");
    const json_t *hosts = json_arr(json_obj(last.result, "tolerance"), "hosts");
    return json_str_or(json_obj(json_array_get(hosts, index), "crash"), "text", "");
}

static void a_cost_names_the_hosts_that_it_does_not_count_on(void **state)
{
    (void)state;
    open_with_two_replicas(3);
    ask("host.maintenance", "{'host':'host3','maintenance':true}");
    check_ok(answered(9000));
    passes(1000);
    check_str(crash_text(1),
              "changes would be refused (not counting on host3, which may be switched off)");
    w.hosts[2].silent = true;
    passes(10000);
    check_str(crash_text(1), ""); /* it has failed already */
    service_close();
}

static void maintenance_is_a_warning_only_if_no_other_host_serves(void **state)
{
    (void)state;
    open_with_two_replicas(3);
    for (unsigned id = 3; id >= 1; id--) {
        check_str(warning("NO_HOST_IN_SERVICE"), "");
        ask("host.maintenance", "{'host':'host%u','maintenance':true}", id);
        check_ok(answered(9000));
        passes(1000);
    }
    check_str(warning("NO_HOST_IN_SERVICE"),
              "every running image host is in maintenance: host1, host2, host3");
    ask("host.maintenance", "{'host':'host2','maintenance':false}");
    check_ok(answered(9000));
    check_str(warning("NO_HOST_IN_SERVICE"), "");
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check(strstr(warning("NO_HOST_IN_SERVICE"), ": host1, host3") != NULL);
    service_close();
}

static void images_that_no_host_serves_are_an_error(void **state)
{
    (void)state;
    char damage[128];
    open_with_two_replicas(5);
    image_on(1, 1, "[2,3]");
    image_on(2, 1, "[1,2]");
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check_str(warning("IMAGES_UNAVAILABLE"), "");
    memset(damage, 'a', 56);
    char *names = quoted("'incomplete_names':['%.56s%08x']", damage, 1);
    const char *const causes[] = {"'disk':'gone'", names};
    for (size_t i = 0; i < array_len(causes); i++) {
        reports(3, causes[i]);
        passes(1000);
        check(strstr(warning("IMAGES_UNAVAILABLE"), uuid(1)) != NULL);
        check_str(json_str(last.result, "health"), "ERROR");
        check_int(images_counted("unavailable"), 1);
    }
    free(names);
    w.hosts[2].silent = false;
    passes(2000);
    check_int(images_counted("unavailable"), 0);
    service_close();
}

static void a_damaged_replica_is_not_called_the_place_of_the_data(void **state)
{
    (void)state;
    char damage[56];
    memset(damage, 'a', sizeof(damage));
    char *names = quoted("'incomplete_names':['%.56s%08x']", damage, 1);
    open_with_two_replicas(5);
    image_on(1, 1, "[2]");
    reports(2, names);
    free(names);
    passes(1000);
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check(strstr(warning("IMAGES_UNAVAILABLE"),
                 "; no host is known to have a whole replica; what is missing cannot be looked for "
                 "while host host2 is down") != NULL);
    check(strstr(warning("IMAGES_UNAVAILABLE"), "is on") == NULL);
    check_str(json_str(json_obj(json_obj(last.result, "service"), "download"), "reason"),
              "no image has a whole replica that can be read");
    image_on(2, 1, "[2]");
    passes(1000);
    check(strstr(warning("IMAGES_UNAVAILABLE"),
                 "; the data of 1 of them is on host2; no host is known to have a whole replica of "
                 "the rest") != NULL);
    ask("job.list", "{}");
    check_ok(answered(9000));
    check_str(json_str(json_array_get(json_arr(last.result, "jobs"), 0), "message"),
              "The hosts that may have the data are down, and have damaged replicas.");
    service_close();
}

static void images_of_a_host_that_is_down_are_degraded(void **state)
{
    (void)state;
    open_with_two_replicas(5);
    image_on(1, 1, "[1,2]");
    image_on(2, 1, "[2,3]");
    image_on(3, 1, "[1,3]");
    passes(1000);
    check_int(images_counted("degraded"), 0);
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check_int(images_counted("degraded"), 2);
    check_int(images_counted("few_replicas"), 0);
    w.hosts[2].silent = false;
    passes(2000);
    check_int(images_counted("degraded"), 0);
    service_close();
}

static void a_stop_does_not_count_on_a_maintenance_that_has_just_begun(void **state)
{
    (void)state;
    open_with_two_replicas(5);
    image_on(1, 1, "[2,3]");
    passes(1000);
    for (int second = 0; second < 2; second++) {
        ask("host.maintenance", "{'host':'host%d','maintenance':true}", 2 + second);
        check_ok(answered(9000));
        ask("host.stop_check", "{'host':'host2'}");
        check_ok(answered(9000));
        check(json_bool(last.result, "majority", false));
        check_int(json_int(last.result, "images_unavailable", -1), second);
    }
    service_close();
}

static void a_large_library_is_counted_in_the_background(void **state)
{
    (void)state;
    enum { MANY = 4200 };
    open_with_two_replicas(5);
    for (unsigned n = 1; n <= MANY; n++) {
        image_on(n, 1, n % 2 == 0 ? "[2,3]" : "[1,2]");
    }
    passes(6000);
    w.hosts[2].silent = w.hosts[3].silent = true;
    passes(DOWN_MS + 1000);
    check_int(images_counted("total"), MANY);
    check(strstr(warning("IMAGES_UNAVAILABLE"), " and 2097 more; the data is on host2, host3") !=
          NULL);
    service_close();
}

static void replicas_and_votes_move_into_other_zones(void **state)
{
    (void)state;
    open_with_two_replicas(4);
    set_host(1, "'zone':'z'");
    set_host(2, "'zone':'z'");
    set_host(3, "'zone':'z'");
    set_host(4, "'zone':'b','maintenance':true");
    image_on(1, 1, "[2,3]");
    passes(31000);
    check(strstr(warning("FEW_ZONES"), "in maintenance: host4") != NULL);
    check_int(member_of(4 << 16 | 1)->role, CONSENSUS_STANDBY);
    set_host(4, "'maintenance':false");
    passes(35000);
    check_str(warning("FEW_ZONES"), "");
    check_int(applied("image.place"), 1);
    check_int(json_array_size(json_arr(command("image.place"), "placement")), 3);
    check_int(member_of(4 << 16 | 1)->role, CONSENSUS_VOTER);
    check_str(warning("ZONE_HAS_MAJORITY"),
              "zone z has 2 of the 3 votes, so changes are refused if it fails");
    set_host(2, "'zone':'c'");
    check_str(warning("ZONE_HAS_MAJORITY"), "");
    service_close();
}

static void an_empty_host_stays_while_the_majority_needs_it(void **state)
{
    (void)state;
    open_with_two_replicas(4);
    w.hosts[3].silent = true;
    passes(DOWN_MS + 1000);
    set_host(2, "'drain':true");
    ask("host.drain.show", "{'host':'host2'}");
    check_ok(answered(9000));
    check(json_bool(last.result, "empty", false) && !json_bool(last.result, "may_stop", true));
    check(!json_bool(last.result, "may_remove", true));
    w.hosts[3].silent = false;
    passes(2000);
    ask("host.drain.show", "{'host':'host2'}");
    check_ok(answered(9000));
    check(json_bool(last.result, "may_stop", false));
    service_close();
}

static void a_drain_that_waits_for_a_host_does_not_ask_for_disk(void **state)
{
    (void)state;
    open_with_two_replicas(3);
    set_host(3, "'maintenance':true");
    image_on(1, 1, "[1,2]");
    set_host(2, "'drain':true");
    passes(1000);
    ask("host.drain.show", "{'host':'host2'}");
    check_ok(answered(9000));
    check_int(json_int(last.result, "images_without_room", -1), 0);
    check_str(json_string_value(json_array_get(json_arr(last.result, "waits_for"), 0)), "host3");
    ask("job.list", "{}");
    check_ok(answered(9000));
    check_str(json_str(json_array_get(json_arr(last.result, "jobs"), 0), "message"),
              "Waiting until these hosts are up and not in maintenance: host3.");
    service_close();
}

static void a_repair_says_that_its_source_is_down(void **state)
{
    (void)state;
    open_with_two_replicas(3);
    image_on(1, 1, "[2]");
    w.hosts[2].silent = true;
    passes(DOWN_MS + 2000);
    ask("job.list", "{}");
    check_ok(answered(9000));
    check_str(json_str(json_array_get(json_arr(last.result, "jobs"), 0), "message"),
              "The hosts that have the data are down.");
    service_close();
}

static void kept_orphans_are_a_note_and_no_warning(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'setting.put','name':'compress_images','value':true}"));
    w.hosts[2].told = json_pack("{s:i}", "orphans", 1);
    passes(2000);
    (void)warning("");
    check_str(json_str(json_array_get(json_arr(last.result, "notes"), 0), "code"), "ORPHANS_KEPT");
    check_str(json_str(last.result, "health"), "OK");
    json_object_clear(w.hosts[2].told);
    passes(2000);
    (void)warning("");
    check_int(json_array_size(json_arr(last.result, "notes")), 0);
    service_close();
}

/* --- random clusters ------------------------------------------------------------------------ */

static unsigned draw(struct sim *dice, unsigned below)
{
    return (unsigned)(sim_random(dice) % below);
}

static bool may_stop(unsigned one, unsigned other)
{
    ask("hosts.stop_check", "{'hosts':['host%u','host%u']}", one, other);
    check_ok(answered(9000));
    return json_bool(last.result, "ok", false);
}

static void draw_cluster(struct sim *dice)
{
    unsigned hosts = 3 + draw(dice, 3);
    open_with_two_replicas(hosts);
    for (unsigned n = draw(dice, 4); n > 0; n--) {
        unsigned first = 1 + draw(dice, hosts),
                 second = 1 + (first + draw(dice, hosts - 1)) % hosts;
        char *holders =
            draw(dice, 5) == 0 ? quoted("[%u]", first) : quoted("[%u,%u]", first, second);
        image_on(n, 1, holders);
        free(holders);
    }
    for (unsigned id = 2; id <= hosts; id++) {
        w.hosts[id].silent = id == 2 && draw(dice, 4) == 0;
        set_host(id, draw(dice, 8) == 0 ? "'maintenance':true" : "'maintenance':false");
    }
    passes(DOWN_MS + 1000);
}

static void status_and_ok_to_stop_agree_and_keep_their_word(void **state)
{
    (void)state;
    unsigned stops = 0, refusals = 0;
    for (unsigned seed = 1; seed <= 16; seed += test_stride()) {
        struct sim *dice = sim_new(seed);
        draw_cluster(dice);
        int64_t unavailable = images_counted("unavailable");
        json_t *costs = json_incref(json_arr(json_obj(last.result, "tolerance"), "hosts"));
        for (unsigned id = 1; id <= w.host_count; id++) {
            const json_t *cost = json_obj(json_array_get(costs, id - 1), "stop");
            if (may_stop(id, id) != json_bool(cost, "ok", false)) {
                fail_msg("seed %u: the status and ok-to-stop differ about host%u", seed, id);
            }
        }
        json_decref(costs);
        unsigned one = 2 + draw(dice, w.host_count - 1), other = 2 + draw(dice, w.host_count - 1);
        bool ok = may_stop(one, other);
        stops += ok;
        refusals += !ok;
        w.hosts[one].silent |= ok;
        w.hosts[other].silent |= ok;
        passes(DOWN_MS + 1000);
        int balance = 0;
        for (unsigned id = 1; id <= w.host_count; id++) {
            balance += member_of(id << 16 | 1)->role != CONSENSUS_VOTER ? 0
                       : w.hosts[id].silent                             ? -1
                                                                        : 1;
        }
        if (balance <= 0 || images_counted("unavailable") != unavailable) {
            fail_msg("seed %u: the stop of host%u and host%u did harm", seed, one, other);
        }
        service_close();
        sim_free(dice);
    }
    check(stops >= 3 / test_stride() && refusals >= 3 / test_stride());
}

TEST_MAIN(cmocka_unit_test(an_image_without_room_for_a_replica_is_named),
          cmocka_unit_test(a_host_with_room_is_not_called_full),
          cmocka_unit_test(a_voter_that_has_just_died_is_not_counted_on),
          cmocka_unit_test(a_cost_names_the_hosts_that_it_does_not_count_on),
          cmocka_unit_test(two_voters_among_three_members_need_each_other),
          cmocka_unit_test(maintenance_is_a_warning_only_if_no_other_host_serves),
          cmocka_unit_test(images_that_no_host_serves_are_an_error),
          cmocka_unit_test(a_damaged_replica_is_not_called_the_place_of_the_data),
          cmocka_unit_test(images_of_a_host_that_is_down_are_degraded),
          cmocka_unit_test(a_stop_does_not_count_on_a_maintenance_that_has_just_begun),
          cmocka_unit_test(a_large_library_is_counted_in_the_background),
          cmocka_unit_test(replicas_and_votes_move_into_other_zones),
          cmocka_unit_test(an_empty_host_stays_while_the_majority_needs_it),
          cmocka_unit_test(a_drain_that_waits_for_a_host_does_not_ask_for_disk),
          cmocka_unit_test(a_repair_says_that_its_source_is_down),
          cmocka_unit_test(kept_orphans_are_a_note_and_no_warning),
          cmocka_unit_test(status_and_ok_to_stop_agree_and_keep_their_word))
