/* Uploads and imports whose host goes away, staged data that nobody imports, tasks that are over.
 */
#include "service.h"

#include "cluster/imports.h"
#include "tessera/meta/directory.h"
#include "tessera/model/import_task.h"
#include "tessera/sys/expiry.h"

enum { GONE_MS = 20000 };

static void import_with(unsigned n, unsigned host, const char *session, const char *input)
{
    create(&w.s, uuid(n));
    check_ok(run(&w.s,
                 "{'op':'import.start','id':'%s','session':'%s','host':%u,'method':'web-download',"
                 "'store':'t','task':{'id':'%s','type':'api_image_import','owner':'p1',"
                 "'user_id':'u','request_id':'r','input':%s}}",
                 uuid(n), session, host, uuid(49 + n), input));
}

static void import(unsigned n, unsigned host)
{
    import_with(n, host, "im", "{}");
}

static void importing_on(unsigned host)
{
    import(1, host);
}

/* Sixteen at a time, to all hosts that can run them. */
static void many_imports_are_spread_over_the_hosts_that_are_left(void **state)
{
    (void)state;
    enum { IMPORTS = 20, AT_ONCE = 16 };
    unsigned to[6] = {0};
    service_open(5, 3);
    check_ok(run(&w.s, "{'op':'host.update','id':4,'set':{'roles':['witness']}}"));
    for (unsigned n = 1; n <= IMPORTS; n++) {
        import(n, 3);
    }
    w.hosts[3].silent = true;
    while (applied("import.assign") == 0) {
        passes(BEAT_MS);
    }
    check_int(applied("import.assign"), AT_ONCE);
    passes(1500);
    check_int(applied("import.assign"), IMPORTS);
    for (size_t i = 0; i < json_array_size(w.commands); i++) {
        const json_t *one = json_array_get(w.commands, i);
        if (strcmp(json_str_or(one, "op", ""), "import.assign") == 0) {
            to[json_int(one, "host", 0)]++;
        }
    }
    check_int(to[3] + to[4], 0);
    check(to[1] > 2 && to[2] > 2 && to[5] > 2);
    service_close();
}

/* Its host is not only down: it was removed. */
static void an_import_of_a_removed_host_goes_on(void **state)
{
    (void)state;
    service_open(3, 3);
    importing_on(3);
    check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
    passes(1500);
    check_int(applied("import.assign"), 1);
    service_close();
}

/* It is started again there when one is back. */
static void an_import_without_any_host_waits(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'host.update','id':1,'set':{'roles':['witness']}}"));
    w.transfer_refused = TSR_EBUSY;
    importing_on(3);
    w.hosts[2].silent = w.hosts[3].silent = true;
    passes(GONE_MS + 3000);
    check_int(applied("import.assign") + applied("import.fail"), 0);
    w.hosts[2].silent = false;
    passes(2000);
    check_int(applied("import.assign"), 1);
    check_int(json_int(command("import.assign"), "host", 0), 2);
    service_close();
}

static uint64_t stage_life_ms;
static void with_a_stage_life(void)
{
    w.o.stage_life_ms = stage_life_ms;
}

static void an_import_goes_to_another_host_once(void **state)
{
    (void)state;
    service_open(3, 3);
    importing_on(3);
    passes(3000);
    check_int(applied("import.assign"), 0);
    w.hosts[3].silent = true;
    passes(GONE_MS - 1000);
    check_int(applied("import.assign"), 0); /* it may be back soon */
    passes(DOWN_MS);
    check_int(applied("import.assign"), 1);
    const json_t *assign = command("import.assign");
    check_int(json_int(assign, "host", 0), 2); /* by the image's id */
    check_str(json_str(assign, "id"), uuid(1));
    check_str(json_str(assign, "task"), uuid(50));
    check_int(json_int(assign, "epoch", 0), 2);
    passes(5000);
    check_int(applied("import.assign"), 1);
    w.hosts[2].silent = true;
    passes(GONE_MS + 2000);
    check_int(applied("import.assign"), 1);
    check_int(applied("import.fail"), 1);
    check_field(&w.s, uuid(1), "status", "\"queued\"");
    service_close();
}

/* --- orderly stops -------------------------------------------------------------------------- */

#define THIS_PROCESS "01020304aa"
#define COPY "{'import_req':{'method':{'name':'web-download','uri':'tessera:///x'}}}"

static void open_three_hosts(void)
{
    service_open(3, 3);
    passes(1000);
}

static bool has_stop(unsigned n, int64_t epoch)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *task = NULL;
    check_ok(meta_view_open(w.s.m, &view));
    check_ok(meta_dir_get(view, DIR_TASK, uuid(49 + n), &task));
    return import_task_has_stop(task, epoch);
}

static void a_stop_is_recorded_for_the_imports_of_this_process_alone(void **state)
{
    (void)state;
    enum { OWN = 20 };
    bool done = false;
    open_three_hosts();
    for (unsigned n = 1; n <= OWN; n++) {
        import_with(n, SELF, THIS_PROCESS, "{}");
    }
    import_with(OWN + 1, SELF, "of a process that crashed", "{}");
    import_with(OWN + 2, 2, THIS_PROCESS, "{}");
    import_with(OWN + 3, SELF, THIS_PROCESS, COPY);
    cluster_step_down(w.c, service_closed, &done);
    while (w.transfers == 0) {
        passes(BEAT_MS);
    }
    for (unsigned n = 1; n <= OWN + 3; n++) {
        check_int(has_stop(n, 1), n <= OWN);
    }
    handed_over_as(0);
    check(done);
    import_with(OWN + 4, SELF, THIS_PROCESS, "{}"); /* one of the last requests */
    passes(2000);
    check(has_stop(OWN + 4, 1));
    service_close();
}

static void a_stop_waits_for_the_claim_of_an_assigned_import(void **state)
{
    (void)state;
    bool done = false;
    open_three_hosts();
    importing_on(2);
    check_ok(run(&w.s, "{'op':'import.assign','id':'%s','task':'%s','epoch':2,'host':1}", uuid(1),
                 uuid(50)));
    cluster_step_down(w.c, service_closed, &done);
    passes(1000);
    check_int(w.transfers, 0);
    check_ok(run(&w.s,
                 "{'op':'import.claim','id':'%s','task':'%s','epoch':2,'host':1,"
                 "'session':'" THIS_PROCESS "'}",
                 uuid(1), uuid(50)));
    passes(500);
    check(has_stop(1, 2) && !has_stop(1, 1));
    check_int(w.transfers, 1);
    service_close();
}

static void a_stop_goes_on_without_its_record(void **state)
{
    (void)state;
    bool done = false;
    open_three_hosts();
    import_with(1, SELF, THIS_PROCESS, "{}");
    w.no_majority = true;
    cluster_step_down(w.c, service_closed, &done);
    for (unsigned n = 0; n < 100 && !done && w.transfers == 0; n++) {
        passes(BEAT_MS);
    }
    check(done || w.transfers == 1);
    check(!has_stop(1, 1));
    service_close();
}

static void the_leader_hands_no_copy_over(void **state)
{
    (void)state;
    json_auto_t *again = json_array(), *failing = json_array();
    open_three_hosts();
    import_with(1, 3, "im", COPY);
    import(2, 3);
    check_ok(imports_foresee_stop(w.c, 3, again, failing));
    check(json_array_size(again) == 1 && json_array_size(failing) == 1);
    check_str(json_string_value(json_array_get(failing, 0)), uuid(1));
    w.hosts[3].silent = true;
    passes(GONE_MS + DOWN_MS);
    check_field(&w.s, uuid(1), "status", "\"queued\"");
    check_int(applied("import.assign"), 1);
    check_str(json_str(command("import.assign"), "id"), uuid(2));
    service_close();
}

static void uploads_end_with_the_host_that_received_them(void **state)
{
    (void)state;
    service_open(3, 3);
    for (unsigned n = 1; n <= 3; n++) {
        create(&w.s, uuid(n));
        check_ok(run(&w.s,
                     "{'op':'image.saving','id':'%s','session':'01020304%u','host':%u,"
                     "'kind':'%s'}",
                     uuid(n), n, n, n == 2 ? "stage" : "upload"));
    }
    w.hosts[2].silent = w.hosts[3].silent = true;
    passes(SUSPECT_MS + 500);
    check_int(applied("image.abort"), 0);
    passes(GONE_MS);
    check_field(&w.s, uuid(1), "status", "\"saving\"");
    check_field(&w.s, uuid(2), "status", "\"queued\"");
    check_field(&w.s, uuid(3), "status", "\"queued\"");
    service_close();
}

/* Sessions carry a mark of the process that began them. */
static void a_host_ends_what_its_process_before_was_receiving(void **state)
{
    (void)state;
    service_open(3, 3);
    leads(false);
    for (unsigned n = 1; n <= 4; n++) {
        static const char *const marks[] = {"01020304", "01020305", "ff020304", "01020305"};
        create(&w.s, uuid(n));
        check_ok(run(&w.s,
                     "{'op':'image.saving','id':'%s','session':'%sx','host':%u,'kind':'upload'}",
                     uuid(n), marks[n - 1], n == 4 ? 2 : 1));
    }
    passes(12000);
    check_field(&w.s, uuid(1), "status", "\"saving\"");
    check_field(&w.s, uuid(2), "status", "\"queued\"");
    check_field(&w.s, uuid(3), "status", "\"queued\"");
    check_field(&w.s, uuid(4), "status", "\"saving\""); /* another host's */
    check_int(applied("image.abort"), 2);
    service_close();
}

static void stage(unsigned n)
{
    create(&w.s, uuid(n));
    check_ok(run(&w.s, "{'op':'image.saving','id':'%s','session':'st','host':1,'kind':'stage'}",
                 uuid(n)));
    check_ok(run(&w.s,
                 "{'op':'image.stage','id':'%s','session':'st','manifest':'" MANIFEST_A
                 "','size':7,"
                 "'virtual_size':null,'checksum':'0123456789abcdef0123456789abcdef',"
                 "'os_hash_algo':'sha512','os_hash_value':'ab','replicas':[1],'placement':[1],"
                 "'write_replicas':1}",
                 uuid(n)));
}

static void open_with_staged_data(void)
{
    service_open(1, 1);
    stage(1);
}

/* Without a limit the data stays. With a short limit, hosts look for old data more often. */
static void staged_data_stays_as_long_as_the_setting_says(void **state)
{
    (void)state;
    static const struct {
        uint64_t life_ms, there_ms, gone_ms;
    } rows[] = {{0, 200000, 0}, {5000, 4000, 8000}};
    service_prepare = with_a_stage_life;
    for (size_t i = 0; i < array_len(rows); i++) {
        stage_life_ms = rows[i].life_ms;
        open_with_staged_data();
        sim_run_for(w.sim, rows[i].there_ms);
        check_int(applied("image.unstage"), 0);
        sim_run_for(w.sim, rows[i].gone_ms);
        check_int(applied("image.unstage"), rows[i].gone_ms != 0);
        service_close();
    }
    service_prepare = NULL;
}

static void much_staged_data_goes_sixteen_at_a_time(void **state)
{
    (void)state;
    enum { IMAGES = 20, AT_ONCE = 16 };
    service_prepare = with_a_stage_life;
    stage_life_ms = 5000;
    service_open(1, 1);
    for (unsigned n = 1; n <= IMAGES; n++) {
        stage(n);
    }
    while (applied("image.unstage") == 0) {
        sim_run_for(w.sim, 100);
    }
    check_int(applied("image.unstage"), AT_ONCE);
    sim_run_for(w.sim, 10000);
    check_int(applied("image.unstage"), IMAGES);
    service_close();
    service_prepare = NULL;
}

static void staged_data_goes_when_nobody_imports_it(void **state)
{
    (void)state;
    open_with_staged_data();
    sim_run_for(w.sim, 590000);
    check_field(&w.s, uuid(1), "status", "\"uploading\"");
    sim_run_for(w.sim, 140000); /* it is looked at once a minute */
    check_field(&w.s, uuid(1), "status", "\"queued\"");
    check_int(applied("image.unstage"), 1);
    service_close();
}

static void an_archive_stays_while_it_is_read_and_then_goes_with_its_image(void **state)
{
    (void)state;
    open_with_staged_data();
    check_ok(
        run(&w.s,
            "{'op':'image.update','id':'%s','set':{},'props_set':{'tessera_staging_only':'true'}}",
            uuid(1)));
    create(&w.s, uuid(2));
    check_ok(run(
        &w.s,
        "{'op':'import.start','id':'%s','session':'im','host':1,'method':'web-download',"
        "'task':{'id':'%s','type':'t','input':{'import_req':{'method':{'staged_image':'%s'}}}}}",
        uuid(2), uuid(50), uuid(1)));
    sim_run_for(w.sim, 730000);
    check_field(&w.s, uuid(1), "status", "\"uploading\"");
    check_ok(run(&w.s, "{'op':'import.fail','id':'%s','session':'im','message':'no'}", uuid(2)));
    sim_run_for(w.sim, 70000);
    struct meta_view *v = view(&w.s);
    check(meta_image_deleted(v, uuid(1)));
    meta_view_close(v);
    service_close();
}

static void tasks_go_when_their_time_is_over_however_many_there_are(void **state)
{
    (void)state;
    enum { TASKS = 250, DAY_MS = 24 * 3600 * 1000 };
    service_open(1, 1);
    importing_on(1);
    check_ok(run(&w.s, "{'op':'import.fail','id':'%s','session':'im','message':'no'}", uuid(1)));
    json_t *task = NULL;
    struct meta_view *v = view(&w.s);
    check_ok(meta_dir_get(v, DIR_TASK, uuid(50), &task));
    meta_view_close(v);
    int64_t left_ms = (json_int(task, "expires_at", 0) - loop_wall_us(w.loop)) / 1000;
    json_decref(task);
    check(left_ms > DAY_MS && left_ms <= 2 * DAY_MS);
    sim_run_for(w.sim, 5000);
    check_int(applied("task.expire"), 0);
    for (unsigned n = 100; n < 100 + TASKS; n++) {
        check_ok(run(&w.s,
                     "{'op':'dir.put','kind':'task','id':'%s','value':{'id':'%s','owner':'p1',"
                     "'created_at':1,'expires_at':%lld}}",
                     uuid(n), uuid(n),
                     (long long)loop_wall_us(w.loop) + (n % 2 == 0 ? -1 : 3600000000)));
    }
    sim_run_for(w.sim, 5000);
    unsigned expired = 0;
    for (size_t i = 0; i < json_array_size(w.commands); i++) {
        expired += (unsigned)json_array_size(json_arr(json_array_get(w.commands, i), "ids"));
    }
    check_int(expired, TASKS / 2);
    unsigned before = applied("task.expire");
    check_ok(run(&w.s, /* before all others, in the next round */
                 "{'op':'dir.put','kind':'task','id':'%s','value':{'id':'%s','owner':'p1',"
                 "'created_at':1,'expires_at':1}}",
                 uuid(2), uuid(2)));
    sim_run_for(w.sim, 5000);
    check_int(applied("task.expire"), before + 1);
    service_close();
}

static struct expiry_state expiry;

static void share_expiry(void)
{
    sim_loop_share_expiry(w.loop, &expiry);
}

static bool has_task(unsigned n)
{
    meta_view_auto_t *v = view(&w.s);
    json_auto_t *task = NULL;
    return meta_dir_get(v, DIR_TASK, uuid(n), &task) == 0;
}

static void a_task_from_the_future_goes_when_it_has_lasted_its_time(void **state)
{
    (void)state;
    enum { LIFE_MS = 20000 };
    service_prepare = share_expiry;
    service_open(1, 1);
    service_prepare = NULL;
    long long dated_us = loop_wall_us(w.loop) + 5000 * INT64_C(86400000000);
    check_ok(run(&w.s,
                 "{'op':'dir.put','kind':'task','id':'%s','value':{'id':'%s','owner':'p1',"
                 "'created_at':1,'updated_at':%lld,'expires_at':%lld}}",
                 uuid(2), uuid(2), dated_us, dated_us + LIFE_MS * 1000));
    sim_run_for(w.sim, LIFE_MS / 2);
    check(has_task(2));
    sim_run_for(w.sim, LIFE_MS);
    check(!has_task(2));
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_task_from_the_future_goes_when_it_has_lasted_its_time),
          cmocka_unit_test(an_import_goes_to_another_host_once),
          cmocka_unit_test(many_imports_are_spread_over_the_hosts_that_are_left),
          cmocka_unit_test(a_stop_is_recorded_for_the_imports_of_this_process_alone),
          cmocka_unit_test(a_stop_waits_for_the_claim_of_an_assigned_import),
          cmocka_unit_test(a_stop_goes_on_without_its_record),
          cmocka_unit_test(the_leader_hands_no_copy_over),
          cmocka_unit_test(an_import_of_a_removed_host_goes_on),
          cmocka_unit_test(an_import_without_any_host_waits),
          cmocka_unit_test(staged_data_stays_as_long_as_the_setting_says),
          cmocka_unit_test(uploads_end_with_the_host_that_received_them),
          cmocka_unit_test(a_host_ends_what_its_process_before_was_receiving),
          cmocka_unit_test(much_staged_data_goes_sixteen_at_a_time),
          cmocka_unit_test(staged_data_goes_when_nobody_imports_it),
          cmocka_unit_test(an_archive_stays_while_it_is_read_and_then_goes_with_its_image),
          cmocka_unit_test(tasks_go_when_their_time_is_over_however_many_there_are))
