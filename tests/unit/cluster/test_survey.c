/* Many questions about all images at once: the control loop looks into one at a time. */
#include "service.h"

enum { QUESTIONS = 30 };
static const char *const all_hosts[] = {"host1", "host2", "host3"};
static struct asked asked[QUESTIONS];

static void ask_as(size_t i, const char *method, const char *host)
{
    asked[i] = (struct asked){.call = {.loop = w.loop, .method = method, .cb = asked_cb}};
    asked[i].call.args = json_pack("{s:s}", "host", host);
    asked[i].call.arg = &asked[i];
    cluster_call(w.c, &asked[i].call);
}

/* About each host in turn. */
static void ask_all(void)
{
    for (size_t i = 0; i < QUESTIONS; i++) {
        ask_as(i, "host.drain.show", all_hosts[i % array_len(all_hosts)]);
    }
}

/* How many have this answer. */
static size_t answers(int status)
{
    size_t count = 0;
    for (size_t i = 0; i < QUESTIONS; i++) {
        count += asked[i].done && asked[i].status == status;
    }
    return count;
}

static void forget_all(void)
{
    for (size_t i = 0; i < QUESTIONS; i++) {
        json_decref(asked[i].result);
    }
}

static void one_question_is_looked_into_in_a_round_of_the_loop(void **state)
{
    (void)state;
    service_open(3, 3);
    image_on(1, 10, "[2]");
    ask_all();
    size_t before = 0, rounds = 0;
    for (unsigned ms = 0; ms < 1000 && before < QUESTIONS; ms++) {
        sim_run_for(w.sim, 1);
        size_t now = answers(0);
        check(now <= before + QUESTIONS / array_len(all_hosts));
        rounds += now > before;
        before = now;
    }
    check_int(before, QUESTIONS);
    check_int(rounds, array_len(all_hosts)); /* equal questions are answered together */
    for (size_t i = 0; i < QUESTIONS; i++) {
        const char *host = all_hosts[i % array_len(all_hosts)];
        check_str(json_str(asked[i].result, "host"), host);
        check_int(json_int(asked[i].result, "images_left", -1), strcmp(host, "host2") == 0);
    }
    forget_all();
    service_close();
}

/* With each kind of number in it: what is at risk, what finds no room, what is being moved. */
static void who_asks_the_same_gets_the_whole_answer(void **state)
{
    (void)state;
    enum { GIB_IN_MIB = 1024 };
    static const struct {
        const char *method, *key; /* of a number that is not 0 */
    } rows[] = {{"host.stop_check", "images"},
                {"host.stop_check", "images_at_risk"},
                {"host.stop_check", "images_unavailable"},
                {"host.drain.show", "copies"},
                {"host.drain.show", "images_without_room"},
                {"rebalance.show", "copies"},
                {"job.list", NULL}};
    service_open(4, 3);
    w.o.replicas = 2;
    cluster_reconfigure(w.c, &w.o);
    refuses(2, 3, 600 * GIB_IN_MIB);
    refuses(4, 3, 600 * GIB_IN_MIB);
    passes(2000);
    image_on(1, 10, "[1,3]");
    image_on(2, 10, "[3]");
    ask("host.drain", "{'host':'host3'}");
    check_ok(answered(9000));
    image_on(3, 600 * GIB_IN_MIB, "[1,3]");
    for (size_t i = 0; i < array_len(rows); i++) {
        image_on((unsigned)(4 + i), 10, "[1,3]"); /* of which no copy is being made yet */
        ask_as(0, rows[i].method, "host3");
        ask_as(1, rows[i].method, "host3");
        sim_run_for(w.sim, 100);
        check(asked[0].done && asked[1].done);
        check(rows[i].key == NULL || json_int(asked[0].result, rows[i].key, 0) > 0);
        check(json_equal(asked[0].result, asked[1].result));
        json_decref(asked[0].result);
        json_decref(asked[1].result);
    }
    service_close();
}

static void all_questions_end_when_another_host_leads(void **state)
{
    (void)state;
    service_open(3, 3);
    ask_all();
    sim_run_for(w.sim, 2);
    leads(false);
    sim_run_for(w.sim, 1000);
    check(answers(0) < QUESTIONS);
    check_int(answers(0) + answers(TSR_ENOTLEADER), QUESTIONS);
    forget_all();
    service_close();
}

static void a_service_that_closes_answers_those_that_wait(void **state)
{
    (void)state;
    service_open(3, 3);
    ask_all();
    sim_run_for(w.sim, 2);
    check(answers(0) < QUESTIONS);
    service_close();
    for (size_t i = 0; i < QUESTIONS; i++) {
        check(asked[i].done);
    }
    forget_all();
}

TEST_MAIN(cmocka_unit_test(one_question_is_looked_into_in_a_round_of_the_loop),
          cmocka_unit_test(who_asks_the_same_gets_the_whole_answer),
          cmocka_unit_test(all_questions_end_when_another_host_leads),
          cmocka_unit_test(a_service_that_closes_answers_those_that_wait))
