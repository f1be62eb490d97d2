/* What the cluster service of one host does and tells in the usual situations, as a whole. After
 * each step of a story we compare the commands that it gave, the status, the tables and reports
 * with stories.json. Objects may have more members than are written there, but none may be missing
 * or have another value, because clients and hosts of older versions rely on them. The words of
 * messages may change. With TSR_GOLDEN=DIR, what this version does is written there. */
#include "service.h"

#include "cluster/health_private.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/sys/fs.h"

static json_t *told; /* what happened: story -> step -> what */
static json_t *steps;
static size_t commands_seen;

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* --- comparing ----------------------------------------------------------------------------------
 */

/* Words, and times to the microsecond. */
static bool may_differ(const char *key)
{
    static const char *const keys[] = {
        "text",   "msg",  "why",         "message",           "reason",    "advice",
        "remedy", "born", "drain_since", "maintenance_since", "granted_at"};
    for (size_t i = 0; i < array_len(keys); i++) {
        if (strcmp(keys[i], key) == 0) {
            return true;
        }
    }
    return false;
}

/* @path: on false, what differs. */
static bool covers(const json_t *have, const json_t *want, char *path, size_t size)
{
    const char *key;
    json_t *value;
    size_t used = strlen(path), count = json_array_size(want);
    if (json_is_array(want)) {
        if (!json_is_array(have) || json_array_size(have) != count) {
            snprintf(path + used, size - used, " (%zu items, not %zu)", json_array_size(have),
                     count);
            return false;
        }
        for (size_t i = 0; i < count; i++) {
            snprintf(path + used, size - used, "[%zu]", i);
            if (!covers(json_array_get(have, i), json_array_get(want, i), path, size)) {
                return false;
            }
        }
        path[used] = '\0';
        return true;
    }
    if (!json_is_object(want)) {
        return json_equal(have, want) != 0;
    }
    json_object_foreach((json_t *)(uintptr_t)want, key, value)
    {
        const json_t *other = json_object_get(have, key);
        snprintf(path + used, size - used, ".%s", key);
        if (may_differ(key) ? json_typeof(value) != (other != NULL ? json_typeof(other) : JSON_NULL)
                            : !covers(other, value, path, size)) {
            return false;
        }
        path[used] = '\0';
    }
    return true;
}

/* --- telling ------------------------------------------------------------------------------------
 */

static void add(json_t *to, const char *key, json_t *value)
{
    check_ok(json_object_set_new(to, key, value != NULL ? value : json_null()));
}

static json_t *asked_for(const char *method)
{
    ask(method, "{}");
    check_ok(answered(9000));
    return json_deep_copy(last.result);
}

static json_t *commands_since(void)
{
    json_t *out = json_array();
    for (; commands_seen < json_array_size(w.commands); commands_seen++) {
        json_array_append(out, json_array_get(w.commands, commands_seen));
    }
    return out;
}

static json_t *table_of_hosts(void)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    json_t *out = json_array();
    for (size_t i = 0, n = cluster_load_get(w.load, hosts); i < n; i++) {
        /* as older releases are told */
        unsigned weight =
            placement_is_last_choice(&hosts[i]) ? placement_is_open(&hosts[i]) : hosts[i].weight;
        json_array_append_new(out,
                              json_pack("[I,s,b,b,I,I]", (json_int_t)hosts[i].id, hosts[i].zone,
                                        hosts[i].up, hosts[i].image_role,
                                        (json_int_t)hosts[i].available_bytes, (json_int_t)weight));
    }
    return out;
}

static json_t *health(void)
{
    struct cluster_health h;
    cluster_health(w.c, &h);
    return json_pack("{s:b,s:b,s:b,s:b,s:I,s:I,s:I,s:b,s:b}", "ready", h.ready, "cut",
                     (h.flaws & FLAW_UNREACHABLE) != 0, "resting",
                     (h.flaws & FLAW_MAINTENANCE) != 0, "leader", h.leader, "leader_host",
                     (json_int_t)h.leader_host, "endpoint_host", (json_int_t)h.endpoint_host,
                     "endpoint_epoch", (json_int_t)h.endpoint_epoch, "endpoint", h.endpoint, "met",
                     h.met);
}

static json_t *members(void)
{
    json_t *out = json_array();
    for (unsigned i = 0; i < w.group.member_count; i++) {
        json_array_append_new(out, json_pack("[I,i]", (json_int_t)(w.group.members[i].id >> 16),
                                             (int)w.group.members[i].role));
    }
    return out;
}

/* The reports that a status repeats are told once, by themselves. */
static json_t *status_without_reports(void)
{
    json_t *status = asked_for("status"), *host;
    size_t i;
    json_array_foreach(json_arr(status, "hosts"), i, host)
    {
        (void)json_object_del(host, "report");
    }
    return status;
}

static void step(const char *what)
{
    json_t *now = json_object();
    add(now, "commands", commands_since());
    add(now, "status", status_without_reports());
    add(now, "endpoint", asked_for("endpoint.show"));
    add(now, "table", table_of_hosts());
    add(now, "health", health());
    add(now, "members", members());
    add(steps, what, now);
}

/* As passes, while whoever holds the admin endpoint renews its lease. */
static void passes_held(uint64_t ms)
{
    for (uint64_t end = sim_now_ms(w.sim) + ms; sim_now_ms(w.sim) < end;) {
        struct cluster_health h;
        cluster_health(w.c, &h);
        if (h.endpoint_host != SELF && !w.hosts[h.endpoint_host].silent) {
            arrives(h.endpoint_host, PEER_LEASE,
                    json_pack("{s:I,s:I}", "epoch", (json_int_t)h.endpoint_epoch, "raft_id",
                              (json_int_t)(h.endpoint_host << 16 | 1)));
        }
        passes(2ull * BEAT_MS);
    }
}

/* What a request comes to. */
static void request(const char *method, const char *args)
{
    char what[256];
    ask(method, "%s", args);
    (void)answered(20000);
    snprintf(what, sizeof(what), "%s %s", method, args);
    add(steps, what,
        json_pack("{s:s,s:O?,s:o}", "code", err_name(last.status), "result", last.result,
                  "commands", commands_since()));
}

static void story(const char *name, unsigned hosts, unsigned voters)
{
    commands_seen = 0;
    service_open(hosts, voters);
    w.o.replicas = hosts > 2 ? 2 : hosts;
    cluster_reconfigure(w.c, &w.o);
    steps = json_object();
    add(told, name, steps);
}

/* --- the stories --------------------------------------------------------------------------------
 */

static void all_is_well(void)
{
    story("three hosts", 3, 3);
    step("calm");
    service_close();
    story("two hosts", 2, 2);
    step("calm");
    service_close();
    story("one host", 1, 1);
    step("calm");
    service_close();
}

static void a_host_goes_and_returns(void)
{
    story("a host goes", 5, 3);
    image_on(1, 10, "[2,3]");
    image_on(2, 20, "[1,3]");
    image_on(3, 30, "[1,2]");
    w.hosts[3].silent = true;
    passes(SUSPECT_MS + 1000);
    step("suspect");
    passes(DOWN_MS);
    step("down");
    passes(REPAIR_MS + 5000);
    step("replaced");
    w.hosts[3].silent = false;
    passes(5000);
    step("back");
    service_close();
}

static void the_endpoint_moves(void)
{
    story("the endpoint", 3, 3);
    request("endpoint.move", "{}");
    passes_held(10000);
    step("moved");
    w.hosts[json_int(json_obj(json_obj(steps, "moved"), "endpoint"), "host_id", 2)].silent = true;
    passes(3 * DOWN_MS);
    step("its host went");
    service_close();
}

static void another_host_leads(void)
{
    story("a follower", 3, 3);
    leads(false);
    w.report_answer =
        "{'hosts':[{'id':1,'zone':'z','up':true,'image':true,'available':5000000000,"
        "'total':6000000000,'weight':50,'age_ms':0},{'id':2,'up':true}],'reports':{}}";
    passes(3000);
    step("it reports");
    add(steps, "report", json_deep_copy(w.report));
    w.no_majority = true;
    w.group.leader = 0;
    passes(30000);
    step("nobody leads");
    for (size_t i = 0; i < w.c->health->count; i++) { /* as after a start */
        host_report_keep(&w.c->health->seen[i].report, NULL);
    }
    w.group.log_full = true;
    passes(1000);
    step("nobody leads, and the disk is full");
    service_close();
}

static void operators_ask(void)
{
    static const struct {
        const char *method, *args;
    } requests[] = {
        {"host.list", "{}"},
        {"host.role", "{'host':'host4','role':'witness'}"},
        {"host.role", "{'host':'host4','role':'image'}"},
        {"host.maintenance", "{'host':'host2','maintenance':true}"},
        {"host.stop_check", "{'host':'host3'}"},
        {"host.maintenance", "{'host':'host2','maintenance':false}"},
        {"host.drain.show", "{'host':'host3'}"},
        {"host.drain", "{'host':'host3'}"},
        {"host.drain.show", "{'host':'host3'}"},
        {"rebalance.show", "{}"},
        {"rebalance.cancel", "{}"},
        {"setting.put", "{'name':'replicas','value':3}"},
        {"setting.put", "{'name':'repair_mib_per_second','value':5}"},
        {"setting.list", "{}"},
        {"setting.put", "{'name':'replicas','value':null}"},
        {"setting.put", "{'name':'replicas','value':1}"},
        {"setting.put", "{'name':'nothing','value':3}"},
        {"host.remove", "{'host':'host4'}"},
        {"host.remove", "{'host':'nobody'}"},
        {"host.moved", "{}"},
        {"host.rename", "{'name':'host2'}"},
        {"nothing", "{}"},
    };
    story("requests", 5, 3);
    for (unsigned n = 1; n <= 12; n++) {
        image_on(n, n, n % 3 == 0 ? "[1,3]" : n % 3 == 1 ? "[2,3]" : "[1,2]");
    }
    for (size_t i = 0; i < array_len(requests); i++) {
        request(requests[i].method, requests[i].args);
        passes(1000);
    }
    step("afterwards");
    service_close();
}

/* What a host was receiving, or keeping for an import, when it went. */
static void work_is_left_behind(void)
{
    static const char *const kinds[] = {"upload", "stage", "import"};
    story("work of a host", 4, 3);
    for (unsigned n = 0; n < 6; n++) {
        create(&w.s, uuid(n));
        check_ok(run(&w.s,
                     "{'op':'image.saving','id':'%s','session':'%032u','host':%u,'kind':'%s'}",
                     uuid(n), n, 3 + n % 2, kinds[n % 3]));
    }
    create(&w.s, uuid(9));
    check_ok(run(&w.s,
                 "{'op':'import.start','id':'%s','session':'im','host':3,'method':'web-download',"
                 "'store':'t','task':{'id':'%s','type':'api_image_import','owner':'p1',"
                 "'user_id':'u','request_id':'r','input':{}}}",
                 uuid(9), uuid(50)));
    passes(5000);
    step("it is there");
    w.hosts[3].silent = w.hosts[3].ended = true;
    passes(DOWN_MS + 3000);
    step("it went");
    passes(w.o.stage_life_ms + 5000);
    step("much later");
    service_close();
}

/* The holder of the endpoint is to be switched off; then clients cannot reach the next one. */
static void the_endpoint_looks_for_a_better_host(void)
{
    story("an unfit holder", 5, 3);
    request("host.drain", "{'host':'host1'}");
    passes_held(5000);
    step("drained");
    w.hosts[2].told = json_pack("{s:b}", "unreachable", 1);
    w.unreached = 1 << 2;
    for (unsigned id = 3; id <= 5; id++) {
        w.hosts[id].told = json_pack("{s:[i]}", "unreached", 2);
    }
    passes_held(20000);
    step("out of reach");
    service_close();
}

/* Sixty images on two hosts, and two new ones beside them. */
static void images_are_spread(void)
{
    story("many images", 4, 3);
    for (unsigned n = 1; n <= 60; n++) {
        image_on(n, n % 7 * 100, n % 2 == 0 ? "[1]" : "[1,2]");
    }
    passes(20000);
    step("each has two replicas");
    service_close();
}

static json_t *golden(void)
{
    char path[512], *text;
    size_t size;
    const char *source = getenv("TSR_SOURCE_DIR");
    assert_non_null(source);
    snprintf(path, sizeof(path), "%s/tests/unit/cluster/stories.json", source);
    check_ok(fs_read_file(fs_real(), path, 1 << 22, &text, &size));
    json_t *out = json_parse(text, size);
    free(text);
    assert_non_null(out);
    return out;
}

static void add_text(struct buf *out, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void add_text(struct buf *out, const char *fmt, ...)
{
    char *text;
    va_list args;
    va_start(args, fmt);
    int n = vasprintf(&text, fmt, args);
    va_end(args);
    check(n >= 0);
    check_ok(buf_append(out, text, (size_t)n));
    free(text);
}

/* A line for each step. */
static void write_to(const char *path)
{
    struct buf out = {0};
    const char *name, *what;
    json_t *all, *one;
    json_object_foreach(told, name, all)
    {
        add_text(&out, "%s\n\"%s\": {", out.size == 0 ? "{" : "},", name);
        json_object_foreach(all, what, one)
        {
            char *text = json_text(one, NULL);
            add_text(&out, "%s\n \"%s\":\n  %s", out.data[out.size - 1] == '{' ? "" : ",", what,
                     text);
            free(text);
        }
    }
    add_text(&out, "}\n}\n");
    check_ok(fs_write_file(fs_real(), path, out.data, out.size));
    buf_free(&out);
}

/* The five settings of earlier releases stay first. The table in config.h adds the other rows. */
static void keep_oldest_settings(void)
{
    enum { OLDEST = 5 };
    const json_t *request = json_obj(json_obj(told, "requests"), "setting.list {}");
    json_t *rows = json_arr(json_obj(request, "result"), "settings");
    while (json_array_size(rows) > OLDEST) {
        json_array_remove(rows, OLDEST);
    }
}

static void the_service_does_and_tells_what_it_always_did(void **state)
{
    (void)state;
    char path[4096] = "";
    told = json_object();
    log_set_sink(quiet, NULL);
    all_is_well();
    a_host_goes_and_returns();
    the_endpoint_moves();
    another_host_leads();
    operators_ask();
    images_are_spread();
    work_is_left_behind();
    the_endpoint_looks_for_a_better_host();
    log_set_sink(NULL, NULL);
    keep_oldest_settings();
    if (getenv("TSR_GOLDEN") != NULL) {
        write_to(test_path(getenv("TSR_GOLDEN"), "stories.json"));
    }
    json_t *want = golden();
    if (!covers(told, want, path, sizeof(path))) {
        fail_msg("differs from stories.json: %s (if that is meant, see the top of this file)",
                 path);
    }
    json_decref(want);
    json_decref(told);
}

TEST_MAIN(cmocka_unit_test(the_service_does_and_tells_what_it_always_did))
