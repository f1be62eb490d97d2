/* Jobs that a client drives with one call after the other: they last as long as the calls come. */
#include "cluster/jobs/jobs.h"
#include "cluster/jobs/noted_private.h"
#include "service.h"

enum { ENDED_MS = 10000 };

/* A client goes on with the job; whether it may. */
static bool notes(const char *id, int done, int total)
{
    ask("job.note",
        "{'who':{'user':'ann'},'job':{'id':'%s','kind':'verify','subject':'all images',"
        "'bytes_done':%d,'bytes_total':%d}}",
        id, done, total);
    check_ok(answered(100));
    return !json_bool(last.result, "canceled", true);
}

/* As the leader lists it; NULL: it has ended. */
static const json_t *listed(const char *id)
{
    const json_t *found = NULL;
    ask("job.list", "{}");
    check_ok(answered(100));
    for (size_t i = 0; i < json_array_size(json_arr(last.result, "jobs")); i++) {
        const json_t *one = json_array_get(json_arr(last.result, "jobs"), i);
        found = strcmp(json_str_or(one, "id", ""), id) == 0 ? one : found;
    }
    return found;
}

static void a_job_is_listed_until_ten_seconds_after_its_last_call(void **state)
{
    (void)state;
    service_open(2, 2);
    check(notes("verify-a", 0, 1000000));
    passes(4000);
    check(notes("verify-a", 200000, 1000000));
    passes(1000);
    const json_t *job = listed("verify-a");
    check(job != NULL);
    check_str(json_str(job, "kind"), "verify");
    check_str(json_str(job, "subject"), "all images");
    check_str(json_str(job, "host"), "host1");
    check_str(json_str(job, "by"), "ann");
    check_str(json_str(job, "state"), "running");
    check_int(json_int(job, "bytes_done", 0), 200000);
    check_int(json_int(job, "bytes_total", 0), 1000000);
    int64_t rate = json_int(job, "bytes_per_second", 0); /* 200 kB in five seconds */
    assert_in_range(rate, 39000, 40000);
    check_int(json_int(job, "seconds_left", 0), (800000 + rate - 1) / rate);
    check(json_is_null(json_object_get(job, "images_left")));
    passes(ENDED_MS - 2000);
    check(listed("verify-a") != NULL);
    passes(2000);
    check(listed("verify-a") == NULL);
    service_close();
}

static void a_job_that_was_canceled_learns_it_at_its_next_call(void **state)
{
    (void)state;
    service_open(2, 2);
    check(notes("verify-a", 1, 10));
    check(notes("backup-b", 1, 10));
    passes(1000);
    ask("job.change", "{'id':'verify-a','action':'pause'}");
    check_code(answered(100), TSR_ECONFLICT);
    check_str(last.why, "this job is run by a command of a client: interrupt that command, and "
                        "continue with --after");
    ask("job.change", "{'id':'backup-b','action':'cancel'}");
    check_code(answered(100), TSR_ECONFLICT);
    check_str(last.why, "this job is run by a command of a client: interrupt that command");
    check(notes("verify-a", 2, 10));
    ask("job.change", "{'id':'verify-a','action':'cancel'}");
    check_ok(answered(100));
    check(!notes("verify-a", 3, 10));
    check(notes("backup-b", 2, 10));
    passes(1000);
    check(listed("verify-a") == NULL);
    check(listed("backup-b") != NULL);
    service_close();
}

/* There is room for sixteen, so the last of them gets the place of the canceled one. */
static void a_new_job_is_not_canceled_with_the_one_before_it(void **state)
{
    (void)state;
    char id[24];
    service_open(2, 2);
    check(notes("verify-a", 1, 10));
    passes(1000);
    ask("job.change", "{'id':'verify-a','action':'cancel'}");
    check_ok(answered(100));
    for (unsigned n = 0; n < NOTED_MAX; n++) {
        snprintf(id, sizeof(id), "verify-%u", n);
        check(notes(id, 1, 10));
    }
    check(notes("verify-a", 1, 10)); /* begun again */
    service_close();
}

static void a_job_of_another_host_is_stopped_there(void **state)
{
    (void)state;
    service_open(2, 2);
    w.hosts[2].told = json_pack("{s:[{s:s,s:s}]}", "jobs", "id", "verify-c", "kind", "verify");
    passes(1000);
    w.call_answer = "{}";
    ask("job.change", "{'id':'verify-c','action':'cancel'}");
    check_ok(answered(100));
    check_int(w.called_host, 2);
    check_str(json_str(w.called, "method"), "job.stop");
    check_str(json_str(json_obj(w.called, "args"), "id"), "verify-c");
    w.call_code = TSR_ENOENT;
    w.call_answer = "{'error':'the job has ended'}";
    ask("job.change", "{'id':'verify-c','action':'cancel'}");
    check_code(answered(100), TSR_ENOENT);
    check_str(last.why, "the job has ended");
    ask("job.stop", "{'id':'verify-c'}"); /* this host has no such job */
    check_code(answered(100), TSR_ENOENT);
    service_close();
}

static void a_job_that_says_so_has_ended(void **state)
{
    (void)state;
    service_open(2, 2);
    check(notes("backup-a", 1, 10));
    passes(1000);
    check(listed("backup-a") != NULL);
    ask("job.note", "{'job':{'id':'backup-a','kind':'backup','ended':true}}");
    check_ok(answered(100));
    passes(1000);
    check(listed("backup-a") == NULL);
    service_close();
}

/* There is room for sixteen. The one that has been silent for longest goes. */
static void of_too_many_jobs_the_oldest_is_forgotten(void **state)
{
    (void)state;
    char id[24];
    service_open(2, 2);
    for (unsigned n = 0; n < NOTED_MAX; n++) {
        snprintf(id, sizeof(id), "verify-%u", n);
        check(notes(id, 0, 1));
        sim_run_for(w.sim, 10);
    }
    check(notes("verify-0", 1, 1)); /* now the second one is the oldest */
    sim_run_for(w.sim, 10);
    check(notes("verify-new", 0, 1));
    passes(1000);
    for (unsigned n = 0; n < NOTED_MAX; n++) {
        snprintf(id, sizeof(id), "verify-%u", n);
        check_int(listed(id) != NULL, n != 1);
    }
    check(listed("verify-new") != NULL);
    service_close();
}

static void an_id_that_does_not_fit_is_not_kept(void **state)
{
    (void)state;
    char id[sizeof(((struct noted_job *)0)->id) + 1];
    service_open(2, 2);
    memset(id, 'x', sizeof(id));
    id[sizeof(id) - 1] = '\0';
    check(notes(id, 0, 1));
    check(notes("", 0, 1));
    check(notes(id + 1, 0, 1));
    passes(1000);
    check(listed(id) == NULL);
    check(listed("") == NULL);
    check(listed(id + 1) != NULL);
    service_close();
}

/* They have room for 79 bytes, and each of these characters takes two. */
static void long_names_are_cut_between_characters(void **state)
{
    (void)state;
    char name[200] = "", kept[80] = "";
    service_open(2, 2);
    for (unsigned i = 0; i < 60; i++) {
        strcat(name, "\xc3\xa9");
    }
    memcpy(kept, name, 78);
    ask("job.note", "{'who':{'user':'%s'},'job':{'id':'verify-u','kind':'verify','subject':'%s'}}",
        name, name);
    check_ok(answered(100));
    passes(1000);
    const json_t *job = listed("verify-u");
    check(job != NULL);
    check_str(json_str(job, "by"), kept);
    check_str(json_str(job, "subject"), kept);
    check(json_is_null(json_object_get(job, "bytes_done")));
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_job_is_listed_until_ten_seconds_after_its_last_call),
          cmocka_unit_test(a_job_that_was_canceled_learns_it_at_its_next_call),
          cmocka_unit_test(a_job_that_says_so_has_ended),
          cmocka_unit_test(a_new_job_is_not_canceled_with_the_one_before_it),
          cmocka_unit_test(a_job_of_another_host_is_stopped_there),
          cmocka_unit_test(of_too_many_jobs_the_oldest_is_forgotten),
          cmocka_unit_test(an_id_that_does_not_fit_is_not_kept),
          cmocka_unit_test(long_names_are_cut_between_characters))
