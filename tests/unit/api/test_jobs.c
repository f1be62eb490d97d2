/* Imports in the list of jobs: as many as there are, and each project sees its own. The jobs of the
 * cluster need its service (cluster/test_jobs). */
#include "site.h"

#include <unistd.h>

enum { IMPORTS = 1000, BATCH = 50 };

static void id_of(char kind, unsigned n, char out[40])
{
    snprintf(out, 40, "%08x-0000-4000-8%c00-000000000000", n, kind);
}

/* Images of @project that are being imported: @first and those after it. */
static void begin_imports(const char *project, unsigned first, unsigned count)
{
    for (unsigned n = first; n < first + count; n += BATCH) {
        json_t *commands = json_array();
        for (unsigned i = n; i < n + BATCH && i < first + count; i++) {
            char image[40], task[40], name[32];
            id_of('1', i, image);
            id_of('2', i, task);
            snprintf(name, sizeof(name), "image %u", i);
            json_array_append_new(commands,
                                  json_pack("{s:s,s:{s:s,s:s,s:s,s:s,s:s}}", "op", "image.create",
                                            "image", "id", image, "name", name, "owner", project,
                                            "disk_format", "raw", "container_format", "bare"));
            json_array_append_new(
                commands, json_pack("{s:s,s:s,s:s,s:i,s:s,s:s,s:{s:s,s:s,s:s,s:{}}}", "op",
                                    "import.start", "id", image, "session", image, "host", 1,
                                    "method", "web-download", "store", "s", "task", "id", task,
                                    "type", "api_image_import", "owner", project, "input"));
        }
        store_command(NULL, json_pack("{s:s,s:o}", "op", "batch", "commands", commands));
    }
}

static void a_project_lists_all_of_its_own_imports(void **state)
{
    (void)state;
    struct member m, other;
    char task[40], path[100], begin[9];
    make_member("jobs", &m);
    make_member("others", &other);
    begin_imports(m.project, 1, IMPORTS);
    begin_imports(other.project, 5000, 3);
    const json_t *jobs = json_arr(get(m.token, 200, "/v1/jobs")->body, "jobs");
    check_int(json_array_size(jobs), IMPORTS);
    for (size_t i = 0; i < IMPORTS; i++) {
        const json_t *job = json_array_get(jobs, i);
        check_str(json_str(job, "kind"), "import");
        check_str(json_str(job, "state"), "running");
        check(strncmp(json_str_or(job, "subject", ""), "image ", 6) == 0);
        check(json_str(job, "host") == NULL); /* that is the operators' concern */
    }
    check_int(json_array_size(json_arr(get(other.token, 200, "/v1/jobs")->body, "jobs")), 3);

    id_of('2', 7, task);
    snprintf(begin, sizeof(begin), "%.8s", task);
    check_str(json_str(get(m.token, 200, "/v1/jobs/%s", begin)->body, "id"), task);
    (void)get(other.token, 404, "/v1/jobs/%s", task);
    check_str(message(get(m.token, 409, "/v1/jobs/000000")),
              "Several jobs begin with 000000: write more of the id.");
    check_str(message(get(m.token, 404, "/v1/jobs/none")), "There is no job none.");
    static const char *const of_cluster[] = {"rebalance", "drain-1", "scrub-1", "repair-1"};
    for (size_t i = 0; i < sizeof(of_cluster) / sizeof(of_cluster[0]); i++) {
        snprintf(path, sizeof(path), "/v1/jobs/%s", of_cluster[i]);
        check_int(call("GET", path, m.token, NULL)->status, 403);
        check_int(call("DELETE", path, m.token, NULL)->status, 403);
        check_int(call("PATCH", path, m.token, "{'paused':true}")->status, 403);
    }
    snprintf(path, sizeof(path), "/v1/jobs/%s", task);
    check_int(call("PATCH", path, m.token, "{'paused':1}")->status, 400);
    check_int(call("PATCH", path, m.token, "{'paused':true}")->status, 409);
}

/* More than one slice of work: other requests are served in between. */
static void operators_sort_all_tasks_and_images(void **state)
{
    (void)state;
    static const char *const lists[][3] = {
        {"tasks", "/v2/tasks?sort_key=id&sort_dir=asc", "id"},
        {"images", "/v2/images?sort=status:asc,name:asc", "name"}};
    char path[300], last_one[100];
    for (size_t n = 0; n < sizeof(lists) / sizeof(lists[0]); n++) {
        size_t i, seen = 0;
        json_t *each;
        last_one[0] = '\0';
        snprintf(path, sizeof(path), "%s&limit=400", lists[n][1]);
        while (path[0] != '\0') {
            struct answer *a = get(admin(), 200, "%s", path);
            json_array_foreach(json_arr(a->body, lists[n][0]), i, each)
            {
                const char *key = json_str_or(each, lists[n][2], "");
                check(strcmp(key, last_one) > 0);
                snprintf(last_one, sizeof(last_one), "%s", key);
                seen++;
            }
            snprintf(path, sizeof(path), "%s", json_str_or(a->body, "next", ""));
        }
        check_int(seen, IMPORTS + 3);
    }
}

static void tell_import(unsigned n, const char *op, const char *more)
{
    char image[40], text[300];
    id_of('1', n, image);
    snprintf(text, sizeof(text), "{'op':'%s','id':'%s','session':'%s',%s}", op, image, image, more);
    store_now(text);
}

/* The job of an import, as its project sees it. */
static const json_t *job_of(const char *token, unsigned n)
{
    char task[40];
    id_of('2', n, task);
    return get(token, 200, "/v1/jobs/%s", task)->body;
}

static const json_t *task_of(const char *token, unsigned n)
{
    char image[40];
    id_of('1', n, image);
    const json_t *tasks = json_arr(get(token, 200, "/v2/images/%s/tasks", image)->body, "tasks");
    return json_array_get(tasks, 0);
}

static void an_import_tells_how_far_it_is(void **state)
{
    (void)state;
    enum { FIRST = 7000, MIB = 1 << 20 };
    struct member m;
    make_member("movers", &m);
    begin_imports(m.project, FIRST, 4);
    tell_import(FIRST + 3, "import.progress", "'bytes':4096,'total':4096");
    check_int(json_int(job_of(m.token, FIRST + 3), "seconds_left", -1), 0);
    tell_import(FIRST, "import.progress", "'bytes':3145728,'total':9437185");
    tell_import(FIRST + 1, "import.progress", "'bytes':3145727,'total':-1");

    const json_t *job = job_of(m.token, FIRST);
    check_str(json_str(job, "state"), "running");
    check_int(json_int(job, "bytes_done", -1), 3 * MIB);
    check_int(json_int(job, "bytes_total", -1), 9 * MIB + 1);
    check(json_int(job, "bytes_per_second", -1) > 0 && json_int(job, "seconds_left", -1) > 0);
    check_int(json_int(job, "images_left", -1), 1);
    check(json_str(job, "began_at") != NULL && json_str(job, "ended_at") == NULL);
    check_str(json_str(task_of(m.token, FIRST), "message"), "Copied 3 of 10 MiB");
    job = job_of(m.token, FIRST + 1);
    check(json_is_null(json_object_get(job, "bytes_total")));
    check(json_is_null(json_object_get(job, "seconds_left")));
    check_str(json_str(task_of(m.token, FIRST + 1), "message"), "Copied 2 MiB");
    check_int(json_int(job_of(m.token, FIRST + 2), "bytes_done", -1), -1);

    tell_import(FIRST, "import.fail", "'message':'The import was canceled.'");
    tell_import(FIRST + 1, "import.fail", "'message':'no'");
    job = job_of(m.token, FIRST);
    check_str(json_str(job, "state"), "canceled");
    check(json_str(job, "ended_at") != NULL);
    check_int(json_int(job, "images_left", -1), 0);
    check(json_is_null(json_object_get(job, "bytes_per_second")));
    check_str(json_str(job_of(m.token, FIRST + 1), "state"), "failed");
    check_int(json_array_size(json_arr(get(m.token, 200, "/v1/jobs")->body, "jobs")), 2);
    check_int(json_array_size(json_arr(get(m.token, 200, "/v1/jobs?all=true")->body, "jobs")), 4);
}

static void an_import_without_a_host_waits_for_one(void **state)
{
    (void)state;
    enum { FIRST = 9000 };
    struct member m;
    char image[40], task[40], text[300];
    make_member("waiters", &m);
    begin_imports(m.project, FIRST, 1);
    id_of('1', FIRST, image);
    id_of('2', FIRST, task);
    snprintf(text, sizeof(text), "{'op':'import.assign','id':'%s','task':'%s','epoch':2,'host':1}",
             image, task);
    store_now(text);
    const json_t *job = job_of(m.token, FIRST);
    check_str(json_str(job, "state"), "waiting");
    check_str(json_str(job, "message"), "Waiting for a host to take it over.");
    check_int(json_int(job, "images_left", -1), 1);
}

static void a_project_cancels_its_own_import(void **state)
{
    (void)state;
    enum { FIRST = 8000 };
    struct member m, other;
    char path[100], task[40];
    make_member("starters", &m);
    make_member("strangers", &other);
    begin_imports(m.project, FIRST, 1);
    id_of('2', FIRST, task);
    snprintf(path, sizeof(path), "/v1/jobs/%s", task);
    check_int(call("DELETE", path, other.token, NULL)->status, 404);
    check_str(json_str(job_of(m.token, FIRST), "state"), "running");
    check_int(call("DELETE", path, m.token, NULL)->status, 204);
    check_str(json_str(job_of(m.token, FIRST), "state"), "canceled");
    struct answer *a = call("DELETE", path, m.token, NULL);
    check_int(a->status, 409);
    check_str(message(a), "The import has ended already.");
}

/* The last command of an import, which waits for a slow disk. */
static struct {
    struct work delay;
    unsigned delay_ms;
    struct meta_submit command;
} ending;

static void delay_log(struct work *work)
{
    (void)work;
    (void)usleep(ending.delay_ms * 1000);
}

static void submit_ending(void)
{
    ending.delay = (struct work){.run = delay_log};
    pool_submit(s.log, &ending.delay);
    meta_submit(s.meta, &ending.command);
}

static const char *cancel_while_it_ends(const struct member *m, unsigned n)
{
    char image[40], task[40], path[100], hash[129];
    sem_t done;
    id_of('1', n, image);
    id_of('2', n, task);
    memset(hash, 'a', sizeof(hash) - 1);
    hash[sizeof(hash) - 1] = '\0';
    begin_imports(m->project, n, 1);
    json_t *command =
        json_pack("{s:s,s:s,s:s,s:s,s:s,s:s#,s:i,s:s#,s:s,s:s,s:[i],s:[i]}", "op", "import.finish",
                  "id", image, "session", image, "disk_format", "raw", "container_format", "bare",
                  "manifest", hash, 64, "size", 1, "checksum", hash, 32, "os_hash_algo", "sha512",
                  "os_hash_value", hash, "replicas", 1, "placement", 1);
    check_int(sem_init(&done, 0, 0), 0);
    ending.command =
        (struct meta_submit){.loop = s.loop, .command = command, .cb = stored, .arg = &done};
    on_loop(submit_ending);
    snprintf(path, sizeof(path), "/v1/jobs/%s", task);
    struct answer *a = call("DELETE", path, m->token, NULL);
    while (sem_wait(&done) != 0) {
    }
    (void)sem_destroy(&done);
    check_int(a->status, 409);
    return message(a);
}

/* On a busy machine, the import may have ended before the request arrives. The disk then becomes
 * slower until the cancellation finds it running. */
static void a_cancellation_that_loses_to_the_end_is_refused(void **state)
{
    (void)state;
    unsigned n = 10000;
    struct member m;
    char image[40];
    make_member("latecomers", &m);
    ending.delay_ms = 100;
    while (strstr(cancel_while_it_ends(&m, n), "the image is active") == NULL) {
        n++;
        ending.delay_ms *= 2;
        check(ending.delay_ms < DEADLINE / 2);
    }
    id_of('1', n, image);
    check_str(json_str(get(m.token, 200, "/v2/images/%s", image)->body, "status"), "active");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_project_lists_all_of_its_own_imports),
        cmocka_unit_test(operators_sort_all_tasks_and_images),
        cmocka_unit_test(an_import_tells_how_far_it_is),
        cmocka_unit_test(an_import_without_a_host_waits_for_one),
        cmocka_unit_test(a_project_cancels_its_own_import),
        cmocka_unit_test(a_cancellation_that_loses_to_the_end_is_refused),
    };
    return cmocka_run_group_tests(tests, site_open, site_close);
}
