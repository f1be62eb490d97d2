/* What the API asks of the cluster service, and what it says on a host without a majority. The
 * service is played here: it notes each call, and has the health that a test gives it. */
#include "site.h"

/* --- the service, played -------------------------------------------------------------------- */

static char asked[600];   /* "method arguments" of the last call; "" if there was none */
static bool named_caller; /* the last call named its caller */
static char key[200];     /* what the last call said about its Idempotency-Key */
static int refusal;       /* the next calls fail with this code; 0: they succeed */
static struct cluster_health health;

static void call_answer(struct task *task)
{
    struct cluster_call *call = container_of(task, struct cluster_call, task);
    json_t *result = json_pack("{s:s,s:[{s:s},{s:s}]}", "said", "yes", "jobs", "id", "drain-1",
                               "id", "rebalance");
    struct err err = {0};
    if (refusal != 0) {
        (void)err_set(&err, refusal, "It does not want to.");
    }
    call->cb(call, refusal, refusal == 0 ? result : NULL, &err);
    json_decref(result);
}

void cluster_call(struct cluster *c, struct cluster_call *call)
{
    (void)c;
    named_caller = json_object_get(call->args, "who") != NULL;
    const json_t *keyed = json_obj(call->args, "key");
    snprintf(key, sizeof(key), "%s %s", json_str_or(keyed, "id", ""), json_str_or(keyed, "fp", ""));
    (void)json_object_del(call->args, "who");
    (void)json_object_del(call->args, "key");
    char *text = call->args != NULL ? json_text(call->args, NULL) : NULL;
    snprintf(asked, sizeof(asked), "%s %s", call->method, text != NULL ? text : "{}");
    free(text);
    json_decref(call->args);
    call->task.run = call_answer;
    loop_post(call->loop, &call->task);
}

void cluster_health(struct cluster *c, struct cluster_health *out)
{
    (void)c;
    *out = health;
}

static const struct cluster_health good = {
    .ready = true, .met = true, .applied = 1, .calm_ms = UINT64_MAX};
static struct member member;
static char image[40];

static void admit(void *arg, const json_t *args, struct loop *loop,
                  void (*cb)(void *cb_arg, int status, json_t *result, const struct err *err),
                  void *cb_arg)
{
    (void)loop;
    struct err err = {0};
    json_t *result = json_pack("{s:s?}", "name", json_str(args, "name"));
    check(arg == &health);
    if (refusal != 0) {
        (void)err_set(&err, refusal, "Who is that?");
    }
    cb(cb_arg, refusal, refusal == 0 ? result : NULL, &err);
    json_decref(result);
}

static void options(struct api_options *o)
{
    o->stale.reads.max_ms = 1000;
    o->admit = admit;
    o->arg = &health;
}

static int open_cluster(void **state)
{
    static char service; /* nobody looks into it */
    site_cluster = (struct cluster *)(void *)&service;
    site_options = options;
    health = good;
    int rv = site_open(state);
    store_now("{'op':'cluster.init','cluster_id':'c','name':'n','chunk_bytes':4194304}");
    make_member("member", &member);
    struct answer *a = call("POST", "/v2/images", admin(), "{'name':'x'}");
    check_int(a->status, 201);
    snprintf(image, sizeof(image), "%s", json_str_or(a->body, "id", ""));
    return rv;
}

/* --- its methods ---------------------------------------------------------------------------- */

static const struct {
    const char *method, *path, *body;
    int status;
    const char *asks; /* NULL: it is refused without asking; {i}: the image */
} rows[] = {
    {"GET", "/v1/status", NULL, 200, "status {'await_count':true}"},
    {"GET", "/v1/space", NULL, 200, "space.show {}"},
    {"GET", "/v1/hosts", NULL, 200, "host.list {}"},
    {"PATCH", "/v1/hosts/a", "{'role':'witness'}", 204, "host.role {'host':'a','role':'witness'}"},
    {"PATCH", "/v1/hosts/a", "{'name':'b'}", 204, "host.name {'host':'a','name':'b'}"},
    {"PATCH", "/v1/hosts/a", "{'drain':true}", 204, "host.drain {'drain':true,'host':'a'}"},
    {"PATCH", "/v1/hosts/a", "{'maintenance':false}", 204,
     "host.maintenance {'host':'a','maintenance':false}"},
    {"PATCH", "/v1/hosts/a", "{'drain':1}", 400, NULL},
    {"PATCH", "/v1/hosts/a", "{}", 400, NULL},
    {"PATCH", "/v1/hosts/a", "[]", 400, NULL},
    {"PATCH", "/v1/hosts/a", "{'role':'image','name':'b'}", 400, NULL},
    {"PATCH", "/v1/hosts/a", "{'drain':true,'name':'b'}", 400, NULL},
    {"DELETE", "/v1/hosts/a", NULL, 204,
     "host.remove {'force':false,'host':'a','lose_images':false}"},
    {"DELETE", "/v1/hosts/a?force=true&lose_images=1", NULL, 204,
     "host.remove {'force':true,'host':'a','lose_images':false}"},
    {"DELETE", "/v1/hosts/a?lose_images=true", NULL, 204,
     "host.remove {'force':false,'host':'a','lose_images':true}"},
    {"GET", "/v1/hosts/a/drain", NULL, 200, "host.drain.show {'host':'a'}"},
    {"GET", "/v1/hosts/a/ok-to-stop", NULL, 200, "host.stop_check {'host':'a'}"},
    {"GET", "/v1/rebalance", NULL, 200, "rebalance.show {}"},
    {"POST", "/v1/rebalance", "{'version':'v'}", 204, "rebalance.start {'version':'v'}"},
    {"POST", "/v1/rebalance", "{'version':1}", 400, NULL},
    {"POST", "/v1/rebalance", "{'version':'v','x':1}", 400, NULL},
    {"DELETE", "/v1/rebalance", NULL, 204, "rebalance.cancel {}"},
    {"GET", "/v1/settings", NULL, 200, "setting.list {}"},
    {"PUT", "/v1/settings/s", "{'value':null}", 204, "setting.put {'name':'s','value':null}"},
    {"PUT", "/v1/settings/s", "{'value':1,'x':1}", 400, NULL},
    {"PUT", "/v1/settings/s", "{'x':1}", 400, NULL},
    {"GET", "/v1/admin-endpoint", NULL, 200, "endpoint.show {}"},
    {"POST", "/v1/admin-endpoint", NULL, 200, "endpoint.move {}"},
    {"POST", "/v1/admin-endpoint", "{'host':null}", 200, "endpoint.move {}"},
    {"POST", "/v1/admin-endpoint", "{'host':'a'}", 200, "endpoint.move {'host':'a'}"},
    {"POST", "/v1/admin-endpoint", "{'host':1}", 400, NULL},
    {"POST", "/v1/admin-endpoint", "{'wait':true}", 200, "endpoint.move_waiting {}"},
    {"POST", "/v1/admin-endpoint", "{'wait':false}", 200, "endpoint.move {}"},
    {"POST", "/v1/admin-endpoint", "{'wait':1}", 400, NULL},
    {"POST", "/v1/admin-endpoint", "{'hots':'a'}", 400, NULL},
    {"POST", "/v1/admin-endpoint", "{'host':'a','x':1}", 400, NULL},
    {"POST", "/v1/admin-endpoint", "[]", 400, NULL},
    {"POST", "/v1/join-tokens", "{'role':'image'}", 201, "token.create {'role':'image'}"},
    {"POST", "/v1/leader/transfer", "{'host':'a'}", 204, "leader.transfer {'host':'a'}"},
    {"GET", "/v1/certs", NULL, 200, "cert.list {}"},
    {"POST", "/v1/certs/renew", "{'host':'a'}", 204, "cert.renew {'host':'a'}"},
    {"POST", "/v1/certs/renew", "{'host':'a','x':1}", 400, NULL},
    {"POST", "/v1/certs/authority", "{'step':'begin'}", 204, "cert.rotate {'step':'begin'}"},
    {"POST", "/v1/certs/authority", "{'host':'a'}", 400, NULL},
    {"PUT", "/v1/certs/installed", "{'certificate':'c'}", 400, NULL},
    {"PUT", "/v1/certs/installed", "{'certificate':'c','private_key':'k','dry_run':1}", 400, NULL},
    {"POST", "/v1/scrub", NULL, 204, "scrub.start {}"},
    {"DELETE", "/v1/orphans", NULL, 204, "orphans.remove {}"},
    {"DELETE", "/v1/orphans?hosts=", NULL, 204, "orphans.remove {'hosts':[]}"},
    {"DELETE", "/v1/orphans?hosts=2,13", NULL, 204, "orphans.remove {'hosts':[2,13]}"},
    {"DELETE", "/v1/orphans?hosts=2,x", NULL, 400, NULL},
    {"DELETE", "/v1/hosts/holder/orphans", NULL, 400, NULL},
    {"GET", "/v1/hosts/holder/orphans", NULL, 200, "orphans.list {'host':1}"},
    {"GET", "/v1/hosts/none/orphans", NULL, 404, NULL},
    {"GET", "/v1/jobs", NULL, 200, "job.list {'all':false}"},
    {"GET", "/v1/jobs?all=true", NULL, 200, "job.list {'all':true}"},
    {"GET", "/v1/jobs/rebalance", NULL, 200, "job.list {'all':true}"},
    {"GET", "/v1/jobs/drain-2", NULL, 404, "job.list {'all':true}"},
    {"DELETE", "/v1/jobs/drain-1", NULL, 204, "job.change {'action':'cancel','id':'drain-1'}"},
    {"DELETE", "/v1/jobs/backup-1", NULL, 204, "job.change {'action':'cancel','id':'backup-1'}"},
    {"DELETE", "/v1/jobs/verify-1", NULL, 204, "job.change {'action':'cancel','id':'verify-1'}"},
    {"PATCH", "/v1/jobs/scrub-1", "{'paused':true}", 204,
     "job.change {'action':'pause','id':'scrub-1'}"},
    {"PATCH", "/v1/jobs/repair-1", "{'paused':false}", 204,
     "job.change {'action':'resume','id':'repair-1'}"},
    {"PATCH", "/v1/jobs/scrub-1", "{'paused':true,'x':1}", 400, NULL},
    {"PUT", "/v1/images/{i}/replicas", "{'replicas':2}", 204,
     "image.replicas {'id':'{i}','replicas':2}"},
    {"PUT", "/v1/images/{i}/replicas", "{'replicas':null}", 204,
     "image.replicas {'id':'{i}','replicas':null}"},
    {"PUT", "/v1/images/{i}/replicas", "{'replicas':'2'}", 400, NULL},
    {"PUT", "/v1/images/none/replicas", "{'replicas':2}", 404, NULL},
    {"POST", "/v1/images/{i}/verify", "{'host':'holder'}", 409, NULL}, /* it has no data */
    {"POST", "/v1/images/{i}/verify", "{'host':'none'}", 404, NULL},
    {"POST", "/v1/images/none/verify", "{'host':'holder'}", 404, NULL},
    {"POST", "/v1/images/{i}/verify", "{}", 400, NULL},
    {"PUT", "/v1/images/{i}/origin",
     "{'from':'f','created_at':'1970-01-01T00:00:01Z','updated_at':'1970-01-01T00:00:02Z'}", 204,
     "image.origin {'created_at':1000000,'from':'f','id':'{i}','updated_at':2000000}"},
    {"PUT", "/v1/images/{i}/origin", "{'from':'f','created_at':'1970-01-01','updated_at':'x'}", 400,
     NULL},
};

/* @template with the id of the image for {i}, and " for '. */
static void fill(const char *template, char *out, size_t size)
{
    const char *hole = strstr(template, "{i}");
    snprintf(out, size, "%.*s%s%s", hole != NULL ? (int)(hole - template) : 500, template,
             hole != NULL ? image : "", hole != NULL ? hole + 3 : "");
    for (char *p = out; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
}

static void each_route_calls_its_method(void **state)
{
    (void)state;
    for (size_t n = 0; n < array_len(rows); n++) {
        char path[300], want[600] = "";
        fill(rows[n].path, path, sizeof(path));
        fill(rows[n].asks != NULL ? rows[n].asks : "", want, sizeof(want));
        asked[0] = '\0';
        int status = call(rows[n].method, path, admin(), rows[n].body)->status;
        if (status != rows[n].status || strcmp(asked, want) != 0) {
            print_message("%s %s %s\n", rows[n].method, path,
                          rows[n].body != NULL ? rows[n].body : "");
        }
        check_int(status, rows[n].status);
        check_str(asked, want);
        if (asked[0] != '\0') {
            check_int(named_caller, strcmp(rows[n].method, "GET") != 0);
        }
    }
}

static void the_answer_of_the_service_is_passed_on(void **state)
{
    (void)state;
    check_str(json_str(get(admin(), 200, "/v1/status")->body, "said"), "yes");
    refusal = TSR_ECONFLICT;
    struct answer *a = get(admin(), 409, "/v1/status");
    check_str(message(a), "It does not want to.");
    check_str(message(get(admin(), 409, "/v1/jobs")), "It does not want to.");
    check_str(message(get(admin(), 409, "/v1/jobs/drain-1")), "It does not want to.");
    refusal = TSR_ENOTSUP; /* by a leader of an older version */
    check_str(message(get(admin(), 501, "/v1/settings")), "It does not want to.");
    check_str(message(get(admin(), 501, "/v1/jobs")), "It does not want to.");
    check_str(message(get(admin(), 501, "/v1/jobs/drain-1")), "It does not want to.");
    refusal = 0;
}

static void a_repeated_request_names_its_key(void **state)
{
    (void)state;
    char first[sizeof(key)];
    for (int i = 0; i < 4; i++) {
        idempotency = i < 3 ? "Idempotency-Key: k" : NULL;
        const char *body = i < 2 ? "{'role':'image'}" : "{'role':'witness'}";
        check_int(call("POST", "/v1/join-tokens", admin(), body)->status, 201);
        if (i == 0) {
            snprintf(first, sizeof(first), "%s", key);
            check_int(strcspn(key, " "), 32);
        }
        check_int(strcmp(key, first) == 0, i < 2);
        check_int(strncmp(key, first, 32) == 0, i < 3); /* another body, under the same key */
    }
    check_str(key, " ");
    idempotency = NULL;
}

/* Imports stand behind the jobs that the leader knows. */
static void operators_see_all_jobs_and_where_they_run(void **state)
{
    (void)state;
    static const char task[] = "00000000-0000-4000-8000-000000000007";
    char text[600], id[40];
    struct answer *a = call("POST", "/v2/images", admin(),
                            "{'name':'y','disk_format':'raw','container_format':'bare'}");
    check_int(a->status, 201);
    snprintf(id, sizeof(id), "%s", json_str_or(a->body, "id", ""));
    const json_t *jobs = json_arr(get(admin(), 200, "/v1/jobs")->body, "jobs");
    check_int(json_array_size(jobs), 2);
    snprintf(text, sizeof(text),
             "{'op':'import.start','id':'%s','session':'s','host':1,'method':'web-download',"
             "'store':'s','task':{'id':'%s','type':'api_image_import','owner':'p','user_id':'%s',"
             "'input':{}}}",
             id, task, member.user);
    store_now(text);
    jobs = json_arr(get(admin(), 200, "/v1/jobs")->body, "jobs");
    check_int(json_array_size(jobs), 3);
    check_str(json_str(json_array_get(jobs, 0), "id"), "drain-1");
    const json_t *job = json_array_get(jobs, 2);
    check_str(json_str(job, "id"), task);
    check_str(json_str(job, "subject"), "y");
    check_str(json_str(job, "image_id"), id);
    check_str(json_str(job, "by"), "member");
    check_str(json_str(job, "host"), "holder");
    check_int(json_array_size(json_arr(get(member.token, 200, "/v1/jobs")->body, "jobs")), 0);
    char token[512];
    snprintf(token, sizeof(token), "%s", login("member", "pw", NULL)->subject);
    check_str(message(get(token, 403, "/v1/jobs")),
              "This needs a token of a project, or the role admin.");
}

/* An image may belong to another project by now, which has named it anew. */
static void an_import_is_hidden_together_with_its_image(void **state)
{
    (void)state;
    static const char task[] = "00000000-0000-4000-8000-000000000008";
    char text[700], id[40];
    struct answer *a = call("POST", "/v2/images", admin(),
                            "{'name':'secret','disk_format':'raw','container_format':'bare'}");
    check_int(a->status, 201);
    snprintf(id, sizeof(id), "%s", json_str_or(a->body, "id", ""));
    snprintf(text, sizeof(text),
             "{'op':'import.start','id':'%s','session':'s','host':1,'method':'web-download',"
             "'store':'s','task':{'id':'%s','type':'api_image_import','owner':'%s','user_id':'%s',"
             "'input':{}}}",
             id, task, member.project, member.user);
    store_now(text);
    snprintf(text, sizeof(text), "/v1/jobs/%s", task);
    (void)get(member.token, 404, "%s", text);
    check_str(json_str(get(admin(), 200, "%s", text)->body, "subject"), "secret");
}

static void a_host_joins_with_its_secret_alone(void **state)
{
    (void)state;
    struct answer *a = call("POST", "/v1/join", NULL, "{'name':'h2'}");
    check_int(a->status, 200);
    check_str(json_str(a->body, "name"), "h2");
    check_int(call("POST", "/v1/join", NULL, "[]")->status, 400);
    refusal = TSR_EFORBIDDEN;
    a = call("POST", "/v1/join", NULL, "{}");
    check_int(a->status, 403);
    check_str(message(a), "Who is that?");
    refusal = 0;
}

/* --- health --------------------------------------------------------------------------------- */

static void health_checks_tell_the_truth(void **state)
{
    (void)state;
    static const char *const checks[] = {"live", "ready", "read", "write", "admin", "maintenance"};
    struct cluster_health cut = good, rests = good, alone = good, new = good, holder = good;
    struct cluster_health late = good, late_alone = good;
    cut.flaws = FLAW_UNREACHABLE;
    rests.flaws = FLAW_MAINTENANCE;
    alone.ready = false;
    alone.stale_ms = 1001;
    new.applied = 0;
    holder.endpoint = true;
    late.behind = late_alone.behind = true;
    late_alone.ready = false; /* it cannot catch up, and serves what it has */
    const struct {
        struct cluster_health health;
        const char *want; /* y or n for each check, and for /healthcheck */
    } states[] = {{good, "yyyynyy"},  {cut, "ynynnyn"},       {rests, "ynyynnn"},
                  {alone, "ynnnnyn"}, {new, "yynynyy"},       {holder, "yyyyyyy"},
                  {late, "ynnnnyn"},  {late_alone, "ynynnyn"}};
    for (size_t i = 0; i < array_len(states); i++) {
        char got[8] = "";
        health = states[i].health;
        for (size_t k = 0; k < array_len(checks); k++) {
            char path[40];
            snprintf(path, sizeof(path), "/health/%s", checks[k]);
            got[k] = call("GET", path, NULL, NULL)->status == 200 ? 'y' : 'n';
        }
        got[array_len(checks)] = call("GET", "/healthcheck", NULL, NULL)->status == 200 ? 'y' : 'n';
        check_str(got, states[i].want);
    }
    health = good;
}

/* A host that hears of no majority for more than 10 seconds may not know which rights were taken
 * away. What everybody may read needs none. */
static void a_lonely_host_relies_on_no_rights(void **state)
{
    (void)state;
    static const struct {
        const char *method, *path, *body;
        int usual, lonely;
    } table[] = {
        {"GET", "/v2/schemas/image", NULL, 200, 200}, {"GET", "/v2/info/stores", NULL, 200, 200},
        {"GET", "/v2/info/import", NULL, 200, 200},   {"POST", "/v2/images", "{}", 201, 503},
        {"GET", "/v1/endpoints", NULL, 200, 503},     {"GET", "/versions", NULL, 200, 200},
    };
    for (int i = 0; i < 3; i++) {
        health = good;
        health.ready = i == 0;
        health.stale_ms = i == 1 ? 10000 : 10001;
        for (size_t n = 0; n < array_len(table); n++) {
            int status = call(table[n].method, table[n].path, member.token, table[n].body)->status;
            if (status != (i == 2 ? table[n].lonely : table[n].usual)) {
                print_message("%d: %s %s\n", i, table[n].method, table[n].path);
            }
            check_int(status, i == 2 ? table[n].lonely : table[n].usual);
        }
        /* a login asks a majority first, and here one answers */
        check_int(login("member", "pw", NULL)->status, 201);
    }
    health.met = false; /* a host that has just been started asks the others first */
    check_int(call("POST", "/v2/images", member.token, "{}")->status, 201);
    health = good;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_route_calls_its_method),
        cmocka_unit_test(the_answer_of_the_service_is_passed_on),
        cmocka_unit_test(a_repeated_request_names_its_key),
        cmocka_unit_test(operators_see_all_jobs_and_where_they_run),
        cmocka_unit_test(an_import_is_hidden_together_with_its_image),
        cmocka_unit_test(a_host_joins_with_its_secret_alone),
        cmocka_unit_test(health_checks_tell_the_truth),
        cmocka_unit_test(a_lonely_host_relies_on_no_rights),
    };
    return cmocka_run_group_tests(tests, open_cluster, site_close);
}
