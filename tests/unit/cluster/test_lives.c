/* Hosts that come back: with a damaged log, as a second process of the same host, or while nobody
 * leads yet. */
#include "service.h"
#include "cluster/health.h"

/* Host @id asks to rejoin, as one that cannot vouch for its log; the answer's code. */
static int rejoins(uint64_t id, uint64_t incarnation, const char *nonce)
{
    json_t *args = json_pack("{s:s,s:s,s:I,s:s?}", "code", "LOG_DAMAGED", "reason", "a bad sector",
                             "raft_id", (json_int_t)(id << 16 | incarnation), "nonce", nonce);
    arrives(id, PEER_CONTROL, json_pack("{s:s,s:o}", "method", "host.rejoin", "args", args));
    sim_run_for(w.sim, 20);
    return w.hosts[id].refused;
}

static const char *why(uint64_t id)
{
    return json_str_or(w.hosts[id].answer, "error", "");
}

static const char *first_warning(void)
{
    ask("status", "{}");
    check_ok(answered(100));
    return json_str_or(json_array_get(json_arr(last.result, "warnings"), 0), "text", "");
}

static void a_host_with_a_damaged_log_comes_back_once_under_its_next_incarnation(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].told =
        json_pack("{s:i,s:i,s:I}", "life", 5, "starts", 1, "log_end", (json_int_t)w.s.index);
    passes(1000);
    check_code(rejoins(2, 1, NULL), TSR_EEXIST); /* it reported a moment ago */
    check_str(why(2), "another process of this host is alive: the one that asks runs on a copy of "
                      "its data_dir, or has only just started");
    w.hosts[2].silent = true;
    passes(SUSPECT_MS + 500);
    check_ok(rejoins(2, 1, NULL));
    check_int(applied("host.add"), 0); /* it asked only whether it may */
    check_str(first_warning(), "host host2: a bad sector");
    check_str(json_str(json_array_get(json_arr(last.result, "warnings"), 1), "text"),
              "host host2 is suspect");
    check_ok(rejoins(2, 1, "n1"));
    check_int(json_int(w.hosts[2].answer, "raft_id", 0), 2 << 16 | 2);
    check_int(applied("host.add"), 1);
    check_int(json_int(command("host.add"), "rejoin", 0), 2);
    check_str(json_str(command("host.add"), "raft_address"), "h2:9294");
    check_ok(rejoins(2, 1, "n1")); /* the answer was lost */
    check_int(json_int(w.hosts[2].answer, "raft_id", 0), 2 << 16 | 2);
    check_int(applied("host.add"), 1);
    check_code(rejoins(2, 1, "n2"), TSR_EFORBIDDEN); /* a copy of its old disk */
    check_code(rejoins(2, 2, "n3"), TSR_EBUSY);
    check_str(why(2), "the host has only just joined, and must wait before it joins again");
    check_int(applied("host.add"), 1);
    service_close();
}

static void only_a_leader_lets_a_host_back_and_only_one_that_belongs(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[3].silent = true;
    passes(DOWN_MS + 500);
    check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
    check_code(rejoins(3, 1, "n"), TSR_EFORBIDDEN);
    check_str(why(3),
              "this host was removed from the cluster: run `tessera host reset` on it, which "
              "keeps its images, and join it again");
    leads(false);
    check_code(rejoins(3, 1, "n"), TSR_ENOTLEADER);
    check_str(why(3), "this host does not lead");
    check_code(rejoins(2, 1, "n"), TSR_EEXIST);
    check_str(why(2), "another process of this host is alive, and leads");
    check_int(applied("host.add"), 0);
    service_close();
}

/* Disks are full, say, so that the first entry of the term cannot be stored. */
static void who_is_elected_and_cannot_begin_hands_the_reports_round(void **state)
{
    (void)state;
    service_open(3, 3);
    leads(false);
    w.group.leader = SELF << 16 | 1;
    w.group.ready = false;
    w.hosts[2].told = json_pack("{s:s}", "disk_full", "log");
    passes(1000);
    const json_t *reports = json_obj(w.hosts[3].answer, "reports");
    check_ok(w.hosts[3].refused);
    check_str(json_str(json_obj(reports, "2"), "disk_full"), "log");
    check(json_obj(reports, "1") != NULL);
    check(json_object_get(w.hosts[3].answer, "hosts") == NULL);
    w.group.leader = 0; /* neither does anybody else */
    passes(500);
    check_code(w.hosts[3].refused, TSR_ENOTLEADER);
    service_close();
}

static void pings_are_answered_and_nonsense_is_refused(void **state)
{
    (void)state;
    service_open(2, 2);
    arrives(2, PEER_PING, json_object());
    check_ok(w.hosts[2].refused);
    arrives(2, PEER_CONTROL, json_array());
    check_code(w.hosts[2].refused, TSR_EPROTO);
    arrives(2, PEER_CONTROL, json_object());
    sim_run_for(w.sim, 10);
    check_code(w.hosts[2].refused, TSR_ENOENT);
    service_close();
}

/* A follower hears of the others' lives from the leader, which says how old each report is. */
static void a_follower_tells_two_processes_apart_by_the_leaders_word(void **state)
{
    (void)state;
    const struct peer_life other = {.mark = 8, .starts = 4, .log_end = 100};
    service_open(3, 3);
    leads(false);
    w.report_answer =
        "{'hosts':[{'id':2,'up':true,'age_ms':100},{'id':3,'up':true,'age_ms':5000}],'reports':{"
        "'2':{'raft_id':131073,'life':7,'starts':3,'log_end':50,'applied':60},"
        "'3':{'raft_id':196609,'life':7,'starts':3,'log_end':50,'applied':60}}}";
    passes(1000);
    check_code(cluster_admit(w.c, 2 << 16 | 1, &other, false), TSR_EEXIST);
    check_ok(cluster_admit(w.c, 3 << 16 | 1, &other, false)); /* silent for long */
    struct peer_life old = other;
    old.log_end = 59; /* less than what that host has applied */
    check_code(cluster_admit(w.c, 3 << 16 | 1, &old, false), TSR_ECORRUPT);
    check_ok(cluster_admit(w.c, 3 << 16 | 2, &old, false)); /* another incarnation */
    /* It ended: a report that the leader got before that counts no more. */
    cluster_disconnected(w.c, 2 << 16 | 1);
    passes(500);
    check_ok(cluster_admit(w.c, 2 << 16 | 1, &other, false));
    passes(1500); /* but newer ones do */
    check_code(cluster_admit(w.c, 2 << 16 | 1, &other, false), TSR_EEXIST);
    service_close();
}

static int reports_as(unsigned life, unsigned starts)
{
    json_decref(w.hosts[2].told);
    w.hosts[2].told = json_pack("{s:i,s:i,s:i,s:i}", "raft_id", 2 << 16 | 1, "life", life, "starts",
                                starts, "log_end", 900000);
    tells(2);
    sim_run_for(w.sim, 10);
    return w.hosts[2].refused;
}

/* A report and the end of a consensus link come over two connections, and so in either order. */
static void the_last_report_of_a_process_does_not_keep_its_successor_out(void **state)
{
    (void)state;
    const struct peer_life second = {.mark = 6, .starts = 2, .log_end = 900000};
    const struct peer_life third = {.mark = 7, .starts = 3, .log_end = 900000};
    service_open(2, 2);
    check_ok(reports_as(5, 1));
    check_code(cluster_admit(w.c, 2 << 16 | 1, &second, false), TSR_EEXIST);
    cluster_disconnected(w.c, 2 << 16 | 1);
    check_ok(reports_as(5, 1));
    check_ok(cluster_admit(w.c, 2 << 16 | 1, &second, false));
    check_ok(reports_as(6, 2));
    check_ok(reports_as(6, 2)); /* the successor counts as alive from its first report on */
    check_code(reports_as(7, 3), TSR_EEXIST);
    cluster_disconnected(w.c, 2 << 16 | 1); /* this time only the link breaks, and comes back */
    check_ok(cluster_admit(w.c, 2 << 16 | 1, &second, false));
    check_ok(reports_as(6, 2));
    check_code(cluster_admit(w.c, 2 << 16 | 1, &third, false), TSR_EEXIST);
    cluster_disconnected(w.c, 2 << 16 | 1); /* it stays broken, but the reports go on */
    passes(2000);
    check_code(cluster_admit(w.c, 2 << 16 | 1, &third, false), TSR_EEXIST);
    service_close();
}

static void a_late_report_of_a_process_that_has_ended_raises_no_warning(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(reports_as(5, 1));
    cluster_disconnected(w.c, 2 << 16 | 1);
    check_ok(reports_as(6, 2));
    check_code(reports_as(5, 1), TSR_ECORRUPT);
    check_ok(reports_as(6, 2));
    passes(1000);
    check_str(first_warning(), "");
    check_code(reports_as(9, 1), TSR_ECORRUPT); /* a copy */
    check_ok(reports_as(6, 2));
    passes(1000);
    check(strstr(first_warning(), "with the identity of host host2") != NULL);
    service_close();
}

static void two_processes_that_both_connect_are_told_after_a_while(void **state)
{
    (void)state;
    const struct peer_life other = {.mark = 8, .starts = 4, .log_end = 100};
    service_open(3, 3);
    leads(false);
    w.report_answer = "{'hosts':[{'id':3,'up':true,'age_ms':5000}],'reports':{"
                      "'3':{'raft_id':196609,'life':7,'starts':3,'log_end':50,'applied':60}}}";
    passes(1000);
    for (unsigned n = 0; n < 8; n++) { /* its connection still lives */
        check_code(cluster_admit(w.c, 3 << 16 | 1, &other, true), TSR_EEXIST);
        passes(250);
    }
    check(json_object_get(w.report, "seen_twice") == NULL);
    check_code(cluster_admit(w.c, 3 << 16 | 1, &other, true), TSR_EEXIST);
    passes(1000);
    check_int(json_integer_value(json_array_get(json_arr(w.report, "seen_twice"), 0)), 3);
    service_close();
}

/* The reason comes from another host, so only known codes are passed on. */
static void the_status_says_why_a_host_wants_to_rejoin(void **state)
{
    (void)state;
    static const char *const codes[][2] = {{"LOG_DAMAGED", "LOG_DAMAGED"},
                                           {"STATE_DAMAGED", "STATE_DAMAGED"},
                                           {"STATE_DIVERGED", "STATE_DIVERGED"},
                                           {"HOST_TWICE", "HOST_TWICE"},
                                           {"SOMETHING", "LOG_DAMAGED"}};
    service_open(3, 3);
    w.hosts[2].silent = true;
    passes(SUSPECT_MS + 500);
    for (size_t i = 0; i < array_len(codes); i++) {
        arrives(2, PEER_CONTROL,
                json_pack("{s:s,s:{s:s,s:s,s:s,s:I}}", "method", "host.rejoin", "args", "code",
                          codes[i][0], "reason", "its words", "version", "7", "raft_id",
                          (json_int_t)(2 << 16 | 1)));
        sim_run_for(w.sim, 20);
        check_ok(w.hosts[2].refused);
        const json_t *report = health_seen(w.c, 2)->report.json;
        check_str(json_str(report, "damage"), codes[i][1]);
        check_str(json_str(report, "damage_reason"), "its words");
        check_str(json_str(report, "version"), "7");
        check(!health_fresh(w.c, 2)); /* it is not up because of that */
    }
    service_close();
}

static void after_a_loss(void)
{
    w.o.rebuilt_code = "LOG_DAMAGED";
    w.o.rebuilt_reason = "a bad sector";
}

static void a_host_tells_for_a_minute_that_it_was_rebuilt(void **state)
{
    (void)state;
    service_prepare = after_a_loss;
    service_open(3, 3);
    service_prepare = NULL;
    leads(false);
    passes(55000);
    check_str(json_str(w.report, "damage"), "LOG_DAMAGED");
    check_str(json_str(w.report, "damage_reason"), "a bad sector");
    passes(3000);
    check(json_str(w.report, "damage") == NULL);
    service_close();
}

/* A copy of its data_dir was started: the right process goes on reporting. */
static void a_copy_that_wants_to_rejoin_is_told_to_operators(void **state)
{
    (void)state;
    service_open(3, 3);
    passes(1000);
    check_code(rejoins(2, 1, NULL), TSR_EEXIST);
    passes(500);
    check_code(rejoins(2, 1, NULL), TSR_EEXIST); /* it may just have ended */
    passes(1000);
    check_str(first_warning(), "");
    check_code(rejoins(2, 1, NULL), TSR_EEXIST);
    passes(1000);
    check(strstr(first_warning(), "with the identity of host host2") != NULL);
    service_close();
}

/* What the incarnation before had applied says nothing about the log of the next one. */
static void each_incarnation_has_a_life_of_its_own(void **state)
{
    (void)state;
    service_open(3, 3);
    for (unsigned n = 0; n < 4; n++) {
        static const struct {
            unsigned incarnation, life, applied, log_end;
            int code;
        } rows[] = {{1, 5, 900000, 0, 0},
                    {2, 6, 50, 0, 0},
                    {2, 7, 50, 49, TSR_ECORRUPT},
                    {2, 7, 50, 50, 0}};
        json_decref(w.hosts[2].told);
        w.hosts[2].told = json_pack(
            "{s:I,s:i,s:i,s:I,s:I}", "raft_id", (json_int_t)(2 << 16 | rows[n].incarnation), "life",
            rows[n].life, "starts", (int)n + 1, "applied", (json_int_t)rows[n].applied, "log_end",
            (json_int_t)rows[n].log_end);
        cluster_disconnected(w.c, 2 << 16 | rows[n].incarnation);
        tells(2);
        sim_run_for(w.sim, 10);
        check_code(w.hosts[2].refused, rows[n].code);
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_host_with_a_damaged_log_comes_back_once_under_its_next_incarnation),
          cmocka_unit_test(a_late_report_of_a_process_that_has_ended_raises_no_warning),
          cmocka_unit_test(the_status_says_why_a_host_wants_to_rejoin),
          cmocka_unit_test(a_host_tells_for_a_minute_that_it_was_rebuilt),
          cmocka_unit_test(a_copy_that_wants_to_rejoin_is_told_to_operators),
          cmocka_unit_test(each_incarnation_has_a_life_of_its_own),
          cmocka_unit_test(only_a_leader_lets_a_host_back_and_only_one_that_belongs),
          cmocka_unit_test(who_is_elected_and_cannot_begin_hands_the_reports_round),
          cmocka_unit_test(pings_are_answered_and_nonsense_is_refused),
          cmocka_unit_test(a_follower_tells_two_processes_apart_by_the_leaders_word),
          cmocka_unit_test(the_last_report_of_a_process_does_not_keep_its_successor_out),
          cmocka_unit_test(two_processes_that_both_connect_are_told_after_a_while))
