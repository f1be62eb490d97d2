/* What the list of jobs says about each: how far it is, how fast, and what has ended. */
#include "service.h"

#include "tessera/base/str.h"

static const json_t *listed(const char *id, bool all)
{
    const json_t *found = NULL;
    ask("job.list", "{'all':%s}", all ? "true" : "false");
    check_ok(answered(9000));
    for (size_t i = 0; i < json_array_size(json_arr(last.result, "jobs")); i++) {
        const json_t *one = json_array_get(json_arr(last.result, "jobs"), i);
        found = strcmp(json_str_or(one, "id", ""), id) == 0 ? one : found;
    }
    return found;
}

static int mib(const json_t *one, const char *key)
{
    int64_t bytes = json_int(one, key, -1);
    return bytes < 0 ? -1 : (int)(bytes >> 20);
}

/* The job as "state done/total rate left", in MiB, MiB/s and seconds; -1: unknown. */
static const char *job(const char *id, bool all)
{
    static char text[128];
    const json_t *one = listed(id, all);
    if (one == NULL) {
        return "none";
    }
    (void)snprintf(text, sizeof(text), "%s %d/%d %d %d", json_str_or(one, "state", "?"),
                   mib(one, "bytes_done"), mib(one, "bytes_total"), mib(one, "bytes_per_second"),
                   (int)json_int(one, "seconds_left", -1));
    return text;
}

static void open_with_two_replicas(void)
{
    service_open(5, 3);
    w.o.replicas = 2;
    cluster_reconfigure(w.c, &w.o);
    image_on(1, 12, "[3,1]");
    image_on(2, 24, "[4,1]");
    passes(1000);
}

/* What the hosts that get the replicas say. */
static void fetching(unsigned rate, unsigned partial)
{
    for (unsigned id = 2; id <= 5; id++) {
        json_decref(w.hosts[id].told);
        w.hosts[id].told = json_pack("{s:I,s:I,s:I}", "replicas_fetch_rate", (json_int_t)rate << 20,
                                     "replicas_partial_bytes", (json_int_t)partial << 20,
                                     "replicas_missing", (json_int_t)1);
    }
    passes(2000);
}

static void a_drain_tells_how_far_it_is(void **state)
{
    (void)state;
    open_with_two_replicas();
    ask("host.drain", "{'host':'host3'}");
    check_ok(answered(9000));
    passes(3000);
    check_str(job("drain-3", false), "running 0/12 0 -1");
    fetching(3, 6);
    check_str(job("drain-3", false), "running 6/12 3 2");
    ask("host.drain", "{'host':'host4'}");
    check_ok(answered(9000));
    passes(3000);
    check_str(job("drain-3", false), "running 4/12 2 4"); /* they share what comes */
    check_str(job("drain-4", false), "running 8/24 4 4");
    service_close();
}

static void check_reason(const char *id, const char *state, const char *why)
{
    const json_t *one = listed(id, false);
    const char *message = json_str(one, "message");
    check_str(json_str_or(one, "state", ""), state);
    check_str(message != NULL ? message : "none", why);
}

/* Each row: hosts with the image, a host that is down, and whether the
 * others are full. host3 is being emptied. */
static void a_drain_that_waits_says_for_what(void **state)
{
    (void)state;
    static const struct {
        const char *on;
        unsigned down;
        bool full;
        const char *state, *why;
    } rows[] = {
        {"[2,3]", 0, false, "running", "none"},
        {"[2,3]", 2, false, "running", "none"}, /* host1 fetches it */
        {"[1,2,3]", 2, false, "waiting",
         "Waiting until these hosts are up and not in maintenance: host2."},
        {"[3]", 3, false, "waiting",
         "Waiting until these hosts are up and not in maintenance: host3."},
        {"[3]", 0, true, "waiting",
         "No other host has room for 1 image: add a disk or a host. Host host1 lacks up to 74 "
         "MiB."},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        service_open(3, 3);
        if (rows[i].full) {
            w.disk.available_bytes = 0;
            w.hosts[2].told = json_pack("{s:i}", "available_bytes", 0);
            passes(1000);
        }
        image_on(1, 10, rows[i].on);
        check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'drain':true}}"));
        w.hosts[rows[i].down].silent = true;
        passes(DOWN_MS + 1000);
        check_reason("drain-3", rows[i].state, rows[i].why);
        service_close();
    }
}

/* Whether the first image is placed on @host. */
static bool is_placed_on(unsigned host)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    char id[16];
    check_ok(meta_view_open(w.s.m, &view));
    check_ok(meta_image_get(view, uuid(1), &record));
    (void)snprintf(id, sizeof(id), "%u", host);
    return json_str(json_obj(record, "replicas"), id) != NULL;
}

/* @needs: MiB for the first image; 0: the host does not complain. */
static void reports_room(unsigned host, int64_t mib, int64_t needs)
{
    char manifest[65] = "";
    memset(manifest, 'a', 56);
    memcpy(manifest + 56, "00000001", 9);
    json_decref(w.hosts[host].told);
    json_t *told = w.hosts[host].told = json_pack(
        "{s:I,s:i,s:b}", "available_bytes", (json_int_t)(HOST_RESERVE_BYTES + (mib << 20)),
        "replicas_no_room", needs > 0, "has_packed", true);
    json_t *refusals = needs == 0
                           ? json_array()
                           : json_pack("[{s:s,s:I,s:I}]", "manifest", manifest, "low",
                                       (json_int_t)needs << 20, "high", (json_int_t)needs << 20);
    json_set_int(told, "replicas_missing", needs > 0);
    json_object_set_new(told, "refused_replicas", refusals);
}

/* The image takes 120 MiB, and took 40 where it was compressed. */
static void a_replica_tries_each_host_once_and_waits_for_the_missing_room(void **state)
{
    (void)state;
    char prefix[57] = "";
    memset(prefix, 'a', 56);
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'setting.put','name':'replicas','value':2}"));
    reports_room(2, 60, 0);
    reports_room(3, 90, 0);
    passes(1000);
    image_on(1, 120, "[1]");
    check_ok(
        run(&w.s, "{'op':'image.stored','manifest':'%s00000001','bytes':%d}", prefix, 40 << 20));
    passes(35000);
    check(is_placed_on(3) && !is_placed_on(2));
    reports_room(3, 90, 120);
    passes(3000);
    check(is_placed_on(2) && !is_placed_on(3));
    reports_room(3, 90, 0); /* it has forgotten the image */
    reports_room(2, 60, 120);
    passes(3000);
    unsigned changes = applied("image.place");
    passes(70000);
    check_int(applied("image.place"), changes);
    check_reason("repair-2", "waiting", "The host has no room. Host host2 lacks up to 60 MiB.");
    reports_room(3, 120, 0);
    passes(3000);
    check(is_placed_on(3) && !is_placed_on(2));
    service_close();
}

/* Its report is older than the setting, and the next one no longer names the image. */
static void a_refusal_from_before_compression_is_not_remembered(void **state)
{
    (void)state;
    service_open(2, 2);
    reports_room(2, 60, 120);
    json_set_bool(json_array_get(json_arr(w.hosts[2].told, "refused_replicas"), 0), "plain", true);
    check_ok(run(&w.s, "{'op':'setting.put','name':'compress_images','value':true}"));
    passes(3000);
    reports_room(2, 60, 0);
    passes(1000);
    image_on(1, 120, "[1]");
    passes(35000);
    check(is_placed_on(2));
    service_close();
}

static void count_answer(struct cluster_call *call, int status, json_t *result,
                         const struct err *err)
{
    (void)err;
    *(unsigned *)call->arg += status == 0 && json_int(result, "images_left", 0) == 1;
}

/* They get the answer of one walk, whose table of series only the first of them owns. */
static void requests_at_one_time_share_a_walk_over_mapped_images(void **state)
{
    (void)state;
    struct cluster_call calls[3];
    unsigned answers = 0;
    char prefix[57] = "";
    memset(prefix, 'a', 56);
    open_with_two_replicas();
    check_ok(run(&w.s,
                 "{'op':'image.map','id':'%s','manifest':'%s00000002','length':9,"
                 "'series':'00000000-0000-4000-8000-000000000001','added':1}",
                 uuid(2), prefix));
    for (size_t i = 0; i < array_len(calls); i++) {
        calls[i] = (struct cluster_call){.loop = w.loop,
                                         .method = "host.drain.show",
                                         .args = json_pack("{s:s}", "host", "host4"),
                                         .cb = count_answer,
                                         .arg = &answers};
        cluster_call(w.c, &calls[i]);
    }
    passes(3000);
    check_int(answers, array_len(calls));
    service_close();
}

static void a_host_that_is_empty_is_drained(void **state)
{
    (void)state;
    open_with_two_replicas();
    ask("host.drain", "{'host':'host5'}");
    check_ok(answered(9000));
    passes(3000);
    check_str(job("drain-5", false), "none");
    check_str(job("drain-5", true), "done 0/0 -1 -1");
    check_int(json_int(listed("drain-5", true), "images_left", -1), 0);
    service_close();
}

static void a_rebalance_that_was_canceled_has_ended(void **state)
{
    (void)state;
    open_with_two_replicas();
    for (unsigned n = 3; n <= 12; n++) {
        image_on(n, 10, "[1,2]");
    }
    ask("rebalance.show", "{}");
    check_ok(answered(9000));
    char version[64];
    snprintf(version, sizeof(version), "%s", json_str_or(last.result, "version", ""));
    ask("rebalance.start", "{'version':'%s'}", version);
    check_ok(answered(9000));
    passes(2000);
    check_str(job("rebalance", false), "running 0/126 0 -1");
    fetching(5, 0);
    check_str(job("rebalance", false), "running 0/126 15 9");
    for (unsigned id = 3; id <= 5; id++) {
        w.hosts[id].silent = true;
    }
    passes(DOWN_MS + 1000);
    check_reason("rebalance", "waiting",
                 "Waiting for hosts that are down or full: host3, host4, host5.");
    w.hosts[4].silent = false;
    passes(3000);
    check_reason("rebalance", "running", "none");
    ask("job.change", "{'id':'rebalance','action':'cancel'}");
    check_ok(answered(9000));
    check_str(job("rebalance", false), "none");
    check_str(job("rebalance", true), "canceled -1/-1 -1 -1");
    check(json_str(listed("rebalance", true), "ended_at") != NULL);
    service_close();
}

static void a_repair_waits_for_room(void **state)
{
    (void)state;
    open_with_two_replicas();
    w.hosts[3].silent = true;
    passes(2ull * REPAIR_MS);
    check_str(job("repair-2", false), "running 0/12 0 -1"); /* of what host3 had */
    w.hosts[2].told = json_pack("{s:i}", "replicas_no_room", 1);
    passes(1000);
    check_str(job("repair-2", false), "waiting 0/12 -1 -1");
    check_reason("repair-2", "waiting", "The host has no room.");
    json_decref(w.hosts[2].told);
    w.hosts[2].told = NULL;
    passes(1000);
    check_str(job("repair-2", false), "running 0/12 0 -1");
    check_reason("repair-2", "running", "none");
    w.hosts[2].told = json_pack("{s:i}", "data_lost", 1);
    passes(1000);
    check_reason("repair-2", "waiting", "No host has the data.");
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check_str(job("repair-2", false), "waiting 0/12 -1 -1");
    check_reason("repair-2", "waiting", "The host is down.");
    service_close();
}

/* A short verification begins and ends between two reports. */
static void a_job_is_gone_as_soon_as_it_ends(void **state)
{
    (void)state;
    service_open(2, 2);
    ask("job.note", "{'job':{'id':'verify-a','kind':'verify'}}");
    check_ok(answered(100));
    ask("job.change", "{'id':'verify-a','action':'cancel'}");
    check_ok(answered(100));
    passes(1000);
    check(listed("verify-a", false) == NULL);
    ask("job.note", "{'job':{'id':'verify-d','kind':'verify'}}"); /* a longer one was reported */
    check_ok(answered(100));
    passes(1000);
    check(listed("verify-d", false) != NULL);
    ask("job.change", "{'id':'verify-d','action':'cancel'}");
    check_ok(answered(100));
    check(listed("verify-d", false) == NULL); /* at once */
    w.call_answer = "{}";                     /* of host 2, whose client ends its job */
    arrives(2, PEER_CONTROL,
            json_pack("{s:s,s:{s:s,s:s}}", "method", "job.change", "args", "id", "verify-b",
                      "action", "cancel"));
    passes(100);
    check_int(w.called_host, 2);
    check_str(json_str(w.called, "method"), "job.stop");
    ask("job.change", "{'id':'verify-c','action':'cancel'}");
    check_code(answered(100), TSR_ENOENT);
    service_close();
}

static void a_check_that_has_ended_is_listed_on_request(void **state)
{
    (void)state;
    open_with_two_replicas();
    w.hosts[2].told = json_pack("{s:{s:{s:s,s:s,s:I,s:I}}}", "scrub", "last", "begun_at",
                                "2026-01-01T00:00:00Z", "ended_at", "2026-01-01T00:10:00Z",
                                "objects", (json_int_t)25, "bytes", (json_int_t)5 << 20);
    passes(1000);
    check_str(job("scrub-2", false), "none");
    check_str(job("scrub-2", true), "done 5/5 -1 -1");
    const json_t *one = listed("scrub-2", true);
    check_str(json_str(one, "began_at"), "2026-01-01T00:00:00Z");
    check_str(json_str(one, "ended_at"), "2026-01-01T00:10:00Z");
    check(listed("scrub-3", true) == NULL);
    service_close();
}

/* What the hosts do by themselves or for clients, each job with all that is said of it. */
static void jobs_of_hosts_are_told_in_full(void **state)
{
    (void)state;
    static const char *const keys[] = {
        "kind",        "state", "by", "subject", "bytes_done", "bytes_total", "bytes_per_second",
        "seconds_left"};
    static const struct {
        const char *told, *id, *want;
    } rows[] = {
        {"'chunks':90,'manifests':10,'scrub':{'asked':true,'now':{'begun_at':'%s','objects':25,"
         "'bytes':5000}}",
         "scrub-2", "['scrub','running','ann','host2',5000,20000,499,31]"},
        {"'chunks':90,'manifests':10,'scrub':{'paused':true,'now':{'begun_at':'%s','objects':25,"
         "'bytes':5000}}",
         "scrub-2", "['scrub','paused',null,'host2',5000,20000,null,null]"},
        {"'chunks':20,'manifests':4,'scrub':{'now':{'begun_at':'%s','objects':25,'bytes':5000}}",
         "scrub-2", "['scrub','running',null,'host2',5000,5000,499,0]"},
        {"'scrub':{'now':{'begun_at':'%s','objects':0,'bytes':0}}", "scrub-2",
         "['scrub','running',null,'host2',0,null,0,null]"},
        {"'jobs':[{'id':'upload-2-7','kind':'upload','subject':'an image','by':'eve','begun_at':"
         "%lld,'bytes_done':5000,'bytes_total':12000}]",
         "upload-2-7", "['upload','running','eve','an image',5000,12000,498,15]"},
        {"'jobs':[{'id':'upload-2-8','kind':'upload','begun_at':%lld,'bytes_done':5000,"
         "'bytes_total':5000}]",
         "upload-2-8", "['upload','running',null,null,5000,5000,497,0]"},
        {"'jobs':[{'id':'upload-2-9','kind':'upload','begun_at':%lld,'bytes_done':5000}]",
         "upload-2-9", "['upload','running',null,null,5000,null,497,null]"},
        {"'jobs':[{'id':'upload-2-9','kind':'upload','begun_at':%lld,'bytes_done':0,"
         "'bytes_total':10}]",
         "upload-2-9", "['upload','running',null,null,0,10,0,null]"},
    };
    unsigned wrong = 0;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'dir.put','kind':'scrub','id':'request','value':{'by':'ann'}}"));
    for (size_t i = 0; i < array_len(rows); i++) {
        char begun[TIME_TEXT], *told;
        int64_t now = loop_wall_us(w.loop) / 1000000 * 1000000;
        time_format_seconds(now, begun);
        told = strstr(rows[i].told, "%s") != NULL ? quoted(rows[i].told, begun)
                                                  : quoted(rows[i].told, (long long)now);
        char *object = quoted("{%s}", told);
        w.hosts[2].told = json_parse(object, strlen(object));
        assert_non_null(w.hosts[2].told);
        passes(10000);
        json_t *one = (json_t *)(uintptr_t)listed(rows[i].id, false), *values = json_array();
        for (size_t k = 0; k < array_len(keys); k++) {
            check_ok(json_array_append(values, json_object_get(one, keys[k])));
        }
        check_str(json_str(one, "began_at"), begun);
        check_str(json_str(one, "host"), "host2");
        check(json_is_null(json_object_get(one, "ended_at")));
        check(json_is_null(json_object_get(one, "images_left")));
        char *have = json_text(values, NULL), *want = quoted("%s", rows[i].want);
        if (strcmp(have, want) != 0) {
            print_error("%s\nis  %s\nnot %s\n", told, have, want);
            wrong++;
        }
        free(have), free(want), free(told), free(object);
        json_decref(values);
        json_decref(w.hosts[2].told);
        w.hosts[2].told = NULL;
    }
    check_int(wrong, 0);
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_drain_tells_how_far_it_is),
          cmocka_unit_test(a_drain_that_waits_says_for_what),
          cmocka_unit_test(a_replica_tries_each_host_once_and_waits_for_the_missing_room),
          cmocka_unit_test(a_refusal_from_before_compression_is_not_remembered),
          cmocka_unit_test(requests_at_one_time_share_a_walk_over_mapped_images),
          cmocka_unit_test(a_host_that_is_empty_is_drained),
          cmocka_unit_test(a_rebalance_that_was_canceled_has_ended),
          cmocka_unit_test(a_repair_waits_for_room),
          cmocka_unit_test(a_job_is_gone_as_soon_as_it_ends),
          cmocka_unit_test(a_check_that_has_ended_is_listed_on_request),
          cmocka_unit_test(jobs_of_hosts_are_told_in_full))
